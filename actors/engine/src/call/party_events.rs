//! Emits the `call.ringing` and `call.answered` events, which identify the extension and agent for every kind of call.

use strowger_model::call::{CallRow, ForwardReason, LegRole, LegRow};
use strowger_model::ids::{AgentId, CallId, Extension, LegId};
use strowger_model::operations::event::Value;

use crate::Engine;

impl Engine {
    /// Emits an event about a leg, unless its party is external or a monitoring supervisor.
    pub(crate) fn emit_party_event(&mut self, kind: &str, id: CallId, leg: LegId) {
        let call = self.state.calls.get(&id).filter(|_| self.has_level(3));
        let Some((extension, agent)) = call.and_then(|call| self.user_at(call, call.leg(leg)?)) else {
            return;
        };
        let fields = [
            ("leg", Value::from(leg.to_string())),
            ("extension", extension.as_ref().map(ToString::to_string).into()),
            ("agent", agent.as_ref().map(ToString::to_string).into()),
        ];
        self.event(kind, id, fields);
    }

    fn user_at(&self, call: &CallRow, leg: &LegRow) -> Option<(Option<Extension>, Option<AgentId>)> {
        match &leg.role {
            LegRole::Agent(_) | LegRole::Extension(_) => {
                // An event that names an agent is visible to that agent.
                let agent = self.agent_of_leg(call, leg).filter(|agent| {
                    let row = self.state.agents.get(&(call.tenant.clone(), agent.clone()));
                    row.is_some_and(|row| self.is_agent_leg(call, leg, row))
                });
                Some((self.party_at(call, leg).extension, agent))
            }
            LegRole::Trunk(..) => {
                let follow_me = leg.forwarded.as_ref().filter(|forward| forward.reason == ForwardReason::FollowMe);
                Some((Some(follow_me?.by.clone()), None))
            }
            LegRole::Caller | LegRole::Supervisor(_) => None,
        }
    }
}
