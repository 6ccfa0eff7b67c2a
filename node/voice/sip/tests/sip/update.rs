//! UPDATE (RFC 3311), session refreshes (RFC 4028), and connected identity.

use std::time::Duration;

use crate::common::{EMPTY_BODY, Events, SDP, ScriptedPeer, TestUa, sdp, test_ua};
use strowger_sip::leg::{Leg, LegEvent};
use strowger_sip::message::{HeaderName, Message, Method, Request, Response, response_to};

/// Header lines, followed by a body with this SDP.
fn with_sdp_body(lines: &str, version: u32) -> String {
    let text = sdp(version);
    let length = text.len();
    format!("{lines}Content-Type: application/sdp\r\nContent-Length: {length}\r\n\r\n{text}")
}

/// Establishes an inbound call with these extra INVITE header lines. Also returns the 200.
pub async fn establish_call(ua: &TestUa, peer: &ScriptedPeer, lines: &str) -> (Leg, Events, Response) {
    let invite = peer.request_text("INVITE", 1, "a", "", &with_sdp_body(lines, 1));
    peer.send(invite, ua.address).await;
    let (leg, mut events) = ua.incoming().await;
    leg.answer(sdp(2)).unwrap();
    let answer = peer.response("INVITE", 200).await;
    let tag = answer.headers.to_tag().unwrap();
    peer.send(peer.request_text("ACK", 1, "b", tag, EMPTY_BODY), ua.address).await;
    assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
    (leg, events, answer)
}

/// Answers a request with this status.
async fn respond(ua: &TestUa, peer: &ScriptedPeer, request: &Request, status: u16) {
    let response = response_to(request, status, "", None);
    peer.send(response.to_bytes(), ua.address).await;
}

#[tokio::test]
async fn early_update_is_accepted_only_without_offer() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let invite = peer.with_sdp("INVITE", 1, "a", "");
    peer.send(invite, ua.address).await;
    let (leg, mut events) = ua.incoming().await;
    leg.ring(183, Some(sdp(2))).unwrap();
    let early = peer.response("INVITE", 183).await;
    let tag = early.headers.to_tag().unwrap();
    peer.send(peer.request_text("UPDATE", 2, "b", tag, EMPTY_BODY), ua.address).await;
    let accepted = peer.response("UPDATE", 200).await;
    assert!(accepted.headers.contact_uri().is_some());
    // The 183 with our answer may not have arrived.
    peer.send(peer.with_sdp("UPDATE", 3, "c", tag), ua.address).await;
    let refused = peer.response("UPDATE", 500).await;
    assert!(refused.headers.retry_after().is_some());
    assert_eq!(events.try_next(), None);
}

#[tokio::test]
async fn early_update_offer_requires_a_reliable_answer() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let (leg, mut events) = ua.call(peer.address(), Some(SDP.to_owned()));
    let (invite, _) = peer.request("INVITE").await;
    let tag = invite.headers.from_tag().unwrap();
    // A request in the early dialog of the fork "one".
    let in_dialog = |method: &str, cseq: u32, text: &str| {
        let text = peer.request_text(method, cseq, &format!("u{cseq}"), tag, text);
        let default_call_id = format!("script-{}", peer.address().port());
        let text = text.replace(&default_call_id, invite.headers.call_id());
        text.replace("tag=script", "tag=one")
    };
    let early = |rseq: &str| {
        response_to(&invite, 183, "", Some("one"))
            .with_header(HeaderName::Contact, format!("<sip:one@{}>", peer.address()))
            .with_header(HeaderName::Require, "100rel")
            .with_header(HeaderName::RSeq, rseq)
    };
    peer.send(early("1").to_bytes(), ua.address).await;
    events.next().await;
    for (method, cseq) in [("UPDATE", 1), ("INVITE", 2)] {
        let crossing = in_dialog(method, cseq, &with_sdp_body("", 4));
        peer.send(crossing, ua.address).await;
        peer.response(method, 491).await;
    }
    let early_with_sdp = early("2").with_body("application/sdp", sdp(2));
    peer.send(early_with_sdp.to_bytes(), ua.address).await;
    events.next().await;
    peer.send(in_dialog("UPDATE", 3, &with_sdp_body("", 4)), ua.address).await;
    assert_eq!(events.next().await, LegEvent::EarlyOffer { sdp: sdp(4) });
    leg.accept_reinvite(Some(sdp(5))).unwrap();
    assert_eq!(peer.response("UPDATE", 200).await.sdp(), Some(sdp(5)));
    let ok = response_to(&invite, 200, "", Some("one"));
    peer.send(ok.to_bytes(), ua.address).await;
    match events.next().await {
        LegEvent::Answered { sdp: answer, .. } => assert_eq!(answer, Some(sdp(4))),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn refresh_retries_after_glare_then_falls_back_to_reinvite() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let timer = "Supported: timer\r\nAllow: UPDATE\r\nSession-Expires: 90;refresher=uas\r\n";
    let (leg, mut events, ok) = establish_call(&ua, &peer, timer).await;
    assert!(ok.headers.has_token(&HeaderName::Require, "timer"));
    leg.probe().unwrap();
    let (update, _) = peer.request("UPDATE").await;
    assert!(update.body.is_empty());
    respond(&ua, &peer, &update, 491).await;
    let (cseq, mut retry) = (update.headers.cseq().unwrap().number, update);
    while retry.headers.cseq().unwrap().number == cseq {
        (retry, _) = peer.request("UPDATE").await;
    }
    respond(&ua, &peer, &retry, 405).await;
    let (reinvite, _) = peer.request("INVITE").await;
    assert_eq!(reinvite.sdp(), Some(sdp(2)), "the SDP is unchanged");
    assert!(reinvite.headers.session_expires().is_some());
    assert_eq!(events.try_next(), None);
}

