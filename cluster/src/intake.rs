//! A node's queue of proposals waiting to be batched.
//!
//! Proposers run on other threads than the batcher, and waking a thread costs more than a proposal does. So the batcher
//! registers a wake condition, and only the proposal that satisfies it wakes the batcher.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::limits;
use crate::propose::{PendingProposal, ProposalOrigin, ProposalPriority};

/// A FIFO queue with many producers and one consumer, the batcher.
#[derive(Default)]
pub struct ProposalQueue {
    queue: Mutex<Queue>,
    ready: Notify,
}

#[derive(Default)]
struct Queue {
    waiting: VecDeque<PendingProposal>,
    load: ProposalLoad,
    /// The batcher sleeps until this is true.
    awaited: Option<fn(&ProposalLoad) -> bool>,
    is_closed: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ProposalLoad {
    proposals: usize,
    /// Total size of the commands.
    bytes: usize,
    hasty: usize,
    urgent: usize,
}

impl ProposalLoad {
    fn add(&mut self, one: &PendingProposal) {
        self.proposals += 1;
        self.bytes += one.bytes();
        self.hasty += usize::from(one.origin.priority() == ProposalPriority::Now);
        self.urgent += usize::from(one.origin == ProposalOrigin::Urgent);
    }

    fn remove(&mut self, one: &PendingProposal) {
        self.proposals -= 1;
        self.bytes -= one.bytes();
        self.hasty -= usize::from(one.origin.priority() == ProposalPriority::Now);
        self.urgent -= usize::from(one.origin == ProposalOrigin::Urgent);
    }

    /// Whether calls have no audio until one of these proposals is committed.
    pub fn is_urgent(&self) -> bool {
        self.urgent > 0
    }

    fn is_full(&self) -> bool {
        self.proposals >= limits::PROPOSALS_PER_ENTRY_MAX || self.bytes >= limits::ENTRY_BYTES_MAX
    }

    fn must_go(&self) -> bool {
        self.is_urgent() || self.is_full()
    }

    fn is_enough(&self) -> bool {
        self.must_go() || self.proposals >= limits::SPACING_ENOUGH
    }
}

impl ProposalQueue {
    /// Adds a proposal. False if the queue is full or closed.
    pub fn push(&self, one: PendingProposal) -> bool {
        let mut queue = self.queue.lock();
        if queue.is_closed || queue.waiting.len() >= limits::PROPOSALS_WAITING_MAX {
            return false;
        }
        queue.load.add(&one);
        queue.waiting.push_back(one);
        let load = queue.load;
        if queue.awaited.take_if(|awaited| awaited(&load)).is_some() {
            drop(queue);
            self.ready.notify_one();
        }
        true
    }

    pub fn load(&self) -> ProposalLoad {
        self.queue.lock().load
    }

    pub async fn wait_nonempty(&self) {
        self.wait(|load| load.proposals > 0).await;
    }

    /// Waits for a non-deferred proposal, a large enough batch, or the deadline.
    pub async fn wait_while_deferred(&self, until: Instant) {
        let found = self.wait(|load| load.hasty > 0 || load.is_enough());
        let _ = tokio::time::timeout_at(until, found).await;
    }

    /// Waits for a large enough batch, an urgent proposal, or the deadline.
    pub async fn wait_for_batch(&self, until: Instant) {
        let _ = tokio::time::timeout_at(until, self.wait(ProposalLoad::is_enough)).await;
    }

    /// Waits for `delay`, unless a proposal is urgent or the batch is full.
    pub async fn linger(&self, time: Duration) {
        if !time.is_zero() {
            let _ = tokio::time::timeout(time, self.wait(ProposalLoad::must_go)).await;
        }
    }

    /// If the queue is long and still growing, waits for the burst to end, for at most [`limits::BURST_MAX`]. The
    /// proposers are busy meanwhile and could not handle a reply anyway.
    pub async fn wait_burst_end(&self) {
        let until = Instant::now() + limits::BURST_MAX;
        let mut before = ProposalLoad::default();
        loop {
            let load = self.load();
            // Only the batcher removes proposals, so an unchanged load means that none arrived during the gap.
            if !load.is_enough() || load.must_go() || load == before || Instant::now() >= until {
                return;
            }
            before = load;
            self.linger(limits::BURST_PAUSE).await;
        }
    }

    /// Takes the oldest proposals, as many as one entry holds.
    pub fn take_batch(&self) -> Vec<PendingProposal> {
        let mut queue = self.queue.lock();
        let mut batch = Vec::with_capacity(queue.waiting.len().min(limits::PROPOSALS_PER_ENTRY_MAX));
        let mut taken = ProposalLoad::default();
        while !taken.is_full()
            && let Some(one) = queue.waiting.pop_front()
        {
            queue.load.remove(&one);
            taken.add(&one);
            batch.push(one);
        }
        batch
    }

    /// Drops the queued proposals and rejects all later ones.
    pub fn close(&self) {
        let closed = Queue { is_closed: true, ..Queue::default() };
        let before = std::mem::replace(&mut *self.queue.lock(), closed);
        drop(before);
    }

