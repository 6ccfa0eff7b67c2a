//! Return routability check for guest callers. Over UDP the source address can be spoofed, and a few spoofed calls per
//! second would exhaust the shared guest rate limit.
//!
//! The check applies only once that limit is exhausted: the caller is redirected (302) to the same number with an
//! unguessable proof appended. The proof is a keyed hash, so the first call leaves no state, and a spoofer never
//! receives it. Most phones and PBXs follow the redirect automatically, and then use a separate rate limit.

use std::net::IpAddr;

use smart_default::SmartDefault;
use strowger_dialplan::numbering::{self, Subscriber};
use strowger_model::time::TimeMs;
use strowger_platform::alarms::wall;
use strowger_sip::endpoint::IncomingInvite;
use strowger_sip::message::{HeaderName, Response, Uri};
use strowger_sip::transport::{Flow, Protocol};

use crate::Shared;

/// The user parameter (RFC 3261 §19.1.6) that carries the proof.
const PARAMETER: &str = "proof=";
/// A proof is valid for at least this long, and at most twice as long.
const VALID_MS: u64 = 60_000;
/// The length of a proof in hex digits, 4 bits each.
const PROOF_HEX_DIGITS: usize = 16;

/// Issues and verifies proofs. They are valid only on the issuing node, until it restarts.
#[derive(SmartDefault)]
pub struct RoutabilityKey {
    #[default(rand::random())]
    key: [u8; 32],
}

impl RoutabilityKey {
    fn proof(&self, source: IpAddr, number: &str, period: u64) -> String {
        let input = format!("{} {period} {number}", source.to_canonical());
        let hash = blake3::keyed_hash(&self.key, input.as_bytes());
        hash.to_hex().chars().take(PROOF_HEX_DIGITS).collect()
    }

    /// Whether `uri` carries the proof that was issued to `source`.
    fn verify(&self, source: IpAddr, uri: &Uri, now: TimeMs) -> bool {
        let mut parts = uri.user.as_deref().unwrap_or_default().split(';');
        let presented = parts.find_map(|part| part.strip_prefix(PARAMETER));
        let Some((presented, number)) = presented.zip(Subscriber::from_uri(uri)) else {
            return false;
        };
        let period = now.0 / VALID_MS;
        let mut periods = [period, period.saturating_sub(1)].into_iter();
        // Hashes are compared in constant time.
        let presented_hash = blake3::hash(presented.as_bytes());
        periods.any(|period| {
            let proof = self.proof(source, &number.text, period);
            blake3::hash(proof.as_bytes()) == presented_hash
        })
    }

    /// `uri` with the proof for `source` appended to its number. `None` if it has no number.
    fn with_proof(&self, source: IpAddr, uri: &Uri, now: TimeMs) -> Option<Uri> {
        let number = Subscriber::from_uri(uri).filter(|subscriber| numbering::is_number(&subscriber.text))?;
        let proof = self.proof(source, &number.text, now.0 / VALID_MS);
        let user = uri.user.as_deref().filter(|_| uri.is_sip())?;
        // Drop any earlier proof, which may have expired.
        let parts = user.split(';').filter(|part| !part.starts_with(PARAMETER));
        let parts: Vec<&str> = parts.collect();
        Some(Uri {
            user: Some(format!("{};{PARAMETER}{proof}", parts.join(";"))),
            headers: String::new(),
            ..uri.clone()
        })
    }
}

/// Whether the source address of a call to `uri` is verified.
pub(crate) fn is_verified(shared: &Shared, flow: &Flow, uri: &Uri) -> bool {
    flow.protocol != Protocol::Udp || shared.routability_key.verify(flow.remote.ip(), uri, wall())
}

/// The 302 that requests a proof. `None` if the caller has given one or cannot, or if the response would be larger than
/// the INVITE, which would allow amplification.
pub(crate) fn challenge(shared: &Shared, invite: &IncomingInvite) -> Option<Response> {
    let (flow, uri) = (invite.flow(), &invite.request().uri);
    if is_verified(shared, &flow, uri) {
        return None;
    }
    let redirect = shared.routability_key.with_proof(flow.remote.ip(), uri, wall())?;
    let response = invite.response(302);
    let response = response.with_header(HeaderName::Contact, format!("<{redirect}>"));
    (response.to_bytes().len() <= invite.raw().len()).then_some(response)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn host(last: u8) -> IpAddr {
        IpAddr::from([192, 0, 2, last])
    }

    fn uri(text: &str) -> Uri {
        Uri::parse(text).expect(text)
    }

    #[test]
    fn proof_is_bound_to_source_number_and_time() {
        let (key, now) = (RoutabilityKey::default(), TimeMs(1_000_000_000_000));
        let dialled = uri("sip:4000@192.0.2.1:5060;transport=udp");
        assert!(!key.verify(host(9), &dialled, now));
        let redirect = key.with_proof(host(9), &dialled, now).expect("a number");
        assert_eq!(Subscriber::from_uri(&redirect).expect("a number").text, "4000");
        assert_eq!((&redirect.host, &redirect.params), (&dialled.host, &dialled.params));
        let text = redirect.to_string();
        let is_valid = |from, text: &str, after_ms| key.verify(host(from), &uri(text), now.plus(after_ms));
        assert!(is_valid(9, &text, 0) && is_valid(9, &text, VALID_MS));
        assert!(!is_valid(9, &text, 2 * VALID_MS), "too old");
        assert!(!is_valid(8, &text, 0), "another host");
        assert!(!is_valid(9, &text.replace("4000", "4001"), 0));
        let other = RoutabilityKey::default();
        assert!(!other.verify(host(9), &redirect, now), "another node");
        let later = now.plus(2 * VALID_MS);
        let renewed = key.with_proof(host(9), &redirect, later).expect("a number");
        assert!(key.verify(host(9), &renewed, later));
        assert_eq!(renewed.to_string().matches(PARAMETER).count(), 1);
    }

    #[test]
    fn non_numeric_and_tel_uris_get_no_proof() {
        let key = RoutabilityKey::default();
        for text in ["sip:reception@192.0.2.1", "sip:192.0.2.1", "tel:4000"] {
            let redirect = key.with_proof(host(9), &uri(text), TimeMs(0));
            assert_eq!(redirect, None, "{text}");
        }
    }
}
