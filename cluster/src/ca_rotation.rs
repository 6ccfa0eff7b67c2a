//! Rotates the cluster CA, in several steps.
//!
//! A [`CaSet`] contains private keys, so it is kept out of the log, snapshots and backups. It is stored in each node's
//! identity file, and every node pushes its copy to members that have an older version. Once any node has stored a
//! step, the step therefore completes despite crashes.
//!
//! Invariant: a step is taken only when all members have stored the previous one, so no two members are more than one
//! step apart. Since all members must be up anyway, the one with the lowest ID coordinates the steps; unlike the
//! leader, it does not change in an election.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use strowger_port::NodeNumber;
use strowger_supervisor::task;

use crate::core::Core;
use crate::error::{CaError, CallError};
use crate::identity::{CaSet, CaStep, Keyring};
use crate::transport::wire::StreamKind;
use crate::{Cluster, Liveness, admission, limits, ticker};

/// The version of each member's [`CaSet`]; `None` without a response.
pub type CaVersions = BTreeMap<NodeNumber, Option<u64>>;

#[derive(Clone, Serialize, Deserialize)]
pub enum CaRequest {
    /// Changes nothing.
    Version,
    /// Stores the set if it is newer.
    Install(Box<CaSet>),
    /// Reissues the node's certificates.
    Renew,
    /// Asks the coordinator to take a step. `force` ignores nodes that have joined but never started.
    Step { step: CaStep, force: bool },
}

#[derive(Serialize, Deserialize)]
pub enum CaResponse {
    /// The version that the node has stored.
    Version(u64),
    Refused(CaError),
}

#[derive(Default)]
pub struct CaLocks {
    step: tokio::sync::Mutex<()>,
    identity: parking_lot::Mutex<()>,
}

impl Cluster {
    /// The node's identity with its current CAs.
    pub fn keyring(&self) -> &Keyring {
        self.core.transport.keyring()
    }

    /// Queries all members for the CA rotation step that they have stored.
    pub async fn ca_versions(&self) -> CaVersions {
        self.broadcast_ca(CaRequest::Version).await
    }

    /// Makes all reachable members reissue their certificates with new keys.
    pub async fn renew_certificates(&self) -> CaVersions {
        self.broadcast_ca(CaRequest::Renew).await
    }

    /// Takes a step of a CA rotation. `force` ignores nodes that have joined but never started.
    ///
    /// # Errors
    /// After [`CaError::Unconfirmed`], the step may or may not have been taken. After any other [`CaError`], it was
    /// not.
    pub async fn rotate_ca(&self, step: CaStep, force: bool) -> Result<(), CaError> {
        let core = self.core.clone();
        let result = self.run(async move { core.request_ca_step(step, force).await });
        result.await.unwrap_or(Err(CaError::Unconfirmed))
    }

    async fn broadcast_ca(&self, request: CaRequest) -> CaVersions {
        let core = self.core.clone();
        let versions = self.run(async move { core.broadcast_ca(&request).await });
        versions.await.unwrap_or_default()
    }
}

impl Core {
    pub async fn serve_ca(self: &Arc<Self>, request: CaRequest) -> CaResponse {
        let result = match request {
            CaRequest::Step { step, force } => self.coordinate_ca_step(step, force).await,
            other => self.apply_ca_request(other).await,
        };
        result.map_or_else(CaResponse::Refused, CaResponse::Version)
    }

    async fn request_ca_step(self: &Arc<Self>, step: CaStep, force: bool) -> Result<(), CaError> {
        // Reports all members that are down, even if the coordinator is among them.
        require_all(&self.broadcast_ca(&CaRequest::Version).await, |_| true)?;
        let coordinator = self.members().iter().map(|member| member.node).min();
        let coordinator = coordinator.ok_or(CaError::Waiting(vec![self.node]))?;
        if coordinator == self.node {
            return self.coordinate_ca_step(step, force).await.map(drop);
        }
        let (request, timeout) = (CaRequest::Step { step, force }, 4 * limits::CA_REQUEST_TIMEOUT);
        match self.transport.rpc(coordinator, StreamKind::Ca, &request, timeout).await {
            Ok(CaResponse::Version(_)) => Ok(()),
            Ok(CaResponse::Refused(error)) => Err(error),
            Err(CallError::Timeout(_)) => Err(CaError::Unconfirmed),
            Err(_) => Err(CaError::Waiting(vec![coordinator])),
        }
    }

