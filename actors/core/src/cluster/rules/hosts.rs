//! Reports of nodes about their machines: service addresses that they cannot have, their networks,
//! and the room on their disks. From these follows which addresses a site may name.
//!
//! Invariant: an address that a node cannot have is held by another one, or by nobody when
//! there is none.

use std::net::IpAddr;

use crate::cluster::host::{AddressBarReason, DiskStatus, HostReport};
use crate::ids::NodeId;
use crate::limits;
use crate::site::{FailoverMode, Site};
use crate::state::command::{Rejection, Reply};
use crate::state::{State, Wake};

/// One incarnation of a node.
type Incarnation = (NodeId, u64);

impl State {
    /// A node cannot have a service address. If it was to hold the address, the next node gets it.
    /// If no node can have it, it has no holder until one comes up that may, or reports that it
    /// can.
    pub(crate) fn address_barred(
        &mut self,
        incarnation: Incarnation,
        address: IpAddr,
        why: AddressBarReason,
    ) -> Reply {
        let id = incarnation.0;
        if !self.lives(incarnation) {
            return Reply::Refused(Rejection::Stale);
        }
        let Some(mut row) = self.addresses.get(&address).cloned() else {
            return Reply::Refused(Rejection::NotFound(address.to_string()));
        };
        if row.barred.get(&id) == Some(&why) {
            return Reply::Done;
        }
        let held = row.holder == Some(id);
        let before = row.barred.insert(id, why.clone());
        // If no other node can have the address, a node whose cable was pulled keeps it. Its calls
        // then miss some audio; without a holder they would be over.
        let is_last = || self.placement().next_holder(&row).is_none();
        if held && why.is_outage() && is_last() && !self.has_group_standby(&row, id) {
            if row.trouble.is_none()
                && let Some(row) = self.addresses.get_mut(&address)
            {
                row.trouble = Some(why);
            }
            return Reply::Done;
        }
        if held && self.placement().is_in_preferred_zone(&row) {
            let primary = row.follows.unwrap_or(address);
            self.meta.failbacks.record_refusal(primary, self.meta.now);
        }
        if held {
            row.holder = None;
        }
        self.addresses.insert(row);
        if before.is_none() {
            let fields = [
                ("node", id.to_string().into()),
                ("why", why.to_string().into()),
            ];
            self.event("address.barred", address, fields);
        }
        if held {
            self.evacuate_calls(id, Some(address));
            self.assign_addresses();
            self.settle_groups();
            self.move_calls(id);
        }
        self.batch.wakes.push(Wake::Cluster);
        Reply::Done
    }

    /// A node can have an address again, or serve one that it kept.
    pub(crate) fn address_unbarred(&mut self, incarnation: Incarnation, address: IpAddr) -> Reply {
        if !self.lives(incarnation) {
            return Reply::Refused(Rejection::Stale);
        }
        let Some(row) = self.addresses.get(&address) else {
            return Reply::Refused(Rejection::NotFound(address.to_string()));
        };
        let mended = row.holder == Some(incarnation.0) && row.trouble.is_some();
        if row.barred.contains_key(&incarnation.0) || mended {
            if let Some(row) = self.addresses.get_mut(&address) {
                row.barred.remove(&incarnation.0);
                if mended {
                    row.trouble = None;
                }
            }
            self.assign_addresses();
            self.batch.wakes.push(Wake::Cluster);
        }
        Reply::Done
    }

    /// A node reports its networks and the room on its disk.
    pub(crate) fn host_reported(
        &mut self,
        incarnation: Incarnation,
        mut host: HostReport,
    ) -> Reply {
        if !self.lives(incarnation) {
            return Reply::Refused(Rejection::Stale);
        }
        host.networks.truncate(limits::NETWORKS_PER_NODE);
        host.backups = host.backups.truncated();
        let Some(node) = self.nodes.get_mut(&incarnation.0) else {
            return Reply::Refused(Rejection::Stale);
        };
        let disk = (host.disk != node.host.disk).then_some(host.disk);
        // That stays so when the node is gone.
        self.meta.key_saved |= host.backups.key_saved;
        let has_new_subnets = node.host.networks != host.networks;
        node.host = host;
        if has_new_subnets {
            self.replan_groups();
        }
        if let Some(disk) = disk {
            let word = match disk {
                DiskStatus::Fine => "fine",
                DiskStatus::Low => "low",
                DiskStatus::Full => "full",
            };
            self.event("node.disk", incarnation.0, [("disk", word.into())]);
        }
        self.batch.wakes.push(Wake::Cluster);
        Reply::Done
    }

