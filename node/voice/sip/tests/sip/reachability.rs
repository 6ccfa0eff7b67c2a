//! Phones that are unreachable, have reconnected, or are behind a proxy; idle connections.

use crate::common::{EMPTY_BODY, ScriptedPeer, TestUa, events, fail_over, sdp, spec, test_ua, test_ua_with};
use std::time::{Duration, Instant};
use strowger_sip::leg::{Leg, LegEndedBy, LegEvent};
use strowger_sip::message::{HeaderName, Message, Request, parse, response_to};
use strowger_sip::transport::{Flow, Protocol};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

/// Sends an INVITE with a response timeout of 100 ms.
async fn invite_with_response_timeout(ua: &TestUa, peer: &ScriptedPeer) -> (Leg, crate::common::Events, Request) {
    let (sink, events) = events();
    let mut spec = spec(Flow::udp(ua.address, peer.address()), Some(sdp(1)));
    spec.response_timeout = Some(Duration::from_millis(100));
    let leg = ua.endpoint.invite(spec, sink).unwrap();
    let (invite, _) = peer.request("INVITE").await;
    (leg, events, invite)
}

#[tokio::test]
async fn unresponsive_phone_times_out_and_late_response_gets_cancel_or_bye() {
    for answers in [false, true] {
        let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
        let started = Instant::now();
        let (_leg, mut events, invite) = invite_with_response_timeout(&ua, &peer).await;
        assert_eq!(events.next().await, LegEvent::Timeout);
        assert!(started.elapsed() < Duration::from_millis(900), "64 T1 is 1.28 s");
        let (status, expected_method) = if answers { (200, "BYE") } else { (180, "CANCEL") };
        let late = response_to(&invite, status, "", Some("late"));
        let late = late.with_header(HeaderName::Contact, format!("<sip:{}>", peer.address()));
        peer.send(late.to_bytes(), ua.address).await;
        peer.request(expected_method).await;
        assert_eq!(events.try_next(), None);
    }
}

#[tokio::test]
async fn trying_stops_the_response_timeout() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let (leg, mut events, invite) = invite_with_response_timeout(&ua, &peer).await;
    let trying = response_to(&invite, 100, "", None);
    peer.send(trying.to_bytes(), ua.address).await;
    while !leg.has_response() {
        tokio::task::yield_now().await;
    }
    tokio::time::sleep(Duration::from_millis(200)).await;
    let ringing = response_to(&invite, 180, "", Some("one"));
    peer.send(ringing.to_bytes(), ua.address).await;
    assert_eq!(events.next().await, LegEvent::Ringing);
}

/// Reads messages from a connection until one begins with `start`.
async fn read_message(stream: &mut TcpStream, start: &str) -> Message {
    let mut buffer = Vec::new();
    let mut chunk = [0; 4_096];
    loop {
        let text = String::from_utf8_lossy(&buffer).into_owned();
        if let Some(at) = text.find(start)
            && let Some(end) = text[at..].find("\r\n\r\n")
        {
            let length = text[at..at + end]
                .lines()
                .find_map(|line| line.strip_prefix("Content-Length: ")?.parse::<usize>().ok());
            let end = at + end + 4 + length.unwrap_or(0);
            if text.len() >= end {
                return parse(&text.as_bytes()[at..end]).unwrap();
            }
        }
        let length = timeout(crate::common::TIMEOUT, stream.read(&mut chunk))
            .await
            .expect("timed out waiting for data")
            .unwrap();
        assert!(length > 0, "closed before {start}");
        buffer.extend_from_slice(&chunk[..length]);
    }
}

