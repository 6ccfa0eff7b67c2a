//! Fax relay, as T.38 datagrams and as G.711 pass-through. Both must be byte-exact.

use std::time::Duration;

use crate::common::{Phone, engine, event, local};
use strowger_media::{Codec, DtmfTransport, Engine, EngineConfig, Event, LegMedia, limits};

/// A T.38 endpoint.
fn gateway(engine: &Engine, key: u128) -> Phone {
    let phone = Phone::open(engine, key, local(2));
    to_fax(engine, &phone);
    phone
}

fn to_fax(engine: &Engine, phone: &Phone) {
    let media = LegMedia { fax: true, dtmf_payload_type: None, dtmf_own_type: None, ..phone.media(Codec::Pcma) };
    engine.configure(phone.leg, media).expect("configures");
    engine.stats(phone.leg).expect("applied");
}

/// The next datagram that a phone receives, unparsed.
fn next(phone: &Phone) -> Vec<u8> {
    let mut bytes = [0; 2_000];
    let (length, _) = phone.socket.recv_from(&mut bytes).expect("a datagram arrives");
    bytes[..length].to_vec()
}

#[test]
fn datagrams_of_fax_pass_byte_for_byte_both_ways() {
    let (engine, events) = engine(30_500..=30_509, 1);
    let (a, b) = (gateway(&engine, 1), gateway(&engine, 2));
    engine.bridge(a.leg, b.leg).expect("bridges");
    // RTP that was still in flight is dropped.
    a.raw(8, &[0xd5; 160]);
    for number in 0..50_u8 {
        // In some, the second byte looks like an RTCP packet type.
        let mut datagram = vec![0, 160 + number];
        let length = usize::from(number) * 28;
        datagram.extend((0..length).map(|at| (at * 201) as u8 ^ number));
        for (from, to) in [(&a, &b), (&b, &a)] {
            from.bytes(&datagram);
            assert!(next(to) == datagram, "datagram {number}");
        }
    }
    // Foreign and oversized datagrams are dropped.
    let stranger = Phone::from_host(local(9), a.leg, a.to);
    stranger.bytes(&[0, 66, 1, 2, 3]);
    a.bytes(&[0; 1_600]);
    a.bytes(&[0, 51]);
    assert_eq!(next(&b), [0, 51]);
    let stats = engine.stats(a.leg).expect("open");
    assert_eq!((stats.packets_received, stats.packets_sent), (51, 50));
    assert_eq!((stats.foreign_dropped, stats.malformed_dropped), (1, 1));

    // Silence during fax does not raise `AudioMissing`.
    let missing = |event: &Event| matches!(event, Event::AudioMissing { .. }).then_some(());
    std::thread::sleep(limits::AUDIO_MISSING_AFTER + Duration::from_millis(500));
    while let Some(event) = events.try_recv() {
        assert_eq!(missing(&event), None, "{event:?}");
    }
    engine.configure(a.leg, a.media(Codec::Pcma)).expect("back to audio");
    event(&events, missing);
}

#[test]
fn fax_machine_behind_a_nat_is_known_by_one_datagram() {
    let (engine, _events) = engine(30_540..=30_549, 1);
    let (named, other) = (gateway(&engine, 1), gateway(&engine, 2));
    engine.bridge(named.leg, other.leg).expect("bridges");
    // It sends from a different port than its SDP advertises.
    let seen = Phone::at(named.leg, named.to);
    seen.bytes(&[0, 1]);
    assert_eq!(next(&other), [0, 1]);
    other.bytes(&[0, 2]);
    assert_eq!(next(&seen), [0, 2]);
}

/// Otherwise the call of a fax machine that lost power would never end.
#[test]
fn long_silence_of_a_fax_machine_is_reported() {
    let config =
        EngineConfig { ports: 30_530..=30_539, no_audio_after: Duration::from_millis(150), ..EngineConfig::default() };
    let (engine, events) = Engine::start(config).expect("starts");
    let machine = gateway(&engine, 1);
    event(&events, |event| matches!(event, Event::NoAudio { .. }).then_some(()));
    machine.bytes(&[0, 1]);
    event(&events, |event| matches!(event, Event::AudioBack { .. }).then_some(()));
}

#[test]
fn fax_and_sound_never_reach_the_wrong_end() {
    let (engine, _events) = engine(30_510..=30_519, 1);
    let gateway = gateway(&engine, 1);
    let mut phone = Phone::join(&engine, 2, local(2), Codec::Pcma);
    engine.bridge(gateway.leg, phone.leg).expect("bridges");
    gateway.bytes(&[0, 1, 2, 3]);
    gateway.wait_until_received(&engine, 1);
    phone.talk(Codec::Pcma, 7);
    phone.wait_until_received(&engine, 1);
    // Once the phone switches too, only new datagrams are relayed.
    to_fax(&engine, &phone);
    gateway.bytes(&[0, 2]);
    assert_eq!(next(&phone), [0, 2]);
    phone.bytes(&[0, 3]);
    assert_eq!(next(&gateway), [0, 3]);
}

#[test]
fn fax_as_sound_passes_untouched() {
    let (engine, _events) = engine(30_520..=30_529, 1);
    // One side has no telephone events, so in-band DTMF detection runs on its audio.
    let mut machine = Phone::open(&engine, 1, local(2));
    let media = LegMedia {
        keys: DtmfTransport::Tones,
        dtmf_payload_type: None,
        dtmf_own_type: None,
        ..machine.media(Codec::Pcma)
    };
    engine.configure(machine.leg, media).expect("configures");
    let mut carrier = Phone::join(&engine, 2, local(2), Codec::Pcma);
    engine.bridge(machine.leg, carrier.leg).expect("bridges");
    let mut noise = 1_u32;
    for _ in 0..100 {
        // A modem signal fills the whole band, like noise.
        let sound: Vec<u8> = std::iter::repeat_with(|| {
            noise = noise.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            (noise >> 24) as u8
        })
        .take(160)
        .collect();
        for turn in [true, false] {
            let (from, to) = match turn {
                true => (&mut machine, &carrier),
                false => (&mut carrier, &machine),
            };
            from.sequence = from.sequence.wrapping_add(1);
            from.timestamp = from.timestamp.wrapping_add(160);
            from.raw(8, &sound);
            let heard = to.listen();
            assert_eq!((heard.payload_type, &heard.payload), (8, &sound));
        }
    }
}
