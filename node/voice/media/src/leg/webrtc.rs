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
    pub(crate) fn connect_webrtc(&mut self, params: &WebRtcParams) {
        self.latch.enable_ice();
        let transport = self.webrtc.as_mut();
        if !transport.is_some_and(|transport| transport.renegotiate(params)) {
            // A new certificate needs a new DTLS handshake, so the old SRTP keys no longer apply.
            self.webrtc = Some(Box::new(WebRtcTransport::new(params)));
            self.srtp = None;
        }
        if self.srtp.is_none()
            && let Some(keys) = params.keys
        {
            self.set_srtp(Some(Box::new(SrtpSession::new(keys))));
        }
    }

    /// True if the far end is a browser, which multiplexes everything on the RTP port.
    pub(crate) fn is_webrtc(&self) -> bool {
        self.webrtc.is_some()
    }

    /// Demultiplexes a datagram. True for SRTP or SRTCP that still needs decrypting, and always for a non-WebRTC leg.
    pub(super) fn demux_webrtc(
        &mut self,
        bytes: &[u8],
        source: SocketAddr,
        now: Instant,
        sink: &mut LegEventSink,
    ) -> bool {
        let Some(transport) = &mut self.webrtc else {
            return true;
        };
        match transport.receive(bytes, source, now, &self.sockets.rtp) {
            DemuxResult::Media => return true,
            DemuxResult::Consumed => {}
            DemuxResult::Checked(is_nominated) => self.latch.on_ice_check(source, is_nominated),
            DemuxResult::Secured(keys) => {
                self.set_srtp(Some(Box::new(SrtpSession::new(keys))));
                let leg = self.key;
                sink.emit(Event::Secured { leg, keys });
            }
            DemuxResult::Refused => {
                self.stats.foreign_dropped += 1;
                sink.totals.foreign_dropped += 1;
            }
        }
        false
    }

    /// False while a browser has no keys yet or its consent has expired.
    pub(super) fn can_send(&self, now: Instant) -> bool {
        self.webrtc.as_ref().is_none_or(|transport| transport.is_open(now))
    }

    /// Drives DTLS retransmissions.
    pub(super) fn tick_dtls(&mut self, now: Instant) {
        if let Some(transport) = &mut self.webrtc {
            transport.tick(now, &self.sockets.rtp);
        }
    }
}
