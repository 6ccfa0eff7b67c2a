//! TLS and WebSocket: inbound connections from phones and browsers, and outbound connections to servers.

use crate::common::{END, LOOPBACK, PATIENCE, Queue, Seen, events, sdp, spec};
use futures_util::{SinkExt, StreamExt};
use rustls::client::ResolvesClientCert;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, RootCertStore, SignatureScheme};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use strowger_sip::endpoint::{Endpoint, EndpointConfig, Handler, IncomingInvite, IncomingRequest};
use strowger_sip::leg::LegEvent;
use strowger_sip::message::{HeaderName, Message, Request, Uri, parse};
use strowger_sip::stats::DropReason;
use strowger_sip::transport::{BoundAddresses, Flow, Ports, Protocol, TlsClient, TlsServer};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::http::HeaderValue;
use tokio_tungstenite::tungstenite::{Error, Message as Frame};
use tokio_tungstenite::{WebSocketStream, client_async};

const NAME: &str = "exchange.invalid";
/// The allowed WebSocket origin.
const PAGE: &str = "https://crm.example";

/// A server certificate that can be replaced at runtime.
#[derive(Debug)]
struct Shown(Mutex<Arc<CertifiedKey>>);

impl ResolvesServerCert for Shown {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.0.lock().unwrap()))
    }
}

fn certificate() -> (CertificateDer<'static>, Arc<CertifiedKey>) {
    let made = rcgen::generate_simple_self_signed([NAME.to_owned()]).unwrap();
    let der = made.cert.der().clone();
    let key = PrivatePkcs8KeyDer::from(made.signing_key.serialize_der());
    let provider = rustls::crypto::ring::default_provider();
    let key = CertifiedKey::from_der(vec![der.clone()], PrivateKeyDer::from(key), &provider);
    (der, Arc::new(key.unwrap()))
}

fn trusting(certificate: &CertificateDer<'static>) -> RootCertStore {
    let mut roots = RootCertStore::empty();
    roots.add(certificate.clone()).unwrap();
    roots
}

/// A client certificate, presented always or only if the server lists the given CA.
#[derive(Debug)]
struct OwnKey(Arc<CertifiedKey>, Option<Vec<u8>>);

impl ResolvesClientCert for OwnKey {
    fn resolve(&self, authorities: &[&[u8]], _schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let own = self.1.as_deref();
        let is_shown = own.is_none_or(|own| authorities.contains(&own));
        is_shown.then(|| Arc::clone(&self.0))
    }

    fn has_certs(&self) -> bool {
        true
    }
}

/// Queues callbacks, and provides one TLS server and the clients that must authenticate.
struct Judge {
    queue: Queue,
    server: Option<TlsServer>,
    clients: Mutex<Vec<TlsClient>>,
    proved: Mutex<Vec<bool>>,
}

impl Handler for Judge {
    fn on_request(&self, request: IncomingRequest) {
        self.queue.on_request(request);
    }

    fn on_invite(&self, invite: IncomingInvite) {
        self.queue.on_invite(invite);
    }

    fn tls_server_at(&self, _remote: SocketAddr) -> Option<TlsServer> {
        self.server.clone()
    }

    fn tls_clients_at(&self, _remote: SocketAddr) -> Vec<TlsClient> {
        self.clients.lock().unwrap().clone()
    }

    fn on_tls_handshake(&self, _remote: SocketAddr, outcome: Result<(), String>) {
        self.proved.lock().unwrap().push(outcome.is_ok());
    }

    fn allows_origin(&self, origin: &str) -> bool {
        origin == PAGE
    }
}

struct Exchange {
    endpoint: Endpoint,
    bound: BoundAddresses,
    /// Serves `certificate`, which clients use as their trust anchor.
    shown: Arc<Shown>,
    certificate: CertificateDer<'static>,
    seen: UnboundedReceiver<Seen>,
    judge: Arc<Judge>,
}

fn exchange(server: Option<TlsServer>, adjust: impl FnOnce(&mut EndpointConfig)) -> Exchange {
    let (sender, seen) = unbounded_channel();
    let (certificate, key) = certificate();
    let shown = Arc::new(Shown(Mutex::new(key)));
    let judge =
        Arc::new(Judge { queue: Queue(sender, false), server, clients: Mutex::default(), proved: Mutex::default() });
    let mut config = EndpointConfig::new(crate::common::KEY);
    config.intervals = crate::common::intervals();
    config.certificate = Some(Arc::clone(&shown) as Arc<dyn ResolvesServerCert>);
    adjust(&mut config);
    let endpoint = Endpoint::start(config, Arc::clone(&judge) as Arc<dyn Handler>);
    let ports = Ports { udp: 0, tcp: Some(0), tls: Some(0), ws: Some(0), wss: Some(0) };
    let bound = endpoint.bind_ports(LOOPBACK, &ports).unwrap();
    Exchange { endpoint, bound, shown, certificate, seen, judge }
}

