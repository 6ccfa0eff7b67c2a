//! Thousands of DTMF digits at 2 % packet loss. With telephone events (RFC 4733) each is reported exactly once, even
//! after relaying; in-band, nearly all are.
//!
//! No sockets are used: packets are built as a phone would send them and fed to the receivers directly.

use std::time::{Duration, Instant};

use crate::coder::Encoder;
use crate::dtmf::{DigitReceiver, DigitSender, DtmfFrame};
use crate::inband_dtmf::{self, InbandDtmfDetector};
use crate::limits;
use crate::outgoing::{OutgoingStream, RelayedPacket};
use crate::rtp::Packet;
use crate::types::{Codec, Digit, LegKey};

/// Packet duration, in milliseconds and in samples.
const PACKET_MS: u32 = 20;
const SAMPLES: u32 = 160;
const PER_MS: u32 = 8;
const SSRC: u32 = 7;

/// A seeded generator (SplitMix64).
struct Dice(u64);

impl Dice {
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

    fn loses(&mut self) -> bool {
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
fn presses(dice: &mut Dice, count: usize, shortest_ms: u32) -> Vec<Press> {
    let mut code = 0;
    let press = |_| {
        if dice.below(5) > 0 {
            code = dice.below(16);
        }
        let event = u8::try_from(code).expect("below 16");
        Press {
            digit: Digit::from_event(event).expect("valid digit"),
            ms: shortest_ms + dice.below(100),
            pause_ms: shortest_ms + dice.below(100),
        }
    };
    (0..count).map(press).collect()
}

fn names(presses: &[Press]) -> String {
    presses.iter().map(|press| press.digit.as_char()).collect()
}

#[derive(Clone, Copy)]
struct Sent {
    after: Duration,
    sequence: u16,
    timestamp: u32,
    /// The telephone event; `None` for audio.
    event: Option<[u8; 4]>,
}

/// A phone's packets for these digits: an event every 20 ms, three end packets, and audio in the pauses.
fn events_of(presses: &[Press]) -> Vec<Sent> {
    let mut packets: Vec<Sent> = Vec::new();
    // Timestamp and sequence number both wrap during the test.
    let mut clock = u32::MAX - 1_000_000;
    let mut send = |timestamp: u32, event: Option<[u8; 4]>| {
        let number = u32::try_from(packets.len()).expect("fits in u32");
        packets.push(Sent {
            after: Duration::from_millis(u64::from(number * PACKET_MS)),
            sequence: (number % 0x1_0000) as u16,
            timestamp,
            event,
        });
    };
    for press in presses {
        let began = clock;
        let length = press.ms * PER_MS;
        let (mut shown, mut ends) = (0, 0);
        while ends < 3 {
            shown = (shown + SAMPLES).min(length);
            let is_end = shown == length;
            ends += u32::from(is_end);
            let flags = if is_end { 0x8a } else { 0x0a };
            let [_, _, high, low] = shown.to_be_bytes();
            send(began, Some([press.digit.event(), flags, high, low]));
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
fn received(packets: &[Sent], start: Instant) -> String {
    let (mut receiver, mut heard) = (DigitReceiver::default(), String::new());
    let mut last = Duration::ZERO;
    for packet in packets {
        // As the worker does between packets.
        while last + limits::SLOW_ROUND < packet.after {
            last += limits::SLOW_ROUND;
            let late = receiver.expire(start + last);
            heard.extend(late.map(|(digit, _)| digit.as_char()));
        }
        if let Some(event) = &packet.event {
            let now = start + packet.after;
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
            heard.extend(ended.map(|(digit, _)| digit.as_char()));
        }
    }
    let late = receiver.expire(start + last + Duration::from_secs(60));
    heard.extend(late.map(|(digit, _)| digit.as_char()));
    heard
}

/// The digits that a naive receiver reports: one per new timestamp.
fn heard_there(packets: &[Sent]) -> String {
    let mut last = None;
    let events = packets.iter().filter_map(|packet| {
        let [code, ..] = packet.event?;
        let is_new = last.replace(packet.timestamp) != Some(packet.timestamp);
        Digit::from_event(code).filter(|_| is_new)
    });
    events.map(Digit::as_char).collect()
}

fn without_lost(packets: Vec<Sent>, dice: &mut Dice) -> Vec<Sent> {
    packets.into_iter().filter(|_| !dice.loses()).collect()
}

/// The packets as relayed to the bridged peer.
fn relayed(packets: &[Sent], start: Instant) -> Vec<Sent> {
    let mut outgoing = OutgoingStream::new(1, 65_000, 5);
    let pass = |packet: &Sent| {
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
        let place = outgoing.relay(&relayed, start + packet.after)?;
        Some(Sent { sequence: place.sequence, timestamp: place.timestamp, ..*packet })
    };
    packets.iter().filter_map(pass).collect()
}

/// The packets that our own sender generates for these digits.
fn made(presses: &[Press], start: Instant) -> Vec<Sent> {
    let (mut sender, mut outgoing) = (DigitSender::default(), OutgoingStream::new(1, 65_000, 5));
    let (mut packets, mut after) = (Vec::new(), Duration::ZERO);
    for press in presses {
        assert!(sender.push(press.digit, press.ms));
        while let Some(frame) = sender.next_frame(SAMPLES) {
            after += Duration::from_millis(u64::from(PACKET_MS));
            match frame {
                DtmfFrame::Event { payload, span, first } => {
                    let place = if first {
                        outgoing.next_frame(SAMPLES, start + after)
                    } else {
                        outgoing.continue_event(span, start + after)
                    };
                    packets.push(Sent {
                        after,
                        sequence: place.sequence,
                        timestamp: place.timestamp,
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
fn ten_thousand_events_count_once_despite_losses() {
    let (mut dice, start) = (Dice::new(4_733), Instant::now());
    let presses = presses(&mut dice, 10_000, 40);
    let names = names(&presses);
    let arrived = without_lost(events_of(&presses), &mut dice);
    assert!(received(&arrived, start) == names, "from a phone");
    // The peer's network loses packets too.
    let passed = without_lost(relayed(&arrived, start), &mut dice);
    assert!(heard_there(&passed) == names, "relayed to another party");
    let sent = without_lost(made(&presses, start), &mut dice);
    assert!(heard_there(&sent) == names, "generated locally");
    let count = presses.len();
    println!("{count} digits received, relayed and generated: each reported once");
}

/// These digits as in-band tones in G.711.
fn sound_of(presses: &[Press]) -> Vec<u8> {
    let mut encoder = Encoder::new(Codec::Pcma);
    let mut sound = Vec::new();
    for press in presses {
        let length = press.ms * PER_MS;
        let whole = usize::try_from(length + press.pause_ms * PER_MS).expect("short");
        let from = sound.len();
        sound.resize(from + whole, 0);
        inband_dtmf::write_tone(press.digit, 0, length, &mut encoder, &mut sound[from..]);
    }
    sound
}

/// The digits detected in `audio` under packet loss.
fn heard_in(sound: &[u8], mut is_lost: impl FnMut() -> bool) -> String {
    let (mut ear, mut heard) = (InbandDtmfDetector::new(), String::new());
    let start = Instant::now();
    let mut timestamp = u32::MAX - 100_000;
    for payload in sound.chunks(160) {
        let packet = Packet { marker: false, payload_type: 8, sequence: 0, timestamp, ssrc: SSRC, payload };
        timestamp = timestamp.wrapping_add(SAMPLES);
        if !is_lost() {
            let note = |(digit, _): (Digit, u32)| heard.push(digit.as_char());
            ear.feed(Codec::Pcma, &packet, start, note);
        }
    }
    let late = ear.expire(start + limits::DIGIT_TIMEOUT);
    heard.extend(late.map(|(digit, _)| digit.as_char()));
    heard
}

/// True if `digits` is a subsequence of `pressed`.
fn is_part_of(heard: &str, pressed: &str) -> bool {
    let mut pressed = pressed.chars();
    heard.chars().all(|key| pressed.any(|one| one == key))
}

fn tones_are_heard(count: usize) {
    let mut dice = Dice::new(23);
    let presses = presses(&mut dice, count, 80);
    let (names, sound) = (names(&presses), sound_of(&presses));
    assert!(heard_in(&sound, || false) == names, "without losses");
    let heard = heard_in(&sound, || dice.loses());
    let missing = count - heard.len().min(count);
    println!("{missing} of {count} tones are missing with 2 % loss");
    assert!(is_part_of(&heard, &names), "no duplicate digits");
    assert!(missing * 200 <= count, "{missing} of {count} are missing");
}

#[test]
fn tones_are_heard_and_seldom_missed_with_losses() {
    tones_are_heard(1_000);
}

#[test]
#[ignore = "make test-long PART=crates"]
fn ten_thousand_tones_are_heard() {
    tones_are_heard(10_000);
}
