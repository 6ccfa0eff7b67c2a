//! The crash detector: a plain TCP connection between each pair of nodes, on the cluster port.
//!
//! When a process exits, its kernel closes its connections and refuses new ones; only a firewall's REJECT does the
//! same. So a crash is confirmed if the connection is closed or reset, and an immediate reconnect is refused or
//! accepted by another incarnation. Anything else (silence, a reconnect that hangs) only makes the node suspect.
//!
//! The server first sends a random challenge. Both greetings then carry a MAC over that challenge, with a key that only
//! members can derive. So an unauthenticated client learns nothing, cannot occupy a member's connection slot, and can
//! neither fake nor mask a crash. A captured greeting cannot be replayed.
//!
//! The detector has a dedicated thread, so that a node that is busy with Raft still sends its heartbeats on time.

use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use socket2::{SockRef, TcpKeepalive};
use strowger_lease::HeartbeatTracker;
use strowger_port::{IncarnationNumber, NodeNumber};
use strowger_supervisor::task;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Handle};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::Peers;
use super::heartbeat::{self, HeartbeatEndpoints};
use crate::error::OpenError;
use crate::identity::ClusterId;
use crate::limits;
use crate::pre_auth::PreAuthLimiter;
use crate::store::Threads;
use crate::transport::{Transport, rejection_backoff, resolve};

const MAGIC: [u8; 8] = *b"SWdeath2";
const GREETING_LEN: usize = 40;
const MAC_LEN: usize = 32;

/// Consecutive rejections by a node before redialling backs off.
const REJECTIONS_BEFORE_BACKOFF: u32 = 20;

const PROBE_RETRY_DELAY: Duration = Duration::from_millis(1);

/// Identifies the sender: magic number, cluster, node, incarnation; big endian.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Greeting {
    pub cluster: ClusterId,
    pub node: NodeNumber,
    pub incarnation: IncarnationNumber,
}

impl Greeting {
    fn encode(self) -> [u8; GREETING_LEN] {
        let mut bytes = [0; GREETING_LEN];
        bytes[..8].copy_from_slice(&MAGIC);
        bytes[8..24].copy_from_slice(&self.cluster.0);
        bytes[24..32].copy_from_slice(&self.node.to_be_bytes());
        bytes[32..].copy_from_slice(&self.incarnation.to_be_bytes());
        bytes
    }

    fn decode(bytes: &[u8; GREETING_LEN]) -> Option<Self> {
        let (magic, rest) = bytes.split_first_chunk::<8>()?;
        let (cluster, rest) = rest.split_first_chunk::<16>()?;
        let (node, rest) = rest.split_first_chunk::<8>()?;
        let (incarnation, _) = rest.split_first_chunk::<8>()?;
        (*magic == MAGIC).then(|| Self {
            cluster: ClusterId(*cluster),
            node: u64::from_be_bytes(*node),
            incarnation: u64::from_be_bytes(*incarnation),
        })
    }
}

/// The server's random challenge.
type Challenge = [u8; 16];

/// The sender's role. It is part of the MAC, which prevents reflection attacks.
#[derive(Clone, Copy)]
enum Side {
    Watcher,
    Watched,
}

/// The identity and key with which this node authenticates as a cluster member.
#[derive(Clone)]
pub struct WatchIdentity {
    pub greeting: Greeting,
    /// A key that only members know.
    pub key: [u8; 32],
    /// Produces and consumes the heartbeats of its connections.
    pub heartbeats: Arc<HeartbeatTracker>,
    /// Signalled when a connection without heartbeats closes. The heartbeat connections then check whether they have
    /// been closed too.
    pub closed: watch::Sender<()>,
}

/// A mutually authenticated connection.
struct WatchConnection {
    stream: TcpStream,
    endpoints: HeartbeatEndpoints,
    has_heartbeats: bool,
}

impl WatchConnection {
    /// Holds the connection until it closes.
    async fn hold(mut self, member: &WatchIdentity) {
        if self.has_heartbeats {
            // The error is irrelevant: the watcher reconnects to find the cause.
            let _ = heartbeat::exchange_heartbeats(self.stream, &self.endpoints, member).await;
        } else {
            while matches!(self.stream.read(&mut [0]).await, Ok(1..)) {}
            member.closed.send_replace(());
        }
    }
}

