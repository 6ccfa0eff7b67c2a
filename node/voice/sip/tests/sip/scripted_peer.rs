//! Tests one endpoint against a scripted peer: message loss, forking, ordering and TCP framing.

use crate::common::{
    EMPTY_BODY, Events, HandlerEvent, SDP, ScriptedPeer, TestUa, events, next_token, sdp, spec, test_ua, test_ua_with,
};
use strowger_sip::leg::{Leg, LegEndedBy, LegEvent};
use strowger_sip::message::{HeaderName, Message, Request, Response, parse, response_to};
use strowger_sip::stats::DropReason;
use strowger_sip::timer::Intervals;
use strowger_sip::transport::{Flow, RateLimits};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// The peer's 200 to an INVITE.
fn ok_response(invite: &Request, peer: &ScriptedPeer, tag: &str) -> Response {
    response_to(invite, 200, "", Some(tag))
        .with_header(HeaderName::Contact, format!("<sip:{tag}@{}>", peer.address()))
        .with_body("application/sdp", sdp(2))
}

#[tokio::test]
async fn retransmitted_200_gets_the_same_ack() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let (leg, mut events) = ua.call(peer.address(), Some(SDP.to_owned()));
    let (invite, _) = peer.request("INVITE").await;
    let answer = ok_response(&invite, &peer, "one").to_bytes();
    peer.send(&answer, ua.address).await;
    assert!(matches!(events.next().await, LegEvent::Answered { .. }));
    // A 200 retransmitted before our ACK is absorbed. One after it gets the same ACK again.
    peer.send(&answer, ua.address).await;
    leg.ack(None).unwrap();
    let (first, _) = peer.request("ACK").await;
    peer.send(&answer, ua.address).await;
    let (second, _) = peer.request("ACK").await;
    assert_eq!(first, second);
    assert_eq!(first.uri.user.as_deref(), Some("one"));
    assert_eq!(events.try_next(), None);
}

#[tokio::test]
async fn extra_forks_get_ack_and_bye() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let (leg, mut events) = ua.call(peer.address(), Some(SDP.to_owned()));
    let (invite, _) = peer.request("INVITE").await;
    peer.send(ok_response(&invite, &peer, "one").to_bytes(), ua.address).await;
    assert!(matches!(events.next().await, LegEvent::Answered { .. }));
    peer.send(ok_response(&invite, &peer, "two").to_bytes(), ua.address).await;
    let (ack, _) = peer.request("ACK").await;
    assert_eq!(ack.headers.to_tag(), Some("two"));
    let (bye, _) = peer.request("BYE").await;
    assert_eq!(bye.headers.to_tag(), Some("two"));
    peer.send(response_to(&bye, 200, "", None).to_bytes(), ua.address).await;
    leg.ack(None).unwrap();
    let (ack, _) = peer.request("ACK").await;
    assert_eq!(ack.headers.to_tag(), Some("one"));
    assert_eq!(events.try_next(), None);
}

#[tokio::test]
async fn ok_crossing_cancel_gets_ack_and_bye() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let (leg, mut events) = ua.call(peer.address(), Some(SDP.to_owned()));
    let (invite, _) = peer.request("INVITE").await;
    peer.send(response_to(&invite, 180, "", Some("one")).to_bytes(), ua.address).await;
    assert_eq!(events.next().await, LegEvent::Ringing);
    leg.cancel().unwrap();
    let (cancel, _) = peer.request("CANCEL").await;
    assert_eq!(cancel.headers.via(), invite.headers.via());
    peer.send(ok_response(&invite, &peer, "one").to_bytes(), ua.address).await;
    peer.request("ACK").await;
    peer.request("BYE").await;
    assert!(matches!(events.next().await, LegEvent::Failed { status: 487, .. }));
    assert_eq!(events.try_next(), None);
}

