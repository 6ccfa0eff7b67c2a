//! Reliable provisional responses (RFC 3262), as UAS and UAC.

use std::time::{Duration, Instant};

use crate::common::{EMPTY_BODY, SDP, ScriptedPeer, TestUa, events, sdp, spec, test_ua, test_ua_with};
use strowger_sip::leg::{LegEndedBy, LegEvent};
use strowger_sip::message::{HeaderName, Message, Request, Response, response_to};
use strowger_sip::timer::Intervals;
use strowger_sip::transport::Flow;

/// Header lines, followed by a body with this SDP.
fn with_sdp_body(lines: &str, version: u32) -> String {
    let text = sdp(version);
    let length = text.len();
    format!("{lines}Content-Type: application/sdp\r\nContent-Length: {length}\r\n\r\n{text}")
}

/// An INVITE that requires reliable responses.
fn invite(peer: &ScriptedPeer) -> String {
    let text = with_sdp_body("Require: 100rel\r\n", 1);
    peer.request_text("INVITE", 1, "a", "", &text)
}

/// The RAck header line for this response.
fn rack(response: &Response) -> String {
    let rseq = response.headers.number(&HeaderName::RSeq).unwrap();
    format!("RAck: {rseq} 1 INVITE\r\n")
}

/// Waits briefly, and returns the statuses received for the INVITE.
async fn invite_statuses(peer: &ScriptedPeer, ua: &TestUa) -> Vec<u16> {
    tokio::time::sleep(Duration::from_millis(200)).await;
    peer.send(peer.request_text("OPTIONS", 99, "last", "", EMPTY_BODY), ua.address).await;
    let mut statuses = Vec::new();
    loop {
        let (Message::Response(response), _) = peer.next().await else {
            panic!("expected a response");
        };
        if response.headers.cseq().unwrap().number == 99 {
            return statuses;
        }
        statuses.push(response.status);
    }
}

#[tokio::test]
async fn reliable_180_is_retransmitted_until_prack() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    peer.send(invite(&peer), ua.address).await;
    let (leg, _events) = ua.incoming().await;
    leg.ring(180, None).unwrap();
    let ringing = peer.response("INVITE", 180).await;
    assert_eq!(peer.response("INVITE", 180).await, ringing);
    assert!(ringing.headers.has_token(&HeaderName::Require, "100rel"));
    let tag = ringing.headers.to_tag().unwrap();
    let wrong = peer.request_text("PRACK", 2, "b", tag, &format!("RAck: 7 1 INVITE\r\n{EMPTY_BODY}"));
    peer.send(wrong, ua.address).await;
    peer.response("PRACK", 481).await;
    let right = format!("{}{EMPTY_BODY}", rack(&ringing));
    peer.send(peer.request_text("PRACK", 3, "c", tag, &right), ua.address).await;
    peer.response("PRACK", 200).await;
    assert!(invite_statuses(&peer, &ua).await.is_empty());
    leg.answer(sdp(2)).unwrap();
    let answer = peer.response("INVITE", 200).await;
    assert_eq!(answer.sdp(), Some(sdp(2)));
}

#[tokio::test]
async fn answer_waits_for_the_prack_of_our_sdp() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    peer.send(invite(&peer), ua.address).await;
    let (leg, mut events) = ua.incoming().await;
    leg.ring(183, Some(sdp(2))).unwrap();
    leg.answer(sdp(2)).unwrap();
    let early = peer.response("INVITE", 183).await;
    assert_eq!(early.sdp(), Some(sdp(2)));
    let before = invite_statuses(&peer, &ua).await;
    assert!(before.iter().all(|status| *status == 183), "{before:?}");
    let tag = early.headers.to_tag().unwrap();
    let prack = format!("{}{EMPTY_BODY}", rack(&early));
    peer.send(peer.request_text("PRACK", 2, "b", tag, &prack), ua.address).await;
    let answer = peer.response("INVITE", 200).await;
    assert_eq!(answer.sdp(), None, "the caller already has our SDP");
    peer.send(peer.request_text("ACK", 1, "c", tag, EMPTY_BODY), ua.address).await;
    assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
    assert_eq!(leg.dialog().unwrap().local_sdp, Some(sdp(2)));
}

#[tokio::test]
async fn missing_prack_ends_the_leg() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    peer.send(invite(&peer), ua.address).await;
    let (leg, mut events) = ua.incoming().await;
    leg.ring(180, None).unwrap();
    let (by, q850) = (LegEndedBy::Lost, Some(102));
    assert_eq!(events.next().await, LegEvent::Ended { by, q850 });
    peer.response("INVITE", 504).await;
}

#[tokio::test]
async fn short_ack_timeout_also_applies_to_prack() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    peer.send(invite(&peer), ua.address).await;
    let (leg, mut events) = ua.incoming().await;
    leg.ring(183, Some(sdp(2))).unwrap();
    leg.shorten_ack_timeout();
    let start = Instant::now();
    leg.answer(sdp(2)).unwrap();
    let (by, q850) = (LegEndedBy::Lost, Some(102));
    assert_eq!(events.next().await, LegEvent::Ended { by, q850 });
    // Test timers are scaled down by 25.
    let waited = start.elapsed();
    assert!(waited >= Duration::from_millis(200), "{waited:?}");
    assert!(waited < Duration::from_millis(1_200), "{waited:?}");
}

