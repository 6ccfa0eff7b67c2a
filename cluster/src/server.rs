//! Serves RPCs from peers and join requests.

use std::sync::Arc;
use std::time::Duration;

use openraft::raft::AppendEntriesRequest;
use openraft::type_config::async_runtime::watch::WatchReceiver;
use quinn::RecvStream;
use serde::Serialize;
use serde::de::DeserializeOwned;
use strowger_port::NodeNumber;
use strowger_supervisor::task;

use crate::admission;
use crate::cluster::RequestPriority;
use crate::core::Core;
use crate::event::FenceReason;
use crate::identity::{BootstrapReply, BootstrapRequest, fingerprint};
use crate::limits;
use crate::liveness::BootTime;
use crate::liveness::crash_detector::{Greeting, WatchIdentity};
use crate::liveness::election::Position;
use crate::raft::messages::{AppendEntriesResponse, VoteRequest};
use crate::raft::network::SnapshotHeader;
use crate::raft::snapshot::{SnapshotRows, SnapshotWriter};
use crate::raft::{InternalCommand, InternalReply, Snapshot, Types};
use crate::store::keys;
use crate::store::{Family, decode, encode};
use crate::transport::handshake::BuildAnnouncement;
use crate::transport::wire::{self, StreamKind};
use crate::transport::{Serve, ServeFuture};

fn decode_request<T: DeserializeOwned>(body: &[u8]) -> Result<T, String> {
    decode("request", body).map_err(|error| error.to_string())
}

fn encode_reply<T: Serialize, E: std::fmt::Display>(response: Result<T, E>) -> Result<Vec<u8>, String> {
    response.map(|response| encode(&response)).map_err(|error| error.to_string())
}

impl Core {
    pub fn watch_identity(&self) -> WatchIdentity {
        let greeting = Greeting { cluster: self.identity.cluster, node: self.node, incarnation: self.incarnation };
        let key = self.identity.derive_key("strowger 2026 death watch");
        let heartbeats = self.heartbeats.clone();
        WatchIdentity { greeting, key, heartbeats, closed: tokio::sync::watch::Sender::new(()) }
    }

    async fn handle_request(
        self: Arc<Self>,
        from: NodeNumber,
        kind: StreamKind,
        body: Vec<u8>,
    ) -> Result<Vec<u8>, String> {
        // A node that may have lost data must neither vote nor accept entries.
        let is_raft_rpc =
            matches!(kind, StreamKind::Vote | StreamKind::PreVote | StreamKind::Append | StreamKind::Transfer);
        if is_raft_rpc && self.store.error_latch().fenced.is_cancelled() {
            tokio::time::sleep(limits::REJECTION_DELAY).await;
            return Err("this node is fenced off".to_owned());
        }
        if is_raft_rpc {
            self.check_participation(from)?;
        }
        if kind == StreamKind::Append {
            // Record the contact before Raft acknowledges the request. A later leader asks each voter when it last
            // acknowledged another leader, and the answer must include this request.
            self.leases.observe_leader(from, BootTime::now());
        }
        match kind {
            StreamKind::Amnesia => {
                let report = decode_request(&body)?;
                let response = task::spawn_blocking(move || self.handle_amnesia_check(from, &report));
                encode_reply(response.await.map_err(|error| error.to_string())?)
            }
            StreamKind::Vote => encode_reply(self.raft.vote(self.read_vote_request(&body)?).await),
            StreamKind::PreVote => encode_reply(self.raft.pre_vote(self.read_vote_request(&body)?).await),
            StreamKind::Append => self.serve_append(decode_request(&body)?).await,
            StreamKind::Transfer => encode_reply(self.raft.handle_transfer_leader(decode_request(&body)?).await),
            StreamKind::Propose => Ok(encode(&self.propose_forwarded(decode_request(&body)?).await)),
            StreamKind::Internal => Ok(encode(&self.propose_internal_as_leader(decode_request(&body)?).await)),
            StreamKind::Lease => Ok(encode(&self.grant_lease(from, &decode_request(&body)?))),
            StreamKind::Hello => encode_reply(self.handle_hello(from, decode_request(&body)?).await),
            StreamKind::OtherLeader => Ok(encode(&self.since_other_leader(from, &decode_request(&body)?))),
            StreamKind::Silence => Ok(encode(&self.handle_silence_query(&decode_request(&body)?))),
            StreamKind::Position => Ok(encode(&Position(self.log.last()))),
            StreamKind::ReadIndex => Ok(encode(&self.answer_reader(from).await)),
            StreamKind::Health => {
                self.health.record(from, decode_request(&body)?);
                Ok(Vec::new())
            }
            StreamKind::Remove => encode_reply(self.remove_as_leader(decode_request(&body)?).await),
            StreamKind::Availability => {
                self.availability.record(from, decode_request(&body)?);
                Ok(encode(&()))
            }
            StreamKind::Repair => self.serve_repair(from, decode_request(&body)?).await,
            StreamKind::Ca => Ok(encode(&self.serve_ca(decode_request(&body)?).await)),
            StreamKind::Call => self.call_handler(from, RequestPriority::Control, body).await,
            StreamKind::CallBulk => self.call_handler(from, RequestPriority::Bulk, body).await,
            StreamKind::Snapshot => Err("snapshots are streamed".to_owned()),
        }
    }

