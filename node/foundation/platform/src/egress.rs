//! Helpers for outbound requests: internal address detection and signing secrets.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// The prefix of generated secrets, which are base64-encoded.
const MADE: &str = "whsec_";

/// Decodes a signing secret. `None` if it has the base64 prefix but is not valid base64.
pub fn signing_key(secret: &str) -> Option<Vec<u8>> {
    match secret.strip_prefix(MADE) {
        Some(made) => STANDARD.decode(made).ok(),
        None => Some(secret.as_bytes().to_vec()),
    }
}

/// Whether the address is loopback, link-local, private, or not unicast.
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
    // RFC 1918, and carrier-grade NAT (RFC 6598).
    let is_private = one.is_private() || (first == 100 && (64..128).contains(&second));
    one.is_loopback() || one.is_link_local() || is_private || !is_host
}

/// The IPv4 address embedded in a NAT64 (RFC 6052) or 6to4 (RFC 3056) address.
fn translated(one: Ipv6Addr) -> Option<Ipv4Addr> {
    let of = |high: u16, low: u16| Ipv4Addr::from((u32::from(high) << 16) | u32::from(low));
    match one.segments() {
        [0x64, 0xff9b, 0, 0, 0, 0, high, low] | [0x2002, high, low, ..] => Some(of(high, low)),
        _ => None,
    }
}
