//! UPDATE (RFC 3311), session refreshes (RFC 4028), and connected identity.

use std::time::Duration;

use crate::common::{END, Events, SDP, Script, Side, sdp, side};
use strowger_sip::leg::{Leg, LegEvent};
use strowger_sip::message::{HeaderName, Message, Method, Request, Response, response_to};

/// Header lines, followed by a body with this SDP.
fn described(lines: &str, version: u32) -> String {
    let text = sdp(version);
    let length = text.len();
    format!("{lines}Content-Type: application/sdp\r\nContent-Length: {length}\r\n\r\n{text}")
}

/// Establishes an inbound call with these extra INVITE header lines. Also returns the 200.
pub async fn up(us: &Side, script: &Script, lines: &str) -> (Leg, Events, Response) {
    let invite = script.text("INVITE", 1, "a", "", &described(lines, 1));
    script.send(invite, us.address).await;
    let (leg, mut events) = us.incoming().await;
    leg.answer(sdp(2)).unwrap();
    let answer = script.response("INVITE", 200).await;
    let tag = answer.headers.to_tag().unwrap();
    script.send(script.text("ACK", 1, "b", tag, END), us.address).await;
    assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
    (leg, events, answer)
}

/// Answers a request with this status.
async fn answer(us: &Side, script: &Script, request: &Request, status: u16) {
    let response = response_to(request, status, "", None);
    script.send(response.to_bytes(), us.address).await;
}

#[tokio::test]
async fn early_update_is_accepted_without_offer_only() {
    let (us, script) = (side(), Script::new().await);
    let invite = script.with_sdp("INVITE", 1, "a", "");
    script.send(invite, us.address).await;
    let (leg, mut events) = us.incoming().await;
    leg.ring(183, Some(sdp(2))).unwrap();
    let early = script.response("INVITE", 183).await;
    let tag = early.headers.to_tag().unwrap();
    script.send(script.text("UPDATE", 2, "b", tag, END), us.address).await;
    let accepted = script.response("UPDATE", 200).await;
    assert!(accepted.headers.contact_uri().is_some());
    // The 183 with our answer may not have arrived.
    script.send(script.with_sdp("UPDATE", 3, "c", tag), us.address).await;
    let refused = script.response("UPDATE", 500).await;
    assert!(refused.headers.retry_after().is_some());
    assert_eq!(events.try_next(), None);
}

