//! Playback of clips, music and tones, and its interaction with the relay.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::common::{Phone, engine, loopback, wait_for_event};
use strowger_media::{Clip, Codec, EngineConfig, Event, Law, LegMedia, PlayToken, Repeat, SimulatedEngine, Tone};

/// A clip whose samples are a ramp, so that each position in it can be recognised.
fn ramp(samples: i16) -> Arc<Clip> {
    Arc::new(Clip::from_pcm((0..samples).map(|n| n * 20).collect()))
}

fn play_ended(event: &Event) -> Option<(PlayToken, bool)> {
    match event {
        Event::PlayEnded { token, complete, .. } => Some((*token, *complete)),
        _ => None,
    }
}

#[test]
fn clip_is_played_once_and_its_end_is_reported() {
    let (engine, events) = engine(30_200..=30_209, 1);
    let a = Phone::join(&engine, 1, loopback(2), Codec::Pcma);
    let clip = ramp(700);
    let start = Instant::now();
    engine.play(a.leg, Arc::clone(&clip), Repeat::Once, PlayToken(7)).expect("plays");
    let packets: Vec<_> = (0..5).map(|_| a.recv()).collect();
    let first = packets[0].at - start;
    assert!(first < Duration::from_millis(250), "the first packet took {first:?}");
    let received: Vec<u8> = packets.iter().flat_map(|p| p.payload.clone()).collect();
    assert_eq!(&received[..700], clip.encoded(Law::A));
    assert_eq!(&received[700..], [0xd5; 100]);
    assert_eq!(wait_for_event(&events, play_ended), (PlayToken(7), true));
    assert!(a.recv_timeout(Duration::from_millis(60)).is_none(), "nothing is sent after the clip");
    assert!(packets[0].marker && packets[1..].iter().all(|p| !p.marker));
}

#[test]
fn timestamps_advance_between_playbacks() {
    let (engine, events) = engine(30_290..=30_299, 1);
    let a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
    let play = |token| engine.play(a.leg, ramp(160), Repeat::Once, PlayToken(token));
    play(1).expect("plays");
    let first = a.recv();
    assert_eq!(wait_for_event(&events, play_ended), (PlayToken(1), true));
    let pause = Duration::from_millis(300);
    std::thread::sleep(pause);
    play(2).expect("plays");
    let next = a.recv();
    assert_eq!(next.sequence, first.sequence.wrapping_add(1));
    assert!(next.marker, "first packet after a pause (RFC 3551 §4.1)");
    let elapsed = Duration::from_micros(125) * next.timestamp.wrapping_sub(first.timestamp);
    let slack = Duration::from_millis(100);
    assert!(elapsed >= pause && elapsed < next.at - first.at + slack, "{elapsed:?}");
}

#[test]
fn clip_ends_on_time_without_a_remote_address() {
    let (engine, events) = engine(30_270..=30_279, 1);
    let a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
    let no_remote = LegMedia { remote: None, ..a.media(Codec::Pcmu) };
    engine.configure(a.leg, no_remote).expect("configures");
    let play = |token| engine.play(a.leg, ramp(700), Repeat::Once, PlayToken(token));
    play(1).expect("plays");
    assert_eq!(wait_for_event(&events, play_ended), (PlayToken(1), true));
    engine.configure(a.leg, a.media(Codec::Pcmu)).expect("configures");
    play(2).expect("plays");
    a.recv();
    assert_eq!(wait_for_event(&events, play_ended), (PlayToken(2), true));
}

#[test]
fn music_loops_without_a_gap_and_keeps_time() {
    let (engine, events) = engine(30_210..=30_219, 1);
    let a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
    let clip = ramp(1_000);
    engine.play(a.leg, Arc::clone(&clip), Repeat::Loop, PlayToken(1)).expect("plays");
    let packets: Vec<_> = (0..50).map(|_| a.recv()).collect();
    let encoded = clip.encoded(Law::Mu);
    let expected: Vec<u8> = encoded.iter().copied().cycle().take(50 * 160).collect();
    let received: Vec<u8> = packets.iter().flat_map(|p| p.payload.clone()).collect();
    assert_eq!(received, expected);
    for (n, packet) in (0u16..).zip(&packets) {
        assert_eq!(packet.sequence, packets[0].sequence.wrapping_add(n));
        assert_eq!(packet.timestamp, packets[0].timestamp.wrapping_add(160 * u32::from(n)));
    }
    // The schedule is absolute: a late packet does not delay the next ones. The tolerance is wide to allow for busy
    // machines; a schedule that accumulated 1 ms per packet would be 49 ms off.
    let span = packets[49].at - packets[0].at;
    assert!(span > Duration::from_millis(900), "{span:?}");
    engine.stop_playing(a.leg).expect("stops");
    assert_eq!(wait_for_event(&events, play_ended), (PlayToken(1), false));
}

