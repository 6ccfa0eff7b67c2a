//! Table-driven tests of offers, answers and malformed SDP.

use super::*;

const OFFER: &str = "v=0\r\no=alice 1 1 IN IP4 192.0.2.1\r\ns=-\r\nc=IN IP4 192.0.2.1\r\nt=0 0\r\n\
    m=audio 4000 RTP/AVP 8 0 96\r\na=rtpmap:96 telephone-event/8000\r\na=fmtp:96 0-15\r\n\
    a=ptime:20\r\n";

fn local() -> LocalMedia {
    LocalMedia {
        ip: "127.0.0.1".parse().expect("valid"),
        port: 20_000,
        codecs: vec![Codec::Pcmu, Codec::Pcma],
        telephone_events: true,
        direction: Direction::SendRecv,
        session: 77,
        previous: None,
        fax: None,
        srtp_policy: SrtpPolicy::Off,
        webrtc: None,
    }
}

#[test]
fn answer_uses_our_codec_preference_and_their_dtmf_type() {
    let answered = answer(OFFER, &local()).expect("negotiation succeeds");
    assert_eq!((answered.codec, answered.payload_type), (Codec::Pcmu, 0));
    assert_eq!(answered.telephone_event, Some(96));
    assert_eq!(answered.remote, Some("192.0.2.1:4000".parse().expect("valid")));
    assert_eq!(answered.direction, Direction::SendRecv);
    assert!(answered.sdp.contains("m=audio 20000 RTP/AVP 0 96\r\n"), "{}", answered.sdp);
    assert!(answered.sdp.contains("a=rtpmap:96 telephone-event/8000\r\n"));
}

#[test]
fn telephone_event_payload_type_is_per_direction() {
    let sdp_with = |formats: &str, maps: &[&str]| {
        let head = "v=0\r\no=a 1 1 IN IP4 192.0.2.1\r\ns=-\r\nc=IN IP4 192.0.2.1\r\nt=0 0\r\n";
        let maps: String = maps.iter().map(|map| format!("a=rtpmap:{map}\r\n")).collect();
        format!("{head}m=audio 4000 RTP/AVP 0 {formats}\r\n{maps}")
    };
    for (formats, maps, expected) in [
        ("97", &["97 telephone-event/8000"][..], Some(97)),
        ("127", &["127 Telephone-Event/8000"], Some(127)),
        ("101 98", &["101 telephone-event/48000", "98 telephone-event/8000"], Some(98)),
        ("98 101", &["98 telephone-event/8000", "101 telephone-event/48000"], Some(98)),
        ("101", &["101 telephone-event/48000"], None),
        ("", &[], None),
    ] {
        let theirs = sdp_with(formats, maps);
        // The peer offers: we answer with the same payload type.
        let answered = answer(&theirs, &local()).expect("negotiation succeeds");
        let payload_types = (answered.telephone_event, answered.local_telephone_event);
        assert_eq!(payload_types, (expected, expected), "{formats}");
        // We offer 101, and the peer answers with its own payload type.
        let offered = LocalMedia { previous: Some(offer(&local())), ..local() };
        let accepted = accept_answer(&theirs, &offered).expect("negotiation succeeds");
        let payload_types = (accepted.telephone_event, accepted.local_telephone_event);
        assert_eq!(payload_types, (expected, Some(101)), "{formats}");
        // Our next offer keeps the negotiated payload type.
        let reoffer = LocalMedia { previous: Some(answered.sdp), ..local() };
        let number = expected.unwrap_or(101);
        let line = format!("a=rtpmap:{number} telephone-event/8000\r\n");
        assert!(offer(&reoffer).contains(&line), "{formats}");
    }
}

