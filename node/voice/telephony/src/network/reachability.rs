//! Warns in `doctor` and `site check` about trunks that no service address can reach according to this host's routing
//! table.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::net::IpAddr;

use ipnet::IpNet;
use strowger_model::cluster::network::{GroupMembership, HostSubnets};
use strowger_model::ids::TrunkName;
use strowger_model::site::{FailoverMode, Site, TrunkSpec};
use strowger_model::trunk::TrunkState;

use super::source_address::{route_source, subnet_of};
use crate::Shared;
use crate::trunk::{dns, routing};

/// A site, which need not be applied yet, as seen from this host.
struct Topology<'a> {
    site: &'a Site,
    plan: BTreeMap<IpAddr, GroupMembership>,
    subnets: Vec<IpNet>,
    bgp_peers: &'a [(IpNet, IpAddr)],
}

impl Shared {
    /// Returns a warning for each trunk that no service address can reach. A host name is checked only once it has been
    /// resolved.
    pub fn unreachable_trunks(&self, site: &Site) -> BTreeMap<TrunkName, String> {
        let topology = {
            let state = self.state.read();
            let Some(this_node) = state.nodes.get(&self.node).filter(|this_node| !this_node.witness) else {
                return BTreeMap::new();
            };
            Topology {
                site,
                plan: HostSubnets::new(&state.nodes).plan(site),
                subnets: this_node.host.networks.clone(),
                bgp_peers: &self.routing.bgp_peers,
            }
        };
        let warnings = site.trunks.iter().filter_map(|(name, trunk)| {
            let reason = self.diagnose_trunk(&topology, name, trunk)?;
            let warning = format!("no service address reaches trunk {name} from {}: {reason}", self.node);
            Some((name.clone(), warning))
        });
        warnings.collect()
    }

    fn diagnose_trunk(&self, topology: &Topology<'_>, name: &TrunkName, trunk: &TrunkSpec) -> Option<String> {
        let site = topology.site;
        let responds = {
            let state = self.state.read();
            let is_applied = state.site(&site.tenant).is_some_and(|applied| {
                applied.service_addresses == site.service_addresses && applied.trunks.get(name) == Some(trunk)
            });
            is_applied && state.trunk_state(&(site.tenant.clone(), name.clone())) == TrunkState::Up
        };
        let hops = routing::outbound_proxy(trunk).map_or_else(|| dns::domains(trunk).collect(), |proxy| vec![proxy]);
        hops.iter().find_map(|hop| {
            let peers = self.dns_cache.addresses(hop).into_iter();
            let problems: Option<Vec<String>> = peers.map(|peer| topology.diagnose(trunk, peer, responds)).collect();
            problems?.into_iter().next()
        })
    }
}

impl Topology<'_> {
    /// Describes the routing problem between the service addresses and `peer`, if any. If the trunk `responds`, its
    /// return route evidently works, so asymmetric routing is not reported.
    fn diagnose(&self, trunk: &TrunkSpec, peer: IpAddr, responds: bool) -> Option<String> {
        let declared = self.site.trunk_network(trunk).or_else(|| self.site.peer_network(peer));
        let mut candidates = declared.map_or(&self.site.service_addresses, |network| &network.addresses).clone();
        candidates.retain(|address| address.is_ipv4() == peer.is_ipv4());
        let Some(first) = candidates.first().copied() else {
            return Some(format!("none is in the IP family of {peer}; add one"));
        };
        if first.is_loopback() || peer.is_loopback() {
            return None;
        }
        let no_route = || format!("there is no route to {peer}; add one on the host");
        if declared.is_some() && subnet_of(&self.subnets, peer).is_none() {
            // Policy routing may depend on the source address, which only its holder can test.
            let mut errors = candidates.iter().filter_map(|address| route_source(Some(*address), peer).err());
            let is_unroutable = errors.any(|reason| reason.kind() != ErrorKind::AddrNotAvailable);
            return is_unroutable
                .then(no_route)
                .or_else(|| self.wrong_egress(&candidates, peer))
                .or_else(|| self.incomplete_group(first));
        }
        let Ok(source) = route_source(None, peer) else {
            return Some(no_route());
        };
        let egress = subnet_of(&self.subnets, source)?;
        let is_elsewhere = |address: &IpAddr| subnet_of(&self.subnets, *address).is_some_and(|subnet| subnet != egress);
        let is_suspect = !responds && candidates.iter().any(is_elsewhere);
        match candidates.iter().find(|address| egress.contains(*address)) {
            Some(facing) if self.plan.values().any(|member| member.network > 0) => self.incomplete_group(*facing),
            Some(_) => (!responds && !candidates.iter().all(|address| egress.contains(address))).then(|| {
                format!("calls to {peer} may use addresses outside {egress}; declare that subnet as a [[network]]")
            }),
            None if !responds && declared.is_none() && !self.site.networks.is_empty() => Some(format!(
                "{peer} is routed through {egress}, so it gets the default network; set the trunk's `network`"
            )),
            None => is_suspect.then(|| {
                format!("{peer} is routed through {egress}; add a service address there, or correct the route or the trunk's `network`")
            }),
        }
    }

    /// Describes the problem if `peer` is routed through the wrong subnet, as when a default route hides a missing one.
    /// This is reported even if the trunk responds, since the node that probes it may be a different one.
    fn wrong_egress(&self, addresses: &[IpAddr], peer: IpAddr) -> Option<String> {
        let routers =
            self.bgp_peers.iter().filter(|(routed, _)| addresses.iter().any(|address| routed.contains(address)));
        let on_link = routers.map(|(_, router)| router).chain(addresses);
        let own_subnets: Vec<IpNet> = on_link
            .filter(|address| address.is_ipv4() == peer.is_ipv4())
            .filter_map(|address| subnet_of(&self.subnets, *address))
            .collect();
        let expected = own_subnets.first()?;
        let Ok(source) = route_source(None, peer) else {
            return Some(format!("there is no route to {peer}; add one through {expected}"));
        };
        let egress = subnet_of(&self.subnets, source).filter(|egress| !own_subnets.contains(egress))?;
        Some(format!(
            "{peer} is routed through {egress}; add a route through {expected}, unless policy routing covers it"
        ))
    }

    /// Describes the problem if some address group has no member on the network of `facing`. This matters only with
    /// re-INVITE failover, where addresses cannot move between nodes.
    fn incomplete_group(&self, facing: IpAddr) -> Option<String> {
        let network = self.plan.get(&facing).filter(|_| self.site.failover == FailoverMode::Reinvite)?.network;
        let primary = |(address, member): (&IpAddr, &GroupMembership)| member.lead.unwrap_or(*address);
        let complete = self.plan.iter().filter(|(_, member)| member.network == network);
        let complete: BTreeSet<IpAddr> = complete.map(primary).collect();
        let lacking = self.plan.iter().map(primary).find(|address| !complete.contains(address))?;
        Some(format!(
            "calls at {lacking} have no address on the network of {facing}; give each node one, or use takeover = \"address\""
        ))
    }
}
