//! Sockets for the service addresses: UDP, TCP and TLS (RFC 3261 §18), and WebSocket (RFC 7118).
//!
//! Addresses are bound and unbound at runtime. Inbound messages are parsed and handled inline on the receiving task;
//! each send is one non-blocking call. The transport polices sources (rate, connections), never content.
//!
//! Invariant: every queue is bounded, and every dropped message is counted by cause.

mod connections;
mod framer;
mod guard;
mod protocol;
mod public;
mod secure;
mod tcp;
mod turns;
mod udp;
mod vacated;
mod web;

pub use framer::Framer;
pub(crate) use guard::source_key;
pub use guard::{Network, Peers, RateLimits, SourceRestriction};
pub use protocol::{Ports, Protocol};
pub use public::PublicAddress;
pub use secure::{LocalCertResolver, TlsClient, TlsServer};
pub use udp::FloodBudget;
pub use vacated::VacatedListeners;

use crate::limits;
use crate::message::{HeaderName, Response};
use crate::stats::{DropReason, Stats};
use bytes::Bytes;
use guard::FloodGuard;
use parking_lot::{Mutex, RwLock};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use strowger_supervisor::task;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;

/// The path between one of our addresses and a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Flow {
    pub protocol: Protocol,
    /// Our service address and the port it listens on.
    pub local: SocketAddr,
    /// The peer as seen on the wire.
    pub remote: SocketAddr,
    /// The connection ID, if there is a connection. Only meaningful to the process that owns it.
    pub connection: Option<u64>,
}

impl Flow {
    /// Connection-oriented flows connect on first use.
    #[must_use]
    pub fn new(protocol: Protocol, local: SocketAddr, remote: SocketAddr) -> Self {
        Self { protocol, local, remote, connection: None }
    }

    #[must_use]
    pub fn udp(local: SocketAddr, remote: SocketAddr) -> Self {
        Self::new(Protocol::Udp, local, remote)
    }

    /// A TCP flow that connects on first use.
    #[must_use]
    pub fn tcp(local: SocketAddr, remote: SocketAddr) -> Self {
        Self::new(Protocol::Tcp, local, remote)
    }
}

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BindError {
    #[error("{0} is already bound")]
    AlreadyBound(IpAddr),
    #[error("cannot bind {protocol} {address}: {source}")]
    System { protocol: &'static str, address: SocketAddr, source: std::io::Error },
}

impl BindError {
    #[must_use]
    pub fn is_address_unavailable(&self) -> bool {
        let Self::System { source, .. } = self else {
            return false;
        };
        source.kind() == std::io::ErrorKind::AddrNotAvailable
    }

    #[must_use]
    pub fn is_in_use(&self) -> bool {
        let Self::System { source, .. } = self else {
            return false;
        };
        source.kind() == std::io::ErrorKind::AddrInUse
    }
}

/// The bound socket addresses. They differ from the requested ones only for port 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BoundAddresses {
    pub udp: SocketAddr,
    /// Set if requested.
    pub tcp: Option<SocketAddr>,
    /// Set if requested and successfully bound, as are `ws` and `wss`.
    pub tls: Option<SocketAddr>,
    pub ws: Option<SocketAddr>,
    pub wss: Option<SocketAddr>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SendStatus {
    /// The message was sent or queued.
    Yes,
    /// The flow's local address is not bound here.
    Elsewhere,
    /// Dropped and counted.
    Dropped,
}

/// Reason phrase of the 503 that we synthesise when there is no connection to the peer. It lets the leg's owner,
/// possibly another node, distinguish this from a real response.
pub const UNDELIVERED: &str = "Not Delivered";

/// The connection error, if this response is a synthetic 503.
#[must_use]
pub fn connection_error(response: &Response) -> Option<&str> {
    let is_ours = response.status == 503 && response.reason == UNDELIVERED;
    is_ours.then(|| {
        let warning = response.headers.get(&HeaderName::Warning);
        warning.and_then(|text| text.split('"').nth(1)).unwrap_or("connection failed")
    })
}

/// Receives messages from the sockets. Must not block.
pub(crate) trait TransportHandler: Send + Sync + 'static {
    /// One datagram, one stream frame or one WebSocket message.
    fn on_message(&self, bytes: &[u8], flow: Flow);

    /// Offers a datagram from a flooded socket for load shedding. Returns true if it was consumed as part of a rejected
    /// new call.
    fn shed(&self, bytes: &[u8], flow: Flow, room: FloodBudget) -> bool;

    /// The TLS server we may connect to at this address.
    fn tls_server_at(&self, remote: SocketAddr) -> Option<TlsServer>;

    /// The peers at this address that must present a TLS client certificate.
    fn tls_clients_at(&self, remote: SocketAddr) -> Vec<TlsClient>;

    /// Reports the result of an outbound TLS handshake.
    fn on_tls_handshake(&self, remote: SocketAddr, outcome: Result<(), String>);

    /// Whether browsers may connect from this origin (RFC 6454).
    fn allows_origin(&self, origin: &str) -> bool;
}

