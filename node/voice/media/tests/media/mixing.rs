//! Conferences, monitoring and whisper. Each phone sends its own tone, and received audio is checked by frequency.

use std::time::Duration;

use crate::common::{Phone, TONES, engine, loopback, power_ratio, send_tones, wait_for_event};
use audio_codec::{Decoder, pcmu::PcmuDecoder};
use strowger_media::{Codec, Engine, Event, LegKey, LegMedia, Tone};

fn three_phones(engine: &Engine) -> Vec<Phone> {
    let join = |key| Phone::join(engine, key, loopback(2), Codec::Pcmu);
    (1..=3).map(join).collect()
}

/// Drains and decodes the audio that a phone has received.
fn drain_audio(phone: &Phone) -> Vec<i16> {
    let mut audio = Vec::new();
    while let Some(packet) = phone.recv_timeout(Duration::from_millis(1)) {
        assert_eq!(packet.payload_type, 0, "only audio is mixed");
        let mut samples = vec![0; packet.payload.len()];
        PcmuDecoder::new().decode_into(&packet.payload, &mut samples).expect("one sample per byte");
        audio.extend(samples);
    }
    audio
}

/// Waits for commands to apply, and discards the audio from before them.
fn settle(engine: &Engine, phones: &[Phone]) {
    for phone in phones {
        engine.stats(phone.leg).expect("open");
    }
    std::thread::sleep(Duration::from_millis(100));
    for phone in phones {
        drain_audio(phone);
    }
}

/// Asserts that a phone has received these tones and no other.
fn assert_received(phone: &Phone, expected: &[u16]) {
    let audio = drain_audio(phone);
    for hz in TONES {
        let ratio = power_ratio(&audio, hz);
        let is_expected = if expected.contains(&hz) { ratio > 0.3 } else { ratio < 0.01 };
        assert!(is_expected, "{}: {ratio} of the power is at {hz} Hz", phone.leg);
    }
}

#[test]
fn three_phones_receive_each_other_but_not_themselves() {
    let (engine, _events) = engine(30_400..=30_409, 2);
    let mut phones = three_phones(&engine);
    let legs: Vec<LegKey> = phones.iter().map(|phone| phone.leg).collect();
    for leg in &legs {
        engine.mix(*leg, &legs).expect("mixes");
    }
    send_tones(&mut phones, 50);
    assert_eq!(engine.totals().legs_mixed, 3);
    assert_received(&phones[0], &[900, 1_300]);
    assert_received(&phones[1], &[500, 1_300]);
    assert_received(&phones[2], &[500, 900]);
}

#[test]
fn caller_does_not_receive_the_whisper() {
    let (engine, events) = engine(30_410..=30_419, 2);
    let mut phones = three_phones(&engine);
    let [caller, agent, supervisor] = [0, 1, 2].map(|n| phones[n].leg);
    engine.mix(caller, &[agent]).expect("mixes");
    engine.mix(agent, &[caller, supervisor]).expect("mixes");
    engine.mix(supervisor, &[caller, agent]).expect("mixes");
    send_tones(&mut phones, 50);
    // DTMF is reported, but not forwarded.
    phones[0].send_rtp(101, &[5, 0x8a, 1, 64]);
    let digit_char = wait_for_event(&events, |event| match event {
        Event::Digit { leg, digit, .. } if *leg == caller => Some(digit.as_char()),
        _ => None,
    });
    assert_eq!(digit_char, '5');
    assert_received(&phones[0], &[900]);
    assert_received(&phones[1], &[500, 1_300]);
    assert_received(&phones[2], &[500, 900]);
}

