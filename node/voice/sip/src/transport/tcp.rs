//! TCP listeners and connections, inbound and outbound, for TCP, TLS and WebSocket.
//!
//! Each connection has one task that reads and dispatches messages, and writes from a bounded queue. If a peer reads
//! too slowly, messages are dropped rather than buffered. A connection occupies a table slot before its TLS or
//! WebSocket handshake, and loses it if the handshake times out.

use super::connections::{ConnectionInitiator, ConnectionTable, PeerVerification};
use super::framer::{Frame, Framer};
use super::handshake_limiter::HandshakeLimiter;
use super::{BindError, Flow, Protocol, SendStatus, Transport, TransportHandler, UNDELIVERED, tls, websocket};
use crate::limits;
use crate::message::{self, HeaderName, Message, Method};
use crate::stats::DropReason;
use crate::transaction::next_hop;
use bytes::Bytes;
use parking_lot::Mutex;
use socket2::{Domain, SockRef, Socket, TcpKeepalive, Type};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};
use strowger_supervisor::task;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;

/// Retry interval for a port that another process holds.
const LISTEN_RETRY_INTERVAL: Duration = Duration::from_millis(250);

pub(super) struct Connections {
    table: Mutex<ConnectionTable>,
    handshakes: HandshakeLimiter,
}

impl Connections {
    pub(super) fn new(capacity: usize) -> Self {
        Self {
            table: Mutex::new(ConnectionTable::new(capacity)),
            handshakes: HandshakeLimiter::new(limits::CONCURRENT_HANDSHAKES_MAX),
        }
    }

    pub(super) fn add_local(&self, address: SocketAddr) {
        self.table.lock().locals.insert(address);
    }

    /// Removes a local address and returns its connections' tasks.
    pub(super) fn remove_local(&self, ip: IpAddr) -> Vec<JoinHandle<()>> {
        let mut table = self.table.lock();
        table.locals.retain(|address| address.ip() != ip);
        let ids: Vec<u64> =
            table.by_id.iter().filter(|(_, connection)| connection.local.ip() == ip).map(|(id, _)| *id).collect();
        ids.into_iter().filter_map(|id| table.remove(id).and_then(|connection| connection.task)).collect()
    }

    /// Marks a flow's connection as in use by a registration or call for `ttl`.
    pub(super) fn keep_open(&self, flow: &Flow, now: Instant, ttl: Duration) {
        let mut table = self.table.lock();
        if let Some(id) = connection_of(&table, flow) {
            table.keep_open(id, now, ttl);
        }
    }

    /// True while there is a connection for this flow, or if another node holds its address.
    pub(super) fn is_flow_alive(&self, flow: &Flow) -> bool {
        let table = self.table.lock();
        !table.locals.contains(&flow.local) || connection_of(&table, flow).is_some()
    }

    pub(super) fn watch(&self, flow: &Flow) -> Option<watch::Receiver<()>> {
        let mut table = self.table.lock();
        let id = connection_of(&table, flow)?;
        Some(table.by_id.get_mut(&id)?.open.get_or_insert_default().subscribe())
    }

    fn set_verification(&self, flow: &Flow, verification: PeerVerification) {
        let Some(id) = flow.connection else {
            return;
        };
        if let Some(connection) = self.table.lock().by_id.get_mut(&id) {
            connection.verification = verification;
        }
    }

    /// Whether the peer on this exact connection authenticated as the named client.
    pub(super) fn is_peer_verified(&self, flow: &Flow, name: &str) -> bool {
        let table = self.table.lock();
        let connection = flow.connection.and_then(|id| table.by_id.get(&id));
        connection.is_some_and(|connection| match &connection.verification {
            PeerVerification::Checked(names) => names.iter().any(|verified| verified == name),
            PeerVerification::None | PeerVerification::NotRequested => false,
        })
    }

    /// Closes connections from peers that now need a client certificate but were never asked for one; they are asked
    /// when they reconnect. Queued messages are still sent. Returns how many were closed.
    pub(super) fn close_unverified(&self, requires_cert: impl Fn(SocketAddr) -> bool) -> usize {
        let unverified = self.table.lock().without_cert_request();
        let to_close = unverified.into_iter().filter(|(_, peer)| requires_cert(*peer));
        let to_close: Vec<u64> = to_close.map(|(id, _)| id).collect();
        let mut table = self.table.lock();
        let closed = to_close.into_iter().filter_map(|id| table.remove(id));
        closed.count()
    }

