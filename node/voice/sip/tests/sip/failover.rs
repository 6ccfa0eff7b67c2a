//! Failover tests in which a scripted caller's INVITE is handled by more than one node.

use std::time::Duration;

use crate::common::{EMPTY_BODY, ScriptedPeer, events, next_token, sdp, test_ua, test_ua_with};
use strowger_sip::endpoint::RestoredInvite;
use strowger_sip::leg::{LegEndedBy, LegEvent};
use strowger_sip::message::{Message, Method};
use strowger_sip::transport::Flow;

#[tokio::test]
async fn invite_and_cancel_are_ignored_during_failover() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let call_id = format!("script-{}", peer.address().port());
    crate::common::FAILOVER_PENDING.lock().unwrap().push(call_id.clone());
    let invite = peer.with_sdp("INVITE", 5, "a", "");
    let cancel = peer.request_text("CANCEL", 5, "a", "", EMPTY_BODY);
    peer.send(&invite, ua.address).await;
    peer.send(&cancel, ua.address).await;
    // The answer to this OPTIONS shows that both were received.
    peer.send(peer.request_text("OPTIONS", 1, "b", "", EMPTY_BODY), ua.address).await;
    let (first, _) = peer.next().await;
    let Message::Response(first) = first else {
        panic!("expected a response");
    };
    assert_eq!(first.headers.cseq().unwrap().method, Method::Options);
    crate::common::FAILOVER_PENDING.lock().unwrap().retain(|pending| *pending != call_id);
    let (sink, mut events) = events();
    let flow = Flow::udp(ua.address, peer.address());
    let token = next_token();
    let leg = ua
        .endpoint
        .restore_invite(RestoredInvite::parse(invite.as_bytes(), flow).expect("valid INVITE"), (token, 2), sink)
        .unwrap();
    peer.send(&invite, ua.address).await;
    peer.send(&cancel, ua.address).await;
    peer.response("CANCEL", 200).await;
    peer.response("INVITE", 487).await;
    assert_eq!(events.next().await, LegEvent::Cancelled);
    drop(leg);
    assert!(ua.handler_events.lock().await.try_recv().is_err(), "no new call");
}

#[tokio::test]
async fn ack_for_another_nodes_rejection_cancels_the_call() {
    // The ACK comes before the INVITE has a leg, or while that leg rings.
    for early in [true, false] {
        let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
        let invite = peer.with_sdp("INVITE", 1, "a", "");
        let ack = peer.request_text("ACK", 1, "a", "of-another-node", EMPTY_BODY);
        peer.send(&invite, ua.address).await;
        let incoming = ua.invite().await;
        if early {
            peer.send(&ack, ua.address).await;
            // The answer to this OPTIONS shows that the ACK was received.
            let options = peer.request_text("OPTIONS", 1, "b", "", EMPTY_BODY);
            peer.send(options, ua.address).await;
            peer.response("OPTIONS", 200).await;
        }
        let (sink, mut events) = events();
        let leg = incoming.accept(next_token(), sink).unwrap();
        if !early {
            leg.ring(180, None).unwrap();
            peer.response("INVITE", 180).await;
            peer.send(&ack, ua.address).await;
        }
        peer.response("INVITE", 487).await;
        assert_eq!(events.next().await, LegEvent::Cancelled);
    }
}

#[tokio::test]
async fn ack_for_the_old_owners_answer_does_not_end_the_call() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let invite = peer.with_sdp("INVITE", 1, "a", "");
    let flow = Flow::udp(ua.address, peer.address());
    let token = next_token();
    let tag = ua.endpoint.token_key().tag(token);
    let (sink, mut events) = events();
    let leg = ua
        .endpoint
        .restore_invite(RestoredInvite::parse(invite.as_bytes(), flow).expect("valid INVITE"), (token, 2), sink)
        .unwrap();
    // Some phones acknowledge a 2xx with the branch of the INVITE.
    peer.send(peer.request_text("ACK", 1, "a", &tag, EMPTY_BODY), ua.address).await;
    peer.send(peer.request_text("OPTIONS", 1, "b", "", EMPTY_BODY), ua.address).await;
    peer.response("OPTIONS", 200).await;
    leg.answer(sdp(2)).unwrap();
    peer.response("INVITE", 200).await;
    assert_eq!(events.try_next(), None);
}

#[tokio::test]
async fn bye_is_answered_after_commit_or_timeout() {
    // A node without a lease may be about to lose its calls, so it defers the 200 too.
    for (is_committed, is_fenced) in [(true, false), (true, true), (false, false)] {
        let ua = test_ua_with(false, |config| {
            config.defer_bye_response = true;
            // Test timers are halved.
            config.intervals.t1 = Duration::from_millis(250);
        });
        let peer = ScriptedPeer::new().await;
        let invite = peer.with_sdp("INVITE", 1, "a", "");
        peer.send(&invite, ua.address).await;
        let (leg, mut events) = ua.incoming().await;
        leg.answer(sdp(2)).unwrap();
        let answer = peer.response("INVITE", 200).await;
        let tag = answer.headers.to_tag().unwrap();
        let ack = peer.request_text("ACK", 1, "b", tag, EMPTY_BODY);
        peer.send(ack, ua.address).await;
        assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
        let bye = peer.request_text("BYE", 2, "c", tag, EMPTY_BODY);
        ua.endpoint.set_fenced(is_fenced);
        peer.send(&bye, ua.address).await;
        let ended = LegEvent::Ended { by: LegEndedBy::Peer, q850: None };
        assert_eq!(events.next().await, ended);
        ua.endpoint.set_fenced(false);
        peer.send(&bye, ua.address).await;
        let options = peer.request_text("OPTIONS", 1, "d", "", EMPTY_BODY);
        peer.send(options, ua.address).await;
        let (first, _) = peer.next().await;
        let Message::Response(first) = first else {
            panic!("expected a response");
        };
        assert_eq!(first.headers.cseq().unwrap().method, Method::Options);
        if is_committed {
            leg.confirm_end();
        }
        peer.response("BYE", 200).await;
        // A retransmitted BYE gets the same response immediately.
        peer.send(&bye, ua.address).await;
        peer.response("BYE", 200).await;
        assert_eq!(events.try_next(), None);
    }
}
