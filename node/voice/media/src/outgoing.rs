//! A leg's outbound RTP stream: one SSRC with continuous sequence numbers and timestamps, whatever the audio source.
//!
//! The current source (a relayed leg, playback or DTMF) is called the feed. Its packets are mapped into the stream by
//! offsets that are recomputed when the feed changes, and the first packet of a new feed has the marker bit set. Loss
//! and reordering in a relayed source stay visible in the sequence numbers, so that the far end can conceal them (RFC
//! 3550 §5.1). Packets that this node withholds, as during hold, leave no sequence gap, because the far end would
//! report a gap as loss.

use std::time::{Duration, Instant};

use crate::types::LegKey;

/// A larger jump in a relayed sequence number means that the source restarted.
const SEQUENCE_JUMP_MAX: i16 = 3_000;
/// Maximum difference between a relayed timestamp and the elapsed time (2 s). Beyond it the sender has restarted, and
/// the offsets are recomputed.
const TIMESTAMP_JUMP_MAX: i64 = 16_000;

/// Assigns sequence numbers and timestamps to everything sent on a leg.
#[derive(Debug)]
pub(crate) struct OutgoingStream {
    ssrc: u32,
    /// The highest sequence number and timestamp sent, and the time of sending. For a generated frame, the scheduled
    /// time is used.
    sequence: u16,
    timestamp: u32,
    at: Option<Instant>,
    /// Duration of the last packet sent, in samples.
    frame_samples: u32,
    feed: Feed,
    /// The first timestamp and its time, which anchor the RTP clock to real time.
    anchor: Option<(u32, Instant)>,
}

#[derive(Debug)]
enum Feed {
    Idle,
    /// Locally generated frames, without gaps.
    Local,
    Relay(Relay),
}

#[derive(Debug)]
struct Relay {
    from: LegKey,
    stream: u32,
    sequence_offset: u16,
    timestamp_offset: u32,
    /// The source's highest sequence number, and its advance since `sequence_offset` was set.
    highest: u16,
    advanced: u32,
    /// [`RelayedPacket::count`] of the latest packet.
    count: u64,
    /// Packets were withheld, and their gap is not closed yet.
    has_withheld: bool,
    /// Timestamp and time of the latest audio packet.
    audio: Option<(u32, Instant)>,
    /// Timestamp of the latest telephone event, as received and as sent.
    event: Option<(u32, u32)>,
}

/// A packet's position in the outgoing stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RtpPosition {
    pub(crate) sequence: u16,
    pub(crate) timestamp: u32,
    /// The first packet of its feed, or the first audio after withheld packets.
    pub(crate) first: bool,
}

/// Fields of a relayed packet that the mapping needs.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RelayedPacket {
    pub(crate) from: LegKey,
    /// Packets received by `from` so far. An increase of more than one means that packets were withheld.
    pub(crate) count: u64,
    /// Changes whenever the source restarts.
    pub(crate) stream: u32,
    pub(crate) sequence: u16,
    pub(crate) timestamp: u32,
    pub(crate) samples: u32,
    pub(crate) audio: bool,
}

impl OutgoingStream {
    pub(crate) fn new(ssrc: u32, sequence: u16, timestamp: u32) -> Self {
        Self { ssrc, sequence, timestamp, at: None, frame_samples: 160, feed: Feed::Idle, anchor: None }
    }

    pub(crate) fn ssrc(&self) -> u32 {
        self.ssrc
    }

    pub(crate) fn sequence(&self) -> u16 {
        self.sequence
    }

    /// The RTP timestamp at `now`, for RTCP sender reports.
    pub(crate) fn timestamp_at(&self, now: Instant) -> u32 {
        self.timestamp.wrapping_add(self.elapsed_samples(now))
    }

    /// Makes the next packet the first of a new feed, even if its source is the same as before.
    pub(crate) fn restart(&mut self) {
        self.feed = Feed::Idle;
    }

    /// Called when local output resumes. If the last frame has ended, the next starts a new feed, so that its timestamp
    /// includes the pause (RFC 3550 §5.1); otherwise the far end would treat it as late. Moving to another worker is
    /// not a pause.
    pub(crate) fn resume(&mut self, now: Instant) {
        if matches!(self.feed, Feed::Local) && self.elapsed_samples(now) > self.frame_samples {
            self.feed = Feed::Idle;
        }
    }

