//! NAT: one public address in front of all service addresses (the site's `[public]`).
//!
//! That address is advertised to external peers. Each service address has its own SIP and RTP ports on it, so the
//! router needs only static port forwards, and no ALG.
//!
//! The ports are derived from the order of the site's service addresses, so a call's advertised ports stay valid when
//! its address moves to another node.

use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;

use strowger_model::site::Site;
use strowger_sip::endpoint::Endpoint;
use strowger_sip::sdp::Sdp;
use strowger_sip::transport::{Flow, Network, PublicAddress};
use strowger_state::State;

use crate::{Shared, SipPorts};

/// Offset of the public TLS port from the public UDP and TCP port.
const TLS_PORT_OFFSET: u16 = 100;

pub fn public_address(state: &State, ports: SipPorts) -> Option<PublicAddress> {
    let mut sites = state.sites.values();
    sites.find_map(|row| site_public_address(&row.site, ports))
}

fn site_public_address(site: &Site, ports: SipPorts) -> Option<PublicAddress> {
    let public = site.public.as_ref()?;
    let local_networks = public.local_networks.iter();
    let secure = site.public_ports().zip(site.public_wss_ports());
    let others = secure.flat_map(|((address, port), wss)| {
        [(SocketAddr::new(address, ports.tls), port + TLS_PORT_OFFSET), (SocketAddr::new(address, ports.wss), wss)]
    });
    Some(PublicAddress {
        address: public.address,
        local_networks: local_networks.map(|network| Network::new(network.addr(), network.prefix_len())).collect(),
        ports: site.public_ports().collect(),
        other_ports: others.collect(),
    })
}

/// Applies the site's NAT settings to the SIP endpoint and the RTP engine. Call it before binding addresses, and
/// whenever the site changes.
pub fn apply_config(shared: &Shared) {
    let Some(endpoint) = shared.endpoint() else {
        return;
    };
    let (public, addresses) = {
        let state = shared.state.read();
        let mut sites = state.sites.values();
        let nat_site = sites.find(|row| row.site.public.is_some());
        let addresses = nat_site.into_iter().flat_map(|row| row.site.public_ports());
        let addresses: Vec<IpAddr> = addresses.map(|(address, _)| address).collect();
        (public_address(&state, shared.ports), addresses)
    };
    let ports = shared.engine.port_partition(0, addresses.len());
    // With fewer port pairs than addresses, the range is not partitioned.
    let ports = ports.or_else(|| shared.engine.port_partition(0, 1));
    let pairs = ports.map_or(0, |ports| ports.len() / 2);
    shared.guests.set_port_pairs(pairs);
    shared.extension_limits.set_port_pairs(pairs);
    shared.engine.partition_ports(addresses);
    endpoint.set_public_address(public);
}

impl Shared {
    /// The address advertised to `host` for a service address.
    pub fn advertised_address(&self, host: IpAddr, address: IpAddr) -> IpAddr {
        let local = SocketAddr::new(address, 0);
        let endpoint = self.endpoint();
        endpoint.map_or(address, |endpoint| endpoint.advertised_address(host, local).ip())
    }

    /// The address advertised over these flows, for a call anchored at `address`.
    pub fn advertised_address_over(&self, flows: &[Flow], address: IpAddr) -> IpAddr {
        let first = flows.first();
        first.map_or(address, |flow| self.advertised_address(flow.remote.ip(), self.address_facing(address, flow)))
    }

    /// Whether this is one of our SIP ports, local or public.
    pub fn is_sip_port(&self, port: u16) -> bool {
        let public = self.endpoint().and_then(Endpoint::public_address);
        let forwarded = public.iter().flat_map(|public| public.ports.values());
        let others = public.iter().flat_map(|public| public.other_ports.values());
        self.ports.contains(port) || forwarded.chain(others).any(|public_port| *public_port == port)
    }

    /// The service address of the audio or T.38 stream in a local SDP. If the SDP has the public address, the port
    /// identifies it.
    pub fn audio_address(&self, local_sdp: &Sdp) -> Option<IpAddr> {
        let stream = local_sdp.stream()?;
        let advertised = stream.address?;
        let public = self.endpoint().and_then(Endpoint::public_address);
        let Some(public) = public.filter(|public| public.address == advertised) else {
            return Some(advertised);
        };
        let mut addresses = public.ports.into_keys();
        addresses.find(|address| self.engine.has_port(*address, stream.port))
    }

    /// Describes the port forwards that the site's router needs.
    pub fn describe_port_forwards(&self, site: &Site) -> Vec<String> {
        let ports_of = |index, count| self.engine.port_partition(index, count);
        forwards(site, self.ports, ports_of)
    }
}

