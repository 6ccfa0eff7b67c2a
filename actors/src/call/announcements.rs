//! Announcements to a queued caller.

use std::time::Duration;

use ractor::ActorRef;

use super::{CallMessage, CallState};

impl CallState {
    pub(super) fn advert_requests(&self) -> u32 {
        let state = self.context.state.read();
        let queue_entry = state.calls.get(&self.call).and_then(|row| row.queue_entry.as_ref());
        queue_entry.map_or(0, |queue_entry| queue_entry.adverts)
    }

    /// Starts the timer for the next queue announcement, if one is due and no timer is running.
    pub(super) fn schedule_announcement(&mut self, interval_ms: Option<u64>, myself: &ActorRef<CallMessage>) {
        if let Some(interval_ms) = interval_ms
            && !self.has_announcement_timer
            && self.observed.announcement.is_none()
        {
            self.has_announcement_timer = true;
            myself.send_after(Duration::from_millis(interval_ms), || CallMessage::Announce);
        }
    }

    pub(super) fn announce(&mut self) {
        self.has_announcement_timer = false;
        let state = self.context.state.read();
        let row = state.calls.get(&self.call);
        self.observed.announcement = row.and_then(|row| state.queue_announcement(row));
    }
}
