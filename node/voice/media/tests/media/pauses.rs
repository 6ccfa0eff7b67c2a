//! Comfort noise for phones that suppress silence, on virtual time.

use std::time::{Duration, Instant};

use crate::common::{PATIENCE, Phone, local};
use strowger_media::{Codec, EngineConfig, Event, LegKey, RecordingChunk, RecordingKey, SimulatedEngine};

/// A byte of loud speech in µ-law.
const SPEECH: u8 = 0x10;
const KEY: RecordingKey = RecordingKey(1);

/// A simulated engine, and the count of packets sent to it.
struct Line {
    exchange: SimulatedEngine,
    now: Instant,
    sent: u64,
}

impl Line {
    fn new() -> Self {
        let config = EngineConfig { ports: 30_690..=30_699, ..EngineConfig::default() };
        let now = Instant::now();
        Self { exchange: SimulatedEngine::new(config, now).expect("starts"), now, sent: 0 }
    }

    fn pass(&mut self, ms: u32) {
        for _ in 0..ms {
            self.now += Duration::from_millis(1);
            self.exchange.run(self.now);
        }
    }

    /// Sends a packet and runs the engine until it is received.
    fn send(&mut self, phone: &mut Phone, payload_type: u8, payload: &[u8]) {
        phone.sequence = phone.sequence.wrapping_add(1);
        phone.raw(payload_type, payload);
        self.sent += 1;
        let give_up = Instant::now() + PATIENCE;
        while self.exchange.engine.totals().packets_received < self.sent {
            assert!(Instant::now() < give_up, "packet not received");
            self.exchange.run(self.now);
        }
    }

    /// Sends 200 ms of speech.
    fn speak(&mut self, phone: &mut Phone) {
        for _ in 0..10 {
            self.send(phone, 0, &[SPEECH; 160]);
            phone.timestamp = phone.timestamp.wrapping_add(160);
            self.pass(20);
        }
    }

    /// The phone sends nothing for a while.
    fn pause(&mut self, phone: &mut Phone, ms: u32) {
        self.pass(ms);
        phone.timestamp = phone.timestamp.wrapping_add(ms * 8);
    }

    /// True if `AudioMissing` was emitted for this leg since the last call.
    fn misses(&self, wanted: LegKey) -> bool {
        let events = std::iter::from_fn(|| self.exchange.events.try_recv());
        let missing = events.filter(|event| matches!(event, Event::AudioMissing { leg, .. } if *leg == wanted));
        missing.count() > 0
    }
}

/// The RMS level of the last half second that a phone received, and the number of non-speech packets. Asserts that none
/// is missing.
fn heard(phone: &Phone) -> (f64, usize) {
    let packets = std::iter::from_fn(|| phone.listen_for(Duration::from_millis(1)));
    let packets: Vec<_> = packets.collect();
    for pair in packets.windows(2) {
        assert_eq!(pair[1].sequence, pair[0].sequence.wrapping_add(1));
    }
    let is_speech = |payload: &[u8]| payload.iter().all(|byte| *byte == payload[0]);
    let noise = packets.iter().filter(|one| !is_speech(&one.payload));
    let last = packets.iter().rev().take(25);
    let sound: Vec<u8> = last.flat_map(|packet| packet.payload.clone()).collect();
    (size(&sound), noise.count())
}

/// The RMS level of A-law samples.
fn size(sound: &[u8]) -> f64 {
    let squares = sound.iter().map(|byte| f64::from(RecordingChunk::decode_sample(*byte)).powi(2));
    (squares.sum::<f64>() / sound.len() as f64).sqrt()
}

#[test]
fn pauses_of_a_phone_are_heard_as_noise() {
    let mut line = Line::new();
    let join = |key, codec| Phone::join(&line.exchange.engine, key, local(2), codec);
    let mut caller = join(1, Codec::Pcmu);
    let (agent, supervisor) = (join(2, Codec::Pcma), join(3, Codec::Pcma));
    let engine = &line.exchange.engine;
    engine.bridge(caller.leg, agent.leg).expect("bridges");
    engine.mix(supervisor.leg, &[caller.leg]).expect("mixes");
    let channels: [&[LegKey]; 2] = [&[caller.leg], &[agent.leg]];
    let recorder = &line.exchange.recorder;
    recorder.record(KEY, 0, channels).expect("records");

    // DTX is not detected yet, so the pause counts as missing audio.
    line.speak(&mut caller);
    line.pause(&mut caller, 2_200);
    assert!(line.misses(caller.leg));
    assert_eq!(heard(&agent).1, 0);
    assert!(heard(&supervisor).0 < 10.0);

    // It stops again without a comfort noise packet, and soft default noise follows.
    line.speak(&mut caller);
    line.pause(&mut caller, 1_000);
    let (soft, packets) = heard(&agent);
    assert!((12.0..25.0).contains(&soft), "{soft}");
    assert!((43..=48).contains(&packets), "{packets} packets of noise");
    let (soft, _) = heard(&supervisor);
    assert!((12.0..25.0).contains(&soft), "{soft}");
    // A dead phone stops the same way, so the normal timeout applies.
    line.pause(&mut caller, 1_200);
    assert!(line.misses(caller.leg));
    for phone in [&agent, &supervisor] {
        heard(phone);
    }

    // After a comfort noise packet (−45 dBov), the pause is not reported as missing audio.
    line.speak(&mut caller);
    line.send(&mut caller, 13, &[45]);
    line.pause(&mut caller, 2_200);
    assert!(!line.misses(caller.leg));
    let (loud, packets) = heard(&agent);
    assert!((150.0..210.0).contains(&loud), "{loud}");
    assert!((108..=111).contains(&packets), "{packets} packets of noise");
    let (loud, _) = heard(&supervisor);
    assert!((150.0..210.0).contains(&loud), "{loud}");
    line.exchange.recorder.stop(KEY);
    line.pass(1);
    let passages = std::iter::from_fn(|| line.exchange.passages.recv_timeout(Duration::ZERO));
    let last = passages.last().expect("final chunk");
    let own: Vec<u8> = last.sound.into_iter().step_by(2).collect();
    assert!((150.0..210.0).contains(&size(&own)), "{}", size(&own));

    // Speech follows the noise without a gap.
    line.pause(&mut caller, 40);
    line.speak(&mut caller);
    assert!((1..=3).contains(&heard(&agent).1));
    assert_eq!(line.exchange.engine.totals().payload_dropped, 0);
}