/// The port forwards: two lines per service address, and two more if the site uses encryption. `rtp_ports` maps an
/// address's index and the address count to its RTP range.
fn forwards(
    site: &Site,
    ports: SipPorts,
    rtp_ports: impl Fn(usize, usize) -> Option<RangeInclusive<u16>>,
) -> Vec<String> {
    let mut lines = Vec::new();
    let count = site.public_ports().count();
    let uses_tls = site.uses_encryption();
    for ((index, (address, port)), wss) in site.public_ports().enumerate().zip(site.public_wss_ports()) {
        if ports.udp == ports.tcp {
            lines.push(format!("UDP and TCP {port} → {address}:{}", ports.udp));
        } else {
            lines.push(format!("UDP {port} → {address}:{}", ports.udp));
            lines.push(format!("TCP {port} → {address}:{}", ports.tcp));
        }
        if uses_tls {
            let (tls, local_tls) = (port + TLS_PORT_OFFSET, ports.tls);
            lines.push(format!("TCP {tls} → {address}:{local_tls}, for TLS"));
        }
        if let Some(web) = site.web.as_ref().filter(|_| index == 0) {
            lines.push(format!("TCP {0} → {address}:{0}, for HTTPS", web.port));
        }
        if uses_tls || site.web.is_some() {
            lines.push(format!("TCP {wss} → {address}:{}, for browsers", ports.wss));
        }
        lines.push(match rtp_ports(index, count) {
            Some(range) => {
                let (first, last) = (range.start(), range.end());
                format!("UDP {first}-{last} → {address}, the same ports")
            }
            None => format!("no RTP ports left for {address}: widen `rtp` in node.toml"),
        });
    }
    lines
}

#[cfg(test)]
mod tests {
    use strowger_model::site::NatSpec;

    use super::*;

    fn site() -> Site {
        Site {
            service_addresses: [10, 11].map(|n| IpAddr::from([192, 168, 1, n])).to_vec(),
            public: Some(NatSpec { address: IpAddr::from([203, 0, 113, 5]), ..NatSpec::default() }),
            ..Site::default()
        }
    }

    #[test]
    fn private_networks_bypass_the_public_address() {
        let public = site_public_address(&site(), SipPorts::default()).expect("a public address is configured");
        let local = SocketAddr::from(([192, 168, 1, 11], 5_060));
        for (host, is_local) in [
            ("10.1.2.3", true),
            ("172.31.0.1", true),
            ("172.32.0.1", false),
            ("192.168.200.1", true),
            ("127.0.0.1", true),
            ("169.254.7.7", true),
            ("100.64.0.1", false),
            ("198.51.100.7", false),
            ("fd00::7", true),
            ("fe80::1", true),
            ("2001:db8::1", false),
        ] {
            let advertised = public.advertised_address(host.parse().expect("valid address"), local);
            let expected = if is_local { "192.168.1.11:5060" } else { "203.0.113.5:5061" };
            assert_eq!(advertised.to_string(), expected, "{host}");
        }
        assert_eq!(site_public_address(&Site::default(), SipPorts::default()), None);
    }

    #[test]
    fn port_forwards_list_each_port_once() {
        let rtp_ports = |index: usize, count: usize| {
            assert_eq!(count, 2);
            (index == 0).then_some(20_000..=24_999)
        };
        let ports = |udp, tcp| SipPorts { udp, tcp, ..SipPorts::default() };
        assert_eq!(
            forwards(&site(), ports(5_060, 5_060), rtp_ports),
            [
                "UDP and TCP 5060 → 192.168.1.10:5060",
                "UDP 20000-24999 → 192.168.1.10, the same ports",
                "UDP and TCP 5061 → 192.168.1.11:5060",
                "no RTP ports left for 192.168.1.11: widen `rtp` in node.toml",
            ]
        );
        let lines = forwards(&site(), ports(5_060, 5_070), rtp_ports);
        assert_eq!(lines[1], "TCP 5060 → 192.168.1.10:5070");
        let mut secure = site();
        secure.origins.insert("crm.example".to_owned());
        secure.service_addresses.push(IpAddr::from([0xfd00; 8]));
        let lines = forwards(&secure, ports(5_060, 5_060), rtp_ports);
        assert_eq!(lines.len(), 8, "IPv6 addresses need none: {lines:?}");
        assert_eq!(lines[5], "TCP 5161 → 192.168.1.11:5061, for TLS");
        assert_eq!(lines[6], "TCP 5444 → 192.168.1.11:5443, for browsers");
    }
}
