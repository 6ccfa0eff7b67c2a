//! The audio of a text-to-speech preview.

use crate::call::CallRow;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::TtsPreview;
use crate::call::stages::playback::PlaybackAudio;

impl PlaybackAudio for TtsPreview {
    fn playback_audio(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        Audio::Text(self.text.clone(), 0)
    }
}
