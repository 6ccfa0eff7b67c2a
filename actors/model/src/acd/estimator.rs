//! How fast a queue moves: how much time its last calls have cost its agents, and how many of its
//! callers gave up. The estimated wait is worked out from it.
//!
//! Older calls count less and less: whenever enough are counted, all numbers are halved. All
//! numbers are integers, so that each node gets the same estimate.

use serde::{Deserialize, Serialize};

use crate::limits;
use crate::statistics::tally::Fact;

/// Counts of a queue's last calls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitEstimator {
    /// Calls that were answered and are over.
    handled: u64,
    /// Time of agents spent on calls: ringing, talk, hold and wrap-up, ms.
    spent_ms: u64,
    /// Offers that are over.
    rung: u64,
    /// Sum of their ringing, ms.
    rung_ms: u64,
    /// Callers who wait no more.
    departed: u64,
    /// Of these, callers whom nobody served.
    gave_up: u64,
    /// Sum of the waits of all of them, ms.
    waited_ms: u64,
}

/// The callers and agents that a caller's wait depends on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WaitInputs {
    /// Callers to be served up to and including this one, in thousandths. Callers of other queues
    /// that share agents with this one count in part.
    pub turns_milli: u64,
    /// Time that serving all of them costs agents, ms.
    pub work_ms: u64,
    /// Agents at work who may serve this caller.
    pub agents: u64,
    /// Of these, how many are free at this moment.
    pub ready: u64,
}

impl WaitEstimator {
    pub fn record(&mut self, fact: Fact) {
        match fact {
            Fact::Rang(ms) => {
                self.spent_ms = self.spent_ms.saturating_add(ms);
                self.rung_ms = self.rung_ms.saturating_add(ms);
                self.rung += 1;
                if self.rung >= 2 * limits::ESTIMATE_CALLS {
                    (self.rung, self.rung_ms) = (self.rung / 2, self.rung_ms / 2);
                }
            }
            Fact::Wrapped(ms) => self.spent_ms = self.spent_ms.saturating_add(ms),
            Fact::Talked { talk_ms, hold_ms } => {
                self.spent_ms = self.spent_ms.saturating_add(talk_ms.saturating_add(hold_ms));
                self.handled += 1;
                if self.handled >= 2 * limits::ESTIMATE_CALLS {
                    (self.handled, self.spent_ms) = (self.handled / 2, self.spent_ms / 2);
                }
            }
            Fact::Answered { wait_ms, .. } => self.depart(wait_ms, false),
            _ => {}
        }
    }

    pub fn record_abandon(&mut self, waited_ms: u64) {
        self.depart(waited_ms, true);
    }

    fn depart(&mut self, waited_ms: u64, gave_up: bool) {
        self.departed += 1;
        self.gave_up += u64::from(gave_up);
        self.waited_ms = self.waited_ms.saturating_add(waited_ms);
        if self.departed >= 4 * limits::ESTIMATE_CALLS {
            self.departed /= 2;
            (self.gave_up, self.waited_ms) = (self.gave_up / 2, self.waited_ms / 2);
        }
    }

    /// Time of an agent that a call costs, ms; `None` before the first one is over.
    pub fn cycle_ms(&self) -> Option<u64> {
        self.spent_ms.checked_div(self.handled)
    }