struct Address {
    tasks: Vec<JoinHandle<()>>,
    listeners: Vec<Arc<TcpListener>>,
    udp: SocketAddr,
    since: Instant,
}

pub(crate) struct Transport {
    addresses: Mutex<HashMap<IpAddr, Address>>,
    sockets: RwLock<HashMap<SocketAddr, Arc<udp::Udp>>>,
    tcp: tcp::Connections,
    /// Accepts TLS; `None` without a certificate.
    acceptor: Option<TlsAcceptor>,
    /// Ports on bound addresses that another process holds. Binding them is retried.
    taken: Mutex<BTreeSet<SocketAddr>>,
    guard: FloodGuard,
    quiet: AtomicBool,
    stats: Arc<Stats>,
}

impl Transport {
    /// Creates a transport for up to `connections_max` connections. Without a certificate, TLS and WSS are disabled.
    pub(crate) fn new(
        limits: RateLimits,
        connections_max: usize,
        certificate: Option<LocalCertResolver>,
        stats: Arc<Stats>,
    ) -> Self {
        Self {
            addresses: Mutex::default(),
            sockets: RwLock::default(),
            tcp: tcp::Connections::new(connections_max),
            acceptor: certificate.and_then(secure::acceptor),
            taken: Mutex::default(),
            guard: FloodGuard::new(limits),
            quiet: AtomicBool::new(false),
            stats,
        }
    }

    /// Whether the source is exempt from limits.
    pub(crate) fn trusts(&self, source: IpAddr) -> bool {
        self.guard.trusts(source)
    }

    pub(crate) fn bind(
        self: &Arc<Self>,
        receiver: &Arc<dyn TransportHandler>,
        ip: IpAddr,
        ports: &Ports,
    ) -> Result<BoundAddresses, BindError> {
        let mut addresses = self.addresses.lock();
        if addresses.contains_key(&ip) {
            return Err(BindError::AlreadyBound(ip));
        }
        // Bind TCP first to detect another process on the address: the OS refuses a second TCP listener, but not a
        // second UDP socket with SO_REUSEADDR.
        let tcp_listener = match ports.tcp {
            Some(port) => Some(tcp::listen(SocketAddr::new(ip, port), Protocol::Tcp)?),
            None => None,
        };
        let (udp_address, socket) = udp::open(SocketAddr::new(ip, ports.udp))?;
        let parts = (Arc::clone(self), Arc::clone(receiver), Arc::clone(&socket));
        let receiving = strowger_supervisor::spawn("sip-udp", &parts, move |(transport, receiver, socket)| {
            udp::run(transport, receiver, socket, udp_address)
        });
        let mut served =
            Address { tasks: vec![receiving], listeners: Vec::new(), udp: udp_address, since: Instant::now() };
        let mut tcp_address = None;
        if let Some((address, listener)) = tcp_listener {
            tcp_address = Some(address);
            self.tcp.add_local(address);
            served.listeners.push(Arc::clone(&listener));
            served.tasks.push(task::spawn(tcp::accept(
                Arc::clone(self),
                Arc::clone(receiver),
                listener,
                (Protocol::Tcp, address),
            )));
        }
        self.sockets.write().insert(udp_address, socket);
        let others = [Protocol::Tls, Protocol::Ws, Protocol::Wss].map(|protocol| {
            let port = ports.port(protocol)?;
            let is_served = !protocol.is_secure() || self.acceptor.is_some();
            let at = (protocol, SocketAddr::new(ip, port));
            is_served.then(|| self.serve_also(receiver, at, &mut served))?
        });
        addresses.insert(ip, served);
        let [tls, ws, wss] = others;
        Ok(BoundAddresses { udp: udp_address, tcp: tcp_address, tls, ws, wss })
    }

