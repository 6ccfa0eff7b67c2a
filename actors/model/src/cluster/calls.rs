//! Failover methods of call rows.

use std::net::IpAddr;

use crate::call::{CallRow, LegRow, ObservedLegState};
use crate::ids::NodeId;

impl LegRow {
    /// The epoch in the Call-ID, tag and branch of an unanswered INVITE that a former owner may have sent.
    pub fn continued_epoch(&self) -> Option<u32> {
        self.invite_epoch.filter(|_| self.observed == ObservedLegState::Fresh)
    }

    /// True for an unanswered outgoing leg that began in another call or under another owner.
    pub fn has_inherited_invite(&self) -> bool {
        self.rings_from_other_call() || self.continued_epoch().is_some()
    }
}

/// A call's location: a service address, its epoch, and its holder.
pub type Anchor = (IpAddr, u32, NodeId);

impl CallRow {
    /// Moves the call to another owner, or to a new incarnation of the same one.
    pub fn move_to(&mut self, (address, address_epoch, holder): Anchor) {
        // The call's epoch must increase, even if the new address has a lower one.
        let epoch = address_epoch.max(self.epoch.saturating_add(1));
        (self.owner, self.epoch, self.moved) = (holder, epoch, true);
        (self.address, self.address_epoch) = (address, address_epoch);
        self.handover_round = None;
        for leg in &mut self.legs {
            (leg.address, leg.handover) = (None, None);
        }
    }
}
