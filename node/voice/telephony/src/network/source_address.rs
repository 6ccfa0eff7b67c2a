//! Source address selection: picks which address of a call's address group to use towards a peer.
//!
//! A peer that has contacted us is answered on the same network. For any other peer, the network is chosen by the
//! trunk's `network` setting, then by the networks' `peers` lists, then by the routing table. Media uses the same
//! network as the leg's signalling.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

use ipnet::IpNet;
use strowger_model::ids::{TenantKey, TrunkName};
use strowger_model::limits::ORPHANED_LEG_MS;
use strowger_sip::transport::Flow;

use crate::Shared;

/// The source address that the kernel picks for a peer. Sends nothing.
pub(crate) fn route_source(from: Option<IpAddr>, peer: IpAddr) -> io::Result<IpAddr> {
    let any: IpAddr = match peer {
        IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((from.unwrap_or(any), 0))?;
    socket.connect((peer, 5_060))?;
    Ok(socket.local_addr()?.ip())
}

/// The most specific of these subnets that contains an address.
pub(super) fn subnet_of(subnets: &[IpNet], address: IpAddr) -> Option<IpNet> {
    let matches = subnets.iter().filter(|subnet| subnet.contains(&address));
    matches.map(IpNet::trunc).max_by_key(IpNet::prefix_len)
}

impl Shared {
    /// The source of a new flow to `peer` in a call at `anchor`. `None` if the group has no address in the peer's
    /// family, or on the network that the trunk names.
    pub fn source_address(&self, anchor: IpAddr, peer: IpAddr, trunk: Option<&TenantKey<TrunkName>>) -> Option<IpAddr> {
        let peer = peer.to_canonical();
        let anchor = self.fallback_anchor(anchor).unwrap_or(anchor);
        let source = self.group_source(anchor, peer, trunk)?;
        trunk.and_then(|_| self.bind_fallback(source, peer)).or(Some(source))
    }

    fn group_source(&self, anchor: IpAddr, peer: IpAddr, trunk: Option<&TenantKey<TrunkName>>) -> Option<IpAddr> {
        let fallback = {
            let state = self.state.read();
            let fallback = state.local_address_for(anchor, peer);
            let Some(row) = state.first_site().filter(|_| state.has_several_networks()) else {
                return fallback;
            };
            let trunk = trunk.and_then(|(_, name)| row.site.trunks.get(name));
            if let Some(network) = trunk.and_then(|trunk| row.site.trunk_network(trunk)) {
                return state.address_on_network(anchor, *network.addresses.first()?, peer);
            }
            if let Some(network) = row.site.peer_network(peer) {
                return state.address_on_network(anchor, *network.addresses.first()?, peer).or(fallback);
            }
            fallback
        };
        self.address_by_route(anchor, peer).or(fallback)
    }

    fn address_by_route(&self, anchor: IpAddr, peer: IpAddr) -> Option<IpAddr> {
        let source = route_source(None, peer).ok()?;
        let state = self.state.read();
        let subnets = &state.nodes.get(&self.node)?.host.networks;
        let egress = subnet_of(subnets, source)?;
        state
            .group_members(anchor)
            .filter(|row| subnet_of(subnets, row.address) == Some(egress))
            .min_by_key(|row| row.position)
            .map(|row| row.address)
    }

    /// The member of `anchor`'s group on the network of a flow, which may run through another node.
    pub fn address_facing(&self, anchor: IpAddr, flow: &Flow) -> IpAddr {
        if self.fallback_anchor(flow.local.ip()).is_some() {
            return flow.local.ip();
        }
        let (state, peer) = (self.state.read(), flow.remote.ip().to_canonical());
        state
            .address_on_network(anchor, flow.local.ip(), peer)
            .or_else(|| state.local_address_for(anchor, peer))
            .unwrap_or(anchor)
    }

    /// The member of `anchor`'s planned group that is on the network of `via` and in its family. Unlike
    /// [`Self::address_facing`], it also finds a member that a failover has separated from `anchor`.
    pub fn planned_member_beside(&self, anchor: IpAddr, via: IpAddr) -> Option<IpAddr> {
        let state = self.state.read();
        let (lead, network) = (state.addresses.get(&anchor)?.lead(), state.addresses.get(&via)?.network());
        let members = state.addresses.values().filter(|row| row.lead() == lead);
        members
            .filter(|row| row.network() == network && row.address.is_ipv4() == via.is_ipv4())
            .min_by_key(|row| {
                let is_retired = row.membership.is_some_and(|member| member.is_retired);
                (row.address != anchor, row.address != via, is_retired, row.position)
            })
            .map(|row| row.address)
    }

    /// True if the holder of `anchor` has just failed, and lacked this `member` of its group. Only addresses that are
    /// fixed to a host qualify: a floating one may have been in service on another node.
    pub fn was_unassigned_at_failure(&self, member: IpAddr, anchor: IpAddr) -> bool {
        let state = self.state.read();
        state.addresses.get(&member).zip(state.addresses.get(&anchor)).is_some_and(|(member, anchor)| {
            state.meta.now.since(anchor.lost_at) <= ORPHANED_LEG_MS
                && state.is_fixed_address(member.address)
                && member.lead() == anchor.lead()
                && member.lost_at < anchor.lost_at
        })
    }

    /// The address that a trunk has registered, on a site with several networks.
    pub fn registered_address(&self, trunk: &TenantKey<TrunkName>) -> Option<IpAddr> {
        let (anchor, server) = {
            let state = self.state.read();
            let row = state.trunks.get(trunk).filter(|_| state.has_several_networks())?;
            (state.registration_address(trunk)?, row.registration.as_ref()?.server?)
        };
        self.source_address(anchor, server.ip(), Some(trunk))
    }

    /// The primary address of this address's group, at which its calls are anchored.
    pub fn primary_address(&self, address: IpAddr) -> IpAddr {
        let address = self.fallback_anchor(address).unwrap_or(address);
        self.state.read().primary_address(address)
    }

    /// True if two addresses are on one node and fail over together.
    pub fn moves_with(&self, address: IpAddr, other: IpAddr) -> bool {
        self.state.read().moves_with(address, other)
    }
}
