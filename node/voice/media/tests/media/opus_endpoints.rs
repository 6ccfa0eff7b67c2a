//! Tests with Opus endpoints (RFC 7587) at the full 48 kHz. Received audio is checked by its tone frequency.

use std::f64::consts::TAU;
use std::time::{Duration, Instant};

use crate::common::{Phone, engine, loopback, wait_for_event};
use opus::{Application, Bitrate, Channels};
use strowger_media::{Clip, Codec, Digit, Event, Law, RecordingChunk, Tone};

/// Number of 20 ms packets sent or checked.
const PACKETS: usize = 50;
/// RTP ticks and samples per packet.
const TICKS: u32 = 960;
const SAMPLES: usize = 960;
/// The payload type in our SDP.
const OPUS: u8 = 107;

/// A tone encoded as Opus packets.
fn opus_packets(hz: f64) -> Vec<Vec<u8>> {
    let encoder = opus::Encoder::new(48_000, Channels::Mono, Application::Voip);
    let mut encoder = encoder.expect("allocates");
    encoder.set_bitrate(Bitrate::Bits(24_000)).expect("supported");
    encoder.set_inband_fec(true).expect("supported");
    encoder.set_packet_loss_perc(10).expect("supported");
    let sample = |n: usize| (TAU * hz * n as f64 / 48_000.0).sin() * 8_000.0;
    let pcm: Vec<i16> = (0..PACKETS * SAMPLES).map(|n| sample(n) as i16).collect();
    let frames = pcm.as_chunks::<SAMPLES>().0.iter();
    let encode = |frame: &[i16; SAMPLES]| encoder.encode_vec(frame, 1_275).expect("encodes");
    frames.map(encode).collect()
}

/// The same tone in A-law.
fn alaw_packets(hz: f64) -> Vec<Vec<u8>> {
    let sample = |n: usize| (TAU * hz * n as f64 / 8_000.0).sin() * 8_000.0;
    let clip = Clip::from_pcm((0..PACKETS * 160).map(|n| sample(n) as i16).collect());
    let packets = clip.encoded(Law::A).as_chunks::<160>().0.iter();
    packets.map(Vec::from).collect()
}

/// Sends the next Opus packet.
fn send_opus(phone: &mut Phone, packet: &[u8]) {
    skip_packet(phone);
    phone.send_rtp(OPUS, packet);
}

/// Advances the stream by one packet, as if it were lost.
fn skip_packet(phone: &mut Phone) {
    phone.sequence = phone.sequence.wrapping_add(1);
    phone.timestamp = phone.timestamp.wrapping_add(TICKS);
}

/// The fraction of the power at one frequency. Frames of 20 ms are measured separately, so a sample slip between them
/// has no effect.
fn power_ratio(pcm: &[i16], hz: f64, rate: usize) -> f64 {
    let length = rate / 50;
    let (mut tone_power, mut total) = (0.0, 1.0);
    for frame in pcm.chunks_exact(length) {
        let (mut re, mut im) = (0.0, 0.0);
        for (n, sample) in frame.iter().enumerate() {
            let phase = TAU * hz * n as f64 / rate as f64;
            re += f64::from(*sample) * phase.cos();
            im += f64::from(*sample) * phase.sin();
            total += f64::from(*sample).powi(2);
        }
        tone_power += 2.0 * (re * re + im * im) / length as f64;
    }
    tone_power / total
}

/// A tone's fraction of the power in the next Opus packets received.
fn received_power_ratio(phone: &Phone, hz: f64) -> f64 {
    let mut decoder = opus::Decoder::new(48_000, Channels::Mono).expect("allocates");
    let (mut pcm, mut last) = (Vec::new(), None);
    for _ in 0..PACKETS / 2 {
        let packet = phone.recv();
        assert_eq!(packet.payload_type, OPUS);
        if let Some(last) = last.replace(packet.timestamp) {
            assert_eq!(packet.timestamp.wrapping_sub(last), TICKS);
        }
        let mut samples = [0; SAMPLES];
        let count = decoder.decode(&packet.payload, &mut samples, false);
        assert_eq!(count.expect("valid Opus"), SAMPLES);
        pcm.extend(samples);
    }
    power_ratio(&pcm, hz, 48_000)
}

#[test]
fn opus_to_opus_is_relayed_unchanged() {
    // Encode before starting the engine, which would otherwise send keepalives during the delay.
    let packets = opus_packets(700.0);
    let (engine, _events) = engine(30_550..=30_555, 1);
    let mut a = Phone::join(&engine, 1, loopback(2), Codec::Opus);
    let b = Phone::join(&engine, 2, loopback(2), Codec::Opus);
    engine.bridge(a.leg, b.leg).expect("bridges");
    let mut last = None;
    for packet in &packets[..10] {
        send_opus(&mut a, packet);
        let received = b.recv();
        assert_eq!((received.payload_type, &received.payload), (OPUS, packet));
        if let Some(last) = last.replace(received.timestamp) {
            assert_eq!(received.timestamp.wrapping_sub(last), TICKS);
        }
    }
    // This packet claims to last 180 ms, which Opus does not allow.
    a.send_rtp(OPUS, &[0x1b, 3, 0, 0, 0]);
    send_opus(&mut a, &[0x18, 1]);
    assert_eq!(b.recv().payload, [0x18, 1]);
    let stats = engine.stats(a.leg).expect("open");
    assert_eq!(stats.malformed_dropped, 1);
    engine.stop();
    assert_eq!(engine.totals().packets_transcoded, 0);
}

