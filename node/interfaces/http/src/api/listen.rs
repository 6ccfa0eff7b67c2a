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
use socket2::{SockRef, TcpKeepalive};
use strowger_platform::certificate::Certificate;
use strowger_platform::descriptors;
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

/// A bound socket that is not accepting yet.
pub struct ApiListener {
    listener: TcpListener,
    acceptor: Option<TlsAcceptor>,
    bounds: Bounds,
    pub(super) budget: ConnectionBudget,
}

/// The connection limits, shared between listeners so that together they stay within the file descriptor limit.
#[derive(Clone, Default)]
pub struct ConnectionBudget(Arc<OnceLock<Mutex<Places>>>);

impl ApiListener {
    /// Binds `address`. On loopback no certificate is used.
    pub async fn bind(address: SocketAddr, certificate: Option<Arc<Certificate>>) -> Result<Self, ListenError> {
        let acceptor = match certificate {
            _ if address.ip().is_loopback() => None,
            Some(certificate) => Some(acceptor(certificate)?),
            None => return Err(ListenError::NoCertificate(address)),
        };
        let bound = TcpListener::bind(address).await;
        let listener = bound.map_err(|source| ListenError::Bind { address, source })?;
        let bounds = Bounds::default();
        Ok(Self { listener, acceptor, bounds, budget: ConnectionBudget::default() })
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
            acceptor: Some(acceptor(certificate).map_err(io::Error::other)?),
            bounds: Bounds::default(),
            budget,
        })
    }

    /// Serves `app` until `stop` is cancelled, then closes the socket and shuts each connection down gracefully after
    /// its current request. WebSockets handle shutdown themselves.
    pub async fn serve(self, app: Router, stop: CancellationToken) {
        let Self { listener, acceptor, bounds, budget } = self;
        let places = budget.0.get_or_init(|| Mutex::new(Places::new(bounds)));
        let host = Host { acceptor, app, bounds, stop: stop.clone() };
        let open = TaskTracker::new();
        tokio::select! {
            () = stop.cancelled() => {}
            () = strowger_supervisor::run("http-listener".to_owned(), || accept(&listener, &host, places, &open)) => {}
        }
        drop(listener);
        open.close();
        open.wait().await;
    }
}

fn acceptor(certificate: Arc<Certificate>) -> Result<TlsAcceptor, rustls::Error> {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let mut config = rustls::ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_cert_resolver(certificate);
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(TlsAcceptor::from(Arc::new(config)))
}

#[derive(Clone, Copy, Debug)]
struct Bounds {
    connections: usize,
    per_source: usize,
    per_token: usize,
    kept: usize,
    first_request: Duration,
    idle: Duration,
}

impl Default for Bounds {
    fn default() -> Self {
        Self {
            connections: descriptors::fd_budget().http,
            per_source: descriptors::fd_budget().http.div_ceil(4),
            per_token: descriptors::fd_budget().http.div_ceil(8),
            kept: limits::CONNECTIONS_KEPT,
            first_request: limits::FIRST_REQUEST_TIMEOUT,
            idle: limits::IDLE_TIMEOUT,
        }
    }
}

/// The accept loop; never returns.
async fn accept(listener: &TcpListener, host: &Host, places: &Mutex<Places>, open: &TaskTracker) {
    let mut noted: Option<Instant> = None;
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
        let Some(place) = places.lock().take(&stream, peer) else {
            if noted.is_none_or(|at| at.elapsed() >= limits::FULL_NOTE_INTERVAL) {
                noted = Some(Instant::now());
                tracing::warn!(%peer, "API connection limit reached, connection closed");
            }
            continue;
        };
        match watch(&stream) {
            Ok(()) => {
                let (host, gone) = (host.clone(), place.gone.clone());
                open.spawn(async move {
                    tokio::select! {
                        () = gone.cancelled() => {}
                        () = host.attend(stream, place, Peer(peer)) => {}
                    }
                });
            }
            // Without keepalive, a dead peer could hold the slot forever.
            Err(error) => tracing::debug!(%peer, %error, "API connection setup failed"),
        }
    }
}

/// Disables Nagle's algorithm, and enables TCP keepalive to detect dead peers.
fn watch(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let socket = SockRef::from(stream);
    let probes = TcpKeepalive::new()
        .with_time(limits::PROBE_AFTER)
        .with_interval(limits::PROBE_INTERVAL)
        .with_retries(limits::PROBES);
    socket.set_tcp_keepalive(&probes)?;
    socket.set_tcp_user_timeout(Some(limits::UNTAKEN_MAX))
}

