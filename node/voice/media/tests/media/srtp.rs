//! SRTP phones, which otherwise behave like any other.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use crate::common::{PATIENCE, Phone, TONES, engine, event, local, share};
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

struct Secure {
    phone: Phone,
    outbound: SrtpSender,
    inbound: SrtpReceiver,
}

impl Secure {
    fn join(engine: &Engine, number: u8, suite: Suite) -> Self {
        let phone = Phone::open(engine, u128::from(number), local(2));
        let (media, keys) = (phone.media(Codec::Pcmu), keys(suite, number));
        engine.configure_with_srtp(phone.leg, media, Some(keys)).expect("configures");
        Self { phone, outbound: SrtpSender::new(&keys.theirs), inbound: SrtpReceiver::new(&keys.ours, 0) }
    }

    /// The next 20 ms of audio as an SRTP packet.
    fn packet(&mut self, sound: &[u8]) -> Vec<u8> {
        let phone = &mut self.phone;
        phone.sequence = phone.sequence.wrapping_add(1);
        phone.timestamp = phone.timestamp.wrapping_add(160);
        let mut bytes = vec![0x80, 0];
        bytes.extend(phone.sequence.to_be_bytes());
        bytes.extend(phone.timestamp.to_be_bytes());
        bytes.extend(phone.ssrc.to_be_bytes());
        bytes.extend(sound);
        let length = bytes.len();
        bytes.resize(length + 16, 0);
        let length = self.outbound.protect_rtp(&mut bytes, length).expect("new");
        bytes.truncate(length);
        bytes
    }

    fn talk(&mut self, sound: &[u8]) {
        let packet = self.packet(sound);
        self.phone.bytes(&packet);
    }

    /// The next packet as received, and its decrypted payload.
    fn listen(&mut self, wait: Duration) -> Option<(Vec<u8>, Vec<u8>)> {
        let socket = &self.phone.socket;
        socket.set_read_timeout(Some(wait)).expect("sets the read timeout");
        let mut bytes = [0; 2_000];
        let (length, _) = socket.recv_from(&mut bytes).ok()?;
        let wire = bytes[..length].to_vec();
        let length = self.inbound.unprotect_rtp(&mut bytes[..length]);
        let length = length.expect("encrypted with the negotiated key");
        Some((wire, bytes[12..length].to_vec()))
    }

    /// Drains and decodes the received audio.
    fn heard(&mut self) -> Vec<i16> {
        let mut sound = Vec::new();
        while let Some((_, payload)) = self.listen(Duration::from_millis(1)) {
            let mut samples = vec![0; payload.len()];
            PcmuDecoder::new().decode_into(&payload, &mut samples).expect("one sample per byte");
            sound.extend(samples);
        }
        sound
    }
}

fn has(sound: &[i16], wanted: &[u16]) -> bool {
    let fits = |hz: &u16| {
        let share = share(sound, *hz);
        if wanted.contains(hz) { share > 0.3 } else { share < 0.01 }
    };
    TONES.iter().all(fits)
}

/// A packet's SSRC and sequence number.
fn place(wire: &[u8]) -> ([u8; 4], [u8; 2]) {
    let ssrc = [wire[8], wire[9], wire[10], wire[11]];
    (ssrc, [wire[2], wire[3]])
}

