//! Cluster: the methods of a call's rows that this domain uses.

use std::net::IpAddr;

use crate::call::{CallRow, LegRow, ObservedLegState};
use crate::ids::NodeId;

impl LegRow {
    /// The epoch in the Call-ID, tag and branch of an unanswered INVITE that a former owner may have sent.
    pub fn continued_epoch(&self) -> Option<u32> {
        self.invite_epoch.filter(|_| self.seen == ObservedLegState::Fresh)
    }

    /// True for an unanswered outgoing leg that began in another call or under another owner.
    pub fn has_inherited_invite(&self) -> bool {
        self.rings_from_other_call() || self.continued_epoch().is_some()
    }
}

/// Where a call goes on: a service address, its epoch, and its holder.
pub type Anchor = (IpAddr, u32, NodeId);

impl CallRow {
    /// Lets the call go on with another owner, or with another incarnation of its own.
    pub fn move_to(&mut self, (address, address_epoch, holder): Anchor) {
        // Above every epoch before, also when the other address has seen fewer holders.
        let epoch = address_epoch.max(self.epoch.saturating_add(1));
        (self.owner, self.epoch, self.moved) = (holder, epoch, true);
        (self.address, self.address_epoch) = (address, address_epoch);
        for leg in &mut self.legs {
            leg.address = None;
        }
    }
}
