//! SRTP packet indices and replay protection. The low 16 bits are the sequence number, and the upper 32 the rollover
//! counter (RFC 3711 §3.3.1).

use strowger_types::srtp::Rollover;

use crate::limits;

/// Packet indices per key (RFC 3711 §9.2).
const INDEX_LIMIT: u64 = 1 << 48;
/// The index distance between two packets with the same sequence number.
const SEQUENCE_CYCLE: u64 = 1 << 16;
/// The replay window, in packets.
const WINDOW_SIZE: u64 = 128;
/// Timestamps up to this far before a stream's first packet (140 minutes at 8 kHz) are treated as already seen, because
/// another node may have received those packets.
const ASSUMED_SEEN_SAMPLES: u32 = 1 << 26;

/// A sliding window of seen packet indices.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct ReplayWindow {
    /// The highest index plus one; 0 if none has been seen.
    next: u64,
    /// Bit n is set if the index `highest - n` has been seen.
    seen: u128,
}

impl ReplayWindow {
    /// Estimates a packet's index as the one nearest to the highest. `None` if it precedes the stream or exceeds the
    /// key's limit.
    pub(super) fn index_of(&self, sequence: u16) -> Option<u64> {
        self.index_after(sequence, 0)
    }

    /// Like `index_of`, assuming that `missing` indices were skipped.
    fn index_after(&self, sequence: u16, missing: u64) -> Option<u64> {
        let Some(highest) = self.next.checked_sub(1) else {
            return Some(u64::from(sequence) + missing);
        };
        let low = (highest & 0xffff) as u16;
        let step = sequence.wrapping_sub(low) as i16;
        let index = (highest + missing).checked_add_signed(i64::from(step));
        index.filter(|index| *index < INDEX_LIMIT)
    }

    /// False if the index was seen or is older than the window.
    pub(super) fn is_new(&self, index: u64) -> bool {
        match self.next.checked_sub(index + 1) {
            Some(age) if age < WINDOW_SIZE => (self.seen >> age) & 1 == 0,
            Some(_) => false,
            None => true,
        }
    }

    pub(super) fn mark_seen(&mut self, index: u64) {
        let ahead = (index + 1).saturating_sub(self.next);
        if ahead > 0 {
            let shift = u32::try_from(ahead).unwrap_or(u32::MAX);
            self.seen = self.seen.checked_shl(shift).unwrap_or(0) | 1;
            self.next = index + 1;
            return;
        }
        let age = self.next - 1 - index;
        if age < WINDOW_SIZE {
            self.seen |= 1_u128 << age;
        }
    }
}

/// The range of indices and timestamps that a stream has used between two restarts. Both values are authenticated, so a
/// packet outside this range cannot be a replay from it.
#[derive(Debug, Clone, Copy)]
struct Span {
    highest: u64,
    earliest: u32,
    length: u32,
}

impl Span {
    fn contains(&self, index: u64, timestamp: u32) -> bool {
        index <= self.highest && timestamp.wrapping_sub(self.earliest) <= self.length
    }

    fn extend(&mut self, index: u64, timestamp: u32) {
        self.highest = self.highest.max(index);
        let ahead = timestamp.wrapping_sub(self.earliest).saturating_sub(self.length);
        let behind = self.earliest.wrapping_sub(timestamp);
        if behind < ahead {
            self.earliest = timestamp;
        }
        self.length = self.length.saturating_add(ahead.min(behind));
    }
}

#[derive(Debug)]
pub(super) struct InboundStream {
    pub(super) ssrc: u32,
    /// `None` until the first RTP packet.
    pub(super) rtp: Option<ReplayWindow>,
    pub(super) rtcp: ReplayWindow,
    /// The rollover counter last reported or restored.
    reported_roc: u32,
    span: Option<Span>,
    /// The spans before each restart.
    previous_spans: Vec<Span>,
}

impl InboundStream {
    pub(super) fn new(ssrc: u32) -> Self {
        Self { ssrc, rtp: None, rtcp: ReplayWindow::default(), reported_roc: 0, span: None, previous_spans: Vec::new() }
    }

    /// Records a packet. `restored` is the rollover counter stored before the first one.
    pub(super) fn record_packet(&mut self, index: u64, restored: u32) {
        // The restored counter is already stored, so only a different one needs reporting.
        if self.rtp.is_none() {
            self.reported_roc = restored;
        }
        self.rtp.get_or_insert_default().mark_seen(index);
    }

    /// Records the timestamp of an authenticated packet.
    pub(super) fn record_timestamp(&mut self, index: u64, timestamp: u32) {
        let length = if self.previous_spans.is_empty() { ASSUMED_SEEN_SAMPLES } else { 0 };
        let first = Span { highest: index, earliest: timestamp.wrapping_sub(length), length };
        self.span.get_or_insert(first).extend(index, timestamp);
    }

