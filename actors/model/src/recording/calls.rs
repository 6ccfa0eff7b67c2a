//! [`CallRow`] methods for call recording.

use crate::call::CallRow;

impl CallRow {
    /// True if the call's own state allows recording.
    pub fn is_open_to_recording(&self) -> bool {
        let is_closed = self.recording.is_refused || self.recording.is_over;
        !(is_closed || self.is_over() || self.is_private() || self.is_training())
    }
}