#[test]
fn only_configured_codecs_are_offered_and_accepted() {
    let pcma_only = LocalMedia { codecs: vec![Codec::Pcma], telephone_events: false, ..local() };
    let ours = offer(&pcma_only);
    assert!(ours.contains("m=audio 20000 RTP/AVP 8\r\n"), "{ours}");
    let answered = answer(OFFER, &pcma_only).expect("negotiation succeeds");
    let agreed = (answered.codec, answered.telephone_event);
    assert_eq!(agreed, (Codec::Pcma, None));
    assert!(!answered.sdp.contains("telephone-event"));
    // An answer may list more codecs than were offered.
    let accepted = accept_answer(&OFFER.replace("AVP 8 0", "AVP 0 8"), &pcma_only);
    let accepted = accepted.expect("negotiation succeeds");
    assert_eq!((accepted.codec, accepted.payload_type), (Codec::Pcma, 8));
    assert_eq!(accepted.telephone_event, None);
    let other = OFFER.replace("AVP 8 0", "AVP 0");
    let refused = Err(NegotiateError::Refused(OfferRejection::NoCommonCodec));
    assert_eq!(answer(&other, &pcma_only), refused);
    assert_eq!(accept_answer(&other, &pcma_only), refused);
}

#[test]
fn g722_uses_8000_hz_rtp_clock() {
    let wideband = LocalMedia { codecs: vec![Codec::G722, Codec::Pcmu], ..local() };
    let ours = offer(&wideband);
    assert!(ours.contains("m=audio 20000 RTP/AVP 9 0 101\r\n"), "{ours}");
    assert!(ours.contains("a=rtpmap:9 G722/8000\r\n"), "{ours}");
    // With and without an `rtpmap`, and with a dynamic payload type.
    for (formats, map, number) in
        [("8 9", "", 9), ("9 8", "a=rtpmap:9 G722/8000\r\n", 9), ("8 98", "a=rtpmap:98 g722/8000\r\n", 98)]
    {
        let theirs = OFFER.replace("AVP 8 0", &format!("AVP {formats}")) + map;
        let answered = answer(&theirs, &wideband).expect("negotiation succeeds");
        let agreed = (answered.codec, answered.payload_type);
        assert_eq!(agreed, (Codec::G722, number), "{formats}");
        let narrowband = answer(&theirs, &local()).expect("negotiation succeeds");
        assert_eq!(narrowband.codec, Codec::Pcma, "{formats}");
    }
}

#[test]
fn opus_uses_48_khz_clock_and_stable_payload_types() {
    let with_opus = LocalMedia { codecs: vec![Codec::Opus, Codec::Pcmu], ..local() };
    let ours = offer(&with_opus);
    for line in [
        "m=audio 20000 RTP/AVP 107 0 101 102\r\n",
        "a=rtpmap:107 opus/48000/2\r\n",
        "a=rtpmap:102 telephone-event/48000\r\n",
    ] {
        assert!(ours.contains(line), "{ours}");
    }
    let offered = LocalMedia { previous: Some(ours), ..with_opus.clone() };
    for (number, map, event, local_event, reoffered) in [
        // DTMF at the Opus clock rate, at that of G.711, and absent.
        (111, "97 telephone-event/48000", (Some(97), 48_000), 102, "111 0 101 97"),
        (111, "97 telephone-event/8000", (Some(97), 8_000), 101, "111 0 97 102"),
        (101, "97 speex/8000", (None, 48_000), 102, "101 0 96 102"),
    ] {
        let theirs = OFFER.replace("AVP 8 0 96", &format!("AVP {number} 8 97"));
        let theirs = format!("{theirs}a=rtpmap:{number} OPUS/48000/2\r\na=rtpmap:{map}\r\n");
        let answered = answer(&theirs, &with_opus).expect("negotiation succeeds");
        let agreed = (answered.codec, answered.payload_type);
        assert_eq!(agreed, (Codec::Opus, number), "{map}");
        assert_eq!((answered.telephone_event, answered.event_rate), event);
        let accepted = accept_answer(&theirs, &offered).expect("negotiation succeeds");
        let types = (accepted.payload_type, accepted.local_payload_type);
        assert_eq!(types, (number, 107), "{map}");
        assert_eq!((accepted.telephone_event, accepted.event_rate), event);
        assert_eq!(accepted.local_telephone_event, Some(local_event), "{map}");
        let next = LocalMedia { previous: Some(answered.sdp), ..with_opus.clone() };
        let next = offer(&next);
        assert!(next.contains(&format!("RTP/AVP {reoffered}\r\n")), "{next}");
    }
    let narrow = answer(&OFFER.replace("a=ptime", "a=rtpmap:8 opus/8000\r\na=ptime"), &with_opus);
    assert_eq!(narrow.expect("negotiation succeeds").codec, Codec::Pcmu, "Opus with that clock rate is invalid");
}

