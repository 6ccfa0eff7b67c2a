//! Plays an announcement once, then ends the call.

use strowger_model::call::stage::{FinalAnnouncement, Stage};
use strowger_model::call::{Cause, Disposition};
use strowger_model::deadline::Deadline;
use strowger_model::ids::CallId;
use strowger_model::ivr::announcement::{Announcement, Language};
use strowger_model::limits;

use super::playback::PlaybackStage;
use crate::Engine;

impl PlaybackStage for FinalAnnouncement {
    fn ending(&self, _cause: Cause) -> (Disposition, Cause) {
        self.ending
    }

    fn on_timeout(&self, engine: &mut Engine, call: CallId) {
        if self.until <= engine.state.meta.now {
            engine.clear_call(call, self.ending);
        }
    }
}

impl Engine {
    pub(crate) fn announce_and_hang_up(
        &mut self,
        id: CallId,
        (language, announcement): (Language, Announcement),
        ending: (Disposition, Cause),
    ) {
        let until = self.state.meta.now.plus(limits::ANNOUNCEMENT_TIMEOUT_MS);
        let stage = Stage::Announcement(FinalAnnouncement { language, announcement, ending, until });
        self.answer_in_stage(id, stage);
        self.state.set_deadline(until, Deadline::Call(id));
    }

    pub(crate) fn announce_closed(&mut self, id: CallId, language: Language) {
        let ending = (Disposition::Rejected, Cause::CLOSED);
        self.announce_and_hang_up(id, (language, Announcement::Closed), ending);
        self.event("call.closed", id, []);
    }
}
