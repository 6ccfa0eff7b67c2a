//! Applies the reports that nodes send about their hosts: service addresses that they cannot hold, their networks, and
//! free disk space. These determine which addresses a site may use.
//!
//! Invariant: an address that a node cannot hold is held by another node, or is unassigned if there is none.

use std::net::IpAddr;

use strowger_model::cluster::host::{AddressBarReason, DiskStatus, HostReport};
use strowger_model::command::{Rejection, Reply};
use strowger_model::ids::NodeId;
use strowger_model::limits;
use strowger_state::Wake;

use crate::Engine;

type Incarnation = (NodeId, u64);

impl Engine {
    /// Bars a node from a service address. If it is the holder, the address moves to the next node. If no node is
    /// eligible, the address stays unassigned until one comes up or is unbarred.
    pub(crate) fn address_barred(
        &mut self,
        incarnation: Incarnation,
        address: IpAddr,
        reason: AddressBarReason,
    ) -> Reply {
        let id = incarnation.0;
        // The report may commit after its node has restarted or been declared down.
        if !self.is_live_incarnation(incarnation) {
            return Reply::Refused(Rejection::Stale);
        }
        let Some(mut row) = self.state.addresses.get(&address).cloned() else {
            return Reply::Refused(Rejection::NotFound(address.to_string()));
        };
        if row.barred.get(&id) == Some(&reason) {
            return Reply::Done;
        }
        let is_holder = row.holder == Some(id);
        let previous = row.barred.insert(id, reason.clone());
        // If no other node can hold the address, a node that lost its link keeps it. Its calls then lose some audio;
        // without a holder they would be dropped.
        let is_last = || self.placement().next_holder(&row).is_none();
        if is_holder && reason.is_outage() && is_last() && !self.has_group_standby(&row, id) {
            if row.holder_error.is_none()
                && let Some(row) = self.state.addresses.get_mut(&address)
            {
                row.holder_error = Some(reason);
            }
            return Reply::Done;
        }
        if is_holder && self.placement().is_in_preferred_zone(&row) {
            let primary = row.follows.unwrap_or(address);
            // Backs off the next failback, so that the address does not flap between zones.
            self.state.meta.failbacks.record_refusal(primary, self.state.meta.now);
        }
        if is_holder {
            row.holder = None;
        }
        self.state.addresses.insert(row);
        if previous.is_none() {
            let fields = [("node", id.to_string().into()), ("why", reason.to_string().into())];
            self.event("address.barred", address, fields);
        }
        if is_holder {
            // Evacuate first, as in `node_down`, so that these calls land on addresses that other nodes already hold.
            self.evacuate_calls(id, Some(address));
            self.assign_addresses();
            self.settle_groups();
            self.move_calls(id);
        }
        self.state.batch.wakes.push(Wake::Cluster);
        Reply::Done
    }

    /// Records that a node is no longer barred from an address, or has recovered from an outage during which it kept
    /// the address.
    pub(crate) fn address_unbarred(&mut self, incarnation: Incarnation, address: IpAddr) -> Reply {
        if !self.is_live_incarnation(incarnation) {
            return Reply::Refused(Rejection::Stale);
        }
        let Some(row) = self.state.addresses.get(&address) else {
            return Reply::Refused(Rejection::NotFound(address.to_string()));
        };
        let has_recovered = row.holder == Some(incarnation.0) && row.holder_error.is_some();
        if row.barred.contains_key(&incarnation.0) || has_recovered {
            if let Some(row) = self.state.addresses.get_mut(&address) {
                row.barred.remove(&incarnation.0);
                if has_recovered {
                    row.holder_error = None;
                }
            }
            self.assign_addresses();
            self.state.batch.wakes.push(Wake::Cluster);
        }
        Reply::Done
    }

    pub(crate) fn host_reported(&mut self, incarnation: Incarnation, mut host: HostReport) -> Reply {
        if !self.is_live_incarnation(incarnation) {
            return Reply::Refused(Rejection::Stale);
        }
        host.networks.truncate(limits::NETWORKS_PER_NODE);
        host.backups = host.backups.truncated();
        let Some(node) = self.state.nodes.get_mut(&incarnation.0) else {
            return Reply::Refused(Rejection::Stale);
        };
        let disk = (host.disk != node.host.disk).then_some(host.disk);
        // This flag is cluster-wide, and stays set after the reporting node is removed.
        self.state.meta.key_saved |= host.backups.key_saved;
        let has_new_subnets = node.host.networks != host.networks;
        node.host = host;
        if has_new_subnets {
            self.replan_groups();
        }
        if let Some(disk) = disk {
            let label = match disk {
                DiskStatus::Normal => "fine",
                DiskStatus::Low => "low",
                DiskStatus::Full => "full",
            };
            self.event("node.disk", incarnation.0, [("disk", label.into())]);
        }
        self.state.batch.wakes.push(Wake::Cluster);
        Reply::Done
    }

    fn is_live_incarnation(&self, (id, incarnation): Incarnation) -> bool {
        let node = self.state.nodes.get(&id);
        node.is_some_and(|node| node.up && node.incarnation == incarnation)
    }
}