    /// The estimated wait, ms; `None` before the first call is over or without an agent.
    ///
    /// A turn passes when an agent becomes free, or when a caller further ahead gives up. At the
    /// caller's own turn an agent's phone has to ring. So the wait is the ringing of an offer plus,
    /// for each turn, 1 / (agents / cycle + callers ahead × how often one gives up). This is the
    /// mean for exponentially distributed times; with real ones it differs little over a few turns.
    pub fn expected_ms(&self, ahead: WaitInputs) -> Option<u64> {
        self.cycle_ms()?;
        let ringing_ms = self.rung_ms.checked_div(self.rung).unwrap_or(0);
        let agents = u128::from(ahead.agents);
        if agents == 0 {
            return None;
        }
        let all = u128::from(ahead.turns_milli);
        let turns = all.saturating_sub(u128::from(ahead.ready) * 1_000);
        if turns == 0 {
            return Some(ringing_ms);
        }
        let cycle_ms = u128::from(ahead.work_ms) * 1_000 / all.max(1);
        let (gave_up, waited_ms) = (u128::from(self.gave_up), u128::from(self.waited_ms.max(1)));
        // Many turns are summed up in blocks, so that a long queue takes no longer to compute.
        let blocks = turns.div_ceil(1_000).min(limits::ESTIMATE_BLOCKS);
        // The time of one turn in each block, in thousandths of a millisecond.
        let sum = (0..blocks).fold(0u128, |sum, block| {
            // Callers ahead in the middle of the block. At the last turn nobody is ahead any more.
            let waiting_milli = (turns * (2 * block + 1) / (2 * blocks)).saturating_sub(500);
            let leaving = waiting_milli.saturating_mul(gave_up).saturating_mul(cycle_ms) / 1_000;
            let rate = (agents * waited_ms).saturating_add(leaving);
            let turn = cycle_ms.saturating_mul(1_000).saturating_mul(waited_ms) / rate;
            sum.saturating_add(turn)
        });
        let turns_ms = turns.saturating_mul(sum) / (1_000_000 * blocks);
        u64::try_from(turns_ms).ok()?.checked_add(ringing_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(estimator: &mut WaitEstimator, talk_ms: u64) {
        estimator.record(Fact::Rang(5_000));
        estimator.record(Fact::Answered { wait_ms: 60_000, in_target: true });
        estimator.record(Fact::Talked { talk_ms, hold_ms: 0 });
        estimator.record(Fact::Wrapped(10_000));
    }

    /// `turns` callers of this queue alone, with `agents` at work and none free.
    fn ahead(estimator: &WaitEstimator, turns: u64, agents: u64) -> WaitInputs {
        WaitInputs { turns_milli: turns * 1_000, work_ms: turns * estimator.cycle_ms().unwrap_or(0), agents, ready: 0 }
    }

    #[test]
    fn no_estimate_before_a_call_is_over_or_without_agents() {
        let mut estimator = WaitEstimator::default();
        assert_eq!(estimator.expected_ms(ahead(&estimator, 1, 1)), None);
        call(&mut estimator, 85_000);
        assert_eq!(estimator.cycle_ms(), Some(100_000));
        assert_eq!(estimator.expected_ms(ahead(&estimator, 1, 0)), None);
    }

    #[test]
    fn agents_share_the_turns_and_the_last_offer_has_to_ring() {
        let mut estimator = WaitEstimator::default();
        call(&mut estimator, 85_000);
        for (turns, agents, expected) in
            [(1, 1, 105_000), (1, 10, 15_000), (6, 1, 605_000), (6, 10, 65_000), (10_000, 100, 10_005_000)]
        {
            let told = estimator.expected_ms(ahead(&estimator, turns, agents));
            assert_eq!(told, Some(expected), "{turns} turns, {agents} agents");
        }
    }

    #[test]
    fn a_free_agent_only_has_to_be_rung() {
        let mut estimator = WaitEstimator::default();
        call(&mut estimator, 85_000);
        let mut all = ahead(&estimator, 3, 10);
        all.ready = 2;
        assert_eq!(estimator.expected_ms(all), Some(15_000));
        all.ready = 3;
        assert_eq!(estimator.expected_ms(all), Some(5_000));
    }

    #[test]
    fn callers_who_give_up_shorten_the_estimate() {
        let mut estimator = WaitEstimator::default();
        for _ in 0..20 {
            call(&mut estimator, 85_000);
            estimator.record_abandon(60_000);
        }
        // One caller gives up for each 120 s of waiting, and two agents serve one caller each 50 s.
        // So the places 3, 2 and 1 take 1 / (2/100 + k/120), for k = 2, 1, 0.
        let exact = 1.0 / (0.02 + 2.0 / 120.0) + 1.0 / (0.02 + 1.0 / 120.0) + 50.0 + 5.0;
        let told = estimator.expected_ms(ahead(&estimator, 3, 2)).expect("known");
        assert!((told as f64 / 1_000.0 - exact).abs() < exact * 0.02, "{told} {exact}");
        let without = ahead(&estimator, 3, 2).work_ms / 2;
        assert!(told < without);
    }

    #[test]
    fn calls_long_past_do_not_count() {
        let mut estimator = WaitEstimator::default();
        (0..1_000).for_each(|_| call(&mut estimator, 85_000));
        (0..400).for_each(|_| call(&mut estimator, 285_000));
        let cycle_ms = estimator.cycle_ms().expect("known");
        assert!((290_000..=300_000).contains(&cycle_ms), "{cycle_ms}");
    }

    #[test]
    fn the_largest_numbers_cause_no_panic() {
        let mut estimator = WaitEstimator::default();
        for _ in 0..3 {
            estimator.record(Fact::Talked { talk_ms: u64::MAX, hold_ms: u64::MAX });
            estimator.record(Fact::Rang(u64::MAX));
            estimator.record_abandon(u64::MAX);
        }
        for turns_milli in [1, 1_000, u64::MAX] {
            let most = WaitInputs { turns_milli, work_ms: u64::MAX, agents: 1, ready: 0 };
            // Any result will do, as long as there is no panic: it would stop every node.
            let _ = estimator.expected_ms(most);
        }
    }
}
