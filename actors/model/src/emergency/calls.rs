//! Emergency calls: the methods of a call's rows that this domain uses.

use crate::call::{CallRow, DesiredLegState, LegRole, LegRow};

impl CallRow {
    /// True for an emergency call that has to be dialled: nobody is rung for it, or another call was
    /// ended so that it can be.
    pub fn needs_emergency_dial(&self) -> bool {
        let rung =
            |leg: &LegRow| leg.role != LegRole::Caller && leg.is_live() && !matches!(leg.want, DesiredLegState::End(_));
        let emergency = self.emergency.as_ref();
        emergency.is_some_and(|emergency| {
            let has_room = emergency.cleared_at.is_some();
            self.is_ringing() && (has_room || !self.legs.iter().any(rung))
        })
    }
}
