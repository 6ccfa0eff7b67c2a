//! An endpoint behind NAT advertises its public address to external peers.

use std::collections::BTreeMap;
use std::net::IpAddr;

use crate::common::{LOOPBACK, SDP, Script, Seen, sdp, side, spec};
use strowger_sip::endpoint::OrphanedInvite;
use strowger_sip::leg::LegEvent;
use strowger_sip::message::{HeaderName, response_to};
use strowger_sip::transport::{Flow, Network, PublicAddress};

#[tokio::test]
async fn via_and_contact_name_the_router_only_outside() {
    for (inside, is_outside) in [("10.0.0.0/8", true), ("127.0.0.0/8", false)] {
        let (us, script) = (side(), Script::new().await);
        us.endpoint.set_public_address(Some(PublicAddress {
            address: IpAddr::from([203, 0, 113, 5]),
            inside: vec![Network::parse(inside).unwrap()],
            ports: BTreeMap::from([(LOOPBACK, 5_061)]),
            others: BTreeMap::new(),
        }));
        let known = if is_outside { "203.0.113.5:5061".to_owned() } else { us.address.to_string() };
        let contact = format!("<sip:{known}>");

        let (leg, mut events) = us.call(script.address(), Some(SDP.to_owned()));
        let (invite, _) = script.request("INVITE").await;
        let via = invite.headers.get(&HeaderName::Via).unwrap();
        assert!(via.starts_with(&format!("SIP/2.0/UDP {known};")), "{via}");
        let own = invite.headers.get(&HeaderName::Contact);
        assert_eq!(own, Some(contact.as_str()));
        // A response with that Via is recognised as ours.
        let there = format!("<sip:{}>", script.address());
        let mut answer = response_to(&invite, 200, "", Some("x"));
        answer.headers.push(HeaderName::Contact, there);
        let answer = answer.with_body("application/sdp", sdp(2));
        script.send(answer.to_bytes(), us.address).await;
        assert!(matches!(events.next().await, LegEvent::Answered { .. }));
        leg.ack(None).unwrap();
        script.request("ACK").await;

        let invite = script.with_sdp("INVITE", 1, "a", "");
        script.send(invite, us.address).await;
        let (leg, _events) = us.incoming().await;
        leg.answer(sdp(2)).unwrap();
        let answer = script.response("INVITE", 200).await;
        let own = answer.headers.get(&HeaderName::Contact);
        assert_eq!(own, Some(contact.as_str()));
    }
}

#[tokio::test]
async fn answers_are_ours_when_the_address_in_their_via_is_gone() {
    let (us, script) = (side(), Script::new().await);
    // The public address is removed while an external phone is ringing.
    us.endpoint.set_public_address(Some(PublicAddress {
        address: IpAddr::from([203, 0, 113, 5]),
        inside: Vec::new(),
        ports: BTreeMap::from([(LOOPBACK, 5_060)]),
        others: BTreeMap::new(),
    }));
    let (_leg, mut events) = us.call(script.address(), Some(SDP.to_owned()));
    let (invite, _) = script.request("INVITE").await;
    us.endpoint.set_public_address(None);
    let there = format!("<sip:{}>", script.address());
    let mut answer = response_to(&invite, 200, "", Some("x"));
    answer.headers.push(HeaderName::Contact, there);
    let answer = answer.with_body("application/sdp", sdp(2));
    script.send(answer.to_bytes(), us.address).await;
    assert!(matches!(events.next().await, LegEvent::Answered { .. }));

    // Cancel an INVITE sent by another node whose address is no longer held.
    let flow = Flow::udp(us.address, script.address());
    let sent = spec(flow, None);
    us.endpoint.cancel_orphaned(&OrphanedInvite {
        token: sent.token,
        target: sent.target,
        route: Vec::new(),
        sent_by: "192.0.2.9:5060".parse().unwrap(),
        flow,
        others: Vec::new(),
        from: sent.from,
        to: sent.to,
        q850: 26,
        sent_max: 1,
    });
    let (cancel, _) = script.request("CANCEL").await;
    let via = cancel.headers.get(&HeaderName::Via).unwrap();
    assert!(via.starts_with("SIP/2.0/UDP 192.0.2.9:5060;"), "{via}");
    let answer = response_to(&cancel, 200, "", Some("x"));
    script.send(answer.to_bytes(), us.address).await;
    assert!(matches!(us.seen().await, Seen::Over(token) if token == sent.token));
}
