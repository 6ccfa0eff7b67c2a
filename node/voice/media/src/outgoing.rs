//! The RTP stream we send on a leg: one SSRC, with sequence number and timestamp continuing
//! whatever the source of the audio is.
//!
//! The phone receives one stream for the whole call. Each feed (a relayed source, a player,
//! digits) is mapped into it by offsets that are chosen anew when the feed changes; the first
//! packet of a new feed carries the marker. Loss and reordering of a relayed source remain
//! visible in the sequence numbers, so that the phone can conceal them (RFC 3550 §5.1).
//! Packets that this node withholds, as during a hold, leave no gap: the phone would report them
//! as lost.

use std::time::{Duration, Instant};

use crate::types::LegKey;

/// If the sequence number of a relayed source jumps by more than this, the source started anew.
const SEQUENCE_JUMP_MAX: i16 = 3_000;
/// A relayed timestamp may differ from the elapsed time by this much (2 s). Beyond it the sender
/// started anew, and so does the mapping.
const TIMESTAMP_JUMP_MAX: i64 = 16_000;

/// Sequence and timestamp of everything sent on a leg.
#[derive(Debug)]
pub(crate) struct OutgoingStream {
    ssrc: u32,
    /// Highest sequence number and timestamp sent so far, and when. For a frame of our own that is the time
    /// at which it was due.
    sequence: u16,
    timestamp: u32,
    at: Option<Instant>,
    /// Samples of the last packet sent.
    frame: u32,
    feed: Feed,
    /// The first timestamp, and its time. They say which timestamp belongs to the present.
    first: Option<(u32, Instant)>,
}

#[derive(Debug)]
enum Feed {
    Nothing,
    /// Frames that we originate; packets follow each other without gaps.
    Own,
    Relay(Relay),
}

#[derive(Debug)]
struct Relay {
    from: LegKey,
    stream: u32,
    sequence_offset: u16,
    timestamp_offset: u32,
    /// Highest sequence number of the source, and by how much it advanced since
    /// `sequence_offset` was chosen.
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

/// Where a packet stands in the outgoing stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RtpPosition {
    pub(crate) sequence: u16,
    pub(crate) timestamp: u32,
    /// First packet of its feed, or first audio after audio that was withheld.
    pub(crate) first: bool,
}

