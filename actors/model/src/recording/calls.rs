//! [`CallRow`] methods for call recording.

use crate::call::CallRow;

impl CallRow {
    /// True if the call's own state allows recording.
    pub fn allows_recording(&self) -> bool {
        let is_disabled = self.recording.is_refused || self.recording.is_ended;
        !(is_disabled || self.is_over() || self.is_private() || self.is_training())
    }
}