impl WatchIdentity {
    /// Wraps an authenticated `stream` on which this node has the role `our_side`.
    fn connection(&self, stream: TcpStream, our_side: Side, challenge: &Challenge, peer: Greeting) -> WatchConnection {
        // Keys are specific to the connection and direction, so a heartbeat can be neither replayed on another
        // connection nor reflected.
        let key = |side: Side| {
            let mut hasher = blake3::Hasher::new_keyed(&self.key);
            hasher.update(b"pulse").update(&[side as u8]).update(challenge);
            *hasher.finalize().as_bytes()
        };
        // Each pair of nodes has two connections. Comparing node numbers lets both ends pick the same one for
        // heartbeats.
        let (their_side, has_heartbeats) = match our_side {
            Side::Watcher => (Side::Watched, self.greeting.node < peer.node),
            Side::Watched => (Side::Watcher, peer.node < self.greeting.node),
        };
        let endpoints = HeartbeatEndpoints { peer, our_key: key(our_side), their_key: key(their_side) };
        WatchConnection { stream, endpoints, has_heartbeats }
    }

    fn mac(&self, side: Side, challenge: &Challenge, greeting: &[u8; GREETING_LEN]) -> blake3::Hash {
        let mut hasher = blake3::Hasher::new_keyed(&self.key);
        hasher.update(&[side as u8]).update(challenge).update(greeting);
        hasher.finalize()
    }

    async fn send_greeting(&self, stream: &mut TcpStream, side: Side, challenge: &Challenge) -> io::Result<()> {
        let greeting = self.greeting.encode();
        let mac = self.mac(side, challenge, &greeting);
        let mut bytes = [0; GREETING_LEN + MAC_LEN];
        bytes[..GREETING_LEN].copy_from_slice(&greeting);
        bytes[GREETING_LEN..].copy_from_slice(mac.as_bytes());
        stream.write_all(&bytes).await
    }

    /// Reads and verifies the peer's greeting.
    async fn read_greeting(&self, stream: &mut TcpStream, side: Side, challenge: &Challenge) -> io::Result<Greeting> {
        let (mut greeting, mut mac) = ([0; GREETING_LEN], [0; MAC_LEN]);
        stream.read_exact(&mut greeting).await?;
        stream.read_exact(&mut mac).await?;
        // `blake3::Hash` compares in constant time.
        let is_authentic = self.mac(side, challenge, &greeting) == mac;
        let peer = Greeting::decode(&greeting).filter(|_| is_authentic);
        peer.ok_or_else(|| io::Error::other("handshake is not from a cluster member"))
    }
}

/// Binds the TCP side of the cluster port. The standard library sets `SO_REUSEADDR` and
/// close-on-exec, so a child process never keeps a dead node's port open.
pub fn bind(address: SocketAddr) -> Result<std::net::TcpListener, OpenError> {
    let bound = std::net::TcpListener::bind(address).and_then(|listener| {
        listener.set_nonblocking(true)?;
        Ok(listener)
    });
    bound.map_err(|source| OpenError::Bind { address, source })
}

/// Starts the crash detector's thread, which runs until `stop` is cancelled.
pub fn spawn_thread(threads: &Threads, stop: CancellationToken) -> Result<Handle, OpenError> {
    let runtime = Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| OpenError::Raft(error.to_string()))?;
    let handle = runtime.handle().clone();
    threads.spawn("watch", move || {
        runtime.block_on(stop.cancelled());
        runtime.shutdown_background();
    })?;
    Ok(handle)
}

/// Accepts watchers until `stop` is cancelled.
pub async fn serve_watchers(listener: std::net::TcpListener, member: WatchIdentity, stop: CancellationToken) {
    let listener = match TcpListener::from_std(listener) {
        Ok(listener) => listener,
        Err(error) => return tracing::error!(%error, "crash detector cannot listen"),
    };
    strowger_supervisor::run("watch-listener".to_owned(), || accept(&listener, &member, &stop)).await;
}

