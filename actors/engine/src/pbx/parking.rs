//! Call parking: a party waits in a slot until the slot is dialled or the park timeout recalls it.
//!
//! Invariants: a slot holds at most one call; no single party can fill all slots.

use std::collections::BTreeSet;

use strowger_model::call::stage::Stage;
use strowger_model::call::{CallRow, Cause, DesiredLegState};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, TenantId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::pbx::transfer::TransferProgress;

use crate::Engine;

impl Engine {
    /// Whether this call's originating extension has a party on hold in another call.
    pub(crate) fn has_party_on_hold(&self, id: CallId) -> bool {
        let Some(current) = self.state.calls.get(&id) else {
            return false;
        };
        if current.from.extension.is_none() {
            return false;
        }
        let others = self.state.calls.values();
        let mut others = others.filter(|call| call.id != id && call.tenant == current.tenant);
        others.any(|call| {
            let mut holding = call.legs.iter().filter(|leg| leg.is_live() && leg.held);
            holding.any(|leg| self.party_at(call, leg).extension == current.from.extension)
        })
    }

    /// A phone has dialled a free slot as the first step of an attended transfer. It is answered with music on hold
    /// until completing the transfer parks the held party.
    pub(crate) fn await_parking(&mut self, id: CallId) {
        let until = self.state.meta.now.plus(limits::TRANSFER_RING_MS);
        self.answer_in_stage(id, Stage::ringing(until));
        self.state.set_deadline(until, Deadline::Call(id));
    }

    pub(crate) fn park(&mut self, id: CallId, slot: String, timeout_ms: u64) {
        let until = self.state.meta.now.plus(timeout_ms);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let by = call.transfers.last().map(|last| last.by.clone());
        for leg in call.legs.iter_mut().skip(1) {
            if leg.is_live() && leg.desired == DesiredLegState::Alert && !leg.is_monitor() {
                leg.desired = DesiredLegState::End(Cause::NO_ANSWER);
            }
        }
        // Unanswered recall legs would otherwise fill the row.
        call.prune_unanswered_legs();
        call.stage = Stage::parked(slot.clone(), until);
        self.state.set_deadline(until, Deadline::Call(id));
        let fields = [("place", Value::from(slot)), ("by", by.into())];
        self.event("call.parked", id, fields);
    }

    /// Updates the BLF key of an ending call's slot: the row may be gone by the end of the entry.
    pub(crate) fn wake_slot_watchers(&mut self, id: CallId) {
        let call = self.state.calls.get(&id);
        let slot = call.and_then(|call| Some((call.tenant.clone(), Extension::from(self.parking_slot(call)?))));
        if let Some(slot) = slot {
            self.wake_watchers(&slot);
        }
    }

    /// The slots that are occupied or reserved.
    pub(crate) fn taken_slots(&self, tenant: &TenantId) -> BTreeSet<&str> {
        let calls = self.state.calls.values().filter(|call| call.tenant == *tenant);
        // A call that is being recalled keeps its slot, since it is parked there again if the recall goes unanswered.
        calls.filter_map(|call| self.parking_slot(call).or(call.reserved_slot())).collect()
    }

    /// The number of slots filled or reserved by a transferor.
    pub(crate) fn parked_by(&self, tenant: &TenantId, by: &str) -> usize {
        let uses_slot = |call: &&CallRow| {
            let last = call.transfers.last();
            let is_transferor = last.is_some_and(|last| last.by == by);
            let reserves = call.from.number == by && call.reserved_slot().is_some();
            call.tenant == *tenant && (reserves || is_transferor && self.parking_slot(call).is_some())
        };
        self.state.calls.values().filter(uses_slot).count()
    }

    pub(crate) fn park_at(&mut self, id: CallId, slot: &str) -> Result<(), Cause> {
        let call = self.state.calls.get(&id).ok_or(Cause::FAILURE)?;
        let timeout_ms = self.park_timeout_ms(&call.tenant, slot);
        let timeout_ms = timeout_ms.ok_or(Cause::UNKNOWN_NUMBER)?;
        if self.taken_slots(&call.tenant).contains(slot) {
            return Err(Cause::SLOT_OCCUPIED);
        }
        let by = call.transfers.last().map(|last| last.by.as_str());
        if self.parked_by(&call.tenant, by.unwrap_or_default()) >= limits::PARKED_PER_PARTY {
            return Err(Cause::TOO_MANY_PARKED);
        }
        self.release_transferor(id);
        self.park(id, slot.to_owned(), timeout_ms);
        Ok(())
    }

    /// Re-parks a party whose recall went unanswered. Returns false if the site has no such slot.
    pub(crate) fn repark(&mut self, id: CallId) -> bool {
        let call = self.state.calls.get(&id);
        let slot = call.and_then(|call| Some((&call.tenant, &call.transfers.last()?.to)));
        let Some((timeout_ms, slot)) =
            slot.and_then(|(tenant, to)| Some((self.park_timeout_ms(tenant, to)?, to.clone())))
        else {
            return false;
        };
        self.set_transfer_progress(id, TransferProgress::Finished(Cause::NORMAL));
        self.park(id, slot, timeout_ms);
        true
    }
}
