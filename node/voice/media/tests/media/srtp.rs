//! Tests with SRTP phones: bridging, mixing, recording, replay protection and failover.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use crate::common::{Phone, TIMEOUT, TONES, engine, loopback, power_ratio, wait_for_event};
use audio_codec::{Decoder, pcmu::PcmuDecoder};
use strowger_media::srtp::{SrtpReceiver, SrtpSender};
use strowger_media::{
    Codec, Engine, Event, Law, LegMedia, MasterKey, PlayToken, Recorder, RecordingChunk, RecordingKey, SrtpKeys, Suite,
    Tone,
};

fn key(suite: Suite, byte: u8) -> MasterKey {
    MasterKey::new(suite, &vec![byte; suite.key_bytes()]).expect("valid key length")
}

/// A leg's keys, from the engine's side.
pub fn keys(suite: Suite, byte: u8) -> SrtpKeys {
    SrtpKeys { ours: key(suite, byte), theirs: key(suite, byte + 100), mki: 0 }
}

struct SrtpPhone {
    phone: Phone,
    outbound: SrtpSender,
    inbound: SrtpReceiver,
}

impl SrtpPhone {
    fn join(engine: &Engine, number: u8, suite: Suite) -> Self {
        let phone = Phone::open(engine, u128::from(number), loopback(2));
        let (media, keys) = (phone.media(Codec::Pcmu), keys(suite, number));
        engine.configure_with_srtp(phone.leg, media, Some(keys)).expect("configures");
        Self { phone, outbound: SrtpSender::new(&keys.theirs), inbound: SrtpReceiver::new(&keys.ours, 0) }
    }

    /// The next 20 ms of audio as an SRTP packet.
    fn packet(&mut self, audio: &[u8]) -> Vec<u8> {
        let phone = &mut self.phone;
        phone.sequence = phone.sequence.wrapping_add(1);
        phone.timestamp = phone.timestamp.wrapping_add(160);
        let mut bytes = vec![0x80, 0];
        bytes.extend(phone.sequence.to_be_bytes());
        bytes.extend(phone.timestamp.to_be_bytes());
        bytes.extend(phone.ssrc.to_be_bytes());
        bytes.extend(audio);
        let length = bytes.len();
        bytes.resize(length + 16, 0);
        let length = self.outbound.protect_rtp(&mut bytes, length).expect("new");
        bytes.truncate(length);
        bytes
    }

    fn send_audio(&mut self, audio: &[u8]) {
        let packet = self.packet(audio);
        self.phone.send_raw(&packet);
    }

    /// The next packet as received, and its decrypted payload.
    fn recv(&mut self, timeout: Duration) -> Option<(Vec<u8>, Vec<u8>)> {
        let socket = &self.phone.socket;
        socket.set_read_timeout(Some(timeout)).expect("sets the read timeout");
        let mut bytes = [0; 2_000];
        let (length, _) = socket.recv_from(&mut bytes).ok()?;
        let wire = bytes[..length].to_vec();
        let length = self.inbound.unprotect_rtp(&mut bytes[..length]);
        let length = length.expect("encrypted with the negotiated key");
        Some((wire, bytes[12..length].to_vec()))
    }

    /// Drains and decodes the received audio.
    fn drain_audio(&mut self) -> Vec<i16> {
        let mut audio = Vec::new();
        while let Some((_, payload)) = self.recv(Duration::from_millis(1)) {
            let mut samples = vec![0; payload.len()];
            PcmuDecoder::new().decode_into(&payload, &mut samples).expect("one sample per byte");
            audio.extend(samples);
        }
        audio
    }
}

fn has_tones(audio: &[i16], expected: &[u16]) -> bool {
    let fits = |hz: &u16| {
        let ratio = power_ratio(audio, *hz);
        if expected.contains(hz) { ratio > 0.3 } else { ratio < 0.01 }
    };
    TONES.iter().all(fits)
}

/// A packet's SSRC and sequence number.
fn packet_id(wire: &[u8]) -> ([u8; 4], [u8; 2]) {
    let ssrc = [wire[8], wire[9], wire[10], wire[11]];
    (ssrc, [wire[2], wire[3]])
}