async fn accept(listener: &TcpListener, member: &WatchIdentity, stop: &CancellationToken) {
    let limiter = PreAuthLimiter::new(limits::UNAUTHENTICATED_MAX);
    let watchers = Arc::new(Watchers::default());
    loop {
        let accepted = tokio::select! {
            () = stop.cancelled() => return,
            accepted = listener.accept() => accepted,
        };
        let Ok((stream, remote)) = accepted else {
            // Usually file descriptor exhaustion, which may be transient.
            tokio::time::sleep(Duration::from_millis(10)).await;
            continue;
        };
        let slot = limiter.acquire(remote.ip());
        let (member, watchers, stop) = (member.clone(), watchers.clone(), stop.clone());
        task::spawn(async move {
            let handshake = tokio::time::timeout(limits::AUTH_TIMEOUT, server_handshake(stream, &member));
            let Some(Ok(Ok(connection))) = slot.run_until_evicted(handshake).await else {
                return;
            };
            drop(slot);
            let replaced = watchers.replace(connection.endpoints.peer.node, &stop);
            tokio::select! {
                () = replaced.cancelled() => {}
                () = connection.hold(&member) => {}
            }
        });
    }
}

/// The newest connection of each node that watches this process.
#[derive(Default)]
struct Watchers(Mutex<HashMap<NodeNumber, CancellationToken>>);

impl Watchers {
    /// Registers a new connection from `watcher` and closes its previous one. The new connection must close when the
    /// returned token is cancelled.
    fn replace(&self, watcher: NodeNumber, stop: &CancellationToken) -> CancellationToken {
        let token = stop.child_token();
        if let Some(previous) = self.0.lock().insert(watcher, token.clone()) {
            previous.cancel();
        }
        token
    }
}

async fn server_handshake(mut stream: TcpStream, member: &WatchIdentity) -> io::Result<WatchConnection> {
    configure_socket(&stream)?;
    let challenge: Challenge = rand::random();
    stream.write_all(&challenge).await?;
    let peer = member.read_greeting(&mut stream, Side::Watcher, &challenge).await?;
    // Sent only after the peer has authenticated, so that other clients do not learn this node's identity.
    member.send_greeting(&mut stream, Side::Watched, &challenge).await?;
    Ok(member.connection(stream, Side::Watched, &challenge, peer))
}

/// Enables TCP keep-alive. A connection without heartbeats is idle, so a host that lost network or power would
/// otherwise go unnoticed, and its next incarnation would not be watched.
fn configure_socket(stream: &TcpStream) -> io::Result<()> {
    let keepalive = TcpKeepalive::new()
        .with_time(limits::WATCH_IDLE)
        .with_interval(limits::WATCH_INTERVAL)
        .with_retries(limits::WATCH_RETRIES);
    SockRef::from(stream).set_tcp_keepalive(&keepalive)?;
    stream.set_nodelay(true)
}

async fn connect(address: SocketAddr, member: &WatchIdentity) -> io::Result<WatchConnection> {
    let mut stream = TcpStream::connect(address).await?;
    configure_socket(&stream)?;
    let mut challenge = Challenge::default();
    stream.read_exact(&mut challenge).await?;
    member.send_greeting(&mut stream, Side::Watcher, &challenge).await?;
    let peer = member.read_greeting(&mut stream, Side::Watched, &challenge).await;
    let peer = peer.map_err(|error| match error.kind() {
        // The peer closed the connection after our greeting: it does not accept us as a member.
        io::ErrorKind::UnexpectedEof => io::ErrorKind::PermissionDenied.into(),
        _ => error,
    });
    Ok(member.connection(stream, Side::Watcher, &challenge, peer?))
}

#[derive(Clone)]
pub struct Watcher {
    pub member: WatchIdentity,
    /// Supplies peer addresses.
    pub transport: Arc<Transport>,
    /// Receives liveness updates.
    pub peers: Arc<Peers>,
    /// Receives the nodes whose crash is confirmed.
    pub crashes: tokio::sync::mpsc::Sender<NodeNumber>,
    /// Receives the nodes whose heartbeats have timed out.
    pub silent: tokio::sync::mpsc::Sender<NodeNumber>,
}