#[test]
fn encrypted_and_plain_phones_hear_each_other() {
    let (engine, _events) = engine(30_600..=30_619, 1);
    for (number, suite) in (1..).step_by(2).zip(Suite::ALL) {
        let mut secure = Secure::join(&engine, number, suite);
        let mut plain = Phone::join(&engine, u128::from(number) + 1, local(2), Codec::Pcmu);
        let leg = secure.phone.leg;
        engine.bridge(leg, plain.leg).expect("bridges");
        // The sequence number wraps after the fifth packet.
        for byte in 1..=10 {
            secure.talk(&[byte; 160]);
            assert_eq!(plain.listen().payload, [byte; 160], "{suite:?}");
        }
        for byte in 1..=10 {
            plain.talk(Codec::Pcmu, byte);
            let (wire, payload) = secure.listen(PATIENCE).expect("a packet");
            assert_eq!(payload, [byte; 160], "{suite:?}");
            assert!(!wire.windows(8).any(|part| part == [byte; 8]));
            if byte == 10 {
                // The phone reports zero loss, on the RTP port.
                let mut report = vec![0x81, 201, 0, 7, 0, 0, 0xab, 0xcd];
                report.extend(&wire[8..12]);
                report.resize(32 + 20, 0);
                let length = secure.outbound.protect_rtcp(&mut report, 32);
                secure.phone.bytes(&report[..length.expect("fits")]);
            }
        }
        secure.talk(&[7; 160]);
        secure.phone.wait_until_received(&engine, 11);
        let stats = engine.stats(leg).expect("open");
        assert_eq!((stats.remote_reports, stats.forged_dropped), (1, 0));
    }
}

#[test]
fn encrypted_sound_is_mixed_recorded_and_played() {
    let (engine, events) = engine(30_620..=30_629, 2);
    let join = |number| Secure::join(&engine, number, Suite::Gcm256);
    let [mut caller, mut agent, mut third] = [1, 2, 3].map(join);
    let legs = [caller.phone.leg, agent.phone.leg];
    engine.bridge(legs[0], legs[1]).expect("bridges");
    engine.mix(third.phone.leg, &legs).expect("mixes");
    let (recorder, passages) = Recorder::start(&engine).expect("starts");
    let recording = RecordingKey(5);
    recorder.record(recording, 0, [&legs[..1], &legs[1..]]).expect("records");
    let tones = [TONES[0], TONES[1]].map(|hz| Tone::Sine(hz).clip());
    let start = Instant::now();
    for frame in 0..50 {
        let due = Duration::from_millis(20) * frame;
        std::thread::sleep(due.saturating_sub(start.elapsed()));
        caller.talk(&tones[0].encoded(Law::Mu)[..160]);
        agent.talk(&tones[1].encoded(Law::Mu)[..160]);
    }
    assert!(has(&caller.heard(), &[TONES[1]]));
    assert!(has(&third.heard(), &[TONES[0], TONES[1]]));
    recorder.stop(recording);
    let passage = passages.recv_timeout(PATIENCE).expect("recording chunk");
    for (number, hz) in [(0, TONES[0]), (1, TONES[1])] {
        let channel = passage.sound.iter().skip(number).step_by(2);
        let channel: Vec<i16> = channel.map(|byte| RecordingChunk::decode_sample(*byte)).collect();
        let quarter = channel.len() / 4;
        assert!(has(&channel[quarter..3 * quarter], &[hz]), "{hz}");
    }
    let tone = Tone::Sine(TONES[2]);
    engine.play_tone(legs[0], tone, Some(200), PlayToken(1)).expect("plays");
    event(&events, |event| match event {
        Event::PlayEnded { token, .. } => (*token == PlayToken(1)).then_some(()),
        _ => None,
    });
    assert!(has(&caller.heard(), &[TONES[2]]));
}

