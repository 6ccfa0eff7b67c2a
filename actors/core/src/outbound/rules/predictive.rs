//! Predictive dialling: the plan that a queue's actor makes, and its admission in `apply`.
//!
//! Agents whom no surplus call covers get a progressive call. That is how a campaign earns its allowance, and how the
//! dialer learns whose phone answers in time.

use crate::acd::agent::{AgentActivity, AgentRow};
use crate::ids::{AgentId, CampaignName, TenantId};
use crate::limits;
use crate::outbound::pacing::{PacingLoad, calls_to_add};
use crate::outbound::rules::dialer::TaskRequest;
use crate::outbound::rules::eligibility::Outreach;
use crate::outbound::task::{keys, tasks_by_index};
use crate::ports::Rows;
use crate::site::{CampaignSpec, DiallingMode};
use crate::state::command::{PacingPlan, Rejection};
use crate::state::{State, TenantKey};
use crate::time::TimeMs;

impl State {
    /// The calls that a predictive campaign should start at `now`, if any. Not for use in `apply`.
    pub fn plan_pace(&self, key: &TenantKey<CampaignName>, now: TimeMs) -> Option<PacingPlan> {
        let (spec, dialer) = (self.predictive_spec(key)?, &self.campaigns.get(key)?.dialer);
        let (mut pool, mut loads, mut idle, mut reserved) =
            (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for (agent, row) in self.campaign_agents(key) {
            if self.is_blended_out(agent, &key.1, spec) {
                continue;
            }
            match (self.can_take_task(agent), row.answers_promptly) {
                (true, true) => {
                    idle.push(row);
                    pool.push(agent.clone());
                }
                (true, false) => reserved.push(agent.1.clone()),
                (false, true) => {
                    if let Some(load) = self
                        .load_of(row, spec, now)
                        .filter(|_| self.waiting_callers_for(agent) == 0)
                    {
                        loads.push(load);
                        pool.push(agent.clone());
                    }
                }
                (false, false) => {}
            }
        }
        let busy = loads.len();
        loads.extend(
            self.surplus_calls_for(&pool)
                .map(|call| match call.callee() {
                    Some(_) => PacingLoad::Talking {
                        wrap_ms: spec.wrap_ms,
                    },
                    None => PacingLoad::Ringing {
                        age_ms: now.since(call.started_at),
                    },
                }),
        );
        let limit = (spec.dialer.abandon_max_percent, self.surplus_allowance(key));
        // One call per agent and round at most, in case calls fail at once.
        let surplus = calls_to_add(&dialer.profile, (pool.len(), &loads), limit).min(pool.len());
        let uncovered = idle.len().saturating_sub(loads.len() - busy + surplus);
        idle.sort_by_key(|row| row.idle_since);
        reserved.extend(idle.iter().take(uncovered).map(|row| row.id.clone()));
        (surplus > 0 || !reserved.is_empty()).then(|| PacingPlan {
            campaign: key.1.clone(),
            after: dialer.last_call,
            surplus,
            reserved,
        })
    }

    /// Starts the calls of a plan. If it starts none, the refusal says why.
    pub(crate) fn pace_campaign(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        pace: &PacingPlan,
    ) -> Result<(), Rejection> {
        let key = (tenant.clone(), pace.campaign.clone());
        let last_call = |state: &Self| {
            state
                .campaigns
                .get(&key)
                .and_then(|row| row.dialer.last_call)
        };
        if self.predictive_spec(&key).is_none() || last_call(self) != pace.after {
            return Err(Rejection::Stale);
        }
        let (mut result, mut started, mut surplus) = (Ok(()), 0, pace.surplus);
        for agent in self.ready_for_campaign(&key) {
            let is_planned = pace.reserved.contains(&agent.1);
            if !is_planned && !self.has_promised_call(rows, &agent, &key.1) {
                continue;
            }
            result = if is_planned && self.has_level(3) {
                self.dial_for_plan(rows, &key, &agent, None)
            } else {
                self.dial_reserved(rows, &agent, &key.1)
            };
            started += usize::from(result.is_ok());
            if result.is_ok() && !is_planned {
                // The plan counted on this agent.
                surplus = 0;
            }
            if started == limits::CALLS_PER_PACE {
                break;
            }
        }
        let result = self.dial_surplus(rows, &key, surplus).and(result);
        if last_call(self) == pace.after {
            result
        } else {
            Ok(())
        }
    }

    fn dial_surplus(
        &mut self,
        rows: &mut dyn Rows,
        key: &TenantKey<CampaignName>,
        calls: usize,
    ) -> Result<(), Rejection> {
        let calls = calls.min(limits::CALLS_PER_PACE);
        if calls > 0 && self.has_competing_campaign(rows, key) {
            return self.dial_shared(rows, key, calls);
        }
        for _ in 0..calls {
            if self.surplus_allowance(key) == 0 {
                let what = "the abandon limit admits no further surplus call";
                return Err(Rejection::Conflict(what.to_owned()));
            }
            let found = self.next_eligible_task(rows, key, Outreach::Call)?;
            if found.needs_agent {
                // The task heads the list, so the next free agent gets it. The plan is void after that.
                let mut result = Ok(());
                for agent in self.ready_for_campaign(key) {
                    result = self.dial_reserved(rows, &agent, &key.1);
                    if result.is_ok() {
                        break;
                    }
                }
                return result;
            }
            let call = self
                .campaign_anchor()
                .and_then(|anchor| self.dial_unattended(rows, found, anchor));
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
        self.take_next_task(rows, agent, Some(campaign), TaskRequest::Paced)
            .map(drop)
    }

    fn has_promised_call(
        &self,
        rows: &dyn Rows,
        (tenant, agent): &TenantKey<AgentId>,
        campaign: &CampaignName,
    ) -> bool {
        let promised = tasks_by_index(
            rows,
            tenant,
            (&keys::promised(tenant, agent), None),
            limits::TASKS_OF_ONE,
        );
        promised
            .iter()
            .any(|task| task.campaign == *campaign && task.due <= self.meta.now)
    }

    /// The configuration of a predictive campaign that is calling.
    fn predictive_spec(&self, key: &TenantKey<CampaignName>) -> Option<&CampaignSpec> {
        let (site, spec) = (self.site(&key.0)?, self.campaign_spec(key)?);
        (spec.pace == DiallingMode::Predictive && self.is_campaign_active(site, &key.1, spec))
            .then_some(spec)
    }

    /// What a busy agent is doing, if its end can be predicted.
    fn load_of(&self, agent: &AgentRow, spec: &CampaignSpec, now: TimeMs) -> Option<PacingLoad> {
        if let AgentActivity::WrapUp(until) = agent.activity {
            return Some(PacingLoad::WrapUp {
                left_ms: until.since(now),
            });
        }
        self.current_call_of(agent)
            .filter(|call| call.task.is_some() && call.answered_at.is_some())?;
        let own = self.site(&agent.tenant)?.agents.get(&agent.id)?.wrap_ms;
        Some(PacingLoad::Talking {
            wrap_ms: own.unwrap_or(spec.wrap_ms),
        })
    }
}
