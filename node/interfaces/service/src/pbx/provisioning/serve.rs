//! The provisioning listener, on this node's own address and the service addresses that it holds.
//!
//! It runs only while a site configures provisioning networks. Each connection gets one request and a short timeout.
//! Connections are limited in total and per source, with a smaller pool for sources outside those networks. When the
//! pool is full, phones wait in the listen backlog.

use std::collections::{BTreeMap, HashMap};
use std::convert::Infallible;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::http::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use strowger_cluster::ticker;
use strowger_model::ids::NodeId;
use strowger_platform::fd_limit;
use strowger_platform::operator_error::code;
use strowger_supervisor::task;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{sleep, sleep_until, timeout};
use tokio_util::task::AbortOnDropHandle;

use super::response::{handle_request, is_allowed_source};
use crate::{NodeContext, limits};

/// Serves provisioning files until the node stops.
pub async fn serve(context: Arc<NodeContext>, node_address: IpAddr) {
    let port = context.provisioning.ports().files;
    let limiter = Arc::new(ConnectionLimiter::new(fd_limit::fd_budget().provisioning));
    let mut listeners: BTreeMap<IpAddr, AbortOnDropHandle<()>> = BTreeMap::new();
    let mut bind_errors: BTreeMap<IpAddr, String> = BTreeMap::new();
    while !context.stop.is_cancelled() {
        let desired = desired_addresses(&context, node_address);
        listeners.retain(|address, handle| desired.contains(address) && !handle.is_finished());
        bind_errors.retain(|address, _| desired.contains(address));
        for address in desired {
            if listeners.contains_key(&address) {
                continue;
            }
            match TcpListener::bind(SocketAddr::new(address, port)).await {
                Ok(listener) => {
                    let accepting = accept(listener, Arc::clone(&context), Arc::clone(&limiter));
                    listeners.insert(address, AbortOnDropHandle::new(task::spawn(accepting)));
                    bind_errors.remove(&address);
                }
                // A service address that is moving to this node may not be assigned yet.
                Err(error) if error.kind() == std::io::ErrorKind::AddrNotAvailable => {}
                Err(error) => {
                    let reason = error.to_string();
                    if bind_errors.get(&address) != Some(&reason) {
                        let code = code::BIND;
                        tracing::warn!(code, %address, port, reason, "provisioning server unavailable on this address");
                        bind_errors.insert(address, reason);
                    }
                }
            }
        }
        if listeners.is_empty() {
            let configured = context.until_configured(|site| !site.provisioning.networks.is_empty());
            context.stop.run_until_cancelled(configured).await;
        }
        let next = ticker::aligned_deadline(limits::PROVISIONING_POLL_INTERVAL);
        context.stop.run_until_cancelled(sleep_until(next)).await;
    }
}

/// The addresses to listen on now.
fn desired_addresses(context: &NodeContext, node_address: IpAddr) -> Vec<IpAddr> {
    let node = NodeId(context.cluster.node());
    let state = context.state.read();
    let mut sites = state.sites.values();
    if !sites.any(|row| !row.site.provisioning.networks.is_empty()) {
        return Vec::new();
    }
    state.listen_addresses(node, node_address).collect()
}

async fn accept(listener: TcpListener, context: Arc<NodeContext>, limiter: Arc<ConnectionLimiter>) {
    loop {
        let (stream, peer) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                // Probably out of file descriptors, so back off until some are closed.
                tracing::warn!(%error, "failed to accept provisioning connection");
                sleep(limits::PROVISIONING_POLL_INTERVAL).await;
                continue;
            }
        };
        let source = peer.ip().to_canonical();
        if let Some(permit) = limiter.acquire(source, is_allowed_source(&context, source)).await {
            let context = Arc::clone(&context);
            task::spawn(async move {
                let serving = serve_connection(&context, stream, source);
                let _ = timeout(limits::PROVISIONING_TIMEOUT, serving).await;
                drop(permit);
            });
        }
    }
}

/// Serves the single request of a connection.
async fn serve_connection(context: &NodeContext, stream: TcpStream, source: IpAddr) {
    let service = service_fn(|request: Request<Incoming>| async move {
        let (head, _) = request.into_parts();
        Ok::<_, Infallible>(handle_request(context, &head.method, head.uri.path(), source).await)
    });
    let mut http = http1::Builder::new();
    http.keep_alive(false).max_buf_size(limits::PROVISIONING_HEADER_BYTES);
    if let Err(error) = http.serve_connection(TokioIo::new(stream), service).await {
        tracing::debug!(%source, %error, "provisioning connection aborted");
    }
}

struct ConnectionLimiter {
    phones: Arc<Semaphore>,
    untrusted: Arc<Semaphore>,
    per_source: usize,
    /// Open connections per source.
    sources: Mutex<HashMap<IpAddr, usize>>,
}

/// A connection slot, released on drop.
struct ConnectionPermit {
    limiter: Arc<ConnectionLimiter>,
    source: IpAddr,
    _permit: OwnedSemaphorePermit,
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let mut sources = self.limiter.sources.lock();
        if let Some(count) = sources.get_mut(&self.source) {
            *count -= 1;
            if *count == 0 {
                sources.remove(&self.source);
            }
        }
    }
}

impl ConnectionLimiter {
    fn new(total: usize) -> Self {
        let untrusted = total / 4;
        let phones = total - untrusted;
        Self {
            phones: Arc::new(Semaphore::new(phones)),
            untrusted: Arc::new(Semaphore::new(untrusted)),
            // Phones behind a router come from one address.
            per_source: phones.div_ceil(2),
            sources: Mutex::default(),
        }
    }

    /// Acquires a slot. Phones wait for one; `None` means that the connection must be closed.
    async fn acquire(self: &Arc<Self>, source: IpAddr, is_phone: bool) -> Option<ConnectionPermit> {
        let count = self.sources.lock().get(&source).copied().unwrap_or(0);
        if count >= self.per_source {
            return None;
        }
        let permit = if is_phone {
            Arc::clone(&self.phones).acquire_owned().await.ok()
        } else {
            Arc::clone(&self.untrusted).try_acquire_owned().ok()
        };
        let permit = permit?;
        *self.sources.lock().entry(source).or_default() += 1;
        Some(ConnectionPermit { limiter: Arc::clone(self), source, _permit: permit })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn address(last: u8) -> IpAddr {
        IpAddr::from([192, 0, 2, last])
    }

    #[tokio::test]
    async fn single_or_untrusted_sources_cannot_exhaust_connections() {
        let limiter = Arc::new(ConnectionLimiter::new(8));
        let mut permits = Vec::new();
        for _ in 0..3 {
            permits.extend(limiter.acquire(address(1), true).await);
        }
        assert!(limiter.acquire(address(1), true).await.is_none(), "one source gets half of the six phone slots");
        for source in 2..10 {
            permits.extend(limiter.acquire(address(source), false).await);
        }
        assert_eq!(permits.len(), 5, "untrusted sources get two slots");
        for source in 11..14 {
            permits.extend(limiter.acquire(address(source), true).await);
        }
        assert_eq!(permits.len(), 8);
        let waiting = timeout(Duration::from_millis(20), limiter.acquire(address(20), true));
        assert!(waiting.await.is_err(), "another phone waits");
        permits.clear();
        assert!(limiter.sources.lock().is_empty());
        assert!(limiter.acquire(address(1), true).await.is_some());
    }
}
