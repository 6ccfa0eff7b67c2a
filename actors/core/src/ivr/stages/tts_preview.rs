//! Somebody of the house hears a text at a phone, which the exchange has called; then the call ends.

use crate::call::CallRow;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::TtsPreview;
use crate::call::stages::playback::PlaybackStage;

impl PlaybackStage for TtsPreview {
    fn playback_audio(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        Audio::Text(self.text.clone(), 0)
    }
}
