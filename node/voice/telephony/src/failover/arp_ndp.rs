//! Builds and parses the frames that announce and probe addresses: ARP for IPv4 (RFC 826, RFC 5227) and neighbour
//! discovery for IPv6 (RFC 4861).

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use socket2::SockFilter;

pub(crate) type Mac = [u8; 6];

/// A host's MAC address and the IP address that it claims.
pub(crate) type AddressClaim = (Mac, IpAddr);

pub(crate) const ARP: u16 = 0x0806;
pub(crate) const IPV6: u16 = 0x86dd;
/// Larger than any frame handled here.
pub(crate) const FRAME_MAX: usize = 128;

/// The IPv6 next-header value for ICMPv6.
const ICMP: u8 = 58;
const SOLICITATION: u8 = 135;
const ADVERTISEMENT: u8 = 136;
/// The size of the Ethernet and IPv6 headers.
const HEADERS: usize = 14 + 40;
/// The all-nodes multicast address (RFC 4291 §2.7.1).
const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);

/// Gratuitous ARP or an unsolicited neighbour advertisement, which redirects the address's traffic to this host.
pub(crate) fn announcements(address: IpAddr, mac: Mac) -> Vec<Vec<u8>> {
    match address {
        IpAddr::V4(address) => vec![arp(address, address, mac, 1), arp(address, address, mac, 2)],
        IpAddr::V6(address) => {
            // The Override flag replaces neighbours' cache entries.
            let mut body = vec![ADVERTISEMENT, 0, 0, 0, 0x20, 0, 0, 0];
            body.extend(address.octets());
            // Target link-layer address option.
            body.extend([2, 1]);
            body.extend(mac);
            vec![icmp((address, ALL_NODES), mac, body)]
        }
    }
}

/// A duplicate address detection probe, which does not claim the address.
pub(crate) fn probe_frame(address: IpAddr, mac: Mac) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => arp(Ipv4Addr::UNSPECIFIED, address, mac, 1),
        IpAddr::V6(address) => {
            let mut body = vec![SOLICITATION, 0, 0, 0, 0, 0, 0, 0];
            body.extend(address.octets());
            // The solicited-node multicast address.
            let [.., a, b, c] = address.octets();
            let low = [0, 0, 0, 1, 0xff, a, b, c];
            let mut group = [0; 16];
            group[..2].copy_from_slice(&[0xff, 2]);
            group[8..].copy_from_slice(&low);
            icmp((Ipv6Addr::UNSPECIFIED, group.into()), mac, body)
        }
    }
}

/// A broadcast ARP frame.
fn arp(from: Ipv4Addr, address: Ipv4Addr, mac: Mac, operation: u8) -> Vec<u8> {
    const BROADCAST: Mac = [0xff; 6];
    let mut frame = Vec::with_capacity(42);
    frame.extend(BROADCAST);
    frame.extend(mac);
    frame.extend(ARP.to_be_bytes());
    // Hardware type Ethernet, protocol IPv4, and their address lengths.
    frame.extend([0, 1, 8, 0, 6, 4, 0, operation]);
    frame.extend(mac);
    frame.extend(from.octets());
    let target = if operation == 2 { BROADCAST } else { [0; 6] };
    frame.extend(target);
    frame.extend(address.octets());
    frame
}

/// Wraps an ICMPv6 message in a frame and fills in its checksum.
fn icmp((from, to): (Ipv6Addr, Ipv6Addr), mac: Mac, mut body: Vec<u8>) -> Vec<u8> {
    let sum = !checksum((from.into(), to.into()), ICMP, &body);
    body[2..4].copy_from_slice(&sum.to_be_bytes());
    let mut frame = Vec::with_capacity(HEADERS + body.len());
    // A multicast MAC address ends in the low 32 bits of the group address (RFC 2464 §7).
    let [.., a, b, c, d] = to.octets();
    frame.extend([0x33, 0x33, a, b, c, d]);
    frame.extend(mac);
    frame.extend(IPV6.to_be_bytes());
    let length = u8::try_from(body.len()).unwrap_or(u8::MAX);
    // Receivers discard neighbour discovery messages whose hop limit is not 255 (RFC 4861 §7.1).
    frame.extend([0x60, 0, 0, 0, 0, length, ICMP, 255]);
    frame.extend(from.octets());
    frame.extend(to.octets());
    frame.extend(body);
    frame
}