#[tokio::test]
async fn no_refresh_is_retried_after_the_call_ends() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let timer = "Supported: timer\r\nAllow: UPDATE\r\nSession-Expires: 90;refresher=uas\r\n";
    let (leg, _events, ok) = establish_call(&ua, &peer, timer).await;
    leg.probe().unwrap();
    let (update, _) = peer.request("UPDATE").await;
    let tag = ok.headers.to_tag().unwrap();
    let bye = peer.request_text("BYE", 2, "c", tag, EMPTY_BODY);
    peer.send(bye, ua.address).await;
    peer.response("BYE", 200).await;
    respond(&ua, &peer, &update, 481).await;
    tokio::time::sleep(Duration::from_millis(200)).await;
    let last = peer.request_text("OPTIONS", 99, "last", "", EMPTY_BODY);
    peer.send(last, ua.address).await;
    // The UPDATE may be retransmitted, but no new request is sent.
    while let Message::Request(request) = peer.next().await.0 {
        assert_eq!(request.method, Method::Update);
    }
}

#[tokio::test]
async fn identity_update_never_makes_the_peer_refresher() {
    for (refresher, expected) in [("uac", None), ("uas", Some(true))] {
        let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
        let timer = format!("Supported: timer\r\nAllow: UPDATE\r\nSession-Expires: 90;refresher={refresher}\r\n");
        let (leg, _events, _) = establish_call(&ua, &peer, &timer).await;
        leg.set_connected_identity(vec![(HeaderName::PAssertedIdentity, "<sip:1@h>".to_owned())]);
        let (update, _) = peer.request("UPDATE").await;
        // This response omits the session timer.
        respond(&ua, &peer, &update, 200).await;
        let last = peer.request_text("OPTIONS", 99, "last", "", EMPTY_BODY);
        peer.send(last, ua.address).await;
        peer.response("OPTIONS", 200).await;
        let session = leg.dialog().unwrap().session;
        assert_eq!(session.map(|session| session.we_refresh), expected);
    }
}

#[tokio::test]
async fn identity_update_waits_for_the_pending_offer() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let (leg, mut events, ok) = establish_call(&ua, &peer, "Allow: UPDATE\r\n").await;
    let tag = ok.headers.to_tag().unwrap();
    let offer = peer.request_text("UPDATE", 2, "c", tag, &with_sdp_body("", 3));
    peer.send(offer, ua.address).await;
    let offer = Some(sdp(3));
    assert_eq!(events.next().await, LegEvent::Reinvited { sdp: offer });
    leg.set_connected_identity(vec![(HeaderName::PAssertedIdentity, "<sip:1@h>".to_owned())]);
    leg.accept_reinvite(Some(sdp(4))).unwrap();
    assert_eq!(peer.response("UPDATE", 200).await.sdp(), Some(sdp(4)));
    let (update, _) = peer.request("UPDATE").await;
    let name = update.headers.get(&HeaderName::PAssertedIdentity);
    assert_eq!(name, Some("<sip:1@h>"));
}

#[tokio::test]
async fn uas_refreshes_session_timer_inserted_by_proxy() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let (leg, _events, ok) = establish_call(&ua, &peer, "Session-Expires: 600\r\n").await;
    let agreed = ok.headers.get(&HeaderName::SessionExpires);
    assert_eq!(agreed, Some("600;refresher=uas"));
    assert_eq!(ok.headers.get(&HeaderName::Require), None);
    assert!(leg.dialog().unwrap().session.unwrap().we_refresh);
}

#[tokio::test]
async fn connected_identity_is_sent_in_responses_and_update() {
    let name = HeaderName::PAssertedIdentity;
    let identity = |text: &str| vec![(HeaderName::PAssertedIdentity, text.to_owned())];
    for allows in [true, false] {
        let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
        let lines = if allows { "Allow: UPDATE\r\n" } else { "" };
        let invite = peer.request_text("INVITE", 1, "a", "", &with_sdp_body(lines, 1));
        peer.send(invite, ua.address).await;
        let (leg, mut events) = ua.incoming().await;
        leg.set_connected_identity(identity("\"陈\" <sip:1002@h>"));
        leg.ring(180, None).unwrap();
        leg.answer(sdp(2)).unwrap();
        for status in [180, 200] {
            let response = peer.response("INVITE", status).await;
            assert_eq!(response.headers.get(&name), Some("\"陈\" <sip:1002@h>"));
            if status == 200 {
                // The update waits for the ACK, since the INVITE is in progress until then.
                leg.set_connected_identity(identity("<sip:1003@h>"));
                let tag = response.headers.to_tag().unwrap();
                peer.send(peer.request_text("ACK", 1, "b", tag, EMPTY_BODY), ua.address).await;
            }
        }
        assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
        if allows {
            let (update, _) = peer.request("UPDATE").await;
            assert_eq!(update.headers.get(&name), Some("<sip:1003@h>"));
            assert!(update.body.is_empty());
            // The call continues even if the phone rejects the UPDATE.
            respond(&ua, &peer, &update, 481).await;
        }
        leg.send_info("text/plain", "x").unwrap();
        peer.request("INFO").await;
    }
}