    fn read_vote_request(&self, body: &[u8]) -> Result<openraft::raft::VoteRequest<Types>, String> {
        let own_vote = self.raft.metrics().borrow_watched().vote;
        Ok(decode_request::<VoteRequest>(body)?.into_raft(own_vote))
    }

    async fn serve_append(&self, request: AppendEntriesRequest<Types>) -> Result<Vec<u8>, String> {
        let last = request.last_log_id();
        self.observe_leader_vote(request.vote);
        let result = self.raft.append_entries(request).await;
        encode_reply(result.map(|result| AppendEntriesResponse::new(result, last)))
    }

    async fn call_handler(
        &self,
        from: NodeNumber,
        priority: RequestPriority,
        body: Vec<u8>,
    ) -> Result<Vec<u8>, String> {
        match self.handler.load_full() {
            Some(handler) => handler.call(from, priority, body).await,
            None => Err("the daemon is not ready".to_owned()),
        }
    }

    async fn receive_snapshot(self: &Arc<Self>, from: NodeNumber, mut stream: RecvStream) -> Result<Vec<u8>, String> {
        let idle = limits::SNAPSHOT_IDLE_MAX;
        let mut frame = async || {
            let frame = wire::read_frame(&mut stream, limits::RPC_BYTES_MAX);
            match tokio::time::timeout(idle, frame).await {
                Ok(frame) => frame.map_err(|error| error.to_string()),
                Err(_) => Err("snapshot transfer stalled".to_owned()),
            }
        };
        self.check_participation(from)?;
        // Receive one snapshot at a time. A stalled earlier transfer ends on its own timeout.
        let guard = tokio::time::timeout(idle, self.snapshot_lock.lock()).await;
        let _guard = guard.map_err(|_| "another snapshot is being received".to_owned())?;
        // An interrupted installation continues from its file at the next start, so do not
        // overwrite that file.
        let unfinished = self.store.read(Family::Local, keys::INSTALLING);
        let unfinished = unfinished.map_err(|error| error.to_string())?.is_some();
        if unfinished || self.fenced_off.lock().is_some() {
            return Err("this node cannot accept a snapshot until it restarts".to_owned());
        }
        let header: SnapshotHeader = decode_request(&frame().await?)?;
        let failed = |error: std::io::Error| format!("cannot store the snapshot: {error}");
        let mut staging = SnapshotWriter::start(&self.data_dir).map_err(failed)?;
        let mut hasher = blake3::Hasher::new();
        let mut progress = self.availability.begin_snapshot();
        loop {
            let chunk = frame().await?;
            if chunk.is_empty() {
                break;
            }
            hasher.update(&chunk);
            progress.received(chunk.len());
            tokio::task::block_in_place(|| staging.add(&chunk)).map_err(failed)?;
        }
        if frame().await? != hasher.finalize().as_bytes() {
            return Err("snapshot checksum mismatch".to_owned());
        }
        let file = tokio::task::block_in_place(|| staging.finish()).map_err(failed)?;
        tracing::info!(covers = ?header.meta.last_log_id, "snapshot received");
        let snapshot = Snapshot { meta: header.meta, snapshot: SnapshotRows::Staged(file) };
        // Responding to a snapshot acknowledges the leader just as an append does, so record it for a later leader's
        // query.
        self.leases.observe_leader(from, BootTime::now());
        // Installation deletes all rows first, so reads in progress must be invalidated before it starts.
        progress.installing();
        encode_reply(self.raft.install_full_snapshot(header.vote, snapshot).await)
    }

