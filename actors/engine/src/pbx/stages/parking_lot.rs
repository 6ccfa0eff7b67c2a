//! Parking lots: a transfer to the lot's number takes its first free slot, which is announced to the parker.

use strowger_model::call::stage::{Originating, SlotAnnouncement, SlotReservation, Stage};
use strowger_model::call::{Caller, Cause, LegRole};
use strowger_model::command::CallArrived;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, TenantId};
use strowger_model::ivr::announcement::Language;
use strowger_model::ivr::feature_code_result::FeatureCodeReport;
use strowger_model::limits;

use crate::Engine;
use crate::call::legs::endpoints;
use crate::call::stages::playback::{ANSWERED, PlaybackStage};

impl PlaybackStage for SlotReservation {
    fn ends_call(&self) -> bool {
        false
    }

    fn on_timeout(&self, engine: &mut Engine, call: CallId) {
        if self.until <= engine.state.meta.now {
            engine.clear_call(call, ANSWERED);
        }
    }
}

impl Engine {
    /// Parks the transferred party at a slot or lot.
    pub(crate) fn park_by_transfer(&mut self, id: CallId, number: &str, by: &Caller) -> Result<(), Cause> {
        let tenant = &self.state.calls.get(&id).ok_or(Cause::FAILURE)?.tenant;
        if self.park_timeout_ms(tenant, number).is_some() {
            return self.park_at(id, number);
        }
        let (slot, language) = self.allocate_slot(tenant, number, by)?;
        let transfer = self.last_transfer(id).ok_or(Cause::FAILURE)?;
        // Record the slot as the transfer target, where the recall, BLF and the CDR look for it.
        transfer.to.clone_from(&slot);
        let (leg, until) = (transfer.leg, self.state.meta.now.plus(limits::FINAL_PROMPT_MS));
        self.park_at(id, &slot)?;
        if let Some(Stage::Parked(parked)) = self.state.calls.get_mut(&id).map(|call| &mut call.stage) {
            parked.announcement = Some(SlotAnnouncement { leg, language, until });
        }
        self.state.set_deadline(until, Deadline::Call(id));
        Ok(())
    }

    /// Reserves a slot for a phone that has dialled a parking lot as the first step of an attended transfer.
    pub(crate) fn reserve_slot(&mut self, id: CallId, lot: &str) -> Result<(), Cause> {
        let call = self.state.calls.get(&id).filter(|_| self.has_party_on_hold(id)).ok_or(Cause::NO_CALL_TO_PICK_UP)?;
        let (slot, language) = self.allocate_slot(&call.tenant, lot, &call.from)?;
        let until = self.state.meta.now.plus(limits::TRANSFER_RING_MS);
        let call = self.state.calls.get_mut(&id).ok_or(Cause::FAILURE)?;
        call.stage = Stage::SlotReserved(SlotReservation { slot, language, until });
        call.answer_first_leg();
        self.state.set_deadline(until, Deadline::Call(id));
        Ok(())
    }

    /// Releases the parker, as after any other transfer.
    pub(crate) fn finish_slot_announcement(&mut self, id: CallId) {
        let now = self.state.meta.now;
        if let Some(Stage::Parked(parked)) = self.state.calls.get_mut(&id).map(|call| &mut call.stage) {
            parked.announcement = None;
        }
        if let Some(transfer) = self.last_transfer(id) {
            transfer.since = now;
            let until = transfer.release_at();
            self.state.set_deadline(until, Deadline::Call(id));
        }
    }

    /// With `announce_call`, calls back a parker who hung up before the slot was announced.
    pub(crate) fn call_parker(&mut self, parked: CallId, slot: &str, announcement: SlotAnnouncement) -> Option<()> {
        let parked = self.state.calls.get(&parked)?;
        self.site(&parked.tenant)?.parking.get(slot).filter(|spec| spec.announce_call)?;
        let extension = self.party_at(parked, parked.leg(announcement.leg)?).extension?;
        let targets = self.extension_targets(&(parked.tenant.clone(), extension.clone()));
        let (address, epoch, node) = self.pick_source_address().filter(|_| !targets.is_empty())?;
        let from = Caller::from_extension(extension.clone());
        let arrived = CallArrived::new(parked.tenant.clone(), address, node, epoch, from, slot.to_owned());
        let mut call = self.new_call(arrived);
        let (id, until) = (call.id, self.state.meta.now.plus(limits::FINAL_PROMPT_MS));
        call.legs.clear();
        call.stage = Stage::Originating(Originating {
            until,
            auto_answer: false,
            called: None,
            recording: None,
            text: None,
            report: Some(FeatureCodeReport::parking_slot(announcement.language, slot)),
        });
        self.event("call.dialled", id, endpoints(extension.as_str(), slot));
        self.state.calls.insert(call);
        self.state.set_deadline(until, Deadline::Call(id));
        for target in targets {
            self.add_leg(id, LegRole::Extension(extension.clone()), target);
        }
        Some(())
    }

    /// The first free slot of a lot, and the parker's language.
    fn allocate_slot(&self, tenant: &TenantId, lot: &str, by: &Caller) -> Result<(String, Language), Cause> {
        if self.parked_by(tenant, &by.number) >= limits::PARKED_PER_PARTY {
            return Err(Cause::TOO_MANY_PARKED);
        }
        let taken = self.taken_slots(tenant);
        let mut slots = self.site(tenant).ok_or(Cause::FAILURE)?.parking.iter();
        let free = slots.find(|(slot, spec)| spec.lot.as_deref() == Some(lot) && !taken.contains(slot.as_str()));
        let (slot, _) = free.ok_or(Cause::SLOT_OCCUPIED)?;
        let station = (tenant.clone(), by.extension.clone().ok_or(Cause::FORBIDDEN)?);
        Ok((slot.clone(), self.station_language(&station)))
    }
}
