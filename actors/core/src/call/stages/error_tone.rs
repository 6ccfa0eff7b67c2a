//! A phone wanted to take up a call that is not there any more, and a tone says so.

use super::playback::PlaybackStage;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::{CallRow, ConfirmationTone};

impl PlaybackStage for ConfirmationTone {
    fn playback_audio(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        Audio::Tone(*self)
    }
}
