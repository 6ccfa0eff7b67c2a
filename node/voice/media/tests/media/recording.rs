//! Call recording. Each phone sends its own tone, and each channel is checked by frequency.

use std::time::Duration;

use crate::common::{Phone, TIMEOUT, TONES, engine, loopback, power_ratio, send_tones};
use strowger_media::{CHUNK_BYTES, Codec, Recorder, RecordingChunk, RecordingKey};

const KEY: RecordingKey = RecordingKey(77);

/// The middle half of one channel of a chunk.
fn channel(chunk: &RecordingChunk, index: usize) -> Vec<i16> {
    let samples = chunk.audio.iter().skip(index).step_by(2);
    let samples: Vec<i16> = samples.map(|byte| RecordingChunk::decode_sample(*byte)).collect();
    let quarter = samples.len() / 4;
    samples[quarter..3 * quarter].to_vec()
}

/// Asserts that a channel has these tones and no other.
fn assert_tones(chunk: &RecordingChunk, index: usize, expected: &[u16]) {
    let audio = channel(chunk, index);
    for hz in TONES {
        let ratio = power_ratio(&audio, hz);
        let is_expected = if expected.contains(&hz) { ratio > 0.3 } else { ratio < 0.01 };
        assert!(is_expected, "channel {index}: {ratio} of the power is at {hz} Hz");
    }
}

#[test]
fn bridged_pair_is_recorded_and_stays_on_the_relay() {
    let (engine, _events) = engine(30_460..=30_469, 2);
    let join = |key| Phone::join(&engine, key, loopback(2), Codec::Pcmu);
    let mut phones: Vec<Phone> = (1..=3).map(join).collect();
    let [caller, agent, third] = [0, 1, 2].map(|n| phones[n].leg);
    engine.bridge(caller, agent).expect("bridges");
    let (recorder, chunks) = Recorder::start(&engine).expect("starts");
    recorder.record(KEY, 400, [&[caller], &[agent]]).expect("records");
    send_tones(&mut phones[..2], 105);
    assert_eq!(engine.totals().legs_mixed, 0);
    let first = chunks.recv_timeout(TIMEOUT).expect("first chunk");
    assert_eq!((first.key, first.at), (KEY, 400));
    assert_eq!(first.audio.len(), CHUNK_BYTES);
    assert_tones(&first, 0, &[500]);
    assert_tones(&first, 1, &[900]);
    // The relay still forwards packets unchanged.
    assert_eq!(phones[0].recv().payload.len(), 160);
    // A third party joins, and the caller leaves.
    recorder.record(KEY, 0, [&[], &[agent, third]]).expect("changes sources");
    send_tones(&mut phones, 85);
    let second = chunks.recv_timeout(TIMEOUT).expect("second chunk");
    let samples = CHUNK_BYTES as u64 / 2;
    assert_eq!(second.at, 400 + samples, "without a gap");
    recorder.stop(KEY);
    let rest = chunks.recv_timeout(TIMEOUT).expect("final chunk");
    assert_eq!(rest.at, second.at + samples);
    assert!(rest.audio.len() < CHUNK_BYTES);
    assert_tones(&rest, 1, &[900, 1_300]);
    assert!(channel(&rest, 0).iter().all(|sample| sample.abs() < 16));
    assert_eq!(recorder.dropped(), 0);
    // A closed leg is recorded as silence.
    engine.close(agent).expect("closes");
    recorder.record(KEY, 0, [&[agent], &[]]).expect("records");
    recorder.stop(KEY);
    let last = chunks.recv_timeout(Duration::from_millis(300));
    assert!(last.is_none_or(|last| channel(&last, 0).iter().all(|value| value.abs() < 16)));
}
