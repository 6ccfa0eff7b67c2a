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
    wake_condition: Option<fn(&ProposalLoad) -> bool>,
    is_closed: bool,
    last_push: Option<Instant>,
    /// A moving average of the time between proposals.
    mean_interval: Duration,
}

/// A longer interval counts as this one, so that the average recovers within a few proposals after a pause.
const INTERVAL_MAX: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ProposalLoad {
    proposals: usize,
    /// Total size of the commands.
    bytes: usize,
    immediate: usize,
    urgent: usize,
}

impl ProposalLoad {
    fn add(&mut self, proposal: &PendingProposal) {
        self.proposals += 1;
        self.bytes += proposal.bytes();
        self.immediate += usize::from(proposal.origin.priority() == ProposalPriority::Now);
        self.urgent += usize::from(proposal.origin == ProposalOrigin::Urgent);
    }

    fn remove(&mut self, proposal: &PendingProposal) {
        self.proposals -= 1;
        self.bytes -= proposal.bytes();
        self.immediate -= usize::from(proposal.origin.priority() == ProposalPriority::Now);
        self.urgent -= usize::from(proposal.origin == ProposalOrigin::Urgent);
    }

    /// Whether any proposal is urgent, meaning that calls have no audio until it is committed.
    pub fn is_urgent(&self) -> bool {
        self.urgent > 0
    }

    fn is_full(&self) -> bool {
        self.proposals >= limits::PROPOSALS_PER_ENTRY_MAX || self.bytes >= limits::ENTRY_BYTES_MAX
    }

    fn must_flush(&self) -> bool {
        self.is_urgent() || self.is_full()
    }

    fn is_batch_ready(&self) -> bool {
        self.must_flush() || self.proposals >= limits::BATCH_TARGET
    }
}