    /// Closes connections that have been unused for too long, and returns how many.
    pub(super) fn sweep(&self, now: Instant, is_peer: impl Fn(IpAddr) -> bool) -> usize {
        self.table.lock().sweep(now, is_peer)
    }
}

pub(super) fn listen(address: SocketAddr, protocol: Protocol) -> Result<(SocketAddr, Arc<TcpListener>), BindError> {
    let bind_error = |source| BindError::System { protocol: protocol.as_str(), address, source };
    let open = || {
        let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
        socket.set_reuse_address(true)?;
        socket.set_nonblocking(true)?;
        socket.bind(&address.into())?;
        socket.listen(1024)?;
        let listener = TcpListener::from_std(socket.into())?;
        Ok((listener.local_addr()?, Arc::new(listener)))
    };
    open().map_err(bind_error)
}

/// Starts accepting once the other process releases the port.
pub(super) async fn accept_when_free(
    transport: Arc<Transport>,
    handler: Arc<dyn TransportHandler>,
    (protocol, local): (Protocol, SocketAddr),
) {
    let listener = loop {
        tokio::time::sleep(LISTEN_RETRY_INTERVAL).await;
        if let Ok((_, listener)) = listen(local, protocol) {
            break listener;
        }
    };
    transport.port_conflicts.lock().remove(&local);
    accept(transport, handler, listener, (protocol, local)).await;
}

pub(super) async fn accept(
    transport: Arc<Transport>,
    handler: Arc<dyn TransportHandler>,
    listener: Arc<TcpListener>,
    at: (Protocol, SocketAddr),
) {
    let start = || accept_loop(Arc::clone(&transport), Arc::clone(&handler), &listener, at);
    strowger_supervisor::run("sip-listener".to_owned(), start).await;
}

async fn accept_loop(
    transport: Arc<Transport>,
    handler: Arc<dyn TransportHandler>,
    listener: &TcpListener,
    (protocol, local): (Protocol, SocketAddr),
) {
    loop {
        let Ok((stream, remote)) = listener.accept().await else {
            // Usually the process is out of descriptors: wait a moment instead of spinning.
            tokio::time::sleep(Duration::from_millis(50)).await;
            continue;
        };
        let now = Instant::now();
        // TLS handshakes are CPU-intensive, so they are rate-limited too.
        if protocol.is_secure() && !transport.guard.admit_handshake(remote, now) {
            transport.stats.count_dropped(DropReason::RateLimited);
            continue;
        }
        let trusted = transport.guard.trusts(remote.ip());
        let evicted = transport.tcp.table.lock().make_room(remote.ip(), trusted, now);
        let Some(closed) = evicted else {
            transport.stats.count_dropped(DropReason::ConnectionLimit);
            continue;
        };
        for task in closed {
            transport.stats.count_dropped(DropReason::ConnectionLimit);
            // Its descriptor is free once the task has ended.
            let _ = task.await;
        }
        let mut table = transport.tcp.table.lock();
        if !table.locals.contains(&local) {
            continue;
        }
        let (writer, queue) = mpsc::channel(limits::WRITE_QUEUE_MAX);
        let id = table.insert(local, remote, writer, (ConnectionInitiator::Remote, now));
        let flow = Flow { connection: Some(id), ..Flow::new(protocol, local, remote) };
        let task = handle_inbound(Arc::clone(&transport), Arc::clone(&handler), flow, stream, queue);
        let task = task::spawn(task);
        if let Some(connection) = table.by_id.get_mut(&id) {
            connection.task = Some(task);
        }
    }
}

/// Serves an inbound connection, after any TLS or WebSocket handshake.
async fn handle_inbound(
    transport: Arc<Transport>,
    handler: Arc<dyn TransportHandler>,
    flow: Flow,
    stream: TcpStream,
    queue: mpsc::Receiver<Bytes>,
) {
    // Disable Nagle's algorithm. A failure only costs latency.
    let _ = stream.set_nodelay(true);
    // Box the TLS and WebSocket futures, so that the more common plain connections stay small.
    match flow.protocol {
        Protocol::Udp | Protocol::Tcp => {
            serve(transport, handler, flow, stream.into_split(), queue).await;
        }
        Protocol::Ws => {
            Box::pin(websocket::serve_websocket(transport, handler, flow, stream, queue)).await;
        }
        Protocol::Tls | Protocol::Wss => {
            Box::pin(handle_inbound_tls(transport, handler, flow, stream, queue)).await;
        }
    }
}

