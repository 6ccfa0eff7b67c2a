//! Tests with senders that restart their RTP stream or send non-conforming DTMF, on virtual time.

use std::time::{Duration, Instant};

use strowger_media::srtp::{SrtpReceiver, SrtpSender};
use strowger_media::{Codec, EngineConfig, Event, MasterKey, SimulatedEngine, Suite};

use crate::common::{Phone, RtpPacket, TIMEOUT, loopback};

const EVENT: u8 = 101;
const SILENCE: u8 = 0xff;
const LOUD: u8 = 0x10;

struct Bridge {
    simulated: SimulatedEngine,
    now: Instant,
    sender: Phone,
    listener: Phone,
}

impl Bridge {
    fn new() -> Self {
        let config = EngineConfig { ports: 32_400..=32_439, ..EngineConfig::default() };
        let now = Instant::now();
        let simulated = SimulatedEngine::new(config, now).expect("starts");
        let [sender, listener] = [1, 2].map(|key| Phone::join(&simulated.engine, key, loopback(1), Codec::Pcmu));
        simulated.engine.bridge(sender.leg, listener.leg).expect("bridges");
        Self { simulated, now, sender, listener }
    }

    /// Sends a packet and advances time by 20 ms.
    fn send(&mut self, second_byte: u8, payload: &[u8]) {
        let before = self.simulated.engine.totals().packets_received;
        self.jump(1, 0);
        self.sender.send_rtp(second_byte, payload);
        let deadline = Instant::now() + TIMEOUT;
        while self.simulated.engine.totals().packets_received == before {
            assert!(Instant::now() < deadline, "packet not received");
            self.simulated.run(self.now);
        }
        for _ in 0..4 {
            self.now += Duration::from_millis(5);
            self.simulated.run(self.now);
        }
    }

    fn jump(&mut self, packets: i16, samples: i32) {
        self.sender.sequence = self.sender.sequence.wrapping_add_signed(packets);
        self.sender.timestamp = self.sender.timestamp.wrapping_add_signed(samples);
    }

    fn send_audio(&mut self, byte: u8, packets: usize) {
        for _ in 0..packets {
            self.send(0, &[byte; 160]);
            self.jump(0, 160);
        }
    }

    fn received(&self) -> Vec<RtpPacket> {
        std::iter::from_fn(|| self.listener.recv_timeout(Duration::from_millis(10))).collect()
    }
}

#[test]
fn audio_resumes_after_any_restart() {
    for is_mixed in [false, true] {
        for packets in [0, -20, -1_000, -2_900, 1_000, 20_000] {
            for samples in [0, -3_200, -160_000, 160_000] {
                let case = format!("{packets} packets, {samples} samples, mixed: {is_mixed}");
                let mut bridge = Bridge::new();
                if is_mixed {
                    bridge.simulated.engine.mix(bridge.listener.leg, &[bridge.sender.leg]).expect("mixes");
                }
                bridge.send_audio(SILENCE, 30);
                bridge.jump(packets, samples);
                bridge.send_audio(LOUD, 30);
                // A phone plays only packets whose sequence number and timestamp both advance.
                let mut played = bridge.received();
                played.dedup_by(|next, last| {
                    (next.sequence.wrapping_sub(last.sequence) as i16) <= 0
                        || (next.timestamp.wrapping_sub(last.timestamp) as i32) <= 0
                });
                let loud = played.iter().filter(|packet| packet.payload[80] < 0x20).count();
                assert!(loud >= if is_mixed { 23 } else { 26 }, "{case}: {loud} of 30");
            }
        }
    }
}

/// A sender's misbehaviour. It is called before each of a digit's six packets with the packet's index, and returns
/// false to drop the packet.
type Quirk = fn(&mut Bridge, u16) -> bool;

fn jump_if(bridge: &mut Bridge, is_due: bool, packets: i16, samples: i32) -> bool {
    if is_due {
        bridge.jump(packets, samples);
    }
    true
}

