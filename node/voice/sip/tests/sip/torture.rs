//! Torture tests that feed unusual and malformed messages to a full endpoint. Valid messages must be accepted. Invalid
//! ones must get an error response, or be dropped and counted.

use crate::common::{HandlerEvent, QueueHandler};
use std::sync::Arc;
use strowger_sip::endpoint::{Endpoint, EndpointConfig};
use strowger_sip::message::{Message, parse};
use strowger_sip::stats::DropReason;
use strowger_sip::transport::Flow;
use strowger_tests::torture::{self, Outcome, message};
use tokio::sync::mpsc::unbounded_channel;

#[tokio::test]
async fn every_message_has_its_expected_outcome() {
    // The address is not bound, so everything sent comes back through the handler.
    let flow = Flow::udp("127.0.0.1:5060".parse().unwrap(), "127.0.0.2:5060".parse().unwrap());
    let mut failures = Vec::new();
    for case in torture::cases() {
        let (name, expected) = (case.name, case.outcome);
        let (sender, mut events) = unbounded_channel();
        let endpoint = Endpoint::start(EndpointConfig::new(crate::common::KEY), Arc::new(QueueHandler(sender, true)));
        endpoint.inject(&case.bytes, flow);
        let dropped = |cause| endpoint.stats().dropped_total(cause) > 0;
        let outcome = match events.try_recv() {
            Ok(HandlerEvent::Invite(_) | HandlerEvent::Request(_)) => Outcome::Accepted,
            // The response to a request that lacks headers cannot be parsed either.
            Ok(HandlerEvent::SendVia(_, bytes)) => Outcome::Status(parse_status(&bytes)),
            Ok(HandlerEvent::Unrouted(..) | HandlerEvent::OrphanEnded(_)) => panic!("{name}: unrouted"),
            Err(_) if dropped(DropReason::MisroutedResponse) => Outcome::Stray,
            Err(_) if dropped(DropReason::Malformed) => Outcome::Malformed,
            Err(_) => panic!("{name}: dropped for another cause, or none"),
        };
        if outcome != expected {
            let error = parse(&case.bytes).err();
            failures.push(format!("{name}: {outcome:?}, expected {expected:?}; {error:?}"));
        }
        endpoint.shutdown().await;
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

fn parse_status(bytes: &[u8]) -> u16 {
    let text = String::from_utf8_lossy(bytes);
    text.split(' ').nth(1).and_then(|code| code.parse().ok()).unwrap_or(0)
}

#[test]
fn parses_folding_case_and_whitespace() {
    let Ok(Message::Request(request)) = parse(&message("folding, case and whitespace")) else {
        panic!("expected a request");
    };
    let headers = &request.headers;
    assert_eq!(headers.to_tag(), Some("folded-tag"));
    assert_eq!(headers.max_forwards(), Some(42));
    assert_eq!(headers.cseq().unwrap().number, 7);
    let via = headers.via().unwrap();
    assert_eq!((via.host.as_str(), via.branch()), ("198.51.100.7", Some("no-cookie")));
    assert_eq!(headers.list(&strowger_sip::message::HeaderName::Via).len(), 3);
    assert!(request.body.starts_with(b"v=0") && request.body.ends_with(b"198.51.100.7\r\n"));
}

#[test]
fn second_request_in_a_datagram_is_ignored() {
    let Ok(Message::Request(request)) = parse(&message("two requests in a datagram")) else {
        panic!("expected a request");
    };
    assert_eq!(request.method.as_str(), "REGISTER");
    assert!(request.body.is_empty());
}

#[test]
fn splits_ipv6_host_and_port() {
    for (name, host, port) in [
        ("port inside the brackets", "[2001:db8:a::1:5080]", None),
        ("port after the brackets", "[2001:db8:a::1]", Some(5_080)),
    ] {
        let Ok(Message::Request(request)) = parse(&message(name)) else {
            panic!("{name} is a request");
        };
        assert_eq!((&*request.uri.host, request.uri.port), (host, port));
    }
}

#[test]
fn each_sdp_stream_has_its_own_address() {
    for (name, audio) in [
        ("IPv6 in SDP", "2001:db8:a::7"),
        ("both families in SDP", "198.51.100.7"),
        ("IPv4-mapped addresses", "::ffff:198.51.100.7"),
    ] {
        let Ok(Message::Request(request)) = parse(&message(name)) else {
            panic!("{name} is a request");
        };
        let sdp = strowger_sip::sdp::parse(&request.sdp().unwrap()).unwrap();
        let address = sdp.audio().unwrap().address.unwrap();
        assert_eq!(address.to_string(), audio, "{name}");
    }
}
