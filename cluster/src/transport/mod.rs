//! Mutually authenticated QUIC between the nodes (RFC 9000, 9001).
//!
//! One connection per pair of nodes carries all traffic. Each request has its own prioritised stream, so that a
//! snapshot never delays a heartbeat. Either side may dial; both use the same connection. Requests are interpreted by
//! [`Serve`], not by this module.
//!
//! Invariant: a stream is served only after verifying that the peer's certificate identifies a node of this cluster
//! that has not been removed, and that its build is compatible.

pub mod handshake;
pub mod rejection_log;
mod reload;
mod rotation;
mod socket;
pub mod tls;
pub mod wire;

use std::collections::{BTreeMap, HashMap};
use std::future::Future;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quinn::{Connection, ConnectionError, Endpoint, EndpointConfig, RecvStream, SendStream, TokioRuntime};
use serde::Serialize;
use serde::de::DeserializeOwned;
use strowger_port::NodeNumber;
use strowger_types::backoff::Backoff;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use crate::error::{CallError, OpenError};
use crate::identity::{ClusterId, Identity, Keyring, name_of, subject_of};
use crate::limits;
use crate::pre_auth::PreAuthLimiter;
use handshake::BuildAnnouncement;
use strowger_supervisor::task;
use wire::{StreamKind, WireError};

pub type ServeFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Handles requests from peers.
pub trait Serve: Send + Sync + 'static {
    fn serve(
        self: Arc<Self>,
        from: NodeNumber,
        kind: StreamKind,
        body: Vec<u8>,
    ) -> ServeFuture<'static, Result<Vec<u8>, String>>;

    fn snapshot(self: Arc<Self>, from: NodeNumber, stream: RecvStream)
    -> ServeFuture<'static, Result<Vec<u8>, String>>;

    /// Handles a one-way message.
    fn message(&self, from: NodeNumber, body: Vec<u8>);

    /// Handles a join request from a node that has no certificate yet.
    fn bootstrap(self: Arc<Self>, body: Vec<u8>) -> ServeFuture<'static, Vec<u8>>;

    /// The announcement that this node sends at the start of a connection.
    fn announcement(&self) -> BuildAnnouncement;

    /// Called when a member reports that this node was removed.
    fn on_removed(self: Arc<Self>);

    fn is_removed(&self, node: NodeNumber) -> bool;
}

/// The cluster port of this node.
pub struct Transport {
    endpoint: Endpoint,
    cluster: ClusterId,
    keyring: Keyring,
    client: Mutex<quinn::ClientConfig>,
    peers: Mutex<HashMap<NodeNumber, Arc<Peer>>>,
    /// Weak, because the server also holds the transport.
    server: std::sync::OnceLock<Weak<dyn Serve>>,
    /// Suppresses repeated rejection log messages.
    rejection_log: rejection_log::RejectionLog,
    join_permits: tokio::sync::Semaphore,
    pre_auth: Arc<PreAuthLimiter>,
    /// Maps old host addresses to new ones.
    moved: BTreeMap<IpAddr, IpAddr>,
    stop: CancellationToken,
}

#[derive(Default)]
struct Peer {
    state: Mutex<PeerState>,
    dialling: tokio::sync::Mutex<()>,
    /// Signals that the peer's process has exited, which aborts a dial in progress.
    exited: tokio::sync::Notify,
}

#[derive(Default)]
struct PeerState {
    address: Option<String>,
    connection: Option<Connection>,
    failed: Option<DialFailure>,
    /// When the peer's process was found to have exited. Datagrams to it get no response, so a dial would block its
    /// caller for [`limits::DIAL_TIMEOUT`].
    exited_at: Option<Instant>,
    /// Consecutive rejections by the peer.
    rejections: u32,
    /// The peer's last announcement, if it was rejected.
    incompatible: Option<BuildAnnouncement>,
    messages: Option<mpsc::Sender<Vec<u8>>>,
}

/// Close reason for a joining node that should retry.
const BUSY: &[u8] = b"too many concurrent joins; retry";

/// Close reason for a node that was removed.
const REMOVED: &[u8] = b"removed";

