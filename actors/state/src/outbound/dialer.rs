//! Which agents and campaigns are ready for an outbound call.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::command::Rejection;
use strowger_model::ids::{AgentId, CallId, CampaignName, Extension, TenantKey};
use strowger_model::limits;
use strowger_model::outbound::task::{keys, tasks_by_index};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{CampaignSpec, DiallingMode};
use strowger_model::time::TimeMs;

use crate::State;

/// An agent who is about to be assigned a task.
pub struct TaskAssignee {
    pub key: TenantKey<AgentId>,
    pub station: TenantKey<Extension>,
}

impl State {
    /// Checks that an agent can take a task now. `call` is the call through which the agent requested it, if any.
    pub fn task_assignee(&self, key: &TenantKey<AgentId>, call: Option<CallId>) -> Result<TaskAssignee, Rejection> {
        self.check_signed_in(key)?;
        let agent = self.known_agent(key)?;
        let (tenant, id) = key;
        if let Some(reason) = &agent.paused {
            return Err(Rejection::Conflict(format!("agent {id} is paused: {reason}")));
        }
        let waiting = self.waiting_callers_for(key);
        if waiting > 0 {
            return Err(Rejection::CallersWaiting(waiting));
        }
        self.check_can_end_wrap_up(key)?;
        let station = agent.extension.clone();
        let station = station.map(|extension| (tenant.clone(), extension));
        let station = station
            .ok_or_else(|| Rejection::Conflict(format!("agent {id} works at no extension, which is needed to call")))?;
        let is_free = matches!(agent.activity, AgentActivity::Idle | AgentActivity::WrapUp(_));
        if !is_free || self.has_other_call(&station, call) {
            return Err(Rejection::Conflict(format!("agent {id} has a call")));
        }
        let key = key.clone();
        Ok(TaskAssignee { key, station })
    }

    /// The number of unoffered callers in an agent's queues whom this agent could serve.
    pub fn waiting_callers_for(&self, key: &TenantKey<AgentId>) -> u64 {
        let site = self.site(&key.0);
        let spec = site.and_then(|site| site.agents.get(&key.1));
        let queues = self.agents.get(key).into_iter().flat_map(|agent| agent.staffed_queues(spec));
        let waiting = queues.map(|queue| {
            let queue = (key.0.clone(), queue.clone());
            let active = self.waiting_calls(&queue).filter(|call| call.silent_guest_leg().is_none());
            let servable = active.filter(|call| {
                let pool = call.queue_entry.as_ref().and_then(|queue_entry| {
                    let is_offerable = queue_entry.offers.is_empty() && queue_entry.missed_by(&key.1).is_none();
                    let is_unreserved =
                        queue_entry.reserved_until.is_none() || queue_entry.preferred.as_ref() == Some(&key.1);
                    let pool = self.dispatch.pool_of(&queue, queue_entry.step)?;
                    self.dispatch.pool(pool).filter(|_| is_offerable && is_unreserved)
                });
                pool.is_some_and(|pool| pool.members.contains(&key.1))
            });
            servable.count()
        });
        u64::try_from(waiting.sum::<usize>()).unwrap_or(u64::MAX)
    }

    pub(crate) fn can_take_task(&self, agent: &TenantKey<AgentId>) -> bool {
        self.is_ready_now(agent) && self.task_assignee(agent, None).is_ok()
    }

    /// The agents who could take a call of a campaign now, longest idle first.
    pub fn ready_for_campaign(&self, key: &TenantKey<CampaignName>) -> Vec<TenantKey<AgentId>> {
        let spec = self.campaign_spec(key);
        let ready = self.campaign_agents(key).filter(|(agent, _)| {
            self.can_take_task(agent) && spec.is_some_and(|spec| !self.is_blended_out(agent, &key.1, spec))
        });
        let mut ready: Vec<_> = ready.collect();
        ready.sort_by_key(|(_, row)| row.idle_since);
        ready.into_iter().map(|(agent, _)| agent.clone()).collect()
    }

    pub fn progressive_campaigns(
        &self,
        (tenant, id): &TenantKey<AgentId>,
    ) -> impl Iterator<Item = (&CampaignName, &CampaignSpec)> {
        self.site(tenant).into_iter().flat_map(move |site| {
            site.records.campaigns.iter().filter(move |(_, spec)| {
                spec.dialling_mode == DiallingMode::Progressive
                    && site.agents.get(id).is_some_and(|agent| spec.admits_agent(id, agent))
            })
        })
    }

    /// The progressive campaigns that may give the agent a call now.
    pub fn dialable_campaigns(&self, agent: &TenantKey<AgentId>) -> Vec<CampaignName> {
        let is_free =
            self.can_take_task(agent) && self.overdial_calls_for(std::slice::from_ref(agent)).next().is_none();
        let Some(site) = self.site(&agent.0).filter(|_| is_free) else {
            return Vec::new();
        };
        let open = self.progressive_campaigns(agent).filter(|(name, spec)| {
            self.is_campaign_active(site, name, spec)
                && !self.is_blended_out(agent, name, spec)
                && !self.are_caller_ids_capped(site, spec)
        });
        open.map(|(name, _)| name.clone()).collect()
    }
}

/// When the earliest task of these campaigns that this agent could take is due.
pub fn next_task_due(
    rows: &(impl RowsRead + ?Sized),
    (tenant, agent): &TenantKey<AgentId>,
    campaigns: &[CampaignName],
) -> Option<TimeMs> {
    let reserved = keys::reserved_for(tenant, agent);
    let reserved = tasks_by_index(rows, tenant, (&reserved, None), limits::TASKS_SCANNED_PER_CONTACT);
    let reserved = reserved.iter().filter(|task| campaigns.contains(&task.campaign));
    let unreserved = campaigns.iter().filter_map(|name| {
        let first = rows.scan(Table::TaskIndex, &keys::waiting(tenant, name), None, 1);
        keys::time_of(&first.first()?.0)
    });
    reserved.map(|task| task.due).chain(unreserved).min()
}
