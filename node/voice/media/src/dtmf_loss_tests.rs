//! Tests with thousands of DTMF digits at 2 % packet loss. Digits sent as telephone events (RFC 4733) must each be
//! reported exactly once, even after relaying. Of in-band digits, nearly all must be detected.
//!
//! No sockets are used: packets are built as a phone would send them and fed to the receivers directly.

use std::time::{Duration, Instant};

use crate::codec::Encoder;
use crate::dtmf::{DigitReceiver, DigitSender, DtmfFrame};
use crate::inband_dtmf::{self, InbandDtmfDetector};
use crate::limits;
use crate::outgoing::{OutgoingStream, RelayedPacket};
use crate::rtp::Packet;
use crate::types::{Codec, Digit, LegKey};

/// Packet duration, in milliseconds and in samples.
const PACKET_MS: u32 = 20;
const SAMPLES: u32 = 160;
const SAMPLES_PER_MS: u32 = 8;
const SSRC: u32 = 7;

/// A seeded generator (SplitMix64).
struct Rng(u64);

impl Rng {
    /// Prints the seed, so that a failure can be reproduced.
    fn new(seed: u64) -> Self {
        println!("seed {seed}");
        Self(seed)
    }

    fn below(&mut self, bound: u32) -> u32 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        u32::try_from((mixed ^ (mixed >> 31)) % u64::from(bound)).expect("below a small bound")
    }

    fn is_lost(&mut self) -> bool {
        self.below(100) < 2
    }
}

/// A digit, its duration and the pause after it.
#[derive(Clone, Copy)]
struct Press {
    digit: Digit,
    ms: u32,
    pause_ms: u32,
}

/// Random digits, a fifth of which repeat the previous one.
fn generate_presses(rng: &mut Rng, count: usize, shortest_ms: u32) -> Vec<Press> {
    let mut code = 0;
    let press = |_| {
        if rng.below(5) > 0 {
            code = rng.below(16);
        }
        let event = u8::try_from(code).expect("below 16");
        Press {
            digit: Digit::from_event(event).expect("valid digit"),
            ms: shortest_ms + rng.below(100),
            pause_ms: shortest_ms + rng.below(100),
        }
    };
    (0..count).map(press).collect()
}

fn digit_string(presses: &[Press]) -> String {
    presses.iter().map(|press| press.digit.as_char()).collect()
}

#[derive(Clone, Copy)]
struct TestPacket {
    offset: Duration,
    sequence: u16,
    timestamp: u32,
    /// The telephone event; `None` for audio.
    event: Option<[u8; 4]>,
}

/// A phone's packets for these digits: an event every 20 ms, three end packets, and audio in the pauses.
fn phone_packets(presses: &[Press]) -> Vec<TestPacket> {
    let mut packets: Vec<TestPacket> = Vec::new();
    // Timestamp and sequence number both wrap during the test.
    let mut clock = u32::MAX - 1_000_000;
    let mut send = |timestamp: u32, event: Option<[u8; 4]>| {
        let number = u32::try_from(packets.len()).expect("fits in u32");
        packets.push(TestPacket {
            offset: Duration::from_millis(u64::from(number * PACKET_MS)),
            sequence: (number % 0x1_0000) as u16,
            timestamp,
            event,
        });
    };
    for press in presses {
        let started = clock;
        let length = press.ms * SAMPLES_PER_MS;
        let (mut duration, mut ends) = (0, 0);
        while ends < 3 {
            duration = (duration + SAMPLES).min(length);
            let is_end = duration == length;
            ends += u32::from(is_end);
            let flags = if is_end { 0x8a } else { 0x0a };
            let [_, _, high, low] = duration.to_be_bytes();
            send(started, Some([press.digit.event(), flags, high, low]));
            clock = clock.wrapping_add(SAMPLES);
        }
        for _ in 0..press.pause_ms / PACKET_MS {
            send(clock, None);
            clock = clock.wrapping_add(SAMPLES);
        }
    }
    packets
}

/// The digits that our receiver reports.
fn received_digits(packets: &[TestPacket], start: Instant) -> String {
    let (mut receiver, mut digits) = (DigitReceiver::default(), String::new());
    let mut last = Duration::ZERO;
    for packet in packets {
        // Run the timeout check, as the worker does between packets.
        while last + limits::HOUSEKEEPING_INTERVAL < packet.offset {
            last += limits::HOUSEKEEPING_INTERVAL;
            let late = receiver.expire(start + last);
            digits.extend(late.map(|(digit, _)| digit.as_char()));
        }
        if let Some(event) = &packet.event {
            let now = start + packet.offset;
            let packet = Packet {
                marker: false,
                payload_type: 101,
                sequence: packet.sequence,
                timestamp: packet.timestamp,
                ssrc: SSRC,
                payload: event,
            };
            let (_, ended) = receiver.receive(&packet, now);
            let ended = ended.into_iter().flatten();
            digits.extend(ended.map(|(digit, _)| digit.as_char()));
        }
    }
    let late = receiver.expire(start + last + Duration::from_secs(60));
    digits.extend(late.map(|(digit, _)| digit.as_char()));
    digits
}

/// The digits that a naive receiver reports: one per new timestamp.
fn naive_digits(packets: &[TestPacket]) -> String {
    let mut last = None;
    let events = packets.iter().filter_map(|packet| {
        let [code, ..] = packet.event?;
        let is_new = last.replace(packet.timestamp) != Some(packet.timestamp);
        Digit::from_event(code).filter(|_| is_new)
    });
    events.map(Digit::as_char).collect()
}

