//! The API listener: plain HTTP on loopback, TLS elsewhere. Handshakes run concurrently.
//!
//! An idle client cannot hold a slot indefinitely: the handshake, the first request and the gap between requests all
//! have timeouts. Dead peers are detected by TCP keepalive, which is the only timeout on the event stream.
//!
//! Connections are limited in total and per source address. When all slots are taken, a new connection first evicts one
//! from a token that exceeds its quota, and otherwise an unauthenticated connection from the address that holds the
//! most, so unauthenticated clients cannot lock others out by filling every slot. If nothing can be evicted, the new
//! connection is closed immediately, so that its client notices and the accept loop never blocks.

mod eviction;

use std::collections::{BTreeMap, HashMap};
use std::future::pending;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::{Pin, pin};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};
use std::time::Duration;

use axum::Router;
use axum::extract::ConnectInfo;
use axum::http::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use parking_lot::Mutex;
use rustls::pki_types::CertificateDer;
use rustls::server::WebPkiClientVerifier;
use socket2::{SockRef, TcpKeepalive};
use strowger_platform::certificate::Certificate;
use strowger_platform::fd_limit;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::eviction::{evict_lowest_rank, evict_over_quota};
use crate::limits;

pub use self::eviction::ConnectionAuth;

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ListenError {
    #[error("SW0107: the REST API cannot listen on {address}: {source}")]
    Bind { address: SocketAddr, source: io::Error },
    #[error("SW0109: TLS setup failed for the REST API: {0}")]
    Tls(#[from] rustls::Error),
    /// The address needs TLS.
    #[error("SW0109: no certificate for {0}")]
    NoCertificate(SocketAddr),
}

#[derive(Clone, Copy, Debug)]
pub struct Peer(pub SocketAddr);

/// Marks the requests of a connection whose client certificate was verified.
#[derive(Clone, Copy, Debug)]
pub struct ClientCertified;

/// A bound socket that is not accepting yet.
pub struct ApiListener {
    listener: TcpListener,
    acceptor: Option<TlsAcceptor>,
    limits: ListenerLimits,
    pub(super) budget: ConnectionBudget,
}

/// The connection limits, shared between listeners so that together they stay within the file descriptor limit.
#[derive(Clone, Default)]
pub struct ConnectionBudget(Arc<OnceLock<Mutex<SlotTable>>>);

impl ApiListener {
    /// Binds `address`. On loopback no certificate is used. Clients may present one from `client_cas`.
    pub async fn bind(
        address: SocketAddr,
        certificate: Option<Arc<Certificate>>,
        client_cas: &[CertificateDer<'static>],
    ) -> Result<Self, ListenError> {
        let acceptor = match certificate {
            _ if address.ip().is_loopback() => None,
            Some(certificate) => Some(acceptor(certificate, client_cas)?),
            None => return Err(ListenError::NoCertificate(address)),
        };
        let bound = TcpListener::bind(address).await;
        let listener = bound.map_err(|source| ListenError::Bind { address, source })?;
        let limits = ListenerLimits::default();
        Ok(Self { listener, acceptor, limits, budget: ConnectionBudget::default() })
    }

    /// Binds a service address, always with TLS. The address need not be on an interface yet.
    pub(super) fn bind_floating(
        address: SocketAddr,
        certificate: Arc<Certificate>,
        budget: ConnectionBudget,
    ) -> io::Result<Self> {
        let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        // Linux applies IP_FREEBIND to both families.
        SockRef::from(&socket).set_freebind_v4(true)?;
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        Ok(Self {
            listener: socket.listen(1_024)?,
            acceptor: Some(acceptor(certificate, &[]).map_err(io::Error::other)?),
            limits: ListenerLimits::default(),
            budget,
        })
    }

    /// Serves `app` until `stop` is cancelled, then closes the socket and shuts each connection down gracefully after
    /// its current request. WebSockets handle shutdown themselves.
    pub async fn serve(self, app: Router, stop: CancellationToken) {
        let Self { listener, acceptor, limits, budget } = self;
        let slots = budget.0.get_or_init(|| Mutex::new(SlotTable::new(limits)));
        let server = ConnectionServer { acceptor, app, limits, stop: stop.clone() };
        let tracker = TaskTracker::new();
        tokio::select! {
            () = stop.cancelled() => {}
            () = strowger_supervisor::run("http-listener".to_owned(), || accept(&listener, &server, slots, &tracker)) => {}
        }
        drop(listener);
        tracker.close();
        tracker.wait().await;
    }
}

fn acceptor(
    certificate: Arc<Certificate>,
    client_cas: &[CertificateDer<'static>],
) -> Result<TlsAcceptor, rustls::Error> {
    let provider = Arc::new(strowger_types::tls_provider!());
    let mut roots = rustls::RootCertStore::empty();
    client_cas.iter().try_for_each(|ca| roots.add(ca.clone()))?;
    let verifier = if roots.is_empty() {
        WebPkiClientVerifier::no_client_auth()
    } else {
        let builder = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider));
        builder.allow_unauthenticated().build().map_err(|error| rustls::Error::General(error.to_string()))?
    };
    let mut config = rustls::ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(certificate);
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(TlsAcceptor::from(Arc::new(config)))
}

#[derive(Clone, Copy, Debug)]
struct ListenerLimits {
    connections: usize,
    per_source: usize,
    per_token: usize,
    reserved: usize,
    first_request: Duration,
    idle: Duration,
}

impl Default for ListenerLimits {
    fn default() -> Self {
        Self {
            connections: fd_limit::fd_budget().http,
            per_source: fd_limit::fd_budget().http.div_ceil(4),
            per_token: fd_limit::fd_budget().http.div_ceil(8),
            reserved: limits::CONNECTIONS_RESERVED,
            first_request: limits::FIRST_REQUEST_TIMEOUT,
            idle: limits::IDLE_TIMEOUT,
        }
    }
}

/// The accept loop; never returns.
async fn accept(listener: &TcpListener, server: &ConnectionServer, slots: &Mutex<SlotTable>, tracker: &TaskTracker) {
    let mut last_warning: Option<Instant> = None;
    loop {
        let (stream, peer) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                // Most likely out of file descriptors: back off so that other components can close some.
                tracing::warn!(%error, "failed to accept API connection");
                tokio::time::sleep(Duration::from_millis(100)).await;
                continue;
            }
        };
        let Some(slot) = slots.lock().acquire(&stream, peer) else {
            if last_warning.is_none_or(|at| at.elapsed() >= limits::OVERLOAD_LOG_INTERVAL) {
                last_warning = Some(Instant::now());
                tracing::warn!(%peer, "API connection limit reached, connection closed");
            }
            continue;
        };
        match configure_socket(&stream) {
            Ok(()) => {
                let (server, evicted) = (server.clone(), slot.evicted.clone());
                tracker.spawn(async move {
                    tokio::select! {
                        () = evicted.cancelled() => {}
                        () = server.serve_connection(stream, slot, Peer(peer)) => {}
                    }
                });
            }
            // Without keepalive, a dead peer could hold the slot forever.
            Err(error) => tracing::debug!(%peer, %error, "API connection setup failed"),
        }
    }
}