#[tokio::test]
async fn crossed_200_is_reported_to_the_owner() {
    let ua = test_ua();
    for owner_hangs_up in [true, false] {
        let peer = ScriptedPeer::new().await;
        let (sink, mut events) = events();
        let mut spec = spec(Flow::udp(ua.address, peer.address()), Some(SDP.to_owned()));
        spec.reports_crossed = true;
        let leg = ua.endpoint.invite(spec, sink).unwrap();
        let (invite, _) = peer.request("INVITE").await;
        let ringing = response_to(&invite, 180, "", Some("one"));
        peer.send(ringing.to_bytes(), ua.address).await;
        assert_eq!(events.next().await, LegEvent::Ringing);
        leg.bye(Some(26)).unwrap();
        let (cancel, _) = peer.request("CANCEL").await;
        // With any other cause, phones log a missed call.
        let elsewhere = Some("SIP;cause=200;text=\"Call completed elsewhere\"");
        assert_eq!(cancel.headers.get(&HeaderName::Reason), elsewhere);
        let answer = ok_response(&invite, &peer, "one").to_bytes();
        peer.send(&answer, ua.address).await;
        peer.request("ACK").await;
        let crossed = events.next().await;
        assert_eq!(crossed, LegEvent::Crossed { sdp: Some(sdp(2)) });
        assert!(leg.dialog().is_some(), "the dialog can be checkpointed");
        if owner_hangs_up {
            leg.bye(Some(26)).unwrap();
        }
        let (bye, _) = peer.request("BYE").await;
        assert_eq!(bye.headers.get(&HeaderName::Reason), elsewhere);
        let bye_ok = response_to(&bye, 200, "", None);
        peer.send(bye_ok.to_bytes(), ua.address).await;
        let by = LegEndedBy::Us;
        let q850 = Some(26);
        assert_eq!(events.next().await, LegEvent::Ended { by, q850 });
        assert_eq!(events.try_next(), None);
    }
}

#[tokio::test]
async fn unacknowledged_200_is_retransmitted_then_ends_the_leg() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    peer.send(peer.with_sdp("INVITE", 1, "a", ""), ua.address).await;
    let (leg, mut events) = ua.incoming().await;
    leg.answer(sdp(2)).unwrap();
    for _ in 0..3 {
        peer.response("INVITE", 200).await;
    }
    assert_eq!(events.next().await, LegEvent::AckTimeout);
    let (bye, _) = peer.request("BYE").await;
    peer.send(response_to(&bye, 200, "", None).to_bytes(), ua.address).await;
    let by = LegEndedBy::Lost;
    assert_eq!(events.next().await, LegEvent::Ended { by, q850: Some(102) });
}

#[tokio::test]
async fn reinvite_acts_as_implicit_ack() {
    for (has_offer, status) in [(true, 200), (false, 500)] {
        let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
        let invite = match has_offer {
            true => peer.with_sdp("INVITE", 1, "a", ""),
            false => peer.request_text("INVITE", 1, "a", "", EMPTY_BODY),
        };
        peer.send(invite, ua.address).await;
        let (leg, mut events) = ua.incoming().await;
        leg.answer(sdp(2)).unwrap();
        let answer = peer.response("INVITE", 200).await;
        let tag = answer.headers.to_tag().unwrap();
        let reinvite = peer.with_sdp("INVITE", 2, "b", tag);
        peer.send(reinvite, ua.address).await;
        if has_offer {
            assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
            // If the session differs, the owner must accept it.
            if matches!(events.try_next(), Some(LegEvent::Reinvited { .. })) {
                leg.accept_reinvite(Some(sdp(3))).unwrap();
            }
        }
        loop {
            let response = peer.response("INVITE", status).await;
            if response.headers.cseq().map(|cseq| cseq.number) == Some(2) {
                break;
            }
        }
    }
}

#[tokio::test]
async fn update_crossing_our_200_does_not_imply_ack() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let invite = peer.with_sdp("INVITE", 1, "a", "");
    peer.send(invite, ua.address).await;
    let (leg, mut events) = ua.incoming().await;
    leg.answer(sdp(2)).unwrap();
    let answer = peer.response("INVITE", 200).await;
    let tag = answer.headers.to_tag().unwrap();
    let update = peer.request_text("UPDATE", 2, "b", tag, EMPTY_BODY);
    peer.send(update, ua.address).await;
    peer.response("UPDATE", 200).await;
    peer.response("INVITE", 200).await;
    assert_eq!(events.next().await, LegEvent::AckTimeout);
}

#[tokio::test]
async fn local_bye_waits_for_the_ack() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    peer.send(peer.with_sdp("INVITE", 1, "a", ""), ua.address).await;
    let (leg, mut events) = ua.incoming().await;
    leg.answer(sdp(2)).unwrap();
    leg.bye(None).unwrap();
    let answer = peer.response("INVITE", 200).await;
    let tag = answer.headers.to_tag().unwrap();
    peer.send(peer.request_text("ACK", 1, "b", tag, EMPTY_BODY), ua.address).await;
    assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
    peer.request("BYE").await;
}

