//! Cluster queries.

pub mod failover;
mod hosts;
mod networks;

use std::collections::BTreeSet;
use std::net::IpAddr;

use strowger_model::call::CallRow;
use strowger_model::cluster::address::NodeRow;
use strowger_model::cluster::placement::Placement;
use strowger_model::ids::NodeId;

use crate::State;

impl State {
    pub fn placement(&self) -> Placement<'_> {
        let zones = self.first_site().map(|row| &row.site.preferred_zones);
        Placement {
            nodes: &self.nodes,
            addresses: &self.addresses,
            preferred_zones: zones.filter(|zones| !zones.is_empty()),
            prefers_whole_groups: self.has_level(3),
            now: self.meta.now,
        }
    }

    pub fn node_zone(&self, node: NodeId) -> Option<&str> {
        self.nodes.get(&node)?.zone()
    }

    pub fn in_different_zones(&self, id: NodeId, other: NodeId) -> bool {
        let zones = self.node_zone(id).zip(self.node_zone(other));
        zones.is_some_and(|(zone, other)| zone != other)
    }

    /// The zones with a node that is not a witness, whether up or down.
    pub fn serving_zones(&self) -> BTreeSet<&str> {
        let servers = self.nodes.values().filter(|node| !node.witness);
        servers.filter_map(NodeRow::zone).collect()
    }

    /// The calls that keep an address from failing back.
    pub fn failback_blockers(&self, address: IpAddr) -> impl Iterator<Item = &CallRow> {
        self.live_calls_at(address).filter(|call| {
            // A call with legs at two addresses needs both on one node; re-INVITEs would not reach every phone.
            let is_split = call.legs.iter().any(|leg| leg.is_live() && leg.address.is_some());
            !self.can_resume(call) || call.emergency.is_some() || is_split
        })
    }

    pub fn live_calls_at(&self, address: IpAddr) -> impl Iterator<Item = &CallRow> {
        let calls = self.calls.values();
        calls.filter(move |call| self.moves_call(address, call) && !call.is_over())
    }

    /// The highest feature level that every node supports, including dead nodes, since they may come back.
    pub fn supported_level(&self) -> Option<u32> {
        self.nodes.values().map(|node| node.level).min()
    }
}
