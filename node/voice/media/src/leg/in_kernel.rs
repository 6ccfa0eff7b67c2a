//! Offloads a leg's relaying to the [kernel](crate::ebpf).
//!
//! An entry is open only while the worker would merely rewrite each packet's header. The worker later accounts for
//! offloaded packets exactly as for its own, so statistics, RTCP reports and the peer's stream are the same either way.

use std::net::SocketAddr;
use std::time::Instant;

use super::pause::PacketContent;
use super::{Leg, LegSettings};
use crate::ebpf::{PacketRun, RelayEntry, RtpEndpoints};
use crate::limits;
use crate::outgoing::RelayedPacket;
use crate::received::ReceivedPacket;
use crate::rtp::{Header, Packet};
use crate::types::Codec;
use crate::worker::LegEventSink;

/// Stands in for an offloaded payload. Packets longer than this (60 ms) are not offloaded.
const UNSEEN: [u8; 480] = [0; 480];

/// A leg's relay entry and its position in the stream.
#[derive(Debug)]
pub(super) struct KernelOffload {
    lane: RelayEntry,
    /// The last packet accounted for; `None` while the entry is closed.
    last: Option<OffloadPacket>,
    /// All packets that arrived before this time are accounted for.
    noted_at: Instant,
}

/// An audio packet in a codec with one byte per sample.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OffloadPacket {
    codec: Codec,
    header: Header,
    samples: u16,
}

impl OffloadPacket {
    /// `None` for a packet of a kind that the kernel does not relay.
    pub(crate) fn from_received(received: &ReceivedPacket<'_>) -> Option<Self> {
        let ReceivedPacket::Audio(codec @ (Codec::Pcmu | Codec::Pcma | Codec::G722), packet) = received else {
            return None;
        };
        let samples = packet.payload.len();
        (1..=UNSEEN.len()).contains(&samples).then_some(Self {
            codec: *codec,
            header: Header {
                marker: false,
                payload_type: packet.payload_type,
                sequence: packet.sequence,
                timestamp: packet.timestamp,
                ssrc: packet.ssrc,
            },
            samples: samples as u16,
        })
    }

    fn next(mut self) -> Self {
        self.header.sequence = self.header.sequence.wrapping_add(1);
        self.header.timestamp = self.header.timestamp.wrapping_add(self.samples.into());
        self
    }

    fn packet(&self) -> Packet<'static> {
        Packet {
            marker: false,
            payload_type: self.header.payload_type,
            sequence: self.header.sequence,
            timestamp: self.header.timestamp,
            ssrc: self.header.ssrc,
            payload: &UNSEEN[..usize::from(self.samples)],
        }
    }
}

impl Leg {
    pub(crate) fn is_offloaded(&self) -> bool {
        self.in_kernel.as_ref().is_some_and(|own| own.last.is_some())
    }

    /// Tries to offload the packets that follow `last`, which has just been relayed to `to`.
    pub(crate) fn start_offload(
        &mut self,
        to: &mut Self,
        last: OffloadPacket,
        now: Instant,
        rules: &LegSettings,
        sink: &mut LegEventSink,
    ) {
        if self.steady < limits::LANE_AFTER_PACKETS || !self.may_leave_to_kernel(to, now, rules) {
            return;
        }
        let Some(media) = to.media.filter(|media| media.codec == last.codec) else {
            return;
        };
        self.keep_lane(now, rules);
        to.keep_lane(now, rules);
        let relayed = self.relayed_packet(&last.packet(), last.samples.into());
        let Some(place) = to.outgoing.position_after(&relayed) else {
            return;
        };
        let packets = PacketRun {
            received: last.next().header,
            sent: to.header(place, media.payload_type, false),
            samples: last.samples,
        };
        let (Some(own), Some(other)) = (&mut self.in_kernel, &to.in_kernel) else {
            return;
        };
        // The kernel sends to the entry's address, which must be where the worker would send.
        let is_target = to.target(now) == Some(other.lane.endpoints().phone.into());
        if is_target && own.lane.open(&packets, &other.lane) {
            (own.last, own.noted_at) = (Some(last), now);
            sink.tally.legs_in_kernel += 1;
        }
    }

    /// Returns relaying to the worker, after accounting for everything that the kernel has sent to `to`.
    pub(crate) fn stop_offload(&mut self, to: &mut Self, now: Instant, sink: &mut LegEventSink) {
        let Some(own) = self.in_kernel.as_ref().filter(|own| own.last.is_some()) else {
            return;
        };
        // Close first, so that the kernel cannot send a packet that the sync misses. The worker would reuse its
        // sequence number.
        own.lane.close();
        self.sync_offload(to, now, sink);
        if let Some(own) = &mut self.in_kernel {
            own.last = None;
        }
        sink.tally.legs_in_kernel -= 1;
    }