/// Serves an inbound TLS or WSS connection.
async fn handle_inbound_tls(
    transport: Arc<Transport>,
    handler: Arc<dyn TransportHandler>,
    flow: Flow,
    stream: TcpStream,
    queue: mpsc::Receiver<Bytes>,
) {
    let Some(acceptor) = transport.acceptor.clone() else {
        return remove_connection(&transport, &flow);
    };
    // A certificate request would make browsers prompt the user.
    let expected = if flow.protocol.is_websocket() { Vec::new() } else { handler.tls_clients_at(flow.remote) };
    let accepting = tls::accept(&acceptor, &expected, stream);
    let stream = match transport.tcp.handshakes.run(limits::HANDSHAKE_TIME_MAX, accepting).await {
        Ok(stream) => stream,
        Err(error) => {
            transport.stats.count_dropped(DropReason::HandshakeFailed);
            // Browsers report their certificate errors to the user themselves.
            if flow.protocol == Protocol::Tls {
                handler.on_tls_accept_failed(flow.remote, tls::describe_accept_error(&error));
            }
            return remove_connection(&transport, &flow);
        }
    };
    if flow.protocol.is_websocket() {
        return websocket::serve_websocket(transport, handler, flow, stream, queue).await;
    }
    let verification = tls::verify_peer(&expected, stream.get_ref().1.peer_certificates());
    transport.tcp.set_verification(&flow, verification);
    serve(transport, handler, flow, tokio::io::split(stream), queue).await;
}

/// The flow's connection, or another one to the same peer if that has closed.
fn connection_of(table: &ConnectionTable, flow: &Flow) -> Option<u64> {
    let exact = flow.connection.filter(|id| table.by_id.contains_key(id));
    exact.or_else(|| table.by_peer.get(&(flow.local, flow.remote)).copied())
}

/// Queues bytes on the flow's connection, on another one to the same peer, or on a new one.
pub(super) fn send(
    transport: &Arc<Transport>,
    handler: &Arc<dyn TransportHandler>,
    flow: &Flow,
    bytes: &Bytes,
) -> SendStatus {
    let mut table = transport.tcp.table.lock();
    if !table.locals.contains(&flow.local) {
        return SendStatus::NotBound;
    }
    let id = match connection_of(&table, flow) {
        Some(id) => id,
        None => {
            let Some((id, flow, queue)) = insert_outbound(transport, &mut table, flow) else {
                return SendStatus::Dropped;
            };
            let task = connect(Arc::clone(transport), Arc::clone(handler), flow, queue);
            let task = task::spawn(task);
            if let Some(connection) = table.by_id.get_mut(&id) {
                connection.task = Some(task);
            }
            id
        }
    };
    let Some(connection) = table.by_id.get(&id) else {
        return SendStatus::Dropped;
    };
    if connection.writer.try_send(bytes.clone()).is_err() {
        transport.stats.count_dropped(DropReason::WriteQueueFull);
        return SendStatus::Dropped;
    }
    transport.stats.count_sent();
    SendStatus::Sent
}

/// Adds an outbound connection to the table, and returns its ID, flow and write queue. `None` if the table is full.
fn insert_outbound(
    transport: &Transport,
    table: &mut ConnectionTable,
    flow: &Flow,
) -> Option<(u64, Flow, mpsc::Receiver<Bytes>)> {
    let trusted = transport.guard.trusts(flow.remote.ip());
    let now = Instant::now();
    if table.make_room(flow.remote.ip(), trusted, now).is_none() {
        transport.stats.count_dropped(DropReason::ConnectionLimit);
        return None;
    }
    let (writer, queue) = mpsc::channel(limits::WRITE_QUEUE_MAX);
    let id = table.insert(flow.local, flow.remote, writer, (ConnectionInitiator::Local, now));
    let flow = Flow { connection: Some(id), ..*flow };
    Some((id, flow, queue))
}

/// Connects to a peer over plain TCP unless already connected, and returns whether it is. A failed attempt takes no
/// table slot.
pub(super) async fn ensure_connected(
    transport: &Arc<Transport>,
    handler: &Arc<dyn TransportHandler>,
    flow: &Flow,
) -> bool {
    // `None` when our address is not bound here.
    let is_connected = |table: &ConnectionTable| {
        let is_bound = table.locals.contains(&flow.local);
        is_bound.then(|| connection_of(table, flow).is_some())
    };
    let before = is_connected(&transport.tcp.table.lock());
    if before != Some(false) {
        return before.is_some();
    }
    let Ok(stream) = dial(flow).await else {
        return false;
    };
    let mut table = transport.tcp.table.lock();
    // The peer may have connected in the meantime, or the address may have been unbound.
    let after = is_connected(&table);
    if after != Some(false) {
        return after.is_some();
    }
    let Some((id, flow, queue)) = insert_outbound(transport, &mut table, flow) else {
        return false;
    };
    let (task_transport, handler) = (Arc::clone(transport), Arc::clone(handler));
    let task = task::spawn(serve(task_transport, handler, flow, stream.into_split(), queue));
    if let Some(connection) = table.by_id.get_mut(&id) {
        connection.task = Some(task);
    }
    true
}

