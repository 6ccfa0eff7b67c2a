//! Tests recording, transcoding and mixing with network stalls, reordering and loss, on virtual time.

use std::ops::Range;
use std::time::Duration;

use strowger_kit::audio::codec::PhoneCodec;
use strowger_media::stream::Tap;
use strowger_media::{Codec, RecordingChunk};

use crate::rig::{LISTENER, Rig, TALKER, TimedPacket};

const CODECS: [Codec; 3] = [Codec::Pcma, Codec::G722, Codec::Opus];
const SILENCE: u8 = 0xd5;
/// Two loud A-law values: `PUBLIC` may be recorded, and `SECRET` stands for masked audio.
const PUBLIC: u8 = 0xb0;
const SECRET: u8 = 0x30;

/// Builds an RTP packet. The sequence number and timestamp are offset so that they wrap shortly after the start.
pub fn rtp(payload_type: u8, sequence: u64, timestamp: u64, payload: &[u8]) -> Vec<u8> {
    let sequence = (sequence as u16).wrapping_sub(12).to_be_bytes();
    let timestamp = (timestamp as u32).wrapping_sub(4_800).to_be_bytes();
    [&[0x80, payload_type][..], &sequence, &timestamp, &[0, 0, 0, 1], payload].concat()
}

/// A rising tone, so that no two packets are alike.
fn sweep(codec: Codec, count: u64) -> Vec<TimedPacket> {
    let (mut encoder, rate) = (PhoneCodec::new(codec), PhoneCodec::sample_rate(codec));
    let sample = |n: u64| (((n as f64 / rate as f64 + 1.0).powi(2) * 700.0).sin() * 8_000.0) as i16;
    let packet = |n: u64| {
        let audio: Vec<i16> = (n * rate / 50..(n + 1) * rate / 50).map(sample).collect();
        let timestamp = n * u64::from(codec.clock_rate()) / 50;
        (n * 20, rtp(codec.payload_type(), n, timestamp, &encoder.encode(&audio)))
    };
    (0..count).map(packet).collect()
}

fn constant_level_packets(count: u64, level: impl Fn(u64) -> u8) -> Vec<TimedPacket> {
    (0..count).map(|n| (n * 20, rtp(8, n, n * 160, &[level(n * 20); 160]))).collect()
}

/// Maps each packet's time to its arrival time.
fn delayed(packets: &[TimedPacket], arrival: impl Fn(u64) -> u64) -> Vec<TimedPacket> {
    let mut packets: Vec<TimedPacket> = packets.iter().map(|(ms, packet)| (arrival(*ms), packet.clone())).collect();
    packets.sort_by_key(|(ms, _)| *ms);
    packets
}

fn stalled(packets: &[TimedPacket], span: Range<u64>) -> Vec<TimedPacket> {
    delayed(packets, |ms| if span.contains(&ms) { span.end } else { ms })
}

/// Delays every tenth packet.
fn with_reordering(packets: &[TimedPacket], by_ms: u64) -> Vec<TimedPacket> {
    delayed(packets, |ms| if ms % 200 == 20 { ms + by_ms } else { ms })
}

fn record(codec: Codec, packets: &[TimedPacket], end_ms: u64) -> Vec<u8> {
    let mut rig = Rig::new([codec; 2]);
    rig.record(&[TALKER]);
    rig.run(packets, end_ms);
    rig.stop_recording()
}

fn bridge(codecs: [Codec; 2], packets: &[TimedPacket]) -> Vec<TimedPacket> {
    let mut rig = Rig::new(codecs);
    rig.media.engine.bridge(TALKER, LISTENER).expect("bridges");
    rig.run(packets, packets[packets.len() - 1].0 + 100);
    std::mem::take(&mut rig.received[1])
}

fn payloads(packets: &[TimedPacket]) -> Vec<&[u8]> {
    packets.iter().map(|(_, packet)| &packet[12..]).collect()
}

fn times(packets: &[TimedPacket]) -> Vec<u64> {
    packets.iter().map(|(ms, _)| *ms).collect()
}