/// The one's complement sum of a message and its pseudo-header (RFC 4443 §2.3, RFC 9293 §3.1), before the final
/// inversion. `protocol` is the IP protocol number.
pub(crate) fn checksum((from, to): (IpAddr, IpAddr), protocol: u8, body: &[u8]) -> u16 {
    let length = u32::try_from(body.len()).unwrap_or(u32::MAX);
    let words = |bytes: &[u8]| -> u32 {
        let pairs = bytes.chunks(2);
        let word = |pair: &[u8]| {
            let high = pair.first().copied().unwrap_or(0);
            u32::from(high) << 8 | u32::from(pair.get(1).copied().unwrap_or(0))
        };
        pairs.map(word).sum()
    };
    let address = |address: IpAddr| match address {
        IpAddr::V4(address) => words(&address.octets()),
        IpAddr::V6(address) => words(&address.octets()),
    };
    let mut sum = address(from) + address(to) + words(body);
    sum += length + u32::from(protocol);
    while sum > 0xffff {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    u16::try_from(sum).unwrap_or(u16::MAX)
}

/// The MAC and IP address that a frame claims.
pub(crate) fn parse_claim(frame: &[u8]) -> Option<AddressClaim> {
    let ether_type = frame.get(12..14)?;
    if ether_type == ARP.to_be_bytes() {
        let arp_header = frame.get(14..20)?;
        let mac = frame.get(22..28)?.try_into().ok()?;
        let address: [u8; 4] = frame.get(28..32)?.try_into().ok()?;
        return (arp_header == [0, 1, 8, 0, 6, 4]).then(|| (mac, IpAddr::from(address)));
    }
    // A hop limit of 255 proves that the sender is on-link (RFC 4861 §7.1.2).
    let is_advertisement =
        ether_type == IPV6.to_be_bytes() && frame.get(20..22)? == [ICMP, 255] && *frame.get(HEADERS)? == ADVERTISEMENT;
    if !is_advertisement {
        return None;
    }
    let address: [u8; 16] = frame.get(HEADERS + 8..HEADERS + 24)?.try_into().ok()?;
    let option = frame.get(HEADERS + 24..HEADERS + 32);
    let link_layer = option.filter(|option| option.starts_with(&[2, 1]));
    let mac = link_layer.map_or(frame.get(6..12)?, |link_layer| &link_layer[2..]);
    Some((mac.try_into().ok()?, IpAddr::from(address)))
}

/// A socket filter that passes only neighbour advertisements, so that RTP over IPv6 is not delivered to this process
/// twice.
pub(crate) fn ndp_filter() -> [SockFilter; 8] {
    // Classic BPF opcodes (bpf(4)): load half-word, load byte, jump if equal, return.
    let (ldh, ldb, jeq, ret) = (0x28, 0x30, 0x15, 0x06);
    let icmp_offset = u32::try_from(HEADERS).unwrap_or(u32::MAX);
    [
        SockFilter::new(ldh, 0, 0, 12),
        SockFilter::new(jeq, 0, 5, u32::from(IPV6)),
        SockFilter::new(ldb, 0, 0, 20),
        SockFilter::new(jeq, 0, 3, u32::from(ICMP)),
        SockFilter::new(ldb, 0, 0, icmp_offset),
        SockFilter::new(jeq, 0, 1, u32::from(ADVERTISEMENT)),
        SockFilter::new(ret, 0, 0, u32::MAX),
        SockFilter::new(ret, 0, 0, 0),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAC: Mac = [2, 0, 0, 0, 0, 7];

    #[test]
    fn gratuitous_arp_has_the_address_as_sender_and_target() {
        let address = Ipv4Addr::new(192, 0, 2, 10);
        for (frame, operation) in announcements(address.into(), MAC).iter().zip([1, 2]) {
            assert_eq!(parse_claim(frame), Some((MAC, address.into())));
            assert_eq!(frame[38..42], address.octets());
            assert_eq!(frame[20..22], [0, operation]);
        }
    }

    #[test]
    fn ipv6_address_is_advertised_to_all_nodes() {
        let address: Ipv6Addr = "2001:db8::a:10".parse().expect("an address");
        let frames = announcements(address.into(), MAC);
        let [frame] = frames.as_slice() else {
            panic!("{frames:?}");
        };
        assert_eq!(parse_claim(frame), Some((MAC, address.into())));
        assert_eq!((frame.len(), &frame[..6]), (86, &[0x33, 0x33, 0, 0, 0, 1][..]));
        let body = &frame[HEADERS..];
        let endpoints = (address.into(), ALL_NODES.into());
        assert_eq!(checksum(endpoints, ICMP, body), u16::MAX);
        let probe = probe_frame(address.into(), MAC);
        assert_eq!(probe[..6], [0x33, 0x33, 0xff, 0x0a, 0, 0x10]);
        assert_eq!(parse_claim(&probe), None, "a probe makes no claim");
        assert!(frame.len().max(probe.len()) <= FRAME_MAX);
    }

    #[test]
    fn invalid_frames_have_no_claim() {
        let mut frame = arp(Ipv4Addr::LOCALHOST, Ipv4Addr::LOCALHOST, MAC, 1);
        assert_eq!(parse_claim(&frame[..30]), None, "truncated");
        frame[17] = 6;
        assert_eq!(parse_claim(&frame), None, "not IPv4");
        let mut frame = announcements(Ipv6Addr::LOCALHOST.into(), MAC).remove(0);
        frame[21] = 64;
        assert_eq!(parse_claim(&frame), None, "off-link sender");
    }
}
