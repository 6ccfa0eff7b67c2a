//! NAT: one public address whose router forwards a set of ports to each service address.

use std::net::{IpAddr, Ipv4Addr};

use serde::{Deserialize, Serialize};

use super::Site;

/// The public SIP port of the first service address; the others follow consecutively.
const FIRST_PORT: u16 = 5_060;
/// The public secure WebSocket port of the first service address.
const FIRST_WSS_PORT: u16 = 5_443;

/// Private, loopback and link-local networks (RFC 1918, RFC 3927, RFC 4193, RFC 4291).
const DEFAULT_LOCAL_NETWORKS: [&str; 8] = [
    "10.0.0.0/8",
    "172.16.0.0/12",
    "192.168.0.0/16",
    "127.0.0.0/8",
    "169.254.0.0/16",
    "::1/128",
    "fc00::/7",
    "fe80::/10",
];

/// The public address that carriers and remote phones use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Public")]
pub struct NatSpec {
    pub address: IpAddr,
    /// Networks that reach the service addresses directly, without NAT.
    #[serde(rename = "inside")]
    pub local_networks: Vec<ipnet::IpNet>,
}

impl Default for NatSpec {
    fn default() -> Self {
        let networks = DEFAULT_LOCAL_NETWORKS.iter();
        Self {
            address: IpAddr::V4(Ipv4Addr::UNSPECIFIED),
            local_networks: networks.filter_map(|network| network.parse().ok()).collect(),
        }
    }
}

impl Site {
    /// The service addresses behind NAT, each with its public SIP port. Ports follow the order in the site, so they are
    /// stable across failover. IPv6 addresses do not use NAT.
    pub fn public_ports(&self) -> impl Iterator<Item = (IpAddr, u16)> {
        let addresses = self.service_addresses.iter().filter(|address| address.is_ipv4());
        addresses.copied().zip(FIRST_PORT..)
    }

    /// The public secure WebSocket ports, in the order of [`Site::public_ports`].
    pub fn public_wss_ports(&self) -> impl Iterator<Item = u16> {
        self.public_ports().zip(FIRST_WSS_PORT..).map(|(_, port)| port)
    }
}