/// The start and total length of a level in a recording, in milliseconds.
fn span_of(audio: &[u8], level: u8) -> (usize, usize) {
    let start = audio.iter().position(|byte| *byte == level).expect("recorded");
    (start / 8, audio.iter().filter(|byte| **byte == level).count() / 8)
}

#[test]
fn recording_is_unchanged_by_stalls_reordering_and_duplicates() {
    for codec in CODECS {
        let packets = sweep(codec, 70);
        let clean = record(codec, &packets, 1_600);
        assert!(clean.iter().filter(|byte| **byte != SILENCE).count() > 10_000);
        let doubled = [packets.clone(), delayed(&packets, |ms| ms + 30)].concat();
        for (name, impaired) in [
            ("stall", stalled(&packets, 200..1_200)),
            ("reordering", with_reordering(&packets, 110)),
            ("duplicates", delayed(&doubled, |ms| ms)),
        ] {
            assert!(record(codec, &impaired, 1_600) == clean, "{codec:?}, {name}");
        }
    }
}

#[test]
fn recording_keeps_time_across_restarts_jumps_and_pauses() {
    for (name, ssrc, timestamp, pause_ms, marker) in [
        ("new SSRC", 2, 777, 0, 0),
        ("jump ahead", 1, 8_000, 0, 0),
        ("far jump", 1, 1 << 30, 0, 0),
        ("jump back", 1, 1_600, 0, 0),
        ("DTX", 1, 8_000, 600, 0x80),
        ("mute with a stopped clock", 1, 3_200, 600, 0x80),
        ("hold with a stopped clock", 1, 3_200, 2_000, 0),
    ] {
        let mut packets = constant_level_packets(20, |_| PUBLIC);
        for n in 0..20 {
            let flag = if n == 0 { marker } else { 0 };
            let mut packet = rtp(8 | flag, 20 + n, timestamp + n * 160, &[SECRET; 160]);
            packet[11] = ssrc;
            packets.push((400 + pause_ms + n * 20, packet));
        }
        let audio = record(Codec::Pcma, &packets, 900 + pause_ms);
        let (start, length) = span_of(&audio, SECRET);
        assert!(start.abs_diff(430 + pause_ms as usize) <= 4, "{name}: {start}");
        assert!(length >= 396 && span_of(&audio, PUBLIC).1 >= 396, "{name}: {length}");
    }
}

#[test]
fn recording_follows_a_drifting_clock() {
    let packets = constant_level_packets(1_000, |ms| if ms < 19_800 { SILENCE } else { PUBLIC });
    for percent in [99, 101] {
        let audio = record(Codec::Pcma, &delayed(&packets, |ms| ms * percent / 100), 20_400);
        let (start, length) = span_of(&audio, PUBLIC);
        assert!(start.abs_diff(198 * percent as usize + 30) <= 100, "{percent}: {start}");
        assert_eq!(length, 200);
    }
}

#[test]
fn masked_audio_is_not_recorded_however_late_it_arrives() {
    let masked = 550..1_250;
    let packets = constant_level_packets(100, |ms| if masked.contains(&ms) { SECRET } else { PUBLIC });
    for stall in [0..0, 400..900, 900..1_500, 400..1_500] {
        let packets = stalled(&packets, stall.clone());
        let mut rig = Rig::new([Codec::Pcma; 2]);
        for (legs, until) in [(&[TALKER][..], masked.start), (&[], masked.end), (&[TALKER], 2_100)] {
            rig.record(legs);
            rig.run(&packets, until);
        }
        let audio = rig.stop_recording();
        assert!(audio.iter().all(|byte| RecordingChunk::decode_sample(*byte) > 0), "{stall:?}");
        assert!(audio[550 * 8..1_250 * 8].iter().all(|byte| *byte == SILENCE), "{stall:?}");
        assert!(audio[1_300 * 8..2_000 * 8].iter().all(|byte| *byte == PUBLIC), "{stall:?}");
    }
}

