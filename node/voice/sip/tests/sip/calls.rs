//! Calls between two endpoints over loopback, covering every leg code path.

use crate::common::{
    Events, HandlerEvent, SDP, TestUa, events, fail_over, next_token, sdp, spec, test_ua, test_ua_with,
};
use strowger_sip::leg::{Leg, LegEndedBy, LegError, LegEvent};
use strowger_sip::message::{HeaderName, Method, NameAddr, Uri, new_request};
use strowger_sip::transport::Flow;

fn ended(by: LegEndedBy, q850: Option<u16>) -> LegEvent {
    LegEvent::Ended { by, q850 }
}

/// Establishes a call; returns the caller, its events, the callee and its events.
async fn establish_call(a: &TestUa, b: &TestUa) -> (Leg, Events, Leg, Events) {
    let (caller, mut caller_events) = a.call(b.address, Some(sdp(1)));
    let (callee, mut callee_events) = b.incoming().await;
    callee.answer(sdp(2)).unwrap();
    assert!(matches!(caller_events.next().await, LegEvent::Answered { .. }));
    caller.ack(None).unwrap();
    assert_eq!(callee_events.next().await, LegEvent::Acked { sdp: None });
    (caller, caller_events, callee, callee_events)
}

#[tokio::test]
async fn ring_answer_ack_and_bye_from_either_side() {
    let (a, b) = (test_ua(), test_ua());
    for caller_ends in [true, false] {
        let (caller, mut caller_events) = a.call(b.address, Some(SDP.to_owned()));
        let invite = b.invite().await;
        assert_eq!(invite.sdp().as_deref(), Some(SDP));
        invite.trying();
        let (sink, mut callee_events) = events();
        let callee = invite.accept(next_token(), sink).unwrap();
        callee.ring(180, None).unwrap();
        assert_eq!(caller_events.next().await, LegEvent::Ringing);
        callee.ring(183, Some(sdp(2))).unwrap();
        let early = LegEvent::Progress { status: 183, sdp: Some(sdp(2)) };
        assert_eq!(caller_events.next().await, early);
        callee.answer(sdp(2)).unwrap();
        match caller_events.next().await {
            LegEvent::Answered { sdp: answer, contact, .. } => {
                assert_eq!(answer, Some(sdp(2)));
                assert_eq!(contact.socket_address(), Some(b.address));
            }
            other => panic!("{other:?}"),
        }
        caller.ack(None).unwrap();
        assert_eq!(callee_events.next().await, LegEvent::Acked { sdp: None });
        let hanging_up = if caller_ends { &caller } else { &callee };
        hanging_up.bye(Some(16)).unwrap();
        let (first, second) = if caller_ends {
            (&mut callee_events, &mut caller_events)
        } else {
            (&mut caller_events, &mut callee_events)
        };
        assert_eq!(first.next().await, ended(LegEndedBy::Peer, Some(16)));
        assert_eq!(second.next().await, ended(LegEndedBy::Us, Some(16)));
    }
}

#[tokio::test]
async fn rejections_reach_the_caller() {
    let (a, b) = (test_ua(), test_ua());
    for status in [404, 480, 486, 503, 603] {
        let (_caller, mut caller_events) = a.call(b.address, Some(SDP.to_owned()));
        let (callee, mut callee_events) = b.incoming().await;
        let headers = [(HeaderName::RetryAfter, "7".to_owned()), (HeaderName::Reason, "Q.850;cause=17".to_owned())];
        callee.reject(status, "Because", &headers).unwrap();
        assert_eq!(callee_events.next().await, ended(LegEndedBy::Us, None));
        let expected =
            LegEvent::Failed { status, reason: "Because".to_owned(), retry_after_s: Some(7), q850: Some(17) };
        assert_eq!(caller_events.next().await, expected);
    }
}

