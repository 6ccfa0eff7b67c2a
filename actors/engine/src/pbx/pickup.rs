//! Call pickup: of a call ringing at another extension (`*8`), of a parked call, and of a dialog named by an INVITE
//! with Replaces (RFC 3891).
//!
//! Invariants: a call is picked up once, by the first commit; an extension in a pickup group can be picked up only by
//! that group; a call must have rung long enough for a human to react; a connected call can be taken only by one of its
//! parties, from another phone.

use strowger_model::call::join::OtherLeg;
use strowger_model::call::stage::Pickup;
use strowger_model::call::{CallRow, Cause, DesiredLegState, Disposition, LegRole, LegRow};
use strowger_model::ids::{CallId, Extension, LegId, TenantKey};
use strowger_model::limits;
use strowger_model::time::TimeMs;
use strowger_state::State;

use crate::Engine;

impl Engine {
    /// When the extension's phones started ringing for this call; `None` if they are not ringing, or if `picker` may
    /// not pick up such a call.
    fn ringing_since_at(&self, call: &CallRow, station: &TenantKey<Extension>, picker: &Extension) -> Option<TimeMs> {
        let is_ringing = |leg: &&LegRow| {
            let is_eligible = match leg.role {
                LegRole::Extension(_) => call.is_ringing() && call.emergency.is_none(),
                LegRole::Agent(_) => self.may_pick_up_queued(call, picker),
                LegRole::Caller | LegRole::Trunk(..) | LegRole::Supervisor(_) => false,
            };
            is_eligible && leg.is_live() && leg.desired == DesiredLegState::Alert && self.is_leg_at(call, leg, station)
        };
        call.legs.iter().filter(is_ringing).map(|leg| leg.started_at).min()
    }

    fn may_pick_up(&self, picker: &TenantKey<Extension>, target: &Extension) -> bool {
        let site = self.site(&picker.0);
        let group = |extension| site.and_then(|site| site.extensions.get(extension)?.pickup.as_ref());
        group(target).is_none_or(|target_group| group(&picker.1) == Some(target_group))
    }

    fn has_rung_enough(&self, since: TimeMs) -> bool {
        self.state.meta.now.since(since) >= limits::PICKUP_AFTER_MS
    }

    /// The longest-ringing call at the `target` extension, or in the pickup group of `picker`.
    fn longest_ringing_call(&self, picker: &TenantKey<Extension>, target: Option<&Extension>) -> Option<CallId> {
        let site = self.site(&picker.0)?;
        let in_group = |extension: &Extension| {
            let spec = site.extensions.get(extension);
            spec.is_some_and(|spec| spec.pickup.is_some())
        };
        let is_target = |extension: &Extension| match target {
            Some(target) => target == extension,
            None => in_group(extension),
        };
        let stations =
            self.state.extension_calls.keys().chain(self.state.stations.keys()).filter(|(tenant, extension)| {
                *tenant == picker.0 && is_target(extension) && self.may_pick_up(picker, extension)
            });
        let ringing = stations.flat_map(|station| {
            let calls = self.calls_at(station);
            let others = calls.filter(|call| self.served_party(call).extension.as_ref() != Some(&picker.1));
            others.filter_map(move |call| Some((self.ringing_since_at(call, station, &picker.1)?, call.id)))
        });
        let first = ringing.min().filter(|(since, _)| self.has_rung_enough(*since));
        first.map(|(_, call)| call)
    }

    /// Handles the pickup code, optionally followed by an extension. Returns the call's ending if nothing is ringing
    /// there.
    pub(crate) fn pick_up(
        &mut self,
        id: CallId,
        picker: &TenantKey<Extension>,
        target: Option<&Extension>,
    ) -> Option<(Disposition, Cause)> {
        let call = self.longest_ringing_call(picker, target);
        self.pick_up_or_reject(id, call.ok_or(Cause::NO_CALL_TO_PICK_UP), None)
    }

