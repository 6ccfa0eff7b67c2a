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
use super::pulse::{self, HeartbeatEndpoints};
use crate::error::OpenError;
use crate::identity::ClusterId;
use crate::limits;
use crate::lobby::PreAuthLimiter;
use crate::store::Threads;
use crate::transport::{Transport, rejection_backoff, resolve};

const MAGIC: [u8; 8] = *b"SWdeath2";
const GREETING: usize = 40;
const PROOF: usize = 32;

/// Consecutive rejections by a node before redialling backs off.
const REFUSALS_AT_ONCE: u32 = 20;

const PROBE_PAUSE: Duration = Duration::from_millis(1);

/// Identifies the sender: magic number, cluster, node, incarnation; big endian.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Greeting {
    pub cluster: ClusterId,
    pub node: NodeNumber,
    pub incarnation: IncarnationNumber,
}

impl Greeting {
    fn encode(self) -> [u8; GREETING] {
        let mut bytes = [0; GREETING];
        bytes[..8].copy_from_slice(&MAGIC);
        bytes[8..24].copy_from_slice(&self.cluster.0);
        bytes[24..32].copy_from_slice(&self.node.to_be_bytes());
        bytes[32..].copy_from_slice(&self.incarnation.to_be_bytes());
        bytes
    }

    fn decode(bytes: &[u8; GREETING]) -> Option<Self> {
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
type Word = [u8; 16];

/// The sender's role. It is part of the MAC, which prevents reflection attacks.
#[derive(Clone, Copy)]
enum Side {
    Watcher,
    Watched,
}

/// The identity and key with which this node authenticates as a cluster member.
#[derive(Clone)]
pub struct WatchIdentity {
    pub ours: Greeting,
    /// A key that only members know.
    pub key: [u8; 32],
    /// Produces and consumes the heartbeats of its connections.
    pub pulses: Arc<HeartbeatTracker>,
    /// Signalled when a connection without heartbeats closes. Heartbeat connections then check for their own close.
    pub ended: watch::Sender<()>,
}

/// A mutually authenticated connection.
struct Greeted {
    stream: TcpStream,
    ends: HeartbeatEndpoints,
    has_pulses: bool,
}

impl Greeted {
    /// Holds the connection until it closes.
    async fn hold(mut self, member: &WatchIdentity) {
        if self.has_pulses {
            // The error is irrelevant: the watcher reconnects to find the cause.
            let _ = pulse::exchange_heartbeats(self.stream, &self.ends, member).await;
        } else {
            while matches!(self.stream.read(&mut [0]).await, Ok(1..)) {}
            member.ended.send_replace(());
        }
    }
}

impl WatchIdentity {
    /// Wraps an authenticated `stream` on which this node has the role `our_side`.
    fn greeted(&self, stream: TcpStream, ours: Side, word: &Word, peer: Greeting) -> Greeted {
        // Keys are specific to the connection and direction, so a heartbeat can be neither replayed on another
        // connection nor reflected.
        let key = |side: Side| {
            let mut hasher = blake3::Hasher::new_keyed(&self.key);
            hasher.update(b"pulse").update(&[side as u8]).update(word);
            *hasher.finalize().as_bytes()
        };
        // Each pair of nodes has two connections. Comparing node numbers lets both ends pick the same one for
        // heartbeats.
        let (theirs, has_pulses) = match ours {
            Side::Watcher => (Side::Watched, self.ours.node < peer.node),
            Side::Watched => (Side::Watcher, peer.node < self.ours.node),
        };
        let ends = HeartbeatEndpoints { peer, our_key: key(ours), their_key: key(theirs) };
        Greeted { stream, ends, has_pulses }
    }

    fn proof(&self, side: Side, word: &Word, greeting: &[u8; GREETING]) -> blake3::Hash {
        let mut hasher = blake3::Hasher::new_keyed(&self.key);
        hasher.update(&[side as u8]).update(word).update(greeting);
        hasher.finalize()
    }

    async fn say(&self, stream: &mut TcpStream, side: Side, word: &Word) -> io::Result<()> {
        let greeting = self.ours.encode();
        let proof = self.proof(side, word, &greeting);
        let mut bytes = [0; GREETING + PROOF];
        bytes[..GREETING].copy_from_slice(&greeting);
        bytes[GREETING..].copy_from_slice(proof.as_bytes());
        stream.write_all(&bytes).await
    }

    /// Reads and verifies the peer's greeting.
    async fn read(&self, stream: &mut TcpStream, side: Side, word: &Word) -> io::Result<Greeting> {
        let (mut greeting, mut proof) = ([0; GREETING], [0; PROOF]);
        stream.read_exact(&mut greeting).await?;
        stream.read_exact(&mut proof).await?;
        // `blake3::Hash` compares in constant time.
        let is_proved = self.proof(side, word, &greeting) == proof;
        let theirs = Greeting::decode(&greeting).filter(|_| is_proved);
        theirs.ok_or_else(|| io::Error::other("handshake is not from a cluster member"))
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
    let runtime = runtime.map_err(|error| OpenError::Agreement(error.to_string()))?;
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
    let lobby = PreAuthLimiter::new(limits::UNPROVED_MAX);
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
        let place = lobby.acquire(remote.ip());
        let (member, watchers, stop) = (member.clone(), watchers.clone(), stop.clone());
        task::spawn(async move {
            let greeted = tokio::time::timeout(limits::PROOF_WAIT, meet(stream, &member));
            let Some(Ok(Ok(greeted))) = place.run_until_evicted(greeted).await else {
                return;
            };
            drop(place);
            let replaced = watchers.replace(greeted.ends.peer.node, &stop);
            tokio::select! {
                () = replaced.cancelled() => {}
                () = greeted.hold(&member) => {}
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
        let own = stop.child_token();
        if let Some(before) = self.0.lock().insert(watcher, own.clone()) {
            before.cancel();
        }
        own
    }
}

async fn meet(mut stream: TcpStream, member: &WatchIdentity) -> io::Result<Greeted> {
    prepare(&stream)?;
    let word: Word = rand::random();
    stream.write_all(&word).await?;
    let theirs = member.read(&mut stream, Side::Watcher, &word).await?;
    // Sent only after the peer has authenticated, so that other clients do not learn this node's identity.
    member.say(&mut stream, Side::Watched, &word).await?;
    Ok(member.greeted(stream, Side::Watched, &word, theirs))
}

/// Enables TCP keep-alive. A connection without heartbeats is idle, so a host that lost network or power would
/// otherwise go unnoticed, and its next incarnation would not be watched.
fn prepare(stream: &TcpStream) -> io::Result<()> {
    let keepalive = TcpKeepalive::new()
        .with_time(limits::WATCH_IDLE)
        .with_interval(limits::WATCH_INTERVAL)
        .with_retries(limits::WATCH_RETRIES);
    SockRef::from(stream).set_tcp_keepalive(&keepalive)?;
    stream.set_nodelay(true)
}

async fn greet(address: SocketAddr, member: &WatchIdentity) -> io::Result<Greeted> {
    let mut stream = TcpStream::connect(address).await?;
    prepare(&stream)?;
    let mut word = Word::default();
    stream.read_exact(&mut word).await?;
    member.say(&mut stream, Side::Watcher, &word).await?;
    let theirs = member.read(&mut stream, Side::Watched, &word).await;
    let theirs = theirs.map_err(|error| match error.kind() {
        // The peer closed the connection after our greeting: it does not accept us as a member.
        io::ErrorKind::UnexpectedEof => io::ErrorKind::PermissionDenied.into(),
        _ => error,
    });
    Ok(member.greeted(stream, Side::Watcher, &word, theirs?))
}

#[derive(Clone)]
pub struct Watcher {
    pub member: WatchIdentity,
    /// Supplies peer addresses.
    pub transport: Arc<Transport>,
    /// Receives liveness updates.
    pub peers: Arc<Peers>,
    /// Receives the nodes whose crash is confirmed.
    pub deaths: tokio::sync::mpsc::Sender<NodeNumber>,
    /// Receives the nodes whose heartbeats have timed out.
    pub silent: tokio::sync::mpsc::Sender<NodeNumber>,
}

enum Found {
    Node(SocketAddr, Greeted),
    /// A different node responded, or the peer rejected our greeting.
    Stranger,
    /// Nothing listens at this address.
    Refused(SocketAddr),
    Nobody,
}

/// A connection that ended, after which the probe was inconclusive.
///
/// The peer may still have crashed: a busy kernel can close a dead process's listener long after its
/// connections, and drops a SYN that races with that close.
struct Unconfirmed {
    address: SocketAddr,
    incarnation: IncarnationNumber,
    since: Instant,
}

enum Probe {
    /// The same incarnation responds.
    Same(Greeted),
    /// The port is closed, or another incarnation responds.
    Gone,
    Unclear,
}

impl Watcher {
    pub async fn watch(self, node: NodeNumber, stop: CancellationToken) {
        tokio::select! {
            () = stop.cancelled() => {}
            () = self.run(node) => {}
            () = pulse::watch_silence(node, &self) => {}
        }
    }

    async fn run(&self, node: NodeNumber) {
        let mut strangers = 0_u32;
        let mut unconfirmed: Option<Unconfirmed> = None;
        loop {
            let found = self.find(node).await;
            if let Found::Refused(address) = found
                && let Some(lost) = unconfirmed.take()
                // A refusal is evidence only at the address where that incarnation ran, and only soon after the
                // disconnect.
                && lost.address == address
                && lost.since.elapsed() < limits::DEATH_CONFIRM_WINDOW
            {
                self.confirm_death(node, lost.incarnation);
            }
            let (address, greeted) = match found {
                Found::Node(address, greeted) => (address, greeted),
                Found::Refused(_) | Found::Nobody => {
                    strangers = 0;
                    self.peers.mark_suspect(node);
                    tokio::time::sleep(limits::DEATH_REDIAL).await;
                    continue;
                }
                Found::Stranger => {
                    strangers = strangers.saturating_add(1);
                    self.peers.mark_suspect(node);
                    // The node may have evicted us only because unauthenticated connections took all its slots.
                    let pause = match strangers.checked_sub(REFUSALS_AT_ONCE) {
                        Some(refusals) => rejection_backoff(refusals),
                        None => limits::DEATH_REDIAL,
                    };
                    tokio::time::sleep(pause).await;
                    continue;
                }
            };
            strangers = 0;
            if self.peers.is_in_hold_down(node, greeted.ends.peer.incarnation) {
                // Only a handshake after the hold-down can clear the verdict.
                tokio::time::sleep(limits::DEATH_REDIAL).await;
                continue;
            }
            self.transport.allow_redial(node);
            self.peers.mark_alive(node, greeted.ends.peer.incarnation);
            self.peers.set_watched(node, true);
            unconfirmed = self.follow(node, address, greeted).await;
            self.peers.set_watched(node, false);
        }
    }

    /// Dials `node` at its current address.
    async fn find(&self, node: NodeNumber) -> Found {
        let Some(address) = self.transport.address(node) else {
            return Found::Nobody;
        };
        let Ok(address) = resolve(&address).await else {
            return Found::Nobody;
        };
        let dial = greet(address, &self.member);
        match tokio::time::timeout(limits::DIAL_TIMEOUT, dial).await {
            Ok(Ok(greeted)) if self.is(node, &greeted) => Found::Node(address, greeted),
            Ok(Ok(_)) => Found::Stranger,
            Ok(Err(error)) if error.kind() == io::ErrorKind::PermissionDenied => Found::Stranger,
            Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => Found::Refused(address),
            Ok(Err(_)) | Err(_) => Found::Nobody,
        }
    }

    /// True if the other end is `node` of this cluster.
    fn is(&self, node: NodeNumber, greeted: &Greeted) -> bool {
        let theirs = greeted.ends.peer;
        (theirs.cluster, theirs.node) == (self.member.ours.cluster, node)
    }

    /// Stays connected to one incarnation of `node` until it crashes or becomes unreachable.
    async fn follow(&self, node: NodeNumber, address: SocketAddr, mut greeted: Greeted) -> Option<Unconfirmed> {
        let incarnation = greeted.ends.peer.incarnation;
        loop {
            greeted.hold(&self.member).await;
            match self.probe(node, address, incarnation).await {
                Probe::Same(again) => greeted = again,
                Probe::Gone => {
                    self.confirm_death(node, incarnation);
                    return None;
                }
                Probe::Unclear => {
                    self.peers.mark_suspect(node);
                    return Some(Unconfirmed { address, incarnation, since: Instant::now() });
                }
            }
        }
    }

    fn confirm_death(&self, node: NodeNumber, incarnation: IncarnationNumber) {
        if self.peers.is_ending.load(Ordering::Relaxed) {
            tracing::info!(node, incarnation, "peer shut down");
        } else {
            tracing::warn!(node, incarnation, "peer crash confirmed");
        }
        self.transport.drop_connection(node);
        self.peers.mark_dead(node, incarnation);
        // If the queue is full, unhandled crashes are already pending; one more adds nothing.
        let _ = self.deaths.try_send(node);
    }

    /// Reconnects until the result is conclusive. An exiting process closes its connections before its listener, so a
    /// reset proves nothing, but the next attempt will.
    async fn probe(&self, node: NodeNumber, address: SocketAddr, incarnation: u64) -> Probe {
        let ask = async {
            loop {
                match greet(address, &self.member).await {
                    Ok(greeted) if self.is(node, &greeted) => {
                        return if greeted.ends.peer.incarnation == incarnation {
                            Probe::Same(greeted)
                        } else {
                            Probe::Gone
                        };
                    }
                    // Another member at this address does not prove that `node` has exited.
                    Ok(_) => return Probe::Unclear,
                    Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                        return Probe::Gone;
                    }
                    Err(_) => tokio::time::sleep(PROBE_PAUSE).await,
                }
            }
        };
        let asked = tokio::time::timeout(limits::DEATH_PROBE_TIMEOUT, ask).await;
        asked.unwrap_or(Probe::Unclear)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{ClusterEvent, Liveness};

    fn member(node: NodeNumber, key: u8) -> WatchIdentity {
        let ours = Greeting { cluster: ClusterId([9; 16]), node, incarnation: 7 };
        let key = [key; 32];
        let pulses = Arc::new(HeartbeatTracker::new(node, strowger_lease::BootTime::now()));
        WatchIdentity { ours, key, pulses, ended: watch::Sender::new(()) }
    }

    /// Serves watchers as node 1 until the token is cancelled.
    fn watched() -> (SocketAddr, CancellationToken) {
        let listener = bind(SocketAddr::from(([127, 0, 0, 1], 0))).expect("binds");
        let address = listener.local_addr().expect("bound");
        let stop = CancellationToken::new();
        tokio::spawn(serve_watchers(listener, member(1, 1), stop.clone()));
        (address, stop)
    }

    /// Reads until the stream is closed or reset.
    async fn rest(stream: &mut TcpStream) -> Vec<u8> {
        let mut bytes = Vec::new();
        let end = stream.read_to_end(&mut bytes);
        let end = tokio::time::timeout(Duration::from_secs(20), end).await;
        // A reset counts as a close.
        let _ = end.expect("closed in time");
        bytes
    }

    #[test]
    fn a_greeting_is_read_back_and_noise_is_not() {
        let greeting = member(3, 1).ours;
        let mut bytes = greeting.encode();
        assert_eq!(Greeting::decode(&bytes), Some(greeting));
        bytes[0] ^= 1;
        assert_eq!(Greeting::decode(&bytes), None);
    }

    #[tokio::test]
    async fn strangers_learn_nothing_and_hold_no_place_of_a_member() {
        let (address, stop) = watched();
        let mut strangers = Vec::new();
        for _ in 0..3 * limits::UNPROVED_MAX {
            strangers.push(TcpStream::connect(address).await.expect("connects"));
        }
        let greeted = greet(address, &member(2, 1)).await.expect("a member");
        let (mut stream, theirs) = (greeted.stream, greeted.ends.peer);
        assert_eq!((theirs.node, theirs.incarnation), (1, 7));
        let refused = greet(address, &member(2, 66)).await.map(drop);
        let refused = refused.expect_err("wrong key");
        assert_eq!(refused.kind(), io::ErrorKind::PermissionDenied);
        let mut first = strangers.swap_remove(0);
        let heard = rest(&mut first).await;
        assert!(heard.len() <= size_of::<Word>(), "at most the challenge");
        // The member's connection outlives the unauthenticated ones.
        let mut last = strangers.pop().expect("not empty");
        rest(&mut last).await;
        let mut byte = [0];
        let silence = tokio::time::timeout(Duration::from_millis(50), stream.read(&mut byte));
        assert!(silence.await.is_err(), "the connection stays open");
        stop.cancel();
        assert!(rest(&mut stream).await.is_empty());
    }

    #[tokio::test]
    async fn end_of_a_connection_without_pulses_is_passed_on() {
        let listener = bind(SocketAddr::from(([127, 0, 0, 1], 0))).expect("binds");
        let address = listener.local_addr().expect("bound");
        let own = member(1, 1);
        let mut ended = own.ended.subscribe();
        tokio::spawn(serve_watchers(listener, own, CancellationToken::new()));
        drop(greet(address, &member(2, 1)).await.expect("a member"));
        let told = tokio::time::timeout(Duration::from_secs(20), ended.changed()).await;
        told.expect("in time").expect("the detector is running");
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
            deaths: tokio::sync::mpsc::channel(1).0,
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
    async fn each_node_has_one_place() {
        let (address, _stop) = watched();
        let mut first = greet(address, &member(2, 1)).await.expect("a member");
        let _other = greet(address, &member(3, 1)).await.expect("a member");
        let _second = greet(address, &member(2, 1)).await.expect("a member");
        assert!(rest(&mut first.stream).await.is_empty());
    }

    #[tokio::test]
    async fn proof_does_not_fit_another_word_or_the_other_side() {
        let member = member(2, 1);
        let greeting = member.ours.encode();
        let proof = member.proof(Side::Watcher, &[1; 16], &greeting);
        assert_ne!(proof, member.proof(Side::Watcher, &[2; 16], &greeting));
        assert_ne!(proof, member.proof(Side::Watched, &[1; 16], &greeting));
    }
}