/// The connections of one source address, oldest first.
type Connections = BTreeMap<u64, Held>;

/// A connection's entry in the slot table.
#[derive(Debug)]
struct Held {
    permit: OwnedSemaphorePermit,
    proven: ConnectionAuth,
    /// Cancel to close the connection.
    gone: CancellationToken,
}

struct Places {
    /// Slots available to all clients.
    common: Arc<Semaphore>,
    /// The connections holding shared slots, by source address.
    held: Arc<Mutex<HashMap<IpAddr, Connections>>>,
    /// Maximum shared slots per source address.
    per_source: usize,
    /// Slots that a token may keep under contention.
    per_token: usize,
    /// Slots reserved for local clients, used when no shared slot is available.
    kept: Arc<Semaphore>,
    accepted: u64,
}

/// A connection slot, released on drop.
#[derive(Debug)]
struct Place {
    proven: ConnectionAuth,
    /// Cancelled when the connection is evicted.
    gone: CancellationToken,
    hold: Hold,
}

/// A connection's share of the connection limits, in the extensions of each request.
#[derive(Clone, Debug)]
pub struct ConnectionSlot(Arc<Mutex<Option<Place>>>);

impl ConnectionSlot {
    /// Stops counting a connection that another limit now covers.
    pub fn release(&self) {
        *self.0.lock() = None;
    }
}

/// The pool that a slot was taken from.
#[derive(Debug)]
enum Hold {
    /// A slot available to all clients.
    Common { held: Arc<Mutex<HashMap<IpAddr, Connections>>>, source: IpAddr, number: u64 },
    /// A slot reserved for local clients.
    Kept { _permit: OwnedSemaphorePermit },
}

impl Drop for Place {
    fn drop(&mut self) {
        let Hold::Common { held, source, number } = &self.hold else {
            return;
        };
        let mut held = held.lock();
        let Some(connections) = held.get_mut(source) else {
            return;
        };
        connections.remove(number);
        if connections.is_empty() {
            held.remove(source);
        }
    }
}

impl Places {
    fn new(bounds: Bounds) -> Self {
        Self {
            common: Arc::new(Semaphore::new(bounds.connections)),
            held: Arc::default(),
            per_source: bounds.per_source,
            per_token: bounds.per_token,
            kept: Arc::new(Semaphore::new(bounds.kept)),
            accepted: 0,
        }
    }

    fn take(&mut self, stream: &TcpStream, peer: SocketAddr) -> Option<Place> {
        let source = peer.ip().to_canonical();
        if let Some(place) = self.take_common(source) {
            return Some(place);
        }
        // A client connecting to one of its own host's addresses uses that address as its source.
        let own = stream.local_addr().is_ok_and(|own| own.ip() == peer.ip());
        let is_here = own || source.is_loopback();
        let kept = is_here.then(|| Arc::clone(&self.kept).try_acquire_owned());
        Some(Place {
            proven: ConnectionAuth::default(),
            gone: CancellationToken::new(),
            hold: Hold::Kept { _permit: kept?.ok()? },
        })
    }

    /// Takes a shared slot, evicting another connection if this address is at its limit or no slot is free.
    fn take_common(&mut self, source: IpAddr) -> Option<Place> {
        let mut held = self.held.lock();
        let own = held.get(&source).map_or(0, BTreeMap::len);
        let permit = if own >= self.per_source {
            evict_over_quota(&mut held, Some(source), self.per_token)?
        } else if let Ok(permit) = Arc::clone(&self.common).try_acquire_owned() {
            permit
        } else {
            let ended = evict_over_quota(&mut held, None, self.per_token);
            ended.or_else(|| evict_lowest_rank(&mut held, own))?
        };
        self.accepted += 1;
        let number = self.accepted;
        let (proven, gone) = (ConnectionAuth::default(), CancellationToken::new());
        let connection = Held { permit, proven: proven.clone(), gone: gone.clone() };
        held.entry(source).or_default().insert(number, connection);
        Some(Place { proven, gone, hold: Hold::Common { held: Arc::clone(&self.held), source, number } })
    }
}

#[derive(Clone)]
struct Host {
    acceptor: Option<TlsAcceptor>,
    app: Router,
    bounds: Bounds,
    stop: CancellationToken,
}

