//! The caller hears an announcement, once; then the call ends.

use super::playback::PlaybackStage;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{FinalAnnouncement, Stage};
use crate::call::{CallRow, Cause, DesiredLegState, Disposition};
use crate::ids::CallId;
use crate::ivr::speech::{Announcement, Language};
use crate::limits;
use crate::state::{Deadline, State};

impl PlaybackStage for FinalAnnouncement {
    fn playback_audio(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        Audio::Say(self.language, self.what)
    }

    fn ending(&self, _cause: Cause) -> (Disposition, Cause) {
        self.ending
    }

    fn on_timeout(&self, state: &mut State, call: CallId) {
        if self.until <= state.meta.now {
            state.clear_call(call, self.ending);
        }
    }
}

impl State {
    /// Tells a caller something, after which the call ends.
    pub(crate) fn announce_and_hang_up(
        &mut self,
        id: CallId,
        (language, what): (Language, Announcement),
        ending: (Disposition, Cause),
    ) {
        let until = self.meta.now.plus(limits::TELLING_MS);
        if let Some(call) = self.calls.get_mut(&id) {
            call.stage = Stage::Telling(FinalAnnouncement {
                language,
                what,
                ending,
                until,
            });
            if let Some(leg) = call.legs.first_mut() {
                leg.want = DesiredLegState::Answer;
            }
        }
        self.set_deadline(until, Deadline::Call(id));
    }

    /// A caller is answered, told that nobody is there, and the call ends.
    pub(crate) fn announce_closed(&mut self, id: CallId, language: Language) {
        let ending = (Disposition::Rejected, Cause::CLOSED);
        self.announce_and_hang_up(id, (language, Announcement::Closed), ending);
        self.event("call.closed", id, []);
    }
}
