//! Outbound campaign queries.

mod abandon_limit;
mod admission;
pub mod dialer;
mod hours;
mod lead_lists;
mod predictive;

use strowger_model::acd::agent::{AgentActivity, AgentRow};
use strowger_model::breaker::CallProvider;
use strowger_model::conversation::{ConversationRow, Message, MessageSender};
use strowger_model::ids::{AgentId, CallId, CampaignName, Extension, TaskId, TenantId, TenantKey};
use strowger_model::number::E164;
use strowger_model::outbound::dial_result::MACHINE_OUTCOME;
use strowger_model::outbound::import_journal::LeadImport;
use strowger_model::outbound::task::{OptOut, Task, read_task};
use strowger_model::ports::RowsRead;
use strowger_model::site::{CampaignSpec, Site};
use strowger_model::time::TimeMs;

use crate::State;

impl State {
    /// True if this service level should switch the campaign's agents to inbound calls, or back to the campaign.
    pub fn crosses_blend_threshold(&self, key: &TenantKey<CampaignName>, sl_permille: Option<u64>) -> bool {
        let is_blended = self.campaigns.get(key).is_some_and(|row| row.is_blended);
        self.campaign_spec(key).is_some_and(|spec| spec.dialer.should_blend(is_blended, sl_permille) != is_blended)
    }

    /// The calls that all of a tenant's campaigns have started with a pooled caller ID on `day`.
    pub fn calls_with_caller_id(&self, tenant: &TenantId, number: E164, day: u32) -> u32 {
        let rows = self.campaigns.values().filter(|row| row.tenant == *tenant);
        rows.filter_map(|row| row.caller_ids.get(&number)).map(|usage| usage.calls_on(day)).sum()
    }

    /// True while call blending has moved this agent from the campaign to inbound calls.
    pub fn is_blended_out(&self, agent: &TenantKey<AgentId>, name: &CampaignName, spec: &CampaignSpec) -> bool {
        if spec.dialer.blend_below_percent.is_none() {
            return false;
        }
        let row = self.campaigns.get(&(agent.0.clone(), name.clone()));
        let agent_spec = self.agent_spec(agent);
        let mut queues = self.agents.get(agent).into_iter().flat_map(|row| row.staffed_queues(agent_spec));
        row.is_some_and(|row| row.is_blended) && queues.any(|queue| Some(queue) == spec.queue.as_ref())
    }
}

/// Whether a task's person may be contacted now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GateDecision {
    /// Yes, at this number.
    Due(E164),
    InProgress,
    /// Not yet: until when, if that is known, and why.
    Wait(Option<TimeMs>, String),
    Closed(String),
    /// This DNC entry forbids it.
    Listed(Box<OptOut>),
}

/// The gate as a read-only function. The composition root supplies it, because the engine depends on this crate.
pub type ExplainTask = fn(&State, &dyn RowsRead, &Site, &Task) -> GateDecision;

/// Campaign work on calls, deferred to the end of the current entry.
#[derive(Debug, Default)]
pub struct PendingTaskCalls {
    /// Extensions that dialled the next-task code, each with the call that is waiting for the task.
    pub task_requests: Vec<(CallId, TenantKey<Extension>)>,
    /// Callers who opted out of further calls in a flow.
    pub opt_outs: Vec<(TenantId, E164, CallId)>,
    /// Overdial calls (dialled without a reserved agent) that have reached an agent.
    pub connected: Vec<CallId>,
    /// Survey calls that may have a new answer.
    pub respondents: Vec<CallId>,
    /// Attempts to refund because they failed through a provider fault.
    pub refunds: Vec<(TenantKey<CallProvider>, TaskId, CallId)>,
    /// The number of this entry's CDRs already processed.
    pub records: usize,
    /// The next batch of a bulk operation on lead lists is due.
    pub sweeps_lists: bool,
    /// Set while a batch of leads is being imported.
    pub import: Option<ActiveImport>,
}

#[derive(Debug)]
pub struct ActiveImport {
    /// `None` if the batch cannot be undone.
    pub import: Option<LeadImport>,
    /// The leads that it has created or confirmed so far.
    pub marked: Vec<(TaskId, Option<u64>)>,
}

/// True if a customer who was added to the campaign at `at` may not be added again yet.
pub fn was_recently_added(spec: &CampaignSpec, at: TimeMs, now: TimeMs) -> bool {
    spec.repeat_ms.is_none_or(|repeat_ms| now.since(at) < repeat_ms)
}

impl State {
    /// The number of a campaign's calls that are in wrap-up. The agent may still mark such a call as an answering
    /// machine, so it does not yet count towards the abandon budget.
    pub(crate) fn calls_in_wrap_up(&self, (tenant, campaign): &TenantKey<CampaignName>) -> u64 {
        let in_wrap_up = self.agents.values().filter(|agent| {
            matches!(agent.activity, AgentActivity::WrapUp(_))
                && agent.tenant == *tenant
                && agent.desktop.last.as_ref().is_some_and(|last| {
                    last.task.as_ref().is_some_and(|task| task.campaign == *campaign)
                        && last.outcome.as_deref() != Some(MACHINE_OUTCOME)
                })
        });
        in_wrap_up.map(|_| 1).sum()
    }
}

pub const CALLER_IDS_CAPPED: &str = "every caller ID has reached `calls_per_caller_id` for today";

/// The header that links a campaign message to its task.
pub const TASK_HEADER: &str = "task";

impl State {
    /// The latest time at which a carrier may deliver a campaign message, capped at `limit`. `None` for other messages.
    pub fn delivery_deadline(
        &self,
        rows: &dyn RowsRead,
        row: &ConversationRow,
        message: &Message,
        limit: TimeMs,
    ) -> Option<TimeMs> {
        let (site, task) = (self.site(&row.tenant)?, read_task(rows, &row.tenant, task_id(message)?)?);
        let limit = task.data.appointment.map_or(limit, |at| at.min(limit));
        Some(self.calling_hours_close_at(
            site,
            site.campaign(&task.campaign)?,
            task.number,
            &task.lead.time_zones,
            limit,
        ))
    }
}

pub fn task_id(message: &Message) -> Option<strowger_model::ids::TaskId> {
    message.content.headers.get(TASK_HEADER).filter(|_| message.sender == MessageSender::Automatic)?.parse().ok()
}

impl State {
    /// A campaign's agents who are signed in and not paused.
    pub fn campaign_agents<'a>(
        &'a self,
        key: &'a TenantKey<CampaignName>,
    ) -> impl Iterator<Item = (&'a TenantKey<AgentId>, &'a AgentRow)> {
        let specs = self.site(&key.0).zip(self.campaign_spec(key));
        self.agents.iter().filter(move |((tenant, id), row)| {
            row.signed_in
                && row.paused.is_none()
                && *tenant == key.0
                && specs.is_some_and(|(site, spec)| {
                    site.agents.get(id).is_some_and(|agent_spec| spec.admits_agent(id, agent_spec))
                })
        })
    }
}