#[test]
fn srtp_and_rtp_phones_are_bridged() {
    let (engine, _events) = engine(30_600..=30_619, 1);
    for (number, suite) in (1..).step_by(2).zip(Suite::ALL) {
        let mut secure = SrtpPhone::join(&engine, number, suite);
        let mut plain = Phone::join(&engine, u128::from(number) + 1, loopback(2), Codec::Pcmu);
        let leg = secure.phone.leg;
        engine.bridge(leg, plain.leg).expect("bridges");
        // The sequence number wraps after the fifth packet.
        for byte in 1..=10 {
            secure.send_audio(&[byte; 160]);
            assert_eq!(plain.recv().payload, [byte; 160], "{suite:?}");
        }
        for byte in 1..=10 {
            plain.send_frame(Codec::Pcmu, byte);
            let (wire, payload) = secure.recv(TIMEOUT).expect("a packet");
            assert_eq!(payload, [byte; 160], "{suite:?}");
            assert!(!wire.windows(8).any(|part| part == [byte; 8]));
            if byte == 10 {
                // The phone reports zero loss, on the RTP port.
                let mut report = vec![0x81, 201, 0, 7, 0, 0, 0xab, 0xcd];
                report.extend(&wire[8..12]);
                report.resize(32 + 20, 0);
                let length = secure.outbound.protect_rtcp(&mut report, 32);
                secure.phone.send_raw(&report[..length.expect("fits")]);
            }
        }
        secure.send_audio(&[7; 160]);
        secure.phone.wait_until_received(&engine, 11);
        let stats = engine.stats(leg).expect("open");
        assert_eq!((stats.remote_reports, stats.forged_dropped), (1, 0));
    }
}

#[test]
fn srtp_audio_is_mixed_recorded_and_played() {
    let (engine, events) = engine(30_620..=30_629, 2);
    let join = |number| SrtpPhone::join(&engine, number, Suite::Gcm256);
    let [mut caller, mut agent, mut third] = [1, 2, 3].map(join);
    let legs = [caller.phone.leg, agent.phone.leg];
    engine.bridge(legs[0], legs[1]).expect("bridges");
    engine.mix(third.phone.leg, &legs).expect("mixes");
    let (recorder, chunks) = Recorder::start(&engine).expect("starts");
    let recording = RecordingKey(5);
    recorder.record(recording, 0, [&legs[..1], &legs[1..]]).expect("records");
    let tones = [TONES[0], TONES[1]].map(|hz| Tone::Sine(hz).clip());
    let start = Instant::now();
    for frame in 0..50 {
        let due = Duration::from_millis(20) * frame;
        std::thread::sleep(due.saturating_sub(start.elapsed()));
        caller.send_audio(&tones[0].encoded(Law::Mu)[..160]);
        agent.send_audio(&tones[1].encoded(Law::Mu)[..160]);
    }
    assert!(has_tones(&caller.drain_audio(), &[TONES[1]]));
    assert!(has_tones(&third.drain_audio(), &[TONES[0], TONES[1]]));
    recorder.stop(recording);
    let chunk = chunks.recv_timeout(TIMEOUT).expect("recording chunk");
    for (number, hz) in [(0, TONES[0]), (1, TONES[1])] {
        let channel = chunk.audio.iter().skip(number).step_by(2);
        let channel: Vec<i16> = channel.map(|byte| RecordingChunk::decode_sample(*byte)).collect();
        let quarter = channel.len() / 4;
        assert!(has_tones(&channel[quarter..3 * quarter], &[hz]), "{hz}");
    }
    let tone = Tone::Sine(TONES[2]);
    engine.play_tone(legs[0], tone, Some(200), PlayToken(1)).expect("plays");
    wait_for_event(&events, |event| match event {
        Event::PlayEnded { token, .. } => (*token == PlayToken(1)).then_some(()),
        _ => None,
    });
    assert!(has_tones(&caller.drain_audio(), &[TONES[2]]));
}

