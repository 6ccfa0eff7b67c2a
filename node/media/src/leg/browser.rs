//! A leg whose far end is a browser: checks of the way and the handshake are taken out before anything else.
//! Its encrypted sound is then as that of any other phone.

use std::net::SocketAddr;
use std::time::Instant;

use super::Leg;
use crate::event::Event;
use crate::srtp::Protection;
use crate::webrtc::{BrowserMedia, Link, Taken};
use crate::worker::Sink;

impl Leg {
    /// Takes in what was agreed with a browser.
    pub(crate) fn connect_browser(&mut self, agreed: &BrowserMedia) {
        self.pin.follow_checks();
        let link = self.link.as_mut();
        if !link.is_some_and(|link| link.renew(agreed)) {
            self.link = Some(Box::new(Link::new(agreed)));
            self.srtp = None;
        }
        if self.srtp.is_none()
            && let Some(keys) = agreed.keys
        {
            self.protect(Some(Box::new(Protection::new(keys))));
        }
    }

    /// True if the far end is a browser. It sends everything to the port of the sound.
    pub(crate) fn has_browser(&self) -> bool {
        self.link.is_some()
    }

    /// Takes a datagram of a browser. True if it is encrypted sound or a report, which is yet to be opened. All
    /// datagrams of other far ends are.
    pub(super) fn is_sound(
        &mut self,
        bytes: &[u8],
        source: SocketAddr,
        now: Instant,
        sink: &mut Sink,
    ) -> bool {
        let Some(link) = &mut self.link else {
            return true;
        };
        match link.take(bytes, source, now, &self.sockets.rtp) {
            Taken::Sound => return true,
            Taken::Done => {}
            Taken::Checked(is_chosen) => self.pin.checked(source, is_chosen),
            Taken::Agreed(keys) => {
                self.protect(Some(Box::new(Protection::new(keys))));
                let leg = self.key;
                sink.emit(Event::Secured { leg, keys });
            }
            Taken::Refused => {
                self.figures.foreign_dropped += 1;
                sink.tally.foreign_dropped += 1;
            }
        }
        false
    }

    /// False while a browser can be sent nothing: the keys are missing, or it is gone.
    pub(super) fn may_send(&self, now: Instant) -> bool {
        self.link.as_ref().is_none_or(|link| link.is_open(now))
    }

    /// Repeats what was lost of the handshake with a browser.
    pub(super) fn tick_link(&mut self, now: Instant) {
        if let Some(link) = &mut self.link {
            link.tick(now, &self.sockets.rtp);
        }
    }
}