    /// True while this incarnation of the node is up.
    fn lives(&self, (id, incarnation): Incarnation) -> bool {
        let node = self.nodes.get(&id);
        node.is_some_and(|node| node.up && node.incarnation == incarnation)
    }

    /// True while a majority of the nodes has room for new work on its disk. Every node writes
    /// all of it, so without a majority the exchange would come to a stand.
    pub fn has_disk_quorum(&self) -> bool {
        let full = |disk: DiskStatus| disk == DiskStatus::Full;
        let full = self.nodes.values().filter(|node| full(node.host.disk));
        full.count() * 2 < self.nodes.len().max(1)
    }

    /// Why a site may not name one of its service addresses, in words.
    pub fn site_address_error(&self, site: &Site) -> Option<String> {
        let mut named = site.service_addresses.iter();
        named.find_map(|address| self.address_error_in(site, *address))
    }

    /// Why this site may not name this service address, routed or not.
    pub fn address_error_in(&self, site: &Site, address: IpAddr) -> Option<String> {
        if !site.is_routed(address) {
            return self.service_address_error(address, site.takeover);
        }
        self.nodes.values().find_map(|node| {
            if node.address == address {
                return Some(format!("{address} is routed, but is {}'s own address", node.id));
            }
            let subnet = node.host.networks.iter().find(|network| network.contains(&address))?;
            Some(format!(
                "{address} is routed, but is in the subnet {} of {}, whose hosts would bypass the router",
                subnet.trunc(),
                node.id
            ))
        })
    }

    /// Why a site may not name this service address, in words.
    pub fn service_address_error(&self, address: IpAddr, takeover: FailoverMode) -> Option<String> {
        if self.is_everybodys(address) {
            return None;
        }
        if let Some(why) = self.of_no_machine(address) {
            return Some(why);
        }
        let owner = self.nodes.values().find(|node| node.address == address);
        if let (Some(owner), FailoverMode::Address) = (owner, takeover) {
            return Some(format!(
                "{address} is the own address of {}; a service address moves between the nodes, \
                 so it must be one that no machine has",
                owner.id
            ));
        }
        let networks = || self.nodes.values().flat_map(|node| &node.host.networks);
        // This can only be judged once every node that is up has reported its networks.
        let mut up = self.nodes.values().filter(|node| node.up);
        let told = up.all(|node| !node.host.networks.is_empty());
        if !told || networks().count() == 0 || networks().any(|network| network.contains(&address))
        {
            return None;
        }
        let mut known: Vec<String> = networks().map(|one| one.trunc().to_string()).collect();
        known.sort_unstable();
        known.dedup();
        known.truncate(limits::NETWORKS_PER_NODE);
        Some(format!(
            "{address} lies in no network of the nodes ({})",
            known.join(", ")
        ))
    }

    /// Why no machine can have this address, in words: in a network of the nodes it stands for the
    /// network itself, or for all of its machines.
    fn of_no_machine(&self, address: IpAddr) -> Option<String> {
        let mut networks = self.nodes.values().flat_map(|node| &node.host.networks);
        networks.find_map(|network| {
            // The two addresses of a /31 are those of machines (RFC 3021).
            let has_both = network.prefix_len() + 1 < network.max_prefix_len();
            let what = if !has_both || address.is_ipv6() {
                return None;
            } else if address == network.network() {
                "the address of the network"
            } else if address == network.broadcast() {
                "the broadcast address of the network"
            } else {
                return None;
            };
            let network = network.trunc();
            Some(format!(
                "{address} is {what} {network}, which no machine can have"
            ))
        })
    }

    /// True for 127.0.0.0/8: every machine has all of it, unless it is used on a wire.
    fn is_everybodys(&self, address: IpAddr) -> bool {
        let mut networks = self.nodes.values().flat_map(|node| &node.host.networks);
        address.is_loopback() && !networks.any(|network| network.contains(&address))
    }

    /// Why no node may have this address as its own, in words: it is a service address, which
    /// another machine has or will have.
    pub fn node_address_conflict(&self, address: IpAddr) -> Option<String> {
        let moves = |site: &Site| {
            site.takeover == FailoverMode::Address && site.service_addresses.contains(&address)
        };
        let taken = !self.is_everybodys(address) && self.sites.values().any(|row| moves(&row.site));
        taken.then(|| {
            format!(
                "{address} is a service address of the exchange and cannot be a node's own; \
                 give the node another address, or take this one out of the site"
            )
        })
    }
}
