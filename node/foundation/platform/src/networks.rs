//! The networks of this host's interfaces, and the capabilities needed to assign addresses to them.

use std::net::IpAddr;

use ipnet::IpNet;
use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::net::if_::InterfaceFlags;
use nix::sys::socket::SockaddrStorage;

/// The CAP_NET_ADMIN and CAP_NET_RAW bits (capabilities(7)).
const CAPABILITIES: u64 = 1 << 12 | 1 << 13;

/// The address and prefix of each non-loopback interface. Host-only prefixes, such as those of service addresses, are
/// omitted.
pub fn networks() -> Vec<IpNet> {
    let interfaces = getifaddrs().into_iter().flatten();
    let non_loopback = interfaces.filter(|address| !address.flags.contains(InterfaceFlags::IFF_LOOPBACK));
    let mut networks: Vec<IpNet> = non_loopback.filter_map(|address| network_of(&address)).collect();
    networks.retain(|network| network.prefix_len() < network.max_prefix_len());
    networks.sort_unstable();
    networks.dedup();
    networks
}

/// The address of an interface, with its network.
pub fn network_of(interface: &InterfaceAddress) -> Option<IpNet> {
    let ip = |storage: &SockaddrStorage| {
        let v4 = storage.as_sockaddr_in().map(|socket_address| IpAddr::V4(socket_address.ip()));
        v4.or_else(|| storage.as_sockaddr_in6().map(|socket_address| IpAddr::V6(socket_address.ip())))
    };
    let address = interface.address.as_ref().and_then(ip)?;
    let mask = interface.netmask.as_ref().and_then(ip)?;
    IpNet::with_netmask(address, mask).ok()
}

/// Whether this process may assign and announce addresses, which takes CAP_NET_ADMIN and CAP_NET_RAW. True if the
/// capabilities cannot be read.
pub fn can_move_addresses() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let effective = status.lines().find_map(|line| line.strip_prefix("CapEff:"));
    let effective = effective.and_then(|bits| u64::from_str_radix(bits.trim(), 16).ok());
    effective.is_none_or(|bits| bits & CAPABILITIES == CAPABILITIES)
}
