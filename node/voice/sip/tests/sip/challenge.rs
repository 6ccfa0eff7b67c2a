//! A carrier that challenges every request of a call.

use crate::common::{Events, HandlerEvent, ScriptedPeer, account, events, sdp, spec, test_ua};
use std::net::SocketAddr;
use strowger_sip::leg::{Leg, LegEndedBy, LegEvent};
use strowger_sip::message::{HeaderName, Request, Response, response_to};
use strowger_sip::transport::Flow;

const AUTH_HEADER: HeaderName = HeaderName::ProxyAuthorization;

/// Calls the carrier with credentials for the realm `lines`.
async fn call_carrier(ua: &crate::common::TestUa, carrier: &ScriptedPeer) -> (Leg, Events) {
    let (sink, leg_events) = events();
    let mut invite = spec(Flow::udp(ua.address, carrier.address()), Some(sdp(1)));
    invite.credentials = Some(account());
    (ua.endpoint.invite(invite, sink).unwrap(), leg_events)
}

fn challenge(request: &Request, realm: &str) -> Response {
    let challenge = format!("Digest realm=\"{realm}\", nonce=\"1\", qop=\"auth\"");
    let response = response_to(request, 407, "", Some("carrier"));
    response.with_header(HeaderName::ProxyAuthenticate, challenge)
}

/// Returns the next request with this method that carries credentials. Requests without credentials are challenged.
async fn next_authenticated_request(carrier: &ScriptedPeer, method: &str) -> (Request, SocketAddr) {
    loop {
        let (request, from) = carrier.request(method).await;
        if request.headers.get(&AUTH_HEADER).is_some() {
            return (request, from);
        }
        let response = challenge(&request, "lines");
        carrier.send(response.to_bytes(), from).await;
    }
}

async fn accept(carrier: &ScriptedPeer, invite: &(Request, SocketAddr)) {
    accept_as(carrier, invite, "carrier").await;
}

async fn accept_as(carrier: &ScriptedPeer, (request, from): &(Request, SocketAddr), tag: &str) {
    let contact = format!("<sip:carrier@{}>", carrier.address());
    let response = response_to(request, 200, "", Some(tag));
    let response = response.with_header(HeaderName::Contact, contact);
    let response = response.with_body("application/sdp", sdp(2));
    carrier.send(response.to_bytes(), *from).await;
}

#[tokio::test]
async fn every_request_in_a_call_is_authenticated() {
    let (ua, carrier) = (test_ua(), ScriptedPeer::new().await);
    let (leg, mut leg_events) = call_carrier(&ua, &carrier).await;
    let invite = next_authenticated_request(&carrier, "INVITE").await;
    assert_eq!(invite.0.headers.cseq().unwrap().number, 2);
    accept(&carrier, &invite).await;
    assert!(matches!(leg_events.next().await, LegEvent::Answered { .. }));
    leg.ack(None).unwrap();
    let ack = loop {
        let (ack, _) = carrier.request("ACK").await;
        // The challenges are acknowledged too.
        if ack.headers.cseq().unwrap().number == 2 {
            break ack;
        }
    };
    assert_eq!(ack.headers.get(&AUTH_HEADER), invite.0.headers.get(&AUTH_HEADER));

    leg.reinvite(Some(sdp(2))).unwrap();
    let reinvite = next_authenticated_request(&carrier, "INVITE").await;
    accept(&carrier, &reinvite).await;
    let event = leg_events.next().await;
    assert!(matches!(event, LegEvent::ReinviteAnswered { .. }));

    leg.bye(None).unwrap();
    let bye = next_authenticated_request(&carrier, "BYE").await;
    let ok = response_to(&bye.0, 200, "", None);
    carrier.send(ok.to_bytes(), bye.1).await;
    let by = LegEndedBy::Us;
    assert_eq!(leg_events.next().await, LegEvent::Ended { by, q850: None });
}

#[tokio::test]
async fn bye_to_extra_fork_is_authenticated() {
    let (ua, carrier) = (test_ua(), ScriptedPeer::new().await);
    let (_leg, mut leg_events) = call_carrier(&ua, &carrier).await;
    let invite = next_authenticated_request(&carrier, "INVITE").await;
    accept(&carrier, &invite).await;
    assert!(matches!(leg_events.next().await, LegEvent::Answered { .. }));
    accept_as(&carrier, &invite, "fork").await;
    let (bye, from) = next_authenticated_request(&carrier, "BYE").await;
    assert_eq!(bye.headers.to_tag(), Some("fork"));
    let ok = response_to(&bye, 200, "", None);
    carrier.send(ok.to_bytes(), from).await;
    assert_eq!(leg_events.try_next(), None);
}

#[tokio::test]
async fn bye_for_orphaned_leg_is_authenticated() {
    let (ua, carrier) = (test_ua(), ScriptedPeer::new().await);
    let (leg, _leg_events) = call_carrier(&ua, &carrier).await;
    let invite = next_authenticated_request(&carrier, "INVITE").await;
    leg.detach();
    accept(&carrier, &invite).await;
    let (bye, from) = next_authenticated_request(&carrier, "BYE").await;
    let ok = response_to(&bye, 200, "", None);
    carrier.send(ok.to_bytes(), from).await;
    let ended = loop {
        if let HandlerEvent::OrphanEnded(token) = ua.next_event().await {
            break token;
        }
    };
    assert_eq!(ended, leg.token());
}

#[tokio::test]
async fn unknown_realm_gets_no_credentials() {
    let (ua, carrier) = (test_ua(), ScriptedPeer::new().await);
    let (_leg, mut leg_events) = call_carrier(&ua, &carrier).await;
    let (request, from) = carrier.request("INVITE").await;
    let response = challenge(&request, "thief");
    carrier.send(response.to_bytes(), from).await;
    let failed = leg_events.next().await;
    assert!(matches!(failed, LegEvent::Failed { status: 407, .. }));
}
