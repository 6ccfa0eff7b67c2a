//! The recording of a call: which far ends are recorded here, and which of them know of it.

use std::time::Duration;

use strowger_core::call::CallRow;
use strowger_core::ids::LegId;
use strowger_core::recording::RecordedLegs;

use super::CallState;

impl CallState {
    /// Records these far ends from now on, and no others.
    pub(super) fn set_recorded_legs(&mut self, tape: Option<RecordedLegs>) {
        let before = std::mem::replace(&mut self.observed.tape, tape);
        match (&self.observed.tape, before) {
            (Some(tape), before) => {
                // A conversation may be followed at once by a voicemail.
                if let Some(before) = before.filter(|before| before.recording != tape.recording) {
                    self.context.legs.stop_recording(&before);
                }
                self.context.legs.record(tape);
            }
            (None, Some(before)) => self.context.legs.stop_recording(&before),
            (None, None) => {}
        }
    }

    /// True when the far end of a leg has heard from an earlier owner that the call is recorded.
    pub(super) fn has_heard_notice(&self, row: &CallRow, leg: LegId) -> bool {
        let notice = row.recording.notice.filter(|_| row.moved);
        let Some((notice, since)) = notice.zip(row.notice_audible_since(leg)) else {
            return false;
        };
        let heard_ms = self.context.state.read().meta.now.since(since);
        let greeting = row
            .greeting
            .map(|greeting| self.context.legs.audio_duration(greeting));
        let lasts = self.context.legs.audio_duration(notice.sound) + greeting.unwrap_or_default();
        lasts <= Duration::from_millis(heard_ms)
    }
}