const QUIRKS: [(&str, Quirk); 9] = [
    ("none", |_, _| true),
    ("shared timestamp", |bridge, n| jump_if(bridge, n == 0, 0, -960)),
    ("timestamp jumps back", |bridge, n| jump_if(bridge, n == 0, 0, -160_000)),
    ("timestamp advances within a digit", |bridge, _| jump_if(bridge, true, 0, 160)),
    ("sequence restarts before a digit", |bridge, n| jump_if(bridge, n == 0, -1_000, 0)),
    ("stream restarts within a digit", |bridge, n| jump_if(bridge, n == 2, 9_000, 0)),
    ("no end packets", |_, n| n < 3),
    ("only end packets", |_, n| n >= 3),
    ("audio restarts before a digit", |bridge, n| {
        if n == 0 {
            bridge.jump(0, -160_000);
            bridge.send_audio(SILENCE, 5);
        }
        true
    }),
];

#[test]
fn each_digit_is_reported_and_relayed_once() {
    let events = [2, 5, 5, 2, 0, 11];
    for (name, quirk) in QUIRKS {
        for marker in [0x80, 0] {
            let mut bridge = Bridge::new();
            bridge.send_audio(SILENCE, 5);
            for event in events {
                for n in 0..6_u16 {
                    let [high, low] = ((n.min(3) + 1) * 160).to_be_bytes();
                    let flags = if n < 3 { 0x0a } else { 0x8a };
                    if quirk(&mut bridge, n) {
                        bridge.send(if n == 0 { EVENT | marker } else { EVENT }, &[event, flags, high, low]);
                    }
                }
                bridge.jump(0, 960);
            }
            bridge.send_audio(SILENCE, 15);
            let reported = std::iter::from_fn(|| bridge.simulated.events.try_recv());
            let reported = reported.filter_map(|event| match event {
                Event::Digit { digit, .. } => Some(digit.as_char()),
                _ => None,
            });
            assert_eq!(reported.collect::<String>(), "25520#", "{name}, {marker}");
            // A strict receiver distinguishes digits only by an increasing timestamp.
            let mut relayed = bridge.received();
            relayed.retain(|packet| packet.payload_type == EVENT);
            relayed.dedup_by(|next, last| (next.timestamp.wrapping_sub(last.timestamp) as i32) <= 0);
            let relayed: Vec<u8> = relayed.iter().map(|packet| packet.payload[0]).collect();
            assert_eq!(relayed, events, "{name}, {marker}");
        }
    }
}

/// 200 SRTP packets, starting at this sequence number and timestamp.
fn srtp_stream(key: &MasterKey, sequence: u16, timestamp: u32) -> Vec<Vec<u8>> {
    let mut outbound = SrtpSender::new(key);
    let packets = (0..200_u16).map(|n| {
        let mut bytes = vec![0x80, 0];
        bytes.extend(sequence.wrapping_add(n).to_be_bytes());
        bytes.extend((timestamp + u32::from(n) * 160).to_be_bytes());
        bytes.resize(80, 7);
        let length = outbound.protect_rtp(&mut bytes, 32).expect("fits");
        bytes.truncate(length);
        bytes
    });
    packets.collect()
}

#[test]
fn srtp_accepts_sender_restart_but_rejects_replay() {
    for suite in Suite::ALL {
        let key = MasterKey::new(suite, &vec![1; suite.key_bytes()]).expect("a key");
        for (first, second, timestamp) in
            [(5_000, 4_200, 32_000), (5_000, 5_000, 3_000_000_000), (65_500, 9_000, 32_000), (100, 50_000, 32_000)]
        {
            let packets = [srtp_stream(&key, first, 0), srtp_stream(&key, second, timestamp)].concat();
            let mut inbound = SrtpReceiver::new(&key, 0);
            for expected in [400, 0] {
                let mut copies = packets.clone();
                let decrypted = copies.iter_mut().filter_map(|packet| inbound.unprotect_rtp(packet).ok());
                assert_eq!(decrypted.count(), expected, "{first} to {second}");
            }
        }
    }
}
