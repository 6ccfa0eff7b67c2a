//! Offloads a leg's relaying to the [kernel](crate::ebpf).
//!
//! A leg is offloaded only while relaying requires nothing but rewriting each packet's header. The worker later
//! accounts for offloaded packets as if it had relayed them itself, so statistics, RTCP reports and the peer's stream
//! are the same either way.

use std::net::SocketAddr;
use std::time::Instant;

use super::dtx::PacketContent;
use super::{Leg, LegSettings};
use crate::ebpf::{PacketRun, RelayEntry, RtpEndpoints};
use crate::limits;
use crate::outgoing::RelayedPacket;
use crate::received_packet::ReceivedPacket;
use crate::rtp::{Header, Packet};
use crate::types::Codec;
use crate::worker::LegEventSink;

/// Stands in for an offloaded payload. Packets longer than this (60 ms) are not offloaded.
const PLACEHOLDER_PAYLOAD: [u8; 480] = [0; 480];

/// A leg's relay entry and its position in the stream.
#[derive(Debug)]
pub(super) struct KernelOffload {
    entry: RelayEntry,
    /// The last packet accounted for; `None` while the entry is closed.
    last: Option<OffloadPacket>,
    /// All packets that arrived before this time are accounted for.
    synced_at: Instant,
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
        (1..=PLACEHOLDER_PAYLOAD.len()).contains(&samples).then_some(Self {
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
            payload: &PLACEHOLDER_PAYLOAD[..usize::from(self.samples)],
        }
    }
}

impl Leg {
    pub(crate) fn is_offloaded(&self) -> bool {
        self.offload.as_ref().is_some_and(|offload| offload.last.is_some())
    }

    /// Tries to offload the packets that follow `last`, which has just been relayed to `to`.
    pub(crate) fn start_offload(
        &mut self,
        to: &mut Self,
        last: OffloadPacket,
        now: Instant,
        settings: &LegSettings,
        sink: &mut LegEventSink,
    ) {
        if self.steady_packets < limits::OFFLOAD_AFTER_PACKETS || !self.can_offload(to, now, settings) {
            return;
        }
        let Some(media) = to.media.filter(|media| media.codec == last.codec) else {
            return;
        };
        self.ensure_entry(now, settings);
        to.ensure_entry(now, settings);
        let relayed = self.relayed_packet(&last.packet(), last.samples.into());
        let Some(position) = to.outgoing.position_after(&relayed) else {
            return;
        };
        let packets = PacketRun {
            received: last.next().header,
            sent: to.header(position, media.payload_type, false),
            samples: last.samples,
        };
        let (Some(offload), Some(other)) = (&mut self.offload, &to.offload) else {
            return;
        };
        // The kernel sends to the entry's address, which must be where the worker would send.
        let is_target = to.target(now) == Some(other.entry.endpoints().remote.into());
        if is_target && offload.entry.open(&packets, &other.entry) {
            (offload.last, offload.synced_at) = (Some(last), now);
            sink.totals.legs_in_kernel += 1;
        }
    }

    /// Returns relaying to the worker, after accounting for everything that the kernel has sent to `to`.
    pub(crate) fn stop_offload(&mut self, to: &mut Self, now: Instant, sink: &mut LegEventSink) {
        let Some(offload) = self.offload.as_ref().filter(|offload| offload.last.is_some()) else {
            return;
        };
        // Close first, so that the kernel cannot send a packet that the sync misses. The worker would reuse its
        // sequence number.
        offload.entry.close();
        self.sync_offload(to, now, sink);
        if let Some(offload) = &mut self.offload {
            offload.last = None;
        }
        sink.totals.legs_in_kernel -= 1;
    }

    /// Accounts for the packets that the kernel has sent to `to`, and raises the kernel's packet limit by the same
    /// number.
    pub(crate) fn sync_offload(&mut self, to: &mut Self, now: Instant, sink: &mut LegEventSink) {
        while let Some((offloaded, arrival)) = self.pop_offloaded(now) {
            let packet = offloaded.packet();
            self.count_received(&packet, true, arrival, sink);
            let content = PacketContent::Audio(packet.payload.len());
            self.dtx.observe(&packet, content, arrival);
            let relayed = self.relayed_packet(&packet, offloaded.samples.into());
            to.outgoing.relay(&relayed, arrival);
            to.count_sent(true, packet.payload.len(), sink);
            sink.totals.packets_in_kernel += 1;
        }
    }

