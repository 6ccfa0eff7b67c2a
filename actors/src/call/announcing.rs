//! Announcements to a queued caller.

use std::time::Duration;

use ractor::ActorRef;

use super::{CallMessage, CallState};

impl CallState {
    pub(super) fn advert_requests(&self) -> u32 {
        let state = self.context.state.read();
        let visit = state.calls.get(&self.call).and_then(|row| row.visit.as_ref());
        visit.map_or(0, |visit| visit.adverts)
    }

    /// Starts the timer for the next queue announcement, if one is due and no timer is running.
    pub(super) fn schedule_announcement(&mut self, pause_ms: Option<u64>, myself: &ActorRef<CallMessage>) {
        if let Some(pause_ms) = pause_ms
            && !self.announcing
            && self.observed.say.is_none()
        {
            self.announcing = true;
            myself.send_after(Duration::from_millis(pause_ms), || CallMessage::Announce);
        }
    }

    pub(super) fn announce(&mut self) {
        self.announcing = false;
        let state = self.context.state.read();
        let row = state.calls.get(&self.call);
        self.observed.say = row.and_then(|row| state.queue_announcement(row));
    }
}