struct DialFailure {
    at: Instant,
    reason: String,
    /// The dial is not repeated for this long.
    backoff: Duration,
}

/// Backoff after a connection attempt that got no response. It is short because the peer may just be starting.
const REDIAL_DELAY: Duration = Duration::from_millis(100);

/// Maximum backoff before redialling a peer that rejected us.
const REJECTION_BACKOFF_MAX: Duration = Duration::from_secs(5);

/// Exponential backoff after `rejections` consecutive rejections. Jitter shortens it by up to 20%, so that nodes
/// rejected together do not retry together.
pub fn rejection_backoff(rejections: u32) -> Duration {
    let nominal = Backoff::new(REDIAL_DELAY, REJECTION_BACKOFF_MAX).delay(rejections);
    nominal.mul_f64(1.0 - 0.2 * rand::random::<f64>())
}

/// Whether the peer was reached but one side rejected the other.
fn is_rejection(error: &ConnectionError) -> bool {
    // Codes 0x100 to 0x1ff carry the TLS alert (RFC 9001 §4.8).
    let alert = |code: u64| (0x100..0x200).contains(&code);
    match error {
        ConnectionError::TransportError(error) => alert(error.code.into()),
        ConnectionError::ConnectionClosed(close) => alert(close.error_code.into()),
        ConnectionError::ApplicationClosed(close) => close.error_code == wire::CLOSE_REFUSED,
        _ => false,
    }
}

/// True if the peer closed `connection` because this node was removed.
fn was_removed(connection: &Connection) -> bool {
    matches!(connection.close_reason(), Some(ConnectionError::ApplicationClosed(closed))
        if closed.error_code == wire::CLOSE_REFUSED && closed.reason == REMOVED)
}

/// Resets a request's stream if the caller stops waiting for the response. Otherwise QUIC would keep retransmitting the
/// request for as long as the connection lasts, and after an outage a stale proposal could arrive after newer ones.
struct PendingRequest {
    send: SendStream,
    is_complete: bool,
}

impl Drop for PendingRequest {
    fn drop(&mut self) {
        if !self.is_complete {
            // This fails only if the stream is already closed.
            let _ = self.send.reset(wire::RESET_CANCELLED);
        }
    }
}

impl Transport {
    /// Binds the port; serves nothing before [`Transport::start`].
    pub fn bind(
        identity: Arc<Identity>,
        listen: SocketAddr,
        moved: BTreeMap<IpAddr, IpAddr>,
        stop: CancellationToken,
    ) -> Result<Arc<Self>, OpenError> {
        let tls = |error: Box<dyn std::error::Error + Send + Sync>| OpenError::Tls(error.to_string());
        let server = tls::server(&identity).map_err(tls)?;
        let client = tls::client(&identity).map_err(tls)?;
        let endpoint = socket::Socket::bind(listen).and_then(|socket| {
            let (settings, runtime) = (EndpointConfig::default(), Arc::new(TokioRuntime));
            Endpoint::new_with_abstract_socket(settings, Some(server), Arc::new(socket), runtime)
        });
        let endpoint = endpoint.map_err(|source| OpenError::Bind { address: listen, source })?;
        let peers = Mutex::default();
        let server = std::sync::OnceLock::new();
        Ok(Arc::new(Self {
            endpoint,
            cluster: identity.cluster,
            keyring: Arc::unwrap_or_clone(identity).into(),
            client: Mutex::new(client),
            peers,
            server,
            rejection_log: rejection_log::RejectionLog::default(),
            join_permits: tokio::sync::Semaphore::new(limits::CONCURRENT_JOINS_MAX),
            pre_auth: PreAuthLimiter::new(limits::UNAUTHENTICATED_MAX),
            moved,
            stop,
        }))
    }

    /// Starts accepting connections; `server` handles the requests.
    pub fn start(self: &Arc<Self>, server: Arc<dyn Serve>) {
        if self.server.set(Arc::downgrade(&server)).is_err() {
            return;
        }
        strowger_supervisor::spawn("quic-listener", self, |transport| async move {
            let stop = transport.stop.clone();
            loop {
                let incoming = tokio::select! {
                    () = stop.cancelled() => break,
                    incoming = transport.endpoint.accept() => incoming,
                };
                let Some(incoming) = incoming else { break };
                task::spawn(transport.clone().accept(incoming));
            }
            transport.endpoint.close(wire::CLOSE_GONE, b"closing");
        });
    }