#[test]
fn opus_and_g711_are_transcoded_across_a_loss() {
    let packets = opus_packets(700.0);
    let (engine, _events) = engine(30_556..=30_561, 1);
    let mut opus_phone = Phone::join(&engine, 1, loopback(2), Codec::Opus);
    let mut g711_phone = Phone::join(&engine, 2, loopback(2), Codec::Pcma);
    engine.bridge(opus_phone.leg, g711_phone.leg).expect("bridges");
    let mut received = Vec::new();
    for (n, packet) in packets.iter().enumerate() {
        if n == 20 {
            skip_packet(&mut opus_phone);
            continue;
        }
        send_opus(&mut opus_phone, packet);
        // The packet after the lost one yields both, through FEC.
        let count = if n == 21 { 2 } else { 1 };
        received.extend(std::iter::from_fn(|| Some(g711_phone.recv())).take(count));
    }
    let is_consecutive = |pair: &[crate::common::RtpPacket]| {
        let steps = pair[1].sequence.wrapping_sub(pair[0].sequence);
        (steps, pair[1].timestamp.wrapping_sub(pair[0].timestamp)) == (1, 160)
    };
    assert!(received.len() == PACKETS && received.windows(2).all(is_consecutive));
    let bytes = received.iter().flat_map(|packet| &packet.payload);
    let pcm: Vec<i16> = bytes.map(|byte| RecordingChunk::decode_sample(*byte)).collect();
    let g711_ratio = power_ratio(&pcm, 700.0, 8_000);
    assert!(g711_ratio > 0.95, "{g711_ratio}");

    for packet in &alaw_packets(1_100.0) {
        g711_phone.sequence = g711_phone.sequence.wrapping_add(1);
        g711_phone.timestamp = g711_phone.timestamp.wrapping_add(160);
        g711_phone.send_rtp(Codec::Pcma.payload_type(), packet);
    }
    let opus_ratio = received_power_ratio(&opus_phone, 1_100.0);
    assert!(opus_ratio > 0.95, "{opus_ratio}");
    engine.stop();
    assert!(engine.totals().packets_transcoded >= 75);
}

#[test]
fn music_and_mixes_work_with_opus() {
    let packets = opus_packets(700.0);
    let (engine, _events) = engine(30_562..=30_567, 1);
    let mut opus_phone = Phone::join(&engine, 1, loopback(2), Codec::Opus);
    let g711_phone = Phone::join(&engine, 2, loopback(2), Codec::Pcma);
    let music = Tone::Sine(900).clip();
    engine.hold_music(opus_phone.leg, music).expect("plays");
    let music_ratio = received_power_ratio(&opus_phone, 900.0);
    assert!(music_ratio > 0.95, "{music_ratio}");
    engine.stop_playing(opus_phone.leg).expect("stops");

    engine.mix(g711_phone.leg, &[opus_phone.leg]).expect("mixes");
    let start = Instant::now();
    for (n, packet) in (0..).zip(packets) {
        std::thread::sleep((Duration::from_millis(20) * n).saturating_sub(start.elapsed()));
        send_opus(&mut opus_phone, &packet);
    }
    let received = std::iter::from_fn(|| Some(g711_phone.recv())).take(PACKETS / 2);
    // Skip the initial silence.
    let bytes = received.skip(10).flat_map(|packet| packet.payload);
    let pcm: Vec<i16> = bytes.map(RecordingChunk::decode_sample).collect();
    let voice_ratio = power_ratio(&pcm, 700.0, 8_000);
    assert!(voice_ratio > 0.9, "{voice_ratio}");
}

#[test]
fn dtmf_duration_is_converted_between_clock_rates() {
    let (engine, events) = engine(30_568..=30_573, 1);
    let mut opus_phone = Phone::join(&engine, 1, loopback(2), Codec::Opus);
    let g711_phone = Phone::join(&engine, 2, loopback(2), Codec::Pcma);
    engine.bridge(opus_phone.leg, g711_phone.leg).expect("bridges");
    // Digit 5 for 160 ms: 7,680 ticks at 48 kHz, 1,280 at 8 kHz.
    skip_packet(&mut opus_phone);
    opus_phone.send_rtp(101, &[5, 0x8a, 30, 0]);
    let pressed = wait_for_event(&events, |event| match event {
        Event::Digit { digit, duration_ms, .. } => Some((digit.as_char(), *duration_ms)),
        _ => None,
    });
    assert_eq!(pressed, ('5', 160));
    assert_eq!(g711_phone.recv().payload, [5, 0x8a, 5, 0]);

    let five = Digit::from_char('5').expect("valid digit");
    engine.send_digit(opus_phone.leg, five, 160).expect("sends");
    let mut frames = std::iter::from_fn(|| Some(opus_phone.recv().payload));
    let end = frames.find(|payload| payload[1] & 0x80 != 0);
    assert_eq!(end, Some(vec![5, 0x8a, 30, 0]));
}