#[test]
fn music_resumes_after_hold_with_new_codec_and_port() {
    let (engine, _events) = engine(30_280..=30_289, 1);
    let a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
    engine.hold_music(a.leg, Tone::Dial.clip()).expect("plays");
    a.recv();
    let held = LegMedia { send: false, ..a.media(Codec::Pcmu) };
    engine.configure(a.leg, held).expect("holds");
    let deadline = Instant::now() + crate::common::TIMEOUT;
    while a.recv_timeout(Duration::from_millis(100)).is_some() {
        assert!(Instant::now() < deadline, "music is still sent during hold");
    }
    let resumed = Phone::for_leg(a.leg, a.to);
    let media = resumed.media(Codec::Pcma);
    engine.configure(a.leg, media).expect("resumes");
    let packet = resumed.recv();
    assert_eq!(packet.payload_type, Codec::Pcma.payload_type());
}

#[test]
fn playback_pre_empts_the_relay_which_then_resumes() {
    let (engine, events) = engine(30_220..=30_229, 2);
    let mut a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
    let mut b = Phone::join(&engine, 2, loopback(2), Codec::Pcmu);
    engine.bridge(a.leg, b.leg).expect("bridges");
    a.send_frame(Codec::Pcmu, 1);
    let before = b.recv();
    engine.hold_music(b.leg, Tone::Dial.clip()).expect("plays");
    let music = b.recv();
    assert_eq!(music.sequence, before.sequence.wrapping_add(1));
    assert_eq!((music.ssrc, music.marker), (before.ssrc, true));
    a.send_frame(Codec::Pcmu, 2);
    a.wait_until_received(&engine, 2);
    b.send_frame(Codec::Pcmu, 3);
    assert_eq!(a.recv().payload, vec![3; 160], "the reverse direction is unaffected");
    engine.play_tone(b.leg, Tone::Sine(440), Some(100), PlayToken(5)).expect("plays");
    assert_eq!(wait_for_event(&events, play_ended), (PlayToken(0), false), "replaced");
    assert_eq!(wait_for_event(&events, play_ended), (PlayToken(5), true));
    a.send_frame(Codec::Pcmu, 4);
    let mut last = music;
    let after = loop {
        let packet = b.recv();
        assert_ne!(packet.payload, vec![2; 160], "pre-empted audio is not relayed");
        assert_eq!(packet.sequence, last.sequence.wrapping_add(1));
        let step = packet.timestamp.wrapping_sub(last.timestamp);
        assert!((160..80_000).contains(&step), "the timestamp jumped by {step}");
        if packet.payload == vec![4; 160] {
            break packet;
        }
        last = packet;
    };
    assert!(after.marker);
}

#[test]
fn late_frames_keep_their_scheduled_timestamps() {
    let config = EngineConfig { ports: 30_260..=30_269, ..EngineConfig::default() };
    let start = Instant::now();
    let mut simulated = SimulatedEngine::new(config, start).expect("starts");
    let a = Phone::join(&simulated.engine, 1, loopback(2), Codec::Pcma);
    // A two-frame clip starts every second. The worker runs `late_ms` after the command.
    let mut first = None;
    for (second, late_ms) in (0_u32..).zip([25, 90, 25, 70, 25]) {
        let starts_at = start + Duration::from_secs(second.into());
        let played = simulated.engine.play(a.leg, ramp(320), Repeat::Once, PlayToken(1));
        played.expect("plays");
        simulated.run(starts_at);
        simulated.run(starts_at + Duration::from_millis(late_ms));
        let (rtp, next) = (a.recv(), a.recv());
        let first = *first.get_or_insert(rtp.timestamp);
        let positions = [rtp, next].map(|packet| (packet.timestamp.wrapping_sub(first), packet.marker));
        let on_time: u32 = second * 8_000;
        assert_eq!(positions, [(on_time, true), (on_time + 160, false)]);
    }
}

