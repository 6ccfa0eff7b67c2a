//! A scripted caller whose INVITE is handled by more than one node.

use std::time::Duration;

use crate::common::{END, Script, events, next_token, sdp, side, side_with};
use strowger_sip::endpoint::RestoredInvite;
use strowger_sip::leg::{LegEndedBy, LegEvent};
use strowger_sip::message::{Message, Method};
use strowger_sip::transport::Flow;

#[tokio::test]
async fn requests_of_a_caller_in_takeover_are_ignored() {
    let (us, script) = (side(), Script::new().await);
    let call_id = format!("script-{}", script.address().port());
    crate::common::AWAITED.lock().unwrap().push(call_id.clone());
    let invite = script.with_sdp("INVITE", 5, "a", "");
    let cancel = script.text("CANCEL", 5, "a", "", END);
    script.send(&invite, us.address).await;
    script.send(&cancel, us.address).await;
    // The answer to this OPTIONS shows that both were received.
    script.send(script.text("OPTIONS", 1, "b", "", END), us.address).await;
    let (first, _) = script.next().await;
    let Message::Response(first) = first else {
        panic!("expected a response");
    };
    assert_eq!(first.headers.cseq().unwrap().method, Method::Options);
    crate::common::AWAITED.lock().unwrap().retain(|one| *one != call_id);
    let (sink, mut events) = events();
    let flow = Flow::udp(us.address, script.address());
    let token = next_token();
    let leg = us
        .endpoint
        .restore_invite(RestoredInvite::parse(invite.as_bytes(), flow).expect("valid INVITE"), (token, 2), sink)
        .unwrap();
    script.send(&invite, us.address).await;
    script.send(&cancel, us.address).await;
    script.response("CANCEL", 200).await;
    script.response("INVITE", 487).await;
    assert_eq!(events.next().await, LegEvent::Cancelled);
    drop(leg);
    assert!(us.seen.lock().await.try_recv().is_err(), "no new call");
}

#[tokio::test]
async fn ack_for_another_nodes_refusal_ends_the_call_here() {
    // The ACK comes before the INVITE has a leg, or while that leg rings.
    for early in [true, false] {
        let (us, script) = (side(), Script::new().await);
        let invite = script.with_sdp("INVITE", 1, "a", "");
        let ack = script.text("ACK", 1, "a", "of-another-node", END);
        script.send(&invite, us.address).await;
        let incoming = us.invite().await;
        if early {
            script.send(&ack, us.address).await;
            // The answer to this OPTIONS shows that the ACK was received.
            let options = script.text("OPTIONS", 1, "b", "", END);
            script.send(options, us.address).await;
            script.response("OPTIONS", 200).await;
        }
        let (sink, mut events) = events();
        let leg = incoming.accept(next_token(), sink).unwrap();
        if !early {
            leg.ring(180, None).unwrap();
            script.response("INVITE", 180).await;
            script.send(&ack, us.address).await;
        }
        script.response("INVITE", 487).await;
        assert_eq!(events.next().await, LegEvent::Cancelled);
    }
}

#[tokio::test]
async fn ack_for_the_old_owners_answer_does_not_end_the_call() {
    let (us, script) = (side(), Script::new().await);
    let invite = script.with_sdp("INVITE", 1, "a", "");
    let flow = Flow::udp(us.address, script.address());
    let token = next_token();
    let tag = us.endpoint.token_key().tag(token);
    let (sink, mut events) = events();
    let leg = us
        .endpoint
        .restore_invite(RestoredInvite::parse(invite.as_bytes(), flow).expect("valid INVITE"), (token, 2), sink)
        .unwrap();
    // Some phones acknowledge a 2xx with the branch of the INVITE.
    script.send(script.text("ACK", 1, "a", &tag, END), us.address).await;
    script.send(script.text("OPTIONS", 1, "b", "", END), us.address).await;
    script.response("OPTIONS", 200).await;
    leg.answer(sdp(2)).unwrap();
    script.response("INVITE", 200).await;
    assert_eq!(events.try_next(), None);
}

#[tokio::test]
async fn bye_is_answered_after_commit_or_a_long_wait() {
    // A node without a lease may be about to lose its calls, so it defers the 200 too.
    for (is_known, is_quiet) in [(true, false), (true, true), (false, false)] {
        let us = side_with(false, |config| {
            config.byes_wait = true;
            // Test timers are halved.
            config.intervals.t1 = Duration::from_millis(250);
        });
        let script = Script::new().await;
        let invite = script.with_sdp("INVITE", 1, "a", "");
        script.send(&invite, us.address).await;
        let (leg, mut events) = us.incoming().await;
        leg.answer(sdp(2)).unwrap();
        let answer = script.response("INVITE", 200).await;
        let tag = answer.headers.to_tag().unwrap();
        let ack = script.text("ACK", 1, "b", tag, END);
        script.send(ack, us.address).await;
        assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
        let bye = script.text("BYE", 2, "c", tag, END);
        us.endpoint.set_quiet(is_quiet);
        script.send(&bye, us.address).await;
        let ended = LegEvent::Ended { by: LegEndedBy::Peer, q850: None };
        assert_eq!(events.next().await, ended);
        us.endpoint.set_quiet(false);
        script.send(&bye, us.address).await;
        let options = script.text("OPTIONS", 1, "d", "", END);
        script.send(options, us.address).await;
        let (first, _) = script.next().await;
        let Message::Response(first) = first else {
            panic!("expected a response");
        };
        assert_eq!(first.headers.cseq().unwrap().method, Method::Options);
        if is_known {
            leg.confirm_end();
        }
        script.response("BYE", 200).await;
        // A retransmitted BYE gets the same response immediately.
        script.send(&bye, us.address).await;
        script.response("BYE", 200).await;
        assert_eq!(events.try_next(), None);
    }
}
