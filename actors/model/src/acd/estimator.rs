//! Estimated wait time (EWT), from a queue's recent handle times and abandonments.
//!
//! History decays: the counters are halved whenever they reach a threshold. All arithmetic is integer, so that every
//! node computes the same estimate.

use serde::{Deserialize, Serialize};

use crate::limits;
use crate::statistics::counters::StatsEvent;

/// Decaying counters of a queue's recent calls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitEstimator {
    /// Answered calls that have ended.
    handled: u64,
    /// Total agent time: ring, talk, hold and wrap-up.
    #[serde(rename = "spent_ms")]
    handle_ms: u64,
    /// Completed offers.
    #[serde(rename = "rung")]
    offers: u64,
    /// Their total ring time.
    #[serde(rename = "rung_ms")]
    ring_ms: u64,
    /// Callers who have left the queue.
    departed: u64,
    /// Departed callers who abandoned.
    #[serde(rename = "gave_up")]
    abandoned: u64,
    /// The total wait of departed callers.
    waited_ms: u64,
}

/// The queue and staffing figures from which a caller's wait is estimated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WaitInputs {
    /// The caller's effective queue position, counted from 1, in thousandths. Callers of queues that share agents with
    /// this one count proportionally.
    pub position_milli: u64,
    /// The total service time of the callers up to and including this one.
    pub work_ms: u64,
    /// Working agents who are eligible for this caller.
    pub agents: u64,
    /// How many of them are ready now.
    pub ready: u64,
}

impl WaitEstimator {
    pub fn record(&mut self, event: StatsEvent) {
        match event {
            StatsEvent::RingTime(ms) => {
                self.handle_ms = self.handle_ms.saturating_add(ms);
                self.ring_ms = self.ring_ms.saturating_add(ms);
                self.offers += 1;
                if self.offers >= 2 * limits::ESTIMATE_CALLS {
                    (self.offers, self.ring_ms) = (self.offers / 2, self.ring_ms / 2);
                }
            }
            StatsEvent::WrapUpTime(ms) => self.handle_ms = self.handle_ms.saturating_add(ms),
            StatsEvent::TalkTime { talk_ms, hold_ms } => {
                self.handle_ms = self.handle_ms.saturating_add(talk_ms.saturating_add(hold_ms));
                self.handled += 1;
                if self.handled >= 2 * limits::ESTIMATE_CALLS {
                    (self.handled, self.handle_ms) = (self.handled / 2, self.handle_ms / 2);
                }
            }
            StatsEvent::Answered { wait_ms, .. } => self.depart(wait_ms, false),
            _ => {}
        }
    }

    pub fn record_abandon(&mut self, waited_ms: u64) {
        self.depart(waited_ms, true);
    }

    fn depart(&mut self, waited_ms: u64, abandoned: bool) {
        self.departed += 1;
        self.abandoned += u64::from(abandoned);
        self.waited_ms = self.waited_ms.saturating_add(waited_ms);
        if self.departed >= 4 * limits::ESTIMATE_CALLS {
            self.departed /= 2;
            (self.abandoned, self.waited_ms) = (self.abandoned / 2, self.waited_ms / 2);
        }
    }

    /// The mean service time per call (ring, talk, hold and wrap-up); `None` until a call has ended.
    pub fn mean_service_ms(&self) -> Option<u64> {
        self.handle_ms.checked_div(self.handled)
    }