#[tokio::test]
async fn cancel_before_and_after_a_provisional_response() {
    let (a, b) = (test_ua(), test_ua());
    for rings in [true, false] {
        let (caller, mut caller_events) = a.call(b.address, Some(SDP.to_owned()));
        if !rings {
            caller.cancel().unwrap();
        }
        let (callee, mut callee_events) = b.incoming().await;
        callee.ring(180, None).unwrap();
        if rings {
            assert_eq!(caller_events.next().await, LegEvent::Ringing);
            caller.cancel().unwrap();
        }
        assert_eq!(callee_events.next().await, LegEvent::Cancelled);
        assert!(matches!(caller_events.next().await, LegEvent::Failed { status: 487, .. }));
        assert_eq!(callee.answer(sdp(2)), Err(LegError::WrongState));
    }
}

#[tokio::test]
async fn early_cancel_is_reported_to_the_leg() {
    let (a, b) = (test_ua(), test_ua());
    let (caller, mut caller_events) = a.call(b.address, Some(SDP.to_owned()));
    let invite = b.invite().await;
    invite.trying();
    // 100 is not reported as an event, but the CANCEL waits for it.
    assert!(!invite.is_cancelled());
    caller.cancel().unwrap();
    while !invite.is_cancelled() {
        tokio::task::yield_now().await;
    }
    let (sink, mut callee_events) = events();
    invite.accept(next_token(), sink).unwrap();
    assert_eq!(callee_events.next().await, LegEvent::Cancelled);
    assert!(matches!(caller_events.next().await, LegEvent::Failed { status: 487, .. }));
}

#[tokio::test]
async fn forwarded_invite_is_marked_as_injected() {
    let (a, old, new) = (test_ua(), test_ua(), test_ua());
    let (_caller, _caller_events) = a.call(old.address, Some(SDP.to_owned()));
    let invite = old.invite().await;
    assert!(!invite.is_injected());
    let (raw, flow) = (invite.raw(), invite.flow());
    invite.discard();
    new.endpoint.inject(&raw, flow);
    assert!(new.invite().await.is_injected());
}

#[tokio::test]
async fn unanswered_invite_times_out() {
    let (a, silent_peer) = (test_ua(), crate::common::ScriptedPeer::new().await);
    let (_caller, mut caller_events) = a.call(silent_peer.address(), Some(SDP.to_owned()));
    assert_eq!(caller_events.next().await, LegEvent::Timeout);
}

#[tokio::test]
async fn delayed_offer_is_sent_in_the_200() {
    let (a, b) = (test_ua(), test_ua());
    let (caller, mut caller_events) = a.call(b.address, None);
    let invite = b.invite().await;
    assert_eq!(invite.sdp(), None);
    let (sink, mut callee_events) = events();
    let callee = invite.accept(next_token(), sink).unwrap();
    callee.answer(sdp(1)).unwrap();
    let LegEvent::Answered { sdp: offer, .. } = caller_events.next().await else {
        panic!("expected Answered");
    };
    assert_eq!(offer, Some(sdp(1)));
    caller.ack(Some(sdp(2))).unwrap();
    assert_eq!(callee_events.next().await, LegEvent::Acked { sdp: Some(sdp(2)) });
    assert_eq!(callee.dialog().unwrap().remote_sdp, Some(sdp(2)));
}

#[tokio::test]
async fn reinvite_accept_reject_and_transparent_refresh() {
    let (a, b) = (test_ua(), test_ua());
    let (caller, mut caller_events, callee, mut callee_events) = establish_call(&a, &b).await;
    caller.reinvite(Some(sdp(3))).unwrap();
    assert_eq!(caller.reinvite(Some(sdp(3))), Err(LegError::Busy));
    assert_eq!(callee_events.next().await, LegEvent::Reinvited { sdp: Some(sdp(3)) });
    callee.accept_reinvite(Some(sdp(4))).unwrap();
    assert_eq!(caller_events.next().await, LegEvent::ReinviteAnswered { sdp: Some(sdp(4)) });
    assert_eq!(callee_events.next().await, LegEvent::Acked { sdp: None });
    // An offer that repeats the last one changes nothing, and is answered without the owner.
    caller.reinvite(Some(sdp(3))).unwrap();
    assert_eq!(caller_events.next().await, LegEvent::ReinviteAnswered { sdp: Some(sdp(4)) });
    assert_eq!(callee_events.next().await, LegEvent::Acked { sdp: None });
    callee.reinvite(Some(sdp(9))).unwrap();
    assert_eq!(caller_events.next().await, LegEvent::Reinvited { sdp: Some(sdp(9)) });
    caller.reject_reinvite(488).unwrap();
    assert_eq!(callee_events.next().await, LegEvent::ReinviteFailed { status: 488 });
    assert_eq!(callee.dialog().unwrap().local_sdp, Some(sdp(4)));
    caller.bye(None).unwrap();
    assert_eq!(callee_events.next().await, ended(LegEndedBy::Peer, None));
}

