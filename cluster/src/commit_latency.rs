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
    buckets: [AtomicU64; BOUNDS_MS.len() + 1],
    sum_us: AtomicU64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CommitStats {
    /// Commits per latency bucket; the last bucket is unbounded.
    pub buckets: [u64; BOUNDS_MS.len() + 1],
    /// Sum of all latencies, in microseconds.
    pub sum_us: u64,
}

impl CommitHistogram {
    pub fn record(&self, latency: Duration) {
        let fits = |bound: &u64| latency <= Duration::from_millis(*bound);
        let bucket = BOUNDS_MS.iter().position(fits).unwrap_or(BOUNDS_MS.len());
        if let Some(count) = self.buckets.get(bucket) {
            count.fetch_add(1, Ordering::Relaxed);
        }
        let latency = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
        self.sum_us.fetch_add(latency, Ordering::Relaxed);
    }

    pub fn stats(&self) -> CommitStats {
        CommitStats {
            sum_us: self.sum_us.load(Ordering::Relaxed),
            buckets: self.buckets.each_ref().map(|count| count.load(Ordering::Relaxed)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commits_are_counted_per_bucket() {
        let histogram = CommitHistogram::default();
        for ms in [1, 2, 3, 2_000, 9_000] {
            histogram.record(Duration::from_millis(ms));
        }
        let stats = histogram.stats();
        assert_eq!(stats.buckets, [2, 1, 0, 0, 0, 0, 0, 0, 0, 1, 1]);
        assert_eq!(stats.sum_us, 11_006_000);
    }
}
