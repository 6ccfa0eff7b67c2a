//! Starts and stops recording a call's legs on this node.

use strowger_model::recording::RecordedLegs;

use super::CallState;

impl CallState {
    pub(super) fn set_recorded_legs(&mut self, recorded: Option<RecordedLegs>) {
        let before = std::mem::replace(&mut self.observed.recorded_legs, recorded);
        match (&self.observed.recorded_legs, before) {
            (Some(recorded), before) => {
                // A call recording may be followed immediately by a voicemail.
                if let Some(before) = before.filter(|before| before.recording != recorded.recording) {
                    self.context.legs.stop_recording(&before);
                }
                self.context.legs.record(recorded);
            }
            (None, Some(before)) => self.context.legs.stop_recording(&before),
            (None, None) => {}
        }
    }
}