#[tokio::test]
async fn glare_is_resolved_and_both_reinvites_get_through() {
    let (a, b) = (test_ua(), test_ua());
    let (caller, mut caller_events, callee, mut callee_events) = establish_call(&a, &b).await;
    // Both are sent before either side reads, so there is always glare.
    caller.reinvite(Some(sdp(3))).unwrap();
    callee.reinvite(Some(sdp(13))).unwrap();
    // The callee retries first. The caller's offer is then stale, and it sends a new one.
    let (mut answered, mut offered) = (0, 0);
    while answered < 2 || offered < 2 {
        tokio::select! {
            event = caller_events.next() => match event {
                LegEvent::Reinvited { .. } => {
                    offered += 1;
                    caller.accept_reinvite(Some(sdp(5))).unwrap();
                }
                LegEvent::ReinviteAnswered { .. } => answered += 1,
                LegEvent::ReinviteFailed { status: 491 } => {
                    caller.reinvite(Some(sdp(6))).unwrap();
                }
                LegEvent::Acked { .. } => {}
                other => panic!("caller: {other:?}"),
            },
            event = callee_events.next() => match event {
                LegEvent::Reinvited { .. } => {
                    offered += 1;
                    callee.accept_reinvite(Some(sdp(15))).unwrap();
                }
                LegEvent::ReinviteAnswered { .. } => answered += 1,
                LegEvent::Acked { .. } => {}
                other => panic!("callee: {other:?}"),
            },
        }
    }
}

#[tokio::test]
async fn info_and_options_inside_the_dialog() {
    let (a, b) = (test_ua(), test_ua());
    let (caller, mut caller_events, _callee, mut callee_events) = establish_call(&a, &b).await;
    caller.send_info("application/dtmf-relay", "Signal=5\r\n").unwrap();
    let info = LegEvent::Info { content_type: "application/dtmf-relay".to_owned(), body: "Signal=5\r\n".into() };
    assert_eq!(callee_events.next().await, info);
    assert_eq!(caller_events.next().await, LegEvent::Replied { status: 200 });
    caller.send_options().unwrap();
    assert_eq!(caller_events.next().await, LegEvent::Replied { status: 200 });
}

#[tokio::test]
async fn basic_call_over_tcp() {
    let (a, b) = (test_ua(), test_ua());
    let (sink, mut caller_events) = events();
    let flow = Flow::tcp(a.tcp, b.tcp);
    let caller = a.endpoint.invite(spec(flow, Some(SDP.to_owned())), sink).unwrap();
    let (callee, mut callee_events) = b.incoming().await;
    callee.ring(180, None).unwrap();
    callee.answer(sdp(2)).unwrap();
    assert_eq!(caller_events.next().await, LegEvent::Ringing);
    assert!(matches!(caller_events.next().await, LegEvent::Answered { .. }));
    caller.ack(None).unwrap();
    assert_eq!(callee_events.next().await, LegEvent::Acked { sdp: None });
    callee.bye(Some(16)).unwrap();
    assert_eq!(caller_events.next().await, ended(LegEndedBy::Peer, Some(16)));
    assert_eq!(callee_events.next().await, ended(LegEndedBy::Us, Some(16)));
}

#[tokio::test]
async fn refused_tcp_connection_fails_the_call_immediately() {
    let a = test_ua();
    // A port that was free a moment ago: connections to it are refused.
    let closed = std::net::TcpListener::bind((crate::common::LOOPBACK, 0)).unwrap();
    let closed_port = closed.local_addr().unwrap();
    drop(closed);
    let (sink, mut caller_events) = events();
    let flow = Flow::tcp(a.tcp, closed_port);
    let _caller = a.endpoint.invite(spec(flow, Some(SDP.to_owned())), sink).unwrap();
    assert!(matches!(caller_events.next().await, LegEvent::Failed { status: 503, .. }));
}

