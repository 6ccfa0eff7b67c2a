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
    fn rings_at(&self, call: &CallRow, station: &TenantKey<Extension>, by: &Extension) -> Option<TimeMs> {
        let rings = |leg: &&LegRow| {
            let is_free = match leg.role {
                LegRole::Extension(_) => call.is_ringing() && call.emergency.is_none(),
                LegRole::Agent(_) => self.may_pick_up_queued(call, by),
                LegRole::Caller | LegRole::Trunk(..) | LegRole::Supervisor(_) => false,
            };
            is_free && leg.is_live() && leg.want == DesiredLegState::Alert && self.is_leg_at(call, leg, station)
        };
        call.legs.iter().filter(rings).map(|leg| leg.started_at).min()
    }

    fn may_pick_up(&self, by: &TenantKey<Extension>, of: &Extension) -> bool {
        let site = self.site(&by.0);
        let group = |extension| site.and_then(|site| site.extensions.get(extension)?.pickup.as_ref());
        group(of).is_none_or(|group_of| group(&by.1) == Some(group_of))
    }

    fn has_rung_enough(&self, since: TimeMs) -> bool {
        self.state.meta.now.since(since) >= limits::PICKUP_AFTER_MS
    }

    /// The longest-ringing call at the `target` extension, or in the pickup group of `picker`.
    fn rung_call(&self, by: &TenantKey<Extension>, of: Option<&Extension>) -> Option<CallId> {
        let site = self.site(&by.0)?;
        let in_group = |extension: &Extension| {
            let spec = site.extensions.get(extension);
            spec.is_some_and(|spec| spec.pickup.is_some())
        };
        let is_meant = |extension: &Extension| match of {
            Some(of) => of == extension,
            None => in_group(extension),
        };
        let stations =
            self.state.occupied.keys().chain(self.state.stations.keys()).filter(|(tenant, extension)| {
                *tenant == by.0 && is_meant(extension) && self.may_pick_up(by, extension)
            });
        let rung = stations.flat_map(|station| {
            let calls = self.calls_at(station);
            let others = calls.filter(|call| self.served_party(call).extension.as_ref() != Some(&by.1));
            others.filter_map(move |call| Some((self.rings_at(call, station, &by.1)?, call.id)))
        });
        let first = rung.min().filter(|(since, _)| self.has_rung_enough(*since));
        first.map(|(_, call)| call)
    }

    /// Handles the pickup code, optionally followed by an extension. Returns the call's ending if nothing is ringing
    /// there.
    pub(crate) fn pick_up(
        &mut self,
        id: CallId,
        by: &TenantKey<Extension>,
        of: Option<&Extension>,
    ) -> Option<(Disposition, Cause)> {
        let call = self.rung_call(by, of);
        self.fetch_call(id, call.ok_or(Cause::NOTHING_THERE), None)
    }

    /// Handles a dialled parking slot. Returns the call's ending if the slot is empty and the caller has no held party
    /// to park.
    pub(crate) fn retrieve_parked(&mut self, id: CallId, place: &str) -> Option<(Disposition, Cause)> {
        let tenant = self.state.calls.get(&id)?.tenant.clone();
        if self.site(&tenant)?.is_parking_lot(place) {
            return self.reserve_slot(id, place).err().map(|cause| (Disposition::Rejected, cause));
        }
        let call = self.parked_call(&tenant, place);
        if call.is_none() && self.has_party_on_hold(id) {
            self.await_parking(id);
            return None;
        }
        self.fetch_call(id, call.ok_or(Cause::NOTHING_THERE), None)
    }

    /// Handles an INVITE with Replaces for a leg of another call. Returns the call's ending if that is not permitted.
    pub(crate) fn pick_up_leg(&mut self, id: CallId, other: OtherLeg) -> Option<(Disposition, Cause)> {
        match self.replaced(id, other) {
            Ok(replaces) => self.fetch_call(id, Ok(other.call), replaces),
            Err(cause) => self.fetch_call(id, Err(cause), None),
        }
    }

    fn fetch_call(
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
    fn replaced(&self, id: CallId, other: OtherLeg) -> Result<Option<LegId>, Cause> {
        let gone = Cause::NO_DIALOG;
        let own = self.state.calls.get(&id).ok_or(gone)?;
        let call = self.state.calls.get(&other.call);
        let call = call.filter(|call| call.tenant == own.tenant).ok_or(gone)?;
        let leg = call.leg(other.leg).filter(|leg| leg.is_live()).ok_or(gone)?;
        let by = own.from.extension.clone();
        let is_called =
            matches!(leg.role, LegRole::Extension(_)) || matches!(leg.role, LegRole::Agent(_)) && self.has_level(3);
        if is_called
            && let Some(rung) = &self.party_at(call, leg).extension
            && leg.want == DesiredLegState::Alert
        {
            let by = (own.tenant.clone(), by.ok_or(Cause::FORBIDDEN)?);
            let is_own = self.served_party(call).extension.as_ref() == Some(&by.1);
            let since = self.rings_at(call, &(by.0.clone(), rung.clone()), &by.1).ok_or(Cause::FORBIDDEN)?;
            if is_own || !self.may_pick_up(&by, rung) {
                return Err(Cause::FORBIDDEN);
            }
            let may = self.has_rung_enough(since);
            return may.then_some(None).ok_or(Cause::NOTHING_THERE);
        }
        let trunk = own.caller().and_then(|caller| State::trunk_of(own, caller));
        let is_own = by.is_some() && by == self.party_at(call, leg).extension
            || trunk.is_some() && leg.external.is_none() && trunk == State::trunk_of(call, leg);
        let talks = call.connected_legs().any(|one| one.id == leg.id);
        let is_free = call.whisper_leg().is_none() && call.emergency.is_none();
        let may = is_own && talks && is_free && leg.answered_at.is_some();
        may.then_some(Some(leg.id)).ok_or(Cause::FORBIDDEN)
    }
}
