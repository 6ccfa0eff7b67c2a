//! TLS and WebSocket: inbound connections from phones and browsers, and outbound connections to servers.

use crate::common::{EMPTY_BODY, HandlerEvent, LOOPBACK, QueueHandler, TIMEOUT, events, sdp, spec};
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
const ALLOWED_ORIGIN: &str = "https://crm.example";

/// A server certificate that can be replaced at runtime.
#[derive(Debug)]
struct SwappableCert(Mutex<Arc<CertifiedKey>>);

impl ResolvesServerCert for SwappableCert {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.0.lock().unwrap()))
    }
}

fn certificate() -> (CertificateDer<'static>, Arc<CertifiedKey>) {
    let generated = rcgen::generate_simple_self_signed([NAME.to_owned()]).unwrap();
    let der = generated.cert.der().clone();
    let key = PrivatePkcs8KeyDer::from(generated.signing_key.serialize_der());
    let provider = strowger_types::tls_provider!();
    let key = CertifiedKey::from_der(vec![der.clone()], PrivateKeyDer::from(key), &provider);
    (der, Arc::new(key.unwrap()))
}

fn root_store(certificate: &CertificateDer<'static>) -> RootCertStore {
    let mut roots = RootCertStore::empty();
    roots.add(certificate.clone()).unwrap();
    roots
}

/// A client certificate, presented always or only if the server lists the given CA.
#[derive(Debug)]
struct ClientCert(Arc<CertifiedKey>, Option<Vec<u8>>);

impl ResolvesClientCert for ClientCert {
    fn resolve(&self, authorities: &[&[u8]], _schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let required_ca = self.1.as_deref();
        let is_presented = required_ca.is_none_or(|required_ca| authorities.contains(&required_ca));
        is_presented.then(|| Arc::clone(&self.0))
    }

    fn has_certs(&self) -> bool {
        true
    }
}

/// Queues callbacks, and provides one TLS server and the clients that must authenticate.
struct TlsHandler {
    queue: QueueHandler,
    server: Option<TlsServer>,
    clients: Mutex<Vec<TlsClient>>,
    handshake_results: Mutex<Vec<bool>>,
}

impl Handler for TlsHandler {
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
        self.handshake_results.lock().unwrap().push(outcome.is_ok());
    }

    fn allows_origin(&self, origin: &str) -> bool {
        origin == ALLOWED_ORIGIN
    }
}

struct TestPbx {
    endpoint: Endpoint,
    bound: BoundAddresses,
    /// Serves `certificate`, which clients use as their trust anchor.
    cert_resolver: Arc<SwappableCert>,
    certificate: CertificateDer<'static>,
    handler_events: UnboundedReceiver<HandlerEvent>,
    handler: Arc<TlsHandler>,
}

fn start_pbx(server: Option<TlsServer>, configure: impl FnOnce(&mut EndpointConfig)) -> TestPbx {
    let (sender, handler_events) = unbounded_channel();
    let (certificate, key) = certificate();
    let cert_resolver = Arc::new(SwappableCert(Mutex::new(key)));
    let handler = Arc::new(TlsHandler {
        queue: QueueHandler(sender, false),
        server,
        clients: Mutex::default(),
        handshake_results: Mutex::default(),
    });
    let mut config = EndpointConfig::new(crate::common::KEY);
    config.intervals = crate::common::intervals();
    config.certificate = Some(Arc::clone(&cert_resolver) as Arc<dyn ResolvesServerCert>);
    configure(&mut config);
    let endpoint = Endpoint::start(config, Arc::clone(&handler) as Arc<dyn Handler>);
    let ports = Ports { udp: 0, tcp: Some(0), tls: Some(0), ws: Some(0), wss: Some(0) };
    let bound = endpoint.bind_ports(LOOPBACK, &ports).unwrap();
    TestPbx { endpoint, bound, cert_resolver, certificate, handler_events, handler }
}

impl TestPbx {
    async fn next_event(&mut self) -> HandlerEvent {
        let event = timeout(TIMEOUT, self.handler_events.recv()).await;
        event.expect("timed out waiting for a handler event").unwrap()
    }

