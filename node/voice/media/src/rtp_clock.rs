//! Converts RTP timestamps and telephone-event durations between a 48 kHz clock (Opus, RFC 7587 §4.1) and the engine's
//! 8 kHz clock.
//!
//! Outbound timestamps need no state: multiplying by six also works across wraparound.

use crate::clip::SAMPLE_RATE;

/// Ticks of `clock_rate` per engine tick.
pub(crate) const fn rate_ratio(clock_rate: u32) -> u32 {
    clock_rate / SAMPLE_RATE
}

/// Converts one far end's timestamps to the engine's clock.
#[derive(Debug, Default)]
pub(crate) struct RtpClock {
    /// The last timestamp, rounded down to a whole engine tick.
    remote: u32,
    /// The same timestamp in engine ticks.
    local: u32,
}

impl RtpClock {
    /// Converts a timestamp to engine ticks, preserving intervals even across wraparound.
    pub(crate) fn normalise(&mut self, clock_rate: u32, timestamp: u32) -> u32 {
        let ratio = rate_ratio(clock_rate);
        if ratio <= 1 {
            return timestamp;
        }
        let delta = i64::from(timestamp.wrapping_sub(self.remote) as i32);
        let ticks = delta.div_euclid(i64::from(ratio));
        // Timestamps wrap, so truncation is intended.
        self.local = self.local.wrapping_add(ticks as u32);
        self.remote = self.remote.wrapping_add((ticks * i64::from(ratio)) as u32);
        self.local
    }
}

/// Converts the duration field of a telephone event (RFC 4733 §2.3) between clock rates. At 48 kHz it saturates at 1.4
/// seconds.
pub(crate) fn convert_event(payload: &mut [u8], from: u32, to: u32) {
    let (from, to) = (rate_ratio(from).max(1), rate_ratio(to).max(1));
    if from == to {
        return;
    }
    if let Some([_, _, high, low]) = payload.first_chunk_mut::<4>() {
        let duration = u32::from(u16::from_be_bytes([*high, *low])) * to / from;
        [*high, *low] = u16::try_from(duration).unwrap_or(u16::MAX).to_be_bytes();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamp_intervals_are_preserved() {
        let mut clock = RtpClock::default();
        let start = u32::MAX - 5_000;
        let first = clock.normalise(48_000, start);
        // Packets 2 and 3 are reordered.
        for packet in [1, 3, 2, 4, 500, 100_000, 100_001] {
            let normalised = clock.normalise(48_000, start.wrapping_add(960 * packet));
            assert_eq!(normalised.wrapping_sub(first), 160 * packet, "{packet}");
        }
        assert_eq!(clock.normalise(8_000, 77), 77);
    }

    #[test]
    fn event_durations_are_converted() {
        for (from, to, duration, expected) in [
            (8_000, 8_000, 160, 160),
            (8_000, 48_000, 160, 960),
            (48_000, 8_000, 7_680, 1_280),
            (8_000, 48_000, 64_000, u16::MAX),
        ] {
            let [high, low] = u16::to_be_bytes(duration);
            let mut payload = [5, 0x8a, high, low];
            convert_event(&mut payload, from, to);
            assert_eq!(u16::from_be_bytes([payload[2], payload[3]]), expected);
            assert_eq!(payload[..2], [5, 0x8a]);
        }
        convert_event(&mut [1, 2], 8_000, 48_000);
    }
}