#[test]
fn masked_audio_of_a_mixed_leg_is_not_streamed() {
    let resumed = 1_240;
    let packets = constant_level_packets(100, |ms| if ms < resumed { SECRET } else { PUBLIC });
    for stall in [0..0, 1_160..1_260, 1_100..1_300, 900..1_250, 900..1_500] {
        let packets = stalled(&packets, stall.clone());
        let mut rig = Rig::new([Codec::Pcma; 2]);
        let (engine, start) = (rig.media.engine.clone(), rig.start);
        let at = |ms| start + Duration::from_millis(ms);
        engine.echo(TALKER).expect("mixes");
        rig.run(&packets, resumed);
        let mut tap = Tap::default();
        tap.connect(&engine, [&[TALKER], &[]], at(resumed)).expect("connects");
        for end in (resumed..1_900).step_by(20) {
            rig.run(&packets, end + 60);
            let [frame, _] = tap.read(at(end), at(end + 60)).expect("the frame is still buffered");
            // In µ-law, the `SECRET` level is below 0x80 and silence is 0xff.
            let allowed = 0x80..=if end < 1_760 { 0xff } else { 0xc0 };
            assert!(frame.iter().all(|byte| allowed.contains(byte)), "{stall:?} at {end}");
        }
    }
}

#[test]
fn stalled_source_does_not_delay_the_chunk() {
    let mut rig = Rig::new([Codec::Pcma; 2]);
    rig.record(&[TALKER]);
    rig.run(&constant_level_packets(60, |_| PUBLIC), 1_750);
    let chunk = rig.media.chunks.recv_timeout(Duration::ZERO).expect("saved");
    assert_eq!(chunk.audio.len(), 2 * 1_200 * 8);
}

#[test]
fn transcoding_reorders_without_delaying_a_clean_stream() {
    let [g711, g722, opus] = CODECS;
    for codecs in [[opus, g711], [g722, g711], [g711, g722], [g711, opus]] {
        let packets = sweep(codecs[0], 30);
        let clean = bridge(codecs, &packets);
        assert_eq!(times(&clean), times(&packets));
        let reordered = bridge(codecs, &with_reordering(&packets, 25));
        assert!(payloads(&reordered) == payloads(&clean), "{codecs:?}");
    }
    let packets = with_reordering(&sweep(opus, 30), 25);
    assert_eq!(times(&bridge([opus; 2], &packets)), times(&packets), "a relay holds nothing");
}

#[test]
fn transcoding_waits_longer_after_reordering_and_less_after_loss() {
    let codecs = [Codec::G722, Codec::Pcma];
    let mut packets = sweep(Codec::G722, 100);
    assert_eq!(bridge(codecs, &with_reordering(&packets, 70)).len(), 99, "only the first is late");
    packets.retain(|(ms, _)| ms % 80 != 20);
    let sent = bridge(codecs, &packets);
    let waits: Vec<u64> = sent.iter().zip(&packets).map(|(sent, arrived)| sent.0 - arrived.0).collect();
    assert_eq!((waits[1], waits[73]), (20, 1));
    let sequence = |packet: &TimedPacket| u16::from_be_bytes([packet.1[2], packet.1[3]]);
    assert_eq!(sequence(&sent[74]) - sequence(&sent[0]), 99, "loss stays visible");
}

#[test]
fn mix_is_unaffected_by_reordering_within_the_jitter_buffer() {
    for codec in CODECS {
        let packets = sweep(codec, 30);
        let swapped = with_reordering(&packets, 25);
        let [clean, reordered] = [packets, swapped].map(|packets| {
            let mut rig = Rig::new([codec, Codec::Pcma]);
            rig.media.engine.mix(LISTENER, &[TALKER]).expect("mixes");
            rig.run(&packets, 600);
            payloads(&rig.received[1]).concat()
        });
        assert!(clean.iter().filter(|byte| **byte != SILENCE).count() > 4_000);
        assert!(clean == reordered, "{codec:?}");
    }
}

#[test]
fn packets_too_late_for_a_conference_are_still_recorded() {
    let packets = sweep(Codec::G722, 90);
    let mut rig = Rig::new([Codec::G722, Codec::Pcma]);
    rig.media.engine.mix(LISTENER, &[TALKER]).expect("mixes");
    rig.record(&[TALKER]);
    rig.run(&delayed(&packets, |ms| if ms == 1_400 { 1_490 } else { ms }), 1_900);
    assert!(rig.stop_recording() == record(Codec::G722, &packets, 1_900));
}