enum DialResult {
    Connected(SocketAddr, WatchConnection),
    /// A different node responded, or the peer rejected our greeting.
    Rejected,
    /// Nothing listens at this address.
    Refused(SocketAddr),
    Unreachable,
}

/// A lost connection for which the reconnect probe was inconclusive.
///
/// The peer may still have crashed: a busy kernel can close a dead process's listener long after its connections, and
/// drops a SYN that races with that close.
struct Unconfirmed {
    address: SocketAddr,
    incarnation: IncarnationNumber,
    since: Instant,
}

enum Probe {
    /// The same incarnation responds.
    Same(WatchConnection),
    /// The port is closed, or another incarnation responds.
    Gone,
    Inconclusive,
}

impl Watcher {
    pub async fn watch(self, node: NodeNumber, stop: CancellationToken) {
        tokio::select! {
            () = stop.cancelled() => {}
            () = self.run(node) => {}
            () = heartbeat::watch_silence(node, &self) => {}
        }
    }

    async fn run(&self, node: NodeNumber) {
        let mut rejections = 0_u32;
        let mut unconfirmed: Option<Unconfirmed> = None;
        loop {
            let result = self.dial(node).await;
            if let DialResult::Refused(address) = result
                && let Some(lost) = unconfirmed.take()
                // A refusal is evidence only at the address where that incarnation ran, and only soon after the
                // disconnect.
                && lost.address == address
                && lost.since.elapsed() < limits::CRASH_CONFIRM_WINDOW
            {
                self.confirm_crash(node, lost.incarnation);
            }
            let (address, connection) = match result {
                DialResult::Connected(address, connection) => (address, connection),
                DialResult::Refused(_) | DialResult::Unreachable => {
                    rejections = 0;
                    self.peers.mark_suspect(node);
                    tokio::time::sleep(limits::WATCH_REDIAL_INTERVAL).await;
                    continue;
                }
                DialResult::Rejected => {
                    rejections = rejections.saturating_add(1);
                    self.peers.mark_suspect(node);
                    // Back off only after many rejections: the peer may have dropped us merely because unauthenticated
                    // connections filled its slots.
                    let delay = match rejections.checked_sub(REJECTIONS_BEFORE_BACKOFF) {
                        Some(excess) => rejection_backoff(excess),
                        None => limits::WATCH_REDIAL_INTERVAL,
                    };
                    tokio::time::sleep(delay).await;
                    continue;
                }
            };
            rejections = 0;
            if self.peers.is_in_hold_down(node, connection.endpoints.peer.incarnation) {
                // Only a handshake after the hold-down can clear the `Dead` state.
                tokio::time::sleep(limits::WATCH_REDIAL_INTERVAL).await;
                continue;
            }
            self.transport.allow_redial(node);
            self.peers.mark_alive(node, connection.endpoints.peer.incarnation);
            self.peers.set_watched(node, true);
            unconfirmed = self.monitor(node, address, connection).await;
            self.peers.set_watched(node, false);
        }
    }

    /// Dials `node` at its current address.
    async fn dial(&self, node: NodeNumber) -> DialResult {
        let Some(address) = self.transport.address(node) else {
            return DialResult::Unreachable;
        };
        let Ok(address) = resolve(&address).await else {
            return DialResult::Unreachable;
        };
        let dial = connect(address, &self.member);
        match tokio::time::timeout(limits::DIAL_TIMEOUT, dial).await {
            Ok(Ok(connection)) if self.is_expected_peer(node, &connection) => {
                DialResult::Connected(address, connection)
            }
            Ok(Ok(_)) => DialResult::Rejected,
            Ok(Err(error)) if error.kind() == io::ErrorKind::PermissionDenied => DialResult::Rejected,
            Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => DialResult::Refused(address),
            Ok(Err(_)) | Err(_) => DialResult::Unreachable,
        }
    }

    /// True if the other end is `node` of this cluster.
    fn is_expected_peer(&self, node: NodeNumber, connection: &WatchConnection) -> bool {
        let peer = connection.endpoints.peer;
        (peer.cluster, peer.node) == (self.member.greeting.cluster, node)
    }

