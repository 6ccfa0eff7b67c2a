//! WebRTC offer/answer tests with browser SDP.

use super::*;

const PASSWORD: &str = "4Kh0u3F9xQm1tZ7cVb2nWe5r";
const HASH: &str = "12:DF:3E:5D:49:6B:19:E5:7C:AB:4A:AD:B9:B1:3F:82:18:3B:54:02:12:DF:3E:5D:49:6B:19:E5:7C:AB:4A:AD";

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
        &format!("a=fingerprint:sha-256 {HASH}"),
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
    let (common, own) = text.split_once("m=audio").expect("audio section");
    let hash = format!("a=fingerprint:sha-256 {HASH}\r\n");
    format!("{common}{hash}m=audio{}", own.replace(&hash, ""))
}

fn local() -> LocalMedia {
    let ours = WebRtcAttributes::new("ours".to_owned(), "o".repeat(24), [0xab; 32]);
    LocalMedia {
        ip: "192.0.2.1".parse().expect("valid"),
        port: 20_000,
        codecs: vec![Codec::Opus, Codec::Pcmu],
        events: true,
        direction: Direction::SendRecv,
        session: 77,
        previous: None,
        fax: None,
        protection: SrtpPolicy::Off,
        web: Some(ours),
    }
}

#[test]
fn offer_of_a_browser_is_answered_as_it_needs() {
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
        let (common, _) = sdp.split_once("m=audio").expect("audio section");
        assert!(common.contains("a=ice-lite"), "ice-lite is a session-level attribute");
        let theirs = answered.web.expect("WebRTC session").theirs;
        assert_eq!((&*theirs.name, &*theirs.password), ("Vx+7", PASSWORD));
        assert_eq!(theirs.fingerprint.map(|hash| hash[..2] == [0x12, 0xdf]), Some(true));
        // The address comes from ICE, and an all-zero address does not mean hold.
        assert_eq!(answered.remote, None);
        assert_eq!(answered.direction, Direction::SendRecv);
        assert_eq!(answered.telephone_event, Some(110));
    }
}

#[test]
fn browser_answers_our_offer_and_offers_go_on() {
    let mut ours = local();
    let first = offer(&ours);
    assert!(first.contains("a=setup:actpass\r\n") && first.contains("a=mid:0\r\n"));
    let theirs = chromium().replace("actpass", "active");
    ours.previous = Some(first.clone());
    let agreed = accept_answer(&theirs, &ours).expect("negotiation succeeds");
    assert_eq!((agreed.codec, agreed.payload_type), (Codec::Opus, 111));
    assert_eq!(agreed.web.map(|web| web.ours), ours.web);

    // Another node recovers our attributes from our last SDP.
    let read = parse_webrtc(&first).expect("our SDP parses");
    assert!(read.has_same_ice_credentials(ours.web.as_ref().expect("local WebRTC attributes")));
    ours.web = Some(read);
    assert_eq!(offer(&ours), first, "nothing has changed");

    // The browser puts the call on hold, with a different `mid`.
    let hold = chromium().replace("a=mid:0", "a=mid:audio");
    let hold = hold.replace("sendrecv", "sendonly");
    let held = answer(&hold, &ours).expect("negotiation succeeds");
    assert!(held.sdp.contains("a=mid:audio\r\n") && held.sdp.contains("BUNDLE audio\r\n"));
    assert!(held.sdp.contains("a=recvonly\r\n"), "{}", held.sdp);
}

#[test]
fn session_with_a_browser_is_the_same_until_way_or_key_change() {
    let agreed = |offer: &str| answer(offer, &local()).expect("negotiation succeeds").web.expect("WebRTC session");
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
fn sound_is_never_sealed_by_one_side_only() {
    let plain = "v=0\r\no=- 1 1 IN IP4 192.0.2.9\r\ns=-\r\nc=IN IP4 192.0.2.9\r\nt=0 0\r\n\
                 m=audio 4000 RTP/AVP 0\r\n";
    let phone = LocalMedia { web: None, ..local() };
    let hash = format!("a=fingerprint:sha-256 {HASH}\r\n");
    let without = |line: &str| chromium().replace(line, "");
    let changed = |from: &str, to: &str| chromium().replace(from, to);
    for (offer, local, expected) in [
        (chromium(), &phone, OfferRejection::NoAudio),
        (plain.to_owned(), &local(), OfferRejection::NoAudio),
        (changed("UDP/TLS/RTP/SAVPF", "RTP/SAVPF"), &local(), OfferRejection::NoAudio),
        (without(&hash), &local(), OfferRejection::NotWhole),
        (without("a=rtcp-mux\r\n"), &local(), OfferRejection::NotWhole),
        (without("a=ice-ufrag:Vx+7\r\n"), &local(), OfferRejection::NotWhole),
        (changed(PASSWORD, "short"), &local(), OfferRejection::NotWhole),
        (changed("Vx+7", "a b c"), &local(), OfferRejection::NotWhole),
        (changed("sha-256", "sha-1"), &local(), OfferRejection::NotWhole),
        (changed("12:DF", "12DF"), &local(), OfferRejection::NotWhole),
        (changed("actpass", "passive"), &local(), OfferRejection::NotWhole),
    ] {
        let refused = Err(NegotiateError::Refused(expected));
        assert_eq!(answer(&offer, local), refused, "{offer}");
        assert_eq!(accept_answer(&offer, local), refused, "{offer}");
    }
}

#[test]
fn browser_needs_no_keys_in_messages_on_any_line() {
    for protection in
        [SrtpPolicy::Off, SrtpPolicy::Wanted(LocalSrtpKeys::draw()), SrtpPolicy::Required(LocalSrtpKeys::draw())]
    {
        assert_eq!(check_srtp_policy(&chromium(), &protection), Ok(()));
        let mut ours = LocalMedia { protection, ..local() };
        let answered = answer(&chromium(), &ours).expect("negotiation succeeds");
        assert!(!answered.sdp.contains("a=crypto"), "{}", answered.sdp);
        assert!(answered.web.is_some() && answered.srtp.is_none());

        let first = offer(&ours);
        assert!(!first.contains("a=crypto"), "{first}");
        ours.previous = Some(first);
        let agreed = accept_answer(&chromium().replace("actpass", "active"), &ours);
        let agreed = agreed.expect("negotiation succeeds");
        assert!(agreed.web.is_some() && agreed.srtp.is_none());
    }
}
