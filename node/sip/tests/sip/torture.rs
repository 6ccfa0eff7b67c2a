//! The 49 messages of RFC 4475, and the 12 for IPv6 of RFC 5118, pass through a whole endpoint: valid
//! ones are not refused, invalid ones are answered or dropped with a cause, and the endpoint keeps
//! running.

use crate::common::{Queue, Seen};
use std::path::Path;
use std::sync::Arc;
use strowger_sip::endpoint::{Endpoint, EndpointConfig};
use strowger_sip::message::{Message, parse};
use strowger_sip::stats::DropReason;
use strowger_sip::transport::Flow;
use tokio::sync::mpsc::unbounded_channel;

#[derive(Debug, PartialEq, Eq)]
enum Fate {
    /// Reaches the handler.
    Handler,
    /// Answered by the endpoint.
    Status(u16),
    /// Dropped, and counted under this cause.
    Dropped(DropReason),
}

use Fate::{Dropped, Handler, Status};

const TABLE: &[(&str, Fate)] = &[
    // 3.1.1 Valid messages. An unknown method or response is not malformed. The To tag of the
    // first one names a dialog that does not exist here.
    ("wsinv", Status(481)),
    ("intmeth", Status(405)),
    ("esc01", Handler),
    ("escnull", Handler),
    ("esc02", Status(405)),
    ("lwsdisp", Status(200)),
    ("longreq", Handler),
    ("dblreq", Handler),
    ("semiuri", Status(200)),
    ("transports", Status(200)),
    ("mpart01", Status(405)),
    ("unreason", Dropped(DropReason::MisroutedResponse)),
    ("noreason", Dropped(DropReason::MisroutedResponse)),
    // 3.1.2 Invalid messages.
    ("badinv01", Status(400)),
    ("clerr", Status(400)),
    ("ncl", Status(400)),
    ("scalar02", Status(400)),
    ("scalarlg", Dropped(DropReason::Malformed)),
    ("quotbal", Status(400)),
    ("ltgtruri", Status(400)),
    ("lwsruri", Status(400)),
    ("lwsstart", Status(400)),
    ("trws", Status(400)),
    ("escruri", Status(400)),
    ("baddate", Handler),
    ("regbadct", Status(400)),
    ("badaspec", Status(400)),
    ("baddn", Status(400)),
    ("badvers", Status(505)),
    ("mismatch01", Status(400)),
    ("mismatch02", Status(400)),
    ("bigcode", Dropped(DropReason::Malformed)),
    // 3.2 Transaction layer.
    ("badbranch", Status(200)),
    // 3.3 Application layer.
    ("insuf", Status(400)),
    ("unkscm", Status(416)),
    ("novelsc", Status(416)),
    ("unksm2", Handler),
    ("bext01", Status(420)),
    ("invut", Status(415)),
    ("regaut01", Handler),
    ("multi01", Status(400)),
    ("mcl01", Status(400)),
    ("bcast", Dropped(DropReason::MisroutedResponse)),
    ("zeromf", Status(200)),
    ("cparam01", Handler),
    ("cparam02", Handler),
    ("regescrt", Handler),
    ("sdp01", Status(406)),
    // 3.4 Backward compatibility.
    ("inv2543", Handler),
];

/// The messages of RFC 5118. Its Content-Length counts lines that end in LF; here they end in CRLF, as SIP
/// wants it, and the length fits.
const IPV6: &[(&str, Fate)] = &[
    ("ipv6-good", Handler),
    ("ipv6-bad", Status(400)),
    ("port-ambiguous", Handler),
    ("port-unambiguous", Handler),
    // The To tag names a dialog that does not exist here.
    ("via-received-param-with-delim", Status(481)),
    ("via-received-param-no-delim", Status(200)),
    ("ipv6-in-sdp", Handler),
    ("mult-ip-in-header", Status(481)),
    ("mult-ip-in-sdp", Handler),
    ("ipv4-mapped-ipv6", Handler),
    ("ipv6-bug-abnf-3-colons", Status(200)),
    ("ipv6-correct-abnf-2-colons", Status(200)),
];

fn load(name: &str) -> Vec<u8> {
    load_from("torture", name)
}

fn load_from(folder: &str, name: &str) -> Vec<u8> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests")
        .join(folder);
    std::fs::read(folder.join(format!("{name}.dat"))).unwrap()
}

