//! One timer queue per endpoint: transactions and legs arm entries, and a single task fires them.
//!
//! Entries are never cancelled; when one fires, its transaction or leg decides whether it is still relevant. The limits
//! on the number of transactions and legs also bound the size of the queue.

use crate::token::LegToken;
use crate::transaction::TransactionKey;
use parking_lot::Mutex;
use std::cmp::Ordering;
use std::collections::BinaryHeap;
use std::time::{Duration, Instant};
use tokio::sync::Notify;

/// The base intervals of RFC 3261 §17.1.1.1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Intervals {
    /// Round-trip estimate.
    pub t1: Duration,
    /// Longest retransmission interval.
    pub t2: Duration,
    /// Maximum time a message remains in the network.
    pub t4: Duration,
}

impl Default for Intervals {
    fn default() -> Self {
        Self { t1: Duration::from_millis(500), t2: Duration::from_secs(4), t4: Duration::from_secs(5) }
    }
}

impl Intervals {
    /// 64·T1, the transaction timeout.
    #[must_use]
    pub fn transaction_timeout(&self) -> Duration {
        self.t1 * 64
    }

    /// The next retransmission interval.
    #[must_use]
    pub fn backoff(&self, interval: Duration) -> Duration {
        (interval * 2).min(self.t2)
    }

    /// Scales a duration specified by an RFC by the ratio of T1 to its default.
    #[must_use]
    pub fn scale(&self, duration: Duration) -> Duration {
        duration.mul_f64(self.t1.as_secs_f64() / 0.5)
    }
}

/// Purpose of a transaction's timer, named as in RFC 3261 §17 and RFC 6026.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TransactionTimer {
    /// Timer A, E or G.
    Retransmit,
    /// Timer B, F or H.
    Timeout,
    /// Timer D, I, J, K, L or M.
    Terminate,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LegTimer {
    RetransmitOk,
    AckTimeout,
    /// Repeat the last provisional response (RFC 3261 §13.3.1.1).
    Provisional,
    /// Retransmit our reliable provisional response (RFC 3262 §3).
    RetransmitReliable,
    PrackTimeout,
    /// No final response to a cancelled INVITE.
    CancelTimeout,
    /// Retry a refused re-INVITE.
    Glare,
    Refresh,
    /// The peer's session refresh is overdue.
    Expire,
    /// The owner has not ended a leg whose 2xx crossed our CANCEL.
    Crossed,
    /// Stop waiting for the response to our re-INVITE and send the pending BYE.
    PendingBye,
    /// Send the deferred 200 to the peer's BYE, although the end is not committed yet.
    DeferredByeOk,
    /// No response to our INVITE.
    NoResponse,
    /// No response to our BYE on its current flow.
    ByeUnanswered,
    /// The Expires interval of the peer's INVITE has passed (RFC 3261 §13.3.1).
    InviteExpired,
    /// Remove the ended leg.
    Linger,
}

impl LegTimer {
    pub(crate) const COUNT: usize = 16;
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum TimerEvent {
    Server(TransactionKey, TransactionTimer),
    /// With the generation of the transaction.
    Client(TransactionKey, TransactionTimer, u32),
    Leg(LegToken, LegTimer, u32),
}

struct Entry {
    at: Instant,
    event: TimerEvent,
}

impl PartialEq for Entry {
    fn eq(&self, other: &Self) -> bool {
        self.at == other.at
    }
}

impl Eq for Entry {}

impl PartialOrd for Entry {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Entry {
    // Reversed, because the heap returns its greatest entry and we need the earliest.
    fn cmp(&self, other: &Self) -> Ordering {
        other.at.cmp(&self.at)
    }
}

#[derive(Default)]
struct Queue {
    heap: BinaryHeap<Entry>,
    wakes_at: Option<Instant>,
    /// When the first timer was armed.
    origin: Option<Instant>,
}

/// Timers due within this window fire together, which bounds the wake-up rate of a busy endpoint.
const GRANULARITY: Duration = Duration::from_millis(10);

/// Timer slack: a timer may fire late by its duration divided by this, up to [`SLACK_MAX_MS`], so that long timers
/// coalesce.
const SLACK_DIVISOR: u32 = 12;
const SLACK_MAX_MS: u128 = 128;

/// Rounds `now + after` up to the next tick shared by timers of similar duration. Ticks are counted from `origin`.
fn coalesced_deadline(origin: Instant, now: Instant, after: Duration) -> Instant {
    let slack_ms = (after / SLACK_DIVISOR).as_millis().min(SLACK_MAX_MS);
    let Some(power) = slack_ms.checked_ilog2() else {
        return now + after;
    };
    let due_ns = (now + after).saturating_duration_since(origin).as_nanos();
    let rounded_ns = due_ns.next_multiple_of(1_000_000 << power);
    now + after + Duration::from_nanos(u64::try_from(rounded_ns - due_ns).unwrap_or(0))
}

#[derive(Default)]
pub(crate) struct Timers {
    queue: Mutex<Queue>,
    wakeup: Notify,
}

impl Timers {
    pub(crate) fn arm(&self, after: Duration, event: TimerEvent) {
        let now = Instant::now();
        let mut queue = self.queue.lock();
        let at = coalesced_deadline(*queue.origin.get_or_insert(now), now, after);
        queue.heap.push(Entry { at, event });
        // Wake the task only if it would otherwise fire this entry more than `GRANULARITY` late.
        if queue.wakes_at.is_none_or(|wakes_at| at + GRANULARITY < wakes_at) {
            queue.wakes_at = Some(at);
            drop(queue);
            self.wakeup.notify_one();
        }
    }

    /// Waits until entries expire, and drains them into `out`.
    pub(crate) async fn wait_expired(&self, out: &mut Vec<TimerEvent>) {
        loop {
            let wakes_at = {
                let mut queue = self.queue.lock();
                let now = Instant::now();
                while queue.heap.peek().is_some_and(|entry| entry.at <= now) {
                    if let Some(entry) = queue.heap.pop() {
                        out.push(entry.event);
                    }
                }
                queue.wakes_at = queue.heap.peek().map(|entry| entry.at.max(now + GRANULARITY));
                queue.wakes_at
            };
            if !out.is_empty() {
                return;
            }
            match wakes_at {
                Some(at) => tokio::select! {
                    () = tokio::time::sleep_until(at.into()) => {}
                    () = self.wakeup.notified() => {}
                },
                None => self.wakeup.notified().await,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_timers_coalesce_and_never_fire_early() {
        let (origin, ms) = (Instant::now(), Duration::from_millis);
        for (now, after, due) in [(3, 10, 13), (3, 500, 512), (12, 500, 512), (13, 500, 544), (3, 32_000, 32_128)] {
            let deadline = coalesced_deadline(origin, origin + ms(now), ms(after));
            assert_eq!(deadline, origin + ms(due), "{after} ms after {now}");
        }
    }
}
