//! Delivers a leg's packets to its consumers: recordings, mixes, a voice bot and the bridged leg.
//!
//! Consumers differ in how long they can wait for a late packet, so each has its own reorder buffer. Packets that are
//! relayed without transcoding are never buffered.

use std::time::{Duration, Instant};

use super::{Leg, LegSettings};
use crate::jitter::JitterBuffer;
use crate::limits;
use crate::received_packet::{Arrival, ReceivedPacket};
use crate::reorder::ReorderVerdict;
use crate::socket::SendBatch;
use crate::track::Track;
use crate::worker::LegEventSink;

impl Leg {
    /// Makes this leg a mix source, keeping an existing buffer for the same ring.
    pub(crate) fn attach_jitter_buffer(&mut self, mut jitter: Box<JitterBuffer>, now: Instant) {
        let existing = self.jitter.as_ref();
        if !existing.is_some_and(|existing| existing.writer.shares_ring_with(&jitter.writer)) {
            // Audio that is still in flight may have been spoken while masked.
            jitter.discard_before = Some(now);
            self.jitter = Some(jitter);
        }
    }

    /// Makes this leg a source of a recording, unless it is one already.
    pub(crate) fn attach_track(&mut self, mut track: Track, now: Instant) {
        if !self.tracks.iter().any(|existing| existing.writer.shares_ring_with(&track.writer)) {
            track.start(now);
            self.tracks.push(track);
        }
    }

    /// Passes the packet just received to recordings, mixes and the bot, none of which gets DTMF. `age` is the time it
    /// spent in the socket queue, which must not count as network delay.
    pub(crate) fn feed_consumers(&mut self, received: &ReceivedPacket<'_>, age: Duration, now: Instant) {
        if self.tracks.is_empty() && self.jitter.is_none() && self.stream.is_none() {
            return;
        }
        let arrival = self.arrival(age, now);
        // Audio that is too old for mixes and the bot is still recorded, since a recording has no playout deadline.
        let is_live = !received.is_stale(age);
        let mut mixer = self.jitter.as_deref_mut().filter(|_| is_live);
        if let Some(mixer) = &mut mixer {
            mixer.receive(received, arrival);
        }
        for track in &mut self.tracks {
            track.receive(received, arrival, mixer.as_deref());
        }
        if let Some(stream) = self.stream.as_mut().filter(|_| is_live) {
            let recovered = received.fec_packet().filter(|_| arrival.step > 1);
            for packet in recovered.iter().chain([received]) {
                stream.receive(packet, now);
            }
        }
    }

    /// Relays the packet just received, in sequence if it is transcoded.
    pub(crate) fn relay_to(
        &mut self,
        to: &mut Self,
        received: &ReceivedPacket<'_>,
        now: Instant,
        settings: &LegSettings,
        batch: &mut SendBatch,
        sink: &mut LegEventSink,
    ) {
        let codec = match received {
            ReceivedPacket::Audio(codec, _) => Some(*codec),
            _ => self.media.map(|media| media.codec),
        };
        let transcodes = codec.zip(to.media).is_some_and(|(codec, media)| !codec.is_relay_compatible(media.codec));
        // Only a transcoder needs packets in order, because decoders carry state. Packets that are already held must
        // not be overtaken.
        let verdict = if transcodes || self.reorder.len() > 0 {
            self.reorder.push(received, self.arrival(Duration::ZERO, now))
        } else {
            ReorderVerdict::InOrder
        };
        let is_event = matches!(received, ReceivedPacket::Event(..));
        match verdict {
            ReorderVerdict::Held => self.release_to(to, now, settings, batch, sink),
            // A late or repeated telephone event is still relayed: it needs no decoder, and may carry the end of a
            // digit.
            ReorderVerdict::Late | ReorderVerdict::Duplicate if !is_event => self.stale_dropped += 1,
            ReorderVerdict::InOrder | ReorderVerdict::Late | ReorderVerdict::Duplicate => {
                to.send((self, self.continuity.stream_id()), received, now, settings, batch, sink);
            }
        }
    }

    /// Relays the held packets that are in order or have timed out.
    pub(crate) fn release_to(
        &mut self,
        to: &mut Self,
        now: Instant,
        settings: &LegSettings,
        batch: &mut SendBatch,
        sink: &mut LegEventSink,
    ) {
        while let Some(held) = self.reorder.pop_due(now) {
            // Flush first: the batch may have no room for held and FEC-recovered packets.
            to.flush(batch, sink);
            for received in held.packets() {
                to.send((self, held.arrival.stream), &received, now, settings, batch, sink);
            }
            to.flush(batch, sink);
        }
    }

    pub(crate) fn release_to_mixes(&mut self, now: Instant) {
        if let Some(jitter) = &mut self.jitter {
            jitter.release(now);
        }
    }

    /// The next time at which a mix or the relay declares a missing packet lost.
    pub(crate) fn reorder_deadline(&self) -> Option<Instant> {
        let mixes = self.jitter.as_ref().and_then(|jitter| jitter.deadline());
        mixes.into_iter().chain(self.reorder.deadline()).min()
    }

    /// Ends the relay from this leg. Held packets must not reach its next peer.
    pub(crate) fn end_relay(&mut self) {
        self.peer = None;
        self.reorder.clear();
    }

    /// Drops buffers that have no reader, and lets recordings skip missing packets that have timed out.
    pub(super) fn maintain_buffers(&mut self, now: Instant) {
        self.jitter.take_if(|jitter| !jitter.writer.is_used());
        self.tracks.retain(|track| track.writer.is_used());
        for track in &mut self.tracks {
            track.release(now);
        }
    }

    fn arrival(&self, age: Duration, now: Instant) -> Arrival {
        let before = |time| now.checked_sub(time).unwrap_or(now);
        Arrival {
            at: before(age),
            sent: before(age.min(limits::TICK) + self.delay),
            stream: self.continuity.stream_id(),
            step: self.step,
        }
    }
}
