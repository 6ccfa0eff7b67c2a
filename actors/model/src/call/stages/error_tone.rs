//! The audio of the stage that plays a confirmation or error tone.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stages::playback::PlaybackAudio;
use crate::call::{CallRow, ConfirmationTone};

impl PlaybackAudio for ConfirmationTone {
    fn playback_audio(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        Audio::Tone(*self)
    }
}
