//! Call control queries.

mod alerting;
pub mod connected_party;
pub mod endpoints;
pub mod parties;

use strowger_model::call::{CallRow, DesiredLegState, LegRow, LegTarget, QueueEntry};
use strowger_model::command::Rejection;
use strowger_model::ids::{CallId, LegId, TenantId};
use strowger_model::site::FailoverMode;

use crate::State;
use crate::table::RowTable;

impl State {
    pub fn call_of_leg(&self, leg: LegId) -> Option<&CallRow> {
        let joined = self.joined_call(leg).and_then(|call| self.calls.get(&call));
        joined.or_else(|| self.calls.values().find(|call| call.leg(leg).is_some()))
    }

    /// True while a phone is still ringing for the consultation that preceded this call's transfer. Many phones reject
    /// a second call while ringing, but accept one once connected.
    pub fn rings_in_consult(&self, call: &CallRow, target: &LegTarget) -> bool {
        let consult = call.transfers.last().and_then(|last| last.consult);
        let consult = consult.and_then(|consult| self.calls.get(&consult));
        let ringing = consult.into_iter().flat_map(|consult| &consult.legs);
        let mut ringing = ringing
            .filter(|leg| leg.is_live() && leg.desired != DesiredLegState::Answer)
            .filter_map(|leg| leg.target.as_ref());
        ringing.any(|ringing_target| ringing_target.uri == target.uri)
    }

    /// True if the leg can be redialled after a failover: an established extension or agent leg with another party
    /// still connected.
    pub fn can_recover_leg(&self, call: &CallRow, leg: &LegRow) -> bool {
        let is_phone = call.is_extension_or_agent(&leg.role);
        let is_other_party = |other: &LegRow| other.id != leg.id && other.is_established() && !other.is_monitor();
        let mode = self.site(&call.tenant).map(|site| site.failover);
        self.has_level(3)
            && mode == Some(FailoverMode::Reinvite)
            && is_phone
            && leg.is_established()
            && call.stage.view().redials_lost_legs()
            && call.legs.iter().any(is_other_party)
    }

    /// The call that a leg has moved to; `None` if it is still in its original call.
    pub fn joined_call(&self, leg: LegId) -> Option<CallId> {
        self.joined.get(&leg).copied()
    }

    /// True if the party on this leg also has another call. That party may be about to complete a transfer, so the
    /// other parties must not react to this leg ending until that is committed.
    pub fn is_in_other_call(&self, call: &CallRow, leg: LegId) -> bool {
        let party = call.leg(leg).map(|leg| self.party_at(call, leg));
        let extension = party.and_then(|party| party.extension);
        extension.is_some_and(|extension| self.has_other_call(&(call.tenant.clone(), extension), Some(call.id)))
    }
}

impl RowTable<CallRow> {
    /// A tenant's live call.
    ///
    /// # Errors
    /// `NotFound`. Another tenant's call is indistinguishable from one that never existed.
    pub fn of_tenant(&self, tenant: &TenantId, id: CallId) -> Result<&CallRow, Rejection> {
        let call = self.get(&id).filter(|call| call.tenant == *tenant);
        call.ok_or_else(|| Rejection::NotFound(id.to_string()))
    }

    pub fn queue_entry(&self, id: CallId) -> Option<&QueueEntry> {
        self.get(&id)?.queue_entry.as_ref()
    }

    /// A call's legs; empty if the call is gone.
    pub fn legs(&self, id: CallId) -> impl Iterator<Item = &LegRow> {
        self.get(&id).into_iter().flat_map(|call| &call.legs)
    }

    pub fn leg(&self, id: CallId, leg: LegId) -> Option<&LegRow> {
        self.get(&id)?.leg(leg)
    }

    pub fn caller(&self, id: CallId) -> Option<&LegRow> {
        self.get(&id)?.caller()
    }

    /// Like `legs`, and marks the call as changed.
    pub fn legs_mut(&mut self, id: CallId) -> impl Iterator<Item = &mut LegRow> {
        let call = self.get_mut(&id);
        call.into_iter().flat_map(|call| &mut call.legs)
    }

    /// One leg of a call. Marks the call as changed, even if it has no such leg.
    pub fn leg_mut(&mut self, id: CallId, leg: LegId) -> Option<&mut LegRow> {
        self.get_mut(&id)?.leg_mut(leg)
    }
}