    /// Closes all connections, and waits briefly for the peers to be notified.
    pub async fn close(&self) {
        self.endpoint.close(wire::CLOSE_GONE, b"closing");
        let _ = tokio::time::timeout(REDIAL_DELAY, self.endpoint.wait_idle()).await;
    }

    /// Sets the dial address of `node`, translating it if its host has moved.
    pub fn set_address(&self, node: NodeNumber, address: &str) {
        let moved = address.parse::<SocketAddr>().ok().and_then(|old| {
            let new = self.moved.get(&old.ip())?;
            Some(SocketAddr::new(*new, old.port()).to_string())
        });
        let address = moved.unwrap_or_else(|| address.to_owned());
        let peer = self.peer(node);
        let mut state = peer.state.lock();
        if state.address.as_ref() != Some(&address) {
            // Failures at the old address must not delay a dial to the new one.
            state.address = Some(address);
            state.failed = None;
            state.exited_at = None;
            state.rejections = 0;
        }
    }

    pub fn address(&self, node: NodeNumber) -> Option<String> {
        self.peers.lock().get(&node)?.state.lock().address.clone()
    }

    /// Closes the connection to `node`, whose process has exited. It is not redialled until
    /// [`Transport::allow_redial`], an inbound connection from it, or [`limits::REDIAL_HOLD_MAX`].
    pub fn drop_connection(&self, node: NodeNumber) {
        let peer = self.peer(node);
        let connection = {
            let mut state = peer.state.lock();
            state.exited_at = Some(Instant::now());
            state.connection.take()
        };
        peer.exited.notify_waiters();
        if let Some(connection) = connection {
            connection.close(wire::CLOSE_GONE, b"peer is gone");
        }
    }

    pub fn allow_redial(&self, node: NodeNumber) {
        self.peer(node).state.lock().exited_at = None;
    }

    /// The highest smoothed RTT of the live connections.
    pub fn worst_rtt(&self) -> Option<Duration> {
        let live: Vec<Connection> = self.peers.lock().values().filter_map(|peer| peer.live()).collect();
        live.iter().map(Connection::rtt).max()
    }

    /// QUIC's round-trip time and packet counts for each live connection.
    pub fn paths(&self) -> Vec<(NodeNumber, quinn::PathStats)> {
        let live: Vec<_> = self.peers.lock().iter().filter_map(|(node, peer)| Some((*node, peer.live()?))).collect();
        live.into_iter().map(|(node, connection)| (node, connection.stats().path)).collect()
    }

    /// Closes the connections to removed nodes, with a close reason that says so.
    pub fn close_removed(&self, is_removed: impl Fn(NodeNumber) -> bool) {
        let live: Vec<(NodeNumber, Connection)> =
            self.peers.lock().iter().filter_map(|(node, peer)| Some((*node, peer.live()?))).collect();
        for (node, connection) in live {
            if is_removed(node) {
                connection.close(wire::CLOSE_REFUSED, REMOVED);
            }
        }
    }

    fn server(&self) -> Option<Arc<dyn Serve>> {
        self.server.get()?.upgrade()
    }

    fn peer(&self, node: NodeNumber) -> Arc<Peer> {
        self.peers.lock().entry(node).or_default().clone()
    }