    /// Handles a dialled parking slot. Returns the call's ending if the slot is empty and the caller has no held party
    /// to park.
    pub(crate) fn retrieve_parked(&mut self, id: CallId, slot: &str) -> Option<(Disposition, Cause)> {
        let tenant = self.state.calls.get(&id)?.tenant.clone();
        if self.site(&tenant)?.is_parking_lot(slot) {
            return self.reserve_slot(id, slot).err().map(|cause| (Disposition::Rejected, cause));
        }
        let call = self.parked_call(&tenant, slot);
        if call.is_none() && self.has_party_on_hold(id) {
            self.await_parking(id);
            return None;
        }
        self.pick_up_or_reject(id, call.ok_or(Cause::NO_CALL_TO_PICK_UP), None)
    }

    /// Handles an INVITE with Replaces for a leg of another call. Returns the call's ending if that is not permitted.
    pub(crate) fn pick_up_leg(&mut self, id: CallId, other: OtherLeg) -> Option<(Disposition, Cause)> {
        match self.leg_to_replace(id, other) {
            Ok(replaces) => self.pick_up_or_reject(id, Ok(other.call), replaces),
            Err(cause) => self.pick_up_or_reject(id, Err(cause), None),
        }
    }

    fn pick_up_or_reject(
        &mut self,
        id: CallId,
        call: Result<CallId, Cause>,
        replaces: Option<LegId>,
    ) -> Option<(Disposition, Cause)> {
        match call {
            Ok(call) => {
                self.start_pickup(id, Pickup { call, replaces });
                None
            }
            Err(cause) => Some((Disposition::Rejected, cause)),
        }
    }

    /// The connected leg that the caller replaces; `None` if the leg is only ringing.
    fn leg_to_replace(&self, id: CallId, other: OtherLeg) -> Result<Option<LegId>, Cause> {
        let no_dialog = Cause::NO_DIALOG;
        let pickup_call = self.state.calls.get(&id).ok_or(no_dialog)?;
        let call = self.state.calls.get(&other.call);
        let call = call.filter(|call| call.tenant == pickup_call.tenant).ok_or(no_dialog)?;
        let leg = call.leg(other.leg).filter(|leg| leg.is_live()).ok_or(no_dialog)?;
        let picker = pickup_call.from.extension.clone();
        let is_callee =
            matches!(leg.role, LegRole::Extension(_)) || matches!(leg.role, LegRole::Agent(_)) && self.has_level(3);
        if is_callee
            && let Some(callee) = &self.party_at(call, leg).extension
            && leg.desired == DesiredLegState::Alert
        {
            let picker = (pickup_call.tenant.clone(), picker.ok_or(Cause::FORBIDDEN)?);
            let is_same_party = self.served_party(call).extension.as_ref() == Some(&picker.1);
            let since =
                self.ringing_since_at(call, &(picker.0.clone(), callee.clone()), &picker.1).ok_or(Cause::FORBIDDEN)?;
            if is_same_party || !self.may_pick_up(&picker, callee) {
                return Err(Cause::FORBIDDEN);
            }
            let is_allowed = self.has_rung_enough(since);
            return is_allowed.then_some(None).ok_or(Cause::NO_CALL_TO_PICK_UP);
        }
        let trunk = pickup_call.caller().and_then(|caller| State::trunk_of(pickup_call, caller));
        let is_same_party = picker.is_some() && picker == self.party_at(call, leg).extension
            || trunk.is_some() && leg.external.is_none() && trunk == State::trunk_of(call, leg);
        let is_connected = call.connected_legs().any(|connected| connected.id == leg.id);
        let is_eligible = call.whisper_leg().is_none() && call.emergency.is_none();
        let is_allowed = is_same_party && is_connected && is_eligible && leg.answered_at.is_some();
        is_allowed.then_some(Some(leg.id)).ok_or(Cause::FORBIDDEN)
    }
}
