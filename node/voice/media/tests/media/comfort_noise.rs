//! Comfort noise for phones that suppress silence, on virtual time.

use std::time::{Duration, Instant};

use crate::common::{Phone, TIMEOUT, loopback};
use strowger_media::{Codec, EngineConfig, Event, LegKey, RecordingChunk, RecordingKey, SimulatedEngine};

/// A byte of loud speech in µ-law.
const SPEECH: u8 = 0x10;
const KEY: RecordingKey = RecordingKey(1);

/// A simulated engine, and the count of packets sent to it.
struct Harness {
    media: SimulatedEngine,
    now: Instant,
    sent: u64,
}

impl Harness {
    fn new() -> Self {
        let config = EngineConfig { ports: 30_690..=30_699, ..EngineConfig::default() };
        let now = Instant::now();
        Self { media: SimulatedEngine::new(config, now).expect("starts"), now, sent: 0 }
    }

    fn advance(&mut self, ms: u32) {
        for _ in 0..ms {
            self.now += Duration::from_millis(1);
            self.media.run(self.now);
        }
    }

    /// Sends a packet and runs the engine until it is received.
    fn send(&mut self, phone: &mut Phone, payload_type: u8, payload: &[u8]) {
        phone.sequence = phone.sequence.wrapping_add(1);
        phone.send_rtp(payload_type, payload);
        self.sent += 1;
        let deadline = Instant::now() + TIMEOUT;
        while self.media.engine.totals().packets_received < self.sent {
            assert!(Instant::now() < deadline, "packet not received");
            self.media.run(self.now);
        }
    }

    /// Sends 200 ms of speech.
    fn speak(&mut self, phone: &mut Phone) {
        for _ in 0..10 {
            self.send(phone, 0, &[SPEECH; 160]);
            phone.timestamp = phone.timestamp.wrapping_add(160);
            self.advance(20);
        }
    }

    /// The phone sends nothing for a while.
    fn pause(&mut self, phone: &mut Phone, ms: u32) {
        self.advance(ms);
        phone.timestamp = phone.timestamp.wrapping_add(ms * 8);
    }

    /// True if `AudioMissing` was emitted for this leg since the last call.
    fn reported_missing(&self, expected: LegKey) -> bool {
        let events = std::iter::from_fn(|| self.media.events.try_recv());
        let missing = events.filter(|event| matches!(event, Event::AudioMissing { leg, .. } if *leg == expected));
        missing.count() > 0
    }
}

/// The RMS level of the last half second that a phone received, and the number of non-speech packets. Asserts that none
/// is missing.
fn received_noise(phone: &Phone) -> (f64, usize) {
    let packets = std::iter::from_fn(|| phone.recv_timeout(Duration::from_millis(1)));
    let packets: Vec<_> = packets.collect();
    for pair in packets.windows(2) {
        assert_eq!(pair[1].sequence, pair[0].sequence.wrapping_add(1));
    }
    let is_speech = |payload: &[u8]| payload.iter().all(|byte| *byte == payload[0]);
    let noise = packets.iter().filter(|rtp| !is_speech(&rtp.payload));
    let last = packets.iter().rev().take(25);
    let audio: Vec<u8> = last.flat_map(|packet| packet.payload.clone()).collect();
    (rms(&audio), noise.count())
}

/// The RMS level of A-law samples.
fn rms(audio: &[u8]) -> f64 {
    let squares = audio.iter().map(|byte| f64::from(RecordingChunk::decode_sample(*byte)).powi(2));
    (squares.sum::<f64>() / audio.len() as f64).sqrt()
}

#[test]
fn dtx_pauses_are_filled_with_comfort_noise() {
    let mut harness = Harness::new();
    let join = |key, codec| Phone::join(&harness.media.engine, key, loopback(2), codec);
    let mut caller = join(1, Codec::Pcmu);
    let (agent, supervisor) = (join(2, Codec::Pcma), join(3, Codec::Pcma));
    let engine = &harness.media.engine;
    engine.bridge(caller.leg, agent.leg).expect("bridges");
    engine.mix(supervisor.leg, &[caller.leg]).expect("mixes");
    let channels: [&[LegKey]; 2] = [&[caller.leg], &[agent.leg]];
    let recorder = &harness.media.recorder;
    recorder.record(KEY, 0, channels).expect("records");

    // DTX is not detected yet, so the pause counts as missing audio.
    harness.speak(&mut caller);
    harness.pause(&mut caller, 2_200);
    assert!(harness.reported_missing(caller.leg));
    assert_eq!(received_noise(&agent).1, 0);
    assert!(received_noise(&supervisor).0 < 10.0);

    // It stops again without a comfort noise packet, and soft default noise follows.
    harness.speak(&mut caller);
    harness.pause(&mut caller, 1_000);
    let (soft, packets) = received_noise(&agent);
    assert!((12.0..25.0).contains(&soft), "{soft}");
    assert!((43..=48).contains(&packets), "{packets} packets of noise");
    let (soft, _) = received_noise(&supervisor);
    assert!((12.0..25.0).contains(&soft), "{soft}");
    // A crashed phone also stops without a comfort noise packet, so the normal timeout applies.
    harness.pause(&mut caller, 1_200);
    assert!(harness.reported_missing(caller.leg));
    for phone in [&agent, &supervisor] {
        received_noise(phone);
    }

    // After a comfort noise packet (−45 dBov), the pause is not reported as missing audio.
    harness.speak(&mut caller);
    harness.send(&mut caller, 13, &[45]);
    harness.pause(&mut caller, 2_200);
    assert!(!harness.reported_missing(caller.leg));
    let (loud, packets) = received_noise(&agent);
    assert!((150.0..210.0).contains(&loud), "{loud}");
    assert!((108..=111).contains(&packets), "{packets} packets of noise");
    let (loud, _) = received_noise(&supervisor);
    assert!((150.0..210.0).contains(&loud), "{loud}");
    harness.media.recorder.stop(KEY);
    harness.advance(1);
    let chunks = std::iter::from_fn(|| harness.media.chunks.recv_timeout(Duration::ZERO));
    let last = chunks.last().expect("final chunk");
    let caller_channel: Vec<u8> = last.audio.into_iter().step_by(2).collect();
    assert!((150.0..210.0).contains(&rms(&caller_channel)), "{}", rms(&caller_channel));

    // Speech follows the noise without a gap.
    harness.pause(&mut caller, 40);
    harness.speak(&mut caller);
    assert!((1..=3).contains(&received_noise(&agent).1));
    assert_eq!(harness.media.engine.totals().payload_dropped, 0);
}