    /// Sends a request to `node` and waits up to `deadline` for the response. A request that is undelivered when the
    /// caller stops waiting is never delivered.
    ///
    /// # Errors
    /// [`CallError`]; after [`CallError::Timeout`] the peer may have acted.
    pub async fn request(
        self: &Arc<Self>,
        node: NodeNumber,
        kind: StreamKind,
        body: &[u8],
        deadline: Duration,
    ) -> Result<Vec<u8>, CallError> {
        if body.len() > limits::RPC_BYTES_MAX {
            return Err(CallError::TooLarge(limits::RPC_BYTES_MAX));
        }
        let mut sent = false;
        let exchange = async {
            let connection = self.connect(node).await?;
            let unreachable = |error: WireError| CallError::Unreachable { node, reason: error.to_string() };
            let (send, mut receive) =
                connection.open_bi().await.map_err(|error| unreachable(WireError::stream(error)))?;
            // From here on the peer may act on the request, so a failure must be a `Timeout`. Callers treat
            // `Unreachable` as proof that it did not.
            sent = true;
            let mut pending = PendingRequest { send, is_complete: false };
            wire::send_request(&mut pending.send, kind, body).await.map_err(|_| CallError::Timeout(node))?;
            let response = wire::read_response(&mut receive).await;
            pending.is_complete = true;
            match response {
                Ok(response) => Ok(response),
                Err(WireError::Refused(reason)) => Err(CallError::Refused { node, reason }),
                // The request may have arrived before the connection broke.
                Err(WireError::Stream(_)) => Err(CallError::Timeout(node)),
            }
        };
        match tokio::time::timeout(deadline, exchange).await {
            Ok(result) => result,
            Err(_) if sent => Err(CallError::Timeout(node)),
            Err(_) => Err(CallError::Unreachable { node, reason: "connection timed out".into() }),
        }
    }

    /// [`Transport::request`] with a typed request and response.
    ///
    /// # Errors
    /// [`CallError`]; an undecodable response counts as a rejection.
    pub async fn rpc<Q: Serialize, A: DeserializeOwned>(
        self: &Arc<Self>,
        node: NodeNumber,
        kind: StreamKind,
        request: &Q,
        deadline: Duration,
    ) -> Result<A, CallError> {
        let response = self.request(node, kind, &crate::store::encode(request), deadline).await?;
        strowger_port::encoding::decode(&response)
            .map_err(|error| CallError::Refused { node, reason: error.to_string() })
    }

    /// Sends a notification as a datagram, if there is a connection to `node`. It may be lost.
    pub fn notify(&self, node: NodeNumber, kind: StreamKind, body: &[u8]) {
        if let Some(connection) = self.peer(node).live() {
            // If the connection is closing, the notification is lost.
            let _ = connection.send_datagram(wire::frame(kind as u8, body).into());
        }
    }

    /// Opens a stream of frames to `node`.
    pub async fn stream(
        self: &Arc<Self>,
        node: NodeNumber,
        kind: StreamKind,
    ) -> Result<(SendStream, RecvStream), CallError> {
        let unreachable = |reason: String| CallError::Unreachable { node, reason };
        let connection = self.connect(node).await?;
        let (mut send, receive) = connection.open_bi().await.map_err(|error| unreachable(error.to_string()))?;
        send.set_priority(kind.priority()).map_err(|error| unreachable(error.to_string()))?;
        send.write_all(&[kind as u8]).await.map_err(|error| unreachable(error.to_string()))?;
        Ok((send, receive))
    }