impl Exchange {
    async fn seen(&mut self) -> Seen {
        let seen = timeout(PATIENCE, self.seen.recv()).await;
        seen.expect("timed out waiting for a handler event").unwrap()
    }

    /// Answers the next REGISTER and returns its flow.
    async fn registered(&mut self) -> Flow {
        let Seen::Request(request) = self.seen().await else {
            panic!("not a REGISTER");
        };
        let (flow, response) = (request.flow(), request.response(200));
        request.respond(&response);
        flow
    }

    fn dropped(&self, cause: DropReason) -> u64 {
        self.endpoint.stats().dropped_total(cause)
    }
}

async fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    let looking = async {
        while !is_so() {
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(PATIENCE, looking).await.expect(what);
}

async fn connect(to: SocketAddr, trusted: &CertificateDer<'static>) -> std::io::Result<TlsStream<TcpStream>> {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(trusting(trusted))
        .with_no_client_auth();
    let stream = TcpStream::connect(to).await?;
    let name = ServerName::try_from(NAME).unwrap();
    TlsConnector::from(Arc::new(config)).connect(name, stream).await
}

/// A request from a phone with an unroutable Via and Contact.
fn request(method: &str, protocol: Protocol, n: u32) -> String {
    let protocol = protocol.as_str();
    format!(
        "{method} sip:demo.invalid SIP/2.0\r\n\
         Via: SIP/2.0/{protocol} phone.invalid;branch=z9hG4bK{n}\r\nMax-Forwards: 70\r\n\
         From: <sip:1001@demo.invalid>;tag=a\r\nTo: <sip:1001@demo.invalid>\r\n\
         Call-ID: {method}{n}\r\nCSeq: {n} {method}\r\n\
         Contact: <sip:1001@phone.invalid;transport=ws>\r\n{END}"
    )
}

/// The next message on a stream.
async fn next(stream: &mut (impl AsyncRead + Unpin)) -> Message {
    let mut held = Vec::new();
    loop {
        let mut chunk = [0; 4_096];
        let reading = timeout(PATIENCE, stream.read(&mut chunk));
        let length = reading.await.expect("timed out waiting for data").unwrap();
        assert!(length > 0, "closed");
        held.extend_from_slice(&chunk[..length]);
        if let Ok(message) = parse(&held) {
            return message;
        }
    }
}

async fn asks(stream: &mut (impl AsyncRead + AsyncWrite + Unpin), n: u32) {
    let options = request("OPTIONS", Protocol::Tls, n);
    stream.write_all(options.as_bytes()).await.unwrap();
    stream.flush().await.unwrap();
    let Message::Response(response) = next(stream).await else {
        panic!("not a response");
    };
    assert_eq!(response.status, 200);
}

fn is_invite(message: Message) -> Request {
    match message {
        Message::Request(request) if request.method.as_str() == "INVITE" => request,
        other => panic!("not an INVITE: {other:?}"),
    }
}

#[tokio::test]
async fn phone_is_called_over_the_tls_connection_it_opened() {
    let mut us = exchange(None, |_| {});
    let tls = us.bound.tls.unwrap();
    let mut phone = connect(tls, &us.certificate).await.unwrap();
    let register = request("REGISTER", Protocol::Tls, 1);
    phone.write_all(register.as_bytes()).await.unwrap();
    phone.flush().await.unwrap();
    let flow = us.registered().await;
    assert_eq!((flow.protocol, flow.local), (Protocol::Tls, tls));
    assert!(matches!(next(&mut phone).await, Message::Response(_)));
    for (target, contact) in [
        ("sip:1001@phone.invalid", format!("<sip:{tls};transport=tls>")),
        ("sips:1001@phone.invalid", format!("<sips:{tls}>")),
    ] {
        let (sink, _events) = events();
        let mut spec = spec(flow, Some(sdp(1)));
        spec.target = Uri::parse(target).unwrap();
        let _leg = us.endpoint.invite(spec, sink).unwrap();
        let invite = is_invite(next(&mut phone).await);
        let via = invite.headers.get(&HeaderName::Via).unwrap();
        assert!(via.starts_with(&format!("SIP/2.0/TLS {tls};")), "{via}");
        let own = invite.headers.get(&HeaderName::Contact);
        assert_eq!(own, Some(contact.as_str()));
    }
    drop(phone);
    until("the connection is gone", || !us.endpoint.is_flow_alive(&flow)).await;
    let (sink, mut at_caller) = events();
    let _leg = us.endpoint.invite(spec(flow, Some(sdp(1))), sink).unwrap();
    // We never connect to a phone over TLS, so the call fails immediately.
    let failed = at_caller.next().await;
    assert!(matches!(failed, LegEvent::Failed { status: 503, .. }));
}

#[tokio::test]
async fn calls_go_only_to_a_server_that_proves_its_name() {
    let mut far = exchange(None, |_| {});
    let (stranger, _) = certificate();
    let own = || far.certificate.clone();
    let known = |host: &str, authority: &CertificateDer<'static>, pinned: Vec<_>| {
        TlsServer::new(host, trusting(authority), pinned, None).unwrap()
    };
    let servers = [
        (known(NAME, &own(), Vec::new()), true),
        (known("other.invalid", &own(), Vec::new()), false),
        (known(NAME, &stranger, Vec::new()), false),
        // A pinned certificate is accepted regardless of its name.
        (known("192.0.2.50", &stranger, vec![own()]), true),
    ];
    for (server, is_right) in servers {
        let us = exchange(Some(server), |_| {});
        let (from, to) = (us.bound.tls.unwrap(), far.bound.tls.unwrap());
        let (sink, mut at_caller) = events();
        let flow = Flow::new(Protocol::Tls, from, to);
        let _leg = us.endpoint.invite(spec(flow, Some(sdp(1))), sink).unwrap();
        if is_right {
            let Seen::Invite(invite) = far.seen().await else {
                panic!("not an INVITE");
            };
            assert_eq!(invite.flow().protocol, Protocol::Tls);
            let busy = invite.response(486);
            invite.reject(&busy);
        }
        let expected = if is_right { 486 } else { 503 };
        match at_caller.next().await {
            LegEvent::Failed { status, .. } => assert_eq!(status, expected),
            other => panic!("{other:?}"),
        }
        assert_eq!(*us.judge.proved.lock().unwrap(), [is_right]);
    }
}

