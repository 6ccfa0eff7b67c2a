//! Desktop-specific methods of call rows.

use crate::call::{CallRow, LegRow};
use crate::ids::LegId;

impl CallRow {
    /// True while the leg that rang at the same phone before this one has not ended.
    pub(crate) fn has_live_predecessor(&self, leg: &LegRow) -> bool {
        let predecessor = leg.predecessor.and_then(|predecessor| self.leg(predecessor));
        predecessor.is_some_and(LegRow::is_live)
    }

    /// True for a leg that is being redialled with auto-answer.
    pub fn is_auto_answer_redial(&self, leg: LegId) -> bool {
        self.legs.iter().any(|other| other.predecessor == Some(leg))
    }
}