    /// Queues a one-way message for `node`.
    pub fn send(self: &Arc<Self>, node: NodeNumber, body: Vec<u8>) -> Result<(), CallError> {
        if body.len() > limits::MESSAGE_BYTES_MAX {
            return Err(CallError::TooLarge(limits::MESSAGE_BYTES_MAX));
        }
        let peer = self.peer(node);
        let mut state = peer.state.lock();
        if state.address.is_none() && state.connection.is_none() {
            return Err(CallError::Unknown(node));
        }
        let queue = state.messages.get_or_insert_with(|| {
            let (queue, messages) = mpsc::channel(limits::MESSAGES_QUEUED_MAX);
            strowger_supervisor::spawn_consumer("peer-sender", self, messages, move |transport, messages| {
                transport.deliver(node, messages)
            });
            queue
        });
        queue.try_send(body).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => CallError::QueueFull(node),
            mpsc::error::TrySendError::Closed(_) => CallError::Closed,
        })
    }

    /// Writes queued messages to one long-lived stream on the live connection. A stream of an earlier connection is
    /// abandoned, because its peer process may have exited. If a write fails, the message is dropped: delivery is best
    /// effort.
    async fn deliver(
        self: Arc<Self>,
        node: NodeNumber,
        mut messages: strowger_supervisor::Inbox<mpsc::Receiver<Vec<u8>>>,
    ) {
        let mut stream: Option<SendStream> = None;
        let mut opened_on: Option<usize> = None;
        loop {
            let body = tokio::select! {
                () = self.stop.cancelled() => return,
                body = messages.recv() => body,
            };
            let Some(body) = body else { return };
            let Ok(connection) = self.connect(node).await else {
                continue;
            };
            if stream.is_none() || opened_on != Some(connection.stable_id()) {
                stream = connection.open_uni().await.ok();
                opened_on = Some(connection.stable_id());
            }
            if let Some(open) = &mut stream
                && wire::send_frame(open, &body).await.is_err()
            {
                stream = None;
            }
        }
    }

    /// The live connection to `node`; dials if there is none.
    async fn connect(self: &Arc<Self>, node: NodeNumber) -> Result<Connection, CallError> {
        let peer = self.peer(node);
        if let Some(connection) = peer.live() {
            return Ok(connection);
        }
        let _guard = peer.dialling.lock().await;
        // Another caller may have connected while this one waited for the lock.
        if let Some(connection) = peer.live() {
            return Ok(connection);
        }
        // Subscribe before reading the state, so that no notification is missed in between.
        let exited = peer.exited.notified();
        tokio::pin!(exited);
        exited.as_mut().enable();
        let exited_error = || CallError::Unreachable { node, reason: "peer process exited".to_owned() };
        let address = {
            let state = peer.state.lock();
            if state.exited_at.is_some_and(|at| at.elapsed() < limits::REDIAL_HOLD_MAX) {
                return Err(exited_error());
            }
            if let Some(failed) = &state.failed
                && failed.at.elapsed() < failed.backoff
            {
                let reason = failed.reason.clone();
                return Err(CallError::Unreachable { node, reason });
            }
            state.address.clone().ok_or(CallError::Unknown(node))?
        };
        let dialled = tokio::select! {
            dialled = self.dial(node, &address) => dialled,
            () = exited => return Err(exited_error()),
        };
        match dialled {
            Ok(connection) => {
                // The peer may still reject us shortly afterwards; `serve` handles that.
                peer.state.lock().failed = None;
                self.adopt(node, &peer, connection.clone());
                Ok(connection)
            }
            Err((reason, is_rejected)) => {
                tracing::debug!(node, address, reason, "cannot connect to peer");
                peer.state.lock().record_failure(reason.clone(), is_rejected);
                Err(CallError::Unreachable { node, reason })
            }
        }
    }

    /// Dials `node`. The error is a message and a flag that is true for a rejection.
    async fn dial(&self, node: NodeNumber, address: &str) -> Result<Connection, (String, bool)> {
        let remote = resolve(address).await.map_err(|reason| (reason, false))?;
        let name = name_of(node, self.cluster);
        let client = self.client.lock().clone();
        let connecting =
            self.endpoint.connect_with(client, remote, &name).map_err(|error| (error.to_string(), false))?;
        match tokio::time::timeout(limits::DIAL_TIMEOUT, connecting).await {
            Ok(Ok(connection)) => {
                self.start_handshake(node, &connection).await?;
                Ok(connection)
            }
            Ok(Err(error)) => Err((error.to_string(), is_rejection(&error))),
            Err(_) => Err(("timed out".to_owned(), false)),
        }
    }

    /// Uses `connection` for `node` from now on and serves its requests. An older connection is not closed, because
    /// both sides may have dialled simultaneously.
    fn adopt(self: &Arc<Self>, node: NodeNumber, peer: &Arc<Peer>, connection: Connection) {
        // Connections start with a single stream, so that unauthenticated peers cannot open more.
        connection.set_max_concurrent_bi_streams(limits::STREAMS_PER_PEER_MAX.into());
        connection.set_max_concurrent_uni_streams(limits::MESSAGE_STREAMS_MAX.into());
        {
            let mut state = peer.state.lock();
            state.exited_at = None;
            state.incompatible = None;
            state.connection = Some(connection.clone());
        }
        task::spawn(self.clone().close_when_untrusted(node, connection.clone()));
        task::spawn(self.clone().serve(node, peer.clone(), connection));
    }

    async fn accept(self: Arc<Self>, incoming: quinn::Incoming) {
        let remote = incoming.remote_address();
        let connection = match incoming.await {
            Ok(connection) => connection,
            // A rejected certificate has already been logged by the side that verified it. Otherwise the handshake was
            // abandoned because one side was overloaded.
            Err(error) => {
                tracing::debug!(%remote, %error, "inbound cluster connection failed");
                return;
            }
        };
        if tls::has_alpn(&connection, tls::ALPN_JOIN) {
            self.bootstrap(connection).await;
            return;
        }
        let Some(server) = self.server() else {
            return;
        };
        let subject = reload::peer_certificate(&connection).and_then(|leaf| subject_of(&leaf));
        match subject {
            Some((node, cluster)) if cluster == self.cluster => {
                let name = format!("{node}");
                if server.is_removed(node) {
                    if self.rejection_log.should_log(&name, "removed") {
                        tracing::warn!(node, %remote, "rejected a connection from a removed node");
                    }
                    connection.close(wire::CLOSE_REFUSED, REMOVED);
                } else if self.accept_handshake(node, &connection).await {
                    self.rejection_log.forget(&name);
                    self.adopt(node, &self.peer(node), connection);
                }
            }
            _ => {
                if self.rejection_log.should_log(&remote.ip().to_string(), "no certificate") {
                    tracing::error!(
                        %remote,
                        "SW0442: rejected a peer without a cluster certificate"
                    );
                }
                connection.close(wire::CLOSE_REFUSED, b"no cluster certificate");
            }
        }
    }

    /// Serves one join request, then closes the connection.
    async fn bootstrap(&self, connection: Connection) {
        let Some(server) = self.server() else {
            return;
        };
        let source = connection.remote_address().ip();
        let request = async {
            let (send, mut receive) = connection.accept_bi().await.ok()?;
            let body = receive.read_to_end(limits::JOIN_BYTES_MAX).await.ok()?;
            Some((send, body))
        };
        let request = tokio::time::timeout(limits::AUTH_TIMEOUT, request);
        let (mut send, body) = match self.pre_auth.acquire(source).run_until_evicted(request).await {
            Some(Ok(Some(received))) => received,
            Some(Ok(None)) => return,
            Some(Err(_)) => return connection.close(wire::CLOSE_REFUSED, b"request timed out"),
            None => return connection.close(wire::CLOSE_REFUSED, BUSY),
        };
        let response = async {
            // This semaphore is never closed.
            let _guard = self.join_permits.acquire().await.ok()?;
            Some(server.bootstrap(body).await)
        };
        let response = tokio::time::timeout(limits::JOIN_TIMEOUT, response);
        let Some(Ok(Some(response))) = self.pre_auth.acquire(source).run_until_evicted(response).await else {
            return connection.close(wire::CLOSE_REFUSED, BUSY);
        };
        let delivery = async {
            send.write_all(&response).await.ok()?;
            send.finish().ok()?;
            // Dropping the connection would discard a response that the peer has not received yet.
            send.stopped().await.ok()
        };
        // A joining node that misses the response retries.
        let delivery = tokio::time::timeout(limits::JOIN_TIMEOUT, delivery);
        let _ = self.pre_auth.acquire(source).run_until_evicted(delivery).await;
    }

    async fn serve(self: Arc<Self>, node: NodeNumber, peer: Arc<Peer>, connection: Connection) {
        let Some(server) = self.server() else {
            return;
        };
        task::spawn(serve_notifications(server.clone(), node, connection.clone()));
        loop {
            tokio::select! {
                () = self.stop.cancelled() => break,
                stream = connection.accept_bi() => match stream {
                    Ok((send, receive)) => {
                        // Only a request proves that the peer accepted us, since it may reject a connection after the
                        // dial has succeeded.
                        peer.state.lock().rejections = 0;
                        task::spawn(serve_stream(server.clone(), node, send, receive));
                    }
                    Err(_) => break,
                },
                stream = connection.accept_uni() => match stream {
                    Ok(receive) => {
                        task::spawn(serve_messages(server.clone(), node, receive));
                    }
                    Err(_) => break,
                },
            }
        }
        if was_removed(&connection) {
            server.on_removed();
        }
        let mut state = peer.state.lock();
        if let Some(error) = connection.close_reason()
            && is_rejection(&error)
        {
            state.record_failure(error.to_string(), true);
        }
        let current = state.connection.as_ref().map(Connection::stable_id);
        // A newer connection may have replaced this one, and must be kept.
        if current == Some(connection.stable_id()) {
            state.connection = None;
        }
    }
}