    async fn wait(&self, is_ready: fn(&ProposalLoad) -> bool) {
        loop {
            {
                let mut queue = self.queue.lock();
                if is_ready(&queue.load) {
                    queue.awaited = None;
                    return;
                }
                queue.awaited = Some(is_ready);
            }
            // `notify_one` stores a permit, so a push since the unlock is not missed. A stale permit only causes
            // another check.
            self.ready.notified().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use strowger_port::{Proposal, RequestId};

    use super::*;

    const HASTY: ProposalOrigin = ProposalOrigin::Here(ProposalPriority::Now);
    const PATIENT: ProposalOrigin = ProposalOrigin::Here(ProposalPriority::InCompany);
    const MINUTE: Duration = Duration::from_secs(60);

    fn waiting(origin: ProposalOrigin, bytes: usize) -> PendingProposal {
        let request = RequestId { node: 1, incarnation: 1, sequence: 1 };
        let command = vec![0; bytes];
        PendingProposal::new(Proposal { request, command }, origin).0
    }

    /// A queue with `count` proposals. The `later` ones are pushed in order, each after its delay in ms.
    fn intake(count: usize, origin: ProposalOrigin, later: Vec<(u64, ProposalOrigin)>) -> Arc<ProposalQueue> {
        let intake = Arc::new(ProposalQueue::default());
        (0..count).for_each(|n| assert!(intake.push(waiting(origin, n))));
        let adding = intake.clone();
        tokio::spawn(async move {
            for (ms, origin) in later {
                tokio::time::sleep(Duration::from_millis(ms)).await;
                assert!(adding.push(waiting(origin, 1)));
            }
        });
        intake
    }

    async fn ms_of(wait: impl Future<Output = ()>) -> u128 {
        let began = Instant::now();
        wait.await;
        began.elapsed().as_millis()
    }

    #[tokio::test(start_paused = true)]
    async fn entry_begins_with_company_enough_or_an_urgent_proposal() {
        let almost = limits::SPACING_ENOUGH - 1;
        for (count, later, ms) in [
            (almost + 1, vec![], 0),
            (almost, vec![(5, PATIENT)], 5),
            (1, vec![(5, HASTY), (5, ProposalOrigin::Urgent)], 10),
            (1, vec![(5, HASTY)], MINUTE.as_millis()),
        ] {
            let intake = intake(count, HASTY, later);
            assert_eq!(ms_of(intake.wait_for_batch(Instant::now() + MINUTE)).await, ms);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn patient_proposals_wait_for_a_hasty_one_or_for_many() {
        for (count, later, ms) in [(limits::SPACING_ENOUGH, vec![], 0), (1, vec![(5, PATIENT), (5, HASTY)], 10)] {
            let intake = intake(count, PATIENT, later);
            let finding = intake.wait_while_deferred(Instant::now() + MINUTE);
            assert_eq!(ms_of(finding).await, ms);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn burst_is_awaited_only_if_many_wait_and_not_for_long() {
        let (many, pause) = (limits::SPACING_ENOUGH, limits::BURST_PAUSE.as_millis());
        for (count, origin, ms) in [(1, HASTY, 0), (many, HASTY, pause), (many, ProposalOrigin::Urgent, 0)] {
            let intake = intake(count, origin, vec![]);
            assert_eq!(ms_of(intake.wait_burst_end()).await, ms);
        }
        let endless = intake(many, HASTY, vec![]);
        let mut burst = std::pin::pin!(endless.wait_burst_end());
        let began = Instant::now();
        while futures_util::poll!(&mut burst).is_pending() {
            assert!(endless.push(waiting(HASTY, 1)));
            tokio::time::advance(limits::BURST_PAUSE).await;
        }
        assert_eq!(began.elapsed(), limits::BURST_MAX);
    }

    #[tokio::test]
    async fn entries_take_the_oldest_proposals_up_to_their_limits() {
        let intake = intake(limits::PROPOSALS_PER_ENTRY_MAX + 1, HASTY, vec![]);
        for bytes in [limits::ENTRY_BYTES_MAX, 7] {
            assert!(intake.push(waiting(PATIENT, bytes)));
        }
        let taken = || -> Vec<usize> { intake.take_batch().iter().map(PendingProposal::bytes).collect() };
        assert_eq!(taken(), Vec::from_iter(0..limits::PROPOSALS_PER_ENTRY_MAX));
        assert_eq!(taken(), [limits::PROPOSALS_PER_ENTRY_MAX, limits::ENTRY_BYTES_MAX]);
        assert_eq!(taken(), [7]);
        assert_eq!(intake.load(), ProposalLoad::default());
    }

    #[tokio::test]
    async fn full_or_closed_intake_refuses() {
        let intake = ProposalQueue::default();
        let pushed = std::iter::repeat_with(|| intake.push(waiting(HASTY, 1)));
        let taken = pushed.take_while(|is_taken| *is_taken).count();
        assert_eq!(taken, limits::PROPOSALS_WAITING_MAX);
        intake.close();
        assert!(intake.take_batch().is_empty() && !intake.push(waiting(HASTY, 1)));
    }
}
