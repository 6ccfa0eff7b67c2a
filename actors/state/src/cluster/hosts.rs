//! Validation of service addresses against the nodes' networks, and disk quorum.

use std::net::IpAddr;

use strowger_model::cluster::host::DiskStatus;
use strowger_model::limits;
use strowger_model::site::{FailoverMode, Site};

use crate::State;

impl State {
    /// True while a majority of nodes has disk space for new work. Every node writes everything, so without a majority
    /// the cluster would stall.
    pub fn has_disk_quorum(&self) -> bool {
        let full = |disk: DiskStatus| disk == DiskStatus::Full;
        let full = self.nodes.values().filter(|node| full(node.host.disk));
        full.count() * 2 < self.nodes.len().max(1)
    }

    pub fn site_address_error(&self, site: &Site) -> Option<String> {
        let mut addresses = site.service_addresses.iter();
        addresses.find_map(|address| self.address_error_in(site, *address))
    }

    /// Why this service address, routed or not, is invalid for the site.
    pub fn address_error_in(&self, site: &Site, address: IpAddr) -> Option<String> {
        if !site.is_routed(address) {
            return self.service_address_error(address, site.failover);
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

    pub fn service_address_error(&self, address: IpAddr, mode: FailoverMode) -> Option<String> {
        if self.is_host_local(address) {
            return None;
        }
        if let Some(reason) = self.reserved_address_error(address) {
            return Some(reason);
        }
        let owner = self.nodes.values().find(|node| node.address == address);
        if let (Some(owner), FailoverMode::Address) = (owner, mode) {
            return Some(format!(
                "{address} is the own address of {}; a service address moves between the nodes, \
                 so it must be one that no machine has",
                owner.id
            ));
        }
        let networks = || self.nodes.values().flat_map(|node| &node.host.networks);
        // This can only be judged once every node that is up has reported its networks.
        let mut up = self.nodes.values().filter(|node| node.up);
        let all_reported = up.all(|node| !node.host.networks.is_empty());
        if !all_reported || networks().count() == 0 || networks().any(|network| network.contains(&address)) {
            return None;
        }
        let mut known: Vec<String> = networks().map(|network| network.trunc().to_string()).collect();
        known.sort_unstable();
        known.dedup();
        known.truncate(limits::NETWORKS_PER_NODE);
        Some(format!("{address} lies in no network of the nodes ({})", known.join(", ")))
    }

    /// An error if the address is the network or broadcast address of one of the nodes' subnets.
    fn reserved_address_error(&self, address: IpAddr) -> Option<String> {
        let mut networks = self.nodes.values().flat_map(|node| &node.host.networks);
        networks.find_map(|network| {
            // Both addresses of a /31 are host addresses (RFC 3021).
            let has_reserved = network.prefix_len() + 1 < network.max_prefix_len();
            let kind = if !has_reserved || address.is_ipv6() {
                return None;
            } else if address == network.network() {
                "the address of the network"
            } else if address == network.broadcast() {
                "the broadcast address of the network"
            } else {
                return None;
            };
            let network = network.trunc();
            Some(format!("{address} is {kind} {network}, which no machine can have"))
        })
    }

    /// True for 127.0.0.0/8, which every host has locally, unless a node uses it on a real network.
    fn is_host_local(&self, address: IpAddr) -> bool {
        let mut networks = self.nodes.values().flat_map(|node| &node.host.networks);
        address.is_loopback() && !networks.any(|network| network.contains(&address))
    }

    /// An error if a node's address is also a service address, which can move to another host.
    pub fn node_address_conflict(&self, address: IpAddr) -> Option<String> {
        let is_floating =
            |site: &Site| site.failover == FailoverMode::Address && site.service_addresses.contains(&address);
        let is_conflict = !self.is_host_local(address) && self.sites.values().any(|row| is_floating(&row.site));
        is_conflict.then(|| {
            format!(
                "{address} is a service address of the exchange and cannot be a node's own; \
                 give the node another address, or take this one out of the site"
            )
        })
    }
}