impl Host {
    /// Serves one connection until it closes or times out, or the node shuts down.
    async fn attend(self, stream: TcpStream, place: Place, peer: Peer) {
        let Some(kind) = self.shake_hands(stream).await else {
            return;
        };
        let proven = place.proven.clone();
        let slot = ConnectionSlot(Arc::new(Mutex::new(Some(place))));
        let stream = Stream { kind, _slot: slot.clone() };
        let Self { app, bounds, stop, .. } = self;
        let asked = CancellationToken::new();
        let asks = asked.clone();
        let router = TowerToHyperService::new(app);
        let service = service_fn(move |mut request: Request<Incoming>| {
            asks.cancel();
            request.extensions_mut().insert(ConnectInfo(peer));
            request.extensions_mut().insert(ConnectInfo(peer.0));
            request.extensions_mut().insert(proven.clone());
            request.extensions_mut().insert(slot.clone());
            proven.clone().track_request(router.call(request))
        });
        let mut http = http1::Builder::new();
        // hyper starts this timer when it has sent a response, not only at the first byte of the
        // next request.
        http.timer(TokioTimer::new()).header_read_timeout(bounds.idle);
        let connection = http.serve_connection(TokioIo::new(stream), service);
        let mut connection = pin!(connection.with_upgrades());
        let silence = async {
            if timeout(bounds.first_request, asked.cancelled()).await.is_ok() {
                pending::<()>().await;
            }
        };
        let ended = tokio::select! {
            // If a request arrives just as the timeout expires, the request wins.
            biased;
            ended = connection.as_mut() => ended,
            () = silence => return,
            () = stop.cancelled() => {
                connection.as_mut().graceful_shutdown();
                connection.await
            }
        };
        if let Err(error) = ended {
            tracing::debug!(peer = %peer.0, %error, "API connection aborted");
        }
    }

    /// Performs the TLS handshake, if TLS is enabled; `None` on failure.
    async fn shake_hands(&self, stream: TcpStream) -> Option<PlainOrTls> {
        let Some(acceptor) = &self.acceptor else {
            return Some(Either::Left(stream));
        };
        let shaking = timeout(limits::HANDSHAKE_TIMEOUT, acceptor.accept(stream));
        let shaken = tokio::select! {
            () = self.stop.cancelled() => return None,
            shaken = shaking => shaken,
        };
        let stream = shaken.ok()?.ok()?;
        Some(Either::Right(Box::new(stream)))
    }
}

/// A stream that holds its connection slot.
#[derive(Debug)]
struct Stream {
    kind: PlainOrTls,
    _slot: ConnectionSlot,
}

type PlainOrTls = Either<TcpStream, Box<TlsStream<TcpStream>>>;