#[test]
fn answer_mirrors_the_offered_direction() {
    for (line, expected) in [
        ("a=sendrecv", Direction::SendRecv),
        ("a=sendonly", Direction::RecvOnly),
        ("a=recvonly", Direction::SendOnly),
        ("a=inactive", Direction::Inactive),
    ] {
        let offer = format!("{OFFER}{line}\r\n");
        assert_eq!(answer(&offer, &local()).expect("negotiation succeeds").direction, expected, "{line}");
    }
    let hold = OFFER.replace("c=IN IP4 192.0.2.1", "c=IN IP4 0.0.0.0");
    let held = answer(&hold, &local()).expect("negotiation succeeds");
    assert_eq!((held.direction, held.remote), (Direction::RecvOnly, None));
}

#[test]
fn extra_media_sections_are_rejected_in_order() {
    let offer = OFFER.replace("m=audio", "m=video 5000 RTP/AVP 31\r\nm=audio") + "m=image 6000 udptl t38\r\n";
    let answered = answer(&offer, &local()).expect("negotiation succeeds");
    let sdp = parse(&answered.sdp).expect("our SDP parses");
    let ports: Vec<_> = sdp.media.iter().map(|m| (m.kind.as_str(), m.port)).collect();
    assert_eq!(ports, [("video", 0), ("audio", 20_000), ("image", 0)]);
}

/// The T.38 parameters of a typical gateway.
fn t38_params() -> T38Params {
    T38Params {
        version: Some(0),
        bit_rate: Some(14_400),
        rate_management: Some(RateManagement::Transferred),
        max_buffer: Some(262),
        max_datagram: Some(176),
        error_correction: Some(ErrorCorrection::Redundancy),
        ..T38Params::default()
    }
}

/// A gateway's offer with these sections, followed by these attributes.
fn fax_offer(sections: &str, attributes: &[&str]) -> String {
    let head = "v=0\r\no=gw 1 2 IN IP4 192.0.2.7\r\ns=-\r\nc=IN IP4 192.0.2.7\r\nt=0 0\r\n";
    let lines = attributes.iter().map(|line| format!("a={line}\r\n"));
    format!("{head}{sections}\r\n{}", lines.collect::<String>())
}

#[test]
fn parses_t38_attribute_variants() {
    let typical = [
        "T38FaxVersion:0",
        "T38MaxBitRate:14400",
        "T38FaxRateManagement:transferredTCF",
        "T38FaxMaxBuffer:262",
        "T38FaxMaxDatagram:176",
        "T38FaxUdpEC:t38UDPRedundancy",
    ];
    let legacy = [
        "T38FaxVersion:0",
        "T38maxBitRate:14400",
        "T38FaxFillBitRemoval:0",
        "T38FaxTranscodingMMR:0",
        "T38FaxTranscodingJBIG:0",
        "T38FaxRateManagement: transferredTCF",
        "T38FaxMaxBuffer:262",
        "T38FaxMaxDatagram:176",
        "T38FaxUdpEC:t38UDPRedundancy",
        "T38VendorInfo:0 0 0",
    ];
    let custom = [
        "T38FaxFillBitRemoval",
        "T38FaxTranscodingMMR:1",
        "T38FaxRateManagement:localTCF",
        "T38FaxMaxDatagram:65535",
        "T38FaxMaxBuffer:many",
        "T38FaxUdpEC:t38UDPFEC",
    ];
    let custom_params = T38Params {
        removes_fill_bits: true,
        converts_mmr: true,
        rate_management: Some(RateManagement::Local),
        max_datagram: Some(1_400),
        error_correction: Some(ErrorCorrection::Parity),
        ..T38Params::default()
    };
    for (section, attributes, expected) in [
        ("m=image 4100 udptl t38", &typical[..], t38_params()),
        ("m=image 4100 UDPTL T38", &legacy, t38_params()),
        ("m=image 4100 udptl t38", &custom, custom_params),
        ("m=image 4100 udptl t38", &[], T38Params::default()),
    ] {
        let offer = parse(&fax_offer(section, attributes)).expect("valid");
        let fax = offer.fax().and_then(|media| media.fax.clone());
        assert_eq!(fax, Some(expected), "{attributes:?}");
        // It round-trips.
        let reparsed = parse(&offer.to_string()).expect("our SDP parses");
        assert_eq!(reparsed.fax(), offer.fax(), "{attributes:?}");
    }
}

