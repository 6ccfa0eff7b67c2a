//! Models an RTP stream as a phone's jitter buffer sees it, counting lost, late and mistimed packets.

use std::time::{Duration, Instant};

/// The playout delay. Packets delayed by up to this much still play on time.
pub const JITTER_BUFFER: Duration = Duration::from_millis(60);
/// How far a talkspurt's first timestamp may differ from the value predicted by its arrival time. Some tolerance is
/// needed because that packet may have been delayed.
const TALKSPURT_TOLERANCE: Duration = Duration::from_millis(250);

/// An RTP packet with 8 kHz audio.
#[derive(Clone, Copy, Debug)]
pub struct Packet {
    /// Its SSRC.
    pub ssrc: u32,
    /// Its sequence number.
    pub sequence: u16,
    /// Its timestamp.
    pub timestamp: u32,
    /// The marker bit, which starts a talkspurt (RFC 3551 §4.1).
    pub marker: bool,
    /// Its number of samples.
    pub samples: u32,
    /// Whether it is louder than silence.
    pub is_audible: bool,
}

/// Packet statistics of a stream.
#[derive(Clone, Debug, Default)]
pub struct StreamStats {
    /// All packets received.
    pub packets: u64,
    /// Non-silent packets.
    pub audible: u64,
    /// Talkspurts started.
    pub talkspurts: u64,
    /// Packets lost, by sequence number.
    pub missing: u64,
    /// Packets whose timestamp neither continues the previous packet nor, after a pause, matches the elapsed time.
    pub mistimed: u64,
    /// Packets that arrived too late for the jitter buffer.
    pub late: u64,
    last: Option<LastPacket>,
}

#[derive(Clone, Copy, Debug)]
struct LastPacket {
    packet: Packet,
    /// The timestamp and arrival time of the least delayed packet in this talkspurt.
    earliest: (u32, Instant),
}

/// The duration of this many samples.
fn duration(samples: u32) -> Duration {
    Duration::from_micros(125) * samples
}

impl StreamStats {
    /// Records a packet that reached the socket at `now`.
    pub fn record(&mut self, packet: Packet, now: Instant) {
        self.packets += 1;
        self.audible += u64::from(packet.is_audible);
        let last = self.last.filter(|last| last.packet.ssrc == packet.ssrc);
        let Some(last) = last else {
            return self.start_talkspurt(packet, now);
        };
        let step = packet.sequence.wrapping_sub(last.packet.sequence);
        if step == 0 || step >= 0x8000 {
            // A reordered packet, which was already counted as missing.
            self.missing = self.missing.saturating_sub(1);
            return;
        }
        let lost = u32::from(step) - 1;
        self.missing += u64::from(lost);
        let end = last.packet.timestamp.wrapping_add(last.packet.samples);
        let jump = packet.timestamp.wrapping_sub(end);
        let (timestamp, at) = last.earliest;
        let since = duration(packet.timestamp.wrapping_sub(timestamp));
        if packet.marker {
            // Compare against the least delayed packet, because the previous one may have arrived late.
            let is_on_time = since.abs_diff(now - at) <= TALKSPURT_TOLERANCE;
            let overlaps = jump >= 0x8000_0000;
            self.mistimed += u64::from(overlaps || !is_on_time);
            return self.start_talkspurt(packet, now);
        }
        self.mistimed += u64::from(jump != lost * packet.samples);
        let due = at + since;
        self.late += u64::from(now > due + JITTER_BUFFER);
        let earliest = if now < due { (packet.timestamp, now) } else { last.earliest };
        self.last = Some(LastPacket { packet, earliest });
    }

    fn start_talkspurt(&mut self, packet: Packet, now: Instant) {
        self.talkspurts += 1;
        self.last = Some(LastPacket { packet, earliest: (packet.timestamp, now) });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The counters after these packets: (sequence number, arrival in ms, timestamp in ms, marker).
    fn counts(packets: &[(u16, u64, u32, bool)]) -> [u64; 4] {
        let (mut stream, start) = (StreamStats::default(), Instant::now());
        for (sequence, at, timestamp, marker) in packets {
            let packet = Packet {
                ssrc: 1,
                sequence: *sequence,
                timestamp: timestamp * 8,
                marker: *marker,
                samples: 160,
                is_audible: true,
            };
            stream.record(packet, start + Duration::from_millis(*at));
        }
        [stream.talkspurts, stream.missing, stream.mistimed, stream.late]
    }

    #[test]
    fn lost_late_and_mistimed_packets_are_counted() {
        let intact = [(1, 0, 0, true), (2, 25, 20, false), (3, 90, 40, false)];
        assert_eq!(counts(&intact), [1, 0, 0, 0], "the buffer hides 50 ms");
        let late = [(1, 0, 0, true), (2, 95, 20, false), (3, 96, 40, false)];
        assert_eq!(counts(&late), [1, 0, 0, 1]);
        let first_late = [(1, 50, 0, true), (2, 50, 20, false), (3, 135, 40, false)];
        assert_eq!(counts(&first_late), [1, 0, 0, 1], "the second packet is the timing reference");
        let lost = [(1, 0, 0, true), (3, 40, 40, false), (4, 60, 60, false)];
        assert_eq!(counts(&lost), [1, 1, 0, 0]);
        let swapped = [(1, 0, 0, true), (3, 40, 40, false), (2, 41, 20, false)];
        assert_eq!(counts(&swapped), [1, 0, 0, 0]);
        let jumped = [(1, 0, 0, true), (2, 20, 60, false)];
        assert_eq!(counts(&jumped), [1, 0, 1, 0]);
        let pause = [(1, 0, 0, true), (2, 5_000, 5_000, true)];
        assert_eq!(counts(&pause), [2, 0, 0, 0]);
        let frozen_timestamp = [(1, 0, 0, true), (2, 5_000, 20, true)];
        assert_eq!(counts(&frozen_timestamp), [2, 0, 1, 0]);
    }

    #[test]
    fn late_packet_does_not_skew_next_talkspurt() {
        let delayed = [(1, 0, 0, true), (2, 420, 20, false), (3, 425, 425, true)];
        assert_eq!(counts(&delayed), [2, 0, 0, 1]);
        let lost_time = [(1, 0, 0, true), (2, 420, 20, false), (3, 425, 40, true)];
        assert_eq!(counts(&lost_time), [2, 0, 1, 1]);
        let overlaps = [(1, 0, 0, true), (2, 20, 20, false), (3, 40, 30, true)];
        assert_eq!(counts(&overlaps), [2, 0, 1, 0]);
    }
}
