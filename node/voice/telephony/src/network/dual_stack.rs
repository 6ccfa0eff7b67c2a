//! IPv4 and IPv6: each far end is spoken to from a service address of its own family.
//!
//! A call belongs to one service address. If the site has addresses of both families, that is an IPv4
//! address, and its holder has the IPv6 address as well that accompanies it. So both parties of a call
//! can be of different families, for signalling and for sound.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use crate::Shared;

/// The families of the hosts that we reach.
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
    /// The families of hosts that are reached in calls that belong to this address.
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
