//! Listens on the node's own address and the service addresses that it holds. When a service address moves, its
//! connections are closed, so that clients reconnect to the new holder.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use socket2::SockRef;
use strowger_model::ids::NodeId;
use strowger_model::security::ban::{BanLevel, source_of};
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use strowger_supervisor::task;
use tokio::net::{TcpListener, TcpSocket};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_rustls::TlsAcceptor;
use tokio_util::task::AbortOnDropHandle;

use crate::connection::Connection;
use crate::{Cti, ami, csta};

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
pub(crate) enum Protocol {
    Ami,
    Csta,
}

#[derive(Clone, Copy)]
pub(crate) struct Port {
    pub(crate) number: u16,
    pub(crate) protocol: Protocol,
    pub(crate) is_tls: bool,
}

pub(crate) async fn run(cti: Arc<Cti>, port: Port, node_address: IpAddr, mut address_changes: watch::Receiver<u64>) {
    let alarms = &cti.context.alarms;
    let mut open = BTreeMap::<IpAddr, AbortOnDropHandle<()>>::new();
    let mut failed = BTreeSet::<String>::new();
    loop {
        let mut addresses = addresses(&cti.context, node_address);
        open.retain(|address, task| !task.is_finished() && addresses.remove(address));
        let failed_before = std::mem::take(&mut failed);
        for address in addresses {
            let socket = SocketAddr::new(address, port.number);
            match listen(&cti, socket, port) {
                Ok(task) => open.extend([(address, task)]),
                Err(error) => {
                    let key = socket.to_string();
                    // On a shared host the previous holder may not have released the port yet, so only alarm on a
                    // repeated failure.
                    if failed_before.contains(&key) {
                        let what = format!("cannot listen for CTI clients on {socket}: {error}");
                        let next = "free the port, or change it under [listen] in the node file";
                        alarms.warning(code::CTI_LISTEN, key.as_str(), what, next);
                    }
                    failed.insert(key);
                }
            }
        }
        for key in failed_before.difference(&failed) {
            alarms.clear(code::CTI_LISTEN, key);
        }
        tokio::select! {
            Ok(()) = address_changes.changed() => {}
            () = sleep(RETRY_INTERVAL), if !failed.is_empty() => {}
            else => return,
        }
    }
}

fn addresses(context: &NodeContext, node_address: IpAddr) -> BTreeSet<IpAddr> {
    let node = NodeId(context.cluster.node());
    let state = context.state.read();
    state.listen_addresses(node, node_address).collect()
}

fn listen(cti: &Arc<Cti>, address: SocketAddr, port: Port) -> io::Result<AbortOnDropHandle<()>> {
    let tls = port.is_tls.then(|| acceptor(&cti.context)).transpose()?;
    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.set_reuseaddr(true)?;
    // The address may not be on its interface yet. Linux applies this option to both families.
    SockRef::from(&socket).set_freebind_v4(true)?;
    socket.bind(address)?;
    let accepting = accept(Arc::clone(cti), socket.listen(256)?, port.protocol, tls);
    Ok(AbortOnDropHandle::new(task::spawn(accepting)))
}

/// A TLS acceptor using the SIP certificate, which covers the service addresses.
fn acceptor(context: &NodeContext) -> io::Result<TlsAcceptor> {
    let certificate = context.certificates.sip.clone().ok_or_else(|| io::Error::other("no certificate"))?;
    let config = rustls::ServerConfig::builder_with_provider(Arc::new(strowger_types::tls_provider!()))
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .with_no_client_auth()
        .with_cert_resolver(certificate);
    Ok(TlsAcceptor::from(Arc::new(config)))
}

async fn accept(cti: Arc<Cti>, listener: TcpListener, protocol: Protocol, tls: Option<TlsAcceptor>) {
    let mut connections = JoinSet::new();
    loop {
        let (tcp, source) = match listener.accept().await {
            Ok((tcp, peer)) => (tcp, peer.ip().to_canonical()),
            Err(error) => {
                tracing::warn!(%error, "failed to accept CTI connection");
                sleep(RETRY_INTERVAL).await;
                continue;
            }
        };
        while connections.try_join_next().is_some() {}
        let slot = cti.anonymous.take(source_of(source));
        let Some(slot) = slot.filter(|_| !is_banned(&cti.context, source)) else {
            continue;
        };
        let (cti, tls) = (Arc::clone(&cti), tls.clone());
        connections.spawn(async move {
            let result = match (Connection::open(tcp, source, tls, slot).await, protocol) {
                (Ok(connection), Protocol::Ami) => ami::serve(cti, connection).await,
                (Ok(connection), Protocol::Csta) => csta::serve(cti, connection).await,
                (Err(error), _) => Err(error),
            };
            match result {
                // Closed by us: a revoked token or a slow reader.
                Err(error) if error.kind() == io::ErrorKind::Other => {
                    tracing::info!(?protocol, %source, %error, "CTI client disconnected")
                }
                Err(error) => tracing::debug!(?protocol, %source, %error, "CTI connection failed"),
                Ok(()) => {}
            }
        });
    }
}

fn is_banned(context: &NodeContext, source: IpAddr) -> bool {
    let state = context.state.read();
    let mut bans = state.bans.values().filter(|ban| ban.level == BanLevel::Banned);
    bans.any(|ban| ban.network().map_or(ban.source == source_of(source), |network| network.contains(&source)))
}
