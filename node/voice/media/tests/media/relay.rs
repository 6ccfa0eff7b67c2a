//! The relay between two phones: both directions, address hiding, transcoding, hold, DTMF and latching, on one worker
//! and on two.

use std::time::{Duration, Instant};

use crate::common::{Phone, TIMEOUT, engine, loopback, wait_for_event};
use strowger_media::{AllowedHosts, Codec, Digit, Event, Law, LegMedia, MediaError, PlayToken, Repeat, Tone};

#[test]
fn audio_is_relayed_both_ways_with_our_address_and_ssrc() {
    for (workers, ports) in [(1, 30_000..=30_019), (2, 30_020..=30_039)] {
        let (engine, events) = engine(ports, workers);
        let mut a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
        let mut b = Phone::join(&engine, 2, loopback(3), Codec::Pcmu);
        engine.bridge(a.leg, b.leg).expect("bridges");
        a.send_frame(Codec::Pcmu, 0x11);
        let first = b.recv();
        assert_eq!((first.payload_type, first.payload), (0, vec![0x11; 160]));
        assert!(first.marker, "a new source begins with the marker");
        assert_eq!(first.source, b.to, "from the port the phone sends to");
        assert_ne!(first.ssrc, a.ssrc);
        b.send_frame(Codec::Pcmu, 0x22);
        assert_eq!(a.recv().payload, vec![0x22; 160]);
        for n in 1..20u16 {
            a.send_frame(Codec::Pcmu, 0x33);
            let next = b.recv();
            assert_eq!(next.sequence, first.sequence.wrapping_add(n));
            assert_eq!(next.timestamp, first.timestamp.wrapping_add(160 * u32::from(n)));
            assert_eq!((next.ssrc, next.marker), (first.ssrc, false));
        }
        let stats = engine.stats(a.leg).expect("open");
        assert_eq!((stats.packets_received, stats.bytes_received), (20, 3_200));
        assert_eq!((stats.packets_sent, stats.bytes_sent, stats.packets_lost), (1, 160, 0));
        let source = wait_for_event(&events, |event| match event {
            Event::FirstPacket { leg, source } if *leg == a.leg => Some(*source),
            _ => None,
        });
        assert_eq!(source, a.socket.local_addr().expect("bound"));
        engine.stop();
    }
}

#[test]
fn different_codecs_are_transcoded() {
    let (engine, _events) = engine(30_040..=30_049, 1);
    let mut a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
    let mut b = Phone::join(&engine, 2, loopback(2), Codec::Pcma);
    engine.bridge(a.leg, b.leg).expect("bridges");
    a.send_frame(Codec::Pcmu, 0xff);
    let received = b.recv();
    assert_eq!((received.payload_type, received.payload), (8, vec![0xd5; 160]));
    b.send_frame(Codec::Pcma, 0xd5);
    let received = a.recv();
    assert_eq!((received.payload_type, received.payload), (0, vec![0xfe; 160]));
    // A phone that offered both may send either.
    b.send_frame(Codec::Pcmu, 0x42);
    assert_eq!(a.recv().payload, vec![0x42; 160]);
}

#[test]
fn hold_stops_audio_in_each_direction() {
    let (engine, _events) = engine(30_050..=30_059, 1);
    let mut a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
    let b = Phone::join(&engine, 2, loopback(2), Codec::Pcmu);
    engine.bridge(a.leg, b.leg).expect("bridges");
    a.send_frame(Codec::Pcmu, 1);
    let before = b.recv();
    let both = b.media(Codec::Pcmu);
    engine.configure(b.leg, LegMedia { send: false, ..both }).expect("holds");
    a.send_frame(Codec::Pcmu, 2);
    a.wait_until_received(&engine, 2);
    engine.configure(b.leg, both).expect("resumes");
    engine.stats(b.leg).expect("applied");
    a.send_frame(Codec::Pcmu, 3);
    let after = b.recv();
    assert_eq!(after.payload, vec![3; 160], "audio sent during hold is dropped");
    assert_eq!(after.ssrc, before.ssrc);
    engine.configure(a.leg, LegMedia { receive: false, ..a.media(Codec::Pcmu) }).expect("holds");
    engine.stats(a.leg).expect("applied");
    a.send_frame(Codec::Pcmu, 4);
    a.wait_until_received(&engine, 4);
    engine.configure(a.leg, a.media(Codec::Pcmu)).expect("resumes");
    engine.stats(a.leg).expect("applied");
    a.send_frame(Codec::Pcmu, 5);
    assert_eq!(b.recv().payload, vec![5; 160]);
}

