//! Sends openraft's RPCs over our transport. We enforce the deadlines, so a hung follower delays Raft by no more than
//! the requested timeout.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures_util::Stream;
use openraft::base::{BoxFuture, BoxStream};
use openraft::entry::RaftEntry;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::{RPCOption, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, ConflictHint, SnapshotResponse, TransferLeaderError,
    TransferLeaderRequest, VoteRequest, VoteResponse,
};
use openraft::{EntryPayload, OptionalSend, RPCTypes, RaftNetworkFactory, RaftNetworkV2};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use strowger_port::NodeNumber;
use strowger_supervisor::task;

use super::commit_notify::{AwaitedCommits, CommitNotifier, Relevance};
use super::deferred_replication::{MatchIndexes, SpareFlag};
use super::log::LogStore;
use super::messages::{self, AppendEntriesResponse};
use super::snapshot::SnapshotRows;
use super::{Entry, EntryData, Payload, Peer, Snapshot, SnapshotMeta, Types, Vote, command_bytes};
use crate::error::CallError;
use crate::limits;
use crate::liveness::election::Position;
use crate::transport::Transport;
use crate::transport::wire::{self, StreamKind};

/// openraft's client factory.
#[derive(Clone)]
pub struct Network {
    pub node: NodeNumber,
    pub transport: Arc<Transport>,
    /// Supplies the commit index.
    pub log: LogStore,
    /// Shared by the clients of all peers.
    pub match_indexes: MatchIndexes,
    pub awaited_commits: AwaitedCommits,
    /// As in [`crate::ClusterConfig`].
    pub is_proposer_local: fn(&[u8]) -> bool,
}

pub struct PeerClient {
    network: Network,
    target: NodeNumber,
    spare: SpareFlag,
}

/// The responses to a stream of append requests.
type AppendResponses<'a> = BoxStream<'a, Result<AppendResult<Types>, RPCError<Types>>>;

/// First frame of a snapshot stream.
#[derive(Serialize, Deserialize)]
pub struct SnapshotHeader {
    /// Vote of the leader that sends it.
    pub vote: Vote,
    pub meta: SnapshotMeta,
}

impl RaftNetworkFactory<Types> for Network {
    type Network = PeerClient;

    async fn new_client(&mut self, target: NodeNumber, peer: &Peer) -> PeerClient {
        self.transport.set_address(target, &peer.address);
        // Another leader may have overwritten this peer's entries.
        self.match_indexes.record(target, 0);
        PeerClient { network: self.clone(), target, spare: SpareFlag::default() }
    }
}

impl PeerClient {
    async fn rpc<Q: Serialize, A: DeserializeOwned>(
        &self,
        kind: StreamKind,
        request: &Q,
        deadline: Duration,
        action: RPCTypes,
    ) -> Result<A, RPCError<Types>> {
        let response = self.network.transport.rpc(self.target, kind, request, deadline).await;
        response.map_err(|error| match error {
            CallError::Timeout(target) => Timeout { action, id: self.network.node, target, timeout: deadline }.into(),
            CallError::Refused { .. } => RPCError::Network(NetworkError::new(&error)),
            error => RPCError::Unreachable(Unreachable::new(&error)),
        })
    }

    /// Asks the follower where its log ends. Without this hint openraft bisects the whole log, at one round trip per
    /// probe, which would dominate failover time between distant sites.
    async fn conflict_hint(&self, deadline: Duration) -> Option<ConflictHint<Types>> {
        let position = self.network.transport.rpc(self.target, StreamKind::Position, &(), deadline);
        let Position(last) = position.await.ok()?;
        Some(ConflictHint::new(last.into_iter().collect()))
    }

    async fn stream_snapshot(&self, vote: Vote, snapshot: Snapshot) -> Result<SnapshotResponse<Types>, CallError> {
        let stream_error =
            |error: &dyn std::fmt::Display| CallError::Unreachable { node: self.target, reason: error.to_string() };
        let timed_out = |_| CallError::Timeout(self.target);
        let SnapshotRows::Pinned(mut pin) = snapshot.snapshot else {
            return Err(stream_error(&"only a pinned snapshot can be sent"));
        };
        let (mut send, mut receive) = self.network.transport.stream(self.target, StreamKind::Snapshot).await?;
        let header = crate::store::encode(&SnapshotHeader { vote, meta: snapshot.meta });
        wire::send_frame(&mut send, &header).await.map_err(|error| stream_error(&error))?;
        let mut hasher = blake3::Hasher::new();
        while let Some(chunk) = pin.next().await.map_err(|error| stream_error(&error))? {
            // Encode on a blocking thread. On Raft's only thread, encoding could delay heartbeats long enough to
            // trigger an election, which would cancel the transfer.
            let encoding = task::spawn_blocking(move || crate::store::encode(&chunk));
            let bytes = encoding.await.map_err(|error| stream_error(&error))?;
            hasher.update(&bytes);
            let sending = wire::send_frame(&mut send, &bytes);
            let sent = tokio::time::timeout(limits::SNAPSHOT_IDLE_MAX, sending).await;
            sent.map_err(timed_out)?.map_err(|error| stream_error(&error))?;
        }
        wire::send_frame(&mut send, &[]).await.map_err(|error| stream_error(&error))?;
        let hash = *hasher.finalize().as_bytes();
        wire::send_frame(&mut send, &hash).await.map_err(|error| stream_error(&error))?;
        send.finish().map_err(|error| stream_error(&error))?;
        // No timeout, since installation time grows with the row count. If the peer crashes, the connection's idle
        // timeout ends this wait.
        let response = wire::read_response(&mut receive).await.map_err(|error| stream_error(&error))?;
        strowger_port::encoding::decode(&response).map_err(|error| stream_error(&error))
    }
}