#[tokio::test]
async fn retransmissions_are_absorbed_and_stale_cseq_is_rejected() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let invite = peer.with_sdp("INVITE", 5, "a", "");
    peer.send(&invite, ua.address).await;
    let (leg, mut events) = ua.incoming().await;
    leg.ring(180, None).unwrap();
    let ringing = peer.response("INVITE", 180).await;
    peer.send(&invite, ua.address).await;
    assert_eq!(peer.response("INVITE", 180).await, ringing);
    leg.answer(sdp(2)).unwrap();
    let answer = peer.response("INVITE", 200).await;
    let tag = answer.headers.to_tag().unwrap();
    peer.send(peer.request_text("ACK", 5, "b", tag, EMPTY_BODY), ua.address).await;
    assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
    peer.send(peer.request_text("INFO", 4, "c", tag, EMPTY_BODY), ua.address).await;
    peer.response("INFO", 500).await;
    let bye = peer.request_text("BYE", 6, "d", tag, "Reason: Q.850;cause=16\r\nContent-Length: 0\r\n\r\n");
    peer.send(&bye, ua.address).await;
    peer.response("BYE", 200).await;
    let ended = LegEvent::Ended { by: LegEndedBy::Peer, q850: Some(16) };
    assert_eq!(events.next().await, ended);
    peer.send(&bye, ua.address).await;
    peer.response("BYE", 200).await;
    assert_eq!(events.try_next(), None);
}

#[tokio::test]
async fn unknown_dialogs_and_merged_requests_are_refused() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    peer.send(peer.request_text("BYE", 1, "a", "nobody", EMPTY_BODY), ua.address).await;
    peer.response("BYE", 481).await;
    let old = ua.endpoint.token_key().tag(next_token());
    peer.send(peer.request_text("BYE", 1, "b", &old, EMPTY_BODY), ua.address).await;
    // The tag is ours, and its call has ended.
    peer.response("BYE", 200).await;
    assert!(matches!(ua.next_event().await, HandlerEvent::Unrouted(..)));
    peer.send(peer.request_text("CANCEL", 1, "c", "", EMPTY_BODY), ua.address).await;
    peer.response("CANCEL", 481).await;
    peer.send(peer.with_sdp("INVITE", 2, "d", ""), ua.address).await;
    let _first = ua.invite().await;
    peer.send(peer.with_sdp("INVITE", 2, "e", ""), ua.address).await;
    peer.response("INVITE", 482).await;
}

#[tokio::test]
async fn session_timer_is_agreed_and_update_refreshes_it() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let text = sdp(1);
    let extra = format!(
        "Supported: timer\r\nSession-Expires: 1800\r\nContent-Type: application/sdp\r\n\
         Content-Length: {}\r\n\r\n{text}",
        text.len()
    );
    peer.send(peer.request_text("INVITE", 1, "a", "", &extra), ua.address).await;
    let (leg, mut events) = ua.incoming().await;
    leg.answer(sdp(2)).unwrap();
    let answer = peer.response("INVITE", 200).await;
    assert_eq!(answer.headers.get(&HeaderName::SessionExpires), Some("1800;refresher=uac"));
    let tag = answer.headers.to_tag().unwrap().to_owned();
    peer.send(peer.request_text("ACK", 1, "b", &tag, EMPTY_BODY), ua.address).await;
    assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
    let extra = "Supported: timer\r\nSession-Expires: 1800;refresher=uac\r\n\
         Content-Length: 0\r\n\r\n";
    peer.send(peer.request_text("UPDATE", 2, "c", &tag, extra), ua.address).await;
    let refreshed = peer.response("UPDATE", 200).await;
    assert_eq!(refreshed.headers.get(&HeaderName::SessionExpires), Some("1800;refresher=uac"));
    let timer = leg.dialog().unwrap().session.unwrap();
    assert_eq!((timer.interval_s, timer.we_refresh), (1800, false));
    assert_eq!(events.try_next(), None);
}

/// An endpoint with the default RFC 3261 timers, so that nothing is retransmitted during a test.
fn ua_with_default_timers() -> TestUa {
    test_ua_with(false, |config| config.intervals = Intervals::default())
}

