//! Tests for which response carries the SDP answer to our offer, and how long our 200 waits for its ACK.

use std::time::{Duration, Instant};

use crate::common::{SDP, ScriptedPeer, events, sdp, spec, test_ua};
use strowger_sip::leg::LegEvent;
use strowger_sip::message::{HeaderName, response_to};
use strowger_sip::transport::Flow;

/// Sends responses of `(status, tag, SDP version)` and returns the SDP taken as the answer.
async fn negotiated_answer(responses: &[(u16, &str, Option<u32>)]) -> Option<String> {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let (leg, mut events) = ua.call(peer.address(), Some(SDP.to_owned()));
    let (invite, _) = peer.request("INVITE").await;
    for (status, tag, version) in responses {
        let contact = format!("<sip:{tag}@{}>", peer.address());
        let mut response = response_to(&invite, *status, "", Some(tag));
        response.headers.push(HeaderName::Contact, contact);
        if let Some(version) = version {
            response = response.with_body("application/sdp", sdp(*version));
        }
        peer.send(response.to_bytes(), ua.address).await;
    }
    let answer = loop {
        if let LegEvent::Answered { sdp, .. } = events.next().await {
            break sdp;
        }
    };
    leg.ack(None).unwrap();
    peer.request("ACK").await;
    assert_eq!(leg.dialog().unwrap().remote_sdp, answer, "the answer is in the checkpoint");
    answer
}

#[tokio::test]
async fn early_sdp_is_used_when_the_200_has_none() {
    for (responses, expected) in [
        (&[(183, "one", Some(2)), (200, "one", None)][..], Some(2)),
        (&[(180, "one", Some(2)), (200, "one", None)], Some(2)),
        // The 200 repeats or changes the SDP: it wins.
        (&[(183, "one", Some(2)), (200, "one", Some(2))], Some(2)),
        (&[(183, "one", Some(2)), (200, "one", Some(3))], Some(3)),
        // Several provisional responses: the last one wins.
        (&[(183, "one", Some(2)), (183, "one", Some(3)), (180, "one", None), (200, "one", None)], Some(3)),
        // Two forks: the one that answers wins.
        (&[(183, "one", Some(2)), (183, "two", Some(3)), (200, "one", None)], Some(2)),
        (&[(183, "one", Some(2)), (200, "two", None)], None),
        (&[(200, "one", None)], None),
    ] {
        let answer = negotiated_answer(responses).await;
        assert_eq!(answer, expected.map(sdp), "{responses:?}");
    }
}

#[tokio::test]
async fn rejected_offer_is_retried_with_fallback_sdps() {
    for last in [200, 488] {
        let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
        let flow = Flow::udp(ua.address, peer.address());
        let mut invite = spec(flow, Some(sdp(1)));
        invite.fallback_sdps = vec![sdp(2), sdp(3)];
        let (sink, mut leg_events) = events();
        let leg = ua.endpoint.invite(invite, sink).unwrap();
        for (version, status) in [(1, 488), (2, 606), (3, last)] {
            let (request, from) = loop {
                // Skip retransmissions of the previous INVITE.
                let (request, from) = peer.request("INVITE").await;
                if request.body == sdp(version).into_bytes() {
                    break (request, from);
                }
            };
            let contact = format!("<sip:one@{}>", peer.address());
            let response = response_to(&request, status, "", Some("one"));
            let response = response.with_header(HeaderName::Contact, contact);
            peer.send(response.to_bytes(), from).await;
        }
        let outcome = leg_events.next().await;
        if last == 200 {
            assert!(matches!(outcome, LegEvent::Answered { .. }), "{outcome:?}");
            assert_eq!(leg.dialog().unwrap().local_sdp, Some(sdp(3)));
        } else {
            assert!(matches!(outcome, LegEvent::Failed { status: 488, .. }));
        }
    }
}

#[tokio::test]
async fn short_ack_timeout_expires_early() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let invite = peer.with_sdp("INVITE", 1, "a", "");
    peer.send(invite, ua.address).await;
    let (leg, mut events) = ua.incoming().await;
    leg.shorten_ack_timeout();
    let start = Instant::now();
    leg.answer(sdp(2)).unwrap();
    assert_eq!(events.next().await, LegEvent::AckTimeout);
    // Test timers are scaled down by 25.
    let waited = start.elapsed();
    assert!(waited >= Duration::from_millis(200), "{waited:?}");
    assert!(waited < Duration::from_millis(1_280), "{waited:?}");
}
