//! The proposal path, from a command on any node to its committed reply.
//!
//! The batcher groups queued proposals into a log entry on the leader, or into one forwarding request on a follower.
//! The cost of an entry is largely independent of its size, so the next entry usually starts when the previous one
//! completes, and contains everything proposed meanwhile. While the leader's CPUs are saturated, the batcher also
//! lets the proposers run first. Deferred proposals wait for another one, but only while one is likely. Urgent proposals
//! never wait. Each proposer awaits its result on its own Tokio runtime.
//!
//! A proposal is retried with the same request ID until its deadline. The result is `NoQuorum` only if it is certain
//! that no attempt was appended to the log.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use openraft::errors::{ClientWriteError, RaftError};
use serde::{Deserialize, Serialize};
use strowger_port::{Outcome, Proposal, RequestId};
use strowger_supervisor::task;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::Instant;

use crate::core::Core;
use crate::cpu_load::CpuLoad;
use crate::error::CallError;
use crate::limits;
use crate::liveness::BootTime;
use crate::proposal_queue::ProposalQueue;
use crate::raft::{EntryData, InternalCommand, InternalReply, Payload, Replies};
use crate::transport::wire::StreamKind;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Answer")]
pub enum ProposalResult {
    /// Applied at this index with this reply.
    Applied(u64, #[serde(with = "strowger_port::encoding::bytes")] Vec<u8>),
    /// Certainly not appended.
    NotAppended,
    /// Possibly appended.
    Uncertain,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Haste")]
pub enum ProposalPriority {
    Now,
    /// May be delayed briefly to share a batch.
    #[serde(rename = "InCompany")]
    Deferred,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProposalOrigin {
    Local(ProposalPriority),
    /// Proposed on the leader, and calls have no audio until it is committed. It is attempted once and never forwarded,
    /// since it may be obsolete under another leader.
    Urgent,
    /// Forwarded by a node that considers this one the leader. It is not forwarded again.
    Forwarded(ProposalPriority),
}

impl ProposalOrigin {
    pub fn priority(self) -> ProposalPriority {
        match self {
            Self::Local(priority) | Self::Forwarded(priority) => priority,
            Self::Urgent => ProposalPriority::Now,
        }
    }

    /// True if only this node may commit it, and only while it leads.
    fn is_local_only(self) -> bool {
        matches!(self, Self::Forwarded(_) | Self::Urgent)
    }
}

pub struct PendingProposal {
    proposal: Proposal,
    pub origin: ProposalOrigin,
    state: Arc<AtomicU8>,
    waiter: Waiter,
}

/// A task waiting for the result of its proposal.
struct Waiter {
    reply_tx: oneshot::Sender<ProposalResult>,
    /// The runtime of that task.
    runtime: Handle,
}

impl PendingProposal {
    /// Creates a proposal for the current task, with the receiver for its result.
    pub fn new(proposal: Proposal, origin: ProposalOrigin) -> (Self, oneshot::Receiver<ProposalResult>) {
        let (reply_tx, reply_rx) = oneshot::channel();
        let runtime = Handle::current();
        let pending =
            Self { proposal, origin, state: Arc::new(AtomicU8::new(QUEUED)), waiter: Waiter { reply_tx, runtime } };
        (pending, reply_rx)
    }

    /// The size of the command.
    pub fn bytes(&self) -> usize {
        self.proposal.command.len()
    }
}

const QUEUED: u8 = 0;
const SENT: u8 = 1;
const CANCELLED: u8 = 2;

/// Timeout of one attempt on the leader, after which the result is uncertain.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);

const RETRY_DELAY: Duration = Duration::from_millis(20);

impl Core {
    /// Proposes a command until it is applied or `deadline` has passed. Also returns the index of
    /// its entry, or 0 if it was not committed.
    pub async fn propose(&self, command: Vec<u8>, origin: ProposalOrigin, deadline: Duration) -> (Outcome, u64) {
        let until = Instant::now() + deadline;
        let request = self.next_request();
        if command.len() > limits::COMMAND_BYTES_MAX {
            tracing::error!(bytes = command.len(), "command exceeds the size limit");
            return (Outcome::NoQuorum, 0);
        }
        self.propose_with_retries(Proposal { request, command }, origin, until).await
    }

    pub fn next_request(&self) -> RequestId {
        RequestId {
            node: self.node,
            incarnation: self.incarnation,
            sequence: self.sequence.fetch_add(1, Ordering::Relaxed) + 1,
        }
    }

    /// Proposes `command` under the id of an earlier proposal.
    pub async fn retry_proposal(&self, request: RequestId, command: Vec<u8>, deadline: Duration) -> Outcome {
        let until = Instant::now() + deadline;
        let proposal = Proposal { request, command };
        let origin = ProposalOrigin::Local(ProposalPriority::Now);
        match self.propose_with_retries(proposal, origin, until).await.0 {
            // These attempts appended nothing, but an earlier one may have.
            Outcome::NoQuorum => Outcome::Unknown(request),
            outcome => outcome,
        }
    }

    async fn propose_with_retries(&self, proposal: Proposal, origin: ProposalOrigin, until: Instant) -> (Outcome, u64) {
        let request = proposal.request;
        let started = Instant::now();
        let mut maybe_appended = false;
        // While this node's rows are unavailable, the command may have been computed from incomplete data, so it must
        // not be proposed.
        if self.availability.read_guard().is_cancelled() {
            tokio::time::sleep_until(until).await;
            return (Outcome::NoQuorum, 0);
        }
        loop {
            match self.attempt(proposal.clone(), origin, until).await {
                ProposalResult::Applied(index, reply) => {
                    self.commits.record(started.elapsed());
                    return (Outcome::Committed(reply), index);
                }
                ProposalResult::NotAppended => {}
                // This is never reset: the entry may still commit, even if every later attempt is refused.
                ProposalResult::Uncertain => maybe_appended = true,
            }
            let is_late = Instant::now() + RETRY_DELAY >= until;
            if is_late || origin == ProposalOrigin::Urgent || self.stop.is_cancelled() {
                let outcome = if maybe_appended { Outcome::Unknown(request) } else { Outcome::NoQuorum };
                return (outcome, 0);
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Submits a proposal to the batcher once.
    async fn attempt(&self, proposal: Proposal, origin: ProposalOrigin, until: Instant) -> ProposalResult {
        let (pending, reply_rx) = PendingProposal::new(proposal, origin);
        let state = pending.state.clone();
        if !self.proposal_queue.push(pending) {
            return ProposalResult::NotAppended;
        }
        match tokio::time::timeout_at(until, reply_rx).await {
            Ok(Ok(result)) => result,
            // The batcher stopped or the deadline passed. The result depends on whether the proposal was sent.
            _ => match state.compare_exchange(QUEUED, CANCELLED, Ordering::AcqRel, Ordering::Acquire) {
                Ok(_) => ProposalResult::NotAppended,
                Err(_) => ProposalResult::Uncertain,
            },
        }
    }

    pub async fn propose_forwarded(
        &self,
        (priority, proposals): (ProposalPriority, Vec<Proposal>),
    ) -> Vec<ProposalResult> {
        let until = Instant::now() + ATTEMPT_TIMEOUT;
        let attempts =
            proposals.into_iter().map(|proposal| self.attempt(proposal, ProposalOrigin::Forwarded(priority), until));
        futures_util::future::join_all(attempts).await
    }

    /// Commits an internal command, forwarding it to the leader if necessary.
    pub async fn propose_internal(
        self: &Arc<Self>,
        command: InternalCommand,
        deadline: Duration,
    ) -> Option<InternalReply> {
        let until = Instant::now() + deadline;
        while Instant::now() < until {
            let reply = match self.leader() {
                Some(leader) if leader == self.node => self.propose_internal_as_leader(command.clone()).await,
                Some(leader) => {
                    let rpc = self.transport.rpc::<_, Option<InternalReply>>(
                        leader,
                        StreamKind::Internal,
                        &command,
                        ATTEMPT_TIMEOUT,
                    );
                    rpc.await.ok().flatten()
                }
                None => None,
            };
            if reply.is_some() {
                return reply;
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
        None
    }

    /// Commits an internal command; called on the leader.
    pub async fn propose_internal_as_leader(&self, command: InternalCommand) -> Option<InternalReply> {
        let payload = Payload::Internal { stamp_ms: self.date_ms(), command };
        let write = self.raft.client_write(EntryData(Arc::new(payload)));
        match tokio::time::timeout(ATTEMPT_TIMEOUT, write).await {
            Ok(Ok(written)) => written.data.internal,
            _ => None,
        }
    }
}

pub async fn run_batcher(core: Arc<Core>) {
    let _close_guard = CloseGuard(&core.proposal_queue);
    let queue = &core.proposal_queue;
    let slots = Arc::new(Semaphore::new(limits::ENTRIES_IN_FLIGHT_MAX));
    let mut started = Instant::now();
    let mut cpu = CpuLoad::default();
    loop {
        if core.stop.run_until_cancelled(queue.wait_nonempty()).await.is_none() {
            return;
        }
        queue.wait_while_deferred(batch_delay(&core)).await;
        let pipeline_delay = if queue.load().is_urgent() { Duration::ZERO } else { limits::PIPELINE_DELAY };
        let Some(slot) = acquire_slot(&slots, started + pipeline_delay).await else {
            return;
        };
        if core.leader() == Some(core.node) && cpu.is_saturated(Instant::now()) {
            queue.yield_while_growing().await;
        }
        queue.wait_burst_end().await;
        queue.linger(core.config.linger).await;
        let batch = queue.take_batch();
        started = Instant::now();
        task::spawn(dispatch(core.clone(), batch, slot));
    }
}

/// Closes the queue when the batcher exits, so that proposers fail instead of waiting.
struct CloseGuard<'a>(&'a ProposalQueue);

impl Drop for CloseGuard<'_> {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// The longest that deferred proposals wait for others: to share an entry on the leader, or a forwarding request elsewhere.
fn batch_delay(core: &Core) -> Duration {
    if core.leader() == Some(core.node) { limits::ENTRY_BATCH_DELAY } else { limits::FORWARD_BATCH_DELAY }
}

/// Acquires a pipeline slot. Before `until`, it waits for all in-flight entries to complete; after that, any free slot
/// will do.
async fn acquire_slot(slots: &Arc<Semaphore>, until: Instant) -> Option<OwnedSemaphorePermit> {
    let all = u32::try_from(limits::ENTRIES_IN_FLIGHT_MAX).expect("a small constant");
    let drained = slots.clone().acquire_many_owned(all);
    match tokio::time::timeout_at(until, drained).await {
        Ok(Ok(mut all)) => all.split(1),
        Ok(Err(_)) => None,
        Err(_) => slots.clone().acquire_owned().await.ok(),
    }
}

async fn dispatch(core: Arc<Core>, batch: Vec<PendingProposal>, slot: OwnedSemaphorePermit) {
    let leader = core.leader();
    let is_leader = leader == Some(core.node);
    // A leader without a recent quorum could only append entries with an uncertain outcome, and one with an
    // unsynchronised clock would stamp them wrongly.
    let Some(leader) = leader.filter(|_| !is_leader || core.can_lead() && core.clock.is_synced()) else {
        // These proposals are never marked as sent, so a proposer that times out now still gets a definite result.
        let refuse = |pending: PendingProposal| (pending.waiter, ProposalResult::NotAppended);
        return deliver(batch.into_iter().map(refuse).collect());
    };
    let mut sent = Vec::with_capacity(batch.len());
    let mut priority = ProposalPriority::Deferred;
    for pending in batch {
        // This races with the proposer's timeout. If the timeout came first, the proposer has reported `NotAppended`,
        // so its command must not be sent.
        let claimed = pending.state.compare_exchange(QUEUED, SENT, Ordering::AcqRel, Ordering::Acquire);
        if claimed.is_err() {
            continue;
        }
        if pending.origin.is_local_only() && !is_leader {
            drop(pending.waiter.reply_tx.send(ProposalResult::NotAppended));
        } else {
            if pending.origin.priority() == ProposalPriority::Now {
                priority = ProposalPriority::Now;
            }
            sent.push(pending);
        }
    }
    let (proposals, waiters): (Vec<Proposal>, Vec<_>) =
        sent.into_iter().map(|pending| (pending.proposal, pending.waiter)).unzip();
    if proposals.is_empty() {
        return;
    }
    let count = proposals.len();
    let results = if is_leader {
        append(&core, proposals, BootTime::now()).await
    } else {
        forward(&core, leader, (priority, proposals)).await
    };
    drop(slot);
    let results = results.unwrap_or_else(|result| vec![result; count]);
    deliver(waiters.into_iter().zip(results).collect());
}

/// Delivers results in one task per runtime, so that each thread is woken only once.
fn deliver(mut results: Vec<(Waiter, ProposalResult)>) {
    while let Some(runtime) = results.first().map(|(waiter, _)| waiter.runtime.clone()) {
        let is_same_runtime = |(waiter, _): &mut (Waiter, ProposalResult)| waiter.runtime.id() == runtime.id();
        let group: Vec<_> = results.extract_if(.., is_same_runtime).collect();
        runtime.spawn(async move {
            for (waiter, result) in group {
                // The proposer may have given up.
                drop(waiter.reply_tx.send(result));
            }
        });
    }
}

/// Appends one entry on the leader and waits until it is applied.
pub async fn append(
    core: &Core,
    proposals: Vec<Proposal>,
    now: BootTime,
) -> Result<Vec<ProposalResult>, ProposalResult> {
    let count = proposals.len();
    let payload = Payload::Batch { stamp_ms: core.clock.stamp_ms(now), proposals };
    let write = core.raft.client_write(EntryData(Arc::new(payload)));
    match tokio::time::timeout(ATTEMPT_TIMEOUT, write).await {
        Ok(Ok(written)) => {
            let index = written.log_id.index;
            let Replies { replies, .. } = written.data;
            if replies.len() != count {
                tracing::error!(index, count, "state machine did not reply to every proposal");
                return Err(ProposalResult::Uncertain);
            }
            Ok(replies.into_iter().map(|reply| ProposalResult::Applied(index, reply)).collect())
        }
        // openraft guarantees that nothing was appended after this error.
        Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_)))) => Err(ProposalResult::NotAppended),
        Ok(Err(_)) | Err(_) => Err(ProposalResult::Uncertain),
    }
}

async fn forward(
    core: &Arc<Core>,
    leader: u64,
    proposals: (ProposalPriority, Vec<Proposal>),
) -> Result<Vec<ProposalResult>, ProposalResult> {
    let count = proposals.1.len();
    let rpc = core.transport.rpc::<_, Vec<ProposalResult>>(leader, StreamKind::Propose, &proposals, ATTEMPT_TIMEOUT);
    // A dead leader never responds, so retry as soon as it has a successor.
    let response = tokio::select! {
        biased;
        result = rpc => result,
        () = core.wait_leader_change(leader) => return Err(ProposalResult::Uncertain),
    };
    match response {
        Ok(results) if results.len() == count => Ok(results),
        // The transport reports every stream failure after sending as a timeout, so the leader may have appended these.
        Ok(_) | Err(CallError::Timeout(_)) => Err(ProposalResult::Uncertain),
        Err(_) => Err(ProposalResult::NotAppended),
    }
}
