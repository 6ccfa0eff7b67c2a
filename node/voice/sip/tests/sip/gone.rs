//! Phones that are unreachable, have reconnected, or are behind a proxy; idle connections.

use crate::common::{END, Script, Side, events, heir, sdp, side, side_with, spec};
use std::time::{Duration, Instant};
use strowger_sip::leg::{Leg, LegEndedBy, LegEvent};
use strowger_sip::message::{HeaderName, Message, Request, parse, response_to};
use strowger_sip::transport::{Flow, Protocol};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

/// Sends an INVITE with a response timeout of 100 ms.
async fn unheard(us: &Side, script: &Script) -> (Leg, crate::common::Events, Request) {
    let (sink, events) = events();
    let mut spec = spec(Flow::udp(us.address, script.address()), Some(sdp(1)));
    spec.heard_within = Some(Duration::from_millis(100));
    let leg = us.endpoint.invite(spec, sink).unwrap();
    let (invite, _) = script.request("INVITE").await;
    (leg, events, invite)
}

#[tokio::test]
async fn silent_phone_is_given_up_and_not_rung_later() {
    for answers in [false, true] {
        let (us, script) = (side(), Script::new().await);
        let began = Instant::now();
        let (_leg, mut events, invite) = unheard(&us, &script).await;
        assert_eq!(events.next().await, LegEvent::Timeout);
        assert!(began.elapsed() < Duration::from_millis(900), "64 T1 is 1.28 s");
        let (status, told) = if answers { (200, "BYE") } else { (180, "CANCEL") };
        let late = response_to(&invite, status, "", Some("late"));
        let late = late.with_header(HeaderName::Contact, format!("<sip:{}>", script.address()));
        script.send(late.to_bytes(), us.address).await;
        script.request(told).await;
        assert_eq!(events.try_next(), None);
    }
}

#[tokio::test]
async fn a_phone_that_said_100_may_take_its_time() {
    let (us, script) = (side(), Script::new().await);
    let (leg, mut events, invite) = unheard(&us, &script).await;
    let trying = response_to(&invite, 100, "", None);
    script.send(trying.to_bytes(), us.address).await;
    while !leg.has_response() {
        tokio::task::yield_now().await;
    }
    tokio::time::sleep(Duration::from_millis(200)).await;
    let rings = response_to(&invite, 180, "", Some("one"));
    script.send(rings.to_bytes(), us.address).await;
    assert_eq!(events.next().await, LegEvent::Ringing);
}

/// Reads messages from a connection until one begins with `start`.
async fn read(stream: &mut TcpStream, start: &str) -> Message {
    let mut held = Vec::new();
    let mut chunk = [0; 4_096];
    loop {
        let text = String::from_utf8_lossy(&held).into_owned();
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
        let length =
            timeout(crate::common::PATIENCE, stream.read(&mut chunk)).await.expect("timed out waiting for data").unwrap();
        assert!(length > 0, "closed before {start}");
        held.extend_from_slice(&chunk[..length]);
    }
}