#[tokio::test]
async fn callee_changes_the_session_once_we_have_its_answer() {
    let (us, script) = (side(), Script::new().await);
    let (leg, mut events) = us.call(script.address(), Some(SDP.to_owned()));
    let (invite, _) = script.request("INVITE").await;
    let tag = invite.headers.from_tag().unwrap();
    // A request in the early dialog of the fork "one".
    let within = |method: &str, cseq: u32, text: &str| {
        let text = script.text(method, cseq, &format!("u{cseq}"), tag, text);
        let own = format!("script-{}", script.address().port());
        let text = text.replace(&own, invite.headers.call_id());
        text.replace("tag=script", "tag=one")
    };
    let early = |rseq: &str| {
        response_to(&invite, 183, "", Some("one"))
            .with_header(HeaderName::Contact, format!("<sip:one@{}>", script.address()))
            .with_header(HeaderName::Require, "100rel")
            .with_header(HeaderName::RSeq, rseq)
    };
    script.send(early("1").to_bytes(), us.address).await;
    events.next().await;
    for (method, cseq) in [("UPDATE", 1), ("INVITE", 2)] {
        let crossing = within(method, cseq, &described("", 4));
        script.send(crossing, us.address).await;
        script.response(method, 491).await;
    }
    let described_early = early("2").with_body("application/sdp", sdp(2));
    script.send(described_early.to_bytes(), us.address).await;
    events.next().await;
    script.send(within("UPDATE", 3, &described("", 4)), us.address).await;
    assert_eq!(events.next().await, LegEvent::EarlyOffer { sdp: sdp(4) });
    leg.accept_reinvite(Some(sdp(5))).unwrap();
    assert_eq!(script.response("UPDATE", 200).await.sdp(), Some(sdp(5)));
    let ok = response_to(&invite, 200, "", Some("one"));
    script.send(ok.to_bytes(), us.address).await;
    match events.next().await {
        LegEvent::Answered { sdp: answer, .. } => assert_eq!(answer, Some(sdp(4))),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn refresh_collides_or_is_refused_and_follows_all_the_same() {
    let (us, script) = (side(), Script::new().await);
    let timer = "Supported: timer\r\nAllow: UPDATE\r\nSession-Expires: 90;refresher=uas\r\n";
    let (leg, mut events, ok) = up(&us, &script, timer).await;
    assert!(ok.headers.has_token(&HeaderName::Require, "timer"));
    leg.probe().unwrap();
    let (update, _) = script.request("UPDATE").await;
    assert!(update.body.is_empty());
    answer(&us, &script, &update, 491).await;
    let (number, mut again) = (update.headers.cseq().unwrap().number, update);
    while again.headers.cseq().unwrap().number == number {
        (again, _) = script.request("UPDATE").await;
    }
    answer(&us, &script, &again, 405).await;
    let (reinvite, _) = script.request("INVITE").await;
    assert_eq!(reinvite.sdp(), Some(sdp(2)), "the SDP is unchanged");
    assert!(reinvite.headers.session_expires().is_some());
    assert_eq!(events.try_next(), None);
}

#[tokio::test]
async fn refusal_after_the_end_brings_no_new_refresh() {
    let (us, script) = (side(), Script::new().await);
    let timer = "Supported: timer\r\nAllow: UPDATE\r\nSession-Expires: 90;refresher=uas\r\n";
    let (leg, _events, ok) = up(&us, &script, timer).await;
    leg.probe().unwrap();
    let (update, _) = script.request("UPDATE").await;
    let tag = ok.headers.to_tag().unwrap();
    let bye = script.text("BYE", 2, "c", tag, END);
    script.send(bye, us.address).await;
    script.response("BYE", 200).await;
    answer(&us, &script, &update, 481).await;
    tokio::time::sleep(Duration::from_millis(200)).await;
    let last = script.text("OPTIONS", 99, "last", "", END);
    script.send(last, us.address).await;
    // The UPDATE may be retransmitted, but no new request is sent.
    while let Message::Request(request) = script.next().await.0 {
        assert_eq!(request.method, Method::Update);
    }
}

#[tokio::test]
async fn telling_a_name_makes_no_phone_owe_a_refresh() {
    for (refresher, expected) in [("uac", None), ("uas", Some(true))] {
        let (us, script) = (side(), Script::new().await);
        let timer = format!("Supported: timer\r\nAllow: UPDATE\r\nSession-Expires: 90;refresher={refresher}\r\n");
        let (leg, _events, _) = up(&us, &script, &timer).await;
        leg.set_connected_identity(vec![(HeaderName::PAssertedIdentity, "<sip:1@h>".to_owned())]);
        let (update, _) = script.request("UPDATE").await;
        // This response omits the session timer.
        answer(&us, &script, &update, 200).await;
        let last = script.text("OPTIONS", 99, "last", "", END);
        script.send(last, us.address).await;
        script.response("OPTIONS", 200).await;
        let session = leg.dialog().unwrap().session;
        assert_eq!(session.map(|session| session.we_refresh), expected);
    }
}

#[tokio::test]
async fn name_is_told_after_the_answer_to_an_offer() {
    let (us, script) = (side(), Script::new().await);
    let (leg, mut events, ok) = up(&us, &script, "Allow: UPDATE\r\n").await;
    let tag = ok.headers.to_tag().unwrap();
    let offer = script.text("UPDATE", 2, "c", tag, &described("", 3));
    script.send(offer, us.address).await;
    let offer = Some(sdp(3));
    assert_eq!(events.next().await, LegEvent::Reinvited { sdp: offer });
    leg.set_connected_identity(vec![(HeaderName::PAssertedIdentity, "<sip:1@h>".to_owned())]);
    leg.accept_reinvite(Some(sdp(4))).unwrap();
    assert_eq!(script.response("UPDATE", 200).await.sdp(), Some(sdp(4)));
    let (update, _) = script.request("UPDATE").await;
    let name = update.headers.get(&HeaderName::PAssertedIdentity);
    assert_eq!(name, Some("<sip:1@h>"));
}

#[tokio::test]
async fn timer_that_only_a_proxy_wants_is_ours_to_refresh() {
    let (us, script) = (side(), Script::new().await);
    let (leg, _events, ok) = up(&us, &script, "Session-Expires: 600\r\n").await;
    let agreed = ok.headers.get(&HeaderName::SessionExpires);
    assert_eq!(agreed, Some("600;refresher=uas"));
    assert_eq!(ok.headers.get(&HeaderName::Require), None);
    assert!(leg.dialog().unwrap().session.unwrap().we_refresh);
}

#[tokio::test]
async fn peer_is_told_with_whom_it_is_connected() {
    let name = HeaderName::PAssertedIdentity;
    let identity = |text: &str| vec![(HeaderName::PAssertedIdentity, text.to_owned())];
    for allows in [true, false] {
        let (us, script) = (side(), Script::new().await);
        let lines = if allows { "Allow: UPDATE\r\n" } else { "" };
        let invite = script.text("INVITE", 1, "a", "", &described(lines, 1));
        script.send(invite, us.address).await;
        let (leg, mut events) = us.incoming().await;
        leg.set_connected_identity(identity("\"陈\" <sip:1002@h>"));
        leg.ring(180, None).unwrap();
        leg.answer(sdp(2)).unwrap();
        for status in [180, 200] {
            let response = script.response("INVITE", status).await;
            assert_eq!(response.headers.get(&name), Some("\"陈\" <sip:1002@h>"));
            if status == 200 {
                // The update waits for the ACK, since the INVITE is in progress until then.
                leg.set_connected_identity(identity("<sip:1003@h>"));
                let tag = response.headers.to_tag().unwrap();
                script.send(script.text("ACK", 1, "b", tag, END), us.address).await;
            }
        }
        assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
        if allows {
            let (update, _) = script.request("UPDATE").await;
            assert_eq!(update.headers.get(&name), Some("<sip:1003@h>"));
            assert!(update.body.is_empty());
            // The call continues even if the phone rejects the UPDATE.
            answer(&us, &script, &update, 481).await;
        }
        leg.send_info("text/plain", "x").unwrap();
        script.request("INFO").await;
    }
}
