//! The proposal path, from a command on any node to its committed reply.
//!
//! The batcher collects queued proposals: into log entries on the leader, and into one request to the leader on other
//! nodes. The cost of an entry is largely independent of its size, so the next one usually starts when the previous one
//! completes, and contains everything proposed meanwhile. While the leader's CPUs are saturated, it also delays entries
//! to enlarge them (`Pacer`). Urgent proposals never wait. Proposers stay on their own runtimes.
//!
//! A proposal is retried with the same request ID until its deadline. The result is `NoQuorum` only if no attempt can
//! have been appended.

use std::collections::VecDeque;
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
use crate::intake::{ProposalLoad, ProposalQueue};
use crate::limits;
use crate::liveness::BootTime;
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
    InCompany,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProposalOrigin {
    Here(ProposalPriority),
    /// Proposed on the leader, and calls have no audio until it is committed. It is attempted once and never forwarded,
    /// since it may be obsolete under another leader.
    Urgent,
    /// Forwarded by a node that considers this one the leader. It is not forwarded again.
    Forwarded(ProposalPriority),
}

impl ProposalOrigin {
    pub fn priority(self) -> ProposalPriority {
        match self {
            Self::Here(haste) | Self::Forwarded(haste) => haste,
            Self::Urgent => ProposalPriority::Now,
        }
    }

    /// True if only this node may commit it, and only while it leads.
    fn stays_here(self) -> bool {
        matches!(self, Self::Forwarded(_) | Self::Urgent)
    }
}

pub struct PendingProposal {
    proposal: Proposal,
    pub origin: ProposalOrigin,
    state: Arc<AtomicU8>,
    asker: Asker,
}

/// A task waiting for the result of its proposal.
struct Asker {
    tell: oneshot::Sender<ProposalResult>,
    /// The runtime of that task.
    home: Handle,
}

impl PendingProposal {
    /// Creates a proposal for the current task, with the receiver for its result.
    pub fn new(proposal: Proposal, origin: ProposalOrigin) -> (Self, oneshot::Receiver<ProposalResult>) {
        let (tell, answer) = oneshot::channel();
        let home = Handle::current();
        let waiting = Self { proposal, origin, state: Arc::new(AtomicU8::new(QUEUED)), asker: Asker { tell, home } };
        (waiting, answer)
    }

    /// The size of the command.
    pub fn bytes(&self) -> usize {
        self.proposal.command.len()
    }
}

const QUEUED: u8 = 0;
const SENT: u8 = 1;
const GIVEN_UP: u8 = 2;

/// Timeout of one attempt on the leader, after which the result is uncertain.
const ATTEMPT_MAX: Duration = Duration::from_secs(2);