    /// Listens on an optional port. If another process holds it, binding is retried in the background, so that UDP
    /// phones are unaffected.
    fn serve_also(
        self: &Arc<Self>,
        receiver: &Arc<dyn TransportHandler>,
        (protocol, address): (Protocol, SocketAddr),
        served: &mut Address,
    ) -> Option<SocketAddr> {
        let (own, receiver) = (Arc::clone(self), Arc::clone(receiver));
        let (bound, task) = match tcp::listen(address, protocol) {
            Ok((bound, listener)) => {
                self.tcp.add_local(bound);
                served.listeners.push(Arc::clone(&listener));
                let accepting = tcp::accept(own, receiver, listener, (protocol, bound));
                (Some(bound), task::spawn(accepting))
            }
            Err(why) => {
                tracing::debug!(%why, "retrying port bind");
                self.taken.lock().insert(address);
                // Outbound connections from this address still work without a listener.
                self.tcp.add_local(address);
                let waiting = tcp::accept_when_free(own, receiver, (protocol, address));
                (None, task::spawn(waiting))
            }
        };
        served.tasks.push(task);
        bound
    }

    /// Ports on bound addresses that another process holds.
    pub(crate) fn conflicting_ports(&self) -> Vec<SocketAddr> {
        self.taken.lock().iter().copied().collect()
    }

    /// Closes an address's connections and UDP socket before returning. The listeners stay open, without accepting,
    /// until the result is dropped. `None` if the address was not bound.
    pub(crate) async fn unbind(&self, ip: IpAddr) -> Option<VacatedListeners> {
        let address = self.addresses.lock().remove(&ip)?;
        // Must happen before any phone notices that its connection has closed.
        let mut vacated = VacatedListeners::blackhole(address.listeners);
        self.sockets.write().remove(&address.udp);
        let connections = self.tcp.remove_local(ip);
        vacated.connections = connections.len();
        let mut tasks = address.tasks;
        tasks.extend(connections);
        for task in &tasks {
            task.abort();
        }
        // Aborting is asynchronous, and a socket closes only when its task is dropped.
        for task in tasks {
            // An aborted task returns an error, as expected.
            let _ = task.await;
        }
        self.taken.lock().retain(|address| address.ip() != ip);
        Some(vacated)
    }

    pub(crate) fn bound_addresses(&self) -> Vec<IpAddr> {
        self.addresses.lock().keys().copied().collect()
    }

    pub(crate) fn bound_for(&self, ip: IpAddr) -> Option<Duration> {
        let addresses = self.addresses.lock();
        addresses.get(&ip).map(|address| address.since.elapsed())
    }

    /// Marks a flow as used by a registration or call. For `ttl` it has its own rate limit, separate from others at its
    /// address, and its connection is kept open.
    pub(crate) fn retain_flow(&self, flow: &Flow, lasts: Duration) {
        let now = Instant::now();
        self.guard.mark_known(flow.remote, now, now + lasts);
        if flow.protocol.is_reliable() {
            self.tcp.keep_open(flow, now, lasts);
        }
    }

