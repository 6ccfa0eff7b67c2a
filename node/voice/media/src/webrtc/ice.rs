//! Answers the checks with which a browser finds the way to us (ICE-lite, RFC 8445; STUN, RFC 8489).

use std::net::SocketAddr;

use hmac::{Hmac, KeyInit, Mac};
use is::stun::StunMessage;
use sha1::Sha1;
use tracing::Dispatch;

use super::WebRtcParams;

/// Addresses of a browser that are known at once: one for each of its networks, with IPv4 and IPv6.
const PROVED_MAX: usize = 8;

/// Longest answer: its head, an address of IPv6, two codes.
const ANSWER_MAX: usize = 128;

pub(super) struct Ice {
    name: String,
    password: String,
    their_name: String,
    /// Where checks came from that had the right password, the latest one last.
    proved: Vec<SocketAddr>,
}

pub(super) struct BindingResponse {
    buffer: [u8; ANSWER_MAX],
    length: usize,
    /// The browser has chosen this way for its sound (`USE-CANDIDATE`, RFC 8445 §7.3.1.5).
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

    /// Takes other credentials. The addresses that were proved stay until the browser has found another way
    /// (RFC 8445 §9).
    pub(super) fn set_credentials(&mut self, agreed: &WebRtcParams) {
        *self = Self { proved: std::mem::take(&mut self.proved), ..Self::new(agreed) };
    }

    /// True for an address from which the browser has proved that it knows the credentials.
    pub(super) fn is_verified(&self, source: SocketAddr) -> bool {
        self.proved.contains(&source)
    }

    /// Where the latest check with the right password came from.
    pub(super) fn latest_source(&self) -> Option<SocketAddr> {
        self.proved.last().copied()
    }

    /// The answer to a check. `None` for anything else, and without the right credentials: nobody learns from
    /// us that there is a leg here.
    pub(super) fn answer(&mut self, datagram: &[u8], source: SocketAddr) -> Option<BindingResponse> {
        // The library writes about odd messages to the log, which strangers could fill.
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

/// HMAC-SHA1, which proves the password (RFC 8489 §14.5).
pub(super) fn hmac_sha1(key: &[u8], parts: &[&[u8]]) -> [u8; 20] {
    let mac = Hmac::<Sha1>::new_from_slice(key);
    let mut mac = mac.expect("HMAC takes a key of any length");
    parts.iter().for_each(|part| mac.update(part));
    mac.finalize().into_bytes().into()
}