const RETRY_PAUSE: Duration = Duration::from_millis(20);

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
        self.propose_as(Proposal { request, command }, origin, until).await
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
        let origin = ProposalOrigin::Here(ProposalPriority::Now);
        match self.propose_as(proposal, origin, until).await.0 {
            // These attempts appended nothing, but an earlier one may have.
            Outcome::NoQuorum => Outcome::Unknown(request),
            outcome => outcome,
        }
    }

    async fn propose_as(&self, proposal: Proposal, origin: ProposalOrigin, until: Instant) -> (Outcome, u64) {
        let request = proposal.request;
        let begun = Instant::now();
        let mut perhaps = false;
        // The command may be based on incomplete rows.
        if self.availability.read_guard().is_cancelled() {
            tokio::time::sleep_until(until).await;
            return (Outcome::NoQuorum, 0);
        }
        loop {
            match self.attempt(proposal.clone(), origin, until).await {
                ProposalResult::Applied(index, reply) => {
                    self.commits.record(begun.elapsed());
                    return (Outcome::Committed(reply), index);
                }
                ProposalResult::NotAppended => {}
                // This is never reset: the entry may still commit, even if every later attempt is refused.
                ProposalResult::Uncertain => perhaps = true,
            }
            let is_late = Instant::now() + RETRY_PAUSE >= until;
            if is_late || origin == ProposalOrigin::Urgent || self.stop.is_cancelled() {
                let outcome = if perhaps { Outcome::Unknown(request) } else { Outcome::NoQuorum };
                return (outcome, 0);
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// Submits a proposal to the batcher once.
    async fn attempt(&self, proposal: Proposal, origin: ProposalOrigin, until: Instant) -> ProposalResult {
        let (waiting, answer) = PendingProposal::new(proposal, origin);
        let state = waiting.state.clone();
        if !self.intake.push(waiting) {
            return ProposalResult::NotAppended;
        }
        match tokio::time::timeout_at(until, answer).await {
            Ok(Ok(answer)) => answer,
            // The batcher stopped or the deadline passed. The result depends on whether the proposal was sent.
            _ => match state.compare_exchange(QUEUED, GIVEN_UP, Ordering::AcqRel, Ordering::Acquire) {
                Ok(_) => ProposalResult::NotAppended,
                Err(_) => ProposalResult::Uncertain,
            },
        }
    }

    pub async fn propose_forwarded(
        &self,
        (haste, proposals): (ProposalPriority, Vec<Proposal>),
    ) -> Vec<ProposalResult> {
        let until = Instant::now() + ATTEMPT_MAX;
        let attempts =
            proposals.into_iter().map(|proposal| self.attempt(proposal, ProposalOrigin::Forwarded(haste), until));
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
                    let asked =
                        self.transport.rpc::<_, Option<InternalReply>>(leader, StreamKind::Own, &command, ATTEMPT_MAX);
                    asked.await.ok().flatten()
                }
                None => None,
            };
            if reply.is_some() {
                return reply;
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        None
    }

    /// Commits an internal command; called on the leader.
    pub async fn propose_internal_as_leader(&self, command: InternalCommand) -> Option<InternalReply> {
        let payload = Payload::Own { stamp_ms: self.date_ms(), command };
        let write = self.raft.client_write(EntryData(Arc::new(payload)));
        match tokio::time::timeout(ATTEMPT_MAX, write).await {
            Ok(Ok(written)) => written.data.own,
            _ => None,
        }
    }
}

pub async fn run_batcher(core: Arc<Core>) {
    let _closing = Closing(&core.intake);
    let intake = &core.intake;
    let slots = Arc::new(Semaphore::new(limits::ENTRIES_IN_FLIGHT_MAX));
    let mut began = Instant::now();
    let mut spacing = Spacing::default();
    let mut cpu = CpuLoad::default();
    let mut is_throttled = || core.leader() == Some(core.node) && cpu.is_saturated(Instant::now());
    loop {
        // No entry can start before the pacing deadline, so a proposal need not wake this thread.
        let rests = spacing.next(began).filter(|_| spacing.is_dense(began) && is_throttled());
        if let Some(until) = rests {
            intake.wait_for_batch(until).await;
        }
        let rested = rests.filter(|_| intake.load() != ProposalLoad::default());
        if core.stop.run_until_cancelled(intake.wait_nonempty()).await.is_none() {
            return;
        }
        // After an idle period, further proposals are unlikely, so a delay would only add latency.
        if rested.is_none() && began.elapsed() < limits::LULL {
            let until = Instant::now() + company_wait(&core);
            intake.wait_while_deferred(until).await;
        }
        let patience = if intake.load().is_urgent() { Duration::ZERO } else { limits::HEADWAY };
        let Some(slot) = turn(&slots, began + patience).await else {
            return;
        };
        let waits = spacing.next(Instant::now()).filter(|_| is_throttled());
        if let Some(until) = waits {
            intake.wait_for_batch(until).await;
        }
        intake.wait_burst_end().await;
        intake.linger(core.config.linger).await;
        let batch = intake.take_batch();
        began = Instant::now();
        spacing.note(began, waits.or(rested), batch.len());
        task::spawn(dispatch(core.clone(), batch, slot));
    }
}

/// Closes the queue when the batcher exits, so that proposers fail instead of waiting.
struct Closing<'a>(&'a ProposalQueue);

impl Drop for Closing<'_> {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// Adaptive batching: the higher the recent entry rate, the longer the next entry waits for more proposals. At low load
/// there is no delay.
#[derive(Default)]
struct Spacing {
    began: VecDeque<Instant>,
    /// Consecutive entries whose delay gained no second proposal.
    vain: u32,
}

impl Spacing {
    /// The earliest start of the next entry; `None` if it may start immediately.
    fn next(&self, now: Instant) -> Option<Instant> {
        if self.vain >= limits::SPACING_VAIN {
            return None;
        }
        let last = *self.began.back()?;
        let until = last + limits::ENTRY_GAP * self.recent(now) / limits::SPACING_ENTRIES;
        (until > now).then_some(until)
    }

    /// Whether the entry rate is so high that the next proposal is expected before its entry may start.
    fn is_dense(&self, now: Instant) -> bool {
        2 * self.recent(now) > limits::SPACING_ENTRIES
    }

    fn recent(&self, now: Instant) -> u32 {
        let is_recent = |began: &&Instant| now.duration_since(**began) < limits::SPACING_SPAN;
        self.began.iter().filter(is_recent).map(|_| 1_u32).sum()
    }

    /// Records the start of an entry with `proposals` proposals.
    fn note(&mut self, began: Instant, waited: Option<Instant>, proposals: usize) {
        if self.began.len() >= limits::SPACING_ENTRIES as usize {
            self.began.pop_front();
        }
        self.began.push_back(began);
        if proposals > 1 {
            self.vain = 0;
        } else if waited.is_some() {
            self.vain = self.vain.saturating_add(1);
        }
    }
}

/// How long deferred proposals wait for others: to share an entry on the leader, or a forwarding request elsewhere.
fn company_wait(core: &Core) -> Duration {
    if core.leader() == Some(core.node) { limits::ENTRY_COMPANY_WAIT } else { limits::COMPANY_WAIT }
}