impl AsyncRead for Stream {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().kind).poll_read(context, buffer)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().kind).poll_write(context, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().kind).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().kind).poll_shutdown(context)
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
    const PATIENCE: Duration = Duration::from_secs(20);
    /// A timeout under test.
    const SHORT: Duration = Duration::from_millis(200);
    /// A timeout that must not fire.
    const LONG: Duration = Duration::from_secs(600);
    /// Much longer than [`SHORT`].
    const LATE: Duration = Duration::from_secs(1);
    const ROOMY: Bounds =
        Bounds { connections: 8, per_source: 8, per_token: 8, kept: 0, first_request: LONG, idle: LONG };
    const ANSWERED: &str = "HTTP/1.1 200 OK\r\n";

    /// A server on an ephemeral port.
    struct Open {
        address: SocketAddr,
        stop: CancellationToken,
        serving: JoinHandle<()>,
    }

    impl Open {
        async fn new(bounds: Bounds, app: Router) -> Self {
            let free = SocketAddr::from(([127, 0, 0, 1], 0));
            let mut listening = ApiListener::bind(free, None).await.expect("a free port");
            listening.bounds = bounds;
            let address = listening.listener.local_addr().expect("bound");
            let stop = CancellationToken::new();
            let serving = tokio::spawn(listening.serve(app, stop.clone()));
            Self { address, stop, serving }
        }

        async fn client(&self) -> TcpStream {
            TcpStream::connect(self.address).await.expect("accepted")
        }

        /// A client at the address 127.0.0.`host`.
        async fn client_at(&self, host: u8) -> TcpStream {
            let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
            let own = SocketAddr::from(([127, 0, 0, host], 0));
            socket.bind(own).expect("bound to the source address");
            socket.connect(self.address).await.expect("accepted")
        }
    }

    /// Responds with the client's address.
    fn app() -> Router {
        let who = |ConnectInfo(peer): ConnectInfo<Peer>| async move { peer.0.to_string() };
        Router::new().route("/", get(who))
    }

    /// Sends a request and reads the beginning of the response; empty if the connection is closed.
    async fn ask(stream: &mut TcpStream) -> String {
        let _ = stream.write_all(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n").await;
        let mut answer = [0; 1_024];
        let read = timeout(PATIENCE, stream.read(&mut answer)).await;
        let length = read.expect("answered or closed").unwrap_or(0);
        String::from_utf8_lossy(&answer[..length]).into_owned()
    }

    /// Reads until the peer closes or resets the connection.
    async fn rest(stream: &mut TcpStream) -> String {
        let mut heard = Vec::new();
        let read = timeout(PATIENCE, stream.read_to_end(&mut heard)).await;
        let _ = read.expect("closed in time");
        String::from_utf8_lossy(&heard).into_owned()
    }

    #[tokio::test]
    async fn client_without_request_is_cut_off() {
        let bounds = Bounds { first_request: SHORT, ..ROOMY };
        let open = Open::new(bounds, app()).await;
        for begun in ["", "GET / HTTP/1.1\r\nHost:"] {
            let mut client = open.client().await;
            client.write_all(begun.as_bytes()).await.expect("sent");
            assert_eq!(rest(&mut client).await, "", "after {begun:?}");
        }
    }

    #[tokio::test]
    async fn client_is_cut_off_when_idle_but_not_before() {
        let bounds = Bounds { first_request: SHORT, idle: LATE, ..ROOMY };
        let open = Open::new(bounds, app()).await;
        let mut client = open.client().await;
        let own = client.local_addr().expect("connected").to_string();
        let answer = ask(&mut client).await;
        assert!(answer.starts_with(ANSWERED), "{answer}");
        let answered = Instant::now();
        let whole = answer + &rest(&mut client).await;
        assert!(whole.ends_with(&own), "{whole}");
        assert!(answered.elapsed() > SHORT * 2, "closed by the first-request timeout");
    }

    #[tokio::test]
    async fn websocket_outlives_request_limits_and_keeps_its_place() {
        let bounds = Bounds { connections: 1, first_request: SHORT, idle: SHORT, ..ROOMY };
        let go = Arc::new(Notify::new());
        let wait = Arc::clone(&go);
        let late = move |upgrade: WebSocketUpgrade| async move {
            upgrade.on_upgrade(move |mut socket| async move {
                wait.notified().await;
                let _ = socket.send(Message::text("late")).await;
            })
        };
        let open = Open::new(bounds, app().route("/late", get(late))).await;
        let mut reader = open.client().await;
        let upgrade = "GET /late HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\n\
             Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
             Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";
        reader.write_all(upgrade.as_bytes()).await.expect("sent");
        let mut switched = [0; 12];
        let reading = reader.read_exact(&mut switched);
        let read = timeout(PATIENCE, reading).await.expect("answered");
        read.expect("read");
        assert_eq!(&switched, b"HTTP/1.1 101");
        assert_eq!(rest(&mut open.client().await).await, "", "no slot is free");
        sleep(LATE).await;
        go.notify_one();
        let heard = rest(&mut reader).await;
        assert!(heard.ends_with("late"), "{heard}");
    }

    #[tokio::test]
    async fn full_interface_closes_next_connection_until_one_leaves() {
        let bounds = Bounds { connections: 1, ..ROOMY };
        let open = Open::new(bounds, app()).await;
        let mut first = open.client().await;
        assert!(ask(&mut first).await.starts_with(ANSWERED));
        for _ in 0..3 {
            assert_eq!(rest(&mut open.client().await).await, "");
        }
        assert!(ask(&mut first).await.starts_with(ANSWERED));
        drop(first);
        let again = async {
            while !ask(&mut open.client().await).await.starts_with(ANSWERED) {
                sleep(Duration::from_millis(10)).await;
            }
        };
        timeout(PATIENCE, again).await.expect("served again");
    }

    #[tokio::test]
    async fn one_address_does_not_take_every_place() {
        let bounds = Bounds { per_source: 2, ..ROOMY };
        let open = Open::new(bounds, app()).await;
        let mut held = [open.client().await, open.client().await];
        for client in &mut held {
            assert!(ask(client).await.starts_with(ANSWERED));
        }
        assert_eq!(rest(&mut open.client().await).await, "");
        let mut other = open.client_at(2).await;
        assert!(ask(&mut other).await.starts_with(ANSWERED));
    }

    #[tokio::test]
    async fn strangers_from_many_addresses_keep_nobody_out() {
        let prove = |Extension(proven): Extension<ConnectionAuth>| async move {
            proven.mark_authenticated(ConnectionAuth::KEPT)
        };
        let bounds = Bounds { connections: 4, ..ROOMY };
        let open = Open::new(bounds, Router::new().route("/", get(prove))).await;
        let mut operator = open.client_at(2).await;
        assert!(ask(&mut operator).await.starts_with(ANSWERED));
        let mut strangers = Vec::new();
        for host in [3, 3, 4, 5, 6] {
            strangers.push(open.client_at(host).await);
        }
        assert_eq!(rest(&mut strangers[0]).await, "", "127.0.0.3 held two slots");
        let mut another = open.client_at(7).await;
        assert!(ask(&mut another).await.starts_with(ANSWERED));
        assert!(ask(&mut operator).await.starts_with(ANSWERED), "the authenticated connection survives");
    }

    #[tokio::test]
    async fn idle_connections_of_one_token_keep_nobody_out() {
        let prove = |Extension(proven): Extension<ConnectionAuth>| async move {
            proven.mark_authenticated(ConnectionAuth::KEPT);
            proven.set_token(Some(strowger_model::ids::TokenId(1)));
        };
        let bounds = Bounds { connections: 4, per_source: 3, per_token: 2, ..ROOMY };
        let open = Open::new(bounds, Router::new().route("/", get(prove))).await;
        let mut held = Vec::new();
        // The fifth comes from an address at its limit, and the sixth when all slots are taken.
        for host in [2, 2, 2, 3, 2, 4] {
            let mut client = open.client_at(host).await;
            assert!(ask(&mut client).await.starts_with(ANSWERED), "{host}");
            held.push(client);
        }
        assert_eq!(rest(&mut held[0]).await, "", "the oldest was evicted");
        assert!(ask(&mut held[5]).await.starts_with(ANSWERED));
    }

    #[tokio::test]
    async fn places_are_kept_for_clients_on_this_machine() {
        let bounds = Bounds { connections: 0, kept: 1, ..ROOMY };
        let open = Open::new(bounds, app()).await;
        let mut first = open.client().await;
        assert!(ask(&mut first).await.starts_with(ANSWERED));
        assert_eq!(rest(&mut open.client().await).await, "");
    }

    #[tokio::test]
    async fn the_end_waits_for_the_answer_and_not_for_the_idle() {
        let (begun, go) = (Arc::new(Notify::new()), Arc::new(Notify::new()));
        let (tell, wait) = (Arc::clone(&begun), Arc::clone(&go));
        let slow = move || async move {
            tell.notify_one();
            wait.notified().await;
            "done"
        };
        let open = Open::new(ROOMY, app().route("/slow", get(slow))).await;
        let (mut silent, mut idle, mut busy) = (open.client().await, open.client().await, open.client().await);
        assert!(ask(&mut idle).await.starts_with(ANSWERED));
        let slowly = b"GET /slow HTTP/1.1\r\nHost: x\r\n\r\n";
        busy.write_all(slowly).await.expect("sent");
        timeout(PATIENCE, begun.notified()).await.expect("the handler started");
        open.stop.cancel();
        rest(&mut silent).await;
        rest(&mut idle).await;
        assert!(!open.serving.is_finished(), "a request is still in flight");
        go.notify_one();
        let answer = rest(&mut busy).await;
        assert!(answer.starts_with(ANSWERED), "{answer}");
        assert!(answer.ends_with("done"), "{answer}");
        let ended = timeout(PATIENCE, open.serving).await.expect("ended");
        ended.expect("clean shutdown");
    }

    #[tokio::test]
    async fn the_system_watches_accepted_sockets() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("bound");
        let _client = TcpStream::connect(address).await.expect("connected");
        let (stream, _) = listener.accept().await.expect("accepted");
        watch(&stream).expect("set");
        let socket = SockRef::from(&stream);
        assert!(socket.keepalive().expect("read"));
        let after = socket.tcp_keepalive_time().expect("read");
        let interval = socket.tcp_keepalive_interval().expect("read");
        let probes = socket.tcp_keepalive_retries().expect("read");
        assert_eq!(after, limits::PROBE_AFTER);
        assert_eq!(interval, limits::PROBE_INTERVAL);
        assert_eq!(probes, limits::PROBES);
        let untaken = socket.tcp_user_timeout().expect("read");
        assert_eq!(untaken, Some(after + interval * probes));
    }
}