#[tokio::test]
async fn imported_leg_continues_the_dialog() {
    let (a, b) = (test_ua(), test_ua());
    let (caller, _caller_events, _callee, mut callee_events) = establish_call(&a, &b).await;
    let dialog = caller.dialog().unwrap();
    // The old owner crashes; a new one takes over its address and the dialog.
    a.endpoint.shutdown().await;
    let new = test_ua_with(false, |_| {});
    new.endpoint.unbind(crate::common::LOOPBACK).await;
    new.endpoint.bind(crate::common::LOOPBACK, a.address.port(), None).unwrap();
    let (sink, mut new_events) = events();
    let before = dialog.local_cseq;
    let leg = new.endpoint.import(dialog, 2, sink).unwrap();
    leg.send_info("text/plain", "hello").unwrap();
    assert!(matches!(callee_events.next().await, LegEvent::Info { .. }));
    assert_eq!(new_events.next().await, LegEvent::Replied { status: 200 });
    assert!(leg.dialog().unwrap().local_cseq > before + 100);
    leg.bye(None).unwrap();
    assert_eq!(callee_events.next().await, ended(LegEndedBy::Peer, None));
    assert_eq!(new_events.next().await, ended(LegEndedBy::Us, None));
}

#[tokio::test]
async fn new_owner_acks_the_2xx_after_failover() {
    let (a, b) = (test_ua(), test_ua());
    let (caller, mut caller_events) = a.call(b.address, Some(SDP.to_owned()));
    let (callee, mut callee_events) = b.incoming().await;
    callee.answer(sdp(2)).unwrap();
    assert!(matches!(caller_events.next().await, LegEvent::Answered { .. }));
    let dialog = caller.dialog().unwrap();
    a.endpoint.shutdown().await;
    let new = test_ua();
    new.endpoint.unbind(crate::common::LOOPBACK).await;
    new.endpoint.bind(crate::common::LOOPBACK, a.address.port(), None).unwrap();
    let (sink, _new_events) = events();
    let leg = new.endpoint.import(dialog, 2, sink).unwrap();
    leg.ack(None).unwrap();
    assert_eq!(callee_events.next().await, LegEvent::Acked { sdp: None });
}

async fn next_orphan_ended(ua: &TestUa) -> strowger_sip::token::LegToken {
    loop {
        if let HandlerEvent::OrphanEnded(token) = ua.next_event().await {
            return token;
        }
    }
}

#[tokio::test]
async fn callee_of_orphaned_dialog_gets_bye() {
    for acked in [true, false] {
        let (a, b) = (test_ua(), test_ua());
        let (caller, mut caller_events) = a.call(b.address, Some(sdp(1)));
        let (callee, mut callee_events) = b.incoming().await;
        callee.answer(sdp(2)).unwrap();
        assert!(matches!(caller_events.next().await, LegEvent::Answered { .. }));
        // The dialog is checkpointed before the ACK, which may never be sent.
        let dialog = caller.dialog().unwrap();
        if acked {
            caller.ack(None).unwrap();
            assert_eq!(callee_events.next().await, LegEvent::Acked { sdp: None });
        }
        let new = fail_over(&a).await;
        assert_eq!(new.endpoint.end_dialog(dialog.clone(), 2, 41, None).await, Ok(200));
        if !acked {
            assert_eq!(callee_events.next().await, LegEvent::Acked { sdp: None });
        }
        assert_eq!(callee_events.next().await, ended(LegEndedBy::Peer, Some(41)));
        // Sending the BYE again, as after a second failover, also gets a response.
        assert!(new.endpoint.end_dialog(dialog, 2, 41, None).await.is_ok());
    }
}

