//! Parking lots: a transfer to the lot's number takes its first free slot, which is announced to the parker.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Originating, SlotAnnouncement, SlotReservation, Stage};
use crate::call::stages::playback::{ANSWERED, PlaybackStage};
use crate::call::{CallRow, Caller, Cause, DesiredLegState, LegRole};
use crate::ids::{CallId, TenantId};
use crate::ivr::feature_code_result::FeatureCodeReport;
use crate::ivr::speech::Language;
use crate::limits;
use crate::operations::event::Value;
use crate::state::command::CallArrived;
use crate::state::{Deadline, State};

impl PlaybackStage for SlotReservation {
    fn playback_audio(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        Audio::Report(FeatureCodeReport::parking_slot(self.language, &self.slot))
    }

    fn ends_call(&self) -> bool {
        false
    }

    fn on_timeout(&self, state: &mut State, call: CallId) {
        if self.until <= state.meta.now {
            state.clear_call(call, ANSWERED);
        }
    }
}

impl State {
    /// Parks the transferred party at a slot or lot.
    pub(crate) fn park_by_transfer(
        &mut self,
        id: CallId,
        number: &str,
        by: &Caller,
    ) -> Result<(), Cause> {
        let tenant = &self.calls.get(&id).ok_or(Cause::FAILURE)?.tenant;
        if self.park_timeout_ms(tenant, number).is_some() {
            return self.park_at(id, number);
        }
        let (slot, language) = self.allocate_slot(tenant, number, by)?;
        let transfer = self.last_transfer(id).ok_or(Cause::FAILURE)?;
        // The recall, BLF and the CDR find the slot here.
        transfer.to.clone_from(&slot);
        let (leg, until) = (transfer.leg, self.meta.now.plus(limits::FINAL_PROMPT_MS));
        self.park_at(id, &slot)?;
        if let Some(Stage::Parked(parked)) = self.calls.get_mut(&id).map(|call| &mut call.stage) {
            parked.announcement = Some(SlotAnnouncement {
                leg,
                language,
                until,
            });
        }
        self.set_deadline(until, Deadline::Call(id));
        Ok(())
    }

    /// A phone has dialled a lot as the first step of an attended transfer.
    pub(crate) fn reserve_slot(&mut self, id: CallId, lot: &str) -> Result<(), Cause> {
        let call = self
            .calls
            .get(&id)
            .filter(|_| self.has_party_on_hold(id))
            .ok_or(Cause::NOTHING_THERE)?;
        let (slot, language) = self.allocate_slot(&call.tenant, lot, &call.from)?;
        let until = self.meta.now.plus(limits::TRANSFER_RING_MS);
        let call = self.calls.get_mut(&id).ok_or(Cause::FAILURE)?;
        call.stage = Stage::SlotReserved(SlotReservation {
            slot,
            language,
            until,
        });
        if let Some(caller) = call.legs.first_mut() {
            caller.want = DesiredLegState::Answer;
        }
        self.set_deadline(until, Deadline::Call(id));
        Ok(())
    }

    /// Releases the parker, as after any other transfer.
    pub(crate) fn finish_slot_announcement(&mut self, id: CallId) {
        let now = self.meta.now;
        if let Some(Stage::Parked(parked)) = self.calls.get_mut(&id).map(|call| &mut call.stage) {
            parked.announcement = None;
        }
        if let Some(transfer) = self.last_transfer(id) {
            transfer.since = now;
            let until = transfer.left_by();
            self.set_deadline(until, Deadline::Call(id));
        }
    }

    /// With `announce_call`, calls a parker who has left without hearing the slot.
    pub(crate) fn call_parker(
        &mut self,
        parked: CallId,
        slot: &str,
        announcement: SlotAnnouncement,
    ) -> Option<()> {
        let parked = self.calls.get(&parked)?;
        self.site(&parked.tenant)?
            .parking
            .get(slot)
            .filter(|spec| spec.announce_call)?;
        let extension = self
            .party_at(parked, parked.leg(announcement.leg)?)
            .extension?;
        let targets = self.extension_targets(&(parked.tenant.clone(), extension.clone()));
        let (address, epoch, node) = self.pick_anchor().filter(|_| !targets.is_empty())?;
        let from = Caller::from_extension(extension.clone());
        let arrived = CallArrived::new(
            parked.tenant.clone(),
            address,
            node,
            epoch,
            from,
            slot.to_owned(),
        );
        let mut call = self.new_call(arrived);
        let (id, until) = (call.id, self.meta.now.plus(limits::FINAL_PROMPT_MS));
        call.legs.clear();
        call.stage = Stage::Originating(Originating {
            until,
            auto_answer: false,
            called: None,
            plays: None,
            says: None,
            report: Some(FeatureCodeReport::parking_slot(announcement.language, slot)),
        });
        self.event(
            "call.dialled",
            id,
            [
                ("from", Value::from(extension.as_str())),
                ("to", slot.into()),
            ],
        );
        self.calls.insert(call);
        self.set_deadline(until, Deadline::Call(id));
        for target in targets {
            self.add_leg(id, LegRole::Extension(extension.clone()), target);
        }
        Some(())
    }

    /// The first free slot of a lot, and the parker's language.
    fn allocate_slot(
        &self,
        tenant: &TenantId,
        lot: &str,
        by: &Caller,
    ) -> Result<(String, Language), Cause> {
        if self.parked_by(tenant, &by.number) >= limits::PARKED_PER_PARTY {
            return Err(Cause::MANY_PARKED);
        }
        let taken = self.taken_slots(tenant);
        let mut slots = self.site(tenant).ok_or(Cause::FAILURE)?.parking.iter();
        let free = slots.find(|(slot, spec)| {
            spec.lot.as_deref() == Some(lot) && !taken.contains(slot.as_str())
        });
        let (slot, _) = free.ok_or(Cause::PLACE_TAKEN)?;
        let station = (
            tenant.clone(),
            by.extension.clone().ok_or(Cause::FORBIDDEN)?,
        );
        Ok((
            slot.clone(),
            self.station_language(&station, self.agent_at(&station).as_ref()),
        ))
    }
}
