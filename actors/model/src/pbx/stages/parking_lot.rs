//! The announcement of a parking slot: its audio and call state.

use crate::call::CallRow;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::SlotReservation;
use crate::call::stages::playback::PlaybackAudio;
use crate::ivr::feature_code_result::FeatureCodeReport;

impl PlaybackAudio for SlotReservation {
    fn playback_audio(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        Audio::Report(FeatureCodeReport::parking_slot(self.language, &self.slot))
    }
}