#[tokio::test]
async fn late_offer_is_answered_in_the_prack() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let text = format!("Require: 100rel\r\n{EMPTY_BODY}");
    peer.send(peer.request_text("INVITE", 1, "a", "", &text), ua.address).await;
    let (leg, mut events) = ua.incoming().await;
    assert!(leg.needs_offer());
    leg.ring(180, None).unwrap();
    let sent = invite_statuses(&peer, &ua).await;
    assert!(sent.is_empty(), "a reliable 180 must carry our offer: {sent:?}");
    leg.ring(180, Some(sdp(5))).unwrap();
    let ringing = peer.response("INVITE", 180).await;
    assert_eq!(ringing.sdp(), Some(sdp(5)));
    let tag = ringing.headers.to_tag().unwrap();
    let prack = with_sdp_body(&rack(&ringing), 6);
    peer.send(peer.request_text("PRACK", 2, "b", tag, &prack), ua.address).await;
    peer.response("PRACK", 200).await;
    leg.answer(sdp(5)).unwrap();
    assert_eq!(peer.response("INVITE", 200).await.sdp(), None);
    peer.send(peer.request_text("ACK", 1, "c", tag, EMPTY_BODY), ua.address).await;
    let answer = Some(sdp(6));
    assert_eq!(events.next().await, LegEvent::Acked { sdp: answer });
}

#[tokio::test]
async fn offer_in_a_prack_is_answered_in_its_200() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    peer.send(invite(&peer), ua.address).await;
    let (leg, mut events) = ua.incoming().await;
    leg.ring(183, Some(sdp(2))).unwrap();
    let early = peer.response("INVITE", 183).await;
    let tag = early.headers.to_tag().unwrap();
    let prack = with_sdp_body(&rack(&early), 7);
    peer.send(peer.request_text("PRACK", 2, "b", tag, &prack), ua.address).await;
    assert_eq!(events.next().await, LegEvent::EarlyOffer { sdp: sdp(7) });
    // Our 200 to the INVITE comes after that answer.
    leg.answer(sdp(2)).unwrap();
    leg.accept_reinvite(Some(sdp(3))).unwrap();
    assert_eq!(peer.response("PRACK", 200).await.sdp(), Some(sdp(3)));
    assert_eq!(peer.response("INVITE", 200).await.sdp(), None);
    let dialog = leg.dialog().unwrap();
    assert_eq!(dialog.local_sdp, Some(sdp(3)));
    assert_eq!(dialog.remote_sdp, Some(sdp(7)));
}

/// A reliable provisional response from the fork with this tag.
fn reliable_response(invite: &Request, peer: &ScriptedPeer, (status, tag): (u16, &str), rseq: u32) -> Response {
    let contact = format!("<sip:{tag}@{}>", peer.address());
    response_to(invite, status, "", Some(tag))
        .with_header(HeaderName::Contact, contact)
        .with_header(HeaderName::Require, "100rel")
        .with_header(HeaderName::RSeq, rseq.to_string())
}

/// Answers the next PRACK, and returns its To tag, RAck and CSeq.
async fn answer_next_prack(peer: &ScriptedPeer, ua: &TestUa) -> (String, String, u32) {
    let (prack, _) = peer.request("PRACK").await;
    peer.send(response_to(&prack, 200, "", None).to_bytes(), ua.address).await;
    let headers = &prack.headers;
    let tag = headers.to_tag().unwrap();
    assert_eq!(prack.uri.user.as_deref(), Some(tag), "sent to its Contact");
    let rack = headers.get(&HeaderName::RAck).unwrap();
    (tag.to_owned(), rack.to_owned(), headers.cseq().unwrap().number)
}

/// An endpoint with the default RFC 3261 timers, so that nothing is retransmitted during a test.
fn ua_with_default_timers() -> TestUa {
    test_ua_with(false, |config| config.intervals = Intervals::default())
}

