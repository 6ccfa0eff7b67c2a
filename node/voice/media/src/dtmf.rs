//! Telephone events (RFC 4733): reports one digit per received key press, and sends digits frame by frame.
//!
//! The sender only produces payloads; the outgoing stream supplies sequence numbers and timestamps.

mod receiver;

use std::collections::VecDeque;

pub(crate) use self::receiver::{DigitReceiver, EventPosition, ReceivedDigit};
use crate::limits;
use crate::types::Digit;

/// Timestamp units per millisecond of `telephone-event/8000`.
const UNITS_PER_MS: u32 = 8;
/// Power level of outbound events, in −dBm0 (RFC 4733 §2.3.4); the customary value.
const VOLUME: u8 = 10;
/// The end of an event is sent three times (RFC 4733 §2.5.1.4).
const END_PACKETS: u8 = 3;

#[derive(Debug, Default)]
pub(crate) struct DigitSender {
    queue: VecDeque<(Digit, u32)>,
    current: Option<OutboundDigit>,
    /// Remaining inter-digit pause, in samples.
    pause: u32,
}

#[derive(Debug)]
struct OutboundDigit {
    digit: Digit,
    total: u32,
    /// `duration` is the digit's length as reported so far. `span` also counts the repeated end packets. Both are in
    /// samples.
    duration: u32,
    span: u32,
    end_packets_sent: u8,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DtmfFrame {
    Event {
        payload: [u8; 4],
        /// Samples since the digit started, including this frame.
        span: u32,
        /// Starts a digit: needs a new timestamp and the marker bit.
        first: bool,
    },
    /// Silence between digits.
    Pause,
}

impl DigitSender {
    /// Queues a digit; false if the queue is full.
    pub(crate) fn push(&mut self, digit: Digit, ms: u32) -> bool {
        if self.queue.len() >= limits::DIGIT_QUEUE {
            return false;
        }
        let ms = ms.clamp(limits::DIGIT_MS_MIN, limits::DIGIT_MS_MAX);
        self.queue.push_back((digit, ms * UNITS_PER_MS));
        true
    }

    pub(crate) fn is_busy(&self) -> bool {
        self.current.is_some() || self.pause > 0 || !self.queue.is_empty()
    }