#[test]
fn fax_is_accepted_only_when_enabled_locally() {
    let with_fax = LocalMedia { fax: Some(t38_params()), ..local() };
    let image = "m=image 4100 udptl t38";
    let with_audio = |audio: &str| format!("{audio}\r\n{image}");
    for (sections, ports) in [
        (image.to_owned(), &[("image", 20_000)][..]),
        (with_audio("m=audio 0 RTP/AVP 0"), &[("audio", 0), ("image", 20_000)]),
        // Audio wins when both are offered.
        (with_audio("m=audio 4000 RTP/AVP 0"), &[("audio", 20_000), ("image", 0)]),
    ] {
        let offer = fax_offer(&sections, &[]);
        let answered = answer(&offer, &with_fax).expect("negotiation succeeds");
        let sdp = parse(&answered.sdp).expect("our SDP parses");
        let found = sdp.media.iter().map(|m| (m.kind.as_str(), m.port));
        assert_eq!(found.collect::<Vec<_>>(), ports, "{sections}");
        let has_fax = ports.last() == Some(&("image", 20_000));
        assert_eq!(answered.fax, has_fax.then(t38_params), "{sections}");
        let remote = answered.remote.map(|remote| remote.port());
        assert_eq!(remote, Some(if has_fax { 4_100 } else { 4_000 }));
        let without = answer(&offer, &local()).map(|answered| answered.fax);
        let expected = match has_fax {
            true => Err(NegotiateError::Refused(OfferRejection::NoAudio)),
            false => Ok(None),
        };
        assert_eq!(without, expected, "{sections}");
    }
    for section in ["m=image 4100 tcp t38", "m=image 0 udptl t38"] {
        let refused = answer(&fax_offer(section, &[]), &with_fax);
        assert!(refused.is_err(), "{section}");
    }
}

#[test]
fn switches_from_audio_to_fax_and_back() {
    let audio = offer(&local());
    let with_fax = LocalMedia { fax: Some(t38_params()), previous: Some(audio.clone()), ..local() };
    let fax = offer(&with_fax);
    let section = "m=image 20000 udptl t38\r\na=T38FaxVersion:0\r\na=T38MaxBitRate:14400\r\n";
    assert!(fax.contains(section) && !fax.contains("m=audio"), "{fax}");
    assert!(fax.contains("o=strowger 77 2 "), "{fax}");
    let theirs = T38Params { max_datagram: Some(72), ..t38_params() };
    let peer = LocalMedia { fax: Some(theirs.clone()), port: 30_000, ..local() };
    let answered = answer(&fax, &peer).expect("negotiation succeeds");
    let agreed = accept_answer(&answered.sdp, &with_fax).expect("negotiation succeeds");
    assert_eq!(agreed.fax, Some(theirs));
    assert_eq!(agreed.remote.map(|remote| remote.port()), Some(30_000));
    for refused in ["m=image 0 udptl t38", "m=audio 4000 RTP/AVP 0"] {
        let refused = accept_answer(&fax_offer(refused, &[]), &with_fax);
        assert_eq!(refused, Err(NegotiateError::Refused(OfferRejection::NoFax)));
    }
    let reoffer = LocalMedia { previous: Some(fax.clone()), ..local() };
    let reoffer = offer(&reoffer);
    assert!(reoffer.contains("m=audio 20000 ") && !reoffer.contains("m=image"));
    assert!(reoffer.contains("o=strowger 77 3 "), "{reoffer}");

    // The fax offer was rejected: audio continues, and the next change gets a fresh version.
    let rolled_back = rollback_sdp(&audio, &fax);
    assert_eq!(rolled_back, audio.replace(" 77 1 ", " 77 2 "));
    let held = LocalMedia { direction: Direction::SendOnly, previous: Some(rolled_back), ..local() };
    assert!(offer(&held).contains("o=strowger 77 3 "));
}