/// The TLS client `branch`, expected to present a certificate for this host from this CA.
fn branch(host: &str, authority: &CertificateDer<'static>, pinned: Vec<CertificateDer<'static>>) -> TlsClient {
    let name = "branch".to_owned();
    TlsClient::new(name, &[host.to_owned()], trusting(authority), pinned).unwrap()
}

impl Exchange {
    /// Receives a call from another PBX with this client certificate; returns that PBX and the call's flow.
    async fn called_by(&mut self, shown: Option<OwnKey>) -> (Self, Flow) {
        let shown = shown.map(|key| Arc::new(key) as Arc<dyn ResolvesClientCert>);
        let server = TlsServer::new(NAME, trusting(&self.certificate), Vec::new(), shown).unwrap();
        let far = exchange(Some(server), |_| {});
        let (from, to) = (far.bound.tls.unwrap(), self.bound.tls.unwrap());
        let (sink, _at_caller) = events();
        let flow = Flow::new(Protocol::Tls, from, to);
        let _leg = far.endpoint.invite(spec(flow, Some(sdp(1))), sink).unwrap();
        let Seen::Invite(invite) = self.seen().await else {
            panic!("not an INVITE");
        };
        let busy = invite.response(486);
        let flow = invite.flow();
        invite.reject(&busy);
        (far, flow)
    }
}

#[tokio::test]
async fn far_end_that_connects_is_known_by_its_certificate() {
    let mut us = exchange(None, |_| {});
    let ((theirs, key), (stranger, other)) = (certificate(), certificate());
    let expected = branch(NAME, &theirs, Vec::new());
    let elsewhere = branch("other.invalid", &theirs, Vec::new());
    let pinned = branch("192.0.2.50", &stranger, vec![theirs.clone()]);
    for (expected, shown, has_proved) in [
        (vec![expected.clone()], Some(&key), true),
        (vec![expected.clone()], Some(&other), false),
        // A phone may be behind the same address.
        (vec![expected.clone()], None, false),
        (vec![elsewhere.clone()], Some(&key), false),
        (vec![elsewhere, expected], Some(&key), true),
        (vec![pinned], Some(&key), true),
        (Vec::new(), Some(&key), false),
    ] {
        *us.judge.clients.lock().unwrap() = expected;
        let shown = shown.map(|key| OwnKey(Arc::clone(key), None));
        let (_far, flow) = us.called_by(shown).await;
        assert_eq!(us.endpoint.is_peer_verified(&flow, "branch"), has_proved);
        assert!(!us.endpoint.is_peer_verified(&flow, "town"), "verified only as its own name");
    }
}

