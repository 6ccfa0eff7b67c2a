//! NAT support: external peers reach us at the NAT's public address and its forwarded ports.

use super::Network;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

/// The NAT's public address and port mappings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublicAddress {
    pub address: IpAddr,
    /// Networks that reach our addresses directly.
    pub local_networks: Vec<Network>,
    /// The public SIP port forwarded to each of our addresses, for UDP and TCP.
    pub ports: BTreeMap<IpAddr, u16>,
    /// Public ports forwarded to our other ports, such as TLS.
    pub other_ports: BTreeMap<SocketAddr, u16>,
}

impl PublicAddress {
    /// The address to advertise to the peer at `host` for a local address.
    #[must_use]
    pub fn advertised_address(&self, host: IpAddr, local: SocketAddr) -> SocketAddr {
        let host = host.to_canonical();
        let is_local = self.local_networks.iter().any(|network| network.contains(host));
        let other_port = self.other_ports.get(&local);
        match other_port.or_else(|| self.ports.get(&local.ip())) {
            Some(port) if !is_local => SocketAddr::new(self.address, *port),
            _ => local,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn external_peers_get_the_public_address() {
        let network = |text: &str| Network::parse(text).expect("valid network");
        let public = PublicAddress {
            address: IpAddr::from([203, 0, 113, 5]),
            local_networks: vec![network("192.168.0.0/16"), network("fc00::/7")],
            ports: BTreeMap::from([(IpAddr::from([192, 168, 1, 10]), 5_060), (IpAddr::from([192, 168, 1, 11]), 5_061)]),
            other_ports: BTreeMap::from([(([192, 168, 1, 10], 5_061).into(), 5_160)]),
        };
        let over_tls = SocketAddr::from(([192, 168, 1, 10], 5_061));
        let advertised = public.advertised_address(IpAddr::from([198, 51, 100, 7]), over_tls);
        assert_eq!(advertised.port(), 5_160);
        for (host, local, expected) in [
            ("198.51.100.7", 10, "203.0.113.5:5060"),
            ("198.51.100.7", 11, "203.0.113.5:5061"),
            ("::ffff:198.51.100.7", 11, "203.0.113.5:5061"),
            ("192.168.7.20", 11, "192.168.1.11:5060"),
            ("::ffff:192.168.7.20", 11, "192.168.1.11:5060"),
            // Not a service address, so no port is forwarded.
            ("198.51.100.7", 12, "192.168.1.12:5060"),
        ] {
            let local = SocketAddr::from(([192, 168, 1, local], 5_060));
            let found = public.advertised_address(host.parse().expect("valid address"), local);
            assert_eq!(found.to_string(), expected, "{host} {local}");
        }
    }
}