#[test]
fn separate_audio_and_fax_sections_are_preserved() {
    let with_fax = LocalMedia { fax: Some(t38_params()), ..local() };
    let theirs = fax_offer("m=audio 0 RTP/AVP 0\r\nm=image 4100 udptl t38", &[]);
    let mut last = answer(&theirs, &with_fax).expect("negotiation succeeds").sdp;
    for (ours, ports) in [(local(), [("audio", 20_000), ("image", 0)]), (with_fax, [("audio", 0), ("image", 20_000)])] {
        let ours = LocalMedia { previous: Some(last), ..ours };
        last = offer(&ours);
        let sdp = parse(&last).expect("our SDP parses");
        let found = sdp.media.iter().map(|m| (m.kind.as_str(), m.port));
        assert_eq!(found.collect::<Vec<_>>(), ports, "{last}");
    }
}

#[test]
fn incompatible_offers_are_rejected() {
    let only_g729 = OFFER.replace("RTP/AVP 8 0 96", "RTP/AVP 18 96");
    let video = OFFER.replace("m=audio", "m=video");
    let secure = OFFER.replace("RTP/AVP", "RTP/SAVP");
    for (offer, expected) in [
        (only_g729, OfferRejection::NoCommonCodec),
        (video, OfferRejection::NoAudio),
        (secure, OfferRejection::SrtpDisabled),
    ] {
        assert_eq!(answer(&offer, &local()), Err(NegotiateError::Refused(expected)));
    }
}

#[test]
fn version_increments_only_on_change() {
    let mut local = local();
    let first = offer(&local);
    local.previous = Some(first.clone());
    assert_eq!(offer(&local), first);
    local.direction = Direction::SendOnly;
    let held = offer(&local);
    assert_eq!(parse(&held).expect("our SDP parses").origin.version, 2);
    local.previous = Some(held.clone());
    assert_eq!(offer(&local), held);
}

#[test]
fn offer_answer_round_trip() {
    let ours = local();
    let theirs = LocalMedia { codecs: vec![Codec::Pcma], port: 30_000, ..local() };
    let answered = answer(&offer(&ours), &theirs).expect("negotiation succeeds");
    let agreed = accept_answer(&answered.sdp, &ours).expect("negotiation succeeds");
    assert_eq!((agreed.codec, agreed.payload_type), (Codec::Pcma, 8));
    assert_eq!(agreed.remote.map(|r| r.port()), Some(30_000));
    assert_eq!(agreed.telephone_event, Some(101));
}

#[test]
fn parse_errors_report_the_line() {
    for (text, line) in [
        ("", 0),
        ("x=1\r\n", 1),
        ("v=0\r\no=broken\r\n", 2),
        ("v=0\r\nnonsense\r\n", 2),
        ("v=0\r\no=- 1 1 IN IP4 a\r\ns=-\r\nm=audio x RTP/AVP 0\r\n", 4),
        ("v=0\r\no=- 1 1 IN IP4 a\r\ns=-\r\nm=audio 1 RTP/AVP 0\r\na=rtpmap:0\r\n", 5),
        ("v=0\r\no=- 1 1 IN IP4 a\r\ns=-\r\nm=audio 1 RTP/AVP 0\r\n", 4),
    ] {
        assert_eq!(parse(text).expect_err("malformed SDP").line, line, "{text:?}");
    }
}
