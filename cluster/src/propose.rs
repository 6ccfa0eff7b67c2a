//! Brings a command from any node to its committed reply.
//!
//! A pump gathers waiting proposals: into log entries on the leader, into one request to the
//! leader on other nodes. An entry costs every node much the same whatever it holds. So the next
//! one usually starts when the one before is done, and holds everything proposed meanwhile. Entries
//! also keep a distance, which is longer the more of them there are (`Spacing`). In quiet times no
//! proposal waits, and one that is urgent never does.
//!
//! A proposal is retried with the same request id until its deadline. The answer is `NoQuorum`
//! only if no attempt can have been appended.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use openraft::errors::{ClientWriteError, RaftError};
use serde::{Deserialize, Serialize};
use strowger_core::ports::{Outcome, Proposal, RequestId};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::Instant;

use crate::core::Core;
use crate::error::CallError;
use crate::limits;
use crate::raft::{Data, OwnCommand, OwnReply, Payload, Replies};
use crate::transport::wire::Kind;

/// Result of one attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// Applied at this index with this reply.
    Applied(u64, Vec<u8>),
    /// Certainly not appended.
    NotAppended,
    /// Possibly appended.
    Uncertain,
}

/// How soon a proposal has to go on its way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Haste {
    /// As soon as possible.
    Now,
    /// Together with another one, if one comes soon.
    InCompany,
}

/// Where a proposal comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// This node.
    Here(Haste),
    /// This node as the leader, and calls are silent until it is committed. It is tried once and never
    /// forwarded: under another leader the reason for it may be gone.
    Urgent,
    /// Another node, which takes this one for the leader. It is not forwarded again.
    Forwarded(Haste),
}

impl Origin {
    fn haste(self) -> Haste {
        match self {
            Self::Here(haste) | Self::Forwarded(haste) => haste,
            Self::Urgent => Haste::Now,
        }
    }

    /// True if only this node may commit it, and only while it leads.
    fn stays_here(self) -> bool {
        matches!(self, Self::Forwarded(_) | Self::Urgent)
    }
}

/// A proposal waiting for its turn.
pub struct Waiting {
    proposal: Proposal,
    origin: Origin,
    state: Arc<AtomicU8>,
    tell: oneshot::Sender<Answer>,
}

const QUEUED: u8 = 0;
const SENT: u8 = 1;
const GIVEN_UP: u8 = 2;

/// Longest time for one attempt on the leader; after it the result counts as uncertain.
const ATTEMPT_MAX: Duration = Duration::from_secs(2);

/// Pause between two attempts.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

impl Core {
    /// Proposes a command until it is applied or `deadline` has passed. Also returns the index of
    /// its entry, or 0 if it was not committed.
    pub async fn propose(
        &self,
        command: Vec<u8>,
        origin: Origin,
        deadline: Duration,
    ) -> (Outcome, u64) {
        let until = Instant::now() + deadline;
        let sequence = self.sequence.fetch_add(1, Ordering::Relaxed) + 1;
        let request = RequestId {
            node: self.node,
            incarnation: self.incarnation,
            sequence,
        };
        if command.len() > limits::COMMAND_BYTES_MAX {
            tracing::error!(bytes = command.len(), "a command exceeds the limit");
            return (Outcome::NoQuorum, 0);
        }
        self.propose_as(Proposal { request, command }, origin, until)
            .await
    }

    /// Proposes `command` under the id of an earlier proposal.
    pub async fn propose_again(
        &self,
        request: RequestId,
        command: Vec<u8>,
        deadline: Duration,
    ) -> Outcome {
        let until = Instant::now() + deadline;
        let proposal = Proposal { request, command };
        let origin = Origin::Here(Haste::Now);
        match self.propose_as(proposal, origin, until).await.0 {
            // These attempts appended nothing, but an earlier one may have.
            Outcome::NoQuorum => Outcome::Unknown(request),
            outcome => outcome,
        }
    }