/// Establishes an inbound TCP call from a port where nothing listens.
async fn call_over_tcp(ua: &TestUa) -> (TcpStream, Leg, crate::common::Events) {
    let mut stream = TcpStream::connect(ua.tcp).await.unwrap();
    let local = stream.local_addr().unwrap();
    let text = sdp(1);
    let call_id = format!("gone-{}", local.port());
    let request = |method: &str, cseq: &str, to: &str, body: &str| {
        format!(
            "{method} sip:x@127.0.0.1 SIP/2.0\r\nVia: SIP/2.0/TCP {local};branch=z9hG4bK{method}\r\n\
             Max-Forwards: 70\r\nFrom: <sip:a@b>;tag=f\r\nTo: <sip:x@b>{to}\r\nCall-ID: {call_id}\r\n\
             CSeq: {cseq}\r\nContact: <sip:a@{local};transport=tcp>\r\n\
             Content-Type: application/sdp\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        )
    };
    let invite = request("INVITE", "1 INVITE", "", &text);
    stream.write_all(invite.as_bytes()).await.unwrap();
    let (leg, mut events) = ua.incoming().await;
    leg.answer(sdp(2)).unwrap();
    let answer = read_message(&mut stream, "SIP/2.0 200").await;
    let tag = format!(";tag={}", answer.headers().to_tag().unwrap());
    let ack = request("ACK", "1 ACK", &tag, "");
    stream.write_all(ack.as_bytes()).await.unwrap();
    assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
    (stream, leg, events)
}

/// Registers the phone over this connection.
fn register(ua: &TestUa, leg: &Leg, stream: &TcpStream) {
    let flow = Flow::tcp(ua.tcp, stream.local_addr().unwrap());
    let mut registered = crate::common::REGISTERED.lock().unwrap();
    registered.push((leg.token(), flow));
}

#[tokio::test]
async fn bye_reaches_a_phone_that_reconnected() {
    // The phone re-registers before or after we hang up.
    for before in [true, false] {
        let ua = test_ua();
        let (stream, leg, mut events) = call_over_tcp(&ua).await;
        drop(stream);
        let mut reconnected = TcpStream::connect(ua.tcp).await.unwrap();
        if before {
            register(&ua, &leg, &reconnected);
        }
        leg.bye(Some(16)).unwrap();
        if !before {
            tokio::time::sleep(Duration::from_millis(100)).await;
            register(&ua, &leg, &reconnected);
        }
        let Message::Request(bye) = read_message(&mut reconnected, "BYE ").await else {
            panic!("not a request");
        };
        let ok = response_to(&bye, 200, "", None).to_bytes();
        reconnected.write_all(&ok).await.unwrap();
        let by = LegEndedBy::Us;
        let q850 = Some(16);
        assert_eq!(events.next().await, LegEvent::Ended { by, q850 });
    }
}

#[tokio::test]
async fn request_without_connection_reports_408_and_keeps_dialog() {
    let ua = test_ua();
    let (stream, leg, mut events) = call_over_tcp(&ua).await;
    drop(stream);
    // Let the endpoint notice the closed connection.
    tokio::time::sleep(Duration::from_millis(100)).await;
    leg.send_options().unwrap();
    assert_eq!(events.next().await, LegEvent::Replied { status: 408 });
    assert!(leg.dialog().is_some(), "the phone may still reconnect");
}

#[tokio::test]
async fn preconnected_flow_carries_the_invite() {
    let (ua, phone) = (test_ua(), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let flow = Flow::tcp(ua.tcp, phone.local_addr().unwrap());
    assert!(!ua.endpoint.is_flow_alive(&flow));
    assert!(ua.endpoint.connect(&flow).await);
    assert!(ua.endpoint.is_flow_alive(&flow));
    let (mut stream, _) = phone.accept().await.unwrap();
    // With the listener closed, only the existing connection reaches the phone.
    drop(phone);
    assert!(ua.endpoint.connect(&flow).await);
    let (sink, _events) = events();
    ua.endpoint.invite(spec(flow, Some(sdp(1))), sink).unwrap();
    let invite = read_message(&mut stream, "INVITE ").await;
    assert!(matches!(invite, Message::Request(_)));
}

#[tokio::test]
async fn connect_fails_when_fenced_or_refused() {
    let (ua, phone) = (test_ua(), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let flow = Flow::tcp(ua.tcp, phone.local_addr().unwrap());
    ua.endpoint.set_fenced(true);
    assert!(!ua.endpoint.connect(&flow).await, "a quiet node must not connect");
    ua.endpoint.set_fenced(false);
    drop(phone);
    assert!(!ua.endpoint.connect(&flow).await);
    assert!(!ua.endpoint.is_flow_alive(&flow));
}

#[tokio::test]
async fn reconnect_is_not_refused_during_address_handover() {
    let ua = test_ua();
    let mut phone = TcpStream::connect(ua.tcp).await.unwrap();
    let mut pong = [0; 2];
    phone.write_all(b"\r\n\r\n").await.unwrap();
    phone.read_exact(&mut pong).await.unwrap();
    let vacated = ua.endpoint.unbind(crate::common::LOOPBACK).await.unwrap();
    assert!(vacated.had_connections());
    let read = timeout(crate::common::TIMEOUT, phone.read(&mut pong)).await;
    assert_eq!(read.unwrap().unwrap(), 0, "the phone sees the close immediately");
    let reconnect = timeout(crate::common::TIMEOUT, TcpStream::connect(ua.tcp));
    let mut reconnect = std::pin::pin!(reconnect);
    let early_result = timeout(Duration::from_millis(100), reconnect.as_mut()).await;
    assert!(early_result.is_err(), "neither refused nor accepted: {early_result:?}");
    drop(vacated);
    let _next = TcpListener::bind(ua.tcp).await.expect("the port is free");
    let reconnect = reconnect.await.expect("the SYN is retransmitted");
    reconnect.expect("the next holder listens");
}

#[tokio::test]
async fn options_answered_by_481_does_not_end_the_call() {
    let (ua, phone) = (test_ua(), ScriptedPeer::new().await);
    let (leg, mut events) = ua.call(phone.address(), Some(sdp(1)));
    let (invite, _) = phone.request("INVITE").await;
    let answer = response_to(&invite, 200, "", Some("one"))
        .with_header(HeaderName::Contact, format!("<sip:{}>", phone.address()))
        .with_body("application/sdp", sdp(2));
    phone.send(answer.to_bytes(), ua.address).await;
    assert!(matches!(events.next().await, LegEvent::Answered { .. }));
    leg.ack(None).unwrap();
    leg.send_options().unwrap();
    let (options, _) = phone.request("OPTIONS").await;
    let unknown = response_to(&options, 481, "", None);
    phone.send(unknown.to_bytes(), ua.address).await;
    assert_eq!(events.next().await, LegEvent::Replied { status: 481 });
    assert!(leg.dialog().is_some(), "only a re-INVITE is conclusive");
}

#[tokio::test]
async fn live_caller_acknowledges_the_ok_probe() {
    let (ua, phone) = (test_ua(), ScriptedPeer::new().await);
    let invite = phone.with_sdp("INVITE", 1, "a", "");
    phone.send(invite, ua.address).await;
    let (leg, mut events) = ua.incoming().await;
    leg.answer(sdp(2)).unwrap();
    let answer = phone.response("INVITE", 200).await;
    assert!(leg.probe_with_ok().is_err(), "the 200 is still being retransmitted");
    let tag = answer.headers.to_tag().unwrap().to_owned();
    let ack = phone.request_text("ACK", 1, "b", &tag, EMPTY_BODY);
    phone.send(&ack, ua.address).await;
    assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
    // Once this is answered, no earlier retransmission is still in flight.
    let options = phone.request_text("OPTIONS", 2, "c", &tag, EMPTY_BODY);
    phone.send(options, ua.address).await;
    phone.response("OPTIONS", 200).await;
    leg.probe_with_ok().unwrap();
    let probe = phone.response("INVITE", 200).await;
    assert_eq!(probe.to_bytes(), answer.to_bytes());
    phone.send(&ack, ua.address).await;
    assert_eq!(events.next().await, LegEvent::Reacknowledged);
    leg.reinvite(Some(sdp(3))).unwrap();
    assert!(!leg.can_probe_with_ok());
}

#[tokio::test]
async fn bye_reaches_the_right_phone_of_an_extension() {
    let ua = test_ua();
    let (stream, leg, mut events) = call_over_tcp(&ua).await;
    drop(stream);
    let mut reconnected = TcpStream::connect(ua.tcp).await.unwrap();
    let mut other = TcpStream::connect(ua.tcp).await.unwrap();
    register(&ua, &leg, &reconnected);
    register(&ua, &leg, &other);
    leg.bye(None).unwrap();
    for (stream, status) in [(&mut other, 481), (&mut reconnected, 200)] {
        let Message::Request(bye) = read_message(stream, "BYE ").await else {
            panic!("not a request");
        };
        let answer = response_to(&bye, status, "", None).to_bytes();
        stream.write_all(&answer).await.unwrap();
    }
    assert!(matches!(events.next().await, LegEvent::Ended { .. }));
}

#[tokio::test]
async fn requests_via_proxy_carry_the_path_as_route() {
    let (ua, proxy) = (test_ua(), ScriptedPeer::new().await);
    let new_owner = test_ua();
    let path = [format!("<sip:{};lr>", proxy.address()), String::from("<sip:second.example;lr>")];
    let (sink, mut events) = events();
    let mut spec = spec(Flow::udp(ua.address, proxy.address()), Some(sdp(1)));
    spec.route = path.to_vec();
    let leg = ua.endpoint.invite(spec, sink).unwrap();
    let routes = |request: &Request| {
        let routes = request.headers.list(&HeaderName::Route);
        routes.into_iter().map(str::to_owned).collect::<Vec<_>>()
    };
    let (invite, _) = proxy.request("INVITE").await;
    assert_eq!(routes(&invite), path);
    // The proxy adds no Record-Route, and the phone is not directly reachable.
    let answer = response_to(&invite, 200, "", Some("one"))
        .with_header(HeaderName::Contact, "<sip:phone@192.0.2.10:5060>")
        .with_body("application/sdp", sdp(2));
    proxy.send(answer.to_bytes(), ua.address).await;
    assert!(matches!(events.next().await, LegEvent::Answered { .. }));
    leg.ack(None).unwrap();
    assert_eq!(routes(&proxy.request("ACK").await.0), path);
    // The same must hold after another node has taken over the leg.
    let mut dialog = leg.dialog().unwrap();
    dialog.flow.local = new_owner.address;
    leg.detach();
    let (sink, _events) = crate::common::events();
    let imported = new_owner.endpoint.import(dialog, 2, sink).unwrap();
    imported.bye(None).unwrap();
    let (bye, _) = proxy.request("BYE").await;
    assert_eq!(routes(&bye), path);
    assert_eq!(bye.uri.to_string(), "sip:phone@192.0.2.10:5060");
}

#[tokio::test]
async fn bye_after_failover_reuses_the_branch() {
    let (ua, new_owner, phone) = (test_ua(), test_ua(), ScriptedPeer::new().await);
    let (sink, mut events) = events();
    let spec = spec(Flow::udp(ua.address, phone.address()), Some(sdp(1)));
    let leg = ua.endpoint.invite(spec, sink).unwrap();
    let (invite, _) = phone.request("INVITE").await;
    let answer = response_to(&invite, 200, "", Some("one"))
        .with_header(HeaderName::Contact, format!("<sip:{}>", phone.address()))
        .with_body("application/sdp", sdp(2));
    phone.send(answer.to_bytes(), ua.address).await;
    assert!(matches!(events.next().await, LegEvent::Answered { .. }));
    leg.ack(None).unwrap();
    let mut dialog = leg.dialog().unwrap();
    dialog.flow.local = new_owner.address;
    leg.bye(None).unwrap();
    let branch = |bye: &Request| bye.headers.via().unwrap().branch().map(str::to_owned);
    let first = branch(&phone.request("BYE").await.0);
    leg.detach();
    let (sink, _events) = crate::common::events();
    let imported = new_owner.endpoint.import(dialog, 2, sink).unwrap();
    imported.bye(None).unwrap();
    let second = loop {
        let (bye, from) = phone.request("BYE").await;
        if from == new_owner.address {
            break branch(&bye);
        }
    };
    assert_eq!(first, second);
}

#[tokio::test]
async fn new_owner_resends_ack_and_bye_as_retransmissions() {
    let (ua, phone) = (test_ua(), ScriptedPeer::new().await);
    let (leg, mut events) = ua.call(phone.address(), Some(sdp(1)));
    let (invite, _) = phone.request("INVITE").await;
    let answer = response_to(&invite, 200, "", Some("one"))
        .with_header(HeaderName::Contact, format!("<sip:{}>", phone.address()))
        .with_body("application/sdp", sdp(2));
    phone.send(answer.to_bytes(), ua.address).await;
    assert!(matches!(events.next().await, LegEvent::Answered { .. }));
    let dialog = leg.dialog().unwrap();
    leg.ack(None).unwrap();
    let (first_ack, _) = phone.request("ACK").await;
    leg.bye(None).unwrap();
    let (first_bye, _) = phone.request("BYE").await;

    let new_owner = fail_over(&ua).await;
    let (sink, _events) = crate::common::events();
    let imported = new_owner.endpoint.import(dialog, 2, sink).unwrap();
    imported.ack(None).unwrap();
    assert_eq!(phone.request("ACK").await.0, first_ack);
    imported.bye(None).unwrap();
    let cseq = |bye: &Request| bye.headers.cseq().unwrap().number;
    let second_bye = loop {
        let (bye, _) = phone.request("BYE").await;
        // Skip retransmissions from the old owner.
        if cseq(&bye) != cseq(&first_bye) {
            break bye;
        }
    };
    assert!(cseq(&second_bye) > cseq(&first_bye));
    assert_eq!(second_bye.headers.via(), first_bye.headers.via());
    assert_eq!(second_bye.headers.call_id(), first_bye.headers.call_id());
}

#[tokio::test]
async fn orphan_bye_from_another_address_keeps_the_via() {
    let (ua, other, phone) = (test_ua(), test_ua(), ScriptedPeer::new().await);
    let (leg, mut events) = ua.call(phone.address(), Some(sdp(1)));
    let (invite, _) = phone.request("INVITE").await;
    let answer = response_to(&invite, 200, "", Some("one"))
        .with_header(HeaderName::Contact, format!("<sip:{}>", phone.address()))
        .with_body("application/sdp", sdp(2));
    phone.send(answer.to_bytes(), ua.address).await;
    assert!(matches!(events.next().await, LegEvent::Answered { .. }));
    leg.ack(None).unwrap();
    let mut dialog = leg.dialog().unwrap();
    leg.bye(None).unwrap();
    let (first, _) = phone.request("BYE").await;
    ua.endpoint.shutdown().await;

    let sent_by = dialog.flow.local;
    dialog.flow.local = other.address;
    let end_dialog = other.endpoint.end_moved_dialog((dialog, sent_by), 2, 41, None);
    let answer_bye = async {
        loop {
            let (bye, from) = phone.request("BYE").await;
            if from == other.address {
                let ok = response_to(&bye, 200, "", None);
                phone.send(ok.to_bytes(), from).await;
                break bye;
            }
        }
    };
    let (status, second) = tokio::join!(end_dialog, answer_bye);
    assert_eq!(status, Ok(200));
    assert_eq!(second.headers.via(), first.headers.via());
}

#[tokio::test]
async fn tcp_phone_behind_proxy_is_reached_after_failover() {
    let ua = test_ua();
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (_stream, leg, _events) = call_over_tcp(&ua).await;
    let mut dialog = leg.dialog().unwrap();
    let route = format!("<sip:{};transport=tcp;lr>", proxy.local_addr().unwrap());
    dialog.route_set = vec![route.clone()];
    let imported = dialog.into_resumed(2);
    assert_eq!(imported.flow.protocol, Protocol::Tcp);
    assert_eq!(imported.flow.remote, proxy.local_addr().unwrap());
}

#[tokio::test]
async fn requests_go_to_the_phones_listening_port() {
    let (ua, listener) = (test_ua(), ScriptedPeer::new().await);
    let sender = ScriptedPeer::new().await;
    let text = listener.with_sdp("INVITE", 1, "a", "").replace(";rport", "");
    sender.send(&text, ua.address).await;
    let (leg, _events) = ua.incoming().await;
    leg.answer(sdp(2)).unwrap();
    let answer = listener.response("INVITE", 200).await;
    let tag = answer.headers.to_tag().unwrap();
    let ack = listener.request_text("ACK", 1, "b", tag, EMPTY_BODY);
    sender.send(ack, ua.address).await;
    leg.bye(None).unwrap();
    listener.request("BYE").await;
}

#[tokio::test]
async fn responses_behind_nat_go_to_the_source() {
    let (ua, phone) = (test_ua(), ScriptedPeer::new().await);
    let actual_address = phone.address().to_string();
    let text = phone.request_text("OPTIONS", 1, "a", "", EMPTY_BODY);
    let text = text.replace(";rport", "").replace(&actual_address, "192.168.1.7:5060");
    phone.send(text, ua.address).await;
    phone.response("OPTIONS", 200).await;
}

#[tokio::test]
async fn idle_connections_cannot_lock_out_new_phones() {
    let ua = test_ua_with(false, |config| config.connections_max = 16);
    let mut idle = Vec::new();
    for _ in 0..100 {
        idle.push(TcpStream::connect(ua.tcp).await.unwrap());
    }
    let mut phone = TcpStream::connect(ua.tcp).await.unwrap();
    let peer = ScriptedPeer::new().await;
    let options = peer.request_text("OPTIONS", 1, "a", "", EMPTY_BODY);
    phone.write_all(options.as_bytes()).await.unwrap();
    read_message(&mut phone, "SIP/2.0 200").await;
}

#[tokio::test]
async fn multipart_invite_is_accepted_unless_a_part_is_required() {
    let (ua, peer) = (test_ua(), ScriptedPeer::new().await);
    let text = sdp(1);
    for (handling, is_accepted) in [("optional", true), ("required", false)] {
        let body = format!(
            "--x\r\nContent-Type: application/sdp\r\n\r\n{text}\r\n\
             --x\r\nContent-Type: application/isup\r\n\
             Content-Disposition: signal;handling={handling}\r\n\r\n01\r\n--x--\r\n"
        );
        let extra = format!("c: multipart/mixed;boundary=x\r\nl: {}\r\n\r\n{body}", body.len());
        let invite = peer.request_text("INVITE", 1, handling, "", &extra);
        peer.send(invite, ua.address).await;
        if is_accepted {
            let invite = ua.invite().await;
            assert_eq!(invite.sdp().as_deref(), Some(text.as_str()));
            let busy = invite.response(486);
            invite.reject(&busy);
            peer.response("INVITE", 486).await;
        } else {
            let refused = peer.response("INVITE", 415).await;
            let accepted = refused.headers.get(&HeaderName::Accept).unwrap();
            assert!(accepted.contains("multipart/mixed"));
        }
    }
}