    /// Whether the flow is usable, as far as this node knows. All transports except UDP need an open connection.
    pub(crate) fn is_flow_alive(&self, flow: &Flow) -> bool {
        flow.protocol == Protocol::Udp || self.tcp.is_flow_alive(flow)
    }

    /// A channel that closes with the connection of a flow.
    pub(crate) fn watch(&self, flow: &Flow) -> Option<tokio::sync::watch::Receiver<()>> {
        self.tcp.watch(flow)
    }

    /// Whether the peer on this connection presented a valid certificate for the named client.
    pub(crate) fn is_peer_verified(&self, flow: &Flow, name: &str) -> bool {
        self.tcp.is_peer_verified(flow, name)
    }

    /// Closes connections from peers that now need a client certificate but were never asked for one, for example after
    /// a configuration change. They are asked when they reconnect.
    pub(crate) fn close_unverified(&self, has_to_prove: impl Fn(SocketAddr) -> bool) {
        let is_asked = |peer: SocketAddr| self.guard.is_peer(peer.ip()) && has_to_prove(peer);
        let closed = self.tcp.close_unverified(is_asked);
        if closed > 0 {
            tracing::debug!(closed, "closed connections so that peers re-authenticate");
        }
    }

    /// Connects to a peer over plain TCP. Returns whether it is connected.
    pub(crate) async fn connect(self: &Arc<Self>, receiver: &Arc<dyn TransportHandler>, flow: &Flow) -> bool {
        // A fenced endpoint sends nothing, since another node may have the address.
        let may_connect = flow.protocol == Protocol::Tcp && !self.is_quiet();
        may_connect && tcp::ensure_connected(self, receiver, flow).await
    }

    pub(crate) fn set_peers(&self, peers: Peers) {
        self.guard.set_peers(peers);
    }

    pub(crate) fn set_bans(&self, held: impl IntoIterator<Item = (Network, SourceRestriction)>) {
        self.guard.set_bans(held);
    }

    /// Closes connections that have been unused for too long.
    pub(crate) fn sweep(&self) {
        let closed = self.tcp.sweep(Instant::now(), |ip| self.guard.is_peer(ip));
        if closed > 0 {
            tracing::debug!(closed, "closed idle connections");
        }
    }

    pub(crate) fn set_quiet(&self, quiet: bool) {
        self.quiet.store(quiet, Ordering::Release);
    }

    pub(crate) fn is_quiet(&self) -> bool {
        self.quiet.load(Ordering::Acquire)
    }

    /// Sends unconditionally: fencing has already been checked, here or on the forwarding node.
    pub(crate) fn send(
        self: &Arc<Self>,
        receiver: &Arc<dyn TransportHandler>,
        flow: &Flow,
        bytes: &Bytes,
    ) -> SendStatus {
        match flow.protocol {
            Protocol::Udp => self.send_udp(flow, bytes),
            Protocol::Tcp | Protocol::Tls | Protocol::Ws | Protocol::Wss => tcp::send(self, receiver, flow, bytes),
        }
    }

    fn send_udp(&self, flow: &Flow, bytes: &Bytes) -> SendStatus {
        let sockets = self.sockets.read();
        let Some(socket) = sockets.get(&flow.local) else {
            return SendStatus::Elsewhere;
        };
        match socket.get_ref().send_to(bytes, flow.remote) {
            Ok(_) => {
                self.stats.count_sent();
                SendStatus::Yes
            }
            Err(_) => {
                self.stats.count_dropped(DropReason::SendFailed);
                SendStatus::Dropped
            }
        }
    }
}

/// Requested socket buffer size; the OS may grant less.
const SOCKET_BUFFER_BYTES: usize = 64 * limits::MESSAGE_BYTES_MAX;