/// Waits for all in-flight entries to complete or, from `until` on, for any free pipeline slot.
async fn turn(slots: &Arc<Semaphore>, until: Instant) -> Option<OwnedSemaphorePermit> {
    let all = u32::try_from(limits::ENTRIES_IN_FLIGHT_MAX).expect("a small constant");
    let done = slots.clone().acquire_many_owned(all);
    match tokio::time::timeout_at(until, done).await {
        Ok(Ok(mut all)) => all.split(1),
        Ok(Err(_)) => None,
        Err(_) => slots.clone().acquire_owned().await.ok(),
    }
}

async fn dispatch(core: Arc<Core>, batch: Vec<PendingProposal>, slot: OwnedSemaphorePermit) {
    let leader = core.leader();
    let here = leader == Some(core.node);
    // A leader without a recent quorum could only append entries with an uncertain outcome, and one with an
    // unsynchronised clock would stamp them wrongly.
    let Some(leader) = leader.filter(|_| !here || core.can_lead() && core.clock.is_synced()) else {
        // They are never marked as sent, so a proposer that times out now still gets a definite result.
        let refuse = |waiting: PendingProposal| (waiting.asker, ProposalResult::NotAppended);
        return deliver(batch.into_iter().map(refuse).collect());
    };
    let mut sent = Vec::with_capacity(batch.len());
    let mut haste = ProposalPriority::InCompany;
    for waiting in batch {
        // This races with the proposer's timeout. A proposer that won has reported `NotAppended`, so its command must
        // not be sent.
        let claimed = waiting.state.compare_exchange(QUEUED, SENT, Ordering::AcqRel, Ordering::Acquire);
        if claimed.is_err() {
            continue;
        }
        if waiting.origin.stays_here() && !here {
            drop(waiting.asker.tell.send(ProposalResult::NotAppended));
        } else {
            if waiting.origin.priority() == ProposalPriority::Now {
                haste = ProposalPriority::Now;
            }
            sent.push(waiting);
        }
    }
    let (proposals, askers): (Vec<Proposal>, Vec<_>) =
        sent.into_iter().map(|waiting| (waiting.proposal, waiting.asker)).unzip();
    if proposals.is_empty() {
        return;
    }
    let count = proposals.len();
    let answers = if here {
        append(&core, proposals, BootTime::now()).await
    } else {
        forward(&core, leader, (haste, proposals)).await
    };
    drop(slot);
    let answers = answers.unwrap_or_else(|all| vec![all; count]);
    deliver(askers.into_iter().zip(answers).collect());
}

/// Delivers results in one task per runtime, so that each thread is woken only once.
fn deliver(mut answers: Vec<(Asker, ProposalResult)>) {
    while let Some(home) = answers.first().map(|(asker, _)| asker.home.clone()) {
        let is_there = |(asker, _): &mut (Asker, ProposalResult)| asker.home.id() == home.id();
        let there: Vec<_> = answers.extract_if(.., is_there).collect();
        home.spawn(async move {
            for (asker, answer) in there {
                // The proposer may have given up.
                drop(asker.tell.send(answer));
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
    match tokio::time::timeout(ATTEMPT_MAX, write).await {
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
    let asked = core.transport.rpc::<_, Vec<ProposalResult>>(leader, StreamKind::Propose, &proposals, ATTEMPT_MAX);
    // A dead leader never responds, so retry as soon as it has a successor.
    let asked = tokio::select! {
        biased;
        asked = asked => asked,
        () = core.wait_leader_change(leader) => return Err(ProposalResult::Uncertain),
    };
    match asked {
        Ok(answers) if answers.len() == count => Ok(answers),
        // The transport reports every stream failure after sending as a timeout, so the leader may have appended these.
        Ok(_) | Err(CallError::Timeout(_)) => Err(ProposalResult::Uncertain),
        Err(_) => Err(ProposalResult::NotAppended),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_more_entries_there_are_the_longer_the_next_one_waits() {
        let start = Instant::now();
        let at = |ms| start + Duration::from_millis(ms);
        let mut spacing = Spacing::default();
        assert_eq!(spacing.next(at(0)), None, "no previous entry");
        spacing.note(at(0), None, 1);
        assert_eq!(spacing.next(at(1)), Some(at(3)));
        assert_eq!(spacing.next(at(3)), None);
        for n in 1..=20 {
            spacing.note(at(20 * n), None, 3);
        }
        assert_eq!(spacing.next(at(401)), Some(at(430)));
        assert!(spacing.is_dense(at(401)) && !spacing.is_dense(at(600)));
        assert_eq!(spacing.next(at(660)), None, "idle again");
    }

    #[test]
    fn one_command_after_the_other_waits_for_nobody() {
        let start = Instant::now();
        let at = |ms| start + Duration::from_millis(ms);
        let mut spacing = Spacing::default();
        for n in 0..u64::from(limits::SPACING_VAIN) {
            spacing.note(at(n), Some(at(n)), 1);
        }
        let last = u64::from(limits::SPACING_VAIN);
        assert_eq!(spacing.next(at(last)), None);
        spacing.note(at(last), None, 2);
        assert!(spacing.next(at(last)).is_some(), "batching resumes pacing");
    }
}
