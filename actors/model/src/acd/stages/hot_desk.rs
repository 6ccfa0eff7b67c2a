//! The PIN prompts played during a hot desk login.

use crate::call::CallRow;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::HotDesk;
use crate::call::stages::playback::PlaybackAudio;
use crate::ivr::announcement::Announcement;

impl PlaybackAudio for HotDesk {
    fn playback_audio(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        match self.failures {
            0 => Audio::Say(self.language, Announcement::PinPrompt),
            failures => Audio::Say(self.language, Announcement::PinWrong(failures)),
        }
    }
}
