//! Queries about address groups: service addresses on different networks that are placed on one node. Each group has a
//! lead address, which the others follow. A call is anchored at one address, and its legs can use any member of that
//! group.

use std::collections::BTreeSet;
use std::net::IpAddr;

use strowger_model::call::CallRow;
use strowger_model::cluster::address::AddressRow;

use crate::State;

impl State {
    /// True if service addresses have been grouped, which happens once the site has had several networks.
    pub fn has_groups(&self) -> bool {
        self.addresses.values().any(|row| row.membership.is_some())
    }

    pub fn has_several_networks(&self) -> bool {
        self.addresses.values().any(|row| row.network() > 0)
    }

    /// The address at which to anchor a new call that arrives at `address`: the lead of its group, or `address` itself
    /// if the two fail over separately.
    pub fn primary_address(&self, address: IpAddr) -> IpAddr {
        let Some(row) = self.addresses.get(&address) else {
            return address;
        };
        let lead = row.lead();
        if row.membership.is_none() || self.moves_with(address, lead) { lead } else { address }
    }

    /// The address whose failover also moves the calls anchored at `address`. The two differ if regrouping has made
    /// `address` a follower while it still had calls.
    pub fn placement_lead(&self, address: IpAddr) -> IpAddr {
        let row = self.addresses.get(&address);
        row.and_then(|row| row.membership.and(row.follows)).unwrap_or(address)
    }

    /// True if moving this address affects the call.
    pub fn moves_call(&self, address: IpAddr, call: &CallRow) -> bool {
        call.uses_address(address) || self.placement_lead(call.address) == address
    }

    /// True if two addresses are on one node and fail over together.
    pub fn moves_with(&self, ip: IpAddr, other: IpAddr) -> bool {
        let placement = |address: IpAddr| {
            let row = self.addresses.get(&address);
            row.map_or((address, None), |row| (row.follows.unwrap_or(address), row.holder))
        };
        placement(ip) == placement(other)
    }

    /// The addresses that new legs of a call at `anchor` can use.
    pub fn group_members(&self, anchor: IpAddr) -> impl Iterator<Item = &AddressRow> {
        let lead = self.addresses.get(&anchor).map(AddressRow::lead);
        self.addresses.values().filter(move |row| {
            Some(row.lead()) == lead
                && !row.membership.is_some_and(|member| member.is_retired)
                && self.moves_with(row.address, anchor)
        })
    }

    /// The address in `anchor`'s group that has the same IP version as `peer` and is on the same network as the service
    /// address `via`.
    pub fn address_on_network(&self, anchor: IpAddr, via: IpAddr, peer: IpAddr) -> Option<IpAddr> {
        let network = self.addresses.get(&via)?.network();
        self.group_members(anchor)
            .filter(|row| row.network() == network && row.address.is_ipv4() == peer.is_ipv4())
            .min_by_key(|row| (row.address != via, row.position))
            .map(|row| row.address)
    }

    /// The address in `anchor`'s group that has the same IP version as `peer`, preferably on the default network.
    pub fn local_address_for(&self, anchor: IpAddr, peer: IpAddr) -> Option<IpAddr> {
        let is_same_family = |address: &IpAddr| address.is_ipv4() == peer.is_ipv4();
        self.group_members(anchor)
            .filter(|row| is_same_family(&row.address))
            .min_by_key(|row| (row.network(), row.position))
            .map(|row| row.address)
            .or(Some(anchor).filter(is_same_family))
    }

    /// The addresses to use for outbound calls and trunk registrations: among those that a node holds, the lead
    /// addresses of the groups that span the most networks.
    pub(crate) fn outbound_source_addresses(&self) -> Vec<&AddressRow> {
        let rank = |row: &AddressRow| {
            let networks: BTreeSet<u32> = self.group_members(row.address).map(AddressRow::network).collect();
            (networks.len(), row.lead() == row.address)
        };
        let mut rows: Vec<&AddressRow> = self.addresses.values().collect();
        rows.retain(|row| row.holder.is_some() && self.primary_address(row.address) == row.address);
        if self.has_several_networks() {
            let best = rows.iter().copied().map(rank).max();
            rows.retain(|row| Some(rank(row)) == best);
        }
        rows
    }
}
