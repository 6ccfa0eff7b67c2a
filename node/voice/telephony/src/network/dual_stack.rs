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
    pub ipv4: bool,
    pub ipv6: bool,
}

impl IpFamilies {
    pub fn contains(self, host: IpAddr) -> bool {
        match host.to_canonical() {
            IpAddr::V4(_) => self.ipv4,
            IpAddr::V6(_) => self.ipv6,
        }
    }
}

impl Shared {
    /// The IP families reachable from calls anchored at this address.
    pub fn families_at(&self, address: IpAddr) -> IpFamilies {
        let state = self.state.read();
        let has_family = |host: IpAddr| state.local_address_for(address, host).is_some();
        IpFamilies { ipv4: has_family(Ipv4Addr::UNSPECIFIED.into()), ipv6: has_family(Ipv6Addr::UNSPECIFIED.into()) }
    }

    /// The families of all service addresses.
    pub fn families(&self) -> IpFamilies {
        let state = self.state.read();
        IpFamilies {
            ipv4: state.addresses.keys().any(IpAddr::is_ipv4),
            ipv6: state.addresses.keys().any(IpAddr::is_ipv6),
        }
    }
}
