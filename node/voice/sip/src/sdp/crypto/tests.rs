//! SDES negotiation tests with offers from real phones.

use super::super::{Direction, T38Params, accept_answer, answer, offer, parse};
use super::*;
use strowger_types::codec::Codec;

/// A base64 key of this many bytes.
fn key(bytes: usize) -> String {
    BASE64.encode(vec![7; bytes])
}

fn local(srtp_policy: SrtpPolicy) -> LocalMedia {
    LocalMedia {
        ip: "127.0.0.1".parse().expect("valid"),
        port: 20_000,
        codecs: vec![Codec::Pcma, Codec::Pcmu],
        telephone_events: true,
        direction: Direction::SendRecv,
        session: 77,
        previous: None,
        fax: None,
        srtp_policy,
        webrtc: None,
    }
}

fn optional_srtp() -> LocalMedia {
    local(SrtpPolicy::Optional(LocalSrtpKeys::generate()))
}

fn required_srtp() -> LocalMedia {
    local(SrtpPolicy::Required(LocalSrtpKeys::generate()))
}

/// A phone's SDP with these lines.
fn phone_sdp(lines: &[&str]) -> String {
    let head = "v=0\r\no=- 1 1 IN IP4 192.0.2.1\r\ns=-\r\nc=IN IP4 192.0.2.1\r\nt=0 0\r\n";
    let lines: String = lines.iter().map(|line| format!("{line}\r\n")).collect();
    format!("{head}{lines}")
}

#[test]
fn phone_offers_are_answered_per_srtp_policy() {
    use Suite::{AesCm32, AesCm80, Gcm128, Gcm256};
    let (short, gcm, long) = (key(30), key(28), key(44));
    let line = |tag: u8, suite: &str, key: &str| format!("a=crypto:{tag} {suite} inline:{key}");
    let cm80 = line(1, "AES_CM_128_HMAC_SHA1_80", &short);
    let cm32 = line(2, "AES_CM_128_HMAC_SHA1_32", &short);
    let f8 = line(3, "F8_128_HMAC_SHA1_80", &short);
    let long_cm = line(5, "AES_256_CM_HMAC_SHA1_80", &key(46));
    let gcm256 = line(6, "AEAD_AES_256_GCM", &long);
    let gcm128 = line(7, "AEAD_AES_128_GCM", &gcm);
    let gcm8 = line(8, "AEAD_AES_256_GCM_8", &long);
    let with_mki = format!("{cm32}|2^31|1:1");
    let unpadded = line(1, "AEAD_AES_128_GCM", gcm.trim_end_matches('='));
    let two_keys = format!("{cm80}|2^20|1:4;inline:{short}|2^20|2:4");
    let unencrypted = format!("{cm80} UNENCRYPTED_SRTP");
    let (avp, savp) = ("m=audio 4000 RTP/AVP 8", "m=audio 4000 RTP/SAVP 8");
    let clear = (Ok(None), Ok(None), Err(OfferRejection::SrtpRequired));
    let optional = |suite| (Ok(None), Ok(Some(suite)), Ok(Some(suite)));
    let mandatory = |suite| (Err(OfferRejection::SrtpDisabled), Ok(Some(suite)), Ok(Some(suite)));
    let unknown =
        (Err(OfferRejection::SrtpDisabled), Err(OfferRejection::NoCommonSuite), Err(OfferRejection::SrtpRequired));
    for (case, lines, expected) in [
        ("no encryption", vec![avp], clear),
        ("baresip, srtp", vec![avp, &cm80], optional(AesCm80)),
        ("baresip, srtp-mand", vec![savp, &cm80], mandatory(AesCm80)),
        ("baresip, srtp-mandf", vec!["m=audio 4000 RTP/SAVPF 8", &cm80], mandatory(AesCm80)),
        ("linphone", vec![savp, &cm80, &cm32], mandatory(AesCm80)),
        ("yealink, optional", vec![avp, &cm80, &cm32, &f8], optional(AesCm80)),
        ("pjsip, optional with two sections", vec![savp, &cm80, "m=audio 4002 RTP/AVP 8"], optional(AesCm80)),
        ("zoiper", vec![savp, &long_cm, &cm32], mandatory(AesCm32)),
        ("freeswitch", vec![savp, &gcm8, &gcm128, &gcm256, &cm80], mandatory(Gcm256)),
        ("with MKI", vec![savp, &with_mki], mandatory(AesCm32)),
        ("no padding", vec![savp, &unpadded], mandatory(Gcm128)),
        ("phonerlite without keys", vec![savp], unknown),
        ("several keys", vec![savp, &two_keys], unknown),
        ("session parameters", vec![savp, &unencrypted], unknown),
    ] {
        let offer = phone_sdp(&lines);
        let negotiate = |local: &LocalMedia| match answer(&offer, local) {
            Ok(answered) => Ok(answered.srtp.map(|keys| keys.theirs.suite())),
            Err(NegotiateError::Refused(reason)) => Err(reason),
            Err(reason) => panic!("{case}: {reason}"),
        };
        let off = negotiate(&local(SrtpPolicy::Off));
        let answers = (off, negotiate(&optional_srtp()), negotiate(&required_srtp()));
        assert_eq!(answers, expected, "{case}");
    }
}

