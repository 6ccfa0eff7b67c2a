//! G.722 phones, which use an independent codec implementation and are checked by the tones they receive.

use std::f64::consts::TAU;
use std::time::{Duration, Instant};

use crate::common::{Phone, engine, local};
use audio_codec::g722::{G722Decoder, G722Encoder};
use audio_codec::pcmu::{PcmuDecoder, PcmuEncoder};
use audio_codec::{Decoder, Encoder};
use strowger_media::{Codec, Recorder, RecordingChunk, RecordingKey, Tone};

/// Number of 20 ms packets sent or checked.
const PACKETS: usize = 50;

/// A tone encoded as packets.
fn packets(hz: f64, codec: Codec) -> Vec<Vec<u8>> {
    let (rate, mut encoder): (u32, Box<dyn Encoder>) = match codec {
        Codec::G722 => (16_000, Box::new(G722Encoder::new())),
        Codec::Pcmu | Codec::Pcma => (8_000, Box::new(PcmuEncoder::new())),
        Codec::Opus => panic!("Opus is tested separately"),
    };
    let sample = |n: usize| (TAU * hz * n as f64 / f64::from(rate)).sin() * 8_000.0;
    let length = rate as usize / 50;
    let sound: Vec<i16> = (0..PACKETS * length).map(|n| sample(n) as i16).collect();
    let encode = |frame: &[i16]| {
        let mut bytes = vec![0; 400];
        let written = encoder.encode_into(frame, &mut bytes).expect("fits");
        bytes.truncate(written);
        bytes
    };
    sound.chunks_exact(length).map(encode).collect()
}

/// Sends these packets in real time.
fn talk(phones: &mut [(&mut Phone, Vec<Vec<u8>>, Codec)]) {
    let start = Instant::now();
    for n in 0..PACKETS {
        let due = Duration::from_millis(20) * u32::try_from(n).expect("small");
        std::thread::sleep(due.saturating_sub(start.elapsed()));
        for (phone, packets, codec) in phones.iter_mut() {
            phone.sequence = phone.sequence.wrapping_add(1);
            phone.timestamp = phone.timestamp.wrapping_add(160);
            phone.raw(codec.payload_type(), &packets[n]);
        }
    }
}

/// The fraction of the power at one frequency in the first second received. Packets are measured separately, so a
/// sample slip between them has no effect.
fn heard(phone: &Phone, hz: f64, codec: Codec) -> f64 {
    let (rate, mut decoder): (u32, Box<dyn Decoder>) = match codec {
        Codec::G722 => (16_000, Box::new(G722Decoder::new())),
        Codec::Pcmu | Codec::Pcma => (8_000, Box::new(PcmuDecoder::new())),
        Codec::Opus => panic!("Opus is tested separately"),
    };
    let length = rate as usize / 50;
    let mut sound = Vec::new();
    while let Some(packet) = phone.listen_for(Duration::from_millis(50)) {
        assert_eq!(packet.payload_type, codec.payload_type());
        assert_eq!(packet.payload.len(), 160);
        let mut samples = vec![0; 400];
        let count = decoder.decode_into(&packet.payload, &mut samples).expect("fits");
        sound.extend_from_slice(&samples[..count]);
        if sound.len() >= PACKETS * length {
            break;
        }
    }
    assert!(sound.len() >= 25 * length, "{} samples", sound.len());
    let (mut found, mut all) = (0.0, 1.0);
    for frame in sound.chunks_exact(length) {
        let (mut re, mut im) = (0.0, 0.0);
        for (n, sample) in frame.iter().enumerate() {
            let phase = TAU * hz * n as f64 / f64::from(rate);
            re += f64::from(*sample) * phase.cos();
            im += f64::from(*sample) * phase.sin();
            all += f64::from(*sample).powi(2);
        }
        found += 2.0 * (re * re + im * im) / length as f64;
    }
    found / all
}

#[test]
fn phones_with_g722_receive_each_packet_as_it_came() {
    let (engine, _events) = engine(30_470..=30_475, 1);
    let mut a = Phone::join(&engine, 1, local(2), Codec::G722);
    let b = Phone::join(&engine, 2, local(2), Codec::G722);
    engine.bridge(a.leg, b.leg).expect("bridges");
    for byte in [0x5a, 0x00, 0xff] {
        a.talk(Codec::G722, byte);
        let received = b.listen();
        assert_eq!((received.payload_type, received.payload), (9, vec![byte; 160]));
    }
    engine.stop();
    assert_eq!(engine.totals().packets_transcoded, 0);
}

#[test]
fn tones_pass_between_g722_and_g711() {
    let (engine, _events) = engine(30_476..=30_481, 1);
    let mut wide = Phone::join(&engine, 1, local(2), Codec::G722);
    let mut narrow = Phone::join(&engine, 2, local(2), Codec::Pcmu);
    engine.bridge(wide.leg, narrow.leg).expect("bridges");
    talk(&mut [
        (&mut wide, packets(700.0, Codec::G722), Codec::G722),
        (&mut narrow, packets(1_100.0, Codec::Pcmu), Codec::Pcmu),
    ]);
    let shares = [heard(&narrow, 700.0, Codec::Pcmu), heard(&wide, 1_100.0, Codec::G722)];
    assert!(shares.iter().all(|share| *share > 0.98), "{shares:?}");
    engine.stop();
    assert!(engine.totals().packets_transcoded > 50);
}

#[test]
fn music_mixes_and_recordings_work_with_g722() {
    let (engine, _events) = engine(30_482..=30_487, 1);
    let mut wide = Phone::join(&engine, 1, local(2), Codec::G722);
    let mut narrow = Phone::join(&engine, 2, local(2), Codec::Pcmu);
    let music = Tone::Sine(900).clip();
    engine.hold_music(wide.leg, music).expect("plays");
    let share = heard(&wide, 900.0, Codec::G722);
    assert!(share > 0.98, "music is {share} of the power");
    engine.stop_playing(wide.leg).expect("stops");
    engine.stats(wide.leg).expect("applied");
    while wide.listen_for(Duration::from_millis(5)).is_some() {}

    let (recorder, passages) = Recorder::start(&engine).expect("starts");
    let key = RecordingKey(1);
    recorder.record(key, 0, [&[wide.leg], &[narrow.leg]]).expect("records");
    engine.mix(wide.leg, &[narrow.leg]).expect("mixes");
    engine.mix(narrow.leg, &[wide.leg]).expect("mixes");
    talk(&mut [
        (&mut wide, packets(700.0, Codec::G722), Codec::G722),
        (&mut narrow, packets(1_100.0, Codec::Pcmu), Codec::Pcmu),
    ]);
    recorder.stop(key);
    let shares = [heard(&narrow, 700.0, Codec::Pcmu), heard(&wide, 1_100.0, Codec::G722)];
    assert!(shares.iter().all(|share| *share > 0.95), "{shares:?}");
    let passage = passages.recv().expect("recording chunk");
    let loudest = |channel: usize| {
        let bytes = passage.sound.iter().skip(channel).step_by(2);
        let samples = bytes.map(|byte| RecordingChunk::decode_sample(*byte).unsigned_abs());
        samples.max().unwrap_or_default()
    };
    for channel in [0, 1] {
        let loudest = loudest(channel);
        assert!((7_000..9_500).contains(&loudest), "{channel}: {loudest}");
    }
}
