//! Leaky bucket rate limiters, standalone or in a keyed table of bounded size.

use std::collections::HashMap;
use std::hash::Hash;
use std::time::{Duration, Instant};

pub use strowger_model::security::ban::source_of;

/// A fill level that drains by one per interval.
#[derive(Clone, Copy, Debug)]
struct Level {
    value: f64,
    updated_at: Instant,
}

impl Level {
    fn current(self, now: Instant, interval: Duration) -> f64 {
        let elapsed = now.saturating_duration_since(self.updated_at).as_secs_f64();
        (self.value - elapsed / interval.as_secs_f64()).max(0.0)
    }
}

/// A table of leaky buckets, by key.
#[derive(Debug)]
pub struct Buckets<K> {
    interval: Duration,
    capacity: usize,
    levels: HashMap<K, Level>,
}

impl<K: Eq + Hash> Buckets<K> {
    /// Creates a table of up to `capacity` buckets, each draining by one per `interval`.
    pub fn new(capacity: usize, interval: Duration) -> Self {
        Self { interval, capacity, levels: HashMap::new() }
    }

    /// Whether the bucket can take one more without exceeding `limit`.
    pub fn has_capacity(&self, key: &K, limit: u32, now: Instant) -> bool {
        let level = self.levels.get(key);
        // A whole unit must fit; a partly drained one is not enough.
        level.is_none_or(|level| level.current(now, self.interval) + 1.0 <= f64::from(limit))
    }

    /// Adds one to a bucket, saturating at `limit`. Returns false if the table is full.
    pub fn add(&mut self, key: K, limit: u32, now: Instant) -> bool {
        if !self.levels.contains_key(&key) && self.levels.len() >= self.capacity {
            let interval = self.interval;
            self.levels.retain(|_, level| level.current(now, interval) > 0.0);
            if self.levels.len() >= self.capacity {
                return false;
            }
        }
        let interval = self.interval;
        let level = self.levels.entry(key).or_insert(Level { value: 0.0, updated_at: now });
        level.value = (level.current(now, interval) + 1.0).min(f64::from(limit));
        level.updated_at = now;
        true
    }

    /// Adds one to a bucket if it fits. Fails open: if the table is full, the request is allowed without being counted.
    pub fn try_acquire(&mut self, key: K, limit: u32, now: Instant) -> bool {
        let is_allowed = self.has_capacity(&key, limit, now);
        if is_allowed {
            self.add(key, limit, now);
        }
        is_allowed
    }

    /// Empties a bucket.
    pub fn reset(&mut self, key: &K) {
        self.levels.remove(key);
    }

    pub fn clear(&mut self) {
        self.levels.clear();
    }
}

/// A single bucket, embedded in the object that it rate-limits.
#[derive(Clone, Copy, Debug, Default)]
pub struct Bucket(Option<Level>);

impl Bucket {
    /// Adds one unless that would exceed `limit`. The bucket drains by one per `interval`.
    pub fn try_acquire(&mut self, limit: u32, interval: Duration, now: Instant) -> bool {
        let value = self.0.map_or(0.0, |level| level.current(now, interval)) + 1.0;
        let is_allowed = value <= f64::from(limit);
        if is_allowed {
            self.0 = Some(Level { value, updated_at: now });
        }
        is_allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bucket_allows_burst_then_steady_rate() {
        let start = Instant::now();
        let mut buckets = Buckets::new(10, Duration::from_secs(2));
        let mut acquired = |after_s: u64| {
            let now = start + Duration::from_secs(after_s);
            let allowed = (0..100).take_while(|_| {
                let allowed = buckets.has_capacity(&1, 5, now);
                allowed && buckets.add(1, 5, now)
            });
            allowed.count()
        };
        assert_eq!([acquired(0), acquired(1), acquired(4), acquired(100)], [5, 0, 2, 5]);
    }

    #[test]
    fn table_is_bounded_and_evicts_idle_buckets() {
        let start = Instant::now();
        let mut buckets = Buckets::new(2, Duration::from_secs(1));
        assert!(buckets.add(1, 5, start) && buckets.add(2, 5, start));
        assert!(!buckets.add(3, 5, start));
        assert!(buckets.add(3, 5, start + Duration::from_secs(2)));
    }

    #[test]
    fn ipv6_sources_are_grouped_by_64_bit_prefix() {
        let source = |text: &str| source_of(text.parse().expect(text)).to_string();
        assert_eq!(source("2001:db8:1:2:3:4:5:6"), "2001:db8:1:2::");
        assert_eq!(source("::ffff:192.0.2.1"), "192.0.2.1");
        assert_eq!(source("192.0.2.1"), "192.0.2.1");
    }
}
