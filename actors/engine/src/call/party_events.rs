//! Emits the `call.ringing` and `call.answered` events, which identify the extension and agent for every kind of call.

use strowger_model::call::cdr::CdrDirection;
use strowger_model::call::{CallRow, ForwardReason, LegRole, LegRow};
use strowger_model::ids::{AgentId, CallId, CustomerId, Extension, LegId};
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
        let parties = call.and_then(|call| {
            self.party_fields((&call.from.number, &call.to), || self.live_direction(call), call.customer.as_ref())
        });
        self.event(kind, id, fields.into_iter().chain(parties.into_iter().flatten()));
    }

    /// The fields with which a subscriber needs no request for a call that may have ended.
    pub(crate) fn party_fields(
        &self,
        (from, to): (&str, &str),
        direction: impl FnOnce() -> CdrDirection,
        customer: Option<&CustomerId>,
    ) -> Option<[(&'static str, Value); 4]> {
        self.has_level(4).then(|| {
            [
                ("from", from.into()),
                ("to", to.into()),
                ("direction", direction().as_str().into()),
                ("customer", customer.map(CustomerId::as_str).into()),
            ]
        })
    }

    /// The direction that the CDR will have, unless the call is forwarded or transferred to a trunk later.
    fn live_direction(&self, call: &CallRow) -> CdrDirection {
        let has_trunk_leg =
            call.legs.iter().any(|leg| leg.external.is_none() && matches!(leg.role, LegRole::Trunk(..)));
        let is_automatic = call.callback.is_some() || call.task.is_some() || call.is_unattended() || call.sends_fax;
        match call.from.extension {
            _ if is_automatic => CdrDirection::Out,
            Some(_) if has_trunk_leg || self.access_code_length(call).is_some() => CdrDirection::Out,
            Some(_) => CdrDirection::Internal,
            None if has_trunk_leg => CdrDirection::Through,
            None => CdrDirection::In,
        }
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
