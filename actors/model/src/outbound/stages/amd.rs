//! The audio of the answering-machine detection stage.

use crate::call::CallRow;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::MachineDetection;
use crate::call::stages::playback::PlaybackAudio;

impl PlaybackAudio for MachineDetection {
    fn playback_audio(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        Audio::Amd(self.phase)
    }
}