    /// Housekeeping for an open entry. Closes it if the far end has paused or the route has changed.
    pub(crate) fn check_offload(
        &mut self,
        to: &mut Self,
        now: Instant,
        settings: &LegSettings,
        sink: &mut LegEventSink,
    ) {
        self.sync_offload(to, now, sink);
        let is_recent = |at: Instant| now.saturating_duration_since(at) < limits::YIELD_AFTER;
        let continues = self.last_received.is_some_and(is_recent)
            && self.poll_dtx(now).is_none()
            && self.can_offload(to, now, settings);
        if !continues || !self.is_route_current(to) {
            self.stop_offload(to, now, sink);
        }
    }

    pub(crate) fn refresh_route(&self) {
        if let Some(offload) = &self.offload {
            offload.entry.refresh_route();
        }
    }

    /// The latched source, if any. An entry that forwards to this leg is closed when it changes.
    pub(crate) fn latched_source(&self) -> Option<SocketAddr> {
        self.latch.latched_source()
    }

    /// Describes an audio packet just received, for another leg's outgoing stream.
    pub(super) fn relayed_packet(&self, packet: &Packet<'_>, samples: u32) -> RelayedPacket {
        RelayedPacket {
            from: self.key,
            // Stale and held packets are excluded, or the peer's stream would treat them as withheld and close their
            // sequence gap.
            count: self.stats.packets_received - self.stale_dropped - self.reorder.len() as u64,
            stream: self.continuity.stream_id(),
            sequence: packet.sequence,
            timestamp: packet.timestamp,
            samples,
            audio: true,
        }
    }

    /// False if the route to `to` has changed since the entry was opened.
    fn is_route_current(&self, to: &Self) -> bool {
        let both = self.offload.as_ref().zip(to.offload.as_ref());
        both.is_some_and(|(offload, other)| offload.entry.routes_to(&other.entry))
    }

    /// True if nothing else consumes this leg's audio and `to` receives it unmodified.
    fn can_offload(&self, to: &Self, now: Instant, settings: &LegSettings) -> bool {
        let is_plain_rtp = |leg: &Self| leg.srtp.is_none() && leg.webrtc.is_none();
        let has_consumers = self.jitter.is_some()
            || !self.tracks.is_empty()
            || self.inband_detector.is_some()
            || self.ringback_state.is_some();
        let accepts_audio = to.media.is_some_and(|media| media.send && !media.fax);
        settings.kernel.is_some()
            && is_plain_rtp(self)
            && is_plain_rtp(to)
            && !has_consumers
            && !self.dtmf_receiver.is_digit_active()
            && accepts_audio
            && !to.has_frames()
            && !to.latch.is_target_unverified()
            && !to.has_moved(now, settings)
    }

    /// Allocates an entry for the far end's current address, if it has none and one is free.
    fn ensure_entry(&mut self, now: Instant, settings: &LegSettings) {
        let (Some(kernel), Some(SocketAddr::V4(remote)), SocketAddr::V4(local)) =
            (&settings.kernel, self.latched_source(), self.lease.address())
        else {
            return;
        };
        let endpoints = RtpEndpoints { remote, local };
        if self.offload.as_ref().map(|offload| offload.entry.endpoints()) != Some(endpoints) {
            self.offload =
                kernel.allocate_entry(endpoints).map(|entry| KernelOffload { entry, last: None, synced_at: now });
        }
    }

    /// The next packet that the kernel has forwarded, and its arrival time.
    fn pop_offloaded(&mut self, now: Instant) -> Option<(OffloadPacket, Instant)> {
        let offload = self.offload.as_mut()?;
        let offloaded = offload.last?.next();
        let Some(arrival) = offload.entry.pop_arrival() else {
            offload.synced_at = now;
            return None;
        };
        offload.last = Some(offloaded);
        // In a time namespace our clock differs from that of the kernel.
        let earliest = offload.synced_at.checked_sub(limits::TICK);
        Some((offloaded, arrival.max(earliest.unwrap_or(now)).min(now)))
    }
}