    async fn propose_as(
        &self,
        proposal: Proposal,
        origin: Origin,
        until: Instant,
    ) -> (Outcome, u64) {
        let request = proposal.request;
        let begun = Instant::now();
        let mut perhaps = false;
        loop {
            match self.attempt(proposal.clone(), origin, until).await {
                Answer::Applied(index, reply) => {
                    self.commits.add(begun.elapsed());
                    return (Outcome::Committed(reply), index);
                }
                Answer::NotAppended => {}
                Answer::Uncertain => perhaps = true,
            }
            let is_late = Instant::now() + RETRY_PAUSE >= until;
            if is_late || origin == Origin::Urgent || self.stop.is_cancelled() {
                let outcome = if perhaps {
                    Outcome::Unknown(request)
                } else {
                    Outcome::NoQuorum
                };
                return (outcome, 0);
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// Sends a proposal through the pump once.
    async fn attempt(&self, proposal: Proposal, origin: Origin, until: Instant) -> Answer {
        let (tell, answer) = oneshot::channel();
        let state = Arc::new(AtomicU8::new(QUEUED));
        let waiting = Waiting {
            proposal,
            origin,
            state: state.clone(),
            tell,
        };
        if self.pump.try_send(waiting).is_err() {
            return Answer::NotAppended;
        }
        match tokio::time::timeout_at(until, answer).await {
            Ok(Ok(answer)) => answer,
            // The pump ended or the deadline passed. The result depends on whether it was sent.
            _ => {
                match state.compare_exchange(QUEUED, GIVEN_UP, Ordering::AcqRel, Ordering::Acquire)
                {
                    Ok(_) => Answer::NotAppended,
                    Err(_) => Answer::Uncertain,
                }
            }
        }
    }

    /// Handles proposals that another node forwarded to this leader.
    pub async fn propose_forwarded(
        &self,
        (haste, proposals): (Haste, Vec<Proposal>),
    ) -> Vec<Answer> {
        let until = Instant::now() + ATTEMPT_MAX;
        let attempts = proposals
            .into_iter()
            .map(|proposal| self.attempt(proposal, Origin::Forwarded(haste), until));
        futures_util::future::join_all(attempts).await
    }

    /// Commits a command of the cluster itself, here or on the leader.
    pub async fn own(
        self: &Arc<Self>,
        command: OwnCommand,
        deadline: Duration,
    ) -> Option<OwnReply> {
        let until = Instant::now() + deadline;
        while Instant::now() < until {
            let reply = match self.leader() {
                Some(leader) if leader == self.node => self.own_here(command.clone()).await,
                Some(leader) => {
                    let asked = self.transport.ask::<_, Option<OwnReply>>(
                        leader,
                        Kind::Own,
                        &command,
                        ATTEMPT_MAX,
                    );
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

    /// Commits a command of the cluster itself; called on the leader.
    pub async fn own_here(&self, command: OwnCommand) -> Option<OwnReply> {
        let payload = Payload::Own {
            stamp_ms: self.clock.now_ms(),
            command,
        };
        let write = self.raft.client_write(Data(Arc::new(payload)));
        match tokio::time::timeout(ATTEMPT_MAX, write).await {
            Ok(Ok(written)) => written.data.own,
            _ => None,
        }
    }
}

/// Gathers waiting proposals and sends them, until the node closes.
pub async fn pump(core: Arc<Core>, mut queue: mpsc::Receiver<Waiting>) {
    let slots = Arc::new(Semaphore::new(limits::ENTRIES_IN_FLIGHT_MAX));
    let mut began = Instant::now();
    let mut spacing = Spacing::default();
    loop {
        let first = tokio::select! {
            () = core.stop.cancelled() => return,
            first = queue.recv() => first,
        };
        let Some(first) = first else { return };
        let mut batch = vec![first];
        if began.elapsed() < limits::LULL {
            let until = Instant::now() + company_wait(&core);
            find_company(&mut batch, &mut queue, until).await;
        }
        let patience = if is_urgent(&batch) {
            Duration::ZERO
        } else {
            limits::HEADWAY
        };
        let Some(slot) = turn(&slots, began + patience).await else {
            return;
        };
        let leads = core.leader() == Some(core.node);
        let waits = spacing.next(Instant::now()).filter(|_| leads);
        if let Some(until) = waits {
            fill(&mut batch, &mut queue, until).await;
        }
        gather(&mut batch, &mut queue, core.config.linger).await;
        began = Instant::now();
        spacing.note(began, waits, batch.len());
        tokio::spawn(dispatch(core.clone(), batch, slot));
    }
}

/// True if calls are silent until one of these proposals is committed.
fn is_urgent(batch: &[Waiting]) -> bool {
    batch.iter().any(|one| one.origin == Origin::Urgent)
}

/// When the last entries began. The more there were lately, the longer the next one waits for
/// company, so that each holds more. In quiet times none waits.
#[derive(Default)]
struct Spacing {
    began: VecDeque<Instant>,
    /// How many entries in a row have waited and got no company.
    vain: u32,
}

impl Spacing {
    /// Until when the next entry waits for company; `None` if it may begin at once.
    fn next(&self, now: Instant) -> Option<Instant> {
        if self.vain >= limits::SPACING_VAIN {
            return None;
        }
        let last = *self.began.back()?;
        let is_recent = |began: &&Instant| now.duration_since(**began) < limits::SPACING_SPAN;
        let recent: u32 = self.began.iter().filter(is_recent).map(|_| 1_u32).sum();
        let until = last + limits::ENTRY_GAP * recent / limits::SPACING_ENTRIES;
        (until > now).then_some(until)
    }

    /// An entry has begun with so many proposals. Before, it waited until `waited` at most.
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

/// How long proposals that are not in haste wait for others: on the leader to share an entry, elsewhere to share the
/// way there.
fn company_wait(core: &Core) -> Duration {
    if core.leader() == Some(core.node) {
        limits::ENTRY_COMPANY_WAIT
    } else {
        limits::COMPANY_WAIT
    }
}

/// Adds proposals until one is in haste, until there are enough of them, or until the time is over.
async fn find_company(
    batch: &mut Vec<Waiting>,
    queue: &mut mpsc::Receiver<Waiting>,
    until: Instant,
) {
    let waits = |one: &Waiting| one.origin.haste() == Haste::InCompany;
    while batch.len() < limits::SPACING_ENOUGH && batch.iter().all(waits) {
        match tokio::time::timeout_at(until, queue.recv()).await {
            Ok(Some(next)) => batch.push(next),
            _ => return,
        }
    }
}

/// Bytes of the commands in `batch`.
fn bytes_of(batch: &[Waiting]) -> usize {
    let bytes = batch.iter().map(|one| one.proposal.command.len());
    bytes.sum()
}

/// Adds proposals until the entry may begin, until it holds enough of them, or until one is urgent.
async fn fill(batch: &mut Vec<Waiting>, queue: &mut mpsc::Receiver<Waiting>, until: Instant) {
    while batch.len() < limits::SPACING_ENOUGH
        && bytes_of(batch) < limits::ENTRY_BYTES_MAX
        && !is_urgent(batch)
    {
        match tokio::time::timeout_at(until, queue.recv()).await {
            Ok(Some(next)) => batch.push(next),
            _ => return,
        }
    }
}

/// Waits until the entries before this one are done, but not after `until` if there is room for
/// another one beside them.
async fn turn(slots: &Arc<Semaphore>, until: Instant) -> Option<OwnedSemaphorePermit> {
    let all = u32::try_from(limits::ENTRIES_IN_FLIGHT_MAX).expect("a few");
    let done = slots.clone().acquire_many_owned(all);
    match tokio::time::timeout_at(until, done).await {
        Ok(Ok(mut all)) => all.split(1),
        Ok(Err(_)) => None,
        Err(_) => slots.clone().acquire_owned().await.ok(),
    }
}

/// Adds the proposals that wait already, and those that come within `linger`.
async fn gather(batch: &mut Vec<Waiting>, queue: &mut mpsc::Receiver<Waiting>, linger: Duration) {
    let mut bytes = bytes_of(batch);
    let until = Instant::now() + linger;
    while batch.len() < limits::PROPOSALS_PER_ENTRY_MAX && bytes < limits::ENTRY_BYTES_MAX {
        let next = match queue.try_recv() {
            Ok(next) => next,
            Err(_) if linger.is_zero() => break,
            Err(_) => match tokio::time::timeout_at(until, queue.recv()).await {
                Ok(Some(next)) => next,
                _ => break,
            },
        };
        bytes += next.proposal.command.len();
        batch.push(next);
    }
}

async fn dispatch(core: Arc<Core>, batch: Vec<Waiting>, slot: OwnedSemaphorePermit) {
    let leader = core.leader();
    let here = leader == Some(core.node);
    let mut sent = Vec::with_capacity(batch.len());
    let mut haste = Haste::InCompany;
    for waiting in batch {
        let claimed =
            waiting
                .state
                .compare_exchange(QUEUED, SENT, Ordering::AcqRel, Ordering::Acquire);
        if claimed.is_err() {
            continue;
        }
        if waiting.origin.stays_here() && !here {
            drop(waiting.tell.send(Answer::NotAppended));
        } else {
            if waiting.origin.haste() == Haste::Now {
                haste = Haste::Now;
            }
            sent.push(waiting);
        }
    }
    let (proposals, tells): (Vec<Proposal>, Vec<_>) = sent
        .into_iter()
        .map(|waiting| (waiting.proposal, waiting.tell))
        .unzip();
    if proposals.is_empty() {
        return;
    }
    let count = proposals.len();
    let answers = match leader {
        Some(_) if here => append(&core, proposals).await,
        Some(leader) => forward(&core, leader, (haste, proposals)).await,
        None => Err(Answer::NotAppended),
    };
    drop(slot);
    let answers = answers.unwrap_or_else(|all| vec![all; count]);
    for (tell, answer) in tells.into_iter().zip(answers) {
        // The proposer may have given up.
        drop(tell.send(answer));
    }
}

/// Appends one entry on the leader and waits until it is applied.
async fn append(core: &Core, proposals: Vec<Proposal>) -> Result<Vec<Answer>, Answer> {
    if !core.may_lead() {
        return Err(Answer::NotAppended);
    }
    let count = proposals.len();
    let payload = Payload::Batch {
        stamp_ms: core.clock.now_ms(),
        proposals,
    };
    let write = core.raft.client_write(Data(Arc::new(payload)));
    match tokio::time::timeout(ATTEMPT_MAX, write).await {
        Ok(Ok(written)) => {
            let index = written.log_id.index;
            let Replies { replies, .. } = written.data;
            if replies.len() != count {
                tracing::error!(index, count, "the machine answered not every proposal");
                return Err(Answer::Uncertain);
            }
            Ok(replies
                .into_iter()
                .map(|reply| Answer::Applied(index, reply))
                .collect())
        }
        // The library guarantees that nothing was appended after this error.
        Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_)))) => {
            Err(Answer::NotAppended)
        }
        Ok(Err(_)) | Err(_) => Err(Answer::Uncertain),
    }
}

async fn forward(
    core: &Arc<Core>,
    leader: u64,
    proposals: (Haste, Vec<Proposal>),
) -> Result<Vec<Answer>, Answer> {
    let count = proposals.1.len();
    let asked =
        core.transport
            .ask::<_, Vec<Answer>>(leader, Kind::Propose, &proposals, ATTEMPT_MAX);
    // A dead leader never answers. Its successor is asked as soon as there is one.
    let asked = tokio::select! {
        biased;
        asked = asked => asked,
        () = core.led_by_another(leader) => return Err(Answer::Uncertain),
    };
    match asked {
        Ok(answers) if answers.len() == count => Ok(answers),
        Ok(_) | Err(CallError::Timeout(_)) => Err(Answer::Uncertain),
        Err(_) => Err(Answer::NotAppended),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waiting(sequence: u64, bytes: usize) -> Waiting {
        let request = RequestId {
            node: 1,
            incarnation: 1,
            sequence,
        };
        let command = vec![0; bytes];
        Waiting {
            proposal: Proposal { request, command },
            origin: Origin::Here(Haste::Now),
            state: Arc::default(),
            tell: oneshot::channel().0,
        }
    }

    /// The proposals, by number, of an entry that may begin after `patience`, while 40 of this size
    /// wait.
    async fn filled(bytes: usize, patience: Duration) -> Vec<u64> {
        let (sender, mut queue) = mpsc::channel(40);
        for sequence in 1..=40 {
            assert!(sender.try_send(waiting(sequence, bytes)).is_ok());
        }
        let mut batch = vec![waiting(0, bytes)];
        fill(&mut batch, &mut queue, Instant::now() + patience).await;
        let numbers = batch.iter().map(|one| one.proposal.request.sequence);
        numbers.collect()
    }

    #[tokio::test]
    async fn entry_with_company_enough_begins_at_once() {
        let minute = Duration::from_secs(60);
        let small = tokio::time::timeout(minute / 10, filled(100, minute)).await;
        let small = small.expect("it waits for no more");
        assert_eq!(small.len(), limits::SPACING_ENOUGH);
        assert!(small.is_sorted(), "{small:?}");
        let large = filled(limits::ENTRY_BYTES_MAX, minute).await;
        assert_eq!(large, [0], "one large command fills an entry");
    }

    #[tokio::test]
    async fn many_patient_proposals_wait_for_no_more() {
        let patient = |sequence| Waiting {
            origin: Origin::Here(Haste::InCompany),
            ..waiting(sequence, 100)
        };
        let (sender, mut queue) = mpsc::channel(40);
        for sequence in 1..=40 {
            assert!(sender.try_send(patient(sequence)).is_ok());
        }
        let (mut batch, minute) = (vec![patient(0)], Duration::from_secs(60));
        let finding = find_company(&mut batch, &mut queue, Instant::now() + minute);
        assert!(tokio::time::timeout(minute / 10, finding).await.is_ok());
        assert_eq!(batch.len(), limits::SPACING_ENOUGH);
    }

    #[tokio::test]
    async fn an_urgent_proposal_takes_those_before_it_along() {
        let (sender, mut queue) = mpsc::channel(4);
        let urgent = Waiting {
            origin: Origin::Urgent,
            ..waiting(2, 100)
        };
        for one in [waiting(1, 100), urgent, waiting(3, 100)] {
            assert!(sender.try_send(one).is_ok());
        }
        let mut batch = vec![waiting(0, 100)];
        let minute = Duration::from_secs(60);
        let filling = fill(&mut batch, &mut queue, Instant::now() + minute);
        let filled = tokio::time::timeout(minute / 10, filling).await;
        assert!(filled.is_ok(), "it waits for no more");
        assert_eq!(batch.len(), 3);
    }

    #[test]
    fn the_more_entries_there_are_the_longer_the_next_one_waits() {
        let start = Instant::now();
        let at = |ms| start + Duration::from_millis(ms);
        let mut spacing = Spacing::default();
        assert_eq!(spacing.next(at(0)), None, "nothing was before it");
        spacing.note(at(0), None, 1);
        assert_eq!(spacing.next(at(1)), Some(at(3)));
        assert_eq!(spacing.next(at(3)), None);
        for n in 1..=20 {
            spacing.note(at(20 * n), None, 3);
        }
        assert_eq!(spacing.next(at(401)), Some(at(430)));
        assert_eq!(spacing.next(at(660)), None, "it has become quiet");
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
        assert!(spacing.next(at(last)).is_some(), "two have met again");
    }
}
