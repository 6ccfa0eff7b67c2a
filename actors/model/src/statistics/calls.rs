//! Call row methods used by statistics.

use crate::call::{CallRow, LegRow};

impl CallRow {
    /// True if the caller dialled an external number. Forwarded and emergency calls do not count.
    pub fn was_dialled_out(&self) -> bool {
        let is_dialled = |leg: &LegRow| leg.is_external_party() && leg.target.is_some() && leg.forwarded.is_none();
        self.emergency.is_none() && self.legs.iter().any(is_dialled)
    }
}
