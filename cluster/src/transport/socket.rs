//! The UDP socket of the cluster port.
//!
//! quinn's own socket registers for writability, so every sent datagram causes a spurious wake-up. This one registers
//! only for readability. In the rare case that the send buffer is full, sending is retried after
//! [`limits::SEND_RETRY_DELAY`].

use std::io::{self, IoSliceMut};
use std::net::{SocketAddr, UdpSocket};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};

use quinn::udp::{RecvMeta, Transmit, UdpSocketState};
use quinn::{AsyncUdpSocket, UdpPoller};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::time::Sleep;

use crate::limits;

/// A socket for QUIC.
#[derive(Debug)]
pub struct Socket {
    io: AsyncFd<UdpSocket>,
    state: UdpSocketState,
    /// The last send failed because the send buffer was full.
    is_full: AtomicBool,
}

impl Socket {
    /// Binds `address`. Must be called within a runtime.
    #[expect(deprecated, reason = "safe because the socket owns its descriptor")]
    pub fn bind(address: SocketAddr) -> io::Result<Self> {
        let socket = UdpSocket::bind(address)?;
        Ok(Self {
            state: UdpSocketState::new((&socket).into())?,
            io: AsyncFd::with_interest(socket, Interest::READABLE)?,
            is_full: AtomicBool::new(false),
        })
    }
}

impl AsyncUdpSocket for Socket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(SendPoller { socket: self, delay: None })
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        // The only possible error is a full send buffer.
        let sent = self.state.send(self.io.get_ref().into(), transmit);
        self.is_full.store(sent.is_err(), Ordering::Relaxed);
        sent
    }

    fn poll_recv(
        &self,
        context: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        loop {
            let mut readable = ready!(self.io.poll_read_ready(context))?;
            let read = readable.try_io(|io| self.state.recv(io.get_ref().into(), buffers, meta));
            if let Ok(Ok(count)) = read {
                return Poll::Ready(Ok(count));
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.io.get_ref().local_addr()
    }

    fn may_fragment(&self) -> bool {
        self.state.may_fragment()
    }

    fn max_transmit_segments(&self) -> usize {
        self.state.max_gso_segments()
    }

    fn max_receive_segments(&self) -> usize {
        self.state.gro_segments()
    }
}

/// Signals to one connection when it may send.
#[derive(Debug)]
struct SendPoller {
    socket: Arc<Socket>,
    delay: Option<Pin<Box<Sleep>>>,
}

impl UdpPoller for SendPoller {
    fn poll_writable(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.socket.is_full.swap(false, Ordering::Relaxed) {
            self.delay = Some(Box::pin(tokio::time::sleep(limits::SEND_RETRY_DELAY)));
        }
        if let Some(delay) = &mut self.delay {
            ready!(delay.as_mut().poll(context));
            self.delay = None;
        }
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn send_is_delayed_only_after_a_full_buffer() {
        let socket = Arc::new(Socket::bind(([127, 0, 0, 1], 0).into()).expect("bound"));
        let mut poller = socket.clone().create_io_poller();
        for (is_full, delay) in [(true, limits::SEND_RETRY_DELAY), (false, Default::default())] {
            socket.is_full.fetch_or(is_full, Ordering::Relaxed);
            let started = tokio::time::Instant::now();
            let waiting = std::future::poll_fn(|context| poller.as_mut().poll_writable(context));
            waiting.await.expect("writable");
            assert_eq!(started.elapsed(), delay);
        }
    }
}