    async fn admit(self: Arc<Self>, request: BootstrapRequest) -> BootstrapReply {
        let secret_hash = fingerprint(&request.secret);
        // A guessed token must not cause a log entry. But a newly created token may not be applied here yet, so wait
        // briefly.
        let until = tokio::time::Instant::now() + limits::TOKEN_WAIT;
        loop {
            match admission::is_known_token(&self.store, self.group, &secret_hash) {
                Ok(true) => break,
                Ok(false) => {}
                Err(error) => self.store.error_latch().raise(&error),
            }
            // A node that is behind or fenced may lack a valid token. `NoQuorum` makes the joining node try the next
            // member.
            if self.unavailable().is_some() {
                return BootstrapReply::NoQuorum;
            }
            if tokio::time::Instant::now() >= until {
                return BootstrapReply::UnknownToken;
            }
            tokio::time::sleep(limits::TOKEN_WAIT / 20).await;
        }
        let command =
            InternalCommand::Admit { secret_hash, key_hash: fingerprint(&request.request), node: request.node };
        match self.propose_internal(command, Duration::from_secs(5)).await {
            Some(InternalReply::Admitted(node)) => {
                let members = self.member_addresses();
                let identity = self.transport.keyring().identity();
                match identity.grant_join(node, &request.request, members) {
                    Ok(grant) => {
                        tracing::info!(node, address = request.address, "node admitted");
                        BootstrapReply::Admitted(Box::new(grant))
                    }
                    Err(error) => BootstrapReply::Refused(error.to_string()),
                }
            }
            Some(InternalReply::UnknownToken) => BootstrapReply::UnknownToken,
            Some(InternalReply::Used) => BootstrapReply::Used,
            Some(InternalReply::Expired) => BootstrapReply::Expired,
            Some(InternalReply::NodeTaken(node)) => BootstrapReply::NodeTaken(node),
            Some(InternalReply::OtherNode(node)) => BootstrapReply::OtherNode(node),
            Some(other) => BootstrapReply::Refused(format!("{other:?}")),
            None => BootstrapReply::NoQuorum,
        }
    }
}

impl Serve for Core {
    fn serve(
        self: Arc<Self>,
        from: NodeNumber,
        kind: StreamKind,
        body: Vec<u8>,
    ) -> ServeFuture<'static, Result<Vec<u8>, String>> {
        Box::pin(self.handle_request(from, kind, body))
    }

    fn snapshot(
        self: Arc<Self>,
        from: NodeNumber,
        stream: RecvStream,
    ) -> ServeFuture<'static, Result<Vec<u8>, String>> {
        Box::pin(async move {
            let result = self.receive_snapshot(from, stream).await;
            if let Err(error) = &result {
                tracing::warn!(from, error, "cannot receive snapshot");
            }
            result
        })
    }

    fn message(&self, from: NodeNumber, body: Vec<u8>) {
        if let Some(handler) = self.handler.load_full() {
            handler.message(from, body);
        }
    }

    fn bootstrap(self: Arc<Self>, body: Vec<u8>) -> ServeFuture<'static, Vec<u8>> {
        Box::pin(async move {
            let response = match decode_request(&body) {
                Ok(request) => self.admit(request).await,
                Err(error) => BootstrapReply::Refused(error),
            };
            encode(&response)
        })
    }

    fn announcement(&self) -> BuildAnnouncement {
        BuildAnnouncement { build: self.config.build.clone(), has_lease: self.lease_valid() }
    }

    fn on_removed(self: Arc<Self>) {
        self.fence_off(FenceReason::Removed);
    }

    fn is_removed(&self, node: NodeNumber) -> bool {
        self.is_removed_node(node)
    }
}