impl PeerState {
    fn record_failure(&mut self, reason: String, is_rejected: bool) {
        let backoff = if is_rejected {
            self.rejections = self.rejections.saturating_add(1);
            rejection_backoff(self.rejections)
        } else {
            self.rejections = 0;
            REDIAL_DELAY
        };
        let at = Instant::now();
        self.failed = Some(DialFailure { at, reason, backoff });
    }
}

impl Peer {
    fn live(&self) -> Option<Connection> {
        let state = self.state.lock();
        state.connection.as_ref().filter(|live| live.close_reason().is_none()).cloned()
    }
}

/// The socket address of `address`, which may be a host name.
pub async fn resolve(address: &str) -> Result<SocketAddr, String> {
    if let Ok(socket) = address.parse() {
        return Ok(socket);
    }
    let mut addresses = tokio::net::lookup_host(address).await.map_err(|error| error.to_string())?;
    addresses.next().ok_or_else(|| format!("cannot resolve {address}"))
}

async fn serve_stream(server: Arc<dyn Serve>, node: NodeNumber, mut send: SendStream, mut receive: RecvStream) {
    let Some(kind) = wire::read_kind(&mut receive).await else {
        return;
    };
    let _ = send.set_priority(kind.priority());
    if kind == StreamKind::Snapshot {
        let response = server.snapshot(node, receive).await;
        return wire::send_response(&mut send, response).await;
    }
    let Ok(body) = receive.read_to_end(limits::RPC_BYTES_MAX).await else {
        return;
    };
    let response = server.serve(node, kind, body).await;
    wire::send_response(&mut send, response).await;
}