/// Fields of a relayed packet that the mapping needs.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RelayedPacket {
    pub(crate) from: LegKey,
    /// Packets that the leg `from` has received so far. If it rises by more than one, packets
    /// were withheld.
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
        Self { ssrc, sequence, timestamp, at: None, frame: 160, feed: Feed::Nothing, first: None }
    }

    pub(crate) fn ssrc(&self) -> u32 {
        self.ssrc
    }

    pub(crate) fn sequence(&self) -> u16 {
        self.sequence
    }

    /// The timestamp that belongs to `now`, for RTCP sender reports.
    pub(crate) fn timestamp_at(&self, now: Instant) -> u32 {
        self.timestamp.wrapping_add(self.since(now))
    }

    /// Makes the next packet the first of a new feed, even if its source is the same as before.
    pub(crate) fn restart(&mut self) {
        self.feed = Feed::Nothing;
    }

    /// Notes that there is something of our own to send again. If the last frame is over, the next one begins a new feed, so
    /// that the time of the pause counts in its timestamp (RFC 3550 §5.1). Otherwise a phone would take it for one that is
    /// late by as much. There is no pause if another thread goes on with the leg.
    pub(crate) fn resume(&mut self, now: Instant) {
        if matches!(self.feed, Feed::Own) && self.since(now) > self.frame {
            self.feed = Feed::Nothing;
        }
    }

    /// Places the next frame that we originate; `samples` long, and due at this time.
    pub(crate) fn next_frame(&mut self, samples: u32, due: Instant) -> RtpPosition {
        let first = !matches!(self.feed, Feed::Own);
        let timestamp = if first { self.fresh(due) } else { self.timestamp.wrapping_add(self.frame) };
        self.feed = Feed::Own;
        self.frame = samples;
        self.timestamp = timestamp;
        self.at = Some(due);
        self.first.get_or_insert((timestamp, due));
        self.sequence = self.sequence.wrapping_add(1);
        RtpPosition { sequence: self.sequence, timestamp, first }
    }

    /// Places a further packet of the telephone event begun with [`OutgoingStream::next_frame`]: the timestamp
    /// stays (RFC 4733 §2.5.1.2). The event's length counts as the frame, so that audio continues
    /// after it.
    pub(crate) fn continue_event(&mut self, samples: u32, due: Instant) -> RtpPosition {
        self.sequence = self.sequence.wrapping_add(1);
        self.frame = samples;
        self.at = Some(due);
        RtpPosition { sequence: self.sequence, timestamp: self.timestamp, first: false }
    }

    /// True if the first frame of a noise is not needed yet, because the stream is ahead of the time: somebody spoke
    /// again before the last frame of noise was over, or packets came late, behind noise that was sent in their
    /// place. Otherwise the delay would grow with each pause.
    pub(crate) fn should_defer_noise(&mut self, samples: u32, now: Instant) -> bool {
        if matches!(self.feed, Feed::Own) {
            return false;
        }
        let Some((timestamp, at)) = self.first else {
            return false;
        };
        // The time that belongs to the last timestamp.
        let on_time = at + duration(self.timestamp.wrapping_sub(timestamp));
        if on_time + duration(self.frame) >= now + duration(samples) {
            return true;
        }
        self.at = Some(on_time);
        false
    }

    /// Lets our own timestamp advance over frames that are not sent.
    pub(crate) fn skip(&mut self, samples: u32) {
        self.frame = self.frame.wrapping_add(samples);
    }

    /// Places a relayed packet. `None` for one that is older than its feed.
    pub(crate) fn relay(&mut self, packet: &RelayedPacket, now: Instant) -> Option<RtpPosition> {
        if let Feed::Relay(relay) = &mut self.feed
            && relay.continues(packet, now)
        {
            let step = packet.sequence.wrapping_sub(relay.highest) as i16;
            relay.has_withheld |= packet.count > relay.count + 1;
            relay.count = packet.count;
            let resumes = step > 0 && std::mem::take(&mut relay.has_withheld);
            if resumes {
                // The timestamps keep their offset, so that a key in progress stays one key.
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
            let leaps = timestamp != self.timestamp.wrapping_add(self.frame);
            self.note(sequence, timestamp, packet.samples, now);
            return Some(RtpPosition { sequence, timestamp, first: resumes && packet.audio && leaps });
        }
        Some(self.begin_relay(packet, now))
    }

    /// Places the first packet of a relayed feed. A digit that spans a restart keeps its timestamp, so that it stays
    /// one digit.
    fn begin_relay(&mut self, packet: &RelayedPacket, now: Instant) -> RtpPosition {
        let sequence = self.sequence.wrapping_add(1);
        let old = match &self.feed {
            Feed::Relay(old) if old.from == packet.from => Some(old),
            Feed::Relay(_) | Feed::Own | Feed::Nothing => None,
        };
        let (old_audio, old_event) = old.map_or((None, None), |old| (old.audio, old.event));
        let kept = old.and_then(|old| old.event_timestamp(packet));
        let first = kept.is_none();
        let timestamp = kept.unwrap_or_else(|| self.fresh(now));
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
        self.note(sequence, timestamp, packet.samples, now);
        RtpPosition { sequence, timestamp, first }
    }

    /// The place that the packet behind this one will get, if it follows without a gap. `None` unless this one is the
    /// last that was relayed, and the highest.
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

    fn note(&mut self, sequence: u16, timestamp: u32, samples: u32, now: Instant) {
        if (sequence.wrapping_sub(self.sequence) as i16) > 0 {
            self.sequence = sequence;
        }
        if (timestamp.wrapping_sub(self.timestamp) as i32) >= 0 {
            self.timestamp = timestamp;
            self.frame = samples;
            self.at = Some(now);
            self.first.get_or_insert((timestamp, now));
        }
    }

    /// The timestamp of a feed that begins now: after everything sent, and advanced by the time
    /// that passed.
    fn fresh(&self, now: Instant) -> u32 {
        self.timestamp.wrapping_add(self.since(now).max(self.frame))
    }

    /// The time since the last packet, in samples.
    fn since(&self, now: Instant) -> u32 {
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
            Some((timestamp, at)) if packet.audio && step > 0 => {
                let sent = i64::from(packet.timestamp.wrapping_sub(timestamp) as i32);
                let passed = i64::from(duration_to_samples(now.saturating_duration_since(at)));
                (sent - passed).abs() <= TIMESTAMP_JUMP_MAX
            }
            _ => true,
        }
    }
}

/// The time that so many samples at 8 kHz last.
pub(crate) fn duration(samples: u32) -> Duration {
    Duration::from_micros(u64::from(samples) * 125)
}

