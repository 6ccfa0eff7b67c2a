//! Encrypted packets of a leg (SRTP). Behind this all is as with any other leg: relay, mixes, recordings and
//! keys know plain sound only.

use std::net::SocketAddr;
use std::time::Instant;

use strowger_types::srtp::Rollover;

use super::{Leg, RTCP_TYPES, new_stream};
use crate::event::Event;
use crate::srtp::{Protection, Unopened};
use crate::worker::Sink;

impl Leg {
    /// Encrypts from now on with these keys, or not at all. What has passed with the same ones is still known.
    pub(crate) fn protect(&mut self, protection: Option<Box<Protection>>) {
        let before = self.srtp.take();
        let Some(mut protection) = protection else {
            self.counted = before.map_or_else(Vec::new, |before| before.inbound.rollovers());
            return;
        };
        protection.inbound.recall(std::mem::take(&mut self.counted));
        let goes_on = before.is_some_and(|before| protection.follow(*before));
        if !goes_on {
            // Nobody knows what was sent with this key before, if it is not new.
            self.outgoing = new_stream();
        }
        self.srtp = Some(protection);
    }

    /// How far the streams of the far end had counted before the leg came here.
    pub(crate) fn recall(&mut self, rollovers: Vec<Rollover>) {
        if let Some(srtp) = &mut self.srtp {
            srtp.inbound.recall(rollovers);
        }
    }

    /// Opens a datagram in place. `None` if that is not possible, or if it was no sound; without encryption it is
    /// passed on as it is.
    pub(crate) fn open<'a>(
        &mut self,
        bytes: &'a mut [u8],
        source: SocketAddr,
        now: Instant,
        sink: &mut Sink,
    ) -> Option<&'a [u8]> {
        if !self.is_sound(bytes, source, now, sink) {
            return None;
        }
        let Some(srtp) = &mut self.srtp else {
            return Some(bytes);
        };
        if !self.pin.may_be_phone(source) {
            self.figures.foreign_dropped += 1;
            sink.tally.foreign_dropped += 1;
            return None;
        }
        let is_report = bytes.get(1).is_some_and(|kind| RTCP_TYPES.contains(kind));
        let opened = if is_report {
            srtp.inbound.open_report(bytes)
        } else {
            srtp.inbound.open(bytes)
        };
        match opened {
            Ok(length) => {
                if let Some(link) = &mut self.link {
                    link.is_heard(now);
                }
                bytes.get(..length)
            }
            Err(Unopened::Forged) => {
                self.figures.forged_dropped += 1;
                sink.tally.forged_dropped += 1;
                None
            }
            Err(Unopened::Repeated) => {
                self.figures.repeated_dropped += 1;
                sink.tally.repeated_dropped += 1;
                None
            }
        }
    }

    /// Encrypts a packet that is about to be sent. `None` if it must not be.
    pub(super) fn seal(&mut self, buffer: &mut [u8], length: usize) -> Option<usize> {
        match &mut self.srtp {
            Some(srtp) => srtp.outbound.seal(buffer, length),
            // A browser is never sent anything in the clear.
            None => self.link.is_none().then_some(length),
        }
    }

    /// The same for a report.
    pub(super) fn seal_report(&mut self, buffer: &mut [u8], length: usize) -> Option<usize> {
        match &mut self.srtp {
            Some(srtp) => srtp.outbound.seal_report(buffer, length),
            None => self.link.is_none().then_some(length),
        }
    }

    /// Reports that the sequence numbers of the far end have begun anew.
    pub(super) fn tell_rollover(&mut self, sink: &mut Sink) {
        let news = self.srtp.as_mut().and_then(|srtp| srtp.inbound.news());
        if let Some(rollover) = news {
            let leg = self.key;
            sink.emit(Event::RolledOver { leg, rollover });
        }
    }
}
