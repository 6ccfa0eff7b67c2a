//! Manual wrap-up (after-call work). It lasts until the agent selects another state, or for `WRAP_MAX_MS`.

use strowger_model::acd::agent::{AgentActivity, AgentState, ManualWrapUp};
use strowger_model::command::Rejection;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, TenantKey};
use strowger_model::limits;

use crate::Engine;

impl Engine {
    /// Requests manual wrap-up, ending any Not ready state.
    pub(crate) fn request_wrap_up(&mut self, key: &TenantKey<AgentId>) -> Result<(), Rejection> {
        self.check_signed_in(key)?;
        self.end_not_ready(key);
        if let Some(agent) = self.state.agents.get_mut(key) {
            agent.manual_wrap_up = Some(ManualWrapUp::Pending);
        }
        Ok(())
    }

    /// Starts or ends the manual wrap-up of an agent whose row has changed. It runs before calls are assigned.
    pub(crate) fn advance_manual_wrap_up(&mut self, key: &TenantKey<AgentId>) {
        let Some(agent) = self.state.agents.get(key).filter(|agent| agent.manual_wrap_up.is_some()) else {
            return;
        };
        let is_pending = agent.manual_wrap_up == Some(ManualWrapUp::Pending);
        let state = agent.voice_state(self.stored_phone_state(agent));
        if agent.paused.is_some() && !agent.awaits_outcome() && agent.missing_fields().is_empty() {
            // Cannot fail: the agent exists, and no outcome or required field is missing.
            let _ = self.end_wrap_up(key);
        } else if is_pending && agent.signed_in {
            if !matches!(state, AgentState::Offered | AgentState::Talking | AgentState::Held) {
                self.start_manual_wrap_up(key);
            }
            return;
        } else if state == AgentState::WrapUp {
            return;
        }
        if let Some(agent) = self.state.agents.get_mut(key) {
            agent.manual_wrap_up = None;
        }
    }

    fn start_manual_wrap_up(&mut self, key: &TenantKey<AgentId>) {
        let until = self.state.meta.now.plus(limits::WRAP_MAX_MS);
        self.count_agent_time(key);
        let Some(agent) = self.state.agents.get_mut(key) else {
            return;
        };
        if agent.activity == AgentActivity::Idle {
            // Reopening a finished call would show its customer again, and repeat its CRM write-back.
            (agent.desktop.last, agent.serving) = (None, None);
        }
        if let Some(last) = &mut agent.desktop.last {
            last.wrap_up_until = until;
        }
        agent.activity = AgentActivity::WrapUp(until);
        agent.manual_wrap_up = Some(ManualWrapUp::Active);
        self.state.set_deadline(until, Deadline::Agent(key.0.clone(), key.1.clone()));
    }
}