/// Disables Nagle's algorithm, and enables TCP keepalive to detect dead peers.
fn configure_socket(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let socket = SockRef::from(stream);
    let probes = TcpKeepalive::new()
        .with_time(limits::KEEPALIVE_IDLE)
        .with_interval(limits::KEEPALIVE_INTERVAL)
        .with_retries(limits::KEEPALIVE_PROBES);
    socket.set_tcp_keepalive(&probes)?;
    socket.set_tcp_user_timeout(Some(limits::TCP_USER_TIMEOUT))
}

/// The connections of one source address, oldest first.
type Connections = BTreeMap<u64, SlotEntry>;

/// A connection's entry in the slot table.
#[derive(Debug)]
struct SlotEntry {
    permit: OwnedSemaphorePermit,
    auth: ConnectionAuth,
    /// Cancel to close the connection.
    evicted: CancellationToken,
}

struct SlotTable {
    /// Slots available to all clients.
    shared: Arc<Semaphore>,
    /// The connections holding shared slots, by source address.
    by_source: Arc<Mutex<HashMap<IpAddr, Connections>>>,
    /// Maximum shared slots per source address.
    per_source: usize,
    /// Slots that a token may keep under contention.
    per_token: usize,
    /// Slots reserved for local clients, used when no shared slot is available.
    reserved: Arc<Semaphore>,
    accepted: u64,
}