    async fn coordinate_ca_step(self: &Arc<Self>, step: CaStep, force: bool) -> Result<u64, CaError> {
        let _guard = self.ca_locks.step.lock().await;
        // Without a lease, this node's list of members may be out of date.
        if !self.lease_valid() {
            return Err(CaError::Waiting(vec![self.node]));
        }
        let identity = self.transport.keyring().identity();
        let next = identity.cas_after(step, self.date_ms())?;
        // Resend the current set first, so that a member that missed the previous step catches up before the check.
        let versions = self.broadcast_ca(&CaRequest::Install(Box::new(identity.cas()))).await;
        require_all(&versions, |version| version + 1 == next.version)?;
        let members = versions.into_keys().collect();
        let pending_joins = admission::pending_joins(&self.store, self.group, self.date_ms(), &members)
            .map_err(|error| CaError::Failed(error.to_string()))?;
        if !force && !pending_joins.is_empty() {
            return Err(CaError::Unstarted(pending_joins));
        }
        let install = CaRequest::Install(Box::new(next));
        // Once it is stored here, the step is taken: `replicate` reaches any member that the broadcast misses.
        let version = self.apply_ca_request(install.clone()).await?;
        self.broadcast_ca(&install).await;
        Ok(version)
    }

    async fn broadcast_ca(self: &Arc<Self>, request: &CaRequest) -> CaVersions {
        let requests = self
            .members()
            .into_iter()
            .map(|member| async move { (member.node, self.send_ca_request(member.node, request).await) });
        join_all(requests).await.into_iter().collect()
    }

    async fn send_ca_request(self: &Arc<Self>, node: NodeNumber, request: &CaRequest) -> Option<u64> {
        if node == self.node {
            return self.apply_ca_request(request.clone()).await.ok();
        }
        match self.transport.rpc(node, StreamKind::Ca, request, limits::CA_REQUEST_TIMEOUT).await {
            Ok(CaResponse::Version(version)) => Some(version),
            Ok(CaResponse::Refused(_)) | Err(_) => None,
        }
    }

    async fn apply_ca_request(self: &Arc<Self>, request: CaRequest) -> Result<u64, CaError> {
        let set = match request {
            CaRequest::Install(set) => Some(*set),
            CaRequest::Renew => None,
            CaRequest::Version | CaRequest::Step { .. } => return Ok(self.cas().version),
        };
        let core = self.clone();
        let result = task::spawn_blocking(move || core.reload_identity(set)).await;
        result.map_err(|_| CaError::Unconfirmed)?.map_err(|error| {
            tracing::error!(%error, "cannot update the node identity");
            CaError::Failed(format!("node_{}: {error}", self.node))
        })?;
        Ok(self.cas().version)
    }

    /// Stores `set` before it is used, and reissues the certificates. Blocks.
    fn reload_identity(&self, set: Option<CaSet>) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        let _guard = self.ca_locks.identity.lock();
        let mut identity = Arc::unwrap_or_clone(self.transport.keyring().identity());
        if let Some(set) = set {
            let version = set.version;
            if version <= identity.cas().version {
                return Ok(());
            }
            identity = identity.with_cas(set);
            identity.replace(&self.data_dir)?;
            tracing::info!(version, "CA rotation step persisted");
        }
        self.transport.reload(identity)
    }

    fn cas(&self) -> CaSet {
        self.transport.keyring().identity().cas()
    }
}

fn require_all(versions: &CaVersions, is_ready: impl Fn(u64) -> bool) -> Result<(), CaError> {
    let waiting = versions.iter().filter(|(_, version)| !version.is_some_and(&is_ready));
    let waiting: Vec<NodeNumber> = waiting.map(|(node, _)| *node).collect();
    if waiting.is_empty() { Ok(()) } else { Err(CaError::Waiting(waiting)) }
}

/// Pushes this node's set to members that have not confirmed it. Sends nothing before the first rotation.
pub async fn replicate(core: Arc<Core>) {
    let mut confirmed: BTreeMap<NodeNumber, u64> = BTreeMap::new();
    let mut ticks = ticker::aligned_interval(limits::CA_PUSH_INTERVAL);
    while core.next_tick(&mut ticks).await {
        let set = core.cas();
        let (version, install) = (set.version, CaRequest::Install(Box::new(set)));
        for member in core.members() {
            let known = confirmed.entry(member.node).or_default();
            if *known < version && matches!(member.liveness, Liveness::Alive { .. }) {
                *known = core.send_ca_request(member.node, &install).await.unwrap_or(0);
            }
        }
    }
}