#[tokio::test]
async fn far_end_is_told_whose_certificate_is_wanted() {
    let mut us = exchange(None, |_| {});
    let (theirs, key) = certificate();
    let subjects = trusting(&theirs).subjects();
    let authority: &[u8] = subjects[0].as_ref();
    let silent = branch(NAME, &theirs, Vec::new());
    let telling = silent.clone().with_ca_hints(vec![authority.to_vec()]);
    for (expected, has_proved) in [(silent, false), (telling, true)] {
        *us.judge.clients.lock().unwrap() = vec![expected];
        let shy = OwnKey(Arc::clone(&key), Some(authority.to_vec()));
        let (_far, flow) = us.called_by(Some(shy)).await;
        assert_eq!(us.endpoint.is_peer_verified(&flow, "branch"), has_proved);
    }
}

#[tokio::test]
async fn unfinished_handshakes_keep_nobody_out() {
    let us = exchange(None, |config| config.connections_max = 16);
    let tls = us.bound.tls.unwrap();
    let mut junk = TcpStream::connect(tls).await.unwrap();
    junk.write_all(b"OPTIONS sip:x SIP/2.0\r\n\r\n").await.unwrap();
    let failed = || us.dropped(DropReason::HandshakeFailed) == 1;
    until("the handshake failure is counted", failed).await;
    let mut idle = Vec::new();
    for _ in 0..100 {
        idle.push(TcpStream::connect(tls).await.unwrap());
    }
    let mut phone = connect(tls, &us.certificate).await.unwrap();
    asks(&mut phone, 1).await;
    assert!(us.dropped(DropReason::ConnectionLimit) > 0);
}

#[tokio::test]
async fn unfinished_handshakes_push_out_no_registered_phone() {
    let mut us = exchange(None, |config| config.connections_max = 16);
    let [tls, ws, wss] = [us.bound.tls, us.bound.ws, us.bound.wss].map(Option::unwrap);
    let mut phone = connect(tls, &us.certificate).await.unwrap();
    let register = request("REGISTER", Protocol::Tls, 1);
    phone.write_all(register.as_bytes()).await.unwrap();
    phone.flush().await.unwrap();
    let flow = us.registered().await;
    us.endpoint.retain_flow(&flow, PATIENCE * 10);
    assert!(matches!(next(&mut phone).await, Message::Response(_)));
    let mut idle = Vec::new();
    for port in [tls, ws, wss].into_iter().cycle().take(99) {
        idle.push(TcpStream::connect(port).await.unwrap());
    }
    let are_closed = || us.dropped(DropReason::ConnectionLimit) > 0;
    until("idle connections are evicted", are_closed).await;
    asks(&mut phone, 2).await;
}

#[tokio::test]
async fn slow_reader_loses_messages_and_holds_up_nobody() {
    let mut us = exchange(None, |_| {});
    let tls = us.bound.tls.unwrap();
    let mut slow = connect(tls, &us.certificate).await.unwrap();
    let register = request("REGISTER", Protocol::Tls, 1);
    slow.write_all(register.as_bytes()).await.unwrap();
    slow.flush().await.unwrap();
    let flow = us.registered().await;
    let long = bytes::Bytes::from(vec![b'x'; 60_000]);
    let full = || {
        let mut sent = (0..100).map(|_| us.endpoint.send_raw(&flow, &long));
        assert!(sent.all(|sent| sent));
        us.dropped(DropReason::WriteQueueFull) > 0
    };
    until("the write queue is full", full).await;
    let mut other = connect(tls, &us.certificate).await.unwrap();
    asks(&mut other, 2).await;
}

#[tokio::test]
async fn renewed_certificate_is_shown_to_the_next_phone() {
    let us = exchange(None, |_| {});
    let tls = us.bound.tls.unwrap();
    let mut before = connect(tls, &us.certificate).await.unwrap();
    let (renewed, key) = certificate();
    *us.shown.0.lock().unwrap() = key;
    assert!(connect(tls, &us.certificate).await.is_err());
    let mut after = connect(tls, &renewed).await.unwrap();
    asks(&mut after, 1).await;
    asks(&mut before, 2).await;
}

