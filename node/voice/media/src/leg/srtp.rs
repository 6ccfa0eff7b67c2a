//! SRTP for a leg. Relaying, mixing, recording and DTMF see only plain RTP.

use std::net::SocketAddr;
use std::time::Instant;

use strowger_types::srtp::Rollover;

use super::{Leg, RTCP_TYPES};
use crate::event::Event;
use crate::srtp::{SrtpSession, UnprotectError};
use crate::worker::LegEventSink;

impl Leg {
    /// Sets or clears the SRTP session. Stream state is kept for unchanged keys.
    pub(crate) fn set_srtp(&mut self, session: Option<Box<SrtpSession>>) {
        let previous = self.srtp.take();
        let Some(mut session) = session else {
            // The far end may continue its SRTP stream afterwards, which cannot be decrypted without the rollover
            // counter.
            self.saved_rollovers = previous.map_or_else(Vec::new, |previous| previous.inbound.rollovers());
            return;
        };
        session.inbound.restore_rollovers(std::mem::take(&mut self.saved_rollovers));
        let continues = previous.is_some_and(|previous| session.continue_from(*previous));
        if !continues {
            // The key may have been used before with unknown packet indices, so start a new SSRC.
            self.replace_stream();
        }
        self.srtp = Some(session);
    }

    pub(crate) fn restore_rollovers(&mut self, rollovers: Vec<Rollover>) {
        if let Some(srtp) = &mut self.srtp {
            srtp.inbound.restore_rollovers(rollovers);
        }
    }

    /// Decrypts a datagram in place; `None` on failure, or for ICE and DTLS. Without SRTP it passes through unchanged.
    pub(crate) fn unprotect_rtp<'a>(
        &mut self,
        bytes: &'a mut [u8],
        source: SocketAddr,
        now: Instant,
        sink: &mut LegEventSink,
    ) -> Option<&'a [u8]> {
        if !self.demux_webrtc(bytes, source, now, sink) {
            return None;
        }
        let Some(srtp) = &mut self.srtp else {
            return Some(bytes);
        };
        // Check the source first, so that foreign packets cost no decryption and cannot advance the replay window.
        if !self.latch.is_allowed_source(source) {
            self.stats.foreign_dropped += 1;
            sink.totals.foreign_dropped += 1;
            return None;
        }
        let is_rtcp = bytes.get(1).is_some_and(|kind| RTCP_TYPES.contains(kind));
        let result = if is_rtcp { srtp.inbound.unprotect_rtcp(bytes) } else { srtp.inbound.unprotect_rtp(bytes) };
        match result {
            Ok(length) => {
                if let Some(transport) = &mut self.webrtc {
                    transport.on_media_received(now);
                }
                bytes.get(..length)
            }
            Err(UnprotectError::Forged) => {
                self.stats.forged_dropped += 1;
                sink.totals.forged_dropped += 1;
                None
            }
            Err(UnprotectError::Replayed) => {
                self.stats.replay_dropped += 1;
                sink.totals.replay_dropped += 1;
                None
            }
        }
    }

    /// Encrypts an outbound packet. `None` if it must not be sent.
    pub(super) fn protect_rtp(&mut self, buffer: &mut [u8], length: usize) -> Option<usize> {
        match &mut self.srtp {
            Some(srtp) => srtp.outbound.protect_rtp(buffer, length),
            // A browser is never sent anything in the clear.
            None => self.webrtc.is_none().then_some(length),
        }
    }

    pub(super) fn protect_rtcp(&mut self, buffer: &mut [u8], length: usize) -> Option<usize> {
        match &mut self.srtp {
            Some(srtp) => srtp.outbound.protect_rtcp(buffer, length),
            None => self.webrtc.is_none().then_some(length),
        }
    }

    /// Emits an event when the inbound sequence number has wrapped.
    pub(super) fn report_rollover(&mut self, sink: &mut LegEventSink) {
        let pending = self.srtp.as_mut().and_then(|srtp| srtp.inbound.take_new_rollover());
        if let Some(rollover) = pending {
            let leg = self.key;
            sink.emit(Event::RolledOver { leg, rollover });
        }
    }
}