impl Network {
    fn relevance(&self, entry: &Entry, follower: NodeNumber) -> Relevance {
        let EntryPayload::Normal(EntryData(payload)) = &entry.payload else {
            return Relevance::Urgent;
        };
        let Payload::Batch { proposals, .. } = &**payload else {
            return Relevance::Urgent;
        };
        let is_proposer = |node| proposals.iter().any(|proposal| proposal.request.node == node);
        if is_proposer(follower) || !proposals.iter().all(|proposal| (self.is_proposer_local)(&proposal.command)) {
            Relevance::Urgent
        } else if self.match_indexes.is_majority(|node| node == self.node || is_proposer(node)) {
            Relevance::Spare
        } else {
            Relevance::Normal
        }
    }
}

impl RaftNetworkV2<Types> for PeerClient {
    type SnapshotData = SnapshotRows;

    fn stream_append<'s, S>(
        &'s mut self,
        requests: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<AppendResponses<'s>, RPCError<Types>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + OptionalSend + Unpin + 'static,
    {
        let (transport, target) = (self.network.transport.clone(), self.target);
        let notify = move |request: &AppendEntriesRequest<Types>| {
            transport.notify(target, StreamKind::Append, &crate::store::encode(request));
        };
        let network = self.network.clone();
        let relevance = move |entry: &Entry| network.relevance(entry, target);
        let awaited = self.network.awaited_commits.subscribe(target);
        let requests = CommitNotifier::new(relevance, notify, self.spare.clone(), awaited).filter(requests);
        stream_append_sequential(self, requests, option)
    }

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        // Allow more time for entries than for heartbeats: they may be large, and the peer must sync them to disk.
        let deadline = if rpc.entries.is_empty() {
            option.hard_ttl()
        } else {
            let bytes: usize = rpc.entries.iter().map(command_bytes).sum();
            let ms = u64::try_from(bytes * 1_000 / limits::APPEND_RATE_MIN).unwrap_or(0);
            option.hard_ttl().max(Duration::from_millis(500)) + Duration::from_millis(ms)
        };
        let committed_before = self.network.log.committed();
        let call = self.rpc(StreamKind::Append, &rpc, deadline, RPCTypes::AppendEntries);
        let response = call.await?;
        if let Some(entry) = rpc.entries.last() {
            let last = entry.index();
            self.network.match_indexes.record(self.network.node, self.network.log.flushed());
            // Evaluated before this ack is recorded, so that it shows whether a majority existed without this follower.
            let is_late = self.network.log.committed() >= last || self.network.match_indexes.has_majority(last);
            // Only such an entry is a fair race between the followers.
            if self.network.relevance(entry, self.target) == Relevance::Normal {
                self.spare.on_ack(last, committed_before, is_late);
            }
            if matches!(response, AppendEntriesResponse::Success) {
                self.network.match_indexes.record(self.target, last);
            }
        }
        Ok(match response {
            AppendEntriesResponse::Success => Ok(rpc.last_log_id()),
            AppendEntriesResponse::PartialSuccess(matched) => Ok(matched),
            AppendEntriesResponse::HigherVote(vote) => Err(AppendError::HigherVote(vote)),
            AppendEntriesResponse::Conflict => {
                let log_id = rpc.prev_log_id.ok_or_else(|| {
                    NetworkError::from_string("the follower reported a conflict at the start of the log")
                })?;
                // openraft ignores the hint of a heartbeat.
                let hint = if rpc.entries.is_empty() { None } else { self.conflict_hint(deadline).await };
                Err(AppendError::Conflict { log_id, hint })
            }
        })
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let rpc = messages::VoteRequest::from(rpc);
        self.rpc(StreamKind::Vote, &rpc, option.hard_ttl(), RPCTypes::Vote).await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let rpc = messages::VoteRequest::from(rpc);
        self.rpc(StreamKind::PreVote, &rpc, option.hard_ttl(), RPCTypes::Vote).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        tokio::select! {
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = self.stream_snapshot(vote, snapshot) => sent.map_err(|error| {
                tracing::warn!(target = self.target, %error, "cannot send snapshot");
                StreamingError::Unreachable(Unreachable::new(&error))
            }),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<Result<(), TransferLeaderError<Types>>, RPCError<Types>> {
        self.rpc(StreamKind::Transfer, &request, option.hard_ttl(), RPCTypes::TransferLeader).await
    }
}
