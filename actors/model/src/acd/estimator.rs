//! Estimated wait time (EWT), from a queue's recent handle times and abandonments.
//!
//! History decays: the counters are halved whenever they reach a threshold. All arithmetic is integer, so that every
//! node computes the same estimate.

use serde::{Deserialize, Serialize};

use crate::limits;
use crate::statistics::tally::Fact;

/// Decaying counters of a queue's recent calls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitEstimator {
    /// Answered calls that have ended.
    handled: u64,
    /// Total agent time: ring, talk, hold and wrap-up.
    spent_ms: u64,
    /// Completed offers.
    rung: u64,
    /// Their total ring time.
    rung_ms: u64,
    /// Callers who have left the queue.
    departed: u64,
    /// Departed callers who abandoned.
    gave_up: u64,
    /// The total wait of departed callers.
    waited_ms: u64,
}

/// The callers and agents that a caller's wait depends on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WaitInputs {
    /// The caller's effective queue position, counted from 1, in thousandths. Callers of queues that share agents with
    /// this one count proportionally.
    pub turns_milli: u64,
    /// The total service time of the callers up to and including this one.
    pub work_ms: u64,
    /// Working agents who are eligible for this caller.
    pub agents: u64,
    /// How many of them are ready now.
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

    /// The mean service time per call (ring, talk, hold and wrap-up); `None` until a call has ended.
    pub fn cycle_ms(&self) -> Option<u64> {
        self.spent_ms.checked_div(self.handled)
    }

    /// The estimated wait; `None` until a call has ended, or without agents.
    ///
    /// The caller advances one position when an agent becomes ready or a caller ahead abandons, and then waits for the
    /// agent to answer. The wait is therefore the mean ring time plus, per position, 1 / (agents / service time +
    /// callers ahead × abandon rate). This is the exact mean for exponentially distributed times, and a close
    /// approximation for real ones over several positions.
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
        // Sum the positions in blocks, to bound the cost for long queues.
        let blocks = turns.div_ceil(1_000).min(limits::ESTIMATE_BLOCKS);
        // Each block contributes the time to advance one position, in microseconds.
        let sum = (0..blocks).fold(0u128, |sum, block| {
            // Callers ahead at the block's midpoint; there are none at the head of the queue.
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

    /// A caller at `position` with no competing queues, `agents` working and none ready.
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
            assert_eq!(told, Some(expected), "position {turns}, {agents} agents");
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
        // One caller abandons per 120 s of waiting, and two agents serve one caller every 50 s. Positions 3, 2 and 1
        // therefore take 1 / (2/100 + k/120), for k = 2, 1, 0.
        let exact = 1.0 / (0.02 + 2.0 / 120.0) + 1.0 / (0.02 + 1.0 / 120.0) + 50.0 + 5.0;
        let told = estimator.expected_ms(ahead(&estimator, 3, 2)).expect("an estimate");
        assert!((told as f64 / 1_000.0 - exact).abs() < exact * 0.02, "{told} {exact}");
        let without = ahead(&estimator, 3, 2).work_ms / 2;
        assert!(told < without);
    }

    #[test]
    fn calls_long_past_do_not_count() {
        let mut estimator = WaitEstimator::default();
        (0..1_000).for_each(|_| call(&mut estimator, 85_000));
        (0..400).for_each(|_| call(&mut estimator, 285_000));
        let cycle_ms = estimator.cycle_ms().expect("a mean service time");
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