#[tokio::test]
async fn caller_of_orphaned_dialog_gets_bye() {
    let (a, b) = (test_ua(), test_ua());
    let (_caller, mut caller_events, callee, _callee_events) = establish_call(&a, &b).await;
    let dialog = callee.dialog().unwrap();
    let new = fail_over(&b).await;
    assert_eq!(new.endpoint.end_dialog(dialog, 2, 41, None).await, Ok(200));
    assert_eq!(caller_events.next().await, ended(LegEndedBy::Peer, Some(41)));
}

#[tokio::test]
async fn orphaned_invite_is_cancelled() {
    let (a, b) = (test_ua(), test_ua());
    let (caller, mut caller_events) = a.call(b.address, Some(sdp(1)));
    let (callee, mut callee_events) = b.incoming().await;
    callee.ring(180, None).unwrap();
    assert_eq!(caller_events.next().await, LegEvent::Ringing);
    let new = fail_over(&a).await;
    let flow = Flow::udp(a.address, b.address);
    let sent = spec(flow, None);
    new.endpoint.cancel_orphaned(&strowger_sip::endpoint::OrphanedInvite {
        token: caller.token(),
        target: sent.target,
        route: Vec::new(),
        sent_by: flow.local,
        flow,
        alternates: Vec::new(),
        from: sent.from,
        to: sent.to,
        q850: 26,
        attempts_max: 1,
    });
    assert_eq!(callee_events.next().await, LegEvent::Cancelled);
    assert_eq!(next_orphan_ended(&new).await, caller.token());
}

#[tokio::test]
async fn answer_to_orphaned_invite_gets_ack_and_bye() {
    let (a, b) = (test_ua(), test_ua());
    let (caller, mut caller_events) = a.call(b.address, Some(sdp(1)));
    let (callee, mut callee_events) = b.incoming().await;
    callee.ring(180, None).unwrap();
    assert_eq!(caller_events.next().await, LegEvent::Ringing);
    let new = fail_over(&a).await;
    callee.answer(sdp(2)).unwrap();
    assert_eq!(callee_events.next().await, LegEvent::Acked { sdp: None });
    assert_eq!(callee_events.next().await, ended(LegEndedBy::Peer, Some(41)));
    assert_eq!(next_orphan_ended(&new).await, caller.token());
}

#[tokio::test]
async fn messages_are_relayed_to_the_owning_node() {
    let (front, phone) = (test_ua_with(true, |_| {}), test_ua());
    let owner = test_ua_with(false, |_| {});
    // The owner's leg sends from the front node's address, which the owner has not bound.
    let (sink, mut owner_events) = events();
    let flow = Flow::udp(front.address, phone.address);
    let leg = owner.endpoint.invite(spec(flow, Some(SDP.to_owned())), sink).unwrap();
    let token = leg.token();
    let relay = async {
        loop {
            tokio::select! {
                event = owner.next_event() => if let HandlerEvent::SendVia(flow, bytes) = event {
                    assert!(front.endpoint.send_raw(&flow, &bytes));
                },
                event = front.next_event() => if let HandlerEvent::Unrouted(to, raw, flow) = event {
                    assert_eq!(to, token);
                    owner.endpoint.inject(&raw, flow);
                },
            }
        }
    };
    let call = async {
        let (callee, mut callee_events) = phone.incoming().await;
        callee.answer(sdp(2)).unwrap();
        assert!(matches!(owner_events.next().await, LegEvent::Answered { .. }));
        leg.ack(None).unwrap();
        assert_eq!(callee_events.next().await, LegEvent::Acked { sdp: None });
        callee.bye(None).unwrap();
        assert_eq!(owner_events.next().await, ended(LegEndedBy::Peer, None));
        assert_eq!(callee_events.next().await, ended(LegEndedBy::Us, None));
    };
    tokio::select! {
        () = relay => {}
        () = call => {}
    }
}

#[tokio::test]
async fn held_messages_are_flushed_only_in_the_same_lease_generation() {
    let (a, b) = (test_ua(), test_ua());
    let (caller, _caller_events, _callee, _callee_events) = establish_call(&a, &b).await;
    let sent = || a.endpoint.stats().sent_total();
    let (before, now) = (sent(), std::time::Instant::now());
    let later = now + std::time::Duration::from_secs(600);
    a.endpoint.set_send_lease(now, 1);
    caller.send_info("text/plain", "held").unwrap();
    assert_eq!(sent(), before);
    a.endpoint.set_send_lease(later, 1);
    assert_eq!(sent(), before + 1);
    a.endpoint.set_send_lease(now, 1);
    caller.bye(None).unwrap();
    a.endpoint.set_send_lease(later, 2);
    assert_eq!(sent(), before + 1);
}

