//! The order in which waiting callers are served and ready agents get offers.
//!
//! Both orders are total. Callers who have waited longer than the ageing ceiling ("aged" callers) precede all others,
//! and are served in arrival order.

use std::cmp::Reverse;

use crate::ids::AgentId;
use crate::site::Strategy;
use crate::time::TimeMs;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PriorityFactors {
    /// The arrival order; lower is earlier.
    pub order: u64,
    /// When the wait began.
    pub entered_at: TimeMs,
    /// The queue's weight plus the caller's priority.
    pub weight: i64,
    /// The score gained per second of waiting.
    pub slope: u32,
    /// The ageing ceiling: after this wait, no later arrival can overtake the caller.
    pub age_max_ms: u64,
}

/// A caller's precedence at a given time. The greatest is served first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Precedence {
    /// Past the ageing ceiling.
    pub aged: bool,
    /// The score in thousandths; zero once aged.
    pub score: i64,
    arrival: Reverse<u64>,
}

impl PriorityFactors {
    /// The score at `now`, in thousandths.
    pub fn score(&self, now: TimeMs) -> i64 {
        let waited = i64::try_from(now.since(self.entered_at)).unwrap_or(i64::MAX);
        self.weight.saturating_mul(1_000).saturating_add(waited.saturating_mul(i64::from(self.slope)))
    }

    pub fn is_aged(&self, now: TimeMs) -> bool {
        now.since(self.entered_at) >= self.age_max_ms
    }

    pub fn precedence(&self, now: TimeMs) -> Precedence {
        let aged = self.is_aged(now);
        Precedence { aged, score: if aged { 0 } else { self.score(now) }, arrival: Reverse(self.order) }
    }

    /// A time-independent sort key for non-aged callers with equal slope. The lowest is served first.
    pub fn rank(&self) -> Reverse<i64> {
        // The score extrapolated back to time zero.
        let entered = i64::try_from(self.entered_at.0).unwrap_or(i64::MAX);
        let offset = entered.saturating_mul(i64::from(self.slope));
        Reverse(self.weight.saturating_mul(1_000).saturating_sub(offset))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AgentRankFactors {
    pub idle_since: TimeMs,
    /// The sequence number of the last offer; 0 if none.
    pub last_offer: u64,
    /// Calls since sign-in.
    pub calls: u64,
    /// Talk time since sign-in, ms.
    pub talk_ms: u64,
    /// The position in the site file.
    pub position: u32,
}

/// An agent's rank in a queue, by penalty and then by strategy. The lowest gets the first offer; ties break by id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AgentRank(pub u32, pub u64, pub u64);

impl AgentRank {
    #[must_use]
    pub fn with_penalty(self, penalty: u32) -> Self {
        Self(penalty, self.1, self.2)
    }
}

pub fn agent_rank(strategy: Strategy, agent: &AgentId, factors: &AgentRankFactors) -> AgentRank {
    let idle = factors.idle_since.0;
    match strategy {
        Strategy::LongestIdle | Strategy::RingAll => AgentRank(0, idle, 0),
        Strategy::RoundRobin => AgentRank(0, factors.last_offer, idle),
        Strategy::FewestCalls => AgentRank(0, factors.calls, idle),
        Strategy::LeastTalk => AgentRank(0, factors.talk_ms, idle),
        Strategy::Linear => AgentRank(0, u64::from(factors.position), 0),
        Strategy::Random => AgentRank(0, pseudorandom(idle, agent.as_str().as_bytes()), 0),
    }
}

/// The starting rank of the `random` strategy for a call: the first agent at or after it is chosen, wrapping around. An
/// agent gets a new random rank on becoming idle.
pub fn random_start(index: u64, call: u64) -> AgentRank {
    AgentRank(0, pseudorandom(index, &call.to_be_bytes()), 0)
}

/// A pseudorandom number derived from replicated data, so that it is equal on every node.
fn pseudorandom(seed: u64, salt: &[u8]) -> u64 {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&seed.to_be_bytes());
    hasher.update(salt);
    let mut bytes = [0u8; 8];
    bytes.copy_from_slice(&hasher.finalize().as_bytes()[..8]);
    u64::from_be_bytes(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn caller(order: u64, entered_at: u64, weight: i64) -> PriorityFactors {
        PriorityFactors { order, entered_at: TimeMs(entered_at), weight, slope: 2, age_max_ms: 600_000 }
    }

    #[test]
    fn higher_score_wins_until_a_caller_is_aged() {
        let (early, late) = (caller(1, 0, 0), caller(2, 100_000, 1_000));
        let before = TimeMs(599_999);
        assert_eq!(early.score(before), 1_199_998);
        assert_eq!(late.score(before), 1_000_000 + 999_998);
        assert!(late.precedence(before) > early.precedence(before));
        let after = TimeMs(600_000);
        assert!(early.precedence(after) > late.precedence(after));
        // Both aged: by arrival, whatever their weight.
        assert!(early.precedence(TimeMs(800_000)) > late.precedence(TimeMs(800_000)));
    }

    #[test]
    fn rank_order_matches_score_order() {
        let all = [caller(1, 0, 0), caller(2, 1, 0), caller(3, 5_000, 10), caller(4, 5_000, 11)];
        for a in &all {
            for b in &all {
                let now = TimeMs(20_000);
                let by_rank = (b.rank(), b.order).cmp(&(a.rank(), a.order));
                assert_eq!(a.precedence(now).cmp(&b.precedence(now)), by_rank);
            }
        }
    }

    #[test]
    fn each_strategy_has_its_own_order() {
        let factors = |idle_since, last_offer, calls, talk_ms, position| AgentRankFactors {
            idle_since: TimeMs(idle_since),
            last_offer,
            calls,
            talk_ms,
            position,
        };
        // Each agent is best by one factor: idle time, last offer, calls, talk time or position.
        let agents = [
            ("a", factors(1, 5, 5, 5, 5)),
            ("b", factors(2, 1, 5, 5, 5)),
            ("c", factors(3, 5, 1, 5, 5)),
            ("d", factors(4, 5, 5, 1, 5)),
            ("e", factors(5, 5, 5, 5, 1)),
        ];
        let table = [
            (Strategy::LongestIdle, "a"),
            (Strategy::RingAll, "a"),
            (Strategy::RoundRobin, "b"),
            (Strategy::FewestCalls, "c"),
            (Strategy::LeastTalk, "d"),
            (Strategy::Linear, "e"),
        ];
        for (strategy, expected) in table {
            let first =
                agents.iter().min_by_key(|(id, factors)| (agent_rank(strategy, &AgentId::from(*id), factors), *id));
            assert_eq!(first.map(|(id, _)| *id), Some(expected), "{strategy:?}");
        }
    }

    #[test]
    fn random_ranks_are_deterministic() {
        let factors = |idle_since| AgentRankFactors {
            idle_since: TimeMs(idle_since),
            last_offer: 0,
            calls: 0,
            talk_ms: 0,
            position: 0,
        };
        let rank = |idle_since| agent_rank(Strategy::Random, &AgentId::from("a"), &factors(idle_since));
        assert_eq!(rank(7), rank(7));
        assert_ne!(rank(7), rank(8));
        assert_ne!(random_start(1, 2), random_start(2, 2));
    }
}
