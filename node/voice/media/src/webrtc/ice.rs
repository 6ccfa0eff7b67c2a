//! Answers a browser's connectivity checks (ICE-lite, RFC 8445; STUN, RFC 8489).

use std::net::SocketAddr;

use hmac::{Hmac, KeyInit, Mac};
use is::stun::StunMessage;
use sha1::Sha1;
use tracing::Dispatch;

use super::WebRtcParams;

/// Verified addresses kept per browser: one for each of its networks, on IPv4 and IPv6.
const PROVED_MAX: usize = 8;

/// Fits the longest response: header, IPv6 address, MESSAGE-INTEGRITY and FINGERPRINT.
const ANSWER_MAX: usize = 128;

pub(super) struct Ice {
    name: String,
    password: String,
    their_name: String,
    /// Sources of authenticated checks, most recent last.
    proved: Vec<SocketAddr>,
}

pub(super) struct BindingResponse {
    buffer: [u8; ANSWER_MAX],
    length: usize,
    /// The check nominates this pair (`USE-CANDIDATE`, RFC 8445 §7.3.1.5).
    pub(super) is_chosen: bool,
}

impl BindingResponse {
    pub(super) fn bytes(&self) -> &[u8] {
        self.buffer.get(..self.length).unwrap_or_default()
    }
}

impl Ice {
    pub(super) fn new(agreed: &WebRtcParams) -> Self {
        Self {
            name: agreed.name.clone(),
            password: agreed.password.clone(),
            their_name: agreed.their_name.clone(),
            proved: Vec::new(),
        }
    }

    /// Handles an ICE restart. Verified addresses stay valid until the browser selects a new pair (RFC 8445 §9).
    pub(super) fn set_credentials(&mut self, agreed: &WebRtcParams) {
        *self = Self { proved: std::mem::take(&mut self.proved), ..Self::new(agreed) };
    }

    /// True for an address that has sent an authenticated check.
    pub(super) fn is_verified(&self, source: SocketAddr) -> bool {
        self.proved.contains(&source)
    }

    /// The source of the latest authenticated check.
    pub(super) fn latest_source(&self) -> Option<SocketAddr> {
        self.proved.last().copied()
    }

    /// The response to an authenticated binding request. Anything else gets `None`, so that a scanner cannot detect the
    /// leg.
    pub(super) fn answer(&mut self, datagram: &[u8], source: SocketAddr) -> Option<BindingResponse> {
        // The library logs malformed messages, which would let an attacker flood the log.
        let read = || StunMessage::parse(datagram).ok();
        let check = tracing::dispatcher::with_default(&Dispatch::none(), read)?;
        let (own, theirs) = check.split_username()?;
        let is_known = own == self.name && theirs == self.their_name;
        let password = self.password.as_bytes();
        if !check.is_binding_request() || !is_known || !check.verify(password, hmac_sha1) {
            return None;
        }
        let mut buffer = [0; ANSWER_MAX];
        let answer = StunMessage::binding_reply(check.trans_id(), source);
        let length = answer.to_bytes(Some(password), &mut buffer, hmac_sha1).ok()?;
        self.proved.retain(|known| *known != source);
        if self.proved.len() >= PROVED_MAX {
            self.proved.remove(0);
        }
        self.proved.push(source);
        Some(BindingResponse { buffer, length, is_chosen: check.use_candidate() })
    }
}

/// HMAC-SHA1 for MESSAGE-INTEGRITY (RFC 8489 §14.5).
pub(super) fn hmac_sha1(key: &[u8], parts: &[&[u8]]) -> [u8; 20] {
    let mac = Hmac::<Sha1>::new_from_slice(key);
    let mut mac = mac.expect("HMAC takes a key of any length");
    parts.iter().for_each(|part| mac.update(part));
    mac.finalize().into_bytes().into()
}
