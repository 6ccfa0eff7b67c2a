//! Peer connections of a node under repair. The node neither votes nor accepts log entries over them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::future::join_all;
use parking_lot::Mutex;
use quinn::RecvStream;
use serde::de::DeserializeOwned;
use strowger_port::NodeNumber;
use tokio_util::sync::CancellationToken;

use super::source::{RepairPeer, RepairRequest};
use crate::identity::{BootstrapReply, Identity};
use crate::store::encode;
use crate::transport::handshake::BuildAnnouncement;
use crate::transport::wire::StreamKind;
use crate::transport::{Serve, ServeFuture, Transport};
use crate::{Build, CallError, ClusterConfig, OpenError, Unavailable, availability, limits};

/// The responses to one round of probes.
pub type Probes = BTreeMap<NodeNumber, Result<RepairPeer, CallError>>;

pub struct Peers {
    pub transport: Arc<Transport>,
    pub node: NodeNumber,
    /// Cancelled when a peer reports that this node was removed.
    pub removed: CancellationToken,
    build: Build,
    known: Mutex<BTreeSet<NodeNumber>>,
}

impl Peers {
    /// Binds the cluster port. A node that has lost its member list discovers peers when they dial it.
    pub fn bind(config: &ClusterConfig, members: &[(NodeNumber, String)]) -> Result<Arc<Self>, OpenError> {
        let identity = Arc::new(Identity::load(&config.data_dir)?);
        let peers = Arc::new(Self {
            transport: Transport::bind(
                identity.clone(),
                config.listen,
                config.moved.clone(),
                CancellationToken::new(),
            )?,
            node: identity.node,
            removed: CancellationToken::new(),
            build: config.build.clone(),
            known: Mutex::default(),
        });
        peers.add(if members.is_empty() { &identity.seeds } else { members });
        peers.transport.start(peers.clone());
        Ok(peers)
    }

    fn add(&self, members: &[(NodeNumber, String)]) {
        for (node, address) in members.iter().filter(|(node, _)| *node != self.node) {
            self.transport.set_address(*node, address);
            self.known.lock().insert(*node);
        }
    }

    fn known(&self) -> Vec<NodeNumber> {
        self.known.lock().iter().copied().collect()
    }

    /// Probes all known peers, and adds the members that they list.
    pub async fn probe(&self) -> Probes {
        let probes = self.known().into_iter().map(|node| async move {
            let timeout = 2 * limits::DIAL_TIMEOUT;
            (node, self.transport.rpc(node, StreamKind::Repair, &RepairRequest::Probe, timeout).await)
        });
        let probes: Probes = join_all(probes).await.into_iter().collect();
        for peer in probes.values().flatten() {
            self.add(&peer.members);
        }
        probes
    }

    pub async fn request<T: DeserializeOwned>(
        &self,
        node: NodeNumber,
        request: &RepairRequest,
    ) -> Result<T, CallError> {
        self.transport.rpc(node, StreamKind::Repair, request, limits::REPAIR_TIMEOUT).await
    }

    pub async fn report(self: Arc<Self>, state: Unavailable) {
        availability::report(&self.transport, self.known(), Some(state)).await;
    }

    fn reject(&self, from: NodeNumber) -> ServeFuture<'static, Result<Vec<u8>, String>> {
        self.known.lock().insert(from);
        Box::pin(async {
            // Without a delay, the leader would resend its entries in a tight loop.
            tokio::time::sleep(limits::REJECTION_DELAY).await;
            Err("its store needs repair".to_owned())
        })
    }
}

impl Serve for Peers {
    fn serve(
        self: Arc<Self>,
        from: NodeNumber,
        _: StreamKind,
        _: Vec<u8>,
    ) -> ServeFuture<'static, Result<Vec<u8>, String>> {
        self.reject(from)
    }

    fn snapshot(self: Arc<Self>, from: NodeNumber, _: RecvStream) -> ServeFuture<'static, Result<Vec<u8>, String>> {
        self.reject(from)
    }

    fn message(&self, _: NodeNumber, _: Vec<u8>) {}

    fn bootstrap(self: Arc<Self>, _: Vec<u8>) -> ServeFuture<'static, Vec<u8>> {
        Box::pin(async { encode(&BootstrapReply::NoQuorum) })
    }

    fn announcement(&self) -> BuildAnnouncement {
        BuildAnnouncement { build: self.build.clone(), has_lease: false }
    }

    fn on_removed(self: Arc<Self>) {
        self.removed.cancel();
    }

    fn is_removed(&self, _: NodeNumber) -> bool {
        false
    }
}
