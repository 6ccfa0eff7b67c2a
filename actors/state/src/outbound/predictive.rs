//! The inputs of predictive pacing.

use strowger_model::acd::agent::{AgentActivity, AgentRow};
use strowger_model::command::PacingPlan;
use strowger_model::ids::{CampaignName, TenantKey};
use strowger_model::outbound::pacing::{PacingLoad, calls_to_add};
use strowger_model::site::{CampaignSpec, DiallingMode};
use strowger_model::time::TimeMs;

use crate::State;

impl State {
    /// The calls that a predictive campaign should start at `now`, if any. Must not be called from the state machine's
    /// `apply`.
    pub fn plan_pacing(&self, key: &TenantKey<CampaignName>, now: TimeMs) -> Option<PacingPlan> {
        let (spec, dialer) = (self.predictive_spec(key)?, &self.campaigns.get(key)?.dialer);
        let (mut pool, mut loads, mut idle, mut reserved) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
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
                    if let Some(load) =
                        self.pacing_load(row, spec, now).filter(|_| self.waiting_callers_for(agent) == 0)
                    {
                        loads.push(load);
                        pool.push(agent.clone());
                    }
                }
                (false, false) => {}
            }
        }
        let busy = loads.len();
        loads.extend(self.overdial_calls_for(&pool).map(|call| match call.callee() {
            Some(_) => PacingLoad::Talking { wrap_ms: spec.wrap_ms },
            None => PacingLoad::Ringing { age_ms: now.since(call.started_at) },
        }));
        let limit = (spec.dialer.abandon_max_percent, self.overdial_budget(key));
        // Dial at most one call per agent in each round, in case calls fail immediately.
        let overdial = calls_to_add(&dialer.profile, (pool.len(), &loads), limit).min(pool.len());
        let uncovered = idle.len().saturating_sub(loads.len() - busy + overdial);
        idle.sort_by_key(|row| row.idle_since);
        reserved.extend(idle.iter().take(uncovered).map(|row| row.id.clone()));
        (overdial > 0 || !reserved.is_empty()).then(|| PacingPlan {
            campaign: key.1.clone(),
            after: dialer.last_call,
            overdial,
            reserved,
        })
    }

    /// The configuration of an active predictive campaign.
    pub fn predictive_spec(&self, key: &TenantKey<CampaignName>) -> Option<&CampaignSpec> {
        let (site, spec) = (self.site(&key.0)?, self.campaign_spec(key)?);
        (spec.dialling_mode == DiallingMode::Predictive && self.is_campaign_active(site, &key.1, spec)).then_some(spec)
    }

    /// A busy agent's activity, if its end can be predicted.
    fn pacing_load(&self, agent: &AgentRow, spec: &CampaignSpec, now: TimeMs) -> Option<PacingLoad> {
        if let AgentActivity::WrapUp(until) = agent.activity {
            return Some(PacingLoad::WrapUp { left_ms: until.since(now) });
        }
        self.current_call_of(agent).filter(|call| call.task.is_some() && call.answered_at.is_some())?;
        let agent_wrap_ms = self.site(&agent.tenant)?.agents.get(&agent.id)?.wrap_ms;
        Some(PacingLoad::Talking { wrap_ms: agent_wrap_ms.unwrap_or(spec.wrap_ms) })
    }
}
