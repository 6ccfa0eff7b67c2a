//! Runs IVR, SMS and e-mail campaigns. The commit that starts a call or queues a message also advances its task, so no
//! recipient is contacted twice.

use strowger_model::command::Rejection;
use strowger_model::conversation::MessageStatus;
use strowger_model::ids::{AccountId, CallId, CampaignName, FlowName, TenantKey};
use strowger_model::limits;
use strowger_model::outbound::personalisation::VARIANT;
use strowger_model::outbound::response::{SurveyStatus, TaskMessage};
use strowger_model::outbound::task::{Task, TaskState, read_task};
use strowger_model::ports::Rows;
use strowger_model::site::{CampaignSpec, ContentSpec, Script, Site};

use crate::Engine;
use crate::call::stages::playback::ANSWERED;
use crate::outbound::call_list::campaign_of;
use crate::outbound::eligibility::ContactMethod;
use crate::outbound::messages::compose;

impl Engine {
    /// Starts as many tasks as the campaign has capacity for.
    pub(crate) fn run_agentless(
        &mut self,
        rows: &mut dyn Rows,
        key: &TenantKey<CampaignName>,
    ) -> Result<(), Rejection> {
        let site = self.known_site(&key.0)?.clone();
        let (spec, now) = (campaign_of(&site, &key.1)?, self.state.meta.now);
        let interval = 60_000_u64.div_ceil(u64::from(spec.content.per_minute.max(1)));
        while self.has_agentless_capacity(&site, &key.1, now) {
            let started = match &spec.content.account {
                Some(account) => self.send_next(rows, key, (&*site, spec), account),
                None => self.broadcast_next(rows, key, &spec.content),
            };
            let throttle = &mut self.campaign_row_mut(key).throttle;
            throttle.blocked = match &started {
                Err(Rejection::Conflict(reason)) => Some(reason.clone()),
                _ => None,
            };
            started?;
            throttle.next_at = throttle.next_at.max(now.before(limits::AGENTLESS_BURST_MS)).plus(interval);
        }
        Ok(())
    }

    fn broadcast_next(
        &mut self,
        rows: &mut dyn Rows,
        key: &TenantKey<CampaignName>,
        content: &ContentSpec,
    ) -> Result<(), Rejection> {
        let eligible = self.next_eligible_task(rows, key, ContactMethod::Call)?;
        let variables = content.task_variables(rows, &eligible.task, self.state.meta.feature_level);
        let id = self.campaign_source_address().and_then(|anchor| self.dial_unattended(rows, eligible, anchor));
        let call = id.and_then(|id| self.state.calls.get_mut(&id));
        call.ok_or_else(|| Rejection::Conflict("no trunk takes the call".to_owned()))?.data.variables = variables;
        Ok(())
    }

    fn send_next(
        &mut self,
        rows: &mut dyn Rows,
        key: &TenantKey<CampaignName>,
        (site, spec): (&Site, &CampaignSpec),
        account: &AccountId,
    ) -> Result<(), Rejection> {
        let (before, now) = (self.next_eligible_task(rows, key, ContactMethod::Text)?.task, self.state.meta.now);
        let mut task = Task { state: TaskState::Done, note: String::new(), ..before.clone() };
        // The outbox has capacity, so a rejection is specific to this recipient.
        let message =
            compose(rows, &spec.content, account, &task, self.state.meta.feature_level).map_err(Rejection::Conflict);
        match message.and_then(|message| self.start_conversation(rows, &key.0, message)).map(|reply| reply.message) {
            Ok(id) => {
                task.response.message =
                    Some(TaskMessage { id, at: now, status: MessageStatus::Queued, is_deferred: false });
                self.campaign_row_mut(key).count_call(site.tariff.periods(now).day);
                self.charge_message(site, spec);
                self.log_attempt(rows, &task, task.id.0);
                if self.has_level(3) {
                    task.state = TaskState::Sending;
                }
            }
            Err(reason) => task.note = format!("not sent: {reason}"),
        }
        if task.state == TaskState::Done {
            self.task_event("task.done", &task, None);
        }
        self.write_task(rows, Some(&before), task);
        Ok(())
    }

    /// Starts the flow of an IVR campaign for its callee. `None` for other campaigns.
    pub(crate) fn play_campaign(&mut self, id: CallId) -> Option<()> {
        let content = self.campaign_content(id)?;
        let name = self.state.calls.get(&id)?.data.variables.get(VARIANT);
        let variant = content.variants.iter().find(|variant| Some(&variant.name) == name);
        let flow = content.creative_for(variant).flow?;
        self.enter_campaign_flow(id, flow);
        Some(())
    }

    pub(crate) fn enter_campaign_flow(&mut self, id: CallId, flow: FlowName) {
        if let Some(ending) = self.enter_ivr(id, Script::Flow(flow)) {
            self.fail_call(id, ending);
        }
    }

    /// Stores the answers given with the last command, and screens out respondents whose quota is full.
    pub(crate) fn update_respondents(&mut self, rows: &mut dyn Rows) {
        for id in std::mem::take(&mut self.state.batch.tasks.respondents) {
            self.update_respondent(rows, id);
        }
    }

    fn update_respondent(&mut self, rows: &mut dyn Rows, id: CallId) -> Option<()> {
        let call = self.state.calls.get(&id)?;
        let before = read_task(rows, &call.tenant, call.task.as_ref()?.id)?;
        let mut task = before.clone();
        self.collect_answers(&mut task, &call.data.variables)?;
        let is_screened_out = task.response.survey == Some(SurveyStatus::OverQuota) && call.ivr().is_some();
        self.task_event("task.updated", &task, Some(id));
        self.write_task(rows, Some(&before), task);
        if is_screened_out {
            match self.campaign_content(id)?.quota_flow.clone() {
                Some(flow) => self.enter_campaign_flow(id, flow),
                None => self.clear_call(id, ANSWERED),
            }
        }
        Some(())
    }
}
