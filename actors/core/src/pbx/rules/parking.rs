//! Parking places: a party waits there until somebody dials the place, or until it comes back.
//!
//! Invariants: two calls are never parked at one place; no party can take all places.

use std::collections::BTreeSet;

use crate::call::stage::Stage;
use crate::call::{CallRow, Cause, DesiredLegState};
use crate::ids::{CallId, Extension, TenantId};
use crate::limits;
use crate::operations::event::Value;
use crate::pbx::transfer::TransferProgress;
use crate::state::{Deadline, State};

impl State {
    /// How long a party stays at a parking place; `None` if that number is none.
    pub(crate) fn park_timeout_ms(&self, tenant: &TenantId, place: &str) -> Option<u64> {
        let spec = self.site(tenant)?.parking.get(place)?;
        Some(spec.return_ms)
    }

    /// The parking place from which a party is on its way back. A party that was refused a place
    /// comes back for another reason.
    pub(crate) fn recalled_from_slot<'a>(&self, call: &'a CallRow) -> Option<&'a str> {
        let last = call.transfers.last()?;
        let returns = last.progress == TransferProgress::Returns(Cause::NO_ANSWER)
            && self.park_timeout_ms(&call.tenant, &last.to).is_some();
        returns.then_some(last.to.as_str())
    }

    /// The parking place that a call takes: until somebody takes the call up.
    pub(crate) fn parking_slot<'a>(&self, call: &'a CallRow) -> Option<&'a str> {
        call.parked_slot().or_else(|| self.recalled_from_slot(call))
    }

    /// True if the extension that has begun this call holds the other party of a talk.
    pub(crate) fn has_party_on_hold(&self, id: CallId) -> bool {
        let Some(own) = self.calls.get(&id) else {
            return false;
        };
        if own.from.extension.is_none() {
            return false;
        }
        let others = self.calls.values();
        let mut others = others.filter(|call| call.id != id && call.tenant == own.tenant);
        others.any(|call| {
            let mut holding = call.legs.iter().filter(|leg| leg.is_live() && leg.held);
            holding.any(|leg| self.party_at(call, leg).extension == own.from.extension)
        })
    }

    /// A phone has dialled a free place as the first step of an attended transfer. It is answered and hears music,
    /// until its transfer button parks the party that it holds.
    pub(crate) fn await_parking(&mut self, id: CallId) {
        let until = self.meta.now.plus(limits::TRANSFER_RING_MS);
        if let Some(call) = self.calls.get_mut(&id) {
            call.stage = Stage::ringing(until);
            if let Some(caller) = call.legs.first_mut() {
                caller.want = DesiredLegState::Answer;
            }
        }
        self.set_deadline(until, Deadline::Call(id));
    }

    /// Parks the party that was passed on. Its phones ring no more.
    pub(crate) fn park(&mut self, id: CallId, place: String, return_ms: u64) {
        let until = self.meta.now.plus(return_ms);
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        let by = call.transfers.last().map(|last| last.by.clone());
        for leg in call.legs.iter_mut().skip(1) {
            if leg.is_live() && leg.want == DesiredLegState::Alert && !leg.is_monitor() {
                leg.want = DesiredLegState::End(Cause::NO_ANSWER);
            }
        }
        // Phones that rang in vain for a party that came back would fill the row.
        call.prune_unanswered_legs();
        call.stage = Stage::parked(place.clone(), until);
        self.set_deadline(until, Deadline::Call(id));
        let fields = [("place", Value::from(place)), ("by", by.into())];
        self.event("call.parked", id, fields);
    }

    /// The call at a parking place, or on its way back from there.
    pub(crate) fn parked_call(&self, tenant: &TenantId, place: &str) -> Option<CallId> {
        let is_there =
            |call: &&CallRow| call.tenant == *tenant && self.parking_slot(call) == Some(place);
        self.calls.values().find(is_there).map(|call| call.id)
    }

    /// Updates the BLF key of an ending call's slot: the row may be gone by the end of the entry.
    pub(crate) fn wake_slot_watchers(&mut self, id: CallId) {
        let call = self.calls.get(&id);
        let slot = call.and_then(|call| {
            Some((
                call.tenant.clone(),
                Extension::from(self.parking_slot(call)?),
            ))
        });
        if let Some(slot) = slot {
            self.wake_watchers(&slot);
        }
    }

    /// The slots that are occupied or reserved.
    pub(crate) fn taken_slots(&self, tenant: &TenantId) -> BTreeSet<&str> {
        let calls = self.calls.values().filter(|call| call.tenant == *tenant);
        calls
            .filter_map(|call| self.parking_slot(call).or(call.reserved_slot()))
            .collect()
    }

    /// The slots that this party, as transfers name it, has filled or reserved.
    pub(crate) fn parked_by(&self, tenant: &TenantId, by: &str) -> usize {
        let is_own = |call: &&CallRow| {
            let last = call.transfers.last();
            let is_by = last.is_some_and(|last| last.by == by);
            let reserves = call.from.number == by && call.reserved_slot().is_some();
            call.tenant == *tenant && (reserves || is_by && self.parking_slot(call).is_some())
        };
        self.calls.values().filter(is_own).count()
    }

    /// Parks the party that is being passed on.
    pub(crate) fn park_at(&mut self, id: CallId, place: &str) -> Result<(), Cause> {
        let call = self.calls.get(&id).ok_or(Cause::FAILURE)?;
        let return_ms = self.park_timeout_ms(&call.tenant, place);
        let return_ms = return_ms.ok_or(Cause::UNKNOWN_NUMBER)?;
        if self.taken_slots(&call.tenant).contains(place) {
            return Err(Cause::PLACE_TAKEN);
        }
        let by = call.transfers.last().map(|last| last.by.as_str());
        if self.parked_by(&call.tenant, by.unwrap_or_default()) >= limits::PARKED_PER_PARTY {
            return Err(Cause::MANY_PARKED);
        }
        self.release_transferor(id);
        self.park(id, place.to_owned(), return_ms);
        Ok(())
    }

    /// Nobody has answered a party that came back from its parking place: it is parked there again.
    /// False if the site has no such place.
    pub(crate) fn park_again(&mut self, id: CallId) -> bool {
        let call = self.calls.get(&id);
        let place = call.and_then(|call| Some((&call.tenant, &call.transfers.last()?.to)));
        let Some((return_ms, place)) =
            place.and_then(|(tenant, to)| Some((self.park_timeout_ms(tenant, to)?, to.clone())))
        else {
            return false;
        };
        self.set_transfer_progress(id, TransferProgress::Over(Cause::NORMAL));
        self.park(id, place, return_ms);
        true
    }
}