async fn connect(
    transport: Arc<Transport>,
    handler: Arc<dyn TransportHandler>,
    flow: Flow,
    queue: mpsc::Receiver<Bytes>,
) {
    let deadline = tokio::time::Instant::now() + limits::CONNECT_TIME_MAX;
    let reason = match flow.protocol {
        Protocol::Udp | Protocol::Tcp => match tokio::time::timeout_at(deadline, dial(&flow)).await {
            Ok(Ok(stream)) => {
                return serve(transport, handler, flow, stream.into_split(), queue).await;
            }
            Ok(Err(error)) => error.kind().to_string(),
            Err(_) => "connection timed out".to_owned(),
        },
        Protocol::Tls => match Box::pin(dial_tls(&handler, &flow, deadline)).await {
            Ok(stream) => {
                let expected = handler.tls_clients_at(flow.remote);
                let verification = tls::verify_peer(&expected, stream.get_ref().1.peer_certificates());
                transport.tcp.set_verification(&flow, verification);
                let halves = tokio::io::split(stream);
                return Box::pin(serve(transport, handler, flow, halves, queue)).await;
            }
            Err(reason) => reason,
        },
        Protocol::Ws | Protocol::Wss => "a browser accepts no connections".to_owned(),
    };
    transport.stats.count_dropped(DropReason::ConnectionFailed);
    // Remove the connection first, so that nothing more is queued.
    remove_connection(&transport, &flow);
    handle_undelivered(&transport, &handler, flow, queue, &reason);
}

async fn dial(flow: &Flow) -> std::io::Result<TcpStream> {
    let socket = if flow.local.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    // The peer must see the service address; the port does not matter.
    socket.bind(SocketAddr::new(flow.local.ip(), 0))?;
    let stream = socket.connect(flow.remote).await?;
    // Disable Nagle's algorithm. A failure only costs latency.
    let _ = stream.set_nodelay(true);
    // A failure only delays detection of a dead peer.
    let _ = SockRef::from(&stream).set_tcp_user_timeout(Some(limits::TCP_USER_TIMEOUT));
    let keepalive = TcpKeepalive::new().with_time(limits::TCP_KEEPALIVE).with_interval(limits::TCP_USER_TIMEOUT);
    let _ = SockRef::from(&stream).set_tcp_keepalive(&keepalive);
    Ok(stream)
}

/// Connects over TLS to a known server.
async fn dial_tls(
    handler: &Arc<dyn TransportHandler>,
    flow: &Flow,
    deadline: tokio::time::Instant,
) -> Result<tokio_rustls::client::TlsStream<TcpStream>, String> {
    let server = handler.tls_server_at(flow.remote).ok_or("not a TLS server of any trunk")?;
    let stream = tokio::time::timeout_at(deadline, dial(flow)).await.map_err(|_| "connection timed out")?;
    let stream = stream.map_err(|error| error.kind().to_string())?;
    let outcome = tokio::time::timeout_at(deadline, tls::connect_tls(server, stream)).await;
    let outcome = outcome.unwrap_or_else(|_| Err("no response from the server".to_owned()));
    handler.on_tls_handshake(flow.remote, outcome.as_ref().map(|_| ()).map_err(String::clone));
    outcome.map_err(|reason| format!("TLS handshake failed: {reason}"))
}

/// Handles the messages queued for a failed connection. A request is retried on the port in its Route or Request-URI,
/// but never on another host, since the peer controls those values. If that fails too, we synthesise a 503 (RFC 3261
/// §8.1.3.1), so that the sender need not wait 64·T1. The sender may be on another node; the 503 is routed like a
/// response from the peer.
fn handle_undelivered(
    transport: &Arc<Transport>,
    handler: &Arc<dyn TransportHandler>,
    flow: Flow,
    mut queue: mpsc::Receiver<Bytes>,
    reason: &str,
) {
    queue.close();
    while let Ok(bytes) = queue.try_recv() {
        if transport.is_fenced() {
            // A fenced endpoint sends nothing: another node may own the call by now.
            transport.stats.count_dropped(DropReason::LeaseLost);
            continue;
        }
        let Ok(Message::Request(request)) = message::parse(&bytes) else {
            continue;
        };
        let is_alternate_port = |hop: &SocketAddr| {
            let is_other = hop.ip() == flow.remote.ip() && *hop != flow.remote;
            is_other && !flow.protocol.is_websocket()
        };
        let alternate = next_hop(&request).filter(is_alternate_port);
        let flow_to = |hop| Flow::new(flow.protocol, flow.local, hop);
        let sent = alternate.map(|hop| send(transport, handler, &flow_to(hop), &bytes));
        if sent != Some(SendStatus::Sent) && request.method != Method::Ack {
            let response = message::response_to(&request, 503, UNDELIVERED, None)
                .with_header(HeaderName::Warning, format!("399 strowger \"{}\"", reason.replace('"', "'")));
            handler.on_message(&response.to_bytes(), flow);
        }
    }
}

