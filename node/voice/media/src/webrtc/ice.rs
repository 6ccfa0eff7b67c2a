//! Answers a browser's connectivity checks (ICE-lite, RFC 8445; STUN, RFC 8489).

use std::net::SocketAddr;

use hmac::{Hmac, KeyInit, Mac};
use is::stun::StunMessage;
use sha1::Sha1;
use tracing::Dispatch;

use super::WebRtcParams;

/// Verified addresses kept per browser: one for each of its networks, on IPv4 and IPv6.
const VERIFIED_MAX: usize = 8;

/// Fits the longest response: header, IPv6 address, MESSAGE-INTEGRITY and FINGERPRINT.
const RESPONSE_BYTES_MAX: usize = 128;

pub(super) struct Ice {
    local_ufrag: String,
    password: String,
    remote_ufrag: String,
    /// Sources of authenticated checks, most recent last.
    verified: Vec<SocketAddr>,
}

pub(super) struct BindingResponse {
    buffer: [u8; RESPONSE_BYTES_MAX],
    length: usize,
    /// The check nominates this pair (`USE-CANDIDATE`, RFC 8445 §7.3.1.5).
    pub(super) is_nominated: bool,
}

impl BindingResponse {
    pub(super) fn bytes(&self) -> &[u8] {
        self.buffer.get(..self.length).unwrap_or_default()
    }
}

impl Ice {
    pub(super) fn new(params: &WebRtcParams) -> Self {
        Self {
            local_ufrag: params.local_ufrag.clone(),
            password: params.password.clone(),
            remote_ufrag: params.remote_ufrag.clone(),
            verified: Vec::new(),
        }
    }

    /// Handles an ICE restart. Verified addresses stay valid until the browser selects a new pair (RFC 8445 §9).
    pub(super) fn set_credentials(&mut self, params: &WebRtcParams) {
        *self = Self { verified: std::mem::take(&mut self.verified), ..Self::new(params) };
    }

    /// True for an address that has sent an authenticated check.
    pub(super) fn is_verified(&self, source: SocketAddr) -> bool {
        self.verified.contains(&source)
    }

    /// The source of the latest authenticated check.
    pub(super) fn latest_source(&self) -> Option<SocketAddr> {
        self.verified.last().copied()
    }

    /// The response to an authenticated binding request. Anything else gets `None`, so that a scanner cannot detect the
    /// leg.
    pub(super) fn respond(&mut self, datagram: &[u8], source: SocketAddr) -> Option<BindingResponse> {
        // The library logs malformed messages, which would let an attacker flood the log.
        let parse = || StunMessage::parse(datagram).ok();
        let check = tracing::dispatcher::with_default(&Dispatch::none(), parse)?;
        let (local, remote) = check.split_username()?;
        let ufrags_match = local == self.local_ufrag && remote == self.remote_ufrag;
        let password = self.password.as_bytes();
        if !check.is_binding_request() || !ufrags_match || !check.verify(password, hmac_sha1) {
            return None;
        }
        let mut buffer = [0; RESPONSE_BYTES_MAX];
        let response = StunMessage::binding_reply(check.trans_id(), source);
        let length = response.to_bytes(Some(password), &mut buffer, hmac_sha1).ok()?;
        self.verified.retain(|address| *address != source);
        if self.verified.len() >= VERIFIED_MAX {
            self.verified.remove(0);
        }
        self.verified.push(source);
        Some(BindingResponse { buffer, length, is_nominated: check.use_candidate() })
    }
}

/// HMAC-SHA1 for MESSAGE-INTEGRITY (RFC 8489 §14.5).
pub(super) fn hmac_sha1(key: &[u8], parts: &[&[u8]]) -> [u8; 20] {
    let mac = Hmac::<Sha1>::new_from_slice(key);
    let mut mac = mac.expect("HMAC takes a key of any length");
    parts.iter().for_each(|part| mac.update(part));
    mac.finalize().into_bytes().into()
}