/// Establishes a call and sends a re-INVITE. Returns once the peer has received it.
async fn establish_call_and_reinvite(ua: &TestUa, peer: &ScriptedPeer) -> (Leg, Events, Request) {
    let (leg, mut events) = ua.call(peer.address(), Some(SDP.to_owned()));
    let (invite, _) = peer.request("INVITE").await;
    peer.send(ok_response(&invite, peer, "one").to_bytes(), ua.address).await;
    assert!(matches!(events.next().await, LegEvent::Answered { .. }));
    leg.ack(None).unwrap();
    leg.reinvite(Some(sdp(2))).unwrap();
    peer.request("ACK").await;
    let (reinvite, _) = peer.request("INVITE").await;
    (leg, events, reinvite)
}

/// Asserts that nothing more was sent: the peer's next message is the response to its own OPTIONS.
async fn assert_nothing_sent(ua: &TestUa, peer: &ScriptedPeer) {
    peer.send(peer.request_text("OPTIONS", 9, "last", "", EMPTY_BODY), ua.address).await;
    match peer.next().await {
        (Message::Response(response), _) => {
            assert_eq!(response.headers.cseq().unwrap().number, 9);
        }
        (Message::Request(request), _) => panic!("unexpected {} request", request.method.as_str()),
    }
}

#[tokio::test]
async fn reinvite_481_ends_the_leg_without_bye() {
    let (ua, peer) = (ua_with_default_timers(), ScriptedPeer::new().await);
    let (_leg, mut events, reinvite) = establish_call_and_reinvite(&ua, &peer).await;
    peer.send(response_to(&reinvite, 481, "", None).to_bytes(), ua.address).await;
    assert_eq!(events.next().await, LegEvent::ReinviteFailed { status: 481 });
    let ended = LegEvent::Ended { by: LegEndedBy::Peer, q850: None };
    assert_eq!(events.next().await, ended);
    peer.request("ACK").await;
    assert_nothing_sent(&ua, &peer).await;
}

#[tokio::test]
async fn reinvite_timeout_ends_the_leg_as_lost() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let (_leg, mut events, _reinvite) = establish_call_and_reinvite(&ua, &peer).await;
    assert_eq!(events.next().await, LegEvent::ReinviteFailed { status: 408 });
    let ended = LegEvent::Ended { by: LegEndedBy::Lost, q850: None };
    assert_eq!(events.next().await, ended);
    peer.request("BYE").await;
}

#[tokio::test]
async fn bye_waits_for_the_reinvite_response() {
    for status in [200, 481, 488] {
        let (ua, peer) = (ua_with_default_timers(), ScriptedPeer::new().await);
        let (leg, mut events, reinvite) = establish_call_and_reinvite(&ua, &peer).await;
        leg.bye(Some(16)).unwrap();
        assert_nothing_sent(&ua, &peer).await;
        let answer = match status {
            200 => ok_response(&reinvite, &peer, "one"),
            _ => response_to(&reinvite, status, "", None),
        };
        peer.send(answer.to_bytes(), ua.address).await;
        peer.request("ACK").await;
        if status == 481 {
            assert_nothing_sent(&ua, &peer).await;
        } else {
            let (bye, _) = peer.request("BYE").await;
            peer.send(response_to(&bye, 200, "", None).to_bytes(), ua.address).await;
        }
        let ended = LegEvent::Ended { by: LegEndedBy::Us, q850: Some(16) };
        assert_eq!(events.next().await, ended, "after {status}");
    }
}

#[tokio::test]
async fn bye_is_sent_if_the_reinvite_stays_unanswered() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let (leg, mut events, _reinvite) = establish_call_and_reinvite(&ua, &peer).await;
    leg.bye(None).unwrap();
    let (bye, _) = peer.request("BYE").await;
    peer.send(response_to(&bye, 200, "", None).to_bytes(), ua.address).await;
    assert!(matches!(events.next().await, LegEvent::Ended { by: LegEndedBy::Us, .. }));
}