fn apply_loss(packets: Vec<TestPacket>, rng: &mut Rng) -> Vec<TestPacket> {
    packets.into_iter().filter(|_| !rng.is_lost()).collect()
}

/// The packets as relayed to the bridged peer.
fn relay_packets(packets: &[TestPacket], start: Instant) -> Vec<TestPacket> {
    let mut outgoing = OutgoingStream::new(1, 65_000, 5);
    let relay = |packet: &TestPacket| {
        let audio = packet.event.is_none();
        let relayed = RelayedPacket {
            from: LegKey(1),
            count: 0,
            stream: 0,
            sequence: packet.sequence,
            timestamp: packet.timestamp,
            samples: SAMPLES,
            audio,
        };
        let position = outgoing.relay(&relayed, start + packet.offset)?;
        Some(TestPacket { sequence: position.sequence, timestamp: position.timestamp, ..*packet })
    };
    packets.iter().filter_map(relay).collect()
}

/// The packets that our own sender generates for these digits.
fn generate_packets(presses: &[Press], start: Instant) -> Vec<TestPacket> {
    let (mut sender, mut outgoing) = (DigitSender::default(), OutgoingStream::new(1, 65_000, 5));
    let (mut packets, mut offset) = (Vec::new(), Duration::ZERO);
    for press in presses {
        assert!(sender.push(press.digit, press.ms));
        while let Some(frame) = sender.next_frame(SAMPLES) {
            offset += Duration::from_millis(u64::from(PACKET_MS));
            match frame {
                DtmfFrame::Event { payload, span, first } => {
                    let position = if first {
                        outgoing.next_frame(SAMPLES, start + offset)
                    } else {
                        outgoing.continue_event(span, start + offset)
                    };
                    packets.push(TestPacket {
                        offset,
                        sequence: position.sequence,
                        timestamp: position.timestamp,
                        event: Some(payload),
                    });
                }
                DtmfFrame::Pause => outgoing.skip(SAMPLES),
            }
        }
    }
    packets
}

#[test]
fn ten_thousand_events_are_reported_once_despite_loss() {
    let (mut rng, start) = (Rng::new(4_733), Instant::now());
    let presses = generate_presses(&mut rng, 10_000, 40);
    let expected = digit_string(&presses);
    let arrived = apply_loss(phone_packets(&presses), &mut rng);
    assert!(received_digits(&arrived, start) == expected, "from a phone");
    // The peer's network loses packets too.
    let forwarded = apply_loss(relay_packets(&arrived, start), &mut rng);
    assert!(naive_digits(&forwarded) == expected, "relayed to another party");
    let sent = apply_loss(generate_packets(&presses, start), &mut rng);
    assert!(naive_digits(&sent) == expected, "generated locally");
    let count = presses.len();
    println!("{count} digits received, relayed and generated: each reported once");
}

/// These digits as in-band tones in G.711.
fn tone_audio(presses: &[Press]) -> Vec<u8> {
    let mut encoder = Encoder::new(Codec::Pcma);
    let mut audio = Vec::new();
    for press in presses {
        let length = press.ms * SAMPLES_PER_MS;
        let total = usize::try_from(length + press.pause_ms * SAMPLES_PER_MS).expect("short");
        let from = audio.len();
        audio.resize(from + total, 0);
        inband_dtmf::write_tone(press.digit, 0, length, &mut encoder, &mut audio[from..]);
    }
    audio
}

/// The digits detected in `audio` under packet loss.
fn detect(audio: &[u8], mut is_lost: impl FnMut() -> bool) -> String {
    let (mut detector, mut digits) = (InbandDtmfDetector::new(), String::new());
    let start = Instant::now();
    let mut timestamp = u32::MAX - 100_000;
    for payload in audio.chunks(160) {
        let packet = Packet { marker: false, payload_type: 8, sequence: 0, timestamp, ssrc: SSRC, payload };
        timestamp = timestamp.wrapping_add(SAMPLES);
        if !is_lost() {
            let collect = |(digit, _): (Digit, u32)| digits.push(digit.as_char());
            detector.feed(Codec::Pcma, &packet, start, collect);
        }
    }
    let late = detector.expire(start + limits::DIGIT_TIMEOUT);
    digits.extend(late.map(|(digit, _)| digit.as_char()));
    digits
}

/// True if `digits` is a subsequence of `pressed`.
fn is_subsequence(digits: &str, pressed: &str) -> bool {
    let mut pressed = pressed.chars();
    digits.chars().all(|key| pressed.any(|c| c == key))
}

fn check_inband_detection(count: usize) {
    let mut rng = Rng::new(23);
    let presses = generate_presses(&mut rng, count, 80);
    let (expected, audio) = (digit_string(&presses), tone_audio(&presses));
    assert!(detect(&audio, || false) == expected, "without losses");
    let digits = detect(&audio, || rng.is_lost());
    let missing = count - digits.len().min(count);
    println!("{missing} of {count} tones are missing with 2 % loss");
    assert!(is_subsequence(&digits, &expected), "no duplicate digits");
    assert!(missing * 200 <= count, "{missing} of {count} are missing");
}

#[test]
fn inband_digits_are_rarely_missed_under_loss() {
    check_inband_detection(1_000);
}

#[test]
#[ignore = "make test-long PART=crates"]
fn ten_thousand_inband_digits_are_detected() {
    check_inband_detection(10_000);
}
