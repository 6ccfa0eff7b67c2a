//! Offer/answer for new and resumed sessions.

use std::net::Ipv4Addr;

use strowger_media::EngineConfig;

use super::*;

const U: Codec = Codec::Pcmu;
const A: Codec = Codec::Pcma;
const W: Codec = Codec::G722;
const O: Codec = Codec::Opus;
/// The payloads of a phone with Opus and G.711.
const OPUS: &str = "96 0 97\r\na=rtpmap:96 opus/48000/2\r\na=rtpmap:97 telephone-event/48000";

fn terms() -> MediaPolicy {
    MediaPolicy {
        call: strowger_model::ids::CallId(1),
        address: Ipv4Addr::LOCALHOST.into(),
        seen_as: Ipv4Addr::LOCALHOST.into(),
        codecs: Vec::new(),
        usual: &Codec::ALL,
        keys: TrunkDtmfMode::Events,
        secure: EncryptionPolicy::Off,
    }
}

fn engine(first: u16) -> Engine {
    let config = EngineConfig { ports: first..=first + 19, ..EngineConfig::default() };
    Engine::start(config).expect("starts").0
}

/// The session of a leg whose other party has these codecs.
fn session(engine: &Engine, codecs: &[Codec]) -> MediaSession {
    let (terms, far) = (terms(), FarEnd::UNKNOWN);
    let place = (&terms, PortPriority::Ordinary);
    MediaSession::open(engine, LegId(1), place, far, codecs.to_vec()).expect("opens")
}

/// The SDP of a phone with these payload types.
fn phone(formats: &str) -> String {
    format!(
        "v=0\r\no=- 1 1 IN IP4 127.0.0.9\r\ns=-\r\nc=IN IP4 127.0.0.9\r\nt=0 0\r\n\
         m=audio 4000 RTP/AVP {formats}\r\n"
    )
}

#[test]
fn caller_gets_fuller_sound_only_if_the_other_party_has_it() {
    let engine = engine(31_860);
    for (offered, other, wanted) in [
        ("9 8 0", Some(W), W),
        ("9 8 0", Some(U), A),
        ("9 8 0", None, A),
        ("9", None, W),
        ("8 9", Some(W), W),
        (OPUS, Some(O), O),
        (OPUS, Some(W), U),
        (OPUS, None, U),
    ] {
        let offer = Offer::parse(Some(&phone(offered))).expect("compatible SDP");
        let mut session = session(&engine, &offer.codecs);
        session.prefer_codec(other);
        session.answer(&engine, &phone(offered)).expect("compatible SDP");
        assert_eq!(session.codec(), wanted, "{offered} {other:?}");
        engine.close(leg_key(LegId(1))).expect("open");
    }
    let twice = phone("96 98 0\r\na=rtpmap:96 opus/48000/2\r\na=rtpmap:98 opus/48000/2");
    assert_eq!(Offer::parse(Some(&twice)).expect("compatible SDP").codecs, [O, U]);
    let late = Offer::parse(None).expect("we make the offer");
    assert_eq!(late.codecs, [U, A]);
}

#[test]
fn opus_stays_through_a_takeover() {
    let engine = engine(31_880);
    let mut before = session(&engine, &[O, A]);
    let offer = before.offer();
    assert!(offer.contains("RTP/AVP 107 8 0 101 102\r\n"), "{offer}");
    before.accept_answer(&engine, &phone(OPUS)).expect("compatible SDP");
    let (ours, theirs) = before.descriptions();
    let heard = StoredSdp { ours: ours.as_deref().expect("offered"), theirs: theirs.as_deref(), role: Role::Uac };
    let far = FarEnd::UNKNOWN;
    let after = MediaSession::resume(&engine, LegId(2), &terms(), far, &heard, false);
    let after = after.expect("resumes");
    for session in [&before, &after] {
        assert_eq!(session.codecs(), [O, A, U]);
        let agreed = session.agreed.as_ref().expect("agreed");
        let types = (agreed.payload_type, agreed.own_payload_type);
        assert_eq!((types, agreed.event_rate), ((96, 107), 48_000));
    }
}