pub(super) fn remove_connection(transport: &Transport, flow: &Flow) {
    if let Some(id) = flow.connection {
        transport.tcp.table.lock().remove(id);
    }
}

async fn serve<R, W>(
    transport: Arc<Transport>,
    handler: Arc<dyn TransportHandler>,
    flow: Flow,
    (reader, writer): (R, W),
    queue: mpsc::Receiver<Bytes>,
) where
    R: AsyncRead + Unpin,
    W: AsyncWrite + Unpin,
{
    let reading = async {
        let framing_error = read(&transport, &handler, flow, reader).await;
        if framing_error {
            // Allow time to answer the messages received before the framing error.
            tokio::time::sleep(limits::BROKEN_LINGER).await;
        }
    };
    run(&transport, &flow, reading, write(writer, queue)).await;
}

/// Reads and writes until one of them ends.
pub(super) async fn run(
    transport: &Transport,
    flow: &Flow,
    reading: impl Future<Output = ()>,
    writing: impl Future<Output = ()>,
) {
    let mut writing = std::pin::pin!(writing);
    tokio::select! {
        () = reading => {
            // Remove the connection so that nothing more is queued, then flush the queue.
            remove_connection(transport, flow);
            let _ = tokio::time::timeout(limits::FLUSH_TIME_MAX, writing).await;
        }
        () = &mut writing => remove_connection(transport, flow),
    }
}

async fn write(mut writer: impl AsyncWrite + Unpin, mut queue: mpsc::Receiver<Bytes>) {
    while let Some(bytes) = queue.recv().await {
        // TLS buffers data until flushed.
        if writer.write_all(&bytes).await.is_err() || writer.flush().await.is_err() {
            return;
        }
    }
    // On TLS this sends close_notify. An error just means that the peer is gone.
    let _ = writer.shutdown().await;
}

/// Dispatches a message if the sender is within its rate limit.
pub(super) fn admit_message(
    transport: &Transport,
    handler: &Arc<dyn TransportHandler>,
    flow: Flow,
    (bytes, now): (&[u8], Instant),
) {
    if transport.guard.admit(flow.remote, now, bytes) {
        transport.stats.count_received();
        handler.on_message(bytes, flow);
    } else {
        transport.stats.count_dropped(DropReason::RateLimited);
    }
}

/// Reads until the peer closes. Returns true on a framing error.
async fn read(
    transport: &Arc<Transport>,
    handler: &Arc<dyn TransportHandler>,
    flow: Flow,
    mut reader: impl AsyncRead + Unpin,
) -> bool {
    let mut framer = Framer::new();
    let mut chunk = vec![0_u8; 8_192];
    let mut first = true;
    let mut started = Instant::now();
    loop {
        let read_timeout = if first || framer.is_partial() {
            limits::FRAME_TIME_MAX.saturating_sub(started.elapsed())
        } else {
            limits::CONNECTION_IDLE_MAX
        };
        let length = match tokio::time::timeout(read_timeout, reader.read(&mut chunk)).await {
            Ok(Ok(length)) if length > 0 => length,
            _ => return false,
        };
        if !framer.is_partial() {
            started = Instant::now();
        }
        framer.push(chunk.get(..length).unwrap_or_default());
        loop {
            match framer.next_frame() {
                Ok(Some(Frame::Message(bytes))) => {
                    first = false;
                    started = Instant::now();
                    admit_message(transport, handler, flow, (&bytes, started));
                }
                Ok(Some(Frame::Ping)) => {
                    first = false;
                    send(transport, handler, &flow, &Bytes::from_static(b"\r\n"));
                }
                Ok(None) => break,
                Err(_) => {
                    transport.stats.count_dropped(DropReason::BadFrame);
                    return true;
                }
            }
        }
        tokio::task::yield_now().await;
    }
}
