//! Restores the sequence of RTP packets, since Opus and G.722 carry state from one packet to the next.
//!
//! Only packets after a gap are copied and held. The timeout grows when gaps turn out to be reordering, and shrinks
//! when they are loss.

use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use crate::limits;
use crate::received_packet::{Arrival, OwnedPacket, ReceivedPacket};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReorderVerdict {
    /// The caller processes the packet immediately.
    InOrder,
    /// Buffered; [`ReorderBuffer::pop`] returns it, possibly immediately.
    Held,
    /// Already declared lost.
    Late,
    /// Already received, or too old to tell.
    Duplicate,
}

#[derive(Debug)]
pub(crate) struct HeldPacket {
    packet: OwnedPacket,
    sequence: u16,
    pub(crate) arrival: Arrival,
    /// Packets declared lost directly before it.
    pub(crate) lost: u16,
    has_fec: bool,
}

impl HeldPacket {
    /// The packet, preceded by the lost one if Opus FEC can recover it.
    pub(crate) fn packets(&self) -> impl Iterator<Item = ReceivedPacket<'_>> {
        let received = self.packet.as_received();
        received.fec_packet().filter(|_| self.has_fec).into_iter().chain([received])
    }
}

/// A run of packets declared lost.
#[derive(Debug, Clone, Copy)]
struct Gap {
    first: u16,
    count: u16,
    detected_at: Instant,
}

#[derive(Debug)]
pub(crate) struct ReorderBuffer {
    /// Sorted by stream and sequence number.
    held: VecDeque<HeldPacket>,
    /// The stream and sequence number awaited while packets are held.
    next: (u32, u16),
    /// The end timestamp of the last released packet, unless it was DTMF.
    audio_end: Option<u32>,
    skipped: Option<Gap>,
    timeout: Duration,
    bounds: RangeInclusive<Duration>,
}

impl ReorderBuffer {
    /// A buffer whose timeout adapts within `bounds`.
    pub(crate) fn new(bounds: RangeInclusive<Duration>) -> Self {
        Self {
            held: VecDeque::new(),
            next: (0, 0),
            audio_end: None,
            skipped: None,
            timeout: limits::REORDER_INITIAL.clamp(*bounds.start(), *bounds.end()),
            bounds,
        }
    }

    /// After [`ReorderVerdict::Held`], the caller must pop until `None`.
    pub(crate) fn push(&mut self, received: &ReceivedPacket<'_>, arrival: Arrival) -> ReorderVerdict {
        // Fax datagrams have no RTP sequence number.
        let Some(sequence) = received.packet().map(|packet| packet.sequence) else {
            return ReorderVerdict::InOrder;
        };
        if self.held.is_empty() {
            match arrival.step {
                ..=0 => return self.reject(sequence, arrival.at),
                1 => {
                    self.record_released(received);
                    return ReorderVerdict::InOrder;
                }
                step => self.next = (arrival.stream, sequence.wrapping_sub(step as u16 - 1)),
            }
        }
        let mut index = self.held.len();
        if arrival.stream == self.next.0 && arrival.step <= 0 {
            let offset = |sequence: u16| sequence.wrapping_sub(self.next.1).cast_signed();
            match self.held.binary_search_by_key(&offset(sequence), |held| offset(held.sequence)) {
                Err(free) if offset(sequence) >= 0 => index = free,
                _ => return self.reject(sequence, arrival.at),
            }
            self.raise_timeout(self.gap_detected_at().unwrap_or(arrival.at), arrival.at);
        }
        let packet = OwnedPacket::new(received);
        self.held.insert(index, HeldPacket { packet, sequence, arrival, lost: 0, has_fec: false });
        ReorderVerdict::Held
    }

    /// The next packet, if it is in order or the gap before it has timed out.
    pub(crate) fn pop_due(&mut self, now: Instant) -> Option<HeldPacket> {
        self.pop(self.deadline()? <= now)
    }

    /// Pops the next packet. If packets are missing before it, it is returned only if `skip_gap` is set, the buffer is
    /// full or the sender has restarted.
    pub(crate) fn pop(&mut self, skip_gap: bool) -> Option<HeldPacket> {
        let (first, last) = (self.held.front()?, self.held.back()?);
        let (stream, awaited) = self.next;
        let lost = if first.arrival.stream == stream { first.sequence.wrapping_sub(awaited) } else { 0 };
        if lost > 0 {
            if !skip_gap && last.arrival.stream == stream && self.held.len() < limits::REORDER_PACKETS {
                return None;
            }
            self.skipped = Some(Gap { first: awaited, count: lost, detected_at: self.gap_detected_at()? });
            // The gap looks like loss, so wait less next time. If the packet still arrives, `reject` raises the timeout
            // again.
            self.timeout = (self.timeout * 7 / 8).max(*self.bounds.start());
        }
        let mut held = self.held.pop_front()?;
        self.next = (held.arrival.stream, held.sequence.wrapping_add(1));
        let received = held.packet.as_received();
        // The lost packet need not have been audio.
        let is_audio_missing = self.audio_end.zip(received.packet()).is_some_and(|(end, packet)| {
            packet.timestamp.wrapping_sub(end).cast_signed() >= received.sample_count() as i32
        });
        self.record_released(&received);
        (held.lost, held.has_fec) = (lost, lost > 0 && is_audio_missing);
        Some(held)
    }

    /// When the first gap times out.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        Some(self.gap_detected_at()? + self.timeout)
    }

    pub(crate) fn len(&self) -> usize {
        self.held.len()
    }

    pub(crate) fn clear(&mut self) {
        self.held.clear();
    }

    fn gap_detected_at(&self) -> Option<Instant> {
        self.held.iter().map(|held| held.arrival.at).min()
    }

    fn record_released(&mut self, received: &ReceivedPacket<'_>) {
        let audio = received.packet().filter(|_| !received.is_dtmf());
        self.audio_end = audio.map(|packet| packet.timestamp.wrapping_add(received.sample_count() as u32));
    }

    fn reject(&mut self, sequence: u16, now: Instant) -> ReorderVerdict {
        let Some(gap) = self.skipped.filter(|gap| sequence.wrapping_sub(gap.first) < gap.count) else {
            return ReorderVerdict::Duplicate;
        };
        self.raise_timeout(gap.detected_at, now);
        ReorderVerdict::Late
    }

    fn raise_timeout(&mut self, detected_at: Instant, filled_at: Instant) {
        let needed = filled_at.saturating_duration_since(detected_at) * 2 + limits::TICK;
        self.timeout = self.timeout.max(needed).min(*self.bounds.end());
    }
}