    /// Answers the next REGISTER and returns its flow.
    async fn accept_register(&mut self) -> Flow {
        let HandlerEvent::Request(request) = self.next_event().await else {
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

async fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    let poll = async {
        while !condition() {
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(TIMEOUT, poll).await.expect(what);
}

async fn connect(to: SocketAddr, trusted: &CertificateDer<'static>) -> std::io::Result<TlsStream<TcpStream>> {
    let provider = Arc::new(strowger_types::tls_provider!());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(root_store(trusted))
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
         Contact: <sip:1001@phone.invalid;transport=ws>\r\n{EMPTY_BODY}"
    )
}

/// The next message on a stream.
async fn next_message(stream: &mut (impl AsyncRead + Unpin)) -> Message {
    let mut buffer = Vec::new();
    loop {
        let mut chunk = [0; 4_096];
        let reading = timeout(TIMEOUT, stream.read(&mut chunk));
        let length = reading.await.expect("timed out waiting for data").unwrap();
        assert!(length > 0, "closed");
        buffer.extend_from_slice(&chunk[..length]);
        if let Ok(message) = parse(&buffer) {
            return message;
        }
    }
}

async fn assert_options_ok(stream: &mut (impl AsyncRead + AsyncWrite + Unpin), n: u32) {
    let options = request("OPTIONS", Protocol::Tls, n);
    stream.write_all(options.as_bytes()).await.unwrap();
    stream.flush().await.unwrap();
    let Message::Response(response) = next_message(stream).await else {
        panic!("not a response");
    };
    assert_eq!(response.status, 200);
}

fn expect_invite(message: Message) -> Request {
    match message {
        Message::Request(request) if request.method.as_str() == "INVITE" => request,
        other => panic!("not an INVITE: {other:?}"),
    }
}

#[tokio::test]
async fn phone_is_called_over_the_tls_connection_it_opened() {
    let mut pbx = start_pbx(None, |_| {});
    let tls = pbx.bound.tls.unwrap();
    let mut phone = connect(tls, &pbx.certificate).await.unwrap();
    let register = request("REGISTER", Protocol::Tls, 1);
    phone.write_all(register.as_bytes()).await.unwrap();
    phone.flush().await.unwrap();
    let flow = pbx.accept_register().await;
    assert_eq!((flow.protocol, flow.local), (Protocol::Tls, tls));
    assert!(matches!(next_message(&mut phone).await, Message::Response(_)));
    for (target, contact) in [
        ("sip:1001@phone.invalid", format!("<sip:{tls};transport=tls>")),
        ("sips:1001@phone.invalid", format!("<sips:{tls}>")),
    ] {
        let (sink, _events) = events();
        let mut spec = spec(flow, Some(sdp(1)));
        spec.target = Uri::parse(target).unwrap();
        let _leg = pbx.endpoint.invite(spec, sink).unwrap();
        let invite = expect_invite(next_message(&mut phone).await);
        let via = invite.headers.get(&HeaderName::Via).unwrap();
        assert!(via.starts_with(&format!("SIP/2.0/TLS {tls};")), "{via}");
        let our_contact = invite.headers.get(&HeaderName::Contact);
        assert_eq!(our_contact, Some(contact.as_str()));
    }
    drop(phone);
    wait_until("the connection is gone", || !pbx.endpoint.is_flow_alive(&flow)).await;
    let (sink, mut caller_events) = events();
    let _leg = pbx.endpoint.invite(spec(flow, Some(sdp(1))), sink).unwrap();
    // We never connect to a phone over TLS, so the call fails immediately.
    let failed = caller_events.next().await;
    assert!(matches!(failed, LegEvent::Failed { status: 503, .. }));
}

#[tokio::test]
async fn outbound_tls_verifies_the_server_certificate() {
    let mut remote = start_pbx(None, |_| {});
    let (unrelated, _) = certificate();
    let server_cert = || remote.certificate.clone();
    let tls_server = |host: &str, authority: &CertificateDer<'static>, pinned: Vec<_>| {
        TlsServer::new(host, root_store(authority), pinned, None).unwrap()
    };
    let servers = [
        (tls_server(NAME, &server_cert(), Vec::new()), true),
        (tls_server("other.invalid", &server_cert(), Vec::new()), false),
        (tls_server(NAME, &unrelated, Vec::new()), false),
        // A pinned certificate is accepted regardless of its name.
        (tls_server("192.0.2.50", &unrelated, vec![server_cert()]), true),
    ];
    for (server, is_valid) in servers {
        let pbx = start_pbx(Some(server), |_| {});
        let (from, to) = (pbx.bound.tls.unwrap(), remote.bound.tls.unwrap());
        let (sink, mut caller_events) = events();
        let flow = Flow::new(Protocol::Tls, from, to);
        let _leg = pbx.endpoint.invite(spec(flow, Some(sdp(1))), sink).unwrap();
        if is_valid {
            let HandlerEvent::Invite(invite) = remote.next_event().await else {
                panic!("not an INVITE");
            };
            assert_eq!(invite.flow().protocol, Protocol::Tls);
            let busy = invite.response(486);
            invite.reject(&busy);
        }
        let expected = if is_valid { 486 } else { 503 };
        match caller_events.next().await {
            LegEvent::Failed { status, .. } => assert_eq!(status, expected),
            other => panic!("{other:?}"),
        }
        assert_eq!(*pbx.handler.handshake_results.lock().unwrap(), [is_valid]);
    }
}

/// The TLS client `branch_client`, expected to present a certificate for this host from this CA.
fn branch_client(host: &str, authority: &CertificateDer<'static>, pinned: Vec<CertificateDer<'static>>) -> TlsClient {
    let name = "branch".to_owned();
    TlsClient::new(name, &[host.to_owned()], root_store(authority), pinned).unwrap()
}

impl TestPbx {
    /// Receives a call from another PBX with this client certificate; returns that PBX and the call's flow.
    async fn called_by(&mut self, client_cert: Option<ClientCert>) -> (Self, Flow) {
        let client_cert = client_cert.map(|key| Arc::new(key) as Arc<dyn ResolvesClientCert>);
        let server = TlsServer::new(NAME, root_store(&self.certificate), Vec::new(), client_cert).unwrap();
        let remote = start_pbx(Some(server), |_| {});
        let (from, to) = (remote.bound.tls.unwrap(), self.bound.tls.unwrap());
        let (sink, _caller_events) = events();
        let flow = Flow::new(Protocol::Tls, from, to);
        let _leg = remote.endpoint.invite(spec(flow, Some(sdp(1))), sink).unwrap();
        let HandlerEvent::Invite(invite) = self.next_event().await else {
            panic!("not an INVITE");
        };
        let busy = invite.response(486);
        let flow = invite.flow();
        invite.reject(&busy);
        (remote, flow)
    }
}

#[tokio::test]
async fn inbound_peer_is_verified_by_client_certificate() {
    let mut pbx = start_pbx(None, |_| {});
    let ((peer_cert, key), (unrelated, other)) = (certificate(), certificate());
    let expected = branch_client(NAME, &peer_cert, Vec::new());
    let wrong_host = branch_client("other.invalid", &peer_cert, Vec::new());
    let pinned = branch_client("192.0.2.50", &unrelated, vec![peer_cert.clone()]);
    for (expected, client_cert, is_verified) in [
        (vec![expected.clone()], Some(&key), true),
        (vec![expected.clone()], Some(&other), false),
        // A phone may be behind the same address.
        (vec![expected.clone()], None, false),
        (vec![wrong_host.clone()], Some(&key), false),
        (vec![wrong_host, expected], Some(&key), true),
        (vec![pinned], Some(&key), true),
        (Vec::new(), Some(&key), false),
    ] {
        *pbx.handler.clients.lock().unwrap() = expected;
        let client_cert = client_cert.map(|key| ClientCert(Arc::clone(key), None));
        let (_remote, flow) = pbx.called_by(client_cert).await;
        assert_eq!(pbx.endpoint.is_peer_verified(&flow, "branch"), is_verified);
        assert!(!pbx.endpoint.is_peer_verified(&flow, "town"), "verified only as its own name");
    }
}

#[tokio::test]
async fn certificate_request_carries_ca_hints() {
    let mut pbx = start_pbx(None, |_| {});
    let (peer_cert, key) = certificate();
    let subjects = root_store(&peer_cert).subjects();
    let authority: &[u8] = subjects[0].as_ref();
    let without_hints = branch_client(NAME, &peer_cert, Vec::new());
    let with_hints = without_hints.clone().with_ca_hints(vec![authority.to_vec()]);
    for (expected, is_verified) in [(without_hints, false), (with_hints, true)] {
        *pbx.handler.clients.lock().unwrap() = vec![expected];
        let needs_hint = ClientCert(Arc::clone(&key), Some(authority.to_vec()));
        let (_remote, flow) = pbx.called_by(Some(needs_hint)).await;
        assert_eq!(pbx.endpoint.is_peer_verified(&flow, "branch"), is_verified);
    }
}

#[tokio::test]
async fn stalled_handshakes_cannot_lock_out_new_phones() {
    let pbx = start_pbx(None, |config| config.connections_max = 16);
    let tls = pbx.bound.tls.unwrap();
    let mut junk = TcpStream::connect(tls).await.unwrap();
    junk.write_all(b"OPTIONS sip:x SIP/2.0\r\n\r\n").await.unwrap();
    let failed = || pbx.dropped(DropReason::HandshakeFailed) == 1;
    wait_until("the handshake failure is counted", failed).await;
    let mut idle = Vec::new();
    for _ in 0..100 {
        idle.push(TcpStream::connect(tls).await.unwrap());
    }
    let mut phone = connect(tls, &pbx.certificate).await.unwrap();
    assert_options_ok(&mut phone, 1).await;
    assert!(pbx.dropped(DropReason::ConnectionLimit) > 0);
}

#[tokio::test]
async fn stalled_handshakes_cannot_evict_registered_phones() {
    let mut pbx = start_pbx(None, |config| config.connections_max = 16);
    let [tls, ws, wss] = [pbx.bound.tls, pbx.bound.ws, pbx.bound.wss].map(Option::unwrap);
    let mut phone = connect(tls, &pbx.certificate).await.unwrap();
    let register = request("REGISTER", Protocol::Tls, 1);
    phone.write_all(register.as_bytes()).await.unwrap();
    phone.flush().await.unwrap();
    let flow = pbx.accept_register().await;
    pbx.endpoint.retain_flow(&flow, TIMEOUT * 10);
    assert!(matches!(next_message(&mut phone).await, Message::Response(_)));
    let mut idle = Vec::new();
    for port in [tls, ws, wss].into_iter().cycle().take(99) {
        idle.push(TcpStream::connect(port).await.unwrap());
    }
    let are_evicted = || pbx.dropped(DropReason::ConnectionLimit) > 0;
    wait_until("idle connections are evicted", are_evicted).await;
    assert_options_ok(&mut phone, 2).await;
}

#[tokio::test]
async fn slow_reader_loses_messages_without_blocking_others() {
    let mut pbx = start_pbx(None, |_| {});
    let tls = pbx.bound.tls.unwrap();
    let mut slow = connect(tls, &pbx.certificate).await.unwrap();
    let register = request("REGISTER", Protocol::Tls, 1);
    slow.write_all(register.as_bytes()).await.unwrap();
    slow.flush().await.unwrap();
    let flow = pbx.accept_register().await;
    let payload = bytes::Bytes::from(vec![b'x'; 60_000]);
    let full = || {
        let mut sent = (0..100).map(|_| pbx.endpoint.send_raw(&flow, &payload));
        assert!(sent.all(|sent| sent));
        pbx.dropped(DropReason::WriteQueueFull) > 0
    };
    wait_until("the write queue is full", full).await;
    let mut other = connect(tls, &pbx.certificate).await.unwrap();
    assert_options_ok(&mut other, 2).await;
}

#[tokio::test]
async fn renewed_certificate_applies_to_new_connections() {
    let pbx = start_pbx(None, |_| {});
    let tls = pbx.bound.tls.unwrap();
    let mut before = connect(tls, &pbx.certificate).await.unwrap();
    let (renewed, key) = certificate();
    *pbx.cert_resolver.0.lock().unwrap() = key;
    assert!(connect(tls, &pbx.certificate).await.is_err());
    let mut after = connect(tls, &renewed).await.unwrap();
    assert_options_ok(&mut after, 1).await;
    assert_options_ok(&mut before, 2).await;
}

#[tokio::test]
async fn tls_port_conflict_is_retried_without_blocking_bind() {
    let pbx = start_pbx(None, |_| {});
    pbx.endpoint.unbind(LOOPBACK).await;
    let other = std::net::TcpListener::bind((LOOPBACK, 0)).unwrap();
    let port = other.local_addr().unwrap();
    let ports = Ports { tls: Some(port.port()), ..Ports::default() };
    let bound = pbx.endpoint.bind_ports(LOOPBACK, &ports).unwrap();
    assert_eq!(bound.tls, None);
    assert_eq!(pbx.endpoint.conflicting_ports(), [port]);
    drop(other);
    wait_until("the port is bound", || pbx.endpoint.conflicting_ports().is_empty()).await;
    let mut phone = connect(port, &pbx.certificate).await.unwrap();
    assert_options_ok(&mut phone, 1).await;
}

/// Opens a WebSocket with this Origin and these subprotocols.
async fn connect_websocket<S>(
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

async fn next_ws_message<S>(socket: &mut WebSocketStream<S>) -> Message
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let frame = timeout(TIMEOUT, socket.next()).await;
    let frame = frame.expect("timed out waiting for a frame").unwrap().unwrap();
    assert!(frame.is_text(), "browser clients expect text frames");
    parse(&frame.into_data()).unwrap()
}

/// Registers a browser, and calls it.
async fn assert_browser_is_reachable<S>(pbx: &mut TestPbx, protocol: Protocol, stream: S)
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let mut browser = connect_websocket(stream, (Some(ALLOWED_ORIGIN), Some("sip"))).await.unwrap();
    let register = Frame::text(request("REGISTER", protocol, 1));
    browser.send(register).await.unwrap();
    let flow = pbx.accept_register().await;
    assert_eq!(flow.protocol, protocol);
    assert!(matches!(next_ws_message(&mut browser).await, Message::Response(_)));
    let (sink, _events) = events();
    let _leg = pbx.endpoint.invite(spec(flow, Some(sdp(1))), sink).unwrap();
    let invite = expect_invite(next_ws_message(&mut browser).await);
    let via = invite.headers.get(&HeaderName::Via).unwrap();
    let name = protocol.as_str();
    assert!(via.starts_with(&format!("SIP/2.0/{name} {}", flow.local)));
    let contact = invite.headers.get(&HeaderName::Contact);
    let expected = format!("<sip:{};transport=ws>", flow.local);
    assert_eq!(contact, Some(expected.as_str()));
}

#[tokio::test]
async fn browser_is_called_over_the_websocket_it_opened() {
    let mut pbx = start_pbx(None, |_| {});
    let plain = TcpStream::connect(pbx.bound.ws.unwrap()).await.unwrap();
    assert_browser_is_reachable(&mut pbx, Protocol::Ws, plain).await;
    let secure = connect(pbx.bound.wss.unwrap(), &pbx.certificate).await;
    assert_browser_is_reachable(&mut pbx, Protocol::Wss, secure.unwrap()).await;
}

#[tokio::test]
async fn unknown_origins_and_subprotocols_are_refused() {
    let pbx = start_pbx(None, |_| {});
    for (handshake, expected) in [
        ((Some("https://evil.example"), Some("sip")), Some(403)),
        ((Some(ALLOWED_ORIGIN), Some("chat, mqtt")), Some(400)),
        ((Some(ALLOWED_ORIGIN), None), Some(400)),
        // Non-browser clients send no Origin.
        ((None, Some("chat, sip")), None),
    ] {
        let stream = TcpStream::connect(pbx.bound.ws.unwrap()).await.unwrap();
        let status = match connect_websocket(stream, handshake).await {
            Ok(_) => None,
            Err(Error::Http(response)) => Some(response.status().as_u16()),
            Err(other) => panic!("{other:?}"),
        };
        assert_eq!(status, expected, "{handshake:?}");
    }
    wait_until("all failures are counted", || pbx.dropped(DropReason::HandshakeFailed) == 3).await;
}

#[tokio::test]
async fn oversized_websocket_message_closes_the_connection() {
    let pbx = start_pbx(None, |_| {});
    let stream = TcpStream::connect(pbx.bound.ws.unwrap()).await.unwrap();
    let mut browser = connect_websocket(stream, (None, Some("sip"))).await.unwrap();
    let oversized = "x".repeat(strowger_sip::limits::MESSAGE_BYTES_MAX + 1);
    // The PBX may close before everything is sent.
    let _ = browser.send(Frame::text(oversized)).await;
    wait_until("the bad frame is counted", || pbx.dropped(DropReason::BadFrame) == 1).await;
}
