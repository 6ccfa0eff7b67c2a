//! Service addresses and the nodes that hold them.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::cluster::address::NodeRow;
use crate::cluster::placement::Placement;
use crate::ids::NodeId;
use crate::state::{State, Wake};

impl State {
    /// The current inputs of address placement.
    pub fn placement(&self) -> Placement<'_> {
        let zones = self.first_site().map(|row| &row.site.preferred_zones);
        Placement {
            nodes: &self.nodes,
            addresses: &self.addresses,
            preferred_zones: zones.filter(|zones| !zones.is_empty()),
            weighs_groups: self.has_level(3),
            now: self.meta.now,
        }
    }

    /// The zone of a node, if it has one.
    pub fn node_zone(&self, node: NodeId) -> Option<&str> {
        self.nodes.get(&node)?.zone()
    }

    /// True if both nodes have a zone, and not the same.
    pub fn in_different_zones(&self, one: NodeId, other: NodeId) -> bool {
        let zones = self.node_zone(one).zip(self.node_zone(other));
        zones.is_some_and(|(one, other)| one != other)
    }

    /// The zones with a node that is not a witness, whether up or down.
    pub fn serving_zones(&self) -> BTreeSet<&str> {
        let servers = self.nodes.values().filter(|node| !node.witness);
        servers.filter_map(NodeRow::zone).collect()
    }

    /// The node that should hold an address next; `None` when no node is up that may hold it.
    pub(crate) fn next_holder(&self, address: IpAddr) -> Option<NodeId> {
        let row = self.addresses.get(&address)?;
        self.placement().next_holder(row)
    }

    /// True if the holder of an address carries an emergency call there that no other node knows of.
    pub(crate) fn is_pinned(&self, address: IpAddr) -> bool {
        let holder = self
            .holder(address)
            .and_then(|holder| self.nodes.get(&holder));
        let mut pinned = holder.into_iter().flat_map(|node| &node.host.pinned);
        pinned.any(|one| self.placement_lead(*one) == self.placement_lead(address))
    }

    pub(crate) fn move_address(&mut self, address: IpAddr, holder: NodeId) {
        let now_s = self.has_level(3).then_some(self.meta.now.0 / 1_000);
        let Some(row) = self.addresses.get_mut(&address) else {
            return;
        };
        row.holder = Some(holder);
        row.trouble = None;
        row.epoch += 1;
        if let Some(now_s) = now_s {
            // A date beyond 2106 is a clock fault, and must not exhaust the range.
            row.serial = row
                .serial
                .saturating_add(1)
                .max(u32::try_from(now_s).unwrap_or(0));
        }
        let epoch = u64::from(row.epoch);
        let fields = [("node", holder.to_string().into()), ("epoch", epoch.into())];
        self.event("address.moved", address, fields);
        self.batch.wakes.push(Wake::Cluster);
    }
}