/// A connection slot, released on drop.
#[derive(Debug)]
struct Slot {
    auth: ConnectionAuth,
    /// Cancelled when the connection is evicted.
    evicted: CancellationToken,
    pool: SlotPool,
}

/// A handle to the connection's slot, stored in the extensions of each request.
#[derive(Clone, Debug)]
pub struct ConnectionSlot(Arc<Mutex<Option<Slot>>>);

impl ConnectionSlot {
    /// Releases the slot early, for a connection that now counts against a different limit.
    pub fn release(&self) {
        *self.0.lock() = None;
    }
}

/// The pool that a slot was taken from.
#[derive(Debug)]
enum SlotPool {
    /// A slot available to all clients.
    Shared { by_source: Arc<Mutex<HashMap<IpAddr, Connections>>>, source: IpAddr, id: u64 },
    /// A slot reserved for local clients.
    Reserved { _permit: OwnedSemaphorePermit },
}

impl Drop for Slot {
    fn drop(&mut self) {
        let SlotPool::Shared { by_source, source, id } = &self.pool else {
            return;
        };
        let mut by_source = by_source.lock();
        let Some(connections) = by_source.get_mut(source) else {
            return;
        };
        connections.remove(id);
        if connections.is_empty() {
            by_source.remove(source);
        }
    }
}

impl SlotTable {
    fn new(listener_limits: ListenerLimits) -> Self {
        Self {
            shared: Arc::new(Semaphore::new(listener_limits.connections)),
            by_source: Arc::default(),
            per_source: listener_limits.per_source,
            per_token: listener_limits.per_token,
            reserved: Arc::new(Semaphore::new(listener_limits.reserved)),
            accepted: 0,
        }
    }

    fn acquire(&mut self, stream: &TcpStream, peer: SocketAddr) -> Option<Slot> {
        let source = peer.ip().to_canonical();
        if let Some(slot) = self.acquire_shared(source) {
            return Some(slot);
        }
        // A client connecting to one of its own host's addresses uses that address as its source.
        let is_same_host = stream.local_addr().is_ok_and(|addr| addr.ip() == peer.ip());
        let is_local = is_same_host || source.is_loopback();
        let reserved = is_local.then(|| Arc::clone(&self.reserved).try_acquire_owned());
        Some(Slot {
            auth: ConnectionAuth::default(),
            evicted: CancellationToken::new(),
            pool: SlotPool::Reserved { _permit: reserved?.ok()? },
        })
    }

    /// Takes a shared slot, evicting another connection if this address is at its limit or no slot is free.
    fn acquire_shared(&mut self, source: IpAddr) -> Option<Slot> {
        let mut by_source = self.by_source.lock();
        let source_count = by_source.get(&source).map_or(0, BTreeMap::len);
        let permit = if source_count >= self.per_source {
            evict_over_quota(&mut by_source, Some(source), self.per_token)?
        } else if let Ok(permit) = Arc::clone(&self.shared).try_acquire_owned() {
            permit
        } else {
            let freed = evict_over_quota(&mut by_source, None, self.per_token);
            freed.or_else(|| evict_lowest_rank(&mut by_source, source_count))?
        };
        self.accepted += 1;
        let id = self.accepted;
        let (auth, evicted) = (ConnectionAuth::default(), CancellationToken::new());
        let connection = SlotEntry { permit, auth: auth.clone(), evicted: evicted.clone() };
        by_source.entry(source).or_default().insert(id, connection);
        Some(Slot { auth, evicted, pool: SlotPool::Shared { by_source: Arc::clone(&self.by_source), source, id } })
    }
}

