//! A histogram of commit latency.
//!
//! It is measured on the proposing node, so it includes forwarding to the leader and retries: this is the delay before
//! a phone gets its response.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Upper bound of each bucket but the last, in milliseconds.
pub const BOUNDS_MS: [u64; 10] = [2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000];

/// Commit latencies since the node started.
#[derive(Debug, Default)]
pub struct CommitHistogram {
    classes: [AtomicU64; BOUNDS_MS.len() + 1],
    sum_us: AtomicU64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CommitStats {
    /// Commits per latency bucket; the last bucket is unbounded.
    pub classes: [u64; BOUNDS_MS.len() + 1],
    /// Sum of all latencies, in microseconds.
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