#[test]
fn withheld_packets_leave_no_sequence_gap() {
    let (engine, _events) = engine(30_170..=30_179, 1);
    let mut a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
    let b = Phone::join(&engine, 2, loopback(2), Codec::Pcmu);
    let (media_a, media_b) = (a.media(Codec::Pcmu), b.media(Codec::Pcmu));
    engine.bridge(a.leg, b.leg).expect("bridges");
    a.send_frame(Codec::Pcmu, 1);
    let mut last = b.recv();
    for reason in ["no bridge", "not sent to", "receive disabled"] {
        match reason {
            "no bridge" => engine.unbridge(a.leg),
            "not sent to" => engine.configure(b.leg, LegMedia { send: false, ..media_b }),
            _ => engine.configure(a.leg, LegMedia { receive: false, ..media_a }),
        }
        .expect("interrupts the relay");
        let received = engine.stats(a.leg).expect("open").packets_received;
        for _ in 0..5 {
            a.send_frame(Codec::Pcmu, 2);
        }
        a.wait_until_received(&engine, received + 5);
        engine.configure(a.leg, media_a).expect("resumes");
        engine.configure(b.leg, media_b).expect("resumes");
        engine.bridge(a.leg, b.leg).expect("bridges");
        engine.stats(a.leg).expect("applied");
        a.send_frame(Codec::Pcmu, 3);
        let next = b.recv();
        assert_eq!(next.sequence, last.sequence.wrapping_add(1), "{reason}");
        assert!(next.marker, "{reason}");
        // A packet that the network loses still leaves its gap.
        a.sequence = a.sequence.wrapping_add(1);
        a.send_frame(Codec::Pcmu, 4);
        last = b.recv();
        assert_eq!(last.sequence, next.sequence.wrapping_add(2), "{reason}");
    }
}

#[test]
fn digits_are_relayed_with_the_peer_payload_type_and_reported_once() {
    let (engine, events) = engine(30_060..=30_069, 1);
    let mut a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
    let b = Phone::open(&engine, 2, loopback(2));
    let media = LegMedia { dtmf_payload_type: Some(96), ..b.media(Codec::Pcma) };
    engine.configure(b.leg, media).expect("configures");
    engine.bridge(a.leg, b.leg).expect("bridges");
    a.send_frame(Codec::Pcmu, 7);
    let audio = b.recv();
    a.timestamp += 160;
    for (flags, length) in [(0x0a, 160u16), (0x0a, 320), (0x8a, 480), (0x8a, 480), (0x8a, 480)] {
        a.sequence = a.sequence.wrapping_add(1);
        let [high, low] = length.to_be_bytes();
        a.send_rtp(101, &[11, flags, high, low]);
        let relayed = b.recv();
        assert_eq!((relayed.payload_type, relayed.payload), (96, vec![11, flags, high, low]));
        assert_eq!(relayed.timestamp, audio.timestamp.wrapping_add(160));
    }
    a.timestamp += 320;
    a.send_frame(Codec::Pcmu, 8);
    assert_eq!(b.recv().timestamp, audio.timestamp.wrapping_add(160 + 480));
    engine.close(a.leg).expect("closes");
    let mut digits = Vec::new();
    wait_for_event(&events, |event| match event {
        Event::Digit { .. } => None,
        Event::Closed { .. } => Some(()),
        _ => None,
    });
    // Another phone sends two digits, and all end packets of the first are lost.
    let mut c = Phone::join(&engine, 3, loopback(2), Codec::Pcmu);
    c.send_rtp(101, &[5, 0x0a, 0, 160]);
    c.sequence = c.sequence.wrapping_add(2);
    c.timestamp += 4_000;
    c.send_rtp(101, &[6, 0x8a, 3, 32]);
    c.send_rtp(101, &[6, 0x8a, 3, 32]);
    c.wait_until_received(&engine, 3);
    engine.close(c.leg).expect("closes");
    loop {
        match events.recv().expect("running") {
            Event::Digit { leg, digit, duration_ms } if leg == c.leg => {
                digits.push((digit.as_char(), duration_ms));
            }
            Event::Closed { leg, .. } if leg == c.leg => break,
            _ => {}
        }
    }
    assert_eq!(digits, [('5', 20), ('6', 100)]);
}

