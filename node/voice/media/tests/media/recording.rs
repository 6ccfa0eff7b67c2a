//! Call recording. Each phone sends its own tone, and each channel is checked by frequency.

use std::time::Duration;

use crate::common::{PATIENCE, Phone, TONES, engine, local, share, talk};
use strowger_media::{Codec, PASSAGE_BYTES, Recorder, RecordingChunk, RecordingKey};

const KEY: RecordingKey = RecordingKey(77);

/// The middle half of one channel of a chunk.
fn channel(passage: &RecordingChunk, number: usize) -> Vec<i16> {
    let all = passage.sound.iter().skip(number).step_by(2);
    let all: Vec<i16> = all.map(|byte| RecordingChunk::decode_sample(*byte)).collect();
    let quarter = all.len() / 4;
    all[quarter..3 * quarter].to_vec()
}

/// Asserts that a channel has these tones and no other.
fn assert_has(passage: &RecordingChunk, number: usize, wanted: &[u16]) {
    let sound = channel(passage, number);
    for hz in TONES {
        let share = share(&sound, hz);
        let fits = if wanted.contains(&hz) { share > 0.3 } else { share < 0.01 };
        assert!(fits, "channel {number}: {share} of the power is at {hz} Hz");
    }
}

#[test]
fn bridged_pair_is_recorded_and_stays_on_the_relay() {
    let (engine, _events) = engine(30_460..=30_469, 2);
    let join = |key| Phone::join(&engine, key, local(2), Codec::Pcmu);
    let mut phones: Vec<Phone> = (1..=3).map(join).collect();
    let [caller, agent, third] = [0, 1, 2].map(|n| phones[n].leg);
    engine.bridge(caller, agent).expect("bridges");
    let (recorder, passages) = Recorder::start(&engine).expect("starts");
    recorder.record(KEY, 400, [&[caller], &[agent]]).expect("records");
    talk(&mut phones[..2], 105);
    assert_eq!(engine.totals().legs_mixed, 0);
    let first = passages.recv_timeout(PATIENCE).expect("first chunk");
    assert_eq!((first.key, first.at), (KEY, 400));
    assert_eq!(first.sound.len(), PASSAGE_BYTES);
    assert_has(&first, 0, &[500]);
    assert_has(&first, 1, &[900]);
    // The relay still forwards packets unchanged.
    assert_eq!(phones[0].listen().payload.len(), 160);
    // A third party joins, and the caller leaves.
    recorder.record(KEY, 0, [&[], &[agent, third]]).expect("changes sources");
    talk(&mut phones, 85);
    let second = passages.recv_timeout(PATIENCE).expect("second chunk");
    let samples = PASSAGE_BYTES as u64 / 2;
    assert_eq!(second.at, 400 + samples, "without a gap");
    recorder.stop(KEY);
    let rest = passages.recv_timeout(PATIENCE).expect("final chunk");
    assert_eq!(rest.at, second.at + samples);
    assert!(rest.sound.len() < PASSAGE_BYTES);
    assert_has(&rest, 1, &[900, 1_300]);
    assert!(channel(&rest, 0).iter().all(|sample| sample.abs() < 16));
    assert_eq!(recorder.dropped(), 0);
    // A closed leg is recorded as silence.
    engine.close(agent).expect("closes");
    recorder.record(KEY, 0, [&[agent], &[]]).expect("records");
    recorder.stop(KEY);
    let last = passages.recv_timeout(Duration::from_millis(300));
    assert!(last.is_none_or(|last| channel(&last, 0).iter().all(|one| one.abs() < 16)));
}