#[test]
fn answer_has_one_key_and_echoes_profile_and_tag() {
    let theirs = key(30);
    let line = format!("a=crypto:4 AES_CM_128_HMAC_SHA1_80 inline:{theirs}|2^20|1:4");
    for transport in ["RTP/AVP", "RTP/SAVP"] {
        let section = format!("m=audio 4000 {transport} 8");
        let answered = answer(&phone_sdp(&[&section, &line]), &optional_srtp()).expect("negotiation succeeds");
        let keys = answered.srtp.expect("encrypted");
        assert_eq!((keys.theirs.as_bytes(), keys.mki), (&[7; 30][..], 4));
        let sdp = parse(&answered.sdp).expect("our SDP parses");
        let ours = sdp.audio().expect("audio section");
        assert_eq!(ours.protocol, transport);
        let crypto: Vec<_> = ours.crypto.iter().map(|crypto| (crypto.tag, crypto.key)).collect();
        assert_eq!(crypto, [(4, keys.ours)]);
    }
    // Only one of two sections is accepted.
    let sections = ["m=audio 4000 RTP/AVP 8", "m=audio 4002 RTP/SAVP 8", &line];
    let answered = answer(&phone_sdp(&sections), &optional_srtp()).expect("negotiation succeeds");
    let sdp = parse(&answered.sdp).expect("our SDP parses");
    let ports: Vec<u16> = sdp.media.iter().map(|media| media.port).collect();
    assert_eq!(ports, [0, 20_000]);
    assert_eq!(answered.remote.map(|remote| remote.port()), Some(4_002));
}

#[test]
fn both_sides_agree_on_the_same_two_keys() {
    for (mut ours, transport) in [(optional_srtp(), "RTP/AVP"), (required_srtp(), "RTP/SAVP")] {
        let first = offer(&ours);
        assert_eq!(first.matches("a=crypto:").count(), 3, "{first}");
        assert!(first.contains(&format!("m=audio 20000 {transport} ")));
        ours.previous = Some(first.clone());
        let answered = answer(&first, &optional_srtp()).expect("negotiation succeeds");
        let answerer = answered.srtp.expect("encrypted");
        let offerer = accept_answer(&answered.sdp, &ours).expect("negotiation succeeds");
        let offerer = offerer.srtp.expect("encrypted");
        assert_eq!((offerer.ours, offerer.theirs), (answerer.theirs, answerer.ours));
        assert_eq!(offerer.ours.suite(), Suite::Gcm256);
        assert_ne!(offerer.ours, offerer.theirs);
        // A session refresh repeats the same offer.
        assert_eq!(offer(&ours), first);
    }
}