    /// The estimated wait; `None` until a call has ended, or without agents.
    ///
    /// The caller advances one position when an agent becomes ready or a caller ahead abandons, and then waits for the
    /// agent to answer. The wait is therefore the mean ring time plus, per position, 1 / (agents / service time +
    /// callers ahead × abandon rate). This is the exact mean for exponentially distributed times, and a close
    /// approximation for real ones over several positions.
    pub fn expected_ms(&self, inputs: WaitInputs) -> Option<u64> {
        self.mean_service_ms()?;
        let ringing_ms = self.ring_ms.checked_div(self.offers).unwrap_or(0);
        let agents = u128::from(inputs.agents);
        if agents == 0 {
            return None;
        }
        let position_milli = u128::from(inputs.position_milli);
        let remaining_milli = position_milli.saturating_sub(u128::from(inputs.ready) * 1_000);
        if remaining_milli == 0 {
            return Some(ringing_ms);
        }
        let service_ms = u128::from(inputs.work_ms) * 1_000 / position_milli.max(1);
        let (abandoned, waited_ms) = (u128::from(self.abandoned), u128::from(self.waited_ms.max(1)));
        // Sum the positions in blocks, to bound the cost for long queues.
        let blocks = remaining_milli.div_ceil(1_000).min(limits::ESTIMATE_BLOCKS);
        // Each block contributes the time to advance one position, in microseconds.
        let sum = (0..blocks).fold(0u128, |sum, block| {
            // Callers ahead at the block's midpoint; there are none at the head of the queue.
            let waiting_milli = (remaining_milli * (2 * block + 1) / (2 * blocks)).saturating_sub(500);
            let abandoning = waiting_milli.saturating_mul(abandoned).saturating_mul(service_ms) / 1_000;
            let rate = (agents * waited_ms).saturating_add(abandoning);
            let step_us = service_ms.saturating_mul(1_000).saturating_mul(waited_ms) / rate;
            sum.saturating_add(step_us)
        });
        let queue_wait_ms = remaining_milli.saturating_mul(sum) / (1_000_000 * blocks);
        u64::try_from(queue_wait_ms).ok()?.checked_add(ringing_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record_call(estimator: &mut WaitEstimator, talk_ms: u64) {
        estimator.record(StatsEvent::RingTime(5_000));
        estimator.record(StatsEvent::Answered { wait_ms: 60_000, in_target: true });
        estimator.record(StatsEvent::TalkTime { talk_ms, hold_ms: 0 });
        estimator.record(StatsEvent::WrapUpTime(10_000));
    }

    /// A caller at `position` with no competing queues, `agents` working and none ready.
    fn wait_inputs(estimator: &WaitEstimator, position: u64, agents: u64) -> WaitInputs {
        WaitInputs {
            position_milli: position * 1_000,
            work_ms: position * estimator.mean_service_ms().unwrap_or(0),
            agents,
            ready: 0,
        }
    }

    #[test]
    fn no_estimate_without_history_or_agents() {
        let mut estimator = WaitEstimator::default();
        assert_eq!(estimator.expected_ms(wait_inputs(&estimator, 1, 1)), None);
        record_call(&mut estimator, 85_000);
        assert_eq!(estimator.mean_service_ms(), Some(100_000));
        assert_eq!(estimator.expected_ms(wait_inputs(&estimator, 1, 0)), None);
    }

    #[test]
    fn estimate_divides_by_agents_and_adds_ring_time() {
        let mut estimator = WaitEstimator::default();
        record_call(&mut estimator, 85_000);
        for (position, agents, expected) in
            [(1, 1, 105_000), (1, 10, 15_000), (6, 1, 605_000), (6, 10, 65_000), (10_000, 100, 10_005_000)]
        {
            let estimate = estimator.expected_ms(wait_inputs(&estimator, position, agents));
            assert_eq!(estimate, Some(expected), "position {position}, {agents} agents");
        }
    }

    #[test]
    fn ready_agent_costs_only_ring_time() {
        let mut estimator = WaitEstimator::default();
        record_call(&mut estimator, 85_000);
        let mut inputs = wait_inputs(&estimator, 3, 10);
        inputs.ready = 2;
        assert_eq!(estimator.expected_ms(inputs), Some(15_000));
        inputs.ready = 3;
        assert_eq!(estimator.expected_ms(inputs), Some(5_000));
    }

    #[test]
    fn abandonments_shorten_the_estimate() {
        let mut estimator = WaitEstimator::default();
        for _ in 0..20 {
            record_call(&mut estimator, 85_000);
            estimator.record_abandon(60_000);
        }
        // One caller abandons per 120 s of waiting, and two agents serve one caller every 50 s. Positions 3, 2 and 1
        // therefore take 1 / (2/100 + k/120), for k = 2, 1, 0.
        let exact = 1.0 / (0.02 + 2.0 / 120.0) + 1.0 / (0.02 + 1.0 / 120.0) + 50.0 + 5.0;
        let estimate = estimator.expected_ms(wait_inputs(&estimator, 3, 2)).expect("an estimate");
        assert!((estimate as f64 / 1_000.0 - exact).abs() < exact * 0.02, "{estimate} {exact}");
        let without_abandons = wait_inputs(&estimator, 3, 2).work_ms / 2;
        assert!(estimate < without_abandons);
    }

    #[test]
    fn old_calls_decay() {
        let mut estimator = WaitEstimator::default();
        (0..1_000).for_each(|_| record_call(&mut estimator, 85_000));
        (0..400).for_each(|_| record_call(&mut estimator, 285_000));
        let service_ms = estimator.mean_service_ms().expect("a mean service time");
        assert!((290_000..=300_000).contains(&service_ms), "{service_ms}");
    }

    #[test]
    fn extreme_values_do_not_panic() {
        let mut estimator = WaitEstimator::default();
        for _ in 0..3 {
            estimator.record(StatsEvent::TalkTime { talk_ms: u64::MAX, hold_ms: u64::MAX });
            estimator.record(StatsEvent::RingTime(u64::MAX));
            estimator.record_abandon(u64::MAX);
        }
        for position_milli in [1, 1_000, u64::MAX] {
            let extreme = WaitInputs { position_milli, work_ms: u64::MAX, agents: 1, ready: 0 };
            // Any result will do, as long as there is no panic: it would stop every node.
            let _ = estimator.expected_ms(extreme);
        }
    }
}
