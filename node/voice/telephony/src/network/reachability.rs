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

use super::selection::{route_source, subnet_of};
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
    /// The warning for each trunk that no service address reaches. Host names count once they are resolved.
    pub fn unreachable_trunks(&self, site: &Site) -> BTreeMap<TrunkName, String> {
        let topology = {
            let state = self.state.read();
            let Some(own) = state.nodes.get(&self.node).filter(|own| !own.witness) else {
                return BTreeMap::new();
            };
            Topology {
                site,
                plan: HostSubnets::new(&state.nodes).plan(site),
                subnets: own.host.networks.clone(),
                bgp_peers: &self.routing.bgp_peers,
            }
        };
        let warnings = site.trunks.iter().filter_map(|(name, trunk)| {
            let why = self.trunk_fault(&topology, name, trunk)?;
            let warning = format!("no service address reaches trunk {name} from {}: {why}", self.node);
            Some((name.clone(), warning))
        });
        warnings.collect()
    }

    fn trunk_fault(&self, topology: &Topology<'_>, name: &TrunkName, trunk: &TrunkSpec) -> Option<String> {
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
            let peers = self.names.addresses(hop).into_iter();
            let faults: Option<Vec<String>> = peers.map(|peer| topology.fault(trunk, peer, responds)).collect();
            faults?.into_iter().next()
        })
    }
}

impl Topology<'_> {
    /// A trunk that `responds` has a return route, however asymmetric.
    fn fault(&self, trunk: &TrunkSpec, peer: IpAddr, responds: bool) -> Option<String> {
        let declared = self.site.trunk_network(trunk).or_else(|| self.site.peer_network(peer));
        let mut candidates = declared.map_or(&self.site.service_addresses, |network| &network.addresses).clone();
        candidates.retain(|one| one.is_ipv4() == peer.is_ipv4());
        let Some(first) = candidates.first().copied() else {
            return Some(format!("none is in the IP family of {peer}; add one"));
        };
        if first.is_loopback() || peer.is_loopback() {
            return None;
        }
        let no_route = || format!("there is no route to {peer}; add one on the host");
        if declared.is_some() && subnet_of(&self.subnets, peer).is_none() {
            // Policy routing may depend on the source address, which only its holder can test.
            let mut errors = candidates.iter().filter_map(|one| route_source(Some(*one), peer).err());
            let is_unroutable = errors.any(|why| why.kind() != ErrorKind::AddrNotAvailable);
            return is_unroutable
                .then(no_route)
                .or_else(|| self.wrong_egress(&candidates, peer))
                .or_else(|| self.incomplete_group(first));
        }
        let Ok(source) = route_source(None, peer) else {
            return Some(no_route());
        };
        let egress = subnet_of(&self.subnets, source)?;
        let is_elsewhere = |one: &IpAddr| subnet_of(&self.subnets, *one).is_some_and(|own| own != egress);
        let is_suspect = !responds && candidates.iter().any(is_elsewhere);
        match candidates.iter().find(|one| egress.contains(*one)) {
            Some(facing) if self.plan.values().any(|member| member.network > 0) => self.incomplete_group(*facing),
            Some(_) => (!responds && !candidates.iter().all(|one| egress.contains(one))).then(|| {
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

    /// A default route can hide a missing one. The trunk may still respond, because another node probes it.
    fn wrong_egress(&self, addresses: &[IpAddr], peer: IpAddr) -> Option<String> {
        let routers = self.bgp_peers.iter().filter(|(routed, _)| addresses.iter().any(|one| routed.contains(one)));
        let on_link = routers.map(|(_, router)| router).chain(addresses);
        let own: Vec<IpNet> = on_link
            .filter(|one| one.is_ipv4() == peer.is_ipv4())
            .filter_map(|one| subnet_of(&self.subnets, *one))
            .collect();
        let expected = own.first()?;
        let Ok(source) = route_source(None, peer) else {
            return Some(format!("there is no route to {peer}; add one through {expected}"));
        };
        let egress = subnet_of(&self.subnets, source).filter(|egress| !own.contains(egress))?;
        Some(format!(
            "{peer} is routed through {egress}; add a route through {expected}, unless policy routing covers it"
        ))
    }

    /// Addresses that cannot move may leave a node without one on the network of `facing`.
    fn incomplete_group(&self, facing: IpAddr) -> Option<String> {
        let network = self.plan.get(&facing).filter(|_| self.site.takeover == FailoverMode::Reinvite)?.network;
        let lead = |(address, member): (&IpAddr, &GroupMembership)| member.lead.unwrap_or(*address);
        let complete = self.plan.iter().filter(|(_, member)| member.network == network);
        let complete: BTreeSet<IpAddr> = complete.map(lead).collect();
        let lacking = self.plan.iter().map(lead).find(|one| !complete.contains(one))?;
        Some(format!(
            "calls at {lacking} have no address on the network of {facing}; give each node one, or use takeover = \"address\""
        ))
    }
}