#[test]
fn no_keystream_is_used_twice() {
    let original = keys(Suite::AesCm80, 1);
    let changed = SrtpKeys { theirs: key(Suite::AesCm80, 77), ..original };
    let mut used = BTreeSet::new();
    let mut streams = BTreeSet::new();
    // The original node, the failover node, and that node after a restart.
    for ports in [30_630..=30_635, 30_636..=30_641, 30_642..=30_647] {
        let (engine, _events) = engine(ports, 1);
        let mut secure = SrtpPhone::join(&engine, 1, Suite::AesCm80);
        let mut plain = Phone::join(&engine, 2, loopback(2), Codec::Pcmu);
        let leg = secure.phone.leg;
        engine.bridge(leg, plain.leg).expect("bridges");
        let media = secure.phone.media(Codec::Pcmu);
        let held = LegMedia { receive: false, ..media };
        let (mut sent, mut is_same_stream) = (0, false);
        // Initially, on hold, after the phone rekeys, and after a period without encryption.
        for (media, keys) in [
            (media, Some(original)),
            (held, Some(original)),
            (media, Some(changed)),
            (media, None),
            (media, Some(original)),
        ] {
            // A duplicate that is still in the socket would be relayed in the clear.
            plain.wait_until_received(&engine, sent);
            engine.configure_with_srtp(leg, media, keys).expect("configures");
            engine.stats(leg).expect("applied");
            if keys.is_none() {
                is_same_stream = false;
                continue;
            }
            if std::mem::replace(&mut is_same_stream, true) {
                // Resend the last sequence number from before the change, whose index must not be reused.
                plain.send_rtp(0, &[99; 160]);
                sent += 1;
            }
            sent += 10;
            for byte in 1..=5 {
                plain.send_frame(Codec::Pcmu, byte);
                // The same sequence number with another payload, as when a packet recovered by FEC arrives late.
                plain.send_rtp(0, &[99; 160]);
                let (wire, payload) = secure.recv(TIMEOUT).expect("a packet");
                assert_eq!(payload, [byte; 160]);
                let id = packet_id(&wire);
                assert!(used.insert(id), "{id:?} was used twice");
                streams.insert(id.0);
            }
        }
        engine.stop();
    }
    assert_eq!(used.len(), 3 * 4 * 5);
    assert_eq!(streams.len(), 3 * 2, "two per node");
}

#[test]
fn forged_and_replayed_packets_are_dropped_and_counted() {
    let (engine, _events) = engine(30_650..=30_655, 1);
    let mut secure = SrtpPhone::join(&engine, 1, Suite::Gcm128);
    let leg = secure.phone.leg;
    let valid = secure.packet(&[1; 160]);
    let mut wrong = SrtpSender::new(&key(Suite::Gcm128, 9));
    std::mem::swap(&mut secure.outbound, &mut wrong);
    secure.send_audio(&[2; 160]);
    secure.phone.send_rtp(0, &[3; 160]);
    for _ in 0..2 {
        secure.phone.send_raw(&valid);
    }
    secure.outbound = wrong;
    secure.send_audio(&[4; 160]);
    secure.phone.wait_until_received(&engine, 2);
    let stats = engine.stats(leg).expect("open");
    let dropped = (stats.forged_dropped, stats.replay_dropped);
    assert_eq!((stats.packets_received, dropped), (2, (2, 1)));
}

#[test]
fn another_node_decrypts_a_long_call_with_restored_rollovers() {
    let (first, events) = engine(30_660..=30_665, 1);
    let mut secure = SrtpPhone::join(&first, 1, Suite::AesCm80);
    for _ in 0..10 {
        secure.send_audio(&[1; 160]);
    }
    let rollover = wait_for_event(&events, |event| match event {
        Event::RolledOver { rollover, .. } => Some(*rollover),
        _ => None,
    });
    assert_eq!((rollover.ssrc, rollover.count), (secure.phone.ssrc, 1));
    first.stop();
    for (ports, restored, should_decrypt) in
        [(30_666..=30_671, Vec::new(), false), (30_672..=30_677, vec![rollover], true)]
    {
        let (next, _events) = engine(ports, 1);
        let resumed = Phone::open(&next, 1, loopback(2));
        let media = secure.phone.media(Codec::Pcmu);
        let keys = Some(keys(Suite::AesCm80, 1));
        next.configure_with_srtp(resumed.leg, media, keys).expect("configures");
        next.restore_rollovers(resumed.leg, restored).expect("applied");
        next.stats(resumed.leg).expect("applied");
        secure.phone.to = resumed.to;
        secure.send_audio(&[2; 160]);
        let deadline = Instant::now() + TIMEOUT;
        let stats = loop {
            let stats = next.stats(resumed.leg).expect("open");
            if stats.packets_received + stats.forged_dropped > 0 {
                break stats;
            }
            assert!(Instant::now() < deadline, "packet not received");
            std::thread::yield_now();
        };
        assert_eq!(stats.packets_received > 0, should_decrypt);
    }
}