    /// Assigns the position of the next generated frame.
    pub(crate) fn next_frame(&mut self, samples: u32, due: Instant) -> RtpPosition {
        let first = !matches!(self.feed, Feed::Local);
        let timestamp =
            if first { self.new_feed_timestamp(due) } else { self.timestamp.wrapping_add(self.frame_samples) };
        self.feed = Feed::Local;
        self.frame_samples = samples;
        self.timestamp = timestamp;
        self.at = Some(due);
        self.anchor.get_or_insert((timestamp, due));
        self.sequence = self.sequence.wrapping_add(1);
        RtpPosition { sequence: self.sequence, timestamp, first }
    }

    /// Assigns the position of another packet of the telephone event started with [`OutgoingStream::next_frame`]. The
    /// timestamp is unchanged (RFC 4733 §2.5.1.2), and audio resumes after the event's duration.
    pub(crate) fn continue_event(&mut self, samples: u32, due: Instant) -> RtpPosition {
        self.sequence = self.sequence.wrapping_add(1);
        self.frame_samples = samples;
        self.at = Some(due);
        RtpPosition { sequence: self.sequence, timestamp: self.timestamp, first: false }
    }

    /// True if comfort noise must wait because the stream's timestamps are ahead of real time. This happens when speech
    /// resumed before the last noise frame ended, or when late packets arrived after noise had replaced them. Without
    /// the wait, the delay would grow with every pause.
    pub(crate) fn should_defer_noise(&mut self, samples: u32, now: Instant) -> bool {
        if matches!(self.feed, Feed::Local) {
            return false;
        }
        let Some((timestamp, at)) = self.anchor else {
            return false;
        };
        // The real time that corresponds to the last timestamp.
        let nominal = at + samples_to_duration(self.timestamp.wrapping_sub(timestamp));
        if nominal + samples_to_duration(self.frame_samples) >= now + samples_to_duration(samples) {
            return true;
        }
        // Measure the pause from the nominal time, so that the noise puts the timestamps back in line with real time.
        self.at = Some(nominal);
        false
    }

    /// Advances the timestamp over frames that are not sent.
    pub(crate) fn skip(&mut self, samples: u32) {
        self.frame_samples = self.frame_samples.wrapping_add(samples);
    }

    /// Maps a relayed packet into the stream. `None` for a reordered packet from before the start of the current feed.
    pub(crate) fn relay(&mut self, packet: &RelayedPacket, now: Instant) -> Option<RtpPosition> {
        if let Feed::Relay(relay) = &mut self.feed
            && relay.continues(packet, now)
        {
            let step = packet.sequence.wrapping_sub(relay.highest) as i16;
            relay.has_withheld |= packet.count > relay.count + 1;
            relay.count = packet.count;
            // Withheld packets must not look like loss. Only a packet that advances the sequence can close their gap;
            // rebasing on a reordered one would leave another.
            let resumes = step > 0 && std::mem::take(&mut relay.has_withheld);
            if resumes {
                // Keep the timestamp offset, so that a digit in progress stays one digit.
                let next = self.sequence.wrapping_add(1);
                relay.sequence_offset = next.wrapping_sub(packet.sequence);
                relay.highest = packet.sequence;
                relay.advanced = 0;
            } else if step > 0 {
                relay.highest = packet.sequence;
                relay.advanced = relay.advanced.saturating_add(u32::from(step.unsigned_abs()));
            } else if u32::from(step.unsigned_abs()) > relay.advanced {
                return None;
            }
            let sequence = packet.sequence.wrapping_add(relay.sequence_offset);
            let shifted = packet.timestamp.wrapping_add(relay.timestamp_offset);
            let timestamp = relay.event_timestamp(packet).unwrap_or(shifted);
            if packet.audio && step > 0 {
                relay.audio = Some((packet.timestamp, now));
            }
            if !packet.audio {
                relay.event = Some((packet.timestamp, timestamp));
            }
            // The marker starts a talkspurt (RFC 3551 §4.1), so it is set only if the withheld packets left a timestamp
            // gap.
            let jumps = timestamp != self.timestamp.wrapping_add(self.frame_samples);
            self.record_sent(sequence, timestamp, packet.samples, now);
            return Some(RtpPosition { sequence, timestamp, first: resumes && packet.audio && jumps });
        }
        Some(self.begin_relay(packet, now))
    }

