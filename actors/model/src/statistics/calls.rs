//! Statistics: the methods of a call's rows that this domain uses.

use crate::call::{CallRow, LegRow};

impl CallRow {
    /// True if the caller dialled a number beyond a trunk. Forwarded and emergency calls do not count.
    pub fn was_dialled_out(&self) -> bool {
        let is_dialled = |leg: &LegRow| leg.is_outside_party() && leg.target.is_some() && leg.forwarded.is_none();
        self.emergency.is_none() && self.legs.iter().any(is_dialled)
    }
}
