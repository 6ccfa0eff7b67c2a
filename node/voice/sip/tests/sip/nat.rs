//! An endpoint behind NAT advertises its public address to external peers.

use std::collections::BTreeMap;
use std::net::IpAddr;

use crate::common::{HandlerEvent, LOOPBACK, SDP, ScriptedPeer, sdp, spec, test_ua};
use strowger_sip::endpoint::OrphanedInvite;
use strowger_sip::leg::LegEvent;
use strowger_sip::message::{HeaderName, response_to};
use strowger_sip::transport::{Flow, Network, PublicAddress};

#[tokio::test]
async fn public_address_is_advertised_only_to_external_peers() {
    for (local_network, is_external) in [("10.0.0.0/8", true), ("127.0.0.0/8", false)] {
        let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
        ua.endpoint.set_public_address(Some(PublicAddress {
            address: IpAddr::from([203, 0, 113, 5]),
            local_networks: vec![Network::parse(local_network).unwrap()],
            ports: BTreeMap::from([(LOOPBACK, 5_061)]),
            other_ports: BTreeMap::new(),
        }));
        let advertised = if is_external { "203.0.113.5:5061".to_owned() } else { ua.address.to_string() };
        let contact = format!("<sip:{advertised}>");

        let (leg, mut events) = ua.call(peer.address(), Some(SDP.to_owned()));
        let (invite, _) = peer.request("INVITE").await;
        let via = invite.headers.get(&HeaderName::Via).unwrap();
        assert!(via.starts_with(&format!("SIP/2.0/UDP {advertised};")), "{via}");
        let our_contact = invite.headers.get(&HeaderName::Contact);
        assert_eq!(our_contact, Some(contact.as_str()));
        // A response with that Via is recognised as ours.
        let peer_contact = format!("<sip:{}>", peer.address());
        let mut answer = response_to(&invite, 200, "", Some("x"));
        answer.headers.push(HeaderName::Contact, peer_contact);
        let answer = answer.with_body("application/sdp", sdp(2));
        peer.send(answer.to_bytes(), ua.address).await;
        assert!(matches!(events.next().await, LegEvent::Answered { .. }));
        leg.ack(None).unwrap();
        peer.request("ACK").await;

        let invite = peer.with_sdp("INVITE", 1, "a", "");
        peer.send(invite, ua.address).await;
        let (leg, _events) = ua.incoming().await;
        leg.answer(sdp(2)).unwrap();
        let answer = peer.response("INVITE", 200).await;
        let our_contact = answer.headers.get(&HeaderName::Contact);
        assert_eq!(our_contact, Some(contact.as_str()));
    }
}

#[tokio::test]
async fn responses_are_accepted_for_a_former_via_address() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    // The public address is removed while an external phone is ringing.
    ua.endpoint.set_public_address(Some(PublicAddress {
        address: IpAddr::from([203, 0, 113, 5]),
        local_networks: Vec::new(),
        ports: BTreeMap::from([(LOOPBACK, 5_060)]),
        other_ports: BTreeMap::new(),
    }));
    let (_leg, mut events) = ua.call(peer.address(), Some(SDP.to_owned()));
    let (invite, _) = peer.request("INVITE").await;
    ua.endpoint.set_public_address(None);
    let peer_contact = format!("<sip:{}>", peer.address());
    let mut answer = response_to(&invite, 200, "", Some("x"));
    answer.headers.push(HeaderName::Contact, peer_contact);
    let answer = answer.with_body("application/sdp", sdp(2));
    peer.send(answer.to_bytes(), ua.address).await;
    assert!(matches!(events.next().await, LegEvent::Answered { .. }));

    // Cancel an INVITE sent by another node whose address is no longer held.
    let flow = Flow::udp(ua.address, peer.address());
    let sent = spec(flow, None);
    ua.endpoint.cancel_orphaned(&OrphanedInvite {
        token: sent.token,
        target: sent.target,
        route: Vec::new(),
        sent_by: "192.0.2.9:5060".parse().unwrap(),
        flow,
        alternates: Vec::new(),
        from: sent.from,
        to: sent.to,
        q850: 26,
        attempts_max: 1,
    });
    let (cancel, _) = peer.request("CANCEL").await;
    let via = cancel.headers.get(&HeaderName::Via).unwrap();
    assert!(via.starts_with("SIP/2.0/UDP 192.0.2.9:5060;"), "{via}");
    let answer = response_to(&cancel, 200, "", Some("x"));
    peer.send(answer.to_bytes(), ua.address).await;
    assert!(matches!(ua.next_event().await, HandlerEvent::OrphanEnded(token) if token == sent.token));
}
