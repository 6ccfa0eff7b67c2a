//! The sockets of the service addresses: UDP, TCP and TLS (RFC 3261 §18), and WebSocket (RFC 7118).
//!
//! Addresses are bound and unbound at run time. Everything received is parsed and handled at
//! once, on the task that received it; everything sent is one non-blocking call. The transport
//! judges sources (rate, connections), never content.
//!
//! Invariant: no queue here grows without bound, and every dropped message is counted by cause.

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
    /// The connection, if the protocol has some and there is one. The number means something only to
    /// the process that has the connection.
    pub connection: Option<u64>,
}

impl Flow {
    /// A flow over this protocol. If that has connections, one is made when the flow is first used.
    #[must_use]
    pub fn new(protocol: Protocol, local: SocketAddr, remote: SocketAddr) -> Self {
        Self { protocol, local, remote, connection: None }
    }

    #[must_use]
    pub fn udp(local: SocketAddr, remote: SocketAddr) -> Self {
        Self::new(Protocol::Udp, local, remote)
    }

    /// A TCP flow whose connection is made when first used.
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

/// The socket addresses that were bound. They differ from those asked for only when a port was 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BoundAddresses {
    pub udp: SocketAddr,
    /// TCP address, when asked for.
    pub tcp: Option<SocketAddr>,
    /// The address for TLS, when asked for and had.
    pub tls: Option<SocketAddr>,
    /// The same for WebSocket.
    pub ws: Option<SocketAddr>,
    /// The same for WebSocket over TLS.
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

/// Reason phrase of the 503 with which we answer a request in the peer's place when no connection
/// leads there. It tells the owner of the leg, maybe another node, that the peer has said nothing.
pub const UNDELIVERED: &str = "Not Delivered";

/// Why no connection could be made, if this response is such a 503.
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

    /// A datagram from a flooded socket. True if it is dealt with: it was of a new call that is refused.
    fn shed(&self, bytes: &[u8], flow: Flow, room: FloodBudget) -> bool;

    /// The server to which we may connect over TLS at this address.
    fn tls_server_at(&self, remote: SocketAddr) -> Option<TlsServer>;

    /// The far ends at this address that have to prove who they are when they connect to us over TLS.
    fn tls_clients_at(&self, remote: SocketAddr) -> Vec<TlsClient>;

    /// The server at this address has proved who it is, or why not.
    fn on_tls_handshake(&self, remote: SocketAddr, outcome: Result<(), String>);

    /// True if browsers may connect from pages of this origin (RFC 6454).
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
    /// Ports at bound addresses that another program has. They are tried again.
    taken: Mutex<BTreeSet<SocketAddr>>,
    guard: FloodGuard,
    quiet: AtomicBool,
    stats: Arc<Stats>,
}

impl Transport {
    /// A transport with room for `connections_max` connections. Without a certificate it serves neither
    /// TLS nor WebSocket over TLS.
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

    /// True for a source that is never limited.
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
        // Bind TCP first, to notice when another process holds the address: the system refuses a
        // second TCP listener, but not a second UDP socket with SO_REUSEADDR.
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

    /// Listens at a further port of an address. If another program has the port, the address is served
    /// without it, and it is tried again: phones over UDP must not suffer for it.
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
                // We may connect from there, though nobody can connect to it.
                self.tcp.add_local(address);
                let waiting = tcp::accept_when_free(own, receiver, (protocol, address));
                (None, task::spawn(waiting))
            }
        };
        served.tasks.push(task);
        bound
    }

    /// Ports at bound addresses at which nobody can connect, because another program has them.
    pub(crate) fn conflicting_ports(&self) -> Vec<SocketAddr> {
        self.taken.lock().iter().copied().collect()
    }

    /// Closes the connections of an address and its socket for UDP; they are closed when this returns. The
    /// listeners stay open until the result is dropped, and answer nobody. `None` if the address was not bound.
    pub(crate) async fn unbind(&self, ip: IpAddr) -> Option<VacatedListeners> {
        let address = self.addresses.lock().remove(&ip)?;
        // Before any phone learns that its connection has ended.
        let mut vacated = VacatedListeners::blackhole(address.listeners);
        self.sockets.write().remove(&address.udp);
        let connections = self.tcp.remove_local(ip);
        vacated.connections = connections.len();
        let mut tasks = address.tasks;
        tasks.extend(connections);
        for task in &tasks {
            task.abort();
        }
        for task in tasks {
            // An aborted task ends with an error, as intended.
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

    /// Says that a phone has registered or has a call over this flow. For the time `lasts` it is
    /// not limited together with others behind its address, and its connection is kept.
    pub(crate) fn retain_flow(&self, flow: &Flow, lasts: Duration) {
        let now = Instant::now();
        self.guard.mark_known(flow.remote, now, now + lasts);
        if flow.protocol.is_reliable() {
            self.tcp.keep_open(flow, now, lasts);
        }
    }

    /// True when the flow can be used. Except over UDP, that needs a connection to the peer, as far as
    /// this node knows.
    pub(crate) fn is_flow_alive(&self, flow: &Flow) -> bool {
        flow.protocol == Protocol::Udp || self.tcp.is_flow_alive(flow)
    }

    /// A channel that closes with the connection of a flow.
    pub(crate) fn watch(&self, flow: &Flow) -> Option<tokio::sync::watch::Receiver<()>> {
        self.tcp.watch(flow)
    }

    /// True if the peer of this connection has proved with a certificate that it is the far end with this name.
    pub(crate) fn is_peer_verified(&self, flow: &Flow, name: &str) -> bool {
        self.tcp.is_peer_verified(flow, name)
    }

    /// Closes the connections of peers that have to prove who they are and were never asked, for example because the
    /// site has changed since: they are asked when they connect again.
    pub(crate) fn close_unverified(&self, has_to_prove: impl Fn(SocketAddr) -> bool) {
        let is_asked = |peer: SocketAddr| self.guard.is_peer(peer.ip()) && has_to_prove(peer);
        let closed = self.tcp.close_unverified(is_asked);
        if closed > 0 {
            tracing::debug!(closed, "closed connections so that peers re-authenticate");
        }
    }

    /// Connects to a peer that may listen, over plain TCP. True if there is a connection then.
    pub(crate) async fn connect(self: &Arc<Self>, receiver: &Arc<dyn TransportHandler>, flow: &Flow) -> bool {
        // A quiet node sends nothing, since another one may have the address.
        let may_connect = flow.protocol == Protocol::Tcp && !self.is_quiet();
        may_connect && tcp::ensure_connected(self, receiver, flow).await
    }

    pub(crate) fn set_peers(&self, peers: Peers) {
        self.guard.set_peers(peers);
    }

    pub(crate) fn set_bans(&self, held: impl IntoIterator<Item = (Network, SourceRestriction)>) {
        self.guard.set_bans(held);
    }

    /// Closes connections that were not needed for a long time.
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

    /// Sends bytes that may go out: the quiet rule, or another node, has checked them.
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

/// Size of socket buffers that we ask for; the system may grant less.
const SOCKET_BUFFER_BYTES: usize = 64 * limits::MESSAGE_BYTES_MAX;