#[tokio::test]
async fn each_fork_gets_its_pracks_in_order() {
    let (ua, peer) = (ua_with_default_timers(), ScriptedPeer::new().await);
    let (leg, mut events) = ua.call(peer.address(), Some(SDP.to_owned()));
    let (invite, _) = peer.request("INVITE").await;
    assert!(invite.headers.has_token(&HeaderName::Supported, "100rel"));
    assert!(invite.headers.has_token(&HeaderName::Allow, "PRACK"));
    let response = reliable_response(&invite, &peer, (180, "one"), 7);
    peer.send(response.to_bytes(), ua.address).await;
    assert_eq!(events.next().await, LegEvent::Ringing);
    let expected = |tag: &str, rack: &str, cseq| (tag.to_owned(), rack.to_owned(), cseq);
    assert_eq!(answer_next_prack(&peer, &ua).await, expected("one", "7 1 INVITE", 2));
    // Duplicate and out-of-order responses are ignored.
    peer.send(response.to_bytes(), ua.address).await;
    let ninth = reliable_response(&invite, &peer, (182, "one"), 9);
    peer.send(ninth.to_bytes(), ua.address).await;
    let eighth = reliable_response(&invite, &peer, (183, "one"), 8);
    let eighth = eighth.with_body("application/sdp", sdp(2));
    peer.send(eighth.to_bytes(), ua.address).await;
    let progress = LegEvent::Progress { status: 183, sdp: Some(sdp(2)) };
    assert_eq!(events.next().await, progress);
    assert_eq!(answer_next_prack(&peer, &ua).await, expected("one", "8 1 INVITE", 3));
    let two = reliable_response(&invite, &peer, (180, "two"), 1);
    peer.send(two.to_bytes(), ua.address).await;
    assert_eq!(events.next().await, LegEvent::Ringing);
    assert_eq!(answer_next_prack(&peer, &ua).await, expected("two", "1 1 INVITE", 2));
    let answer = response_to(&invite, 200, "", Some("one"))
        .with_header(HeaderName::Contact, format!("<sip:one@{}>", peer.address()))
        .with_body("application/sdp", sdp(3));
    peer.send(answer.to_bytes(), ua.address).await;
    match events.next().await {
        LegEvent::Answered { sdp: answer, .. } => assert_eq!(answer, Some(sdp(3))),
        other => panic!("{other:?}"),
    }
    leg.ack(None).unwrap();
    let (ack, _) = peer.request("ACK").await;
    assert_eq!(ack.headers.cseq().unwrap().number, 1);
    leg.send_info("text/plain", "x").unwrap();
    let (info, _) = peer.request("INFO").await;
    assert_eq!(info.headers.cseq().unwrap().number, 4, "after the PRACKs");
}

#[tokio::test]
async fn latest_sdp_wins_after_a_reliable_answer() {
    for (in_200, expected) in [(None, 3), (Some(4), 4)] {
        let (ua, peer) = (ua_with_default_timers(), ScriptedPeer::new().await);
        let (_leg, mut events) = ua.call(peer.address(), Some(SDP.to_owned()));
        let (invite, _) = peer.request("INVITE").await;
        for (rseq, version) in [(1, 2), (2, 3)] {
            let ringing = reliable_response(&invite, &peer, (183, "one"), rseq);
            let ringing = ringing.with_body("application/sdp", sdp(version));
            peer.send(ringing.to_bytes(), ua.address).await;
            answer_next_prack(&peer, &ua).await;
        }
        let mut answer = response_to(&invite, 200, "", Some("one"));
        if let Some(version) = in_200 {
            answer = answer.with_body("application/sdp", sdp(version));
        }
        peer.send(answer.to_bytes(), ua.address).await;
        let answer = loop {
            if let LegEvent::Answered { sdp, .. } = events.next().await {
                break sdp;
            }
        };
        assert_eq!(answer, Some(sdp(expected)));
    }
}

#[tokio::test]
async fn every_fork_of_a_large_ring_group_gets_a_prack() {
    let (ua, peer) = (ua_with_default_timers(), ScriptedPeer::new().await);
    let (_leg, _events) = ua.call(peer.address(), Some(SDP.to_owned()));
    let (invite, _) = peer.request("INVITE").await;
    for number in 1..=12 {
        let tag = format!("phone{number}");
        let ringing = reliable_response(&invite, &peer, (180, tag.as_str()), 1);
        peer.send(ringing.to_bytes(), ua.address).await;
        assert_eq!(answer_next_prack(&peer, &ua).await.0, tag);
    }
}

#[tokio::test]
async fn resumed_invite_keeps_cseq_and_later_requests_skip_ahead() {
    for is_reliable in [true, false] {
        let (ua, peer) = (ua_with_default_timers(), ScriptedPeer::new().await);
        let mut spec = spec(Flow::udp(ua.address, peer.address()), Some(sdp(1)));
        spec.resumed_epoch = Some(3);
        let (sink, mut events) = events();
        let leg = ua.endpoint.invite(spec, sink).unwrap();
        let (invite, _) = peer.request("INVITE").await;
        assert_eq!(invite.headers.cseq().unwrap().number, 1);
        if is_reliable {
            let ringing = reliable_response(&invite, &peer, (180, "one"), 7);
            peer.send(ringing.to_bytes(), ua.address).await;
            assert_eq!(events.next().await, LegEvent::Ringing);
            let (_, rack, cseq) = answer_next_prack(&peer, &ua).await;
            assert_eq!((rack.as_str(), cseq), ("7 1 INVITE", 300_001));
        }
        let ok = response_to(&invite, 200, "", Some("one"));
        peer.send(ok.to_bytes(), ua.address).await;
        assert!(matches!(events.next().await, LegEvent::Answered { .. }));
        leg.ack(None).unwrap();
        let (ack, _) = peer.request("ACK").await;
        assert_eq!(ack.headers.cseq().unwrap().number, 1);
        leg.reinvite(Some(sdp(2))).unwrap();
        let (reinvite, _) = peer.request("INVITE").await;
        assert_eq!(reinvite.headers.cseq().unwrap().number, 300_001 + u32::from(is_reliable));
    }
}
