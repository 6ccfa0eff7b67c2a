//! Where addresses and calls would move if a node failed.

use std::collections::BTreeMap;
use std::net::IpAddr;

use strowger_model::call::{CallRow, LegRow};
use strowger_model::cluster::address::AddressRow;
use strowger_model::cluster::calls::Anchor;
use strowger_model::cluster::orphaned_leg::OrphanedLegRow;
use strowger_model::cluster::placement::Placement;
use strowger_model::ids::{CallId, NodeId};
use strowger_model::limits;
use strowger_model::site::FailoverMode;

use crate::State;

/// The addresses without a holder, in assignment order.
pub fn unassigned_addresses(addresses: &BTreeMap<IpAddr, AddressRow>) -> Vec<IpAddr> {
    let rows = addresses.values().filter(|row| row.holder.is_none());
    let mut rows: Vec<(u32, IpAddr)> = rows.map(|row| (row.position, row.address)).collect();
    rows.sort_unstable();
    rows.into_iter().map(|(_, address)| address).collect()
}

impl State {
    /// The calls that `successor` would take over if `node` were declared down now, each with its new anchor. It
    /// changes nothing: it lets a node pre-warm while the failure is still being detected.
    pub fn failover_plan(&self, node: NodeId, successor: NodeId) -> Vec<(CallId, Anchor)> {
        let addresses = self.addresses_without(node);
        let anchor = |call: &CallRow| {
            if self.changes_address_on_failover(call) {
                return self.address_on_other_node(call.id, node);
            }
            let row = addresses.get(&call.address)?;
            Some((row.address, row.epoch, row.holder?))
        };
        let calls = self.calls_of(node).filter(|call| self.can_resume(call));
        let calls = calls.filter_map(|call| Some((call.id, anchor(call)?)));
        calls.filter(|(_, (.., holder))| *holder == successor).collect()
    }

    /// The addresses as `State::assign_addresses` would leave them after a node failure.
    fn addresses_without(&self, node: NodeId) -> BTreeMap<IpAddr, AddressRow> {
        let (mut nodes, mut addresses) = ((*self.nodes).clone(), (*self.addresses).clone());
        if let Some(failed) = nodes.get_mut(&node) {
            (failed.up, failed.since) = (false, self.meta.now);
        }
        for row in addresses.values_mut() {
            row.holder.take_if(|holder| *holder == node);
        }
        for address in unassigned_addresses(&addresses) {
            let row = addresses.get(&address);
            let placement = Placement { nodes: &nodes, addresses: &addresses, ..self.placement() };
            let holder = row.and_then(|row| placement.next_holder(row));
            if let Some(row) = addresses.get_mut(&address).filter(|_| holder.is_some()) {
                (row.holder, row.epoch) = (holder, row.epoch + 1);
            }
        }
        addresses
    }

    /// True if a call moves to another address when its node fails or drains, because nodes cannot take over each
    /// other's addresses.
    pub fn changes_address_on_failover(&self, call: &CallRow) -> bool {
        let site = self.site(&call.tenant);
        site.is_some_and(|site| site.failover == FailoverMode::Reinvite)
    }

    /// True if a site declares that nodes may be unable to take over this address.
    pub fn is_fixed_address(&self, address: IpAddr) -> bool {
        let mut sites = self.sites.values().map(|row| &row.site);
        sites.any(|site| site.failover == FailoverMode::Reinvite && site.service_addresses.contains(&address))
    }

    /// True if remote peers are known to be able to reach a node at this address. If addresses cannot move between
    /// hosts, a dead node's address counts only after a settling time, which gives its next holder time to report that
    /// it cannot take the address over.
    pub fn is_address_reachable(&self, address: IpAddr) -> bool {
        let row = self.addresses.get(&address);
        let row = row.filter(|row| row.holder.is_some() && row.holder_error.is_none());
        row.is_some_and(|row| {
            !self.is_fixed_address(address) || self.meta.now.since(row.lost_at) >= limits::ADDRESS_SETTLED_MS
        })
    }

    /// An address held by another node that is up and not draining. The choice is stable for each call, and spreads
    /// calls evenly.
    pub fn address_on_other_node(&self, id: CallId, owner: NodeId) -> Option<Anchor> {
        let other = |holder: &NodeId| self.nodes.get(holder).filter(|_| *holder != owner);
        let candidates = self.addresses.values().filter(|row| row.follows.is_none());
        let candidates = candidates.filter_map(|row| Some((row.address, row.epoch, row.holder?)));
        let up = |(.., holder): &Anchor| other(holder).is_some_and(|node| node.up);
        let mut candidates: Vec<Anchor> = candidates.filter(up).collect();
        let is_not_draining = |(.., holder): &Anchor| other(holder).is_some_and(|node| !node.is_leaving());
        // If the owner is dead, a draining node is better than none.
        let is_owner_down = !self.nodes.get(&owner).is_some_and(|node| node.up);
        if !is_owner_down || candidates.iter().any(is_not_draining) {
            candidates.retain(is_not_draining);
        }
        // Prefer another zone, since the other nodes in a failed node's zone may be down too.
        let is_draining = !is_owner_down && self.nodes.get(&owner).is_some_and(|node| node.is_leaving());
        let is_remote = |(.., holder): &Anchor| self.in_different_zones(*holder, owner);
        if !is_draining && candidates.iter().any(is_remote) {
            candidates.retain(is_remote);
        }
        if self.has_several_networks() {
            let source_addresses = self.outbound_source_addresses();
            let is_source_address = |anchor: &Anchor| source_addresses.iter().any(|row| row.address == anchor.0);
            if candidates.iter().any(is_source_address) {
                candidates.retain(is_source_address);
            }
        }
        let slot = usize::try_from(id.index() + u64::from(id.n())).unwrap_or(0);
        candidates.get(slot.checked_rem(candidates.len())?).copied()
    }

    /// The node that hangs up an orphaned leg, and the address it sends from.
    pub fn orphaned_leg_owner(&self, row: &OrphanedLegRow) -> Option<(NodeId, IpAddr)> {
        if let Some(call) = self.calls.get(&row.call) {
            // The call's owner will ring the same parties again, so it must first cancel the old attempt.
            return Some((call.owner, call.address));
        }
        let holder = self.holder(row.address);
        let holder = holder.map(|holder| (holder, row.address));
        holder.or_else(|| {
            let (address, _, holder) = self.address_on_other_node(row.call, NodeId::default())?;
            Some((holder, address))
        })
    }

    pub fn can_resume(&self, call: &CallRow) -> bool {
        let caller = call.caller().is_some_and(LegRow::is_resumable) || call.is_originating();
        caller && call.stage.view().survives_failover(call)
    }
}
