//! The caller hears an announcement, once; then the call ends.

use super::playback::Announces;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Stage, Telling};
use crate::call::{CallRow, Cause, Desired, Disposition};
use crate::ids::CallId;
use crate::ivr::speech::{Announcement, Language};
use crate::limits;
use crate::state::{Deadline, State};

impl Announces for Telling {
    fn sound(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        Audio::Say(self.language, self.what)
    }

    fn ending(&self, _cause: Cause) -> (Disposition, Cause) {
        self.ending
    }

    fn expires(&self, state: &mut State, call: CallId) {
        if self.until <= state.meta.now {
            state.clear_call(call, self.ending);
        }
    }
}

impl State {
    /// Tells a caller something, after which the call ends.
    pub(crate) fn tell(
        &mut self,
        id: CallId,
        (language, what): (Language, Announcement),
        ending: (Disposition, Cause),
    ) {
        let until = self.meta.now.plus(limits::TELLING_MS);
        if let Some(call) = self.calls.get_mut(&id) {
            call.stage = Stage::Telling(Telling {
                language,
                what,
                ending,
                until,
            });
            if let Some(leg) = call.legs.first_mut() {
                leg.want = Desired::Answer;
            }
        }
        self.at(until, Deadline::Call(id));
    }

    /// A caller is answered, told that nobody is there, and the call ends.
    pub(crate) fn tell_closed(&mut self, id: CallId, language: Language) {
        let ending = (Disposition::Rejected, Cause::CLOSED);
        self.tell(id, (language, Announcement::Closed), ending);
        self.event("call.closed", id, []);
    }
}
