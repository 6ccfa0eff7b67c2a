//! WebRTC offer/answer tests with browser SDP.

use super::*;

const PASSWORD: &str = "4Kh0u3F9xQm1tZ7cVb2nWe5r";
const FINGERPRINT: &str =
    "12:DF:3E:5D:49:6B:19:E5:7C:AB:4A:AD:B9:B1:3F:82:18:3B:54:02:12:DF:3E:5D:49:6B:19:E5:7C:AB:4A:AD";

/// A Chromium offer, trimmed to the audio-related lines.
fn chromium() -> String {
    [
        "v=0",
        "o=- 4611731400430051336 2 IN IP4 127.0.0.1",
        "s=-",
        "t=0 0",
        "a=group:BUNDLE 0",
        "a=extmap-allow-mixed",
        "a=msid-semantic: WMS",
        "m=audio 9 UDP/TLS/RTP/SAVPF 111 63 0 8 13 110 126",
        "c=IN IP4 0.0.0.0",
        "a=rtcp:9 IN IP4 0.0.0.0",
        "a=candidate:1 1 udp 2113937151 3a8f.local 53712 typ host generation 0",
        "a=ice-ufrag:Vx+7",
        &format!("a=ice-pwd:{PASSWORD}"),
        "a=ice-options:trickle",
        &format!("a=fingerprint:sha-256 {FINGERPRINT}"),
        "a=setup:actpass",
        "a=mid:0",
        "a=sendrecv",
        "a=rtcp-mux",
        "a=rtpmap:111 opus/48000/2",
        "a=fmtp:111 minptime=10;useinbandfec=1",
        "a=rtpmap:63 red/48000/2",
        "a=rtpmap:13 CN/8000",
        "a=rtpmap:110 telephone-event/48000",
        "a=rtpmap:126 telephone-event/8000",
        "",
    ]
    .join("\r\n")
}

/// A Firefox offer, which has the fingerprint at session level.
fn firefox() -> String {
    let text = chromium().replace("0.0.0.0", "192.0.2.9");
    let (session_level, media_level) = text.split_once("m=audio").expect("audio section");
    let hash = format!("a=fingerprint:sha-256 {FINGERPRINT}\r\n");
    format!("{session_level}{hash}m=audio{}", media_level.replace(&hash, ""))
}

fn local() -> LocalMedia {
    let ours = WebRtcAttributes::new("ours".to_owned(), "o".repeat(24), [0xab; 32]);
    LocalMedia {
        ip: "192.0.2.1".parse().expect("valid"),
        port: 20_000,
        codecs: vec![Codec::Opus, Codec::Pcmu],
        telephone_events: true,
        direction: Direction::SendRecv,
        session: 77,
        previous: None,
        fax: None,
        srtp_policy: SrtpPolicy::Off,
        webrtc: Some(ours),
    }
}

#[test]
fn answers_browser_offer_with_ice_and_dtls() {
    for offer in [chromium(), firefox()] {
        let answered = answer(&offer, &local()).expect("negotiation succeeds");
        let sdp = &answered.sdp;
        for line in [
            "a=group:BUNDLE 0",
            "a=ice-lite",
            "m=audio 20000 UDP/TLS/RTP/SAVPF 111 110",
            "a=rtpmap:111 opus/48000/2",
            "a=mid:0",
            "a=rtcp-mux",
            "a=ice-ufrag:ours",
            "a=ice-pwd:oooooooooooooooooooooooo",
            &format!("a=fingerprint:sha-256 {}", ["AB"; 32].join(":")),
            "a=setup:passive",
            "a=candidate:1 1 UDP 2130706431 192.0.2.1 20000 typ host",
        ] {
            assert!(sdp.contains(&format!("{line}\r\n")), "{line}\n{sdp}");
        }
        let (session_level, _) = sdp.split_once("m=audio").expect("audio section");
        assert!(session_level.contains("a=ice-lite"), "ice-lite is a session-level attribute");
        let theirs = answered.webrtc.expect("WebRTC session").remote;
        assert_eq!((&*theirs.ufrag, &*theirs.password), ("Vx+7", PASSWORD));
        assert_eq!(theirs.fingerprint.map(|hash| hash[..2] == [0x12, 0xdf]), Some(true));
        // The address comes from ICE, and an all-zero address does not mean hold.
        assert_eq!(answered.remote, None);
        assert_eq!(answered.direction, Direction::SendRecv);
        assert_eq!(answered.telephone_event, Some(110));
    }
}

