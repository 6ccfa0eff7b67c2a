//! Opus endpoints (RFC 7587) at the full 48 kHz, checked by the tones they receive.

use std::f64::consts::TAU;
use std::time::{Duration, Instant};

use crate::common::{Phone, engine, event, local};
use opus::{Application, Bitrate, Channels};
use strowger_media::{Clip, Codec, Digit, Event, Law, RecordingChunk, Tone};

/// Number of 20 ms packets sent or checked.
const PACKETS: usize = 50;
/// RTP ticks and samples per packet.
const STEPS: u32 = 960;
const SAMPLES: usize = 960;
/// The payload type in our SDP.
const OPUS: u8 = 107;

/// A tone encoded as Opus packets.
fn packets(hz: f64) -> Vec<Vec<u8>> {
    let encoder = opus::Encoder::new(48_000, Channels::Mono, Application::Voip);
    let mut encoder = encoder.expect("allocates");
    encoder.set_bitrate(Bitrate::Bits(24_000)).expect("supported");
    encoder.set_inband_fec(true).expect("supported");
    encoder.set_packet_loss_perc(10).expect("supported");
    let sample = |n: usize| (TAU * hz * n as f64 / 48_000.0).sin() * 8_000.0;
    let sound: Vec<i16> = (0..PACKETS * SAMPLES).map(|n| sample(n) as i16).collect();
    let frames = sound.chunks_exact(SAMPLES);
    let encode = |frame| encoder.encode_vec(frame, 1_275).expect("encodes");
    frames.map(encode).collect()
}

/// The same tone in A-law.
fn narrow(hz: f64) -> Vec<Vec<u8>> {
    let sample = |n: usize| (TAU * hz * n as f64 / 8_000.0).sin() * 8_000.0;
    let clip = Clip::from_pcm((0..PACKETS * 160).map(|n| sample(n) as i16).collect());
    let packets = clip.encoded(Law::A).chunks_exact(160);
    packets.map(<[u8]>::to_vec).collect()
}

/// Sends the next Opus packet.
fn say(phone: &mut Phone, packet: &[u8]) {
    skip(phone);
    phone.raw(OPUS, packet);
}

/// Advances the stream by one packet, as if it were lost.
fn skip(phone: &mut Phone) {
    phone.sequence = phone.sequence.wrapping_add(1);
    phone.timestamp = phone.timestamp.wrapping_add(STEPS);
}

/// The fraction of the power at one frequency. Frames of 20 ms are measured separately, so a sample slip between them
/// has no effect.
fn share(sound: &[i16], hz: f64, rate: usize) -> f64 {
    let length = rate / 50;
    let (mut found, mut all) = (0.0, 1.0);
    for frame in sound.chunks_exact(length) {
        let (mut re, mut im) = (0.0, 0.0);
        for (n, sample) in frame.iter().enumerate() {
            let phase = TAU * hz * n as f64 / rate as f64;
            re += f64::from(*sample) * phase.cos();
            im += f64::from(*sample) * phase.sin();
            all += f64::from(*sample).powi(2);
        }
        found += 2.0 * (re * re + im * im) / length as f64;
    }
    found / all
}

/// A tone's fraction of the power in the next Opus packets received.
fn heard(phone: &Phone, hz: f64) -> f64 {
    let mut decoder = opus::Decoder::new(48_000, Channels::Mono).expect("allocates");
    let (mut sound, mut last) = (Vec::new(), None);
    for _ in 0..PACKETS / 2 {
        let packet = phone.listen();
        assert_eq!(packet.payload_type, OPUS);
        if let Some(last) = last.replace(packet.timestamp) {
            assert_eq!(packet.timestamp.wrapping_sub(last), STEPS);
        }
        let mut samples = [0; SAMPLES];
        let count = decoder.decode(&packet.payload, &mut samples, false);
        assert_eq!(count.expect("valid Opus"), SAMPLES);
        sound.extend(samples);
    }
    share(&sound, hz, 48_000)
}

#[test]
fn packets_between_phones_with_opus_are_not_touched() {
    // Encoding first leaves no pause in which the engine would send keep-alives.
    let packets = packets(700.0);
    let (engine, _events) = engine(30_550..=30_555, 1);
    let mut a = Phone::join(&engine, 1, local(2), Codec::Opus);
    let b = Phone::join(&engine, 2, local(2), Codec::Opus);
    engine.bridge(a.leg, b.leg).expect("bridges");
    let mut last = None;
    for packet in &packets[..10] {
        say(&mut a, packet);
        let received = b.listen();
        assert_eq!((received.payload_type, &received.payload), (OPUS, packet));
        if let Some(last) = last.replace(received.timestamp) {
            assert_eq!(received.timestamp.wrapping_sub(last), STEPS);
        }
    }
    // A packet cannot last 180 ms.
    a.raw(OPUS, &[0x1b, 3, 0, 0, 0]);
    say(&mut a, &[0x18, 1]);
    assert_eq!(b.listen().payload, [0x18, 1]);
    let stats = engine.stats(a.leg).expect("open");
    assert_eq!(stats.malformed_dropped, 1);
    engine.stop();
    assert_eq!(engine.totals().packets_transcoded, 0);
}