#[tokio::test]
async fn every_message_of_rfc_4475_meets_its_fate() {
    assert_eq!(TABLE.len(), 49);
    meet("torture", TABLE).await;
}

#[tokio::test]
async fn every_message_of_rfc_5118_meets_its_fate() {
    assert_eq!(IPV6.len(), 12);
    meet("torture-ipv6", IPV6).await;
}

/// Lets an endpoint receive each message, and compares what becomes of it.
async fn meet(folder: &str, table: &[(&str, Fate)]) {
    // The address is not bound, so everything sent comes back through the handler.
    let flow = Flow::udp(
        "127.0.0.1:5060".parse().unwrap(),
        "127.0.0.2:5060".parse().unwrap(),
    );
    let mut wrong = Vec::new();
    for (name, expected) in table {
        let (sender, mut seen) = unbounded_channel();
        let endpoint = Endpoint::start(
            EndpointConfig::new(crate::common::KEY),
            Arc::new(Queue(sender, true)),
        );
        let message = load_from(folder, name);
        endpoint.inject(&message, flow);
        let fate = match seen.try_recv() {
            Ok(Seen::Invite(_) | Seen::Request(_)) => Handler,
            Ok(Seen::Via(_, bytes)) => match parse(&bytes) {
                Ok(Message::Response(response)) => Status(response.status),
                // If the request lacks headers, so does its answer, which then cannot be parsed.
                // Check only its status line.
                _ => Status(status_of(&bytes)),
            },
            Ok(Seen::Unrouted(..) | Seen::Over(_)) => panic!("{name}: unrouted"),
            Err(_) => {
                let cause = DropReason::ALL
                    .iter()
                    .find(|c| endpoint.stats().dropped_total(**c) > 0);
                Dropped(*cause.unwrap_or_else(|| panic!("{name}: dropped without a cause")))
            }
        };
        if fate != *expected {
            wrong.push(format!(
                "{name}: {fate:?}, expected {expected:?}; {:?}",
                parse(&message).err()
            ));
        }
        endpoint.shutdown().await;
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn status_of(bytes: &[u8]) -> u16 {
    let text = String::from_utf8_lossy(bytes);
    text.split(' ')
        .nth(1)
        .and_then(|code| code.parse().ok())
        .unwrap_or(0)
}

#[test]
fn whitespace_and_case_are_read_as_meant() {
    let Ok(Message::Request(request)) = parse(&load("wsinv")) else {
        panic!("a request");
    };
    let headers = &request.headers;
    assert_eq!(headers.to_tag(), Some("1918181833n"));
    assert_eq!(headers.max_forwards(), Some(68));
    assert_eq!(headers.cseq().unwrap().number, 9);
    let via = headers.via().unwrap();
    assert_eq!(
        (via.host.as_str(), via.branch()),
        ("192.0.2.2", Some("390skdjuw"))
    );
    assert_eq!(
        headers.list(&strowger_sip::message::HeaderName::Via).len(),
        3
    );
    assert_eq!(request.body.len(), 150);
}

#[test]
fn the_second_request_in_a_datagram_is_ignored() {
    let Ok(Message::Request(request)) = parse(&load("dblreq")) else {
        panic!("a request");
    };
    assert_eq!(request.method.as_str(), "REGISTER");
    assert!(request.body.is_empty());
}

#[test]
fn an_ipv6_address_and_its_port_are_told_apart() {
    for (name, host, port) in [
        ("port-ambiguous", "[2001:db8::10:5070]", None),
        ("port-unambiguous", "[2001:db8::10]", Some(5_070)),
    ] {
        let Ok(Message::Request(request)) = parse(&load_from("torture-ipv6", name)) else {
            panic!("{name} is a request");
        };
        assert_eq!((&*request.uri.host, request.uri.port), (host, port));
    }
}

#[test]
fn each_stream_of_a_description_has_its_own_address() {
    for (name, audio) in [
        ("ipv6-in-sdp", "2001:db8::20"),
        ("mult-ip-in-sdp", "192.0.2.1"),
        ("ipv4-mapped-ipv6", "::ffff:192.0.2.2"),
    ] {
        let Ok(Message::Request(request)) = parse(&load_from("torture-ipv6", name)) else {
            panic!("{name} is a request");
        };
        let sdp = strowger_sip::sdp::parse(&request.sdp().unwrap()).unwrap();
        let address = sdp.audio().unwrap().address.unwrap();
        assert_eq!(address.to_string(), audio, "{name}");
    }
}