#[test]
fn cleartext_answer_is_accepted_only_if_optional() {
    let (avp, savp) = ("m=audio 4000 RTP/AVP 8", "m=audio 4000 RTP/SAVP 8");
    for (mut ours, section, expected) in [
        (optional_srtp(), avp, Ok(None)),
        (optional_srtp(), savp, Err(OfferRejection::NoCommonSuite)),
        (required_srtp(), avp, Err(OfferRejection::SrtpRequired)),
    ] {
        ours.previous = Some(offer(&ours));
        let accepted = accept_answer(&phone_sdp(&[section]), &ours);
        let accepted = accepted.map(|accepted| accepted.srtp);
        assert_eq!(accepted, expected.map_err(NegotiateError::Refused));
    }
}

#[test]
fn local_key_is_stable_across_remote_rekey() {
    let offer_with = |byte: u8, extra: &str| {
        let key = BASE64.encode([byte; 30]);
        let line = format!("a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:{key}");
        phone_sdp(&["m=audio 4000 RTP/SAVP 8", &line, extra])
    };
    let mut ours = required_srtp();
    let first = answer(&offer_with(1, "a=sendrecv"), &ours).expect("negotiation succeeds");
    ours.previous = Some(first.sdp.clone());
    // Another node takes over the leg: it has our last SDP, but freshly generated keys.
    ours.srtp_policy = SrtpPolicy::Required(LocalSrtpKeys::generate());
    let held = answer(&offer_with(1, "a=sendonly"), &ours).expect("negotiation succeeds");
    assert_eq!(held.srtp, first.srtp);
    let rekeyed = answer(&offer_with(2, "a=sendrecv"), &ours).expect("negotiation succeeds");
    let (before, after) = (first.srtp.expect("encrypted"), rekeyed.srtp.expect("one"));
    assert_eq!(after.ours, before.ours);
    assert_ne!(after.theirs, before.theirs);
    // Our own offers carry only that key.
    let reoffer = offer(&ours);
    assert_eq!(reoffer.matches("a=crypto:").count(), 1, "{reoffer}");
    assert!(reoffer.contains("RTP/SAVP") && reoffer.contains(&BASE64.encode(after.ours.as_bytes())));
}

#[test]
fn fax_is_refused_when_srtp_is_required() {
    let fax = phone_sdp(&["m=image 4100 udptl t38"]);
    for (ours, expected) in [(optional_srtp(), true), (required_srtp(), false)] {
        let with_fax = LocalMedia { fax: Some(T38Params::default()), previous: Some(offer(&ours)), ..ours };
        let answered = answer(&fax, &with_fax);
        assert_eq!(answered.is_ok(), expected);
        // After the fax, audio is encrypted again.
        if let Ok(answered) = answered {
            let after_fax = LocalMedia { fax: None, previous: Some(answered.sdp), ..with_fax };
            assert_eq!(offer(&after_fax).matches("a=crypto:").count(), 3);
        }
    }
}

#[test]
fn malformed_crypto_lines_are_ignored() {
    let key = key(30);
    for line in [
        "",
        "1",
        "x AES_CM_128_HMAC_SHA1_80 inline:AAAA",
        "1 AES_CM_128_HMAC_SHA1_80",
        "1 AES_CM_128_HMAC_SHA1_80 inline:AAAA",
        "1 AES_CM_128_HMAC_SHA1_80 inline:!!!!",
        &format!("1 AES_CM_128_HMAC_SHA1_80 uri:{key}"),
        &format!("1 AES_CM_128_HMAC_SHA1_80 inline:{key}|1:999"),
        &format!("1 AES_CM_128_HMAC_SHA1_80 inline:{key} KDR=1"),
        &format!("1 AEAD_AES_256_GCM inline:{key}"),
    ] {
        assert_eq!(CryptoAttribute::parse(line), None, "{line}");
    }
    let hint = format!("1 AES_CM_128_HMAC_SHA1_80 inline:{key} WSH=64");
    assert!(CryptoAttribute::parse(&hint).is_some());
}