#[tokio::test]
async fn dropped_leg_stops_retransmitting() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let (mut legs, mut call_ids) = (Vec::new(), Vec::new());
    for tag in ["one", "two"] {
        let (leg, mut events) = ua.call(peer.address(), Some(SDP.to_owned()));
        let (invite, _) = peer.request("INVITE").await;
        peer.send(ok_response(&invite, &peer, tag).to_bytes(), ua.address).await;
        assert!(matches!(events.next().await, LegEvent::Answered { .. }));
        leg.ack(None).unwrap();
        peer.request("ACK").await;
        leg.bye(None).unwrap();
        call_ids.push(invite.headers.call_id().to_owned());
        legs.push((leg, events));
    }
    legs[0].0.detach();
    // Some of the first leg's BYEs may already be in flight.
    let (mut last_of_first, mut second) = (0, 0);
    while second < 8 {
        let (bye, _) = peer.request("BYE").await;
        match bye.headers.call_id() == call_ids[0] {
            true => last_of_first = second,
            false => second += 1,
        }
    }
    assert!(last_of_first <= 4, "retransmitted after {last_of_first} of {second}");
}

#[tokio::test]
async fn requests_follow_loose_and_strict_routes() {
    for (route, strict) in [("<sip:127.0.0.1:9;lr>", false), ("<sip:127.0.0.1:9>", true)] {
        let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
        let text = sdp(1);
        let extra = format!(
            "Record-Route: {route}\r\nContent-Type: application/sdp\r\n\
             Content-Length: {}\r\n\r\n{text}",
            text.len()
        );
        peer.send(peer.request_text("INVITE", 1, "a", "", &extra), ua.address).await;
        let (leg, mut events) = ua.incoming().await;
        leg.answer(sdp(2)).unwrap();
        let answer = peer.response("INVITE", 200).await;
        assert_eq!(answer.headers.get(&HeaderName::RecordRoute), Some(route));
        let tag = answer.headers.to_tag().unwrap().to_owned();
        peer.send(peer.request_text("ACK", 1, "b", &tag, EMPTY_BODY), ua.address).await;
        events.next().await;
        leg.bye(None).unwrap();
        let (bye, _) = peer.request("BYE").await;
        let contact = format!("sip:script@{}", peer.address());
        let hop = route.trim_matches(['<', '>']);
        let routes = bye.headers.list(&HeaderName::Route);
        if strict {
            assert_eq!(bye.uri.to_string(), hop);
            assert_eq!(routes, [format!("<{contact}>")]);
        } else {
            assert_eq!(bye.uri.to_string(), contact);
            assert_eq!(routes, [route]);
        }
    }
}

#[tokio::test]
async fn rate_limited_messages_are_dropped_and_counted() {
    let ua = test_ua_with(false, |config| {
        config.rate = RateLimits { per_source_rps: 10, trusted: Vec::new() };
    });
    let peer = ScriptedPeer::new().await;
    for i in 0..80 {
        peer.send(peer.request_text("OPTIONS", i, &format!("r{i}"), "", EMPTY_BODY), ua.address).await;
    }
    while ua.endpoint.stats().received_total() + ua.endpoint.stats().dropped_total(DropReason::RateLimited) < 80 {
        tokio::task::yield_now().await;
    }
    assert!(ua.endpoint.stats().dropped_total(DropReason::RateLimited) >= 40);
}

#[tokio::test]
async fn tcp_stream_handles_framing_ping_and_bad_frames() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let mut stream = TcpStream::connect(ua.tcp).await.unwrap();
    let options1 = peer.request_text("OPTIONS", 1, "t1", "", EMPTY_BODY);
    let options2 = peer.request_text("OPTIONS", 2, "t2", "", EMPTY_BODY);
    let both = format!("\r\n\r\n{options1}{options2}");
    let (first, second) = both.split_at(both.len() / 2);
    stream.write_all(first.as_bytes()).await.unwrap();
    stream.flush().await.unwrap();
    tokio::task::yield_now().await;
    stream.write_all(second.as_bytes()).await.unwrap();
    let mut received = Vec::new();
    let mut chunk = [0; 4_096];
    while received.windows(7).filter(|w| *w == b"SIP/2.0").count() < 4 {
        let length = stream.read(&mut chunk).await.unwrap();
        assert!(length > 0, "closed early");
        received.extend_from_slice(&chunk[..length]);
    }
    assert!(received.starts_with(b"\r\n"), "the ping is answered first");
    stream.write_all(b"OPTIONS sip:x SIP/2.0\r\nno length\r\n\r\n").await.unwrap();
    while stream.read(&mut chunk).await.unwrap() > 0 {}
    assert_eq!(ua.endpoint.stats().dropped_total(DropReason::BadFrame), 1);
}