    /// Maps the first packet of a relayed feed. A digit that spans a restart keeps its timestamp, so that it stays one
    /// digit.
    fn begin_relay(&mut self, packet: &RelayedPacket, now: Instant) -> RtpPosition {
        let sequence = self.sequence.wrapping_add(1);
        let old = match &self.feed {
            Feed::Relay(old) if old.from == packet.from => Some(old),
            Feed::Relay(_) | Feed::Local | Feed::Idle => None,
        };
        let (old_audio, old_event) = old.map_or((None, None), |old| (old.audio, old.event));
        let kept = old.and_then(|old| old.event_timestamp(packet));
        let first = kept.is_none();
        let timestamp = kept.unwrap_or_else(|| self.new_feed_timestamp(now));
        let (audio, event) = if packet.audio {
            (Some((packet.timestamp, now)), old_event)
        } else {
            (kept.and(old_audio), Some((packet.timestamp, timestamp)))
        };
        self.feed = Feed::Relay(Relay {
            from: packet.from,
            stream: packet.stream,
            sequence_offset: sequence.wrapping_sub(packet.sequence),
            timestamp_offset: timestamp.wrapping_sub(packet.timestamp),
            highest: packet.sequence,
            advanced: 0,
            count: packet.count,
            has_withheld: false,
            audio,
            event,
        });
        self.record_sent(sequence, timestamp, packet.samples, now);
        RtpPosition { sequence, timestamp, first }
    }

    /// The position of the packet that directly follows this one. `None` unless this is the latest and highest relayed
    /// packet.
    pub(crate) fn position_after(&self, packet: &RelayedPacket) -> Option<RtpPosition> {
        let Feed::Relay(relay) = &self.feed else {
            return None;
        };
        let last = (relay.from, relay.count, relay.stream, relay.highest);
        let is_last = last == (packet.from, packet.count, packet.stream, packet.sequence);
        let timestamp = packet.timestamp.wrapping_add(packet.samples);
        (is_last && !relay.has_withheld).then_some(RtpPosition {
            sequence: packet.sequence.wrapping_add(relay.sequence_offset).wrapping_add(1),
            timestamp: timestamp.wrapping_add(relay.timestamp_offset),
            first: false,
        })
    }

    fn record_sent(&mut self, sequence: u16, timestamp: u32, samples: u32, now: Instant) {
        // A reordered packet must not move the stream backwards, or the next feed would reuse its sequence numbers and
        // timestamps.
        if (sequence.wrapping_sub(self.sequence) as i16) > 0 {
            self.sequence = sequence;
        }
        if (timestamp.wrapping_sub(self.timestamp) as i32) >= 0 {
            self.timestamp = timestamp;
            self.frame_samples = samples;
            self.at = Some(now);
            self.anchor.get_or_insert((timestamp, now));
        }
    }

    /// The first timestamp of a new feed: after everything sent, and advanced by the elapsed time.
    fn new_feed_timestamp(&self, now: Instant) -> u32 {
        self.timestamp.wrapping_add(self.elapsed_samples(now).max(self.frame_samples))
    }

    /// The time since the last packet, in samples.
    fn elapsed_samples(&self, now: Instant) -> u32 {
        let since = self.at.map_or(Duration::ZERO, |at| now.saturating_duration_since(at));
        duration_to_samples(since)
    }
}

impl Relay {
    /// The outgoing timestamp for a further packet of the latest telephone event.
    fn event_timestamp(&self, packet: &RelayedPacket) -> Option<u32> {
        let (received, sent) = self.event?;
        (!packet.audio && packet.timestamp == received).then_some(sent)
    }

