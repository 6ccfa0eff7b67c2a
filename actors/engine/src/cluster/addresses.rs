//! Service addresses and the nodes that hold them.

use std::net::IpAddr;

use strowger_model::cluster::address::AddressRow;
use strowger_model::cluster::host::AddressBarReason;
use strowger_model::ids::NodeId;
use strowger_state::Wake;

use crate::Engine;

impl Engine {
    /// The node that should hold an address next; `None` if no eligible node is up.
    pub(crate) fn next_holder(&self, address: IpAddr) -> Option<NodeId> {
        let row = self.state.addresses.get(&address)?;
        self.placement().next_holder(row)
    }

    /// The next eligible holder or, as a last resort, a node that is barred from this address only by an outage, so
    /// that calls recover when its link or BGP session does.
    pub(crate) fn holder_or_last_resort(&self, address: IpAddr) -> Option<NodeId> {
        self.next_holder(address).or_else(|| {
            let row = self.state.addresses.get(&address)?;
            if let Some(lead) = row.follows {
                let holder = row.membership.and(self.holder(lead))?;
                let stays = row.barred.get(&holder)?.is_outage() && !self.has_group_standby(row, holder);
                return stays.then_some(holder);
            }
            let mut serving = self.state.nodes.values().filter(|node| node.is_serving()).map(|node| node.id);
            serving.find(|node| {
                matches!(row.barred.get(node), Some(AddressBarReason::NoBgpSession | AddressBarReason::HookFailed))
            })
        })
    }

    pub(crate) fn has_group_standby(&self, row: &AddressRow, holder: NodeId) -> bool {
        row.membership.is_some()
            && !self.is_pinned(row.address)
            && self
                .state
                .nodes
                .values()
                .any(|node| node.id != holder && node.is_serving() && self.can_hold_group(node.id, row.lead()))
    }

    pub(crate) fn can_hold_group(&self, node: NodeId, lead: IpAddr) -> bool {
        let mut members = self.state.addresses.values().filter(|row| row.is_member_of(lead));
        members.all(|row| !row.barred.contains_key(&node))
    }

    /// Whether the address's holder is carrying an emergency call on it that no other node knows about.
    pub(crate) fn is_pinned(&self, address: IpAddr) -> bool {
        let holder = self.holder(address).and_then(|holder| self.state.nodes.get(&holder));
        let mut pinned = holder.into_iter().flat_map(|node| &node.host.pinned);
        pinned.any(|ip| self.placement_lead(*ip) == self.placement_lead(address))
    }

    pub(crate) fn move_address(&mut self, address: IpAddr, holder: NodeId) {
        let now_s = self.has_level(3).then_some(self.state.meta.now.0 / 1_000);
        let Some(row) = self.state.addresses.get_mut(&address) else {
            return;
        };
        row.holder = Some(holder);
        // Only a last-resort holder can be barred from the address that it is assigned.
        row.holder_error = row.barred.remove(&holder);
        // Fences the previous holder: calls that it admitted under the old epoch are refused.
        row.epoch += 1;
        // Routers use the serial to identify the newest holder. It is derived from the clock, because the epoch can
        // decrease after a restore or when an address is re-added.
        if let Some(now_s) = now_s {
            // A date beyond 2106 is a clock error, and must not exhaust the range.
            row.serial = row.serial.saturating_add(1).max(u32::try_from(now_s).unwrap_or(0));
        }
        let epoch = u64::from(row.epoch);
        let fields = [("node", holder.to_string().into()), ("epoch", epoch.into())];
        self.event("address.moved", address, fields);
        self.state.batch.wakes.push(Wake::Cluster);
    }
}