#[tokio::test]
async fn address_is_served_while_another_program_has_its_tls_port() {
    let us = exchange(None, |_| {});
    us.endpoint.unbind(LOOPBACK).await;
    let other = std::net::TcpListener::bind((LOOPBACK, 0)).unwrap();
    let port = other.local_addr().unwrap();
    let ports = Ports { tls: Some(port.port()), ..Ports::default() };
    let bound = us.endpoint.bind_ports(LOOPBACK, &ports).unwrap();
    assert_eq!(bound.tls, None);
    assert_eq!(us.endpoint.conflicting_ports(), [port]);
    drop(other);
    until("the port is bound", || us.endpoint.conflicting_ports().is_empty()).await;
    let mut phone = connect(port, &us.certificate).await.unwrap();
    asks(&mut phone, 1).await;
}

/// Opens a WebSocket with this Origin and these subprotocols.
async fn browse<S>(
    stream: S,
    (origin, offered): (Option<&'static str>, Option<&'static str>),
) -> Result<WebSocketStream<S>, Error>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let mut request = format!("ws://{NAME}/").into_client_request()?;
    let headers = request.headers_mut();
    if let Some(origin) = origin {
        headers.insert("Origin", HeaderValue::from_static(origin));
    }
    if let Some(offered) = offered {
        headers.insert("Sec-WebSocket-Protocol", HeaderValue::from_static(offered));
    }
    client_async(request, stream).await.map(|(socket, _)| socket)
}

async fn heard<S>(socket: &mut WebSocketStream<S>) -> Message
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let frame = timeout(PATIENCE, socket.next()).await;
    let frame = frame.expect("timed out waiting for a frame").unwrap().unwrap();
    assert!(frame.is_text(), "browser clients expect text frames");
    parse(&frame.into_data()).unwrap()
}

/// Registers a browser, and calls it.
async fn is_reached<S>(us: &mut Exchange, protocol: Protocol, stream: S)
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let mut browser = browse(stream, (Some(PAGE), Some("sip"))).await.unwrap();
    let register = Frame::text(request("REGISTER", protocol, 1));
    browser.send(register).await.unwrap();
    let flow = us.registered().await;
    assert_eq!(flow.protocol, protocol);
    assert!(matches!(heard(&mut browser).await, Message::Response(_)));
    let (sink, _events) = events();
    let _leg = us.endpoint.invite(spec(flow, Some(sdp(1))), sink).unwrap();
    let invite = is_invite(heard(&mut browser).await);
    let via = invite.headers.get(&HeaderName::Via).unwrap();
    let name = protocol.as_str();
    assert!(via.starts_with(&format!("SIP/2.0/{name} {}", flow.local)));
    let contact = invite.headers.get(&HeaderName::Contact);
    let own = format!("<sip:{};transport=ws>", flow.local);
    assert_eq!(contact, Some(own.as_str()));
}

#[tokio::test]
async fn browser_is_called_over_the_websocket_it_opened() {
    let mut us = exchange(None, |_| {});
    let plain = TcpStream::connect(us.bound.ws.unwrap()).await.unwrap();
    is_reached(&mut us, Protocol::Ws, plain).await;
    let secure = connect(us.bound.wss.unwrap(), &us.certificate).await;
    is_reached(&mut us, Protocol::Wss, secure.unwrap()).await;
}

#[tokio::test]
async fn pages_of_strangers_and_other_subprotocols_are_refused() {
    let us = exchange(None, |_| {});
    for (from, expected) in [
        ((Some("https://evil.example"), Some("sip")), Some(403)),
        ((Some(PAGE), Some("chat, mqtt")), Some(400)),
        ((Some(PAGE), None), Some(400)),
        // Non-browser clients send no Origin.
        ((None, Some("chat, sip")), None),
    ] {
        let stream = TcpStream::connect(us.bound.ws.unwrap()).await.unwrap();
        let status = match browse(stream, from).await {
            Ok(_) => None,
            Err(Error::Http(answer)) => Some(answer.status().as_u16()),
            Err(other) => panic!("{other:?}"),
        };
        assert_eq!(status, expected, "{from:?}");
    }
    until("all failures are counted", || us.dropped(DropReason::HandshakeFailed) == 3).await;
}

#[tokio::test]
async fn browser_that_sends_too_much_at_once_is_cut_off() {
    let us = exchange(None, |_| {});
    let stream = TcpStream::connect(us.bound.ws.unwrap()).await.unwrap();
    let mut browser = browse(stream, (None, Some("sip"))).await.unwrap();
    let long = "x".repeat(strowger_sip::limits::MESSAGE_BYTES_MAX + 1);
    // The PBX may close before everything is sent.
    let _ = browser.send(Frame::text(long)).await;
    until("the bad frame is counted", || us.dropped(DropReason::BadFrame) == 1).await;
}
