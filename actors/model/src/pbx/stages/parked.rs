//! A parked call: its audio and call state.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Parked, Stage};
use crate::call::stages::StageView;
use crate::call::{CallRow, LegRow, ObservedLegState};
use crate::call_state::CallState;
use crate::ids::LegId;
use crate::ivr::feature_code_result::FeatureCodeReport;
use crate::time::TimeMs;

impl Stage {
    /// Parks the call in `slot`, with a timeout at `until`.
    pub fn parked(slot: String, until: TimeMs) -> Self {
        Self::Parked(Parked { slot, until, announcement: None })
    }
}

impl StageView for Parked {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Parked
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, _observed: &CallObserved) -> Audio {
        if call.is_caller_leg(leg) {
            call.hold_audio()
        } else if let Some(announcement) = self.announcement.filter(|_| call.is_announcing_slot_to(leg.id)) {
            Audio::Report(FeatureCodeReport::parking_slot(announcement.language, &self.slot))
        } else {
            Audio::Silence
        }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }
}

impl CallRow {
    pub fn parked_slot(&self) -> Option<&str> {
        self.parked().map(|parked| parked.slot.as_str())
    }

    pub fn parked(&self) -> Option<&Parked> {
        match &self.stage {
            Stage::Parked(parked) => Some(parked),
            _ => None,
        }
    }

    /// True while the slot number is being announced on this leg, which belongs to the party who parked the call.
    /// Nothing plays while the leg is on hold.
    pub fn is_announcing_slot_to(&self, leg: LegId) -> bool {
        matches!(&self.stage, Stage::Parked(parked) if parked.announcement.is_some_and(|announcement| announcement.leg == leg))
            && self.leg(leg).is_some_and(|leg| !leg.held)
    }

    /// The parking slot that this consultation call reserves.
    pub fn reserved_slot(&self) -> Option<&str> {
        match &self.stage {
            Stage::SlotReserved(reservation) if self.joined.is_none() => Some(&reservation.slot),
            _ => None,
        }
    }

    /// Drops legs that ended unanswered, so that the row does not grow without bound.
    pub fn prune_unanswered_legs(&mut self) {
        let mut is_first = true;
        self.legs.retain(|leg| {
            let is_unanswered = leg.observed == ObservedLegState::Ended && leg.connected_at().is_none();
            std::mem::take(&mut is_first) || !is_unanswered
        });
    }
}