#[test]
fn negotiated_ptime_is_used() {
    let (engine, _events) = engine(30_230..=30_239, 1);
    let a = Phone::open(&engine, 1, loopback(2));
    let media = LegMedia { ptime_ms: 33, ..a.media(Codec::Pcmu) };
    engine.configure(a.leg, media).expect("configures");
    engine.play(a.leg, ramp(1_000), Repeat::Loop, PlayToken(1)).expect("plays");
    let (first, second) = (a.recv(), a.recv());
    assert_eq!((first.payload.len(), second.payload.len()), (240, 240));
    assert_eq!(second.timestamp.wrapping_sub(first.timestamp), 240);
}

#[test]
fn playback_waits_until_the_leg_is_configured() {
    let (engine, events) = engine(30_240..=30_249, 1);
    let a = Phone::open(&engine, 1, loopback(2));
    engine.play(a.leg, ramp(160), Repeat::Once, PlayToken(3)).expect("plays");
    engine.stats(a.leg).expect("applied");
    engine.configure(a.leg, a.media(Codec::Pcmu)).expect("configures");
    assert_eq!(a.recv().payload.len(), 160);
    assert_eq!(wait_for_event(&events, play_ended), (PlayToken(3), true));
    let empty = Arc::new(Clip::from_pcm(Vec::new()));
    engine.play(a.leg, empty, Repeat::Loop, PlayToken(4)).expect("plays");
    assert_eq!(wait_for_event(&events, play_ended), (PlayToken(4), true), "an empty clip ends immediately");
}

#[test]
fn sender_report_goes_to_the_rtcp_port_with_our_ssrc() {
    let (engine, _events) = engine(30_250..=30_259, 1);
    // A phone with an even/odd port pair.
    let (rtp, rtcp) = (0..800)
        .find_map(|n| {
            let port = 31_000 + 2 * n;
            let rtp = std::net::UdpSocket::bind((loopback(1), port)).ok()?;
            Some((rtp, std::net::UdpSocket::bind((loopback(1), port + 1)).ok()?))
        })
        .expect("a free pair");
    let mut a = Phone::open(&engine, 1, loopback(2));
    a.socket = rtp;
    rtcp.set_read_timeout(Some(crate::common::TIMEOUT)).expect("sets the read timeout");
    engine.configure(a.leg, a.media(Codec::Pcmu)).expect("configures");
    engine.play(a.leg, ramp(1_000), Repeat::Loop, PlayToken(1)).expect("plays");
    let received = a.recv();
    a.send_frame(Codec::Pcmu, 1);
    a.wait_until_received(&engine, 1);
    engine.close(a.leg).expect("closes");
    let mut report = [0; 256];
    let length = rtcp.recv(&mut report).expect("a report at the end");
    assert_eq!(report[..2], [0x81, 200], "a sender report with one block");
    assert_eq!(report[4..8], received.ssrc.to_be_bytes());
    assert_eq!(report[28..32], a.ssrc.to_be_bytes(), "the report block is for the phone's SSRC");
    assert_eq!(report[length - 8..length - 4], [0x81, 203, 0, 1], "BYE");
}

#[test]
fn moved_phone_is_sent_nothing_while_ownership_is_uncertain() {
    const QUIET: Duration = Duration::from_millis(500);
    let (engine, _events) = engine(30_180..=30_189, 1);
    let mut a = Phone::join(&engine, 1, loopback(2), Codec::Pcmu);
    // A phone that never sent audio cannot have moved.
    let b = Phone::join(&engine, 2, loopback(2), Codec::Pcmu);
    for phone in [&a, &b] {
        engine.hold_music(phone.leg, Tone::Dial.clip()).expect("plays");
    }
    for _ in 0..60 {
        a.send_frame(Codec::Pcmu, 1);
    }
    a.wait_until_received(&engine, 60);
    std::thread::sleep(QUIET);
    a.recv();
    engine.set_ownership_uncertain(true);
    let wait_for_silence = |phone: &Phone| {
        let deadline = Instant::now() + crate::common::TIMEOUT;
        while phone.recv_timeout(QUIET).is_some() {
            assert!(Instant::now() < deadline, "music is still being sent");
        }
    };
    wait_for_silence(&a);
    while b.recv_timeout(Duration::from_millis(1)).is_some() {}
    b.recv();
    // Sending resumes with the phone's next packet, and stops again when the phone goes silent after sending steadily.
    for _ in 0..60 {
        a.send_frame(Codec::Pcmu, 2);
    }
    a.wait_until_received(&engine, 120);
    a.recv();
    wait_for_silence(&a);
    engine.set_ownership_uncertain(false);
    a.recv();
    b.recv();
}