#[test]
fn supervisor_monitors_a_bridge_and_barges_in() {
    let (engine, _events) = engine(30_420..=30_429, 2);
    let mut phones = three_phones(&engine);
    let [caller, agent, supervisor] = [0, 1, 2].map(|n| phones[n].leg);
    engine.mix(supervisor, &[caller, agent]).expect("mixes");
    // Bridging moves one leg to the other's worker; it must remain a mix source.
    engine.bridge(caller, agent).expect("bridges");
    send_tones(&mut phones, 50);
    assert_received(&phones[0], &[900]);
    assert_received(&phones[1], &[500]);
    assert_received(&phones[2], &[500, 900]);
    // A mix replaces one direction of the bridge.
    engine.mix(caller, &[agent, supervisor]).expect("mixes");
    settle(&engine, &phones);
    send_tones(&mut phones, 50);
    assert_received(&phones[0], &[900, 1_300]);
    assert_received(&phones[1], &[500]);
    // And a bridge replaces the mix.
    engine.bridge(caller, agent).expect("bridges");
    settle(&engine, &phones);
    send_tones(&mut phones, 25);
    assert_received(&phones[0], &[900]);
    engine.unbridge(agent).expect("unbridges");
    settle(&engine, &phones);
    send_tones(&mut phones, 25);
    assert!(drain_audio(&phones[0]).is_empty() && drain_audio(&phones[1]).is_empty());
    assert_received(&phones[2], &[500, 900]);
}

#[test]
fn playback_pre_empts_the_mix() {
    let (engine, _events) = engine(30_430..=30_439, 1);
    let mut phones = three_phones(&engine);
    let legs: Vec<LegKey> = phones.iter().map(|phone| phone.leg).collect();
    engine.mix(legs[0], &legs[1..2]).expect("mixes");
    let music = Tone::Sine(1_300).clip();
    engine.hold_music(legs[0], music).expect("plays");
    settle(&engine, &phones);
    send_tones(&mut phones, 25);
    assert_received(&phones[0], &[1_300]);
    engine.stop_playing(legs[0]).expect("stops");
    settle(&engine, &phones);
    send_tones(&mut phones, 25);
    assert_received(&phones[0], &[900]);
}

#[test]
fn held_and_closed_legs_leave_the_mix() {
    let (engine, events) = engine(30_440..=30_449, 2);
    let mut phones = three_phones(&engine);
    let legs: Vec<LegKey> = phones.iter().map(|phone| phone.leg).collect();
    for leg in &legs {
        engine.mix(*leg, &legs).expect("mixes");
    }
    // We hold the second phone, and the third one holds us.
    let [mut held, mut holding] = [1, 2].map(|n| phones[n].media(Codec::Pcmu));
    held.receive = false;
    holding.send = false;
    engine.configure(legs[1], held).expect("configures");
    engine.configure(legs[2], holding).expect("configures");
    settle(&engine, &phones);
    send_tones(&mut phones, 25);
    assert_received(&phones[0], &[1_300]);
    assert_received(&phones[1], &[500, 1_300]);
    assert!(drain_audio(&phones[2]).is_empty());
    // A new leg that reuses a closed leg's key does not join the mixes that the closed leg was in.
    engine.close(legs[2]).expect("closes");
    wait_for_event(&events, |event| match event {
        Event::Closed { leg, .. } if *leg == legs[2] => Some(()),
        _ => None,
    });
    phones[2] = Phone::join(&engine, 3, loopback(2), Codec::Pcmu);
    settle(&engine, &phones);
    send_tones(&mut phones, 25);
    assert_received(&phones[0], &[]);
    assert_received(&phones[1], &[500]);
}

#[test]
fn empty_mix_is_silence_at_the_leg_ptime() {
    let (engine, _events) = engine(30_450..=30_459, 1);
    let phone = Phone::open(&engine, 1, loopback(2));
    let media = LegMedia { ptime_ms: 30, ..phone.media(Codec::Pcma) };
    engine.configure(phone.leg, media).expect("configures");
    engine.mix(phone.leg, &[LegKey(9)]).expect("mixes");
    let (first, second) = (phone.recv(), phone.recv());
    assert_eq!((first.payload_type, first.marker), (8, true));
    assert_eq!(first.payload, vec![0xd5; 240]);
    assert_eq!(second.sequence, first.sequence.wrapping_add(1));
    assert_eq!(second.timestamp, first.timestamp.wrapping_add(240));
    engine.unbridge(phone.leg).expect("unbridges");
    engine.stats(phone.leg).expect("applied");
    while phone.recv_timeout(Duration::from_millis(1)).is_some() {}
    assert_eq!(phone.recv_timeout(Duration::from_millis(100)), None);
}
