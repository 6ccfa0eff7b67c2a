//! How long commands take to be committed, counted by classes.
//!
//! They are counted at the node that proposes, so the way to the leader and repeated attempts are
//! part of them: a phone waits for just this time before it gets an answer.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Longest time of each class but the last, in milliseconds.
pub const BOUNDS_MS: [u64; 10] = [2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000];

/// Times of commits since the start of the node.
#[derive(Debug, Default)]
pub struct CommitHistogram {
    classes: [AtomicU64; BOUNDS_MS.len() + 1],
    sum_us: AtomicU64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CommitStats {
    /// Commits by class of their time; the last class has no limit.
    pub classes: [u64; BOUNDS_MS.len() + 1],
    /// Sum of all times, in microseconds.
    pub sum_us: u64,
}

impl CommitHistogram {
    pub fn record(&self, took: Duration) {
        let fits = |bound: &u64| took <= Duration::from_millis(*bound);
        let class = BOUNDS_MS.iter().position(fits).unwrap_or(BOUNDS_MS.len());
        if let Some(count) = self.classes.get(class) {
            count.fetch_add(1, Ordering::Relaxed);
        }
        let took = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        self.sum_us.fetch_add(took, Ordering::Relaxed);
    }

    pub fn stats(&self) -> CommitStats {
        CommitStats {
            sum_us: self.sum_us.load(Ordering::Relaxed),
            classes: self.classes.each_ref().map(|count| count.load(Ordering::Relaxed)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commits_are_counted_by_class() {
        let times = CommitHistogram::default();
        for ms in [1, 2, 3, 2_000, 9_000] {
            times.record(Duration::from_millis(ms));
        }
        let figures = times.stats();
        assert_eq!(figures.classes, [2, 1, 0, 0, 0, 0, 0, 0, 0, 1, 1]);
        assert_eq!(figures.sum_us, 11_006_000);
    }
}