/// Establishes an inbound TCP call from a port where nothing listens.
async fn call_over_tcp(us: &Side) -> (TcpStream, Leg, crate::common::Events) {
    let mut stream = TcpStream::connect(us.tcp).await.unwrap();
    let me = stream.local_addr().unwrap();
    let text = sdp(1);
    let call_id = format!("gone-{}", me.port());
    let request = |method: &str, cseq: &str, to: &str, body: &str| {
        format!(
            "{method} sip:x@127.0.0.1 SIP/2.0\r\nVia: SIP/2.0/TCP {me};branch=z9hG4bK{method}\r\n\
             Max-Forwards: 70\r\nFrom: <sip:a@b>;tag=f\r\nTo: <sip:x@b>{to}\r\nCall-ID: {call_id}\r\n\
             CSeq: {cseq}\r\nContact: <sip:a@{me};transport=tcp>\r\n\
             Content-Type: application/sdp\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        )
    };
    let invite = request("INVITE", "1 INVITE", "", &text);
    stream.write_all(invite.as_bytes()).await.unwrap();
    let (leg, mut events) = us.incoming().await;
    leg.answer(sdp(2)).unwrap();
    let answer = read(&mut stream, "SIP/2.0 200").await;
    let tag = format!(";tag={}", answer.headers().to_tag().unwrap());
    let ack = request("ACK", "1 ACK", &tag, "");
    stream.write_all(ack.as_bytes()).await.unwrap();
    assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
    (stream, leg, events)
}

/// Registers the phone over this connection.
fn register(us: &Side, leg: &Leg, stream: &TcpStream) {
    let flow = Flow::tcp(us.tcp, stream.local_addr().unwrap());
    let mut registered = crate::common::REGISTERED.lock().unwrap();
    registered.push((leg.token(), flow));
}

#[tokio::test]
async fn bye_reaches_a_phone_that_reconnected() {
    // The phone re-registers before or after we hang up.
    for before in [true, false] {
        let us = side();
        let (stream, leg, mut events) = call_over_tcp(&us).await;
        drop(stream);
        let mut anew = TcpStream::connect(us.tcp).await.unwrap();
        if before {
            register(&us, &leg, &anew);
        }
        leg.bye(Some(16)).unwrap();
        if !before {
            tokio::time::sleep(Duration::from_millis(100)).await;
            register(&us, &leg, &anew);
        }
        let Message::Request(bye) = read(&mut anew, "BYE ").await else {
            panic!("not a request");
        };
        let done = response_to(&bye, 200, "", None).to_bytes();
        anew.write_all(&done).await.unwrap();
        let by = LegEndedBy::Us;
        let q850 = Some(16);
        assert_eq!(events.next().await, LegEvent::Ended { by, q850 });
    }
}

#[tokio::test]
async fn phone_without_connection_has_not_replied() {
    let us = side();
    let (stream, leg, mut events) = call_over_tcp(&us).await;
    drop(stream);
    // Let the endpoint notice the closed connection.
    tokio::time::sleep(Duration::from_millis(100)).await;
    leg.send_options().unwrap();
    assert_eq!(events.next().await, LegEvent::Replied { status: 408 });
    assert!(leg.dialog().is_some(), "the phone may still reconnect");
}

#[tokio::test]
async fn phone_that_listens_is_connected_to_before_its_call() {
    let (us, phone) = (side(), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let flow = Flow::tcp(us.tcp, phone.local_addr().unwrap());
    assert!(!us.endpoint.is_flow_alive(&flow));
    assert!(us.endpoint.connect(&flow).await);
    assert!(us.endpoint.is_flow_alive(&flow));
    let (mut stream, _) = phone.accept().await.unwrap();
    // With the listener closed, only the existing connection reaches the phone.
    drop(phone);
    assert!(us.endpoint.connect(&flow).await);
    let (sink, _events) = events();
    us.endpoint.invite(spec(flow, Some(sdp(1))), sink).unwrap();
    let invite = read(&mut stream, "INVITE ").await;
    assert!(matches!(invite, Message::Request(_)));
}

#[tokio::test]
async fn phone_that_does_not_listen_gets_no_connection() {
    let (us, phone) = (side(), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let flow = Flow::tcp(us.tcp, phone.local_addr().unwrap());
    us.endpoint.set_quiet(true);
    assert!(!us.endpoint.connect(&flow).await, "a quiet node must not connect");
    us.endpoint.set_quiet(false);
    drop(phone);
    assert!(!us.endpoint.connect(&flow).await);
    assert!(!us.endpoint.is_flow_alive(&flow));
}

#[tokio::test]
async fn phone_is_not_refused_while_its_address_changes_hands() {
    let us = side();
    let mut phone = TcpStream::connect(us.tcp).await.unwrap();
    let mut pong = [0; 2];
    phone.write_all(b"\r\n\r\n").await.unwrap();
    phone.read_exact(&mut pong).await.unwrap();
    let vacated = us.endpoint.unbind(crate::common::LOOPBACK).await.unwrap();
    assert!(vacated.had_connections());
    let read = timeout(crate::common::PATIENCE, phone.read(&mut pong)).await;
    assert_eq!(read.unwrap().unwrap(), 0, "the phone sees the close immediately");
    let again = timeout(crate::common::PATIENCE, TcpStream::connect(us.tcp));
    let mut again = std::pin::pin!(again);
    let soon = timeout(Duration::from_millis(100), again.as_mut()).await;
    assert!(soon.is_err(), "neither refused nor accepted: {soon:?}");
    drop(vacated);
    let _next = TcpListener::bind(us.tcp).await.expect("the port is free");
    let again = again.await.expect("the SYN is retransmitted");
    again.expect("the next holder listens");
}

#[tokio::test]
async fn options_answered_by_481_does_not_end_the_call() {
    let (us, phone) = (side(), Script::new().await);
    let (leg, mut events) = us.call(phone.address(), Some(sdp(1)));
    let (invite, _) = phone.request("INVITE").await;
    let answer = response_to(&invite, 200, "", Some("one"))
        .with_header(HeaderName::Contact, format!("<sip:{}>", phone.address()))
        .with_body("application/sdp", sdp(2));
    phone.send(answer.to_bytes(), us.address).await;
    assert!(matches!(events.next().await, LegEvent::Answered { .. }));
    leg.ack(None).unwrap();
    leg.send_options().unwrap();
    let (options, _) = phone.request("OPTIONS").await;
    let unknown = response_to(&options, 481, "", None);
    phone.send(unknown.to_bytes(), us.address).await;
    assert_eq!(events.next().await, LegEvent::Replied { status: 481 });
    assert!(leg.dialog().is_some(), "only a re-INVITE is conclusive");
}

#[tokio::test]
async fn caller_that_is_there_acknowledges_the_answer_again() {
    let (us, phone) = (side(), Script::new().await);
    let invite = phone.with_sdp("INVITE", 1, "a", "");
    phone.send(invite, us.address).await;
    let (leg, mut events) = us.incoming().await;
    leg.answer(sdp(2)).unwrap();
    let answer = phone.response("INVITE", 200).await;
    assert!(leg.probe_with_ok().is_err(), "the 200 is still being retransmitted");
    let tag = answer.headers.to_tag().unwrap().to_owned();
    let ack = phone.text("ACK", 1, "b", &tag, END);
    phone.send(&ack, us.address).await;
    assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
    // Once this is answered, no earlier retransmission is still in flight.
    let options = phone.text("OPTIONS", 2, "c", &tag, END);
    phone.send(options, us.address).await;
    phone.response("OPTIONS", 200).await;
    leg.probe_with_ok().unwrap();
    let again = phone.response("INVITE", 200).await;
    assert_eq!(again.to_bytes(), answer.to_bytes());
    phone.send(&ack, us.address).await;
    assert_eq!(events.next().await, LegEvent::Reacknowledged);
    leg.reinvite(Some(sdp(3))).unwrap();
    assert!(!leg.can_probe_with_ok());
}

#[tokio::test]
async fn bye_reaches_the_right_phone_of_an_extension() {
    let us = side();
    let (stream, leg, mut events) = call_over_tcp(&us).await;
    drop(stream);
    let mut anew = TcpStream::connect(us.tcp).await.unwrap();
    let mut other = TcpStream::connect(us.tcp).await.unwrap();
    register(&us, &leg, &anew);
    register(&us, &leg, &other);
    leg.bye(None).unwrap();
    for (stream, status) in [(&mut other, 481), (&mut anew, 200)] {
        let Message::Request(bye) = read(stream, "BYE ").await else {
            panic!("not a request");
        };
        let answer = response_to(&bye, status, "", None).to_bytes();
        stream.write_all(&answer).await.unwrap();
    }
    assert!(matches!(events.next().await, LegEvent::Ended { .. }));
}

#[tokio::test]
async fn every_request_to_a_phone_behind_a_proxy_names_the_path() {
    let (us, proxy) = (side(), Script::new().await);
    let heir = side();
    let path = [format!("<sip:{};lr>", proxy.address()), String::from("<sip:second.example;lr>")];
    let (sink, mut events) = events();
    let mut spec = spec(Flow::udp(us.address, proxy.address()), Some(sdp(1)));
    spec.route = path.to_vec();
    let leg = us.endpoint.invite(spec, sink).unwrap();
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
    proxy.send(answer.to_bytes(), us.address).await;
    assert!(matches!(events.next().await, LegEvent::Answered { .. }));
    leg.ack(None).unwrap();
    assert_eq!(routes(&proxy.request("ACK").await.0), path);
    // The same must hold after another node has taken over the leg.
    let mut dialog = leg.dialog().unwrap();
    dialog.flow.local = heir.address;
    leg.detach();
    let (sink, _events) = crate::common::events();
    let taken = heir.endpoint.import(dialog, 2, sink).unwrap();
    taken.bye(None).unwrap();
    let (bye, _) = proxy.request("BYE").await;
    assert_eq!(routes(&bye), path);
    assert_eq!(bye.uri.to_string(), "sip:phone@192.0.2.10:5060");
}

#[tokio::test]
async fn second_bye_after_takeover_is_a_repetition() {
    let (us, heir, phone) = (side(), side(), Script::new().await);
    let (sink, mut events) = events();
    let spec = spec(Flow::udp(us.address, phone.address()), Some(sdp(1)));
    let leg = us.endpoint.invite(spec, sink).unwrap();
    let (invite, _) = phone.request("INVITE").await;
    let answer = response_to(&invite, 200, "", Some("one"))
        .with_header(HeaderName::Contact, format!("<sip:{}>", phone.address()))
        .with_body("application/sdp", sdp(2));
    phone.send(answer.to_bytes(), us.address).await;
    assert!(matches!(events.next().await, LegEvent::Answered { .. }));
    leg.ack(None).unwrap();
    let mut dialog = leg.dialog().unwrap();
    dialog.flow.local = heir.address;
    leg.bye(None).unwrap();
    let branch = |bye: &Request| bye.headers.via().unwrap().branch().map(str::to_owned);
    let first = branch(&phone.request("BYE").await.0);
    leg.detach();
    let (sink, _events) = crate::common::events();
    let taken = heir.endpoint.import(dialog, 2, sink).unwrap();
    taken.bye(None).unwrap();
    let second = loop {
        let (bye, from) = phone.request("BYE").await;
        if from == heir.address {
            break branch(&bye);
        }
    };
    assert_eq!(first, second);
}

#[tokio::test]
async fn next_owner_repeats_ack_and_bye_of_the_dead_one() {
    let (us, phone) = (side(), Script::new().await);
    let (leg, mut events) = us.call(phone.address(), Some(sdp(1)));
    let (invite, _) = phone.request("INVITE").await;
    let answer = response_to(&invite, 200, "", Some("one"))
        .with_header(HeaderName::Contact, format!("<sip:{}>", phone.address()))
        .with_body("application/sdp", sdp(2));
    phone.send(answer.to_bytes(), us.address).await;
    assert!(matches!(events.next().await, LegEvent::Answered { .. }));
    let dialog = leg.dialog().unwrap();
    leg.ack(None).unwrap();
    let (first_ack, _) = phone.request("ACK").await;
    leg.bye(None).unwrap();
    let (first_bye, _) = phone.request("BYE").await;

    let heir = heir(&us).await;
    let (sink, _events) = crate::common::events();
    let taken = heir.endpoint.import(dialog, 2, sink).unwrap();
    taken.ack(None).unwrap();
    assert_eq!(phone.request("ACK").await.0, first_ack);
    taken.bye(None).unwrap();
    let number = |bye: &Request| bye.headers.cseq().unwrap().number;
    let second_bye = loop {
        let (bye, _) = phone.request("BYE").await;
        // Skip retransmissions from the old owner.
        if number(&bye) != number(&first_bye) {
            break bye;
        }
    };
    assert!(number(&second_bye) > number(&first_bye));
    assert_eq!(second_bye.headers.via(), first_bye.headers.via());
    assert_eq!(second_bye.headers.call_id(), first_bye.headers.call_id());
}

#[tokio::test]
async fn lost_call_is_ended_from_another_address_by_the_same_bye() {
    let (us, other, phone) = (side(), side(), Script::new().await);
    let (leg, mut events) = us.call(phone.address(), Some(sdp(1)));
    let (invite, _) = phone.request("INVITE").await;
    let answer = response_to(&invite, 200, "", Some("one"))
        .with_header(HeaderName::Contact, format!("<sip:{}>", phone.address()))
        .with_body("application/sdp", sdp(2));
    phone.send(answer.to_bytes(), us.address).await;
    assert!(matches!(events.next().await, LegEvent::Answered { .. }));
    leg.ack(None).unwrap();
    let mut dialog = leg.dialog().unwrap();
    leg.bye(None).unwrap();
    let (first, _) = phone.request("BYE").await;
    us.endpoint.shutdown().await;

    let sent_by = dialog.flow.local;
    dialog.flow.local = other.address;
    let ends = other.endpoint.end_moved_dialog((dialog, sent_by), 2, 41, None);
    let answers = async {
        loop {
            let (bye, from) = phone.request("BYE").await;
            if from == other.address {
                let ok = response_to(&bye, 200, "", None);
                phone.send(ok.to_bytes(), from).await;
                break bye;
            }
        }
    };
    let (status, second) = tokio::join!(ends, answers);
    assert_eq!(status, Ok(200));
    assert_eq!(second.headers.via(), first.headers.via());
}

#[tokio::test]
async fn tcp_phone_behind_proxy_is_reached_after_takeover() {
    let us = side();
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (_stream, leg, _events) = call_over_tcp(&us).await;
    let mut dialog = leg.dialog().unwrap();
    let route = format!("<sip:{};transport=tcp;lr>", proxy.local_addr().unwrap());
    dialog.route_set = vec![route.clone()];
    let imported = dialog.into_resumed(2);
    assert_eq!(imported.flow.protocol, Protocol::Tcp);
    assert_eq!(imported.flow.remote, proxy.local_addr().unwrap());
}

#[tokio::test]
async fn requests_go_to_the_port_a_phone_listens_at() {
    let (us, listens) = (side(), Script::new().await);
    let sends = Script::new().await;
    let text = listens.with_sdp("INVITE", 1, "a", "").replace(";rport", "");
    sends.send(&text, us.address).await;
    let (leg, _events) = us.incoming().await;
    leg.answer(sdp(2)).unwrap();
    let answer = listens.response("INVITE", 200).await;
    let tag = answer.headers.to_tag().unwrap();
    let ack = listens.text("ACK", 1, "b", tag, END);
    sends.send(ack, us.address).await;
    leg.bye(None).unwrap();
    listens.request("BYE").await;
}

#[tokio::test]
async fn behind_a_nat_answers_go_to_where_the_request_came_from() {
    let (us, phone) = (side(), Script::new().await);
    let own = phone.address().to_string();
    let text = phone.text("OPTIONS", 1, "a", "", END);
    let text = text.replace(";rport", "").replace(&own, "192.168.1.7:5060");
    phone.send(text, us.address).await;
    phone.response("OPTIONS", 200).await;
}

#[tokio::test]
async fn idle_connections_keep_nobody_out() {
    let us = side_with(false, |config| config.connections_max = 16);
    let mut idle = Vec::new();
    for _ in 0..100 {
        idle.push(TcpStream::connect(us.tcp).await.unwrap());
    }
    let mut phone = TcpStream::connect(us.tcp).await.unwrap();
    let script = Script::new().await;
    let options = script.text("OPTIONS", 1, "a", "", END);
    phone.write_all(options.as_bytes()).await.unwrap();
    read(&mut phone, "SIP/2.0 200").await;
}

#[tokio::test]
async fn a_description_in_one_part_of_a_body_is_taken() {
    let (us, script) = (side(), Script::new().await);
    let text = sdp(1);
    for (handling, taken) in [("optional", true), ("required", false)] {
        let body = format!(
            "--x\r\nContent-Type: application/sdp\r\n\r\n{text}\r\n\
             --x\r\nContent-Type: application/isup\r\n\
             Content-Disposition: signal;handling={handling}\r\n\r\n01\r\n--x--\r\n"
        );
        let extra = format!("c: multipart/mixed;boundary=x\r\nl: {}\r\n\r\n{body}", body.len());
        let invite = script.text("INVITE", 1, handling, "", &extra);
        script.send(invite, us.address).await;
        if taken {
            let invite = us.invite().await;
            assert_eq!(invite.sdp().as_deref(), Some(text.as_str()));
            let busy = invite.response(486);
            invite.reject(&busy);
            script.response("INVITE", 486).await;
        } else {
            let refused = script.response("INVITE", 415).await;
            let accepted = refused.headers.get(&HeaderName::Accept).unwrap();
            assert!(accepted.contains("multipart/mixed"));
        }
    }
}
