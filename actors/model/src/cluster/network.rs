//! Plans address groups for a site with several networks.
//!
//! One node relays all legs of a call, so it needs a service address on each network. A group has at least one per
//! network and moves as a whole.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::address::NodeRow;
use crate::ids::NodeId;
use crate::site::{FailoverMode, Site};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupMembership {
    /// The address that anchors the group's calls; `None` for that address itself.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub lead: Option<IpAddr>,
    /// The index of its network; 0 is the default network.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub network: u32,
    /// It has left the site, so only existing legs use it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_retired: bool,
    /// The log index of the plan. Legs up to this index may use the groups of an earlier one.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub since: u64,
}

/// The interface addresses of each node, without witnesses.
pub struct HostSubnets<'a>(Vec<&'a [IpNet]>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum GroupKey {
    Host(usize),
    Position(usize),
}

impl<'a> HostSubnets<'a> {
    /// Includes nodes that are down, so that a node failure does not change the plan.
    pub fn new(nodes: &'a BTreeMap<NodeId, NodeRow>) -> Self {
        let servers = nodes.values().filter(|node| !node.witness);
        Self(servers.map(|node| node.host.networks.as_slice()).collect())
    }

    /// The membership of each service address, without `since`.
    pub fn plan(&self, site: &Site) -> BTreeMap<IpAddr, GroupMembership> {
        let inferred = site.networks.is_empty().then(|| self.infer_networks(site));
        let networks = inferred.flatten().unwrap_or_else(|| site.addresses_by_network());
        let families = networks.iter().map(|addresses| addresses.iter().copied().partition(IpAddr::is_ipv4));
        let families: Vec<(Vec<IpAddr>, Vec<IpAddr>)> = families.collect();
        let sizes = families.iter().map(|(v4, v6)| v4.len().max(v6.len()));
        let groups = sizes.min().unwrap_or(1).max(1);
        let (mut leads, mut plan) = (BTreeMap::new(), BTreeMap::new());
        for (network, (v4, v6)) in (0u32..).zip(families) {
            for (position, address) in v4.into_iter().enumerate().chain(v6.into_iter().enumerate()) {
                let key = match site.failover {
                    FailoverMode::Address => GroupKey::Position(position % groups),
                    FailoverMode::Reinvite => self.owner(address).map_or(GroupKey::Position(position), GroupKey::Host),
                };
                let lead = *leads.entry(key).or_insert(address);
                let membership =
                    GroupMembership { lead: (lead != address).then_some(lead), network, ..GroupMembership::default() };
                plan.insert(address, membership);
            }
        }
        plan
    }

    /// Groups the service addresses into networks. Two subnets count as separate networks if one host could serve both.
    /// Otherwise they are alternative locations of the same network, as with one subnet per building. Returns `None` if
    /// an address is in no host's subnet.
    pub fn infer_networks(&self, site: &Site) -> Option<Vec<Vec<IpAddr>>> {
        let mut hosts: BTreeMap<IpNet, BTreeSet<usize>> = BTreeMap::new();
        for address in &site.service_addresses {
            let serving = hosts.entry(self.subnet(*address)?).or_default();
            match site.failover {
                FailoverMode::Address => serving.extend(self.hosts_with(|net| net.contains(address))),
                FailoverMode::Reinvite => serving.extend(self.owner(*address)),
            }
        }
        let mut networks: Vec<Vec<IpAddr>> = Vec::new();
        for address in &site.service_addresses {
            let subnet = self.subnet(*address)?;
            let serving = hosts.get(&subnet)?;
            let is_separate = |other: &IpAddr| {
                let other_hosts = self.subnet(*other).filter(|net| *net != subnet);
                let other_hosts = other_hosts.and_then(|net| hosts.get(&net));
                other.is_ipv4() == address.is_ipv4()
                    && other_hosts.is_some_and(|other_hosts| !other_hosts.is_disjoint(serving))
            };
            match networks.iter_mut().find(|addresses| !addresses.iter().any(is_separate)) {
                Some(network) => network.push(*address),
                None => networks.push(vec![*address]),
            }
        }
        Some(networks)
    }

    fn subnet(&self, address: IpAddr) -> Option<IpNet> {
        let all = self.0.iter().copied().flatten();
        all.filter(|net| net.contains(&address)).map(IpNet::trunc).max_by_key(IpNet::prefix_len)
    }

    /// The only host with this address on an interface. Nodes that share a machine report the same ones.
    fn owner(&self, address: IpAddr) -> Option<usize> {
        let owners = self.hosts_with(|net| net.addr() == address);
        owners.first().copied().filter(|_| owners.len() == 1)
    }

    fn hosts_with(&self, matches: impl Fn(&IpNet) -> bool) -> Vec<usize> {
        let hosts = self.0.iter().enumerate();
        hosts.filter(|(_, nets)| nets.iter().any(&matches)).map(|(host, _)| host).collect()
    }
}
