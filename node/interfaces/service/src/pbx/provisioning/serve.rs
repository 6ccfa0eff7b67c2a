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
use strowger_cluster::beat;
use strowger_model::ids::NodeId;
use strowger_platform::descriptors;
use strowger_platform::fault::code;
use strowger_supervisor::task;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{sleep, sleep_until, timeout};
use tokio_util::task::AbortOnDropHandle;

use super::response::{handle_request, is_allowed_source};
use crate::{NodeContext, limits};

/// Serves provisioning files until the node stops.
pub async fn serve(context: Arc<NodeContext>, own: IpAddr) {
    let port = context.phone_files.ports().files;
    let places = Arc::new(Places::new(descriptors::fd_budget().phone_files));
    let mut open: BTreeMap<IpAddr, AbortOnDropHandle<()>> = BTreeMap::new();
    let mut trouble: BTreeMap<IpAddr, String> = BTreeMap::new();
    while !context.stop.is_cancelled() {
        let wanted = wanted(&context, own);
        open.retain(|address, listening| wanted.contains(address) && !listening.is_finished());
        trouble.retain(|address, _| wanted.contains(address));
        for address in wanted {
            if open.contains_key(&address) {
                continue;
            }
            match TcpListener::bind(SocketAddr::new(address, port)).await {
                Ok(listener) => {
                    let accepting = accept(listener, Arc::clone(&context), Arc::clone(&places));
                    open.insert(address, AbortOnDropHandle::new(task::spawn(accepting)));
                    trouble.remove(&address);
                }
                // A service address that is moving to this node may not be assigned yet.
                Err(error) if error.kind() == std::io::ErrorKind::AddrNotAvailable => {}
                Err(error) => {
                    let why = error.to_string();
                    if trouble.get(&address) != Some(&why) {
                        let code = code::BIND;
                        tracing::warn!(code, %address, port, why, "provisioning server unavailable on this address");
                        trouble.insert(address, why);
                    }
                }
            }
        }
        if open.is_empty() {
            let configured = context.until_configured(|site| !site.provisioning.networks.is_empty());
            context.stop.run_until_cancelled(configured).await;
        }
        let next = beat::aligned_deadline(limits::PHONE_FILES_LOOK);
        context.stop.run_until_cancelled(sleep_until(next)).await;
    }
}

/// The addresses to listen on now.
fn wanted(context: &NodeContext, own: IpAddr) -> Vec<IpAddr> {
    let node = NodeId(context.cluster.node());
    let state = context.state.read();
    let mut sites = state.sites.values();
    if !sites.any(|row| !row.site.provisioning.networks.is_empty()) {
        return Vec::new();
    }
    state.listen_addresses(node, own).collect()
}

async fn accept(listener: TcpListener, context: Arc<NodeContext>, places: Arc<Places>) {
    loop {
        let (stream, peer) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                // Probably out of file descriptors, so back off until some are closed.
                tracing::warn!(%error, "failed to accept provisioning connection");
                sleep(limits::PHONE_FILES_LOOK).await;
                continue;
            }
        };
        let source = peer.ip().to_canonical();
        if let Some(place) = places.take(source, is_allowed_source(&context, source)).await {
            let context = Arc::clone(&context);
            task::spawn(async move {
                let attending = attend(&context, stream, source);
                let _ = timeout(limits::PHONE_FILE_TIMEOUT, attending).await;
                drop(place);
            });
        }
    }
}

/// Serves the single request of a connection.
async fn attend(context: &NodeContext, stream: TcpStream, source: IpAddr) {
    let service = service_fn(|request: Request<Incoming>| async move {
        let (head, _) = request.into_parts();
        Ok::<_, Infallible>(handle_request(context, &head.method, head.uri.path(), source).await)
    });
    let mut http = http1::Builder::new();
    http.keep_alive(false).max_buf_size(limits::PHONE_REQUEST_BYTES);
    if let Err(error) = http.serve_connection(TokioIo::new(stream), service).await {
        tracing::debug!(%source, %error, "provisioning connection aborted");
    }
}

struct Places {
    phones: Arc<Semaphore>,
    strangers: Arc<Semaphore>,
    per_source: usize,
    /// Open connections per source.
    sources: Mutex<HashMap<IpAddr, usize>>,
}

/// A connection slot, released on drop.
struct Place {
    places: Arc<Places>,
    source: IpAddr,
    _permit: OwnedSemaphorePermit,
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut sources = self.places.sources.lock();
        if let Some(own) = sources.get_mut(&self.source) {
            *own -= 1;
            if *own == 0 {
                sources.remove(&self.source);
            }
        }
    }
}

impl Places {
    fn new(all: usize) -> Self {
        let strangers = all / 4;
        let phones = all - strangers;
        Self {
            phones: Arc::new(Semaphore::new(phones)),
            strangers: Arc::new(Semaphore::new(strangers)),
            // Phones behind a router come from one address.
            per_source: phones.div_ceil(2),
            sources: Mutex::default(),
        }
    }

    /// Acquires a slot. Phones wait for one; `None` means that the connection must be closed.
    async fn take(self: &Arc<Self>, source: IpAddr, is_phone: bool) -> Option<Place> {
        let own = self.sources.lock().get(&source).copied().unwrap_or(0);
        if own >= self.per_source {
            return None;
        }
        let permit = if is_phone {
            Arc::clone(&self.phones).acquire_owned().await.ok()
        } else {
            Arc::clone(&self.strangers).try_acquire_owned().ok()
        };
        let permit = permit?;
        *self.sources.lock().entry(source).or_default() += 1;
        Some(Place { places: Arc::clone(self), source, _permit: permit })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn at(last: u8) -> IpAddr {
        IpAddr::from([192, 0, 2, last])
    }

    #[tokio::test]
    async fn neither_one_source_nor_strangers_take_all_places() {
        let places = Arc::new(Places::new(8));
        let mut taken = Vec::new();
        for _ in 0..3 {
            taken.extend(places.take(at(1), true).await);
        }
        assert!(places.take(at(1), true).await.is_none(), "one source gets half of the six phone slots");
        for source in 2..10 {
            taken.extend(places.take(at(source), false).await);
        }
        assert_eq!(taken.len(), 5, "untrusted sources get two slots");
        for source in 11..14 {
            taken.extend(places.take(at(source), true).await);
        }
        assert_eq!(taken.len(), 8);
        let waiting = timeout(Duration::from_millis(20), places.take(at(20), true));
        assert!(waiting.await.is_err(), "another phone waits");
        taken.clear();
        assert!(places.sources.lock().is_empty());
        assert!(places.take(at(1), true).await.is_some());
    }
}