#[test]
fn each_digit_emits_one_event() {
    let (engine, events) = engine(30_070..=30_079, 1);
    let mut a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
    for event_code in 0..16 {
        a.timestamp += 2_000;
        for flags in [0x0a, 0x0a, 0x8a, 0x8a, 0x8a] {
            a.sequence = a.sequence.wrapping_add(1);
            a.send_rtp(101, &[event_code, flags, 1, 64]);
        }
    }
    a.wait_until_received(&engine, 80);
    engine.close(a.leg).expect("closes");
    let mut digits = String::new();
    let stats = loop {
        match events.recv().expect("running") {
            Event::Digit { digit, duration_ms: 40, .. } => digits.push(digit.as_char()),
            Event::Closed { stats, .. } => break stats,
            Event::FirstPacket { .. } | Event::Stats { .. } => {}
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(digits, "0123456789*#ABCD");
    assert_eq!((stats.packets_received, stats.packets_lost), (80, 0));
}

#[test]
fn audio_resumes_after_outbound_digits() {
    let (engine, _events) = engine(30_080..=30_089, 1);
    let mut a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
    let mut b = Phone::join(&engine, 2, loopback(2), Codec::Pcmu);
    engine.bridge(a.leg, b.leg).expect("bridges");
    a.send_frame(Codec::Pcmu, 9);
    let audio = b.recv();
    let star = Digit::from_char('*').expect("valid digit");
    engine.send_digit(b.leg, star, 60).expect("sends");
    let packets: Vec<_> = (0..5).map(|_| b.recv()).collect();
    let lengths: Vec<u16> = packets.iter().map(|p| u16::from_be_bytes([p.payload[2], p.payload[3]])).collect();
    assert_eq!(lengths, [160, 320, 480, 480, 480]);
    let ends: Vec<bool> = packets.iter().map(|p| p.payload[1] & 0x80 != 0).collect();
    assert_eq!(ends, [false, false, true, true, true]);
    assert!(packets[0].marker && packets[1..].iter().all(|p| !p.marker));
    for (n, packet) in (1u16..).zip(&packets) {
        assert_eq!((packet.payload_type, packet.payload[0]), (101, 10));
        assert_eq!(packet.sequence, audio.sequence.wrapping_add(n));
        assert_eq!(packet.timestamp, packets[0].timestamp);
    }
    // The relay is silent until the pause after the digits is over; then audio resumes.
    let after = loop {
        a.send_frame(Codec::Pcmu, 10);
        if let Some(packet) = b.recv_timeout(Duration::from_millis(20)) {
            break packet;
        }
    };
    assert_eq!((after.sequence, after.marker), (packets[4].sequence.wrapping_add(1), true));
    assert!(after.timestamp.wrapping_sub(packets[0].timestamp) >= 480);
    let without_events = LegMedia { dtmf_payload_type: None, ..b.media(Codec::Pcmu) };
    engine.configure(b.leg, without_events).expect("configures");
    let refused = engine.send_digit(b.leg, star, 60);
    assert_eq!(refused, Err(MediaError::NoTelephoneEvents(b.leg)));
    b.send_frame(Codec::Pcmu, 1);
}

#[test]
fn source_latches_after_five_packets_and_others_are_dropped() {
    let (engine, events) = engine(30_090..=30_099, 1);
    let mut a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
    let signalled = Phone::for_leg(a.leg, a.to);
    let mut b = Phone::join(&engine, 2, loopback(2), Codec::Pcmu);
    engine.bridge(a.leg, b.leg).expect("bridges");
    // The phone's SDP names one address but it sends from another, as behind a NAT.
    engine.configure(a.leg, signalled.media(Codec::Pcmu)).expect("configures");
    engine.stats(a.leg).expect("applied");
    for byte in 1..=6 {
        a.send_frame(Codec::Pcmu, byte);
    }
    assert_eq!(b.recv().payload, vec![5; 160]);
    assert_eq!(b.recv().payload, vec![6; 160]);
    b.send_frame(Codec::Pcmu, 7);
    assert_eq!(a.recv().payload, vec![7; 160], "media goes to the latched source");
    let mut third_party = Phone::for_leg(a.leg, a.to);
    for _ in 0..10 {
        third_party.send_frame(Codec::Pcmu, 66);
    }
    a.send_frame(Codec::Pcmu, 8);
    assert_eq!(b.recv().payload, vec![8; 160]);
    a.wait_until_received(&engine, 3);
    while engine.stats(a.leg).expect("open").foreign_dropped < 10 {}
    assert_eq!(engine.totals().panics, 0);
    // A new remote restarts latching.
    engine.configure(a.leg, third_party.media(Codec::Pcmu)).expect("configures");
    engine.stats(a.leg).expect("applied");
    third_party.send_frame(Codec::Pcmu, 9);
    assert_eq!(b.recv().payload, vec![9; 160]);
    for phone in [&a, &third_party] {
        let source = wait_for_event(&events, |event| match event {
            Event::FirstPacket { leg, source } if *leg == a.leg => Some(*source),
            _ => None,
        });
        assert_eq!(source, phone.socket.local_addr().expect("bound"));
    }
}

#[test]
fn malformed_packets_are_counted_and_dropped() {
    let (engine, _events) = engine(30_100..=30_109, 1);
    let mut a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
    let bad: [&[u8]; 6] = [
        &[],
        &[0x80; 11],
        &[0x00; 50],
        &[0x8f, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 1, 0],
        &[0x90, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 1, 0xbe, 0xde, 0xff, 0xff],
        &[0xa0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 1, 1, 99],
    ];
    for bytes in bad {
        a.send_raw(bytes);
    }
    a.send_raw(&[0x80; 1_900]);
    a.send_rtp(77, &[0; 160]);
    a.send_frame(Codec::Pcmu, 1);
    a.wait_until_received(&engine, 1);
    let stats = engine.stats(a.leg).expect("open");
    assert_eq!((stats.malformed_dropped, stats.payload_dropped), (7, 1));
    engine.stop();
    assert_eq!(engine.totals().malformed_dropped, 7);
}

#[test]
fn rtp_timeout_and_recovery_are_reported() {
    let config = strowger_media::EngineConfig {
        ports: 30_110..=30_119,
        no_audio_after: Duration::from_millis(150),
        ..Default::default()
    };
    let (engine, events) = strowger_media::Engine::start(config).expect("starts");
    let mut a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
    let start = Instant::now();
    let for_ms = wait_for_event(&events, |event| match event {
        Event::NoAudio { for_ms, .. } => Some(*for_ms),
        _ => None,
    });
    assert!(for_ms >= 150 && start.elapsed() >= Duration::from_millis(140));
    a.send_frame(Codec::Pcmu, 1);
    wait_for_event(&events, |event| matches!(event, Event::AudioResumed { .. }).then_some(()));
    // A leg that we hold is not expected to send audio.
    engine.configure(a.leg, LegMedia { receive: false, ..a.media(Codec::Pcmu) }).expect("holds");
    engine.play_tone(a.leg, Tone::Dial, Some(400), PlayToken(1)).expect("plays");
    loop {
        match events.recv().expect("running") {
            Event::PlayEnded { complete: true, .. } => break,
            Event::NoAudio { .. } => panic!("RTP timeout on a held leg"),
            _ => {}
        }
    }
    let clip = Tone::Dial.clip();
    engine.play(a.leg, clip, Repeat::Loop, PlayToken(2)).expect("plays");
}

#[test]
fn dtmf_uses_the_payload_type_of_each_side() {
    let (engine, _events) = engine(30_120..=30_129, 1);
    let caller = Phone::open(&engine, 1, loopback(2));
    let callee = Phone::open(&engine, 2, loopback(2));
    for (phone, remote_type, local_type) in [(&caller, 96, 96), (&callee, 97, 101)] {
        let media = LegMedia {
            dtmf_payload_type: Some(remote_type),
            local_dtmf_payload_type: Some(local_type),
            ..phone.media(Codec::Pcmu)
        };
        engine.configure(phone.leg, media).expect("configures");
    }
    engine.bridge(caller.leg, callee.leg).expect("bridges");
    // The callee may send with our payload type or with its own.
    for (from, payload_type, to, expected) in
        [(&caller, 96, &callee, 97), (&callee, 101, &caller, 96), (&callee, 97, &caller, 96)]
    {
        from.send_rtp(payload_type, &[5, 0x8a, 1, 64]);
        let relayed = to.recv();
        assert_eq!((relayed.payload_type, relayed.payload.len()), (expected, 4));
    }
}

#[test]
fn guest_playback_waits_for_the_ack() {
    let (engine, _events) = engine(30_130..=30_139, 1);
    let phone = Phone::open(&engine, 1, loopback(2));
    let unconfirmed = LegMedia { allowed_hosts: AllowedHosts::Unconfirmed, ..phone.media(Codec::Pcmu) };
    engine.configure(phone.leg, unconfirmed).expect("configures");
    let clip = std::sync::Arc::new(strowger_media::Clip::from_pcm((0..320).collect()));
    engine.play(phone.leg, clip.clone(), Repeat::Once, PlayToken(1)).expect("plays");
    assert_eq!(phone.recv_timeout(Duration::from_millis(100)), None);
    let confirmed = LegMedia { allowed_hosts: AllowedHosts::Signalling, ..unconfirmed };
    engine.configure(phone.leg, confirmed).expect("configures");
    let received = [phone.recv(), phone.recv()].map(|packet| packet.payload);
    assert_eq!(received.concat(), clip.encoded(Law::Mu));
}

#[test]
fn third_party_host_can_neither_send_nor_receive() {
    let (engine, _events) = engine(30_140..=30_149, 1);
    let victim = Phone::open(&engine, 1, loopback(2));
    let mut other = Phone::join(&engine, 2, loopback(2), Codec::Pcmu);
    engine.bridge(victim.leg, other.leg).expect("bridges");
    // The phone signals from a different host than its SDP advertises.
    let media = LegMedia {
        signalling: Some(loopback(77)),
        allowed_hosts: AllowedHosts::Signalling,
        ..victim.media(Codec::Pcmu)
    };
    engine.configure(victim.leg, media).expect("configures");
    let mut third_party = Phone::from_host(loopback(66), victim.leg, victim.to);
    for _ in 0..100 {
        third_party.send_frame(Codec::Pcmu, 66);
        other.send_frame(Codec::Pcmu, 7);
    }
    other.wait_until_received(&engine, 100);
    let deadline = Instant::now() + TIMEOUT;
    while engine.stats(victim.leg).expect("open").foreign_dropped < 100 {
        assert!(Instant::now() < deadline, "third-party packets were not dropped");
        std::thread::yield_now();
    }
    for phone in [&victim, &third_party, &other] {
        assert_eq!(phone.recv_timeout(Duration::from_millis(20)), None);
    }
}

#[test]
fn renegotiation_does_not_renew_unverified_host_packet_budget() {
    let (engine, _events) = engine(30_160..=30_169, 1);
    let victim = Phone::open(&engine, 1, loopback(2));
    let mut other = Phone::join(&engine, 2, loopback(2), Codec::Pcmu);
    engine.bridge(victim.leg, other.leg).expect("bridges");
    let unverified = LegMedia {
        signalling: Some(loopback(77)),
        allowed_hosts: AllowedHosts::UnverifiedSdp,
        ..victim.media(Codec::Pcmu)
    };
    let signalling_host = LegMedia { remote: Some((loopback(77), 4_000).into()), ..unverified };
    for round in 1..=5 {
        // The SDP alternates between the signalling host and the victim.
        for media in [signalling_host, unverified] {
            engine.configure(victim.leg, media).expect("configures");
        }
        for _ in 0..100 {
            other.send_frame(Codec::Pcmu, 7);
        }
        other.wait_until_received(&engine, round * 100);
    }
    let sent = engine.stats(victim.leg).expect("open").packets_sent;
    assert!((250..=270).contains(&sent), "{sent}");
}

#[test]
fn audio_missing_and_stats_events_are_emitted() {
    let (engine, events) = engine(30_150..=30_159, 1);
    let mut a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
    engine.hold_music(a.leg, Tone::Dial.clip()).expect("plays");
    let local_ssrc = a.recv().ssrc;
    a.send_frame(Codec::Pcmu, 1);
    // A receiver report: highest sequence number 70,000, three packets lost.
    let mut report = vec![0x81, 201, 0, 7];
    for word in [a.ssrc, local_ssrc, 3, 70_000, 16, 0, 0] {
        report.extend(word.to_be_bytes());
    }
    a.send_raw(&report);
    let before = wait_for_event(&events, |event| match event {
        Event::AudioMissing { packets_received, .. } => Some(*packets_received),
        _ => None,
    });
    assert_eq!(before, 1);
    let stats = wait_for_event(&events, |event| match event {
        Event::Stats { stats, .. } => Some(*stats),
        _ => None,
    });
    assert_eq!((stats.packets_received, stats.remote_reports), (1, 1));
    assert_eq!((stats.remote_highest, stats.remote_lost), (70_000, 3));
    a.send_frame(Codec::Pcmu, 2);
    wait_for_event(&events, |event| matches!(event, Event::AudioResumed { .. }).then_some(()));
}