    /// True if such a packet may have been received before.
    pub(super) fn is_replay(&self, index: u64, timestamp: u32) -> bool {
        let covers = |span: &Span| span.contains(index, timestamp);
        // Some senders restart their sequence numbers under the same key and SSRC. Only a timestamp outside the used
        // spans distinguishes that from a replay.
        let may_restart = self.previous_spans.len() < limits::SRTP_RESTARTS && !self.span.iter().any(covers);
        self.previous_spans.iter().any(covers) || (self.is_seen(index) && !may_restart)
    }

    /// Resets the replay window if a packet that is not a replay has an old index: the sender has restarted.
    pub(super) fn resynchronise(&mut self, index: u64) {
        if self.is_seen(index) {
            self.previous_spans.extend(self.span.take());
            self.rtp = Some(ReplayWindow::default());
        }
    }

    fn is_seen(&self, index: u64) -> bool {
        self.rtp.is_some_and(|window| !window.is_new(index))
    }

    /// The current rollover counter.
    pub(super) fn rollover(&self) -> Option<Rollover> {
        let highest = self.rtp.as_ref()?.next.checked_sub(1)?;
        let count = u32::try_from(highest / SEQUENCE_CYCLE).ok()?;
        let ssrc = self.ssrc;
        Some(Rollover { ssrc, count })
    }

    /// The rollover counter, if it has changed since it was last reported.
    pub(super) fn take_new_rollover(&mut self) -> Option<Rollover> {
        let current = self.rollover().filter(|current| current.count != self.reported_roc)?;
        self.reported_roc = current.count;
        Some(current)
    }
}

/// A packet's candidate indices, most likely first; the one that authenticates is correct. There are several because
/// the rollover counter may have advanced unnoticed, either since it was stored before a failover or during ten minutes
/// without packets.
pub(super) fn candidate_indices(
    window: Option<&ReplayWindow>,
    restored: Option<&Rollover>,
    sequence: u16,
) -> [Option<u64>; 4] {
    let first = u64::from(sequence);
    if let Some(window) = window {
        let later = window.index_after(sequence, SEQUENCE_CYCLE);
        let nearest = window.index_of(sequence);
        // A sender that restarts keeps its rollover counter, or resets it.
        let same_roc = window.next.saturating_sub(1) / SEQUENCE_CYCLE * SEQUENCE_CYCLE + first;
        let is_other = |index: &u64| ![nearest, later].contains(&Some(*index));
        // Candidates are deduplicated, because each costs an authentication attempt.
        let reset = (first != same_roc).then_some(first);
        return [nearest, later, Some(same_roc).filter(is_other), reset.filter(is_other)];
    }
    match restored {
        Some(restored) if restored.count > 0 => {
            let index = u64::from(restored.count) * SEQUENCE_CYCLE + first;
            // The counter may have advanced just before the crash, or the sender may have reset it.
            [Some(index), Some(index + SEQUENCE_CYCLE), Some(first), None]
        }
        Some(_) => [Some(first), Some(first + SEQUENCE_CYCLE), None, None],
        None => [Some(first), None, None, None],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn indices_continue_across_rollover() {
        let mut window = ReplayWindow::default();
        for (sequence, index) in [
            (65_000, 65_000),
            (65_535, 65_535),
            (1, 65_537),
            // A late packet, and one after heavy loss.
            (65_534, 65_534),
            (30_000, 95_536),
            (60_000, 125_536),
            (10, 131_082),
        ] {
            assert_eq!(window.index_of(sequence), Some(index), "{sequence}");
            assert!(window.is_new(index), "{sequence}");
            window.mark_seen(index);
            assert!(!window.is_new(index), "{sequence}");
        }
        let mut first = ReplayWindow::default();
        first.mark_seen(3);
        assert_eq!(first.index_of(65_535), None, "before the stream began");
        let last = ReplayWindow { next: INDEX_LIMIT, seen: 1 };
        assert_eq!(last.index_of(0), None, "the key is exhausted");
    }

    #[test]
    fn late_packet_is_accepted_once_within_the_window() {
        let mut window = ReplayWindow::default();
        for index in [1_000, 1_127] {
            window.mark_seen(index);
        }
        for (index, is_new) in [(1_128, true), (1_126, true), (1_000, false), (999, false)] {
            assert_eq!(window.is_new(index), is_new, "{index}");
        }
        window.mark_seen(1_126);
        assert!(!window.is_new(1_126));
        window.mark_seen(5_000);
        assert!(window.is_new(4_999) && !window.is_new(1_127));
    }

    #[test]
    fn rollover_is_reported_once() {
        let mut inbound = InboundStream::new(7);
        assert_eq!(inbound.take_new_rollover(), None);
        inbound.record_packet(65_535, 0);
        assert_eq!(inbound.take_new_rollover(), None);
        inbound.record_packet(65_536, 0);
        let expected = Some(Rollover { ssrc: 7, count: 1 });
        assert_eq!((inbound.take_new_rollover(), inbound.take_new_rollover()), (expected, None));
        let mut resumed = InboundStream::new(7);
        resumed.record_packet(3 * SEQUENCE_CYCLE, 3);
        assert_eq!(resumed.take_new_rollover(), None, "a restored counter is not reported");
    }
}
