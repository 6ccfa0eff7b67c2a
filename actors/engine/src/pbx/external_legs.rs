//! Dials external numbers for Follow Me, ring groups and agents. Each number has its own trunk failover, and is subject
//! to the routes and limits of any outbound call.

use strowger_model::call::external_leg::ExternalLeg;
use strowger_model::call::{CallRow, DesiredLegState, ForwardInfo, ForwardReason, LegRole, LegRow};
use strowger_model::ids::{AgentId, CallId, LegId, TenantKey};
use strowger_model::limits;
use strowger_model::pbx::calls::is_ringing_leg;
use strowger_model::pbx::dial_plan::outbound_route_for;
use strowger_model::trunk::dial::ExternalDial;

use crate::Engine;

impl Engine {
    /// Rings a Follow Me number or a ring group member. `None` if it cannot be dialled.
    pub(crate) fn ring_external_number(
        &mut self,
        id: CallId,
        to: &str,
        confirm: bool,
        forwarded: Option<&ForwardInfo>,
    ) -> Option<LegId> {
        let call = self.state.calls.get(&id)?;
        if call.legs.len() >= limits::LEGS_PER_CALL || self.would_loop(call, to, forwarded) {
            return None;
        }
        let agent = forwarded.and_then(|forward| self.agent_at(&(call.tenant.clone(), forward.by.clone())));
        let language = self.agent_language(&call.tenant, agent.as_ref());
        let leg = ExternalLeg { to: to.to_owned(), confirm: confirm.then_some(language), ..ExternalLeg::default() };
        let forwarded = forwarded.map(|forward| ForwardInfo { to: to.to_owned(), ..forward.clone() });
        self.dial_external(id, forwarded, ExternalDial { leg, agent: None })
    }

    /// Rings an agent's external number, under the limits of the agent's extension.
    pub(crate) fn ring_external_agent(&mut self, id: CallId, key: &TenantKey<AgentId>) -> Option<LegId> {
        let spec = self.agent_spec(key)?;
        let to = spec.external.number.clone()?;
        let forwarded = spec.extension.as_ref().map(|by| ForwardInfo::new(by, &to, ForwardReason::Transfer, None));
        let language = self.agent_language(&key.0, Some(key));
        let leg = ExternalLeg { to, confirm: spec.external.confirm.then_some(language), ..ExternalLeg::default() };
        self.dial_external(id, forwarded, ExternalDial { leg, agent: Some(key.1.clone()) })
    }

    /// Redials a leg that was lost with its node, starting from the first trunk.
    pub(crate) fn redial_external(&mut self, id: CallId, lost: &LegRow) -> Option<LegId> {
        self.dial_external(id, lost.forwarded.clone(), ExternalDial::retry(lost, None)?)
    }

    /// Tries the next trunk for an external leg that has ended, if its cause allows that.
    pub(crate) fn fail_over_external(&mut self, id: CallId, leg: &LegRow) {
        let was_ringing = leg.desired == DesiredLegState::Alert && leg.connected_at().is_none();
        if leg.external.is_some() && was_ringing && leg.cause.is_some_and(Self::is_failover_cause) {
            self.dial_next_trunk(id, leg);
        }
    }

    fn dial_external(&mut self, id: CallId, forwarded: Option<ForwardInfo>, dial: ExternalDial) -> Option<LegId> {
        let call = self.state.calls.get(&id)?;
        let caller = call.from.extension.as_ref().filter(|_| dial.agent.is_none());
        let payer = forwarded.as_ref().map(|forward| &forward.by).or(caller);
        let payer = payer.map(|extension| (call.tenant.clone(), extension.clone()));
        if payer.is_some_and(|payer| !self.admit_outbound_call(&payer, None)) {
            return None;
        }
        self.dial_trunks(id, forwarded, Some(dial)).ok()?;
        Some(self.state.calls.get(&id)?.legs.last()?.id)
    }

    /// Whether dialling the number would cause a loop: either it is already a party to this call, or this call is one
    /// of our own outbound calls that the number diverted back to us.
    ///
    /// Carriers strip the headers that would reveal a loop, so it is detected by caller ID. If a carrier replaces the
    /// caller ID too, the second and third calls of the loop have the same one, so the loop is detected at the third.
    fn would_loop(&self, call: &CallRow, to: &str, via: Option<&ForwardInfo>) -> bool {
        let Some(site) = self.site(&call.tenant) else {
            return false;
        };
        let is_same_number = |number: &str, other: &str| site.normalize_number(number) == site.normalize_number(other);
        let number =
            outbound_route_for(site, via.map(|via| &via.by), to).map_or_else(|| to.to_owned(), |(_, number)| number);
        let is_party = |leg: &LegRow| {
            let party = self.party_at(call, leg);
            let is_active = leg.is_live() && !matches!(leg.desired, DesiredLegState::End(_));
            is_active && party.trunk.is_some() && is_same_number(&party.number, &number)
        };
        let is_origin = |other: &CallRow| {
            other.legs.iter().any(|leg| {
                leg.external.as_ref().is_some_and(|external| external.to == to)
                    && is_ringing_leg(leg)
                    && matches!(leg.role, LegRole::Trunk(..))
                    && (is_same_number(&other.from.number, &call.from.number)
                        || is_same_number(&self.presented_caller_id(other, &leg.role).number, &call.from.number))
            })
        };
        call.legs.iter().any(is_party) || call.from.trunk.is_some() && self.state.calls.values().any(is_origin)
    }
}
