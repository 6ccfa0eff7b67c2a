//! Hosts that the exchange calls by itself: which addresses belong to the inside, and secrets for signing.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// The beginning of secrets that are written in base64, as programs make them.
const MADE: &str = "whsec_";

/// The bytes of a secret. `None` if it claims to be written in base64, but is not.
pub fn signing_key(secret: &str) -> Option<Vec<u8>> {
    match secret.strip_prefix(MADE) {
        Some(made) => STANDARD.decode(made).ok(),
        None => Some(secret.as_bytes().to_vec()),
    }
}

/// True for addresses of the machine itself, of its link and of private networks, and for those that are
/// no host's.
pub fn is_internal(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(one) => is_inside_v4(one),
        IpAddr::V6(one) => {
            let is_host = !one.is_multicast() && !one.is_unspecified();
            let is_near = one.is_loopback() || one.is_unicast_link_local() || one.is_unique_local();
            is_near || !is_host || translated(one).is_some_and(is_inside_v4)
        }
    }
}

fn is_inside_v4(one: Ipv4Addr) -> bool {
    let [first, second, ..] = one.octets();
    let is_host = !one.is_multicast() && !one.is_broadcast() && first != 0;
    // RFC 1918, and RFC 6598 for the customers of a carrier.
    let is_private = one.is_private() || (first == 100 && (64..128).contains(&second));
    one.is_loopback() || one.is_link_local() || is_private || !is_host
}

/// The IPv4 address to which a router passes on what is sent to this one: NAT64 (RFC 6052) and 6to4
/// (RFC 3056).
fn translated(one: Ipv6Addr) -> Option<Ipv4Addr> {
    let of = |high: u16, low: u16| Ipv4Addr::from((u32::from(high) << 16) | u32::from(low));
    match one.segments() {
        [0x64, 0xff9b, 0, 0, 0, 0, high, low] | [0x2002, high, low, ..] => Some(of(high, low)),
        _ => None,
    }
}