    /// Stays connected to one incarnation of `node` until it crashes or becomes unreachable.
    async fn monitor(
        &self,
        node: NodeNumber,
        address: SocketAddr,
        mut connection: WatchConnection,
    ) -> Option<Unconfirmed> {
        let incarnation = connection.endpoints.peer.incarnation;
        loop {
            connection.hold(&self.member).await;
            match self.probe(node, address, incarnation).await {
                Probe::Same(reconnected) => connection = reconnected,
                Probe::Gone => {
                    self.confirm_crash(node, incarnation);
                    return None;
                }
                Probe::Inconclusive => {
                    self.peers.mark_suspect(node);
                    return Some(Unconfirmed { address, incarnation, since: Instant::now() });
                }
            }
        }
    }

    fn confirm_crash(&self, node: NodeNumber, incarnation: IncarnationNumber) {
        if self.peers.is_shutting_down.load(Ordering::Relaxed) {
            tracing::info!(node, incarnation, "peer shut down");
        } else {
            tracing::warn!(node, incarnation, "peer crash confirmed");
        }
        self.transport.drop_connection(node);
        self.peers.mark_dead(node, incarnation);
        // If the queue is full, unhandled crashes are already pending; one more adds nothing.
        let _ = self.crashes.try_send(node);
    }

    /// Reconnects until the result is conclusive or the probe times out. An exiting process closes its connections
    /// before its listener, so a reconnect may be reset. That is inconclusive, and is retried.
    async fn probe(&self, node: NodeNumber, address: SocketAddr, incarnation: u64) -> Probe {
        let reconnect = async {
            loop {
                match connect(address, &self.member).await {
                    Ok(connection) if self.is_expected_peer(node, &connection) => {
                        return if connection.endpoints.peer.incarnation == incarnation {
                            Probe::Same(connection)
                        } else {
                            Probe::Gone
                        };
                    }
                    // Another member at this address does not prove that `node` has exited.
                    Ok(_) => return Probe::Inconclusive,
                    Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                        return Probe::Gone;
                    }
                    Err(_) => tokio::time::sleep(PROBE_RETRY_DELAY).await,
                }
            }
        };
        let result = tokio::time::timeout(limits::CRASH_PROBE_TIMEOUT, reconnect).await;
        result.unwrap_or(Probe::Inconclusive)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{ClusterEvent, Liveness};

    fn member(node: NodeNumber, key: u8) -> WatchIdentity {
        let greeting = Greeting { cluster: ClusterId([9; 16]), node, incarnation: 7 };
        let key = [key; 32];
        let heartbeats = Arc::new(HeartbeatTracker::new(node, strowger_lease::BootTime::now()));
        WatchIdentity { greeting, key, heartbeats, closed: watch::Sender::new(()) }
    }

    /// Serves watchers as node 1 until the token is cancelled.
    fn serve_node_1() -> (SocketAddr, CancellationToken) {
        let listener = bind(SocketAddr::from(([127, 0, 0, 1], 0))).expect("binds");
        let address = listener.local_addr().expect("bound");
        let stop = CancellationToken::new();
        tokio::spawn(serve_watchers(listener, member(1, 1), stop.clone()));
        (address, stop)
    }

    /// Reads until the stream is closed or reset.
    async fn read_until_closed(stream: &mut TcpStream) -> Vec<u8> {
        let mut bytes = Vec::new();
        let read = stream.read_to_end(&mut bytes);
        let result = tokio::time::timeout(Duration::from_secs(20), read).await;
        // A reset counts as a close.
        let _ = result.expect("closed in time");
        bytes
    }

    #[test]
    fn greeting_round_trips_and_bad_magic_is_rejected() {
        let greeting = member(3, 1).greeting;
        let mut bytes = greeting.encode();
        assert_eq!(Greeting::decode(&bytes), Some(greeting));
        bytes[0] ^= 1;
        assert_eq!(Greeting::decode(&bytes), None);
    }

