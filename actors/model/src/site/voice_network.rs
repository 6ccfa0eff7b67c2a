//! Separate SIP networks, such as a carrier circuit beside the phones' VLAN.

use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::{Site, TrunkSpec};

/// A network with service addresses of its own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkSpec {
    /// Its service addresses; never empty.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub addresses: Vec<IpAddr>,
    /// Hosts that use these addresses regardless of the routing table.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub peers: Vec<IpNet>,
}

impl Site {
    /// The service addresses by declared network. The default network comes first: the addresses that no network
    /// lists, or else the network of the first service address.
    pub fn addresses_by_network(&self) -> Vec<Vec<IpAddr>> {
        let declared = self.networks.values();
        let mut groups: Vec<Vec<IpAddr>> = declared.map(|network| network.addresses.clone()).collect();
        groups.sort_by_key(|group| self.service_addresses.iter().position(|address| group.contains(address)));
        let mut rest = self.service_addresses.clone();
        rest.retain(|address| !groups.iter().any(|group| group.contains(address)));
        if !rest.is_empty() {
            groups.insert(0, rest);
        }
        groups
    }

    pub fn trunk_network(&self, trunk: &TrunkSpec) -> Option<&NetworkSpec> {
        self.networks.get(trunk.network.as_ref()?)
    }

    /// The network whose `peers` have the longest prefix for this host.
    pub fn peer_network(&self, host: IpAddr) -> Option<&NetworkSpec> {
        let matches = self.networks.values().filter_map(|network| {
            let prefixes = network.peers.iter().filter(|peers| peers.contains(&host));
            Some((prefixes.map(IpNet::prefix_len).max()?, network))
        });
        matches.max_by_key(|(length, _)| *length).map(|(_, network)| network)
    }
}