#[test]
fn codec_stays_through_changes_and_a_takeover() {
    let engine = engine(31_900);
    let mut before = session(&engine, &[W, A]);
    assert!(before.offer().contains("RTP/AVP 9 8 0 "));
    before.accept_answer(&engine, &phone("9 0")).expect("compatible SDP");
    // The phone re-offers the same codecs in another order, and we answer with the active one.
    assert!(before.stage_offer(&phone("0 9")).expect("compatible SDP"));
    before.commit_offer(&engine).expect("an answer");
    assert_eq!(before.codecs(), [W, A, U]);
    let (ours, theirs) = before.descriptions();
    let heard = StoredSdp { ours: ours.as_deref().expect("answered"), theirs: theirs.as_deref(), role: Role::Uac };
    let far = FarEnd::UNKNOWN;
    let after = MediaSession::resume(&engine, LegId(2), &terms(), far, &heard, false);
    let mut after = after.expect("resumes");
    assert_eq!(after.codec(), W);
    // The phone switches to G.711. From then on we no longer offer G.722, but still accept it.
    assert!(!after.stage_offer(&phone("0")).expect("compatible SDP"));
    assert_eq!(after.codec(), U);
    after.commit_offer(&engine).expect("an answer");
    assert_eq!(after.codecs(), [U, A]);
    assert!(!after.stage_offer(&phone("9")).expect("compatible SDP"));
    assert_eq!(after.codec(), W);
}

#[test]
fn fax_takes_the_place_of_sound_only_when_agreed() {
    let engine = engine(31_920);
    let fax = T38Params { version: Some(0), ..T38Params::default() };
    let gateway = phone("8").replace("m=audio 4000 RTP/AVP 8", "m=image 4100 udptl t38");
    let mut session = session(&engine, &[A]);
    session.offer();
    session.accept_answer(&engine, &phone("8")).expect("compatible SDP");
    assert!(session.stage_offer(&gateway).is_err(), "the other party has not accepted T.38");

    assert!(session.propose_fax(fax.clone()).contains("m=image"));
    session.withdraw_proposal();
    let (ours, _) = session.descriptions();
    assert!(ours.is_some_and(|ours| ours.contains("m=audio")));
    assert_eq!(session.fax(), None);

    session.propose_fax(fax.clone());
    session.accept_proposal_answer(&engine, &gateway).expect("compatible SDP");
    assert_eq!(session.fax(), Some(&T38Params::default()));
    assert!(session.stage_offer(&gateway).expect("compatible SDP"), "the session is unchanged");
    session.discard_offer();
    let again = session.offer();
    assert!(again.contains("a=T38FaxVersion:0"), "the T.38 parameters are retained");
    let (ours, theirs) = session.descriptions();
    let heard = StoredSdp { ours: ours.as_deref().expect("offered"), theirs: theirs.as_deref(), role: Role::Uac };
    let far = FarEnd::UNKNOWN;
    let after = MediaSession::resume(&engine, LegId(2), &terms(), far, &heard, false);
    let mut after = after.expect("resumes");
    assert_eq!(after.fax(), Some(&T38Params::default()));
    assert!(after.offer_after_move().contains("m=image"));

    assert!(after.propose_audio(vec![A]).contains("RTP/AVP 8 101"));
    let refused = after.accept_proposal_answer(&engine, &gateway);
    assert!(refused.is_err() && after.fax().is_some());
    after.propose_audio(vec![A]);
    after.accept_proposal_answer(&engine, &phone("8")).expect("compatible SDP");
    assert_eq!((after.fax(), after.codec()), (None, A));
}

#[test]
fn change_of_the_far_end_may_cross_a_proposal() {
    let engine = engine(31_940);
    let mut session = session(&engine, &[A]);
    session.offer();
    session.accept_answer(&engine, &phone("8")).expect("compatible SDP");
    let number = |sdp: &str| sdp.split(' ').nth(2)?.parse::<u64>().ok();
    assert_eq!(number(&session.propose_audio(vec![U])), Some(2));
    let hold = phone("8") + "a=sendonly\r\n";
    assert!(!session.stage_offer(&hold).expect("compatible SDP"));
    let answer = session.commit_offer(&engine).expect("an answer");
    assert_eq!(number(&answer), Some(3), "version 2 is already used");
    session.withdraw_proposal();
    assert_eq!(session.current_sdp(), Some(answer));
    assert!(session.is_held());
}

#[test]
fn far_end_without_telephone_events_has_keys_as_tones() {
    let engine = engine(31_960);
    let events = "a=rtpmap:101 telephone-event/8000\r\n";
    for (answer, keys) in [(phone("8 101") + events, TrunkDtmfMode::Events), (phone("8"), TrunkDtmfMode::Sound)] {
        let mut session = session(&engine, &[A]);
        session.offer();
        assert_eq!(session.dtmf_mode(), TrunkDtmfMode::Events, "until it answers");
        session.accept_answer(&engine, &answer).expect("compatible SDP");
        assert_eq!(session.dtmf_mode(), keys);
        assert_eq!(session.lacks_telephone_event(), keys == TrunkDtmfMode::Sound);
        engine.close(leg_key(LegId(1))).expect("open");
    }
}
