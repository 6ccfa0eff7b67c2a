//! WebRTC legs: ICE checks and the DTLS handshake are demultiplexed first. The remaining SRTP is handled like any other
//! leg's.

use std::net::SocketAddr;
use std::time::Instant;

use super::Leg;
use crate::event::Event;
use crate::srtp::SrtpSession;
use crate::webrtc::{DemuxResult, WebRtcParams, WebRtcTransport};
use crate::worker::LegEventSink;

impl Leg {
    pub(crate) fn connect_webrtc(&mut self, agreed: &WebRtcParams) {
        self.pin.enable_ice();
        let link = self.link.as_mut();
        if !link.is_some_and(|link| link.renegotiate(agreed)) {
            // A new certificate needs a new DTLS handshake, so the old SRTP keys no longer apply.
            self.link = Some(Box::new(WebRtcTransport::new(agreed)));
            self.srtp = None;
        }
        if self.srtp.is_none()
            && let Some(keys) = agreed.keys
        {
            self.set_srtp(Some(Box::new(SrtpSession::new(keys))));
        }
    }

    /// True if the far end is a browser, which multiplexes everything on the RTP port.
    pub(crate) fn is_webrtc(&self) -> bool {
        self.link.is_some()
    }

    /// Demultiplexes a datagram. True for SRTP or SRTCP that still needs decrypting, and always for a non-WebRTC leg.
    pub(super) fn demux_webrtc(
        &mut self,
        bytes: &[u8],
        source: SocketAddr,
        now: Instant,
        sink: &mut LegEventSink,
    ) -> bool {
        let Some(link) = &mut self.link else {
            return true;
        };
        match link.receive(bytes, source, now, &self.sockets.rtp) {
            DemuxResult::Sound => return true,
            DemuxResult::Done => {}
            DemuxResult::Checked(is_chosen) => self.pin.on_ice_check(source, is_chosen),
            DemuxResult::Agreed(keys) => {
                self.set_srtp(Some(Box::new(SrtpSession::new(keys))));
                let leg = self.key;
                sink.emit(Event::Secured { leg, keys });
            }
            DemuxResult::Refused => {
                self.figures.foreign_dropped += 1;
                sink.tally.foreign_dropped += 1;
            }
        }
        false
    }

    /// False while a browser has no keys yet or its consent has expired.
    pub(super) fn can_send(&self, now: Instant) -> bool {
        self.link.as_ref().is_none_or(|link| link.is_open(now))
    }

    /// Drives DTLS retransmissions.
    pub(super) fn tick_dtls(&mut self, now: Instant) {
        if let Some(link) = &mut self.link {
            link.tick(now, &self.sockets.rtp);
        }
    }
}
