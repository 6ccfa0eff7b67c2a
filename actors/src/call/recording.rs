//! The recording of a call: which far ends are recorded here, and which of them know of it.

use std::time::Duration;

use strowger_core::call::CallRow;
use strowger_core::ids::LegId;
use strowger_core::recording::Tape;

use super::CallState;

impl CallState {
    /// Records these far ends from now on, and no others.
    pub(super) fn record(&mut self, tape: Option<Tape>) {
        let before = std::mem::replace(&mut self.observed.tape, tape);
        match (&self.observed.tape, before) {
            (Some(tape), before) => {
                // A conversation may be followed at once by a voicemail.
                if let Some(before) = before.filter(|before| before.recording != tape.recording) {
                    self.context.legs.record_no_more(&before);
                }
                self.context.legs.record(tape);
            }
            (None, Some(before)) => self.context.legs.record_no_more(&before),
            (None, None) => {}
        }
    }

    /// True when the far end of a leg has heard from an earlier owner that the call is recorded.
    pub(super) fn has_been_informed(&self, row: &CallRow, leg: LegId) -> bool {
        let notice = row.recording.notice.filter(|_| row.moved);
        let Some((notice, since)) = notice.zip(row.informed_since(leg)) else {
            return false;
        };
        let heard_ms = self.context.state.read().meta.now.since(since);
        let greeting = row
            .greeting
            .map(|greeting| self.context.legs.lasts(greeting));
        let lasts = self.context.legs.lasts(notice.sound) + greeting.unwrap_or_default();
        lasts <= Duration::from_millis(heard_ms)
    }
}
