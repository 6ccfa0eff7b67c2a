//! A carrier that challenges every request of a call.

use crate::common::{Events, Script, Seen, account, events, sdp, side, spec};
use std::net::SocketAddr;
use strowger_sip::leg::{Leg, LegEndedBy, LegEvent};
use strowger_sip::message::{HeaderName, Request, Response, response_to};
use strowger_sip::transport::Flow;

const ANSWER: HeaderName = HeaderName::ProxyAuthorization;

/// Calls the carrier with credentials for the realm `lines`.
async fn call(side: &crate::common::Side, carrier: &Script) -> (Leg, Events) {
    let (sink, at_leg) = events();
    let mut invite = spec(Flow::udp(side.address, carrier.address()), Some(sdp(1)));
    invite.credentials = Some(account());
    (side.endpoint.invite(invite, sink).unwrap(), at_leg)
}

fn challenge(request: &Request, realm: &str) -> Response {
    let challenge = format!("Digest realm=\"{realm}\", nonce=\"1\", qop=\"auth\"");
    let response = response_to(request, 407, "", Some("carrier"));
    response.with_header(HeaderName::ProxyAuthenticate, challenge)
}

/// The next request with this method that carries credentials; others are challenged.
async fn answered(carrier: &Script, method: &str) -> (Request, SocketAddr) {
    loop {
        let (request, from) = carrier.request(method).await;
        if request.headers.get(&ANSWER).is_some() {
            return (request, from);
        }
        let response = challenge(&request, "lines");
        carrier.send(response.to_bytes(), from).await;
    }
}

async fn accept(carrier: &Script, invite: &(Request, SocketAddr)) {
    accept_as(carrier, invite, "carrier").await;
}

async fn accept_as(carrier: &Script, (request, from): &(Request, SocketAddr), tag: &str) {
    let contact = format!("<sip:carrier@{}>", carrier.address());
    let response = response_to(request, 200, "", Some(tag));
    let response = response.with_header(HeaderName::Contact, contact);
    let response = response.with_body("application/sdp", sdp(2));
    carrier.send(response.to_bytes(), *from).await;
}

#[tokio::test]
async fn every_request_of_a_call_answers_its_challenge() {
    let (side, carrier) = (side(), Script::new().await);
    let (leg, mut at_leg) = call(&side, &carrier).await;
    let invite = answered(&carrier, "INVITE").await;
    assert_eq!(invite.0.headers.cseq().unwrap().number, 2);
    accept(&carrier, &invite).await;
    assert!(matches!(at_leg.next().await, LegEvent::Answered { .. }));
    leg.ack(None).unwrap();
    let ack = loop {
        let (ack, _) = carrier.request("ACK").await;
        // The challenges are acknowledged too.
        if ack.headers.cseq().unwrap().number == 2 {
            break ack;
        }
    };
    assert_eq!(ack.headers.get(&ANSWER), invite.0.headers.get(&ANSWER));

    leg.reinvite(Some(sdp(2))).unwrap();
    let change = answered(&carrier, "INVITE").await;
    accept(&carrier, &change).await;
    let changed = at_leg.next().await;
    assert!(matches!(changed, LegEvent::ReinviteAnswered { .. }));

    leg.bye(None).unwrap();
    let bye = answered(&carrier, "BYE").await;
    let ok = response_to(&bye.0, 200, "", None);
    carrier.send(ok.to_bytes(), bye.1).await;
    let by = LegEndedBy::Us;
    assert_eq!(at_leg.next().await, LegEvent::Ended { by, q850: None });
}

#[tokio::test]
async fn bye_of_a_further_fork_answers_its_challenge() {
    let (side, carrier) = (side(), Script::new().await);
    let (_leg, mut at_leg) = call(&side, &carrier).await;
    let invite = answered(&carrier, "INVITE").await;
    accept(&carrier, &invite).await;
    assert!(matches!(at_leg.next().await, LegEvent::Answered { .. }));
    accept_as(&carrier, &invite, "fork").await;
    let (bye, from) = answered(&carrier, "BYE").await;
    assert_eq!(bye.headers.to_tag(), Some("fork"));
    let ok = response_to(&bye, 200, "", None);
    carrier.send(ok.to_bytes(), from).await;
    assert_eq!(at_leg.try_next(), None);
}

#[tokio::test]
async fn bye_of_an_orphaned_leg_answers_its_challenge() {
    let (side, carrier) = (side(), Script::new().await);
    let (leg, _at_leg) = call(&side, &carrier).await;
    let invite = answered(&carrier, "INVITE").await;
    leg.detach();
    accept(&carrier, &invite).await;
    let (bye, from) = answered(&carrier, "BYE").await;
    let ok = response_to(&bye, 200, "", None);
    carrier.send(ok.to_bytes(), from).await;
    let over = loop {
        if let Seen::Over(token) = side.seen().await {
            break token;
        }
    };
    assert_eq!(over, leg.token());
}

#[tokio::test]
async fn a_foreign_realm_gets_no_answer() {
    let (side, carrier) = (side(), Script::new().await);
    let (_leg, mut at_leg) = call(&side, &carrier).await;
    let (request, from) = carrier.request("INVITE").await;
    let response = challenge(&request, "thief");
    carrier.send(response.to_bytes(), from).await;
    let failed = at_leg.next().await;
    assert!(matches!(failed, LegEvent::Failed { status: 407, .. }));
}