#[derive(Clone)]
struct ConnectionServer {
    acceptor: Option<TlsAcceptor>,
    app: Router,
    limits: ListenerLimits,
    stop: CancellationToken,
}

impl ConnectionServer {
    /// Serves one connection until it closes or times out, or the node shuts down.
    async fn serve_connection(self, stream: TcpStream, slot: Slot, peer: Peer) {
        let Some(inner) = self.handshake(stream).await else {
            return;
        };
        let is_certified = matches!(&inner, Either::Right(tls) if tls.get_ref().1.peer_certificates().is_some());
        let auth = slot.auth.clone();
        let slot = ConnectionSlot(Arc::new(Mutex::new(Some(slot))));
        let stream = Stream { inner, _slot: slot.clone() };
        let Self { app, limits, stop, .. } = self;
        let first_request = CancellationToken::new();
        let on_request = first_request.clone();
        let router = TowerToHyperService::new(app);
        let service = service_fn(move |mut request: Request<Incoming>| {
            on_request.cancel();
            request.extensions_mut().insert(ConnectInfo(peer));
            request.extensions_mut().insert(ConnectInfo(peer.0));
            request.extensions_mut().insert(auth.clone());
            request.extensions_mut().insert(slot.clone());
            if is_certified {
                request.extensions_mut().insert(ClientCertified);
            }
            auth.clone().track_request(router.call(request))
        });
        let mut http = http1::Builder::new();
        // hyper starts this timer when it has sent a response, not only at the first byte of the
        // next request.
        http.timer(TokioTimer::new()).header_read_timeout(limits.idle);
        let connection = http.serve_connection(TokioIo::new(stream), service);
        let mut connection = pin!(connection.with_upgrades());
        let first_request_timeout = async {
            if timeout(limits.first_request, first_request.cancelled()).await.is_ok() {
                pending::<()>().await;
            }
        };
        let result = tokio::select! {
            // If a request arrives just as the timeout expires, the request wins.
            biased;
            result = connection.as_mut() => result,
            () = first_request_timeout => return,
            () = stop.cancelled() => {
                connection.as_mut().graceful_shutdown();
                connection.await
            }
        };
        if let Err(error) = result {
            tracing::debug!(peer = %peer.0, %error, "API connection aborted");
        }
    }

    /// Performs the TLS handshake, if TLS is enabled; `None` on failure.
    async fn handshake(&self, stream: TcpStream) -> Option<PlainOrTls> {
        let Some(acceptor) = &self.acceptor else {
            return Some(Either::Left(stream));
        };
        let handshake = timeout(limits::HANDSHAKE_TIMEOUT, acceptor.accept(stream));
        let result = tokio::select! {
            () = self.stop.cancelled() => return None,
            result = handshake => result,
        };
        let stream = result.ok()?.ok()?;
        Some(Either::Right(Box::new(stream)))
    }
}

/// A stream that holds its connection slot.
#[derive(Debug)]
struct Stream {
    inner: PlainOrTls,
    _slot: ConnectionSlot,
}

type PlainOrTls = Either<TcpStream, Box<TlsStream<TcpStream>>>;