impl ProposalQueue {
    /// Adds a proposal. False if the queue is full or closed.
    pub fn push(&self, proposal: PendingProposal) -> bool {
        let mut queue = self.queue.lock();
        if queue.is_closed || queue.waiting.len() >= limits::PROPOSALS_WAITING_MAX {
            return false;
        }
        let now = Instant::now();
        let interval = queue.last_push.replace(now).map_or(INTERVAL_MAX, |last| INTERVAL_MAX.min(now - last));
        queue.mean_interval = (7 * queue.mean_interval + interval) / 8;
        queue.load.add(&proposal);
        queue.waiting.push_back(proposal);
        let load = queue.load;
        if queue.wake_condition.take_if(|condition| condition(&load)).is_some() {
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

    /// Waits for a non-deferred proposal or a large enough batch, if the recent rate of proposals promises one within
    /// `delay_max`.
    pub async fn wait_while_deferred(&self, delay_max: Duration) {
        let interval = self.queue.lock().mean_interval;
        if interval < delay_max {
            let ready = self.wait(|load| load.immediate > 0 || load.is_batch_ready());
            let _ = tokio::time::timeout(delay_max.min(interval * limits::BATCH_DELAY_INTERVALS), ready).await;
        }
    }

    /// Gives the CPU to other threads for as long as they add proposals. Unlike a timer, this never leaves it idle.
    pub async fn yield_while_growing(&self) {
        let mut before = ProposalLoad::default();
        loop {
            let load = self.load();
            if load == before || load.is_batch_ready() {
                return;
            }
            before = load;
            std::thread::yield_now();
            // Forwarded proposals arrive on this thread.
            tokio::task::yield_now().await;
        }
    }

    /// Waits for `delay`, unless a proposal is urgent or the batch is full.
    pub async fn linger(&self, delay: Duration) {
        if !delay.is_zero() {
            let _ = tokio::time::timeout(delay, self.wait(ProposalLoad::must_flush)).await;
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
            if !load.is_batch_ready() || load.must_flush() || load == before || Instant::now() >= until {
                return;
            }
            before = load;
            self.linger(limits::BURST_GAP).await;
        }
    }

    /// Takes the oldest proposals, as many as one entry holds.
    pub fn take_batch(&self) -> Vec<PendingProposal> {
        let mut queue = self.queue.lock();
        let mut batch = Vec::with_capacity(queue.waiting.len().min(limits::PROPOSALS_PER_ENTRY_MAX));
        let mut taken = ProposalLoad::default();
        while !taken.is_full()
            && let Some(proposal) = queue.waiting.pop_front()
        {
            queue.load.remove(&proposal);
            taken.add(&proposal);
            batch.push(proposal);
        }
        batch
    }

    /// Drops the queued proposals and rejects all later ones.
    pub fn close(&self) {
        let closed_queue = Queue { is_closed: true, ..Queue::default() };
        let previous = std::mem::replace(&mut *self.queue.lock(), closed_queue);
        drop(previous);
    }

    async fn wait(&self, is_ready: fn(&ProposalLoad) -> bool) {
        loop {
            {
                let mut queue = self.queue.lock();
                if is_ready(&queue.load) {
                    queue.wake_condition = None;
                    return;
                }
                queue.wake_condition = Some(is_ready);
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

    const IMMEDIATE: ProposalOrigin = ProposalOrigin::Local(ProposalPriority::Now);
    const DEFERRED: ProposalOrigin = ProposalOrigin::Local(ProposalPriority::Deferred);

    fn pending(origin: ProposalOrigin, bytes: usize) -> PendingProposal {
        let request = RequestId { node: 1, incarnation: 1, sequence: 1 };
        let command = vec![0; bytes];
        PendingProposal::new(Proposal { request, command }, origin).0
    }

    /// A queue with `count` proposals. The `later` ones are pushed in order, each after its delay in ms.
    fn queue_with(count: usize, origin: ProposalOrigin, later: Vec<(u64, ProposalOrigin)>) -> Arc<ProposalQueue> {
        let queue = Arc::new(ProposalQueue::default());
        (0..count).for_each(|n| assert!(queue.push(pending(origin, n))));
        let producer = queue.clone();
        tokio::spawn(async move {
            for (ms, origin) in later {
                tokio::time::sleep(Duration::from_millis(ms)).await;
                assert!(producer.push(pending(origin, 1)));
            }
        });
        queue
    }

    async fn elapsed_ms(wait: impl Future<Output = ()>) -> u128 {
        let started = Instant::now();
        wait.await;
        started.elapsed().as_millis()
    }

    #[tokio::test(start_paused = true)]
    async fn deferred_proposals_wait_only_while_another_is_likely() {
        let almost = limits::BATCH_TARGET - 1;
        for (interval_ms, count, later, ms) in [
            (8, almost + 1, vec![], 0),
            (8, almost, vec![(5, DEFERRED)], 5),
            (8, 1, vec![(5, DEFERRED), (5, IMMEDIATE)], 10),
            (5, 1, vec![], 20),
            (20, 1, vec![], 30),
            (40, 1, vec![], 0),
        ] {
            let queue = queue_with(count, DEFERRED, later);
            queue.queue.lock().mean_interval = Duration::from_millis(interval_ms);
            assert_eq!(elapsed_ms(queue.wait_while_deferred(Duration::from_millis(30))).await, ms, "{interval_ms} ms");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn mean_interval_follows_the_rate() {
        let queue = ProposalQueue::default();
        for (interval_ms, mean_ms) in [(60_000, 99), (2, 2)] {
            for _ in 0..40 {
                tokio::time::advance(Duration::from_millis(interval_ms)).await;
                assert!(queue.push(pending(IMMEDIATE, 1)));
            }
            assert_eq!(queue.queue.lock().mean_interval.as_millis(), mean_ms);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn yielding_takes_no_time_and_ends_with_a_full_batch() {
        let queue = queue_with(1, IMMEDIATE, vec![(5, IMMEDIATE)]);
        assert_eq!(elapsed_ms(queue.yield_while_growing()).await, 0);
        let mut yielding = std::pin::pin!(queue.yield_while_growing());
        while futures_util::poll!(&mut yielding).is_pending() {
            assert!(queue.push(pending(IMMEDIATE, 1)));
        }
        assert_eq!(queue.load().proposals, limits::BATCH_TARGET);
    }

    #[tokio::test(start_paused = true)]
    async fn burst_wait_needs_a_long_queue_and_is_bounded() {
        let (target, gap_ms) = (limits::BATCH_TARGET, limits::BURST_GAP.as_millis());
        for (count, origin, ms) in [(1, IMMEDIATE, 0), (target, IMMEDIATE, gap_ms), (target, ProposalOrigin::Urgent, 0)]
        {
            let queue = queue_with(count, origin, vec![]);
            assert_eq!(elapsed_ms(queue.wait_burst_end()).await, ms);
        }
        let growing = queue_with(target, IMMEDIATE, vec![]);
        let mut burst = std::pin::pin!(growing.wait_burst_end());
        let started = Instant::now();
        while futures_util::poll!(&mut burst).is_pending() {
            assert!(growing.push(pending(IMMEDIATE, 1)));
            tokio::time::advance(limits::BURST_GAP).await;
        }
        assert_eq!(started.elapsed(), limits::BURST_MAX);
    }

    #[tokio::test]
    async fn batches_are_fifo_and_respect_entry_limits() {
        let queue = queue_with(limits::PROPOSALS_PER_ENTRY_MAX + 1, IMMEDIATE, vec![]);
        for bytes in [limits::ENTRY_BYTES_MAX, 7] {
            assert!(queue.push(pending(DEFERRED, bytes)));
        }
        let take_sizes = || -> Vec<usize> { queue.take_batch().iter().map(PendingProposal::bytes).collect() };
        assert_eq!(take_sizes(), Vec::from_iter(0..limits::PROPOSALS_PER_ENTRY_MAX));
        assert_eq!(take_sizes(), [limits::PROPOSALS_PER_ENTRY_MAX, limits::ENTRY_BYTES_MAX]);
        assert_eq!(take_sizes(), [7]);
        assert_eq!(queue.load(), ProposalLoad::default());
    }

    #[tokio::test]
    async fn full_or_closed_queue_rejects_proposals() {
        let queue = ProposalQueue::default();
        let pushed = std::iter::repeat_with(|| queue.push(pending(IMMEDIATE, 1)));
        let accepted = pushed.take_while(|is_accepted| *is_accepted).count();
        assert_eq!(accepted, limits::PROPOSALS_WAITING_MAX);
        queue.close();
        assert!(queue.take_batch().is_empty() && !queue.push(pending(IMMEDIATE, 1)));
    }
}
