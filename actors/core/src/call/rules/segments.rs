//! After each command, the calls that it changed note what goes on in them now.

use crate::ids::CallId;
use crate::state::State;

impl State {
    /// Notes in a call that has changed which of its parts are over, and which have begun.
    pub(crate) fn update_segments(&mut self, id: CallId) {
        let now = self.meta.now;
        let call = self.calls.get(&id);
        let Some(segments) = call.and_then(|call| call.updated_segments(now)) else {
            return;
        };
        if let Some(call) = self.calls.get_mut_quietly(&id) {
            call.segments = segments;
        }
    }
}