/// Samples at 8 kHz in this time; wraps as timestamps do.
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
    fn a_digit_keeps_its_timestamp_across_audio_of_another_stream() {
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
    fn a_relayed_source_keeps_its_gaps_and_order() {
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
    fn switching_feeds_goes_on_behind_what_was_sent() {
        let now = Instant::now();
        let mut out = OutgoingStream::new(1, 10, 0);
        let a = out.relay(&packet(A, 9_000, 77), now).expect("a");
        let own = out.next_frame(160, ms(now, 20));
        assert_eq!((own.sequence, own.first), (a.sequence + 1, true));
        assert_eq!(own.timestamp, a.timestamp + 160);
        let next = out.next_frame(160, ms(now, 41));
        assert_eq!((next.timestamp, next.first), (own.timestamp + 160, false));
        let b = out.relay(&packet(B, 5, 999_999), ms(now, 1_041)).expect("b");
        assert_eq!((b.sequence, b.first), (next.sequence + 1, true));
        assert_eq!(b.timestamp, next.timestamp + 8_000);
    }

    #[test]
    fn time_between_two_things_that_are_played_counts() {
        let now = Instant::now();
        let mut out = OutgoingStream::new(1, 10, 0);
        out.next_frame(160, now);
        out.resume(ms(now, 17));
        let first = out.next_frame(160, ms(now, 20));
        assert!(!first.first, "it follows at once");
        out.resume(ms(now, 5_017));
        let next = out.next_frame(160, ms(now, 5_020));
        assert_eq!((next.sequence, next.first), (first.sequence + 1, true));
        assert_eq!(next.timestamp, first.timestamp + 40_000);
        let relayed = out.relay(&packet(A, 5, 0), ms(now, 5_040)).expect("a");
        out.resume(ms(now, 6_040));
        let goes_on = out.relay(&packet(A, 6, 160), ms(now, 6_041)).expect("a");
        assert_eq!(goes_on.sequence, relayed.sequence + 1);
        assert!(!goes_on.first, "a relayed feed has pauses of its own");
    }

    #[test]
    fn a_sender_that_starts_anew_is_a_new_feed() {
        let now = Instant::now();
        let mut out = OutgoingStream::new(1, 10, 0);
        let a = out.relay(&packet(A, 100, 0), now).expect("a");
        let jumped = out.relay(&packet(A, 101, 900_000), ms(now, 20)).expect("timestamp jumped");
        assert!(jumped.first);
        assert_eq!(jumped.timestamp, a.timestamp + 160);
        let sequence = out.relay(&packet(A, 30_000, 900_160), ms(now, 40)).expect("jumped");
        assert_eq!((sequence.first, sequence.sequence), (true, a.sequence + 2));
        // Silence suppression: the timestamp advances with the time, so this is no new start.
        let pause = packet(A, 30_001, 900_160 + 80_000);
        assert!(!out.relay(&pause, ms(now, 10_040)).expect("after a pause").first);
    }

    #[test]
    fn delay_does_not_change_with_the_number_of_pauses() {
        let start = Instant::now();
        // Milliseconds until a pause is noticed, and for which the network holds the next words back.
        for (unnoticed, held_back) in [(0, 0), (80, 0), (0, 120)] {
            let mut out = OutgoingStream::new(1, 10, 0);
            let mut time: u32 = 0;
            let mut sequence = 0;
            let mut ahead = Vec::new();
            for _ in 0..100 {
                // Ten packets of speech, then noise until somebody speaks again in the middle of a frame.
                let first = time + held_back;
                for _ in 0..10 {
                    sequence += 1;
                    let spoken = packet(A, sequence, time * 8);
                    let arrived = ms(start, time.max(first).into());
                    out.relay(&spoken, arrived).expect("placed");
                    time += 20;
                }
                time += unnoticed;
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
            let grown = ahead[99] - ahead[0];
            assert!(grown <= 320, "{unnoticed}, {held_back}: {grown} samples");
        }
    }

    #[test]
    fn noise_behind_a_relayed_key_does_not_overlap_it() {
        let start = Instant::now();
        let mut out = OutgoingStream::new(1, 10, 0);
        // All packets of a key have the timestamp of its beginning.
        let key = |sequence: u16| RelayedPacket { audio: false, ..packet(A, sequence, 5_000) };
        let first = out.relay(&key(0), start).expect("it begins");
        for sequence in 1..9_u16 {
            let now = ms(start, u64::from(sequence) * 20);
            out.relay(&key(sequence), now).expect("it goes on");
        }
        let now = ms(start, 260);
        assert!(!out.should_defer_noise(160, now));
        assert_eq!(out.next_frame(160, now).timestamp, first.timestamp + 260 * 8);
    }

    #[test]
    fn an_event_keeps_its_timestamp_and_audio_follows_behind_it() {
        let now = Instant::now();
        let mut out = OutgoingStream::new(1, 10, 0);
        let start = out.next_frame(160, now);
        let update = out.continue_event(320, ms(now, 20));
        assert_eq!((update.sequence, update.timestamp), (start.sequence + 1, start.timestamp));
        out.skip(160);
        assert_eq!(out.next_frame(160, ms(now, 60)).timestamp, start.timestamp + 480);
    }
}
