//! Predictive dialling: a queue's actor computes a pacing plan, and this module validates and executes it in the state
//! machine.
//!
//! Agents not covered by an overdial call get a progressive call. This builds up the campaign's abandon budget, and shows
//! the dialer which agents answer in time.

use strowger_model::command::{PacingPlan, Rejection};
use strowger_model::ids::{AgentId, CampaignName, TenantId, TenantKey};
use strowger_model::limits;
use strowger_model::outbound::task::{keys, tasks_by_index};
use strowger_model::ports::Rows;

use crate::Engine;
use crate::outbound::dialer::TaskRequest;
use crate::outbound::eligibility::ContactMethod;

impl Engine {
    /// Starts the calls of a plan. If none is started, the rejection gives the reason.
    pub(crate) fn pace_campaign(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        plan: &PacingPlan,
    ) -> Result<(), Rejection> {
        let key = (tenant.clone(), plan.campaign.clone());
        let last_call = |engine: &Self| engine.state.campaigns.get(&key).and_then(|row| row.dialer.last_call);
        // A plan is valid only for the state it was computed from. This rejects a repeated plan, and one from a second
        // pacer during an actor handover.
        if self.predictive_spec(&key).is_none() || last_call(self) != plan.after {
            return Err(Rejection::Stale);
        }
        let (mut result, mut started, mut overdial) = (Ok(()), 0, plan.overdial);
        for agent in self.ready_for_campaign(&key) {
            let is_planned = plan.reserved.contains(&agent.1);
            if !is_planned && !self.has_reserved_callback(rows, &agent, &key.1) {
                continue;
            }
            result = if is_planned && self.has_level(3) {
                self.dial_for_plan(rows, &key, &agent, None)
            } else {
                self.dial_reserved(rows, &agent, &key.1)
            };
            started += usize::from(result.is_ok());
            if result.is_ok() && !is_planned {
                // The plan assumed that this agent was free for overdial calls, so dial none.
                overdial = 0;
            }
            if started == limits::CALLS_PER_PACING_PLAN {
                break;
            }
        }
        let result = self.dial_overdial(rows, &key, overdial).and(result);
        // A plan that started any call has succeeded, even if a later call was refused.
        if last_call(self) == plan.after { result } else { Ok(()) }
    }

    fn dial_overdial(
        &mut self,
        rows: &mut dyn Rows,
        key: &TenantKey<CampaignName>,
        calls: usize,
    ) -> Result<(), Rejection> {
        let calls = calls.min(limits::CALLS_PER_PACING_PLAN);
        if calls > 0 && self.has_competing_campaign(rows, key) {
            return self.dial_shared(rows, key, calls);
        }
        for _ in 0..calls {
            // The plan is only advisory. This check enforces the abandon limit, and each call reduces the budget.
            if self.overdial_budget(key) == 0 {
                let reason = "the abandon limit admits no further surplus call";
                return Err(Rejection::Conflict(reason.to_owned()));
            }
            let eligible = self.next_eligible_task(rows, key, ContactMethod::Call)?;
            if eligible.needs_agent {
                // The task is at the head of the list, so the next free agent gets it. That invalidates the rest of the
                // plan.
                let mut result = Ok(());
                for agent in self.ready_for_campaign(key) {
                    result = self.dial_reserved(rows, &agent, &key.1);
                    if result.is_ok() {
                        break;
                    }
                }
                return result;
            }
            let call = self.campaign_source_address().and_then(|anchor| self.dial_unattended(rows, eligible, anchor));
            call.ok_or_else(|| Rejection::Conflict("no node can call now".to_owned()))?;
        }
        Ok(())
    }

    fn dial_reserved(
        &mut self,
        rows: &mut dyn Rows,
        agent: &TenantKey<AgentId>,
        campaign: &CampaignName,
    ) -> Result<(), Rejection> {
        self.take_next_task(rows, agent, Some(campaign), TaskRequest::AutoDial).map(drop)
    }

    fn has_reserved_callback(
        &self,
        rows: &dyn Rows,
        (tenant, agent): &TenantKey<AgentId>,
        campaign: &CampaignName,
    ) -> bool {
        let reserved =
            tasks_by_index(rows, tenant, (&keys::reserved_for(tenant, agent), None), limits::TASKS_SCANNED_PER_CONTACT);
        reserved.iter().any(|task| task.campaign == *campaign && task.due <= self.state.meta.now)
    }
}