#[test]
fn no_keystream_is_used_twice() {
    let own = keys(Suite::Counter80, 1);
    let changed = SrtpKeys { theirs: key(Suite::Counter80, 77), ..own };
    let mut used = BTreeSet::new();
    let mut streams = BTreeSet::new();
    // The original node, the failover node, and that node after a restart.
    for ports in [30_630..=30_635, 30_636..=30_641, 30_642..=30_647] {
        let (engine, _events) = engine(ports, 1);
        let mut secure = Secure::join(&engine, 1, Suite::Counter80);
        let mut plain = Phone::join(&engine, 2, local(2), Codec::Pcmu);
        let leg = secure.phone.leg;
        engine.bridge(leg, plain.leg).expect("bridges");
        let media = secure.phone.media(Codec::Pcmu);
        let held = LegMedia { receive: false, ..media };
        let (mut sent, mut is_same_stream) = (0, false);
        // Initially, on hold, after the phone rekeys, and after a period without encryption.
        for (media, keys) in
            [(media, Some(own)), (held, Some(own)), (media, Some(changed)), (media, None), (media, Some(own))]
        {
            // A duplicate that is still in the socket would be relayed in the clear.
            plain.wait_until_received(&engine, sent);
            engine.configure_with_srtp(leg, media, keys).expect("configures");
            engine.stats(leg).expect("applied");
            if keys.is_none() {
                is_same_stream = false;
                continue;
            }
            if std::mem::replace(&mut is_same_stream, true) {
                // The last index before the change must stay used.
                plain.raw(0, &[99; 160]);
                sent += 1;
            }
            sent += 10;
            for byte in 1..=5 {
                plain.talk(Codec::Pcmu, byte);
                // The same sequence number with another payload, as when a packet recovered by FEC arrives late.
                plain.raw(0, &[99; 160]);
                let (wire, payload) = secure.listen(PATIENCE).expect("a packet");
                assert_eq!(payload, [byte; 160]);
                let place = place(&wire);
                assert!(used.insert(place), "{place:?} was used twice");
                streams.insert(place.0);
            }
        }
        engine.stop();
    }
    assert_eq!(used.len(), 3 * 4 * 5);
    assert_eq!(streams.len(), 3 * 2, "two per node");
}

#[test]
fn sound_without_the_right_key_is_dropped_and_counted() {
    let (engine, _events) = engine(30_650..=30_655, 1);
    let mut secure = Secure::join(&engine, 1, Suite::Gcm128);
    let leg = secure.phone.leg;
    let right = secure.packet(&[1; 160]);
    let mut wrong = SrtpSender::new(&key(Suite::Gcm128, 9));
    std::mem::swap(&mut secure.outbound, &mut wrong);
    secure.talk(&[2; 160]);
    secure.phone.raw(0, &[3; 160]);
    for _ in 0..2 {
        secure.phone.bytes(&right);
    }
    secure.outbound = wrong;
    secure.talk(&[4; 160]);
    secure.phone.wait_until_received(&engine, 2);
    let stats = engine.stats(leg).expect("open");
    let dropped = (stats.forged_dropped, stats.repeated_dropped);
    assert_eq!((stats.packets_received, dropped), (2, (2, 1)));
}

#[test]
fn another_machine_reads_a_long_call_on() {
    let (first, events) = engine(30_660..=30_665, 1);
    let mut secure = Secure::join(&first, 1, Suite::Counter80);
    for _ in 0..10 {
        secure.talk(&[1; 160]);
    }
    let rollover = event(&events, |event| match event {
        Event::RolledOver { rollover, .. } => Some(*rollover),
        _ => None,
    });
    assert_eq!((rollover.ssrc, rollover.count), (secure.phone.ssrc, 1));
    first.stop();
    for (ports, recalled, heard) in [(30_666..=30_671, Vec::new(), false), (30_672..=30_677, vec![rollover], true)] {
        let (next, _events) = engine(ports, 1);
        let there = Phone::open(&next, 1, local(2));
        let media = secure.phone.media(Codec::Pcmu);
        let keys = Some(keys(Suite::Counter80, 1));
        next.configure_with_srtp(there.leg, media, keys).expect("configures");
        next.restore_rollovers(there.leg, recalled).expect("applied");
        next.stats(there.leg).expect("applied");
        secure.phone.to = there.to;
        secure.talk(&[2; 160]);
        let give_up = Instant::now() + PATIENCE;
        let stats = loop {
            let stats = next.stats(there.leg).expect("open");
            if stats.packets_received + stats.forged_dropped > 0 {
                break stats;
            }
            assert!(Instant::now() < give_up, "packet not received");
            std::thread::yield_now();
        };
        assert_eq!(stats.packets_received > 0, heard);
    }
}