impl AsyncRead for Stream {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().inner).poll_read(context, buffer)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().inner).poll_write(context, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().inner).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().inner).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use axum::Extension;
    use axum::extract::ws::{Message, WebSocketUpgrade};
    use axum::routing::get;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::sync::Notify;
    use tokio::task::JoinHandle;
    use tokio::time::sleep;

    use super::*;

    /// Long enough for a heavily loaded machine.
    const TEST_TIMEOUT: Duration = Duration::from_secs(20);
    /// A timeout under test.
    const SHORT: Duration = Duration::from_millis(200);
    /// A timeout that must not fire.
    const LONG: Duration = Duration::from_secs(600);
    /// Much longer than [`SHORT`].
    const MEDIUM: Duration = Duration::from_secs(1);
    const GENEROUS: ListenerLimits =
        ListenerLimits { connections: 8, per_source: 8, per_token: 8, reserved: 0, first_request: LONG, idle: LONG };
    const STATUS_OK: &str = "HTTP/1.1 200 OK\r\n";

    /// A server on an ephemeral port.
    struct TestServer {
        address: SocketAddr,
        stop: CancellationToken,
        task: JoinHandle<()>,
    }

    impl TestServer {
        async fn new(listener_limits: ListenerLimits, app: Router) -> Self {
            let any_port = SocketAddr::from(([127, 0, 0, 1], 0));
            let mut listener = ApiListener::bind(any_port, None, &[]).await.expect("a free port");
            listener.limits = listener_limits;
            let address = listener.listener.local_addr().expect("bound");
            let stop = CancellationToken::new();
            let task = tokio::spawn(listener.serve(app, stop.clone()));
            Self { address, stop, task }
        }

        async fn client(&self) -> TcpStream {
            TcpStream::connect(self.address).await.expect("accepted")
        }

        /// A client at the address 127.0.0.`host`.
        async fn client_at(&self, host: u8) -> TcpStream {
            let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
            let source = SocketAddr::from(([127, 0, 0, host], 0));
            socket.bind(source).expect("bound to the source address");
            socket.connect(self.address).await.expect("accepted")
        }
    }

    /// Responds with the client's address.
    fn app() -> Router {
        let echo_peer = |ConnectInfo(peer): ConnectInfo<Peer>| async move { peer.0.to_string() };
        Router::new().route("/", get(echo_peer))
    }

    /// Sends a request and reads the beginning of the response; empty if the connection is closed.
    async fn send_request(stream: &mut TcpStream) -> String {
        let _ = stream.write_all(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n").await;
        let mut response = [0; 1_024];
        let read = timeout(TEST_TIMEOUT, stream.read(&mut response)).await;
        let length = read.expect("answered or closed").unwrap_or(0);
        String::from_utf8_lossy(&response[..length]).into_owned()
    }

    /// Reads until the peer closes or resets the connection.
    async fn read_until_closed(stream: &mut TcpStream) -> String {
        let mut received = Vec::new();
        let read = timeout(TEST_TIMEOUT, stream.read_to_end(&mut received)).await;
        let _ = read.expect("closed in time");
        String::from_utf8_lossy(&received).into_owned()
    }

    #[tokio::test]
    async fn client_without_a_request_times_out() {
        let listener_limits = ListenerLimits { first_request: SHORT, ..GENEROUS };
        let server = TestServer::new(listener_limits, app()).await;
        for partial in ["", "GET / HTTP/1.1\r\nHost:"] {
            let mut client = server.client().await;
            client.write_all(partial.as_bytes()).await.expect("sent");
            assert_eq!(read_until_closed(&mut client).await, "", "after {partial:?}");
        }
    }

    #[tokio::test]
    async fn idle_timeout_applies_after_the_first_request() {
        let listener_limits = ListenerLimits { first_request: SHORT, idle: MEDIUM, ..GENEROUS };
        let server = TestServer::new(listener_limits, app()).await;
        let mut client = server.client().await;
        let client_address = client.local_addr().expect("connected").to_string();
        let response = send_request(&mut client).await;
        assert!(response.starts_with(STATUS_OK), "{response}");
        let responded_at = Instant::now();
        let full_response = response + &read_until_closed(&mut client).await;
        assert!(full_response.ends_with(&client_address), "{full_response}");
        assert!(responded_at.elapsed() > SHORT * 2, "closed by the first-request timeout");
    }

    #[tokio::test]
    async fn websocket_outlives_request_timeouts_and_holds_its_slot() {
        let listener_limits = ListenerLimits { connections: 1, first_request: SHORT, idle: SHORT, ..GENEROUS };
        let release = Arc::new(Notify::new());
        let wait = Arc::clone(&release);
        let handler = move |upgrade: WebSocketUpgrade| async move {
            upgrade.on_upgrade(move |mut socket| async move {
                wait.notified().await;
                let _ = socket.send(Message::text("late")).await;
            })
        };
        let server = TestServer::new(listener_limits, app().route("/late", get(handler))).await;
        let mut reader = server.client().await;
        let upgrade = "GET /late HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\n\
             Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
             Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";
        reader.write_all(upgrade.as_bytes()).await.expect("sent");
        let mut switched = [0; 12];
        let reading = reader.read_exact(&mut switched);
        let read = timeout(TEST_TIMEOUT, reading).await.expect("answered");
        read.expect("read");
        assert_eq!(&switched, b"HTTP/1.1 101");
        assert_eq!(read_until_closed(&mut server.client().await).await, "", "no slot is free");
        sleep(MEDIUM).await;
        release.notify_one();
        let received = read_until_closed(&mut reader).await;
        assert!(received.ends_with("late"), "{received}");
    }

    #[tokio::test]
    async fn full_listener_rejects_connections_until_a_slot_is_freed() {
        let listener_limits = ListenerLimits { connections: 1, ..GENEROUS };
        let server = TestServer::new(listener_limits, app()).await;
        let mut first = server.client().await;
        assert!(send_request(&mut first).await.starts_with(STATUS_OK));
        for _ in 0..3 {
            assert_eq!(read_until_closed(&mut server.client().await).await, "");
        }
        assert!(send_request(&mut first).await.starts_with(STATUS_OK));
        drop(first);
        let retry = async {
            while !send_request(&mut server.client().await).await.starts_with(STATUS_OK) {
                sleep(Duration::from_millis(10)).await;
            }
        };
        timeout(TEST_TIMEOUT, retry).await.expect("served again");
    }

    #[tokio::test]
    async fn connections_are_limited_per_source_address() {
        let listener_limits = ListenerLimits { per_source: 2, ..GENEROUS };
        let server = TestServer::new(listener_limits, app()).await;
        let mut held = [server.client().await, server.client().await];
        for client in &mut held {
            assert!(send_request(client).await.starts_with(STATUS_OK));
        }
        assert_eq!(read_until_closed(&mut server.client().await).await, "");
        let mut other = server.client_at(2).await;
        assert!(send_request(&mut other).await.starts_with(STATUS_OK));
    }

    #[tokio::test]
    async fn unauthenticated_connections_cannot_lock_out_other_clients() {
        let authenticate = |Extension(auth): Extension<ConnectionAuth>| async move {
            auth.mark_authenticated(ConnectionAuth::PROTECTED)
        };
        let listener_limits = ListenerLimits { connections: 4, ..GENEROUS };
        let server = TestServer::new(listener_limits, Router::new().route("/", get(authenticate))).await;
        let mut operator = server.client_at(2).await;
        assert!(send_request(&mut operator).await.starts_with(STATUS_OK));
        let mut anonymous = Vec::new();
        for host in [3, 3, 4, 5, 6] {
            anonymous.push(server.client_at(host).await);
        }
        assert_eq!(read_until_closed(&mut anonymous[0]).await, "", "127.0.0.3 held two slots");
        let mut another = server.client_at(7).await;
        assert!(send_request(&mut another).await.starts_with(STATUS_OK));
        assert!(send_request(&mut operator).await.starts_with(STATUS_OK), "the authenticated connection survives");
    }

    #[tokio::test]
    async fn token_over_quota_is_evicted_for_new_connections() {
        let authenticate = |Extension(auth): Extension<ConnectionAuth>| async move {
            auth.mark_authenticated(ConnectionAuth::PROTECTED);
            auth.set_token(Some(strowger_model::ids::TokenId(1)));
        };
        let listener_limits = ListenerLimits { connections: 4, per_source: 3, per_token: 2, ..GENEROUS };
        let server = TestServer::new(listener_limits, Router::new().route("/", get(authenticate))).await;
        let mut held = Vec::new();
        // The fifth connection comes from an address that is at its limit, and the sixth arrives when all slots are
        // taken.
        for host in [2, 2, 2, 3, 2, 4] {
            let mut client = server.client_at(host).await;
            assert!(send_request(&mut client).await.starts_with(STATUS_OK), "{host}");
            held.push(client);
        }
        assert_eq!(read_until_closed(&mut held[0]).await, "", "the oldest was evicted");
        assert!(send_request(&mut held[5]).await.starts_with(STATUS_OK));
    }

    #[tokio::test]
    async fn slots_are_reserved_for_local_clients() {
        let listener_limits = ListenerLimits { connections: 0, reserved: 1, ..GENEROUS };
        let server = TestServer::new(listener_limits, app()).await;
        let mut first = server.client().await;
        assert!(send_request(&mut first).await.starts_with(STATUS_OK));
        assert_eq!(read_until_closed(&mut server.client().await).await, "");
    }

    #[tokio::test]
    async fn shutdown_waits_for_active_requests_but_not_idle_connections() {
        let (started, release) = (Arc::new(Notify::new()), Arc::new(Notify::new()));
        let (signal, wait) = (Arc::clone(&started), Arc::clone(&release));
        let slow = move || async move {
            signal.notify_one();
            wait.notified().await;
            "done"
        };
        let server = TestServer::new(GENEROUS, app().route("/slow", get(slow))).await;
        let (mut silent, mut idle, mut busy) = (server.client().await, server.client().await, server.client().await);
        assert!(send_request(&mut idle).await.starts_with(STATUS_OK));
        let slow_request = b"GET /slow HTTP/1.1\r\nHost: x\r\n\r\n";
        busy.write_all(slow_request).await.expect("sent");
        timeout(TEST_TIMEOUT, started.notified()).await.expect("the handler started");
        server.stop.cancel();
        read_until_closed(&mut silent).await;
        read_until_closed(&mut idle).await;
        assert!(!server.task.is_finished(), "a request is still in flight");
        release.notify_one();
        let response = read_until_closed(&mut busy).await;
        assert!(response.starts_with(STATUS_OK), "{response}");
        assert!(response.ends_with("done"), "{response}");
        let joined = timeout(TEST_TIMEOUT, server.task).await.expect("ended");
        joined.expect("clean shutdown");
    }

    #[tokio::test]
    async fn accepted_sockets_have_tcp_keepalive() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("bound");
        let _client = TcpStream::connect(address).await.expect("connected");
        let (stream, _) = listener.accept().await.expect("accepted");
        configure_socket(&stream).expect("set");
        let socket = SockRef::from(&stream);
        assert!(socket.keepalive().expect("read"));
        let idle_time = socket.tcp_keepalive_time().expect("read");
        let interval = socket.tcp_keepalive_interval().expect("read");
        let probes = socket.tcp_keepalive_retries().expect("read");
        assert_eq!(idle_time, limits::KEEPALIVE_IDLE);
        assert_eq!(interval, limits::KEEPALIVE_INTERVAL);
        assert_eq!(probes, limits::KEEPALIVE_PROBES);
        let user_timeout = socket.tcp_user_timeout().expect("read");
        assert_eq!(user_timeout, Some(idle_time + interval * probes));
    }
}
