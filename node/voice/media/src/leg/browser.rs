//! A leg whose far end is a browser: checks of the way and the handshake are taken out before anything else.
//! Its encrypted sound is then as that of any other phone.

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
            self.link = Some(Box::new(WebRtcTransport::new(agreed)));
            self.srtp = None;
        }
        if self.srtp.is_none()
            && let Some(keys) = agreed.keys
        {
            self.set_srtp(Some(Box::new(SrtpSession::new(keys))));
        }
    }

    /// True if the far end is a browser. It sends everything to the port of the sound.
    pub(crate) fn is_webrtc(&self) -> bool {
        self.link.is_some()
    }

    /// Takes a datagram of a browser. True if it is encrypted sound or a report, which is yet to be opened. All
    /// datagrams of other far ends are.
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

    /// False while a browser can be sent nothing: the keys are missing, or it is gone.
    pub(super) fn can_send(&self, now: Instant) -> bool {
        self.link.as_ref().is_none_or(|link| link.is_open(now))
    }

    /// Repeats what was lost of the handshake with a browser.
    pub(super) fn tick_dtls(&mut self, now: Instant) {
        if let Some(link) = &mut self.link {
            link.tick(now, &self.sockets.rtp);
        }
    }
}
