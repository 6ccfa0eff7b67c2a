//! The WebRTC transport of a browser leg (RFC 8834).
//!
//! Everything arrives on the RTP port and is demultiplexed by its first byte (RFC 7983): connectivity checks (`ice`),
//! the key exchange (`dtls`), and then SRTP and SRTCP, which are handled as for any other leg (see
//! [`srtp`](crate::srtp)).
//!
//! We answer connectivity checks but send none (ICE-lite, RFC 8445 §2.5), since every client can reach a service
//! address. The browser selects the candidate pair, and each of its checks carries the leg's credentials.
//!
//! Invariants: a sender without the leg's credentials gets no response at all, and nothing is sent to an address that
//! has not authenticated.

mod dtls;
mod ice;
#[cfg(test)]
mod tests;

use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use strowger_types::srtp::SrtpKeys;

use self::dtls::Handshake;
pub use self::dtls::fingerprint;
use self::ice::Ice;

/// Consent expires after this long without traffic (RFC 7675 §5.1). Browsers send a check every few seconds.
const CONSENT_TIMEOUT: Duration = Duration::from_secs(30);

/// Handshake attempts per leg; each costs the worker a millisecond. Normally there is one, with retries only after a
/// failure.
const HANDSHAKES_MAX: u8 = 5;

/// The ICE and DTLS parameters from the SDP (RFC 8839, RFC 8122).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebRtcParams {
    /// Our `ice-ufrag`.
    pub local_ufrag: String,
    /// Our `ice-pwd`.
    pub password: String,
    /// The browser's `ice-ufrag`.
    pub remote_ufrag: String,
    /// SHA-256 of the browser's certificate.
    pub fingerprint: [u8; 32],
    /// Keys that another node negotiated with this browser. Without them, a handshake is required.
    pub keys: Option<SrtpKeys>,
}

pub(crate) struct WebRtcTransport {
    fingerprint: [u8; 32],
    ice: Ice,
    handshake: Option<Box<Handshake>>,
    handshakes: u8,
    is_secured: bool,
    /// The latest authenticated check or packet.
    consent_at: Option<Instant>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum DemuxResult {
    /// Handled internally.
    Consumed,
    /// A successful connectivity check. True if it nominates this candidate pair.
    Checked(bool),
    /// The handshake has completed.
    Secured(SrtpKeys),
    /// SRTP or SRTCP.
    Media,
    /// From an unauthenticated sender.
    Refused,
}

impl WebRtcTransport {
    pub(crate) fn new(params: &WebRtcParams) -> Self {
        Self {
            fingerprint: params.fingerprint,
            ice: Ice::new(params),
            handshake: None,
            handshakes: 0,
            is_secured: params.keys.is_some(),
            consent_at: None,
        }
    }

    /// Applies renegotiated parameters. The keys survive an ICE restart as long as the certificate is unchanged (RFC
    /// 8842 §5.5). False if it has changed, which needs a new transport.
    pub(crate) fn renegotiate(&mut self, params: &WebRtcParams) -> bool {
        if self.fingerprint != params.fingerprint {
            return false;
        }
        self.ice.set_credentials(params);
        self.is_secured |= params.keys.is_some();
        true
    }

    /// True if media may be sent: the keys exist and consent is fresh.
    pub(crate) fn is_open(&self, now: Instant) -> bool {
        let idle = |at: Instant| now.saturating_duration_since(at);
        self.is_secured && self.consent_at.is_some_and(|at| idle(at) < CONSENT_TIMEOUT)
    }

    pub(crate) fn on_media_received(&mut self, now: Instant) {
        // Authenticated media also renews consent, so that audio resumes after a failover without waiting for the next
        // check.
        self.consent_at = Some(now);
    }

    /// Demultiplexes a datagram from the RTP port. Responses are sent immediately.
    pub(crate) fn receive(
        &mut self,
        datagram: &[u8],
        source: SocketAddr,
        now: Instant,
        socket: &UdpSocket,
    ) -> DemuxResult {
        match datagram.first().copied() {
            Some(0..=3) => self.handle_stun(datagram, source, now, socket),
            Some(20..=63) => self.handle_dtls(datagram, source, now, socket),
            // The browser may send media before its last handshake flight reaches us.
            Some(128..=191) if !self.is_secured => DemuxResult::Consumed,
            Some(128..=191) => DemuxResult::Media,
            _ => DemuxResult::Refused,
        }
    }

    /// Answers a connectivity check.
    fn handle_stun(&mut self, datagram: &[u8], source: SocketAddr, now: Instant, socket: &UdpSocket) -> DemuxResult {
        let Some(response) = self.ice.respond(datagram, source) else {
            return DemuxResult::Refused;
        };
        // The browser retransmits if the response is lost.
        let _ = socket.send_to(response.bytes(), source);
        self.consent_at = Some(now);
        DemuxResult::Checked(response.is_nominated)
    }

    /// Advances the handshake. Only ICE-verified addresses are served, so that an attacker cannot burn our CPU or
    /// reflect our certificate at a victim.
    fn handle_dtls(&mut self, datagram: &[u8], source: SocketAddr, now: Instant, socket: &UdpSocket) -> DemuxResult {
        if !self.ice.is_verified(source) {
            return DemuxResult::Refused;
        }
        // The handshake is taken out and put back only on success. A panic in the DTLS library thus discards it, and
        // `HANDSHAKES_MAX` limits the retries.
        let current = self.handshake.take().or_else(|| self.next_handshake(now));
        let Some(mut handshake) = current else {
            return DemuxResult::Refused;
        };
        let result = handshake.receive(datagram, now, &mut |bytes| {
            // A lost flight is retransmitted.
            let _ = socket.send_to(bytes, source);
        });
        match result {
            Ok(keys) => {
                self.handshake = Some(handshake);
                self.is_secured |= keys.is_some();
                keys.map_or(DemuxResult::Consumed, DemuxResult::Secured)
            }
            Err(reason) => {
                tracing::debug!(%source, %reason, "DTLS handshake failed");
                DemuxResult::Consumed
            }
        }
    }

    fn next_handshake(&mut self, now: Instant) -> Option<Box<Handshake>> {
        // Once keys exist, including those restored after a failover, a new handshake must not replace them.
        if self.is_secured || self.handshakes >= HANDSHAKES_MAX {
            return None;
        }
        self.handshakes += 1;
        Handshake::new(self.fingerprint, now).map(Box::new)
    }

    /// Drives DTLS retransmissions. Called every 50 ms.
    pub(crate) fn tick(&mut self, now: Instant, socket: &UdpSocket) {
        let (Some(handshake), Some(to)) = (&mut self.handshake, self.ice.latest_source()) else {
            return;
        };
        let result = handshake.tick(now, &mut |bytes| {
            let _ = socket.send_to(bytes, to);
        });
        if let Err(reason) = result {
            tracing::debug!(%to, %reason, "DTLS handshake stalled");
            self.handshake = None;
        }
    }
}
