//! Dual stack: each far end is contacted from a service address of its own IP family.
//!
//! A call is anchored to one service address. On a dual-stack site that is an IPv4 address, whose holder also holds the
//! companion IPv6 address. The two parties of a call can therefore use different families, for both signalling and
//! media.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::Shared;

/// The IP families that we can reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IpFamilies {
    pub four: bool,
    pub six: bool,
}

impl IpFamilies {
    pub fn contains(self, host: IpAddr) -> bool {
        match host.to_canonical() {
            IpAddr::V4(_) => self.four,
            IpAddr::V6(_) => self.six,
        }
    }
}

impl Shared {
    /// The IP families reachable from calls anchored at this address.
    pub fn families_at(&self, address: IpAddr) -> IpFamilies {
        let state = self.state.read();
        let has = |host: IpAddr| state.local_address_for(address, host).is_some();
        IpFamilies { four: has(Ipv4Addr::UNSPECIFIED.into()), six: has(Ipv6Addr::UNSPECIFIED.into()) }
    }

    /// The families of all service addresses.
    pub fn families(&self) -> IpFamilies {
        let state = self.state.read();
        IpFamilies {
            four: state.addresses.keys().any(IpAddr::is_ipv4),
            six: state.addresses.keys().any(IpAddr::is_ipv6),
        }
    }
}
