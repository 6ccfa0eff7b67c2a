//! Emergency-specific methods of call rows.

use crate::call::{CallRow, DesiredLegState, LegRole, LegRow};

impl CallRow {
    /// True for an emergency call that must be dialled: no leg is ringing for it, or another call was pre-empted to
    /// free a channel.
    pub fn needs_emergency_dial(&self) -> bool {
        let is_dialling = |leg: &LegRow| {
            leg.role != LegRole::Caller && leg.is_live() && !matches!(leg.desired, DesiredLegState::End(_))
        };
        let emergency = self.emergency.as_ref();
        emergency.is_some_and(|emergency| {
            let has_preempted = emergency.preempted_at.is_some();
            self.is_ringing() && (has_preempted || !self.legs.iter().any(is_dialling))
        })
    }
}