/// Handles notifications sequentially, and drops those that arrive too fast. Health reports skip the queue, because a
/// commit notification may wait for a slow disk.
async fn serve_notifications(server: Arc<dyn Serve>, node: NodeNumber, connection: Connection) {
    let (queue, mut queued) = mpsc::channel(limits::NOTIFICATIONS_QUEUED_MAX);
    let receive = async {
        while let Ok(datagram) = connection.read_datagram().await {
            let Some((kind, body)) = datagram.split_first() else { continue };
            match StreamKind::from_byte(*kind) {
                Some(kind @ StreamKind::Health) => drop(server.clone().serve(node, kind, body.to_vec()).await),
                Some(kind) => drop(queue.try_send((kind, body.to_vec()))),
                None => {}
            }
        }
    };
    let handle = async {
        while let Some((kind, body)) = queued.recv().await {
            let _ = server.clone().serve(node, kind, body).await;
        }
    };
    tokio::select! {
        () = receive => {}
        () = handle => {}
    }
}

async fn serve_messages(server: Arc<dyn Serve>, node: NodeNumber, mut receive: RecvStream) {
    while let Ok(body) = wire::read_frame(&mut receive, limits::MESSAGE_BYTES_MAX).await {
        server.message(node, body);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redial_backs_off_after_rejections() {
        let mut state = PeerState::default();
        let mut backoff = |is_rejected| {
            state.record_failure(String::new(), is_rejected);
            state.failed.as_ref().map(|failed| failed.backoff)
        };
        let mut longest = Duration::ZERO;
        for attempt in 1..40_u32 {
            let backoff = backoff(true).expect("recorded");
            let nominal = Duration::from_millis(100 * (1 << attempt.min(6))).min(REJECTION_BACKOFF_MAX);
            assert!(backoff <= nominal && backoff >= nominal.mul_f64(0.79), "{attempt}: {backoff:?}");
            longest = longest.max(backoff);
        }
        assert!(longest > Duration::from_secs(4));
        assert_eq!(backoff(false), Some(REDIAL_DELAY));
        assert!(backoff(true) < Some(Duration::from_millis(201)), "the backoff is reset");
    }
}
