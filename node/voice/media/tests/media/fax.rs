//! Fax relay, as T.38 datagrams and as G.711 pass-through. Both must be byte-exact.

use std::time::Duration;

use crate::common::{Phone, engine, loopback, wait_for_event};
use strowger_media::{Codec, DtmfTransport, Engine, EngineConfig, Event, LegMedia, limits};

/// A T.38 endpoint.
fn gateway(engine: &Engine, key: u128) -> Phone {
    let phone = Phone::open(engine, key, loopback(2));
    switch_to_fax(engine, &phone);
    phone
}

fn switch_to_fax(engine: &Engine, phone: &Phone) {
    let media =
        LegMedia { fax: true, dtmf_payload_type: None, local_dtmf_payload_type: None, ..phone.media(Codec::Pcma) };
    engine.configure(phone.leg, media).expect("configures");
    engine.stats(phone.leg).expect("applied");
}

/// The next datagram that a phone receives, unparsed.
fn recv_datagram(phone: &Phone) -> Vec<u8> {
    let mut bytes = [0; 2_000];
    let (length, _) = phone.socket.recv_from(&mut bytes).expect("a datagram arrives");
    bytes[..length].to_vec()
}

#[test]
fn t38_datagrams_are_relayed_unchanged_both_ways() {
    let (engine, events) = engine(30_500..=30_509, 1);
    let (a, b) = (gateway(&engine, 1), gateway(&engine, 2));
    engine.bridge(a.leg, b.leg).expect("bridges");
    // RTP that was still in flight is dropped.
    a.send_rtp(8, &[0xd5; 160]);
    for number in 0..50_u8 {
        // In some, the second byte looks like an RTCP packet type.
        let mut datagram = vec![0, 160 + number];
        let length = usize::from(number) * 28;
        datagram.extend((0..length).map(|at| (at * 201) as u8 ^ number));
        for (from, to) in [(&a, &b), (&b, &a)] {
            from.send_raw(&datagram);
            assert!(recv_datagram(to) == datagram, "datagram {number}");
        }
    }
    // Foreign and oversized datagrams are dropped.
    let third_party = Phone::from_host(loopback(9), a.leg, a.to);
    third_party.send_raw(&[0, 66, 1, 2, 3]);
    a.send_raw(&[0; 1_600]);
    a.send_raw(&[0, 51]);
    assert_eq!(recv_datagram(&b), [0, 51]);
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
    wait_for_event(&events, missing);
}

#[test]
fn fax_behind_nat_latches_on_the_first_datagram() {
    let (engine, _events) = engine(30_540..=30_549, 1);
    let (advertised, other) = (gateway(&engine, 1), gateway(&engine, 2));
    engine.bridge(advertised.leg, other.leg).expect("bridges");
    // It sends from a different port than its SDP advertises.
    let actual = Phone::for_leg(advertised.leg, advertised.to);
    actual.send_raw(&[0, 1]);
    assert_eq!(recv_datagram(&other), [0, 1]);
    other.send_raw(&[0, 2]);
    assert_eq!(recv_datagram(&actual), [0, 2]);
}

/// Without the timeout, a call to a fax machine that has lost power would never end.
#[test]
fn rtp_timeout_applies_to_fax() {
    let config =
        EngineConfig { ports: 30_530..=30_539, no_audio_after: Duration::from_millis(150), ..EngineConfig::default() };
    let (engine, events) = Engine::start(config).expect("starts");
    let machine = gateway(&engine, 1);
    wait_for_event(&events, |event| matches!(event, Event::NoAudio { .. }).then_some(()));
    machine.send_raw(&[0, 1]);
    wait_for_event(&events, |event| matches!(event, Event::AudioResumed { .. }).then_some(()));
}

#[test]
fn nothing_is_relayed_between_fax_and_audio_legs() {
    let (engine, _events) = engine(30_510..=30_519, 1);
    let gateway = gateway(&engine, 1);
    let mut phone = Phone::join(&engine, 2, loopback(2), Codec::Pcma);
    engine.bridge(gateway.leg, phone.leg).expect("bridges");
    gateway.send_raw(&[0, 1, 2, 3]);
    gateway.wait_until_received(&engine, 1);
    phone.send_frame(Codec::Pcma, 7);
    phone.wait_until_received(&engine, 1);
    // Once the phone switches too, only new datagrams are relayed.
    switch_to_fax(&engine, &phone);
    gateway.send_raw(&[0, 2]);
    assert_eq!(recv_datagram(&phone), [0, 2]);
    phone.send_raw(&[0, 3]);
    assert_eq!(recv_datagram(&gateway), [0, 3]);
}

#[test]
fn g711_fax_passes_through_unchanged() {
    let (engine, _events) = engine(30_520..=30_529, 1);
    // One side has no telephone events, so in-band DTMF detection runs on its audio.
    let mut machine = Phone::open(&engine, 1, loopback(2));
    let media = LegMedia {
        dtmf_transport: DtmfTransport::Tones,
        dtmf_payload_type: None,
        local_dtmf_payload_type: None,
        ..machine.media(Codec::Pcma)
    };
    engine.configure(machine.leg, media).expect("configures");
    let mut carrier = Phone::join(&engine, 2, loopback(2), Codec::Pcma);
    engine.bridge(machine.leg, carrier.leg).expect("bridges");
    let mut noise = 1_u32;
    for _ in 0..100 {
        // A modem signal fills the whole band, like noise.
        let audio: Vec<u8> = std::iter::repeat_with(|| {
            noise = noise.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            (noise >> 24) as u8
        })
        .take(160)
        .collect();
        for is_outbound in [true, false] {
            let (from, to) = match is_outbound {
                true => (&mut machine, &carrier),
                false => (&mut carrier, &machine),
            };
            from.sequence = from.sequence.wrapping_add(1);
            from.timestamp = from.timestamp.wrapping_add(160);
            from.send_rtp(8, &audio);
            let received = to.recv();
            assert_eq!((received.payload_type, &received.payload), (8, &audio));
        }
    }
}
