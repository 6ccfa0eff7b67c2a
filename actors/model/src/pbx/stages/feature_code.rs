//! The result of a feature code: its audio and call state.

use crate::call::CallRow;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stages::playback::PlaybackAudio;
use crate::ivr::feature_code_result::FeatureCodeReport;

impl PlaybackAudio for FeatureCodeReport {
    fn playback_audio(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        Audio::Report(self.clone())
    }
}
