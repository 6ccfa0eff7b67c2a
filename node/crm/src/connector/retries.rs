//! Parties outside of whom a call was not taken, and when their calls are tried again.
//!
//! Nobody knows whether a system is down, or cannot take the calls of some parties only. So each turn tries a few
//! parties that have not failed before, and until something is taken only one that has. Calls that are never taken
//! hold back those of their own parties, and a system that is down gets few calls.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use strowger_core::time::TimeMs;
use tokio::time::Instant;

use crate::limits;

/// How long the calls of a party wait after one that was not taken.
struct Rest {
    until: Instant,
    pause: Duration,
}

/// The parties that have failed since a call of theirs was taken, by the hashes that the state gives them.
#[derive(Default)]
pub(super) struct PartyBackoff(BTreeMap<u64, Rest>);

/// The outcome of a turn so far.
#[derive(Default)]
pub(super) struct WriteBackPass {
    /// Parties of which a call is left: later ones must not come before it.
    behind: BTreeSet<u64>,
    /// Calls in a row that were not taken, of parties that had not failed before.
    failures: u32,
    /// A party was tried that had failed before.
    has_tried_again: bool,
    has_written: bool,
    /// Since when the first call waits that was not taken, and why.
    pub(super) oldest: Option<(TimeMs, String)>,
}

impl WriteBackPass {
    /// True if no call is left so far.
    pub(super) fn is_drained(&self) -> bool {
        self.behind.is_empty()
    }

    /// True if no further call is tried in this turn.
    pub(super) fn is_over(&self) -> bool {
        self.failures >= limits::OWED_FAILURES || self.behind.len() >= limits::OWED_PARTIES
    }

    /// True if nothing was taken, and the system may be down.
    pub(super) fn has_failed(&self) -> bool {
        self.failures > 0 && !self.has_written
    }
}

impl PartyBackoff {
    /// True if a call of this party is to be tried now. If not, it is left.
    pub(super) fn should_try(&self, party: u64, turn: &mut WriteBackPass) -> bool {
        let rest = self.0.get(&party);
        let is_enough = turn.has_tried_again && !turn.has_written;
        let rests = rest.is_some_and(|rest| is_enough || rest.until > Instant::now());
        if rests || turn.behind.contains(&party) {
            turn.behind.insert(party);
            return false;
        }
        turn.has_tried_again |= rest.is_some();
        true
    }

    /// A call of this party was taken.
    pub(super) fn on_success(&mut self, party: u64, turn: &mut WriteBackPass) {
        self.0.remove(&party);
        (turn.failures, turn.has_written) = (0, true);
    }

    /// A call of this party was not taken, and is left.
    pub(super) fn on_failure(&mut self, party: u64, turn: &mut WriteBackPass) {
        let before = self.0.get(&party).map(|rest| rest.pause);
        if before.is_none() {
            turn.failures += 1;
        }
        let pause = before.map_or(limits::WEBHOOK_REST, |pause| pause.saturating_mul(2));
        let pause = pause.min(limits::WEBHOOK_REST_MAX);
        let until = Instant::now() + pause;
        self.0.insert(party, Rest { until, pause });
        turn.behind.insert(party);
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    /// A turn with one call of each party in `left`, which keeps those that are not taken. Returns how many were
    /// tried.
    fn turn(parties: &mut PartyBackoff, left: &mut Vec<u64>, takes: impl Fn(u64) -> bool) -> usize {
        let (mut turn, mut tried) = (WriteBackPass::default(), 0);
        left.retain(|party| {
            if turn.is_over() || !parties.should_try(*party, &mut turn) {
                return true;
            }
            tried += 1;
            if takes(*party) {
                parties.on_success(*party, &mut turn);
            } else {
                parties.on_failure(*party, &mut turn);
            }
            !takes(*party)
        });
        tried
    }

    #[tokio::test(start_paused = true)]
    async fn calls_that_are_never_taken_hold_back_no_others() {
        let (mut parties, mut left) = (PartyBackoff::default(), (1..=20).collect());
        for _ in 0..5 {
            turn(&mut parties, &mut left, |party| party > 10);
            sleep(limits::WEBHOOK_REST).await;
        }
        assert_eq!(left, Vec::from_iter(1..=10));
    }

    #[tokio::test(start_paused = true)]
    async fn a_system_that_is_down_gets_few_calls_and_all_later() {
        let (mut parties, mut left) = (PartyBackoff::default(), (1..=100).collect());
        for _ in 0..60 {
            let tried = turn(&mut parties, &mut left, |_| false);
            assert!(tried <= 4, "{tried} in one turn");
            sleep(limits::WEBHOOK_REST).await;
        }
        sleep(limits::WEBHOOK_REST_MAX).await;
        turn(&mut parties, &mut left, |_| true);
        assert_eq!(left, Vec::<u64>::new());
    }
}