#[tokio::test]
async fn fenced_endpoint_sends_only_bye_responses_and_503() {
    let (a, b) = (test_ua(), test_ua());
    let (caller, mut caller_events, callee, mut callee_events) = establish_call(&a, &b).await;
    a.endpoint.set_fenced(true);
    let sent = a.endpoint.stats().sent_total();
    caller.send_info("text/plain", "x").unwrap();
    assert_eq!(a.endpoint.stats().sent_total(), sent);
    callee.bye(Some(16)).unwrap();
    assert_eq!(caller_events.next().await, ended(LegEndedBy::Peer, Some(16)));
    assert_eq!(callee_events.next().await, ended(LegEndedBy::Us, Some(16)));
    let (_late, mut late_events) = b.call(a.address, Some(sdp(1)));
    let invite = a.invite().await;
    let refusal = invite.response(503).with_header(HeaderName::RetryAfter, "1");
    invite.reject(&refusal);
    match late_events.next().await {
        LegEvent::Failed { status, retry_after_s, .. } => assert_eq!((status, retry_after_s), (503, Some(1))),
        other => panic!("expected a 503 with Retry-After: {other:?}"),
    }
}

#[tokio::test]
async fn requests_outside_dialogs_are_answered() {
    let (a, b) = (test_ua(), test_ua());
    let flow = Flow::udp(a.address, b.address);
    let request = |method: Method| {
        let mut request = new_request(method, Uri::from_address(None, b.address));
        let aor = NameAddr::new(Uri::sip(Some("1001"), "demo.invalid", None)).to_string();
        request.headers.push(HeaderName::From, aor.clone());
        request.headers.push(HeaderName::To, aor);
        request
    };
    let options = a.endpoint.request(request(Method::Options), flow).await.unwrap();
    assert_eq!(options.status, 200);
    assert!(options.headers.has_token(&HeaderName::Allow, "UPDATE"));
    let other = Method::from_name("PUBLISH");
    let publish = a.endpoint.request(request(other), flow).await.unwrap();
    assert_eq!(publish.status, 405);
    assert!(publish.headers.get(&HeaderName::Allow).is_some());
    let mut looped = request(Method::Register);
    looped.headers.set(HeaderName::MaxForwards, "0");
    assert_eq!(a.endpoint.request(looped, flow).await.unwrap().status, 483);
    let mut extended = request(Method::Register);
    extended.headers.push(HeaderName::Require, "outer-space");
    let refused = a.endpoint.request(extended, flow).await.unwrap();
    assert_eq!(refused.status, 420);
    assert_eq!(refused.headers.get(&HeaderName::Unsupported), Some("outer-space"));
    let (result, ()) = tokio::join!(a.endpoint.request(request(Method::Register), flow), async {
        if let HandlerEvent::Request(incoming) = b.next_event().await {
            let response = incoming.response(200);
            incoming.respond(&response);
        }
    });
    assert_eq!(result.unwrap().status, 200);
}

#[tokio::test]
async fn address_in_use_gives_a_clear_error() {
    let a = test_ua();
    let b = test_ua_with(false, |_| {});
    b.endpoint.unbind(crate::common::LOOPBACK).await;
    let error = b.endpoint.bind(crate::common::LOOPBACK, 0, Some(a.tcp.port())).unwrap_err();
    assert!(error.to_string().starts_with("cannot bind TCP 127.0.0.1:"), "{error}");
    assert!(a.endpoint.bind(crate::common::LOOPBACK, 0, None).is_err());
    a.endpoint.unbind(crate::common::LOOPBACK).await;
    assert!(b.endpoint.bind(crate::common::LOOPBACK, a.address.port(), Some(a.tcp.port())).is_ok());
}
