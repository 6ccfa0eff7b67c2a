//! UDP socket setup and the receive task.
//!
//! Datagrams are read into one buffer in bounded batches and handled inline, with no per-message task or queue.
//!
//! If traffic exceeds what these batches can absorb, the kernel drops datagrams indiscriminately, including those of
//! established calls. So during a flood we read much larger batches to drain the socket, and admit only the first few
//! new calls of each batch.

use super::{BindError, Flow, SOCKET_BUFFER_BYTES, Transport, TransportHandler};
use crate::limits;
use crate::stats::DropReason;
use nix::sys::socket::setsockopt;
use nix::sys::socket::sockopt::RcvBufForce;
use socket2::{Domain, Socket, Type};
use std::io::ErrorKind;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Instant;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

/// A socket registered for read readiness only. With write readiness, every sent datagram would wake the thread.
pub(super) type Udp = AsyncFd<UdpSocket>;

#[expect(deprecated, reason = "sound, since the socket owns its descriptor")]
pub(super) fn open(address: SocketAddr) -> Result<(SocketAddr, Arc<Udp>), BindError> {
    let bind_error = |source| BindError::System { protocol: "UDP", address, source };
    let open = || {
        let socket = Socket::new(Domain::for_address(address), Type::DGRAM, None)?;
        // On failover, a stopped process may still hold the address.
        socket.set_reuse_address(true)?;
        socket.set_nonblocking(true)?;
        // Use a large receive buffer, so that a burst of new calls does not crowd out messages of established ones.
        // Exceeding the system limit requires a privilege; without it, the buffer is smaller and more datagrams are
        // lost under overload.
        if setsockopt(&socket, RcvBufForce, &SOCKET_BUFFER_BYTES).is_err() {
            socket.set_recv_buffer_size(SOCKET_BUFFER_BYTES)?;
        }
        socket.set_send_buffer_size(SOCKET_BUFFER_BYTES)?;
        socket.bind(&address.into())?;
        let socket = Udp::with_interest(socket.into(), Interest::READABLE)?;
        Ok((socket.get_ref().local_addr()?, Arc::new(socket)))
    };
    open().map_err(bind_error)
}

pub(super) async fn run(
    transport: Arc<Transport>,
    handler: Arc<dyn TransportHandler>,
    socket: Arc<Udp>,
    local: SocketAddr,
) {
    let mut buffer = vec![0_u8; limits::MESSAGE_BYTES_MAX + 1];
    let mut backlog = Backlog::default();
    loop {
        if socket.readable().await.is_err() {
            return;
        }
        let now = Instant::now();
        let is_flooded = backlog.is_flooded(now);
        let max = if is_flooded { limits::FLOOD_BATCH_MAX } else { limits::RECEIVE_BATCH_MAX };
        let (mut read, mut known_invites, mut unknown_invites) = (0, 0, 0);
        let mut is_empty = false;
        while read < max {
            // An ICMP error for an earlier send appears here as an error. It only ends this
            // batch.
            let next = socket.try_io(Interest::READABLE, |udp| udp.recv_from(&mut buffer));
            let Ok((length, remote)) = next else {
                is_empty = next.is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
                break;
            };
            read += 1;
            let bytes = buffer.get(..length).unwrap_or_default();
            // Skip keep-alives of phones behind a NAT: CRLF, or a few zero bytes.
            if bytes.iter().all(|b| matches!(b, b'\r' | b'\n' | 0 | b' ')) {
                continue;
            }
            if !transport.guard.admit(remote, now, bytes) {
                transport.stats.count_dropped(DropReason::RateLimited);
                continue;
            }
            transport.stats.count_received();
            let flow = Flow::udp(local, remote);
            if is_flooded {
                // Unknown sources have a separate budget, so that they cannot use up that of trunks and phones.
                let invites =
                    if transport.guard.is_known(remote, now) { &mut known_invites } else { &mut unknown_invites };
                if handler.shed(bytes, flow, FloodBudget::after(*invites)) {
                    continue;
                }
                *invites += usize::from(bytes.starts_with(b"INVITE "));
            }
            handler.on_message(bytes, flow);
        }
        backlog.record_batch(read, max, now);
        if !is_empty {
            tokio::task::yield_now().await;
        }
    }
}

/// Whether a flooded socket's current batch may admit another new call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FloodBudget {
    Available,
    Exhausted,
}

impl FloodBudget {
    fn after(invites: usize) -> Self {
        if invites < limits::FLOOD_INVITES_MAX { Self::Available } else { Self::Exhausted }
    }
}

/// Detects when datagrams arrive faster than normal batches can drain them.
#[derive(Default)]
struct Backlog {
    /// Datagrams read since the socket was last empty.
    consecutive: usize,
    /// Start time of the last batch that indicated a flood.
    flooded_at: Option<Instant>,
}

impl Backlog {
    fn is_flooded(&self, now: Instant) -> bool {
        let is_recent = |at: Instant| now.saturating_duration_since(at) < limits::FLOOD_COOLDOWN;
        self.flooded_at.is_some_and(is_recent)
    }

    /// Records a batch that read `read` of at most `max` datagrams.
    fn record_batch(&mut self, read: usize, max: usize, started: Instant) {
        self.consecutive = if read < max { 0 } else { self.consecutive + read };
        if self.consecutive >= limits::FLOOD_THRESHOLD || read > limits::RECEIVE_BATCH_MAX {
            self.flooded_at = Some(started);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BATCH: usize = limits::RECEIVE_BATCH_MAX;

    #[test]
    fn detects_sustained_backlog_but_not_bursts() {
        let (mut backlog, now) = (Backlog::default(), Instant::now());
        let batches = limits::FLOOD_THRESHOLD / BATCH;
        for _ in 0..10 {
            backlog.record_batch(0, BATCH, now);
            (1..batches).for_each(|_| backlog.record_batch(BATCH, BATCH, now));
            assert!(!backlog.is_flooded(now));
        }
        backlog.record_batch(BATCH, BATCH, now);
        assert!(backlog.is_flooded(now));

        // The flood lasts while normal batches would not suffice.
        let later = now + limits::FLOOD_COOLDOWN / 2;
        backlog.record_batch(BATCH + 1, limits::FLOOD_BATCH_MAX, later);
        backlog.record_batch(BATCH, limits::FLOOD_BATCH_MAX, now + limits::FLOOD_COOLDOWN);
        assert!(backlog.is_flooded(now + limits::FLOOD_COOLDOWN));
        assert!(!backlog.is_flooded(later + limits::FLOOD_COOLDOWN));
    }
}
