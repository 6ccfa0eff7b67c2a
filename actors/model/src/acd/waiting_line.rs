//! A queue's waiting callers, indexed to find a caller's position without scanning them all.
//!
//! Within a queue, the order depends on the priority and the start of the wait (see [`PriorityFactors`]). Callers of
//! equal priority are in arrival order, so each priority has its own set, and the callers ahead are a prefix of each
//! set.
//!
//! The priority is the caller's share of [`PriorityFactors::weight`]. The rest is the queue's weight, which is equal
//! for all callers here.

use std::collections::{BTreeMap, BTreeSet};

use super::assignment::PriorityFactors;
use super::saved_position::count_ahead;
use crate::collections::remove_member;
use crate::time::TimeMs;

/// A waiting caller's sort key: the start of the wait, and the arrival order.
type ArrivalKey = (TimeMs, u64);

#[derive(Debug, Default, PartialEq, Eq)]
pub struct QueuePriorityIndex(BTreeMap<i64, BTreeSet<ArrivalKey>>);

impl QueuePriorityIndex {
    pub fn insert(&mut self, priority: i64, since: TimeMs, order: u64) {
        self.0.entry(priority).or_default().insert((since, order));
    }

    pub fn remove(&mut self, priority: i64, since: TimeMs, order: u64) {
        remove_member(&mut self.0, &priority, &(since, order));
    }

    pub fn len(&self) -> usize {
        self.0.values().map(BTreeSet::len).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The number of callers served before this one, assuming no arrivals and no priority changes.
    pub fn count_ahead(&self, priority: i64, factors: &PriorityFactors, now: TimeMs) -> usize {
        let key = (factors.entered_at, factors.order);
        let groups = self.0.iter().map(|(other, arrivals)| {
            // Callers of the other priority are ahead if their key is below this bound.
            let bound = if factors.is_aged(now) {
                key
            } else {
                // Callers past the ageing ceiling go first, whatever their priority.
                let aged = now.0.checked_sub(factors.age_max_ms);
                let aged = aged.map_or((TimeMs(0), 0), |last| (TimeMs(last + 1), 0));
                let priority_diff = other.saturating_sub(priority);
                first_behind(priority_diff, factors.slope, key).max(aged)
            };
            count_ahead(arrivals.len(), arrivals.range(..bound), arrivals.range(bound..))
        });
        groups.sum()
    }
}

/// The lowest key of another priority that is not served before the given key. `priority_diff` is the other priority
/// minus ours. A higher priority offsets a later arrival by `priority_diff` × 1,000 / `slope` ms.
fn first_behind(priority_diff: i64, slope: u32, (since, order): ArrivalKey) -> ArrivalKey {
    let score_diff = i128::from(priority_diff) * 1_000;
    let Some(slope) = Some(i128::from(slope)).filter(|slope| *slope > 0) else {
        return match priority_diff.signum() {
            // Without a slope, only priority counts, then arrival.
            0 => (since, order),
            1 => (TimeMs(u64::MAX), u64::MAX),
            _ => (TimeMs(0), 0),
        };
    };
    let break_even = i128::from(since.0) * slope + score_diff;
    let at = u64::try_from(break_even.div_euclid(slope).max(0)).unwrap_or(u64::MAX);
    if break_even < 0 {
        (TimeMs(0), 0)
    } else if break_even % slope == 0 {
        (TimeMs(at), order)
    } else {
        (TimeMs(at.saturating_add(1)), 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_match_service_order() {
        for slope in [0, 1, 3, 10] {
            let mut line = QueuePriorityIndex::default();
            let mut callers = Vec::new();
            for order in 0..120_u64 {
                // A few distinct priorities, and many equal timestamps.
                let priority = [0, 0, 0, 7, -2, 50][(order * 7 % 6) as usize];
                let since = TimeMs(10_000 + order / 3 * 1_000);
                line.insert(priority, since, order);
                let factors =
                    PriorityFactors { order, entered_at: since, weight: 5 + priority, slope, age_max_ms: 60_000 };
                callers.push((priority, factors));
            }
            for now in [TimeMs(50_000), TimeMs(95_000), TimeMs(500_000)] {
                for (priority, factors) in &callers {
                    let precedence = factors.precedence(now);
                    let before = callers.iter().filter(|(_, other)| other.precedence(now) > precedence);
                    let found = line.count_ahead(*priority, factors, now);
                    assert_eq!(found, before.count(), "slope {slope} at {now:?}: {factors:?}");
                }
            }
            for (priority, factors) in &callers {
                line.remove(*priority, factors.entered_at, factors.order);
            }
            assert!(line.is_empty());
        }
    }
}
