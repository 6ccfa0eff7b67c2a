//! Circuit breaker methods of call rows.

use crate::call::{CallRow, DesiredLegState, LegRole, LegRow};
use crate::ids::TrunkName;

impl CallRow {
    /// True if the call can wait for a rate-limit slot before its first trunk leg is dialled. This requires an
    /// extension or agent to be on the line.
    pub fn can_wait_for_slot(&self) -> bool {
        let is_dialling =
            self.is_ringing() && self.from.extension.is_some() || self.auto_dialling().is_some() && !self.is_over();
        is_dialling
            && self.caller().is_some_and(LegRow::is_live)
            && !self.legs.iter().skip(1).any(|leg| leg.is_live() && leg.desired == DesiredLegState::Alert)
            && self.emergency.is_none()
            && self.transfers.is_empty()
            && !self.legs.iter().any(|leg| matches!(leg.role, LegRole::Trunk(..)))
    }

    /// True if the call already has a leg on this trunk, so that another leg would be a failover between the trunk's
    /// destinations.
    pub fn has_tried(&self, trunk: &TrunkName) -> bool {
        self.legs.iter().any(|leg| matches!(&leg.role, LegRole::Trunk(name, _) if name == trunk))
    }
}