#[tokio::test]
async fn survives_garbage_datagrams() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    for i in 0..=255_u8 {
        peer.send(vec![i; usize::from(i)], ua.address).await;
    }
    peer.send(peer.request_text("OPTIONS", 1, "alive", "", EMPTY_BODY), ua.address).await;
    let answer = peer.response("OPTIONS", 200).await;
    assert!(matches!(parse(&answer.to_bytes()), Ok(Message::Response(_))));
    let (_, _events) = events();
}

#[tokio::test]
async fn another_fork_cannot_end_the_leg() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let (leg, mut events) = ua.call(peer.address(), Some(SDP.to_owned()));
    let (invite, _) = peer.request("INVITE").await;
    peer.send(ok_response(&invite, &peer, "one").to_bytes(), ua.address).await;
    assert!(matches!(events.next().await, LegEvent::Answered { .. }));
    leg.ack(None).unwrap();
    let tag = invite.headers.from_tag().unwrap();
    let bye = peer.request_text("BYE", 1, "f", tag, EMPTY_BODY);
    let call_id = invite.headers.call_id();
    let bye = bye.replace(&format!("script-{}", peer.address().port()), call_id);
    peer.send(&bye, ua.address).await;
    peer.response("BYE", 481).await;
    let real = bye.replace("tag=script", "tag=one").replace("z9hG4bKf", "z9hG4bKg");
    peer.send(&real, ua.address).await;
    peer.response("BYE", 200).await;
    assert!(matches!(events.next().await, LegEvent::Ended { by: LegEndedBy::Peer, .. }));
}

#[tokio::test]
async fn dropped_invite_gets_500_and_leaks_no_transaction() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    peer.send(peer.with_sdp("INVITE", 1, "a", ""), ua.address).await;
    drop(ua.invite().await);
    let refused = peer.response("INVITE", 500).await;
    let tag = refused.headers.to_tag().unwrap();
    peer.send(peer.request_text("ACK", 1, "a", tag, EMPTY_BODY), ua.address).await;
    while ua.endpoint.transaction_count() > 0 {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn session_interval_below_minimum_gets_422() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let offer = |cseq: u32, branch: &str, seconds: u32, supported: &str| {
        let text = sdp(1);
        let extra = format!(
            "{supported}Session-Expires: {seconds}\r\nContent-Type: application/sdp\r\n\
             Content-Length: {}\r\n\r\n{text}",
            text.len()
        );
        peer.request_text("INVITE", cseq, branch, "", &extra)
    };
    let timer = "Supported: timer\r\n";
    peer.send(offer(1, "a", 89, timer), ua.address).await;
    let refused = peer.response("INVITE", 422).await;
    assert_eq!(refused.headers.get(&HeaderName::MinSe), Some("90"));
    let tag = refused.headers.to_tag().unwrap().to_owned();
    peer.send(peer.request_text("ACK", 1, "a", &tag, EMPTY_BODY), ua.address).await;
    // One phone retries with our Min-SE. Another does not understand 422 and requests a short interval. Both are
    // accepted.
    for (cseq, branch, seconds, supported) in [(2, "b", 90, timer), (3, "c", 60, "")] {
        let text = offer(cseq, branch, seconds, supported);
        let text = text.replace("Call-ID: ", &format!("Call-ID: {branch}"));
        peer.send(text, ua.address).await;
        let (leg, _events) = ua.incoming().await;
        leg.answer(sdp(2)).unwrap();
        let answer = peer.response("INVITE", 200).await;
        let agreed = answer.headers.session_expires().map(|agreed| agreed.seconds);
        assert_eq!(agreed, (!supported.is_empty()).then_some(90));
    }
}