    fn continues(&self, packet: &RelayedPacket, now: Instant) -> bool {
        if self.from != packet.from || self.stream != packet.stream {
            return false;
        }
        let step = packet.sequence.wrapping_sub(self.highest) as i16;
        if step.unsigned_abs() > SEQUENCE_JUMP_MAX.unsigned_abs() {
            return false;
        }
        match self.audio {
            // Compare with the elapsed time, because silence suppression also makes timestamps jump. Telephone events
            // repeat theirs, so they are not checked.
            Some((timestamp, at)) if packet.audio && step > 0 => {
                let sent = i64::from(packet.timestamp.wrapping_sub(timestamp) as i32);
                let elapsed = i64::from(duration_to_samples(now.saturating_duration_since(at)));
                (sent - elapsed).abs() <= TIMESTAMP_JUMP_MAX
            }
            _ => true,
        }
    }
}

/// The duration of `samples` at 8 kHz.
pub(crate) fn samples_to_duration(samples: u32) -> Duration {
    Duration::from_micros(u64::from(samples) * 125)
}

/// Converts a duration to samples at 8 kHz, wrapping like a timestamp.
pub(crate) fn duration_to_samples(time: Duration) -> u32 {
    (time.as_micros() * 8 / 1_000) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: LegKey = LegKey(1);
    const B: LegKey = LegKey(2);

    fn packet(from: LegKey, sequence: u16, timestamp: u32) -> RelayedPacket {
        RelayedPacket { from, count: 0, stream: 7, sequence, timestamp, samples: 160, audio: true }
    }

    fn ms(start: Instant, ms: u64) -> Instant {
        start + Duration::from_millis(ms)
    }

    #[test]
    fn digit_keeps_its_timestamp_across_a_stream_restart() {
        // The audio restarts within the digit, or the digit has its own SSRC.
        for last_stream in [8, 9] {
            let now = Instant::now();
            let mut out = OutgoingStream::new(1, 0, 1_000);
            let mut relay = |stream: u32, sequence: u16, timestamp: u32, audio: bool| {
                let relayed = RelayedPacket { stream, audio, ..packet(A, sequence, timestamp) };
                out.relay(&relayed, ms(now, u64::from(sequence) * 20)).expect("relayed")
            };
            let start = relay(7, 1, 90_000, false);
            relay(8, 2, 500, true);
            let end = relay(last_stream, 3, 90_000, false);
            assert_eq!((end.timestamp, end.first), (start.timestamp, false));
        }
    }

    #[test]
    fn relay_preserves_loss_and_reordering() {
        let now = Instant::now();
        let mut out = OutgoingStream::new(1, 65_530, 1_000);
        let first = out.relay(&packet(A, 100, 50_000), now).expect("first");
        assert!(first.first);
        let gap = out.relay(&packet(A, 103, 50_480), ms(now, 60)).expect("after a gap");
        assert_eq!(gap.sequence, first.sequence.wrapping_add(3));
        assert_eq!(gap.timestamp, first.timestamp.wrapping_add(480));
        let late = out.relay(&packet(A, 101, 50_160), ms(now, 61)).expect("reordered");
        assert_eq!(late.sequence, first.sequence.wrapping_add(1));
        assert!(!gap.first && !late.first);
        assert_eq!(out.relay(&packet(A, 99, 49_840), ms(now, 62)), None, "older than the feed");
    }

    #[test]
    fn stream_stays_continuous_across_feed_switches() {
        let now = Instant::now();
        let mut out = OutgoingStream::new(1, 10, 0);
        let a = out.relay(&packet(A, 9_000, 77), now).expect("a");
        let local = out.next_frame(160, ms(now, 20));
        assert_eq!((local.sequence, local.first), (a.sequence + 1, true));
        assert_eq!(local.timestamp, a.timestamp + 160);
        let next = out.next_frame(160, ms(now, 41));
        assert_eq!((next.timestamp, next.first), (local.timestamp + 160, false));
        let b = out.relay(&packet(B, 5, 999_999), ms(now, 1_041)).expect("b");
        assert_eq!((b.sequence, b.first), (next.sequence + 1, true));
        assert_eq!(b.timestamp, next.timestamp + 8_000);
    }

    #[test]
    fn pause_between_playbacks_advances_the_timestamp() {
        let now = Instant::now();
        let mut out = OutgoingStream::new(1, 10, 0);
        out.next_frame(160, now);
        out.resume(ms(now, 17));
        let first = out.next_frame(160, ms(now, 20));
        assert!(!first.first, "contiguous frame");
        out.resume(ms(now, 5_017));
        let next = out.next_frame(160, ms(now, 5_020));
        assert_eq!((next.sequence, next.first), (first.sequence + 1, true));
        assert_eq!(next.timestamp, first.timestamp + 40_000);
        let relayed = out.relay(&packet(A, 5, 0), ms(now, 5_040)).expect("a");
        out.resume(ms(now, 6_040));
        let continued = out.relay(&packet(A, 6, 160), ms(now, 6_041)).expect("a");
        assert_eq!(continued.sequence, relayed.sequence + 1);
        assert!(!continued.first, "resume does not affect a relayed feed");
    }

    #[test]
    fn sender_restart_starts_a_new_feed() {
        let now = Instant::now();
        let mut out = OutgoingStream::new(1, 10, 0);
        let a = out.relay(&packet(A, 100, 0), now).expect("a");
        let jumped = out.relay(&packet(A, 101, 900_000), ms(now, 20)).expect("timestamp jumped");
        assert!(jumped.first);
        assert_eq!(jumped.timestamp, a.timestamp + 160);
        let sequence = out.relay(&packet(A, 30_000, 900_160), ms(now, 40)).expect("jumped");
        assert_eq!((sequence.first, sequence.sequence), (true, a.sequence + 2));
        // Silence suppression: the timestamp follows real time, so this is not a restart.
        let pause = packet(A, 30_001, 900_160 + 80_000);
        assert!(!out.relay(&pause, ms(now, 10_040)).expect("after a pause").first);
    }

    #[test]
    fn delay_does_not_grow_with_repeated_pauses() {
        let start = Instant::now();
        // Milliseconds to detect a pause, and the network delay of the next talkspurt.
        for (detection_ms, delay_ms) in [(0, 0), (80, 0), (0, 120)] {
            let mut out = OutgoingStream::new(1, 10, 0);
            let mut time: u32 = 0;
            let mut sequence = 0;
            let mut ahead = Vec::new();
            for _ in 0..100 {
                // Ten packets of speech, then noise until speech resumes in mid-frame.
                let first = time + delay_ms;
                for _ in 0..10 {
                    sequence += 1;
                    let speech = packet(A, sequence, time * 8);
                    let arrived = ms(start, time.max(first).into());
                    out.relay(&speech, arrived).expect("relayed");
                    time += 20;
                }
                time += detection_ms;
                for _ in 0..10 {
                    let now = ms(start, time.into());
                    if !out.should_defer_noise(160, now) {
                        out.next_frame(160, now);
                    }
                    time += 20;
                }
                time -= 15;
                let last = out.timestamp_at(ms(start, time.into()));
                ahead.push(i64::from(last) - i64::from(time * 8));
            }
            ahead.sort_unstable();
            let growth = ahead[99] - ahead[0];
            assert!(growth <= 320, "{detection_ms}, {delay_ms}: {growth} samples");
        }
    }

    #[test]
    fn comfort_noise_does_not_overlap_a_relayed_digit() {
        let start = Instant::now();
        let mut out = OutgoingStream::new(1, 10, 0);
        // All packets of an event carry its start timestamp.
        let event = |sequence: u16| RelayedPacket { audio: false, ..packet(A, sequence, 5_000) };
        let first = out.relay(&event(0), start).expect("first packet");
        for sequence in 1..9_u16 {
            let now = ms(start, u64::from(sequence) * 20);
            out.relay(&event(sequence), now).expect("continuation");
        }
        let now = ms(start, 260);
        assert!(!out.should_defer_noise(160, now));
        assert_eq!(out.next_frame(160, now).timestamp, first.timestamp + 260 * 8);
    }

    #[test]
    fn event_keeps_its_timestamp_and_audio_resumes_after_it() {
        let now = Instant::now();
        let mut out = OutgoingStream::new(1, 10, 0);
        let start = out.next_frame(160, now);
        let update = out.continue_event(320, ms(now, 20));
        assert_eq!((update.sequence, update.timestamp), (start.sequence + 1, start.timestamp));
        out.skip(160);
        assert_eq!(out.next_frame(160, ms(now, 60)).timestamp, start.timestamp + 480);
    }
}