    #[tokio::test]
    async fn unauthenticated_clients_learn_nothing_and_cannot_evict_members() {
        let (address, stop) = serve_node_1();
        let mut unauthenticated = Vec::new();
        for _ in 0..3 * limits::UNAUTHENTICATED_MAX {
            unauthenticated.push(TcpStream::connect(address).await.expect("connects"));
        }
        let connection = connect(address, &member(2, 1)).await.expect("a member");
        let (mut stream, peer) = (connection.stream, connection.endpoints.peer);
        assert_eq!((peer.node, peer.incarnation), (1, 7));
        let refused = connect(address, &member(2, 66)).await.map(drop);
        let refused = refused.expect_err("wrong key");
        assert_eq!(refused.kind(), io::ErrorKind::PermissionDenied);
        let mut first = unauthenticated.swap_remove(0);
        let received = read_until_closed(&mut first).await;
        assert!(received.len() <= size_of::<Challenge>(), "at most the challenge");
        // The member's connection outlives the unauthenticated ones.
        let mut last = unauthenticated.pop().expect("not empty");
        read_until_closed(&mut last).await;
        let mut byte = [0];
        let read = tokio::time::timeout(Duration::from_millis(50), stream.read(&mut byte));
        assert!(read.await.is_err(), "the connection stays open");
        stop.cancel();
        assert!(read_until_closed(&mut stream).await.is_empty());
    }

    #[tokio::test]
    async fn close_of_a_non_heartbeat_connection_is_signalled() {
        let listener = bind(SocketAddr::from(([127, 0, 0, 1], 0))).expect("binds");
        let address = listener.local_addr().expect("bound");
        let identity = member(1, 1);
        let mut closed = identity.closed.subscribe();
        tokio::spawn(serve_watchers(listener, identity, CancellationToken::new()));
        drop(connect(address, &member(2, 1)).await.expect("a member"));
        let signalled = tokio::time::timeout(Duration::from_secs(20), closed.changed()).await;
        signalled.expect("in time").expect("the detector is running");
    }

    #[tokio::test]
    async fn crash_is_confirmed_if_the_listener_outlives_the_probe() {
        let any_port = SocketAddr::from(([127, 0, 0, 1], 0));
        let listener = bind(any_port).expect("binds");
        let lingering = listener.try_clone().expect("duplicates");
        let crash = CancellationToken::new();
        tokio::spawn(serve_watchers(listener, member(1, 1), crash.clone()));

        let identity = Arc::new(crate::identity::new("lab", 2, any_port).expect("valid"));
        let stop = CancellationToken::new();
        let transport = Transport::bind(identity, any_port, [].into(), stop.clone());
        let transport = transport.expect("binds");
        transport.set_address(1, &lingering.local_addr().expect("bound").to_string());
        let (events, mut received) = tokio::sync::broadcast::channel(16);
        let watcher = Watcher {
            member: member(2, 1),
            transport,
            peers: Arc::new(Peers::new(events)),
            crashes: tokio::sync::mpsc::channel(1).0,
            silent: tokio::sync::mpsc::channel(1).0,
        };
        tokio::spawn(async move { watcher.run(1).await });
        let mut next = async || match tokio::time::timeout(Duration::from_secs(20), received.recv()).await {
            Ok(Ok(ClusterEvent::Liveness { liveness, .. })) => liveness,
            other => panic!("{other:?}"),
        };

        while next().await != (Liveness::Alive { incarnation: 7 }) {}
        crash.cancel();
        assert!(matches!(next().await, Liveness::Suspect { .. }));
        drop(lingering);
        let dead = Liveness::Dead { incarnation: 7, certain: true };
        assert_eq!(next().await, dead);
    }

    #[tokio::test]
    async fn new_connection_replaces_the_same_nodes_old_one() {
        let (address, _stop) = serve_node_1();
        let mut first = connect(address, &member(2, 1)).await.expect("a member");
        let _other = connect(address, &member(3, 1)).await.expect("a member");
        let _second = connect(address, &member(2, 1)).await.expect("a member");
        assert!(read_until_closed(&mut first.stream).await.is_empty());
    }

    #[tokio::test]
    async fn mac_is_bound_to_challenge_and_side() {
        let member = member(2, 1);
        let greeting = member.greeting.encode();
        let mac = member.mac(Side::Watcher, &[1; 16], &greeting);
        assert_ne!(mac, member.mac(Side::Watcher, &[2; 16], &greeting));
        assert_ne!(mac, member.mac(Side::Watched, &[1; 16], &greeting));
    }
}