#[tokio::test]
async fn retries_with_the_peers_min_se_after_422() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let (leg, mut events) = ua.call(peer.address(), Some(SDP.to_owned()));
    let too_small = |request: &Request, min: &str| {
        response_to(request, 422, "", Some("one")).with_header(HeaderName::MinSe, min).to_bytes()
    };
    let session_headers = |request: &Request| {
        let seconds = request.headers.session_expires().map(|requested| requested.seconds);
        (seconds, request.headers.number(&HeaderName::MinSe))
    };
    let (invite, _) = peer.request("INVITE").await;
    peer.send(too_small(&invite, "600"), ua.address).await;
    let (retry, _) = peer.request("INVITE").await;
    assert_eq!(session_headers(&retry), (Some(600), Some(600)));
    assert_eq!(retry.headers.cseq().unwrap().number, 2);
    let answer = ok_response(&retry, &peer, "one")
        .with_header(HeaderName::Require, "timer")
        .with_header(HeaderName::SessionExpires, "600;refresher=uac");
    peer.send(answer.to_bytes(), ua.address).await;
    assert!(matches!(events.next().await, LegEvent::Answered { .. }));
    leg.ack(None).unwrap();
    peer.request("ACK").await;
    // The same within the dialog, and the interval is remembered.
    leg.reinvite(Some(sdp(2))).unwrap();
    let (reinvite, _) = peer.request("INVITE").await;
    assert_eq!(session_headers(&reinvite), (Some(600), Some(600)));
    peer.send(too_small(&reinvite, "1800"), ua.address).await;
    let (retry, _) = peer.request("INVITE").await;
    assert_eq!(session_headers(&retry), (Some(1_800), Some(1_800)));
    // A 422 without a higher Min-SE is an ordinary rejection.
    peer.send(too_small(&retry, "1800"), ua.address).await;
    let failed = LegEvent::ReinviteFailed { status: 422 };
    assert_eq!(events.next().await, failed);
}

#[tokio::test]
async fn messages_before_a_framing_error_are_answered() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let mut stream = TcpStream::connect(ua.tcp).await.unwrap();
    let options = peer.request_text("OPTIONS", 1, "t1", "", EMPTY_BODY);
    let register_text = peer.request_text("REGISTER", 2, "t2", "", EMPTY_BODY);
    let broken = "OPTIONS sip:x SIP/2.0\r\nno length\r\n\r\n";
    stream.write_all(format!("{options}{register_text}{broken}").as_bytes()).await.unwrap();
    // Delay the second response, as if it waited for a commit.
    let HandlerEvent::Request(register) = ua.next_event().await else {
        panic!("expected the REGISTER that precedes the bad frame");
    };
    tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    let answer = register.response(200);
    register.respond(&answer);
    let mut received = Vec::new();
    stream.read_to_end(&mut received).await.unwrap();
    let answers = received.windows(11).filter(|w| *w == b"SIP/2.0 200").count();
    assert_eq!(answers, 2, "{}", String::from_utf8_lossy(&received));
    assert_eq!(ua.endpoint.stats().dropped_total(DropReason::BadFrame), 1);
}

#[tokio::test]
async fn flooded_dialog_gets_503_without_affecting_others() {
    const FLOOD: u32 = 400;
    let (ua, peer, other) = (test_ua(), ScriptedPeer::new().await, ScriptedPeer::new().await);
    let mut tags = Vec::new();
    let mut legs = Vec::new();
    for peer in [&peer, &other] {
        peer.send(peer.with_sdp("INVITE", 1, "a", ""), ua.address).await;
        let (leg, mut events) = ua.incoming().await;
        leg.answer(sdp(2)).unwrap();
        let answer = peer.response("INVITE", 200).await;
        let tag = answer.headers.to_tag().unwrap().to_owned();
        peer.send(peer.request_text("ACK", 1, "b", &tag, EMPTY_BODY), ua.address).await;
        assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
        tags.push(tag);
        legs.push((leg, events));
    }
    let mut refused = 0;
    for i in 0..FLOOD {
        let method = ["INFO", "OPTIONS"][usize::from(i % 2 == 0)];
        let text = peer.request_text(method, 2 + i, &format!("f{i}"), &tags[0], EMPTY_BODY);
        peer.send(text, ua.address).await;
        let (Message::Response(answer), _) = peer.next().await else {
            panic!("expected a response");
        };
        match answer.status {
            200 => {}
            503 => {
                assert_eq!(answer.headers.retry_after(), Some(1));
                refused += 1;
            }
            status => panic!("{status}"),
        }
    }
    assert!(refused > FLOOD / 2, "{refused} refused");
    let counted = ua.endpoint.stats().dropped_total(DropReason::LegFlooded);
    assert_eq!(counted, u64::from(refused));
    let event_count = std::iter::from_fn(|| legs[0].1.try_next()).count();
    assert!(event_count <= usize::try_from(FLOOD - refused).unwrap());
    other.send(other.request_text("INFO", 2, "i", &tags[1], EMPTY_BODY), ua.address).await;
    other.response("INFO", 200).await;
    // A dialog that floods us can still be ended.
    let bye = peer.request_text("BYE", 2 + FLOOD, "bye", &tags[0], EMPTY_BODY);
    peer.send(bye, ua.address).await;
    peer.response("BYE", 200).await;
}
