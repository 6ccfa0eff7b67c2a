//! A client's TCP or TLS stream, with its timeouts and connection quota slot.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use bytes::BytesMut;
use parking_lot::Mutex;
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::TlsAcceptor;

use crate::limits;

trait Stream: AsyncRead + AsyncWrite + Send + Sync + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> Stream for T {}

pub(crate) struct Connection {
    stream: Box<dyn Stream>,
    pub(crate) source: IpAddr,
    pub(crate) local: SocketAddr,
    pub(crate) remote: SocketAddr,
    pub(crate) is_tls: bool,
    admission: Admission,
}

enum Admission {
    Anonymous { deadline: Instant, _slot: Slot<IpAddr> },
    Authenticated { _slot: Slot<String> },
}

impl Connection {
    pub(crate) async fn open(
        tcp: TcpStream,
        source: IpAddr,
        tls: Option<TlsAcceptor>,
        slot: Slot<IpAddr>,
    ) -> io::Result<Self> {
        let (local, remote, is_tls) = (tcp.local_addr()?, tcp.peer_addr()?, tls.is_some());
        tcp.set_nodelay(true)?;
        SockRef::from(&tcp).set_tcp_keepalive(&TcpKeepalive::new().with_time(limits::KEEPALIVE))?;
        let deadline = Instant::now() + limits::LOGIN_TIMEOUT;
        let stream: Box<dyn Stream> = match tls {
            Some(tls) => Box::new(timeout_at(deadline, tls.accept(tcp)).await??),
            None => Box::new(tcp),
        };
        Ok(Self { stream, source, local, remote, is_tls, admission: Admission::Anonymous { deadline, _slot: slot } })
    }

    /// Moves the connection from the anonymous quota to the token's quota.
    pub(crate) fn set_authenticated(&mut self, slot: Slot<String>) {
        self.admission = Admission::Authenticated { _slot: slot };
    }

    /// Appends to the buffer; returns 0 at end of stream. Cancel-safe.
    pub(crate) async fn read(&mut self, buffer: &mut BytesMut) -> io::Result<usize> {
        buffer.reserve(4_096);
        let read = self.stream.read_buf(buffer);
        match self.admission {
            // Check the login deadline explicitly, since the timeout would never fire while input keeps arriving.
            Admission::Anonymous { deadline, .. } if deadline <= Instant::now() => Err(io::ErrorKind::TimedOut.into()),
            Admission::Anonymous { deadline, .. } => timeout_at(deadline, read).await?,
            Admission::Authenticated { .. } => read.await,
        }
    }

    /// Writes and flushes, or fails on a slow reader.
    pub(crate) async fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        let write = async {
            self.stream.write_all(bytes).await?;
            self.stream.flush().await
        };
        timeout(limits::WRITE_TIMEOUT, write).await.map_err(|_| io::Error::other("write timed out: slow consumer"))?
    }
}

/// A connection limit. A single key may hold at most half of the slots.
pub(crate) struct Quota<K> {
    total: usize,
    used: Mutex<BTreeMap<K, usize>>,
}

pub(crate) struct Slot<K: Ord> {
    quota: Arc<Quota<K>>,
    key: K,
}

impl<K: Ord + Clone> Quota<K> {
    pub(crate) fn new(total: usize) -> Arc<Self> {
        Arc::new(Self { total, used: Mutex::new(BTreeMap::new()) })
    }

    pub(crate) fn take(self: &Arc<Self>, key: K) -> Option<Slot<K>> {
        let mut used = self.used.lock();
        if used.values().sum::<usize>() >= self.total || used.get(&key).is_some_and(|count| *count >= self.total / 2) {
            return None;
        }
        *used.entry(key.clone()).or_default() += 1;
        Some(Slot { quota: Arc::clone(self), key })
    }
}

impl<K: Ord> Drop for Slot<K> {
    fn drop(&mut self) {
        let mut used = self.quota.used.lock();
        if let Some(count) = used.get_mut(&self.key) {
            *count -= 1;
            if *count == 0 {
                used.remove(&self.key);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_key_gets_half_of_the_quota() {
        let quota = Quota::new(4);
        let slots = [1, 1, 1, 2, 3, 4].map(|key| quota.take(key));
        assert_eq!(slots.each_ref().map(Option::is_some), [true, true, false, true, true, false]);
        drop(slots);
        assert!(quota.used.lock().is_empty());
    }
}
