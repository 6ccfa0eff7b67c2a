//! Helpers for outbound requests: internal address detection and signing secrets.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// The prefix of generated secrets, which are base64-encoded.
const BASE64_SECRET_PREFIX: &str = "whsec_";

/// Decodes a signing secret. `None` if it has the base64 prefix but is not valid base64.
pub fn signing_key(secret: &str) -> Option<Vec<u8>> {
    match secret.strip_prefix(BASE64_SECRET_PREFIX) {
        Some(encoded) => STANDARD.decode(encoded).ok(),
        None => Some(secret.as_bytes().to_vec()),
    }
}

/// Whether the address is loopback, link-local, private, or not unicast.
pub fn is_internal(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(addr) => is_internal_v4(addr),
        IpAddr::V6(addr) => {
            let is_unicast = !addr.is_multicast() && !addr.is_unspecified();
            let is_local = addr.is_loopback() || addr.is_unicast_link_local() || addr.is_unique_local();
            is_local || !is_unicast || embedded_v4(addr).is_some_and(is_internal_v4)
        }
    }
}

fn is_internal_v4(addr: Ipv4Addr) -> bool {
    let [first, second, ..] = addr.octets();
    let is_unicast = !addr.is_multicast() && !addr.is_broadcast() && first != 0;
    // RFC 1918, and carrier-grade NAT (RFC 6598).
    let is_private = addr.is_private() || (first == 100 && (64..128).contains(&second));
    addr.is_loopback() || addr.is_link_local() || is_private || !is_unicast
}

/// The IPv4 address embedded in a NAT64 (RFC 6052) or 6to4 (RFC 3056) address.
fn embedded_v4(addr: Ipv6Addr) -> Option<Ipv4Addr> {
    let join = |high: u16, low: u16| Ipv4Addr::from((u32::from(high) << 16) | u32::from(low));
    match addr.segments() {
        [0x64, 0xff9b, 0, 0, 0, 0, high, low] | [0x2002, high, low, ..] => Some(join(high, low)),
        _ => None,
    }
}
