//! A final announcement: its audio and call state.

use crate::call::CallRow;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::FinalAnnouncement;
use crate::call::stages::playback::PlaybackAudio;

impl PlaybackAudio for FinalAnnouncement {
    fn playback_audio(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        Audio::Say(self.language, self.announcement)
    }
}
