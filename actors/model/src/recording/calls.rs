//! Call recording: the methods of a call's rows that this domain uses.

use crate::call::CallRow;

impl CallRow {
    /// True for a call that may have a recording, as far as the call itself is concerned.
    pub fn is_open_to_recording(&self) -> bool {
        let is_closed = self.recording.is_refused || self.recording.is_over;
        !(is_closed || self.is_over() || self.is_private() || self.is_training())
    }
}
