//! Reception statistics: loss (RFC 3550 A.1, A.3) and jitter (A.8).
//!
//! Totals survive a change of source; the report block covers only the current source.

use std::time::Instant;

/// A sequence jump up to this size is loss or reordering; a larger one is a restart.
const JUMP_MAX: i32 = 3_000;

#[derive(Debug, Default)]
pub(crate) struct ReceptionStats {
    source: Option<Source>,
    lost_before: u64,
    jitter_before: u32,
}

#[derive(Debug)]
struct Source {
    ssrc: u32,
    first: i64,
    highest: i64,
    received: i64,
    /// Jitter in timestamp units times 16, as in RFC 3550 A.8.
    jitter: u32,
    last: Option<(Instant, u32)>,
    reported: (i64, i64),
}

/// A reception report block (RFC 3550 §6.4.1).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ReceptionReport {
    pub(crate) ssrc: u32,
    pub(crate) fraction_lost: u8,
    pub(crate) lost: i32,
    pub(crate) highest: u32,
    pub(crate) jitter: u32,
}

impl ReceptionStats {
    /// Counts a packet. Only audio packets count for the jitter, because telephone events repeat
    /// their timestamp. Returns its sequence number minus the highest before it; 1 for a new stream.
    pub(crate) fn record_packet(&mut self, ssrc: u32, seq: u16, timestamp: u32, audio: bool, now: Instant) -> i32 {
        let step = match &self.source {
            Some(source) if source.ssrc == ssrc => {
                let low = (source.highest & 0xffff) as u16;
                let step = i32::from(seq.wrapping_sub(low) as i16);
                (step.abs() <= JUMP_MAX).then_some(step)
            }
            _ => None,
        };
        match (step, &mut self.source) {
            (Some(step), Some(source)) => source.advance(step, timestamp, audio, now),
            _ => {
                self.restart();
                let first = i64::from(seq);
                self.source = Some(Source {
                    ssrc,
                    first,
                    highest: first,
                    received: 1,
                    jitter: self.jitter_before << 4,
                    last: audio.then_some((now, timestamp)),
                    reported: (0, 0),
                });
            }
        }
        step.unwrap_or(1)
    }

    /// The next packet begins a new stream.
    pub(crate) fn restart(&mut self) {
        self.lost_before = self.lost();
        self.jitter_before = self.jitter();
        self.source = None;
    }

    /// Packets lost over all sources.
    pub(crate) fn lost(&self) -> u64 {
        let current = self.source.as_ref().map_or(0, Source::lost);
        // Duplicates can make the loss negative (RFC 3550 §6.4.1), which counts as none.
        self.lost_before.saturating_add(u64::try_from(current).unwrap_or(0))
    }

    /// Jitter in timestamp units (1/8000 s).
    pub(crate) fn jitter(&self) -> u32 {
        self.source.as_ref().map_or(self.jitter_before, |source| source.jitter >> 4)
    }

    /// The report for the current source. Starts a new reporting interval.
    pub(crate) fn report(&mut self) -> Option<ReceptionReport> {
        let source = self.source.as_mut()?;
        let expected = source.expected();
        let (expected_prior, received_prior) = source.reported;
        source.reported = (expected, source.received);
        let expected_interval = expected - expected_prior;
        let lost_interval = expected_interval - (source.received - received_prior);
        let fraction = if expected_interval <= 0 || lost_interval <= 0 {
            0
        } else {
            u8::try_from((lost_interval << 8) / expected_interval).unwrap_or(u8::MAX)
        };
        Some(ReceptionReport {
            ssrc: source.ssrc,
            fraction_lost: fraction,
            // Twenty-four bits, signed (RFC 3550 §6.4.1).
            lost: i32::try_from(source.lost().clamp(-0x80_0000, 0x7f_ffff)).unwrap_or(0),
            highest: (source.highest & 0xffff_ffff) as u32,
            jitter: source.jitter >> 4,
        })
    }
}

impl Source {
    fn advance(&mut self, step: i32, timestamp: u32, audio: bool, now: Instant) {
        self.highest += i64::from(step.max(0));
        self.received += 1;
        if !audio {
            return;
        }
        if let Some((last_arrival, last_timestamp)) = self.last {
            let arrival = now.saturating_duration_since(last_arrival).as_micros() * 8 / 1_000;
            let arrival = i64::try_from(arrival).unwrap_or(i64::MAX);
            let sent = i64::from(timestamp.wrapping_sub(last_timestamp) as i32);
            // Cap the difference: a pause or a jump in the sender's clock is not network jitter.
            let difference = arrival.saturating_sub(sent).unsigned_abs().min(8_000) as u32;
            let jitter = self.jitter;
            self.jitter = jitter.saturating_add(difference) - ((jitter + 8) >> 4);
        }
        self.last = Some((now, timestamp));
    }

    fn expected(&self) -> i64 {
        self.highest - self.first + 1
    }

    fn lost(&self) -> i64 {
        self.expected() - self.received
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn loss_is_counted_across_wraparound_and_reported_per_interval() {
        let mut reception = ReceptionStats::default();
        let now = Instant::now();
        for seq in [65_534, 65_535, 0, 3, 2] {
            reception.record_packet(1, seq, 0, false, now);
        }
        assert_eq!(reception.lost(), 1);
        let report = reception.report().expect("a source");
        assert_eq!((report.lost, report.highest), (1, 65_536 + 3));
        assert_eq!(report.fraction_lost, 42);
        reception.record_packet(1, 4, 0, false, now);
        assert_eq!(reception.report().map(|r| r.fraction_lost), Some(0));
    }

    #[test]
    fn total_loss_survives_a_source_change() {
        let mut reception = ReceptionStats::default();
        let now = Instant::now();
        reception.record_packet(1, 10, 0, true, now);
        reception.record_packet(1, 12, 320, true, now);
        reception.record_packet(2, 40_000, 0, true, now);
        reception.record_packet(2, 40_003, 0, true, now);
        assert_eq!(reception.lost(), 3);
        reception.record_packet(2, 10, 0, true, now);
        assert_eq!(reception.lost(), 3, "a large jump is a restart, not loss");
    }

    #[test]
    fn jitter_reflects_arrival_variation() {
        let start = Instant::now();
        let (mut even, mut uneven) = (ReceptionStats::default(), ReceptionStats::default());
        for n in 0..200u16 {
            let at = start + Duration::from_millis(20 * u64::from(n));
            even.record_packet(1, n, 160 * u32::from(n), true, at);
            let shift = Duration::from_millis(if n % 2 == 0 { 0 } else { 10 });
            uneven.record_packet(1, n, 160 * u32::from(n), true, at + shift);
        }
        assert_eq!(even.jitter(), 0);
        // Ten milliseconds back and forth: |D| = 80 units each time.
        assert!((75..=80).contains(&uneven.jitter()), "{}", uneven.jitter());
    }
}
