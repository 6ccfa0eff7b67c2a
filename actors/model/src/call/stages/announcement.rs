//! The audio of a final announcement, after which the call ends.

use crate::call::CallRow;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::FinalAnnouncement;
use crate::call::stages::playback::PlaybackAudio;

impl PlaybackAudio for FinalAnnouncement {
    fn playback_audio(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        Audio::Say(self.language, self.announcement)
    }
}