    /// The next frame, `samples` long; `None` when there is nothing to send.
    pub(crate) fn next_frame(&mut self, samples: u32) -> Option<DtmfFrame> {
        if self.current.is_none() {
            if self.pause > 0 {
                self.pause = self.pause.saturating_sub(samples);
                return Some(DtmfFrame::Pause);
            }
            let (digit, total) = self.queue.pop_front()?;
            self.current = Some(OutboundDigit { digit, total, duration: 0, span: 0, end_packets_sent: 0 });
        }
        let sending = self.current.as_mut()?;
        let first = sending.span == 0;
        sending.span += samples;
        sending.duration = sending.span.min(sending.total);
        let end = sending.duration == sending.total;
        let [_, _, high, low] = sending.duration.to_be_bytes();
        let flags = VOLUME | if end { 0x80 } else { 0 };
        let payload = [sending.digit.event(), flags, high, low];
        let span = sending.span;
        sending.end_packets_sent += u8::from(end);
        if sending.end_packets_sent == END_PACKETS {
            let silent = sending.span.saturating_sub(sending.total);
            self.pause = (limits::DIGIT_PAUSE_MS * UNITS_PER_MS).saturating_sub(silent);
            self.current = None;
        }
        Some(DtmfFrame::Event { payload, span, first })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rtp::Packet;
    use std::time::{Duration, Instant};

    /// Feeds an event packet with a constant sequence number and no marker.
    fn feed(
        receiver: &mut DigitReceiver,
        ssrc: u32,
        timestamp: u32,
        payload: &[u8],
        now: Instant,
    ) -> [Option<ReceivedDigit>; 2] {
        let packet = Packet { marker: false, payload_type: 101, sequence: 0, timestamp, ssrc, payload };
        receiver.receive(&packet, now).1
    }

    fn payload(event: u8, end: bool, length: u16) -> [u8; 4] {
        let [high, low] = length.to_be_bytes();
        [event, if end { 0x8a } else { 0x0a }, high, low]
    }

    fn digit_of(key: char, ms: u32) -> Option<ReceivedDigit> {
        Digit::from_char(key).map(|digit| (digit, ms))
    }

    #[test]
    fn digit_is_reported_once_despite_duplicates_and_reordering() {
        let now = Instant::now();
        let mut receiver = DigitReceiver::default();
        for length in [160, 320, 480] {
            assert_eq!(feed(&mut receiver, 1, 500, &payload(5, false, length), now), [None, None]);
        }
        assert_eq!(feed(&mut receiver, 1, 500, &payload(5, true, 800), now), [None, digit_of('5', 100)]);
        for _ in 0..2 {
            assert_eq!(feed(&mut receiver, 1, 500, &payload(5, true, 800), now), [None, None]);
        }
        assert_eq!(feed(&mut receiver, 1, 500, &payload(5, false, 640), now), [None, None]);
        assert_eq!(feed(&mut receiver, 1, 2_000, &payload(5, true, 800), now), [None, digit_of('5', 100)]);
    }

    #[test]
    fn lost_start_or_end_packets_still_yield_one_digit() {
        let now = Instant::now();
        let mut receiver = DigitReceiver::default();
        assert_eq!(feed(&mut receiver, 1, 500, &payload(11, false, 400), now), [None, None]);
        let both = feed(&mut receiver, 1, 5_000, &payload(3, true, 640), now);
        assert_eq!(both, [digit_of('#', 50), digit_of('3', 80)]);
        assert_eq!(feed(&mut receiver, 1, 9_000, &payload(0, false, 160), now), [None, None]);
        assert_eq!(receiver.expire(now + Duration::from_millis(199)), None);
        assert_eq!(receiver.expire(now + Duration::from_millis(200)), digit_of('0', 20));
        assert_eq!(receiver.expire(now + Duration::from_secs(9)), None);
        assert_eq!(feed(&mut receiver, 1, 9_000, &payload(0, true, 800), now), [None, None]);
    }

    #[test]
    fn long_digits_hook_flash_and_ssrc_changes_are_handled() {
        let now = Instant::now();
        let mut receiver = DigitReceiver::default();
        feed(&mut receiver, 1, 0, &payload(1, false, 0xffff), now);
        feed(&mut receiver, 1, 0xffff, &payload(1, false, 160), now);
        let ended = feed(&mut receiver, 1, 0xffff, &payload(1, true, 801), now);
        assert_eq!(ended, [None, digit_of('1', (0xffff + 801) / 8)]);
        assert_eq!(feed(&mut receiver, 1, 100_000, &payload(16, true, 800), now), [None, None], "flash");
        assert_eq!(feed(&mut receiver, 2, 10, &payload(7, true, 800), now), [None, digit_of('7', 100)]);
        assert_eq!(feed(&mut receiver, 2, 5_000, &[7, 0x8a, 0], now), [None, None], "short");
    }

    #[test]
    fn sent_digits_round_trip() {
        let mut sender = DigitSender::default();
        for (digit, ms) in ["1", "1", "#"].iter().zip([10, 100, 99_999]) {
            let digit = digit.chars().next().and_then(Digit::from_char).expect("valid digit");
            assert!(sender.push(digit, ms));
        }
        let now = Instant::now();
        let (mut receiver, mut received) = (DigitReceiver::default(), Vec::new());
        let (mut clock, mut start, mut ends) = (0u32, 0, 0);
        while let Some(frame) = sender.next_frame(160) {
            if let DtmfFrame::Event { payload, first, .. } = frame {
                start = if first { clock } else { start };
                ends += u32::from(payload[1] >> 7);
                received.extend(feed(&mut receiver, 9, start, &payload, now).into_iter().flatten());
            }
            clock += 160;
        }
        let expected: Vec<_> =
            [digit_of('1', 40), digit_of('1', 100), digit_of('#', 8_000)].into_iter().flatten().collect();
        assert_eq!((received, ends), (expected, 9));
        assert!(!sender.is_busy());
        let digit = Digit::from_event(1).expect("valid digit");
        assert_eq!((0..100).filter(|_| sender.push(digit, 50)).count(), limits::DIGIT_QUEUE);
    }
}