#[test]
fn tones_pass_between_opus_and_g711_over_a_loss() {
    let packets = packets(700.0);
    let (engine, _events) = engine(30_556..=30_561, 1);
    let mut full = Phone::join(&engine, 1, local(2), Codec::Opus);
    let mut plain = Phone::join(&engine, 2, local(2), Codec::Pcma);
    engine.bridge(full.leg, plain.leg).expect("bridges");
    let mut received = Vec::new();
    for (n, packet) in packets.iter().enumerate() {
        if n == 20 {
            skip(&mut full);
            continue;
        }
        say(&mut full, packet);
        // The packet after the lost one yields both, through FEC.
        let count = if n == 21 { 2 } else { 1 };
        received.extend(std::iter::from_fn(|| Some(plain.listen())).take(count));
    }
    let follows = |pair: &[crate::common::Rtp]| {
        let steps = pair[1].sequence.wrapping_sub(pair[0].sequence);
        (steps, pair[1].timestamp.wrapping_sub(pair[0].timestamp)) == (1, 160)
    };
    assert!(received.len() == PACKETS && received.windows(2).all(follows));
    let bytes = received.iter().flat_map(|packet| &packet.payload);
    let sound: Vec<i16> = bytes.map(|byte| RecordingChunk::decode_sample(*byte)).collect();
    let heard_there = share(&sound, 700.0, 8_000);
    assert!(heard_there > 0.95, "{heard_there}");

    for packet in &narrow(1_100.0) {
        plain.sequence = plain.sequence.wrapping_add(1);
        plain.timestamp = plain.timestamp.wrapping_add(160);
        plain.raw(Codec::Pcma.payload_type(), packet);
    }
    let heard_here = heard(&full, 1_100.0);
    assert!(heard_here > 0.95, "{heard_here}");
    engine.stop();
    assert!(engine.totals().packets_transcoded >= 75);
}

#[test]
fn music_and_mixes_work_with_opus() {
    let packets = packets(700.0);
    let (engine, _events) = engine(30_562..=30_567, 1);
    let mut full = Phone::join(&engine, 1, local(2), Codec::Opus);
    let plain = Phone::join(&engine, 2, local(2), Codec::Pcma);
    let music = Tone::Sine(900).clip();
    engine.hold_music(full.leg, music).expect("plays");
    let share_of_music = heard(&full, 900.0);
    assert!(share_of_music > 0.95, "{share_of_music}");
    engine.stop_playing(full.leg).expect("stops");

    engine.mix(plain.leg, &[full.leg]).expect("mixes");
    let start = Instant::now();
    for (n, packet) in (0..).zip(packets) {
        std::thread::sleep((Duration::from_millis(20) * n).saturating_sub(start.elapsed()));
        say(&mut full, &packet);
    }
    let received = std::iter::from_fn(|| Some(plain.listen())).take(PACKETS / 2);
    // Skip the initial silence.
    let bytes = received.skip(10).flat_map(|packet| packet.payload);
    let sound: Vec<i16> = bytes.map(RecordingChunk::decode_sample).collect();
    let share_of_voice = share(&sound, 700.0, 8_000);
    assert!(share_of_voice > 0.9, "{share_of_voice}");
}

#[test]
fn keys_keep_their_length_between_two_clock_rates() {
    let (engine, events) = engine(30_568..=30_573, 1);
    let mut full = Phone::join(&engine, 1, local(2), Codec::Opus);
    let plain = Phone::join(&engine, 2, local(2), Codec::Pcma);
    engine.bridge(full.leg, plain.leg).expect("bridges");
    // Digit 5 for 160 ms: 7,680 ticks at 48 kHz, 1,280 at 8 kHz.
    skip(&mut full);
    full.raw(101, &[5, 0x8a, 30, 0]);
    let pressed = event(&events, |event| match event {
        Event::Digit { digit, duration_ms, .. } => Some((digit.as_char(), *duration_ms)),
        _ => None,
    });
    assert_eq!(pressed, ('5', 160));
    assert_eq!(plain.listen().payload, [5, 0x8a, 5, 0]);

    let key = Digit::from_char('5').expect("valid digit");
    engine.send_digit(full.leg, key, 160).expect("sends");
    let mut frames = std::iter::from_fn(|| Some(full.listen().payload));
    let end = frames.find(|payload| payload[1] & 0x80 != 0);
    assert_eq!(end, Some(vec![5, 0x8a, 30, 0]));
}