#[test]
fn accepts_browser_answer_and_renegotiates() {
    let mut ours = local();
    let first = offer(&ours);
    assert!(first.contains("a=setup:actpass\r\n") && first.contains("a=mid:0\r\n"));
    let theirs = chromium().replace("actpass", "active");
    ours.previous = Some(first.clone());
    let agreed = accept_answer(&theirs, &ours).expect("negotiation succeeds");
    assert_eq!((agreed.codec, agreed.payload_type), (Codec::Opus, 111));
    assert_eq!(agreed.webrtc.map(|webrtc| webrtc.local), ours.webrtc);

    // Another node recovers our attributes from our last SDP.
    let restored = parse_webrtc(&first).expect("our SDP parses");
    assert!(restored.has_same_ice_credentials(ours.webrtc.as_ref().expect("local WebRTC attributes")));
    ours.webrtc = Some(restored);
    assert_eq!(offer(&ours), first, "nothing has changed");

    // The browser puts the call on hold, with a different `mid`.
    let hold = chromium().replace("a=mid:0", "a=mid:audio");
    let hold = hold.replace("sendrecv", "sendonly");
    let held = answer(&hold, &ours).expect("negotiation succeeds");
    assert!(held.sdp.contains("a=mid:audio\r\n") && held.sdp.contains("BUNDLE audio\r\n"));
    assert!(held.sdp.contains("a=recvonly\r\n"), "{}", held.sdp);
}

#[test]
fn transport_changes_only_with_ice_credentials_or_fingerprint() {
    let agreed = |offer: &str| answer(offer, &local()).expect("negotiation succeeds").webrtc.expect("WebRTC session");
    let before = agreed(&chromium());
    for (from, to, is_same) in [
        ("sendrecv", "sendonly", true),
        ("actpass", "active", true),
        ("Vx+7", "Wy/8", false),
        ("12:DF", "13:DF", false),
    ] {
        let after = agreed(&chromium().replace(from, to));
        assert_eq!(before.has_same_transport(&after), is_same, "{to}");
    }
}

#[test]
fn rejects_one_sided_or_incomplete_webrtc() {
    let plain = "v=0\r\no=- 1 1 IN IP4 192.0.2.9\r\ns=-\r\nc=IN IP4 192.0.2.9\r\nt=0 0\r\n\
                 m=audio 4000 RTP/AVP 0\r\n";
    let phone = LocalMedia { webrtc: None, ..local() };
    let hash = format!("a=fingerprint:sha-256 {FINGERPRINT}\r\n");
    let without = |line: &str| chromium().replace(line, "");
    let changed = |from: &str, to: &str| chromium().replace(from, to);
    for (offer, local, expected) in [
        (chromium(), &phone, OfferRejection::NoAudio),
        (plain.to_owned(), &local(), OfferRejection::NoAudio),
        (changed("UDP/TLS/RTP/SAVPF", "RTP/SAVPF"), &local(), OfferRejection::NoAudio),
        (without(&hash), &local(), OfferRejection::IncompleteWebRtc),
        (without("a=rtcp-mux\r\n"), &local(), OfferRejection::IncompleteWebRtc),
        (without("a=ice-ufrag:Vx+7\r\n"), &local(), OfferRejection::IncompleteWebRtc),
        (changed(PASSWORD, "short"), &local(), OfferRejection::IncompleteWebRtc),
        (changed("Vx+7", "a b c"), &local(), OfferRejection::IncompleteWebRtc),
        (changed("sha-256", "sha-1"), &local(), OfferRejection::IncompleteWebRtc),
        (changed("12:DF", "12DF"), &local(), OfferRejection::IncompleteWebRtc),
        (changed("actpass", "passive"), &local(), OfferRejection::IncompleteWebRtc),
    ] {
        let refused = Err(NegotiateError::Refused(expected));
        assert_eq!(answer(&offer, local), refused, "{offer}");
        assert_eq!(accept_answer(&offer, local), refused, "{offer}");
    }
}

#[test]
fn webrtc_ignores_sdes_policy() {
    for srtp_policy in [
        SrtpPolicy::Off,
        SrtpPolicy::Optional(LocalSrtpKeys::generate()),
        SrtpPolicy::Required(LocalSrtpKeys::generate()),
    ] {
        assert_eq!(check_srtp_policy(&chromium(), &srtp_policy), Ok(()));
        let mut ours = LocalMedia { srtp_policy, ..local() };
        let answered = answer(&chromium(), &ours).expect("negotiation succeeds");
        assert!(!answered.sdp.contains("a=crypto"), "{}", answered.sdp);
        assert!(answered.webrtc.is_some() && answered.srtp.is_none());

        let first = offer(&ours);
        assert!(!first.contains("a=crypto"), "{first}");
        ours.previous = Some(first);
        let agreed = accept_answer(&chromium().replace("actpass", "active"), &ours);
        let agreed = agreed.expect("negotiation succeeds");
        assert!(agreed.webrtc.is_some() && agreed.srtp.is_none());
    }
}