    /// Accounts for the packets that the kernel has sent to `to`, which lets it send as many more.
    pub(crate) fn sync_offload(&mut self, to: &mut Self, now: Instant, sink: &mut LegEventSink) {
        while let Some((sound, came)) = self.take_from_lane(now) {
            let packet = sound.packet();
            self.count_received(&packet, true, came, sink);
            let content = PacketContent::Sound(packet.payload.len());
            self.pauses.observe(&packet, content, came);
            let relayed = self.relayed_packet(&packet, sound.samples.into());
            to.outgoing.relay(&relayed, came);
            to.count_sent(true, packet.payload.len(), sink);
            sink.tally.packets_in_kernel += 1;
        }
    }

    /// Housekeeping for an open entry. Closes it if the far end has paused or the route has changed.
    pub(crate) fn check_offload(&mut self, to: &mut Self, now: Instant, rules: &LegSettings, sink: &mut LegEventSink) {
        self.sync_offload(to, now, sink);
        let is_recent = |at: Instant| now.saturating_duration_since(at) < limits::YIELD_AFTER;
        let goes_on = self.last_received.is_some_and(is_recent)
            && self.poll_dtx(now).is_none()
            && self.may_leave_to_kernel(to, now, rules);
        if !goes_on || !self.lane_leads_to(to) {
            self.stop_offload(to, now, sink);
        }
    }

    pub(crate) fn refresh_route(&self) {
        if let Some(own) = &self.in_kernel {
            own.lane.refresh_route();
        }
    }

    /// The latched source, if any. An entry that forwards to this leg is closed when it changes.
    pub(crate) fn latched_source(&self) -> Option<SocketAddr> {
        self.pin.latched_source()
    }

    /// Describes an audio packet just received, for another leg's outgoing stream.
    pub(super) fn relayed_packet(&self, packet: &Packet<'_>, samples: u32) -> RelayedPacket {
        RelayedPacket {
            from: self.key,
            // Stale and held packets are excluded, or the peer's stream would treat them as withheld and close their
            // sequence gap.
            count: self.figures.packets_received - self.stale_dropped - self.reorder.len() as u64,
            stream: self.continuity.stream_id(),
            sequence: packet.sequence,
            timestamp: packet.timestamp,
            samples,
            audio: true,
        }
    }

    /// False if the route to `to` has changed since the entry was opened.
    fn lane_leads_to(&self, to: &Self) -> bool {
        let both = self.in_kernel.as_ref().zip(to.in_kernel.as_ref());
        both.is_some_and(|(own, other)| own.lane.routes_to(&other.lane))
    }

    /// True if nothing else consumes this leg's audio and `to` receives it unmodified.
    fn may_leave_to_kernel(&self, to: &Self, now: Instant, rules: &LegSettings) -> bool {
        let is_clear = |leg: &Self| leg.srtp.is_none() && leg.link.is_none();
        let is_needed =
            self.jitter.is_some() || !self.tracks.is_empty() || self.ear.is_some() || self.ringing.is_some();
        let hears = to.media.is_some_and(|media| media.send && !media.fax);
        rules.kernel.is_some()
            && is_clear(self)
            && is_clear(to)
            && !is_needed
            && !self.digits_received.is_digit_active()
            && hears
            && !to.has_frames()
            && !to.pin.is_target_unverified()
            && !to.has_moved(now, rules)
    }

    /// Allocates an entry for the far end's current address, if it has none and one is free.
    fn keep_lane(&mut self, now: Instant, rules: &LegSettings) {
        let (Some(kernel), Some(SocketAddr::V4(phone)), SocketAddr::V4(local)) =
            (&rules.kernel, self.latched_source(), self.lease.address())
        else {
            return;
        };
        let ends = RtpEndpoints { phone, local };
        if self.in_kernel.as_ref().map(|own| own.lane.endpoints()) != Some(ends) {
            self.in_kernel = kernel.allocate_entry(ends).map(|lane| KernelOffload { lane, last: None, noted_at: now });
        }
    }

    /// The next packet that the kernel has forwarded, and its arrival time.
    fn take_from_lane(&mut self, now: Instant) -> Option<(OffloadPacket, Instant)> {
        let own = self.in_kernel.as_mut()?;
        let sound = own.last?.next();
        let Some(came) = own.lane.pop_arrival() else {
            own.noted_at = now;
            return None;
        };
        own.last = Some(sound);
        // In a time namespace our clock differs from that of the kernel.
        let earliest = own.noted_at.checked_sub(limits::TICK);
        Some((sound, came.max(earliest.unwrap_or(now)).min(now)))
    }
}
