//! The far end of a leg when it is a browser (WebRTC, RFC 8834).
//!
//! Everything arrives at the port of the sound, and the first byte says what it is (RFC 7983): checks of the
//! way (`ice`), the handshake that gives the keys (`dtls`), and then encrypted sound and reports. These are as
//! with any other phone that encrypts, see [`srtp`](crate::srtp).
//!
//! We answer checks and make none (ICE-lite, RFC 8445 §2.5), since a service address is reached by everybody.
//! So the browser chooses where its sound comes from, and proves with each check that it may.
//!
//! Invariants: who does not know the credentials of the leg gets no answer to anything; nothing is sent to
//! an address from which nobody has proved them.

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

/// A browser that has not been heard for so long gets nothing more (RFC 7675 §5.1). It checks the way every
/// few seconds.
const SILENT_MAX: Duration = Duration::from_secs(30);

/// Handshakes of a leg, each of which takes a millisecond of the thread. One is the rule, and another one
/// follows when the first has failed.
const HANDSHAKES_MAX: u8 = 5;

/// The agreement with a browser beside codecs (RFC 8839, RFC 8122).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebRtcParams {
    /// Our name in checks (`ice-ufrag`).
    pub name: String,
    /// Our password in checks (`ice-pwd`).
    pub password: String,
    /// The browser's name in checks.
    pub their_name: String,
    /// SHA-256 of the browser's certificate.
    pub fingerprint: [u8; 32],
    /// Keys that another node has agreed on with this browser. Without them a handshake gives some.
    pub keys: Option<SrtpKeys>,
}

pub(crate) struct WebRtcTransport {
    fingerprint: [u8; 32],
    ice: Ice,
    handshake: Option<Box<Handshake>>,
    handshakes: u8,
    is_secured: bool,
    /// When the browser has proved last that it is there.
    heard_at: Option<Instant>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum DemuxResult {
    /// It was for this module.
    Done,
    /// A check from a way that reaches us. True if the browser has chosen this way for its sound.
    Checked(bool),
    /// The handshake is over.
    Agreed(SrtpKeys),
    /// A packet of encrypted sound, or a report.
    Sound,
    /// It is from somebody who has proved nothing.
    Refused,
}

impl WebRtcTransport {
    pub(crate) fn new(agreed: &WebRtcParams) -> Self {
        Self {
            fingerprint: agreed.fingerprint,
            ice: Ice::new(agreed),
            handshake: None,
            handshakes: 0,
            is_secured: agreed.keys.is_some(),
            heard_at: None,
        }
    }

    /// Takes in what was agreed anew. The keys stay as long as the browser has the same certificate (RFC 8842
    /// §5.5): a change of the way alone does not end them. False if it has another one: then this link is over.
    pub(crate) fn renegotiate(&mut self, agreed: &WebRtcParams) -> bool {
        if self.fingerprint != agreed.fingerprint {
            return false;
        }
        self.ice.set_credentials(agreed);
        self.is_secured |= agreed.keys.is_some();
        true
    }

    /// True if sound can be sent.
    pub(crate) fn is_open(&self, now: Instant) -> bool {
        let silent = |at: Instant| now.saturating_duration_since(at);
        self.is_secured && self.heard_at.is_some_and(|at| silent(at) < SILENT_MAX)
    }

    pub(crate) fn on_media_received(&mut self, now: Instant) {
        self.heard_at = Some(now);
    }

    /// Takes a datagram that came to the port of the sound. Answers go out at once.
    pub(crate) fn receive(
        &mut self,
        datagram: &[u8],
        source: SocketAddr,
        now: Instant,
        socket: &UdpSocket,
    ) -> DemuxResult {
        match datagram.first().copied() {
            Some(0..=3) => self.check(datagram, source, now, socket),
            Some(20..=63) => self.shake(datagram, source, now, socket),
            // The browser may speak before we have its last message of the handshake.
            Some(128..=191) if !self.is_secured => DemuxResult::Done,
            Some(128..=191) => DemuxResult::Sound,
            _ => DemuxResult::Refused,
        }
    }

    /// Answers a check of the way.
    fn check(&mut self, datagram: &[u8], source: SocketAddr, now: Instant, socket: &UdpSocket) -> DemuxResult {
        let Some(answer) = self.ice.answer(datagram, source) else {
            return DemuxResult::Refused;
        };
        // The browser asks again if the answer is lost.
        let _ = socket.send_to(answer.bytes(), source);
        self.heard_at = Some(now);
        DemuxResult::Checked(answer.is_chosen)
    }

    /// Goes on with the handshake. Only from an address that was proved does it begin, so that nobody makes us
    /// calculate, or send our certificate to a victim.
    fn shake(&mut self, datagram: &[u8], source: SocketAddr, now: Instant, socket: &UdpSocket) -> DemuxResult {
        if !self.ice.is_verified(source) {
            return DemuxResult::Refused;
        }
        // It is put back when it has gone on: after a panic in there, this leg begins at most a few others.
        let present = self.handshake.take().or_else(|| self.next_handshake(now));
        let Some(mut handshake) = present else {
            return DemuxResult::Refused;
        };
        let agreed = handshake.receive(datagram, now, &mut |bytes| {
            // It is repeated if it is lost.
            let _ = socket.send_to(bytes, source);
        });
        match agreed {
            Ok(keys) => {
                self.handshake = Some(handshake);
                self.is_secured |= keys.is_some();
                keys.map_or(DemuxResult::Done, DemuxResult::Agreed)
            }
            Err(why) => {
                tracing::debug!(%source, %why, "DTLS handshake failed");
                DemuxResult::Done
            }
        }
    }

    fn next_handshake(&mut self, now: Instant) -> Option<Box<Handshake>> {
        if self.is_secured || self.handshakes >= HANDSHAKES_MAX {
            return None;
        }
        self.handshakes += 1;
        Handshake::new(self.fingerprint, now).map(Box::new)
    }

    /// Repeats what was lost of the handshake. Called every 50 ms.
    pub(crate) fn tick(&mut self, now: Instant, socket: &UdpSocket) {
        let (Some(handshake), Some(to)) = (&mut self.handshake, self.ice.latest_source()) else {
            return;
        };
        let gone_on = handshake.tick(now, &mut |bytes| {
            let _ = socket.send_to(bytes, to);
        });
        if let Err(why) = gone_on {
            tracing::debug!(%to, %why, "DTLS handshake stalled");
            self.handshake = None;
        }
    }
}
