//! In-band DTMF, and digits that must not reach the bridged peer.

use crate::common::{Phone, Rtp, engine, event, local};
use strowger_media::{Codec, Digit, DtmfTransport, Event, LegMedia};

/// Echoes received packets back.
fn repeat(phone: &mut Phone, sound: &[Rtp]) {
    for packet in sound {
        phone.sequence = phone.sequence.wrapping_add(1);
        phone.timestamp = phone.timestamp.wrapping_add(160);
        phone.raw(packet.payload_type, &packet.payload);
    }
}

#[test]
fn key_sent_as_a_tone_is_heard_when_it_comes_back() {
    let (engine, events) = engine(30_370..=30_379, 1);
    let mut line = Phone::open(&engine, 1, local(2));
    let media = LegMedia {
        keys: DtmfTransport::Tones,
        dtmf_payload_type: None,
        dtmf_own_type: None,
        ..line.media(Codec::Pcma)
    };
    engine.configure(line.leg, media).expect("configures");
    let phone = Phone::join(&engine, 2, local(2), Codec::Pcma);
    engine.bridge(line.leg, phone.leg).expect("bridges");
    let star = Digit::from_char('*').expect("valid digit");
    engine.send_digit(line.leg, star, 100).expect("sends");
    // Five packets of tone, then three of pause.
    let sound: Vec<Rtp> = (0..8).map(|_| line.listen()).collect();
    assert!(sound.iter().all(|packet| packet.payload_type == 8));
    let is_silent = |packet: &Rtp| packet.payload.iter().all(|byte| *byte == 0xd5);
    let silent: Vec<bool> = sound.iter().map(is_silent).collect();
    assert_eq!(silent, [false, false, false, false, false, true, true, true]);

    repeat(&mut line, &sound);
    let heard = event(&events, |event| match event {
        Event::Digit { leg, digit, .. } if *leg == line.leg => Some(*digit),
        _ => None,
    });
    assert_eq!(heard, star);
    // The phone uses telephone events, so it must not also receive the tone.
    assert!(sound.iter().all(|_| is_silent(&phone.listen())));

    let without_events = LegMedia { dtmf_payload_type: None, ..phone.media(Codec::Pcma) };
    engine.configure(phone.leg, without_events).expect("configures");
    engine.stats(phone.leg).expect("applied");
    repeat(&mut line, &sound);
    assert_eq!(phone.listen().payload, sound[0].payload);
}

/// Some phones send a digit as an event and in-band at the same time.
#[test]
fn tone_beside_an_event_does_not_reach_the_other_party() {
    let (engine, _events) = engine(30_380..=30_389, 1);
    let mut phone = Phone::join(&engine, 1, local(2), Codec::Pcma);
    let other = Phone::join(&engine, 2, local(2), Codec::Pcma);
    engine.bridge(phone.leg, other.leg).expect("bridges");
    let pressed = phone.timestamp;
    phone.raw(101, &[5, 0x0a, 0, 160]);
    phone.talk(Codec::Pcma, 7);
    phone.sequence = phone.sequence.wrapping_add(1);
    phone.timestamp = pressed;
    phone.raw(101, &[5, 0x8a, 1, 64]);
    phone.timestamp = pressed + 160;
    phone.talk(Codec::Pcma, 8);
    let first_bytes = [(); 4].map(|()| {
        let packet = other.listen();
        (packet.payload_type, packet.payload[0])
    });
    assert_eq!(first_bytes, [(101, 5), (8, 0xd5), (101, 5), (8, 8)]);
}

/// The end packet is sent three times, and the PBX acts on the first.
#[test]
fn last_key_of_a_number_does_not_reach_the_party_taken_back() {
    let (engine, events) = engine(30_680..=30_689, 1);
    let mut phone = Phone::join(&engine, 1, local(2), Codec::Pcma);
    let other = Phone::join(&engine, 2, local(2), Codec::Pcma);
    let end = |phone: &mut Phone| {
        phone.sequence = phone.sequence.wrapping_add(1);
        phone.raw(101, &[11, 0x8a, 1, 64]);
    };
    end(&mut phone);
    let pressed = event(&events, |event| match event {
        Event::Digit { digit, .. } => Some(digit.as_char()),
        _ => None,
    });
    assert_eq!(pressed, '#');
    engine.intercept_feature_codes(phone.leg, true).expect("open");
    engine.bridge(phone.leg, other.leg).expect("bridges");
    engine.stats(phone.leg).expect("applied");
    end(&mut phone);
    end(&mut phone);
    phone.talk(Codec::Pcma, 8);
    let first = other.listen();
    assert_eq!((first.payload_type, first.payload[0]), (8, 8));
}

#[test]
fn keys_that_may_be_a_code_do_not_reach_the_other_party() {
    let (engine, events) = engine(30_390..=30_399, 1);
    let mut phone = Phone::join(&engine, 1, local(2), Codec::Pcma);
    let mut other = Phone::join(&engine, 2, local(2), Codec::Pcma);
    engine.intercept_feature_codes(phone.leg, true).expect("open");
    engine.bridge(phone.leg, other.leg).expect("bridges");
    let press = |phone: &mut Phone, code: u8| {
        phone.timestamp += 2_000;
        for flags in [0x0a, 0x8a, 0x8a] {
            phone.sequence = phone.sequence.wrapping_add(1);
            phone.raw(101, &[code, flags, 1, 64]);
        }
    };
    press(&mut phone, 10);
    press(&mut phone, 2);
    phone.talk(Codec::Pcma, 8);
    let first = other.listen();
    assert_eq!((first.payload_type, first.payload[0]), (8, 8));
    let keys = [(); 2].map(|()| {
        event(&events, |event| match event {
            Event::HeldDigit { digit, .. } => Some(digit.as_char()),
            Event::Digit { .. } => panic!("{event:?}"),
            _ => None,
        })
    });
    assert_eq!(keys, ['*', '2']);
    press(&mut other, 10);
    let passed = phone.listen();
    assert_eq!(passed.payload_type, 101, "feature codes are disabled for the peer");
}
