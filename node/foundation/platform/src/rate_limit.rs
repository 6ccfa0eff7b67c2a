//! Leaky bucket rate limiters, standalone or in a keyed table of bounded size.

use std::collections::HashMap;
use std::hash::Hash;
use std::time::{Duration, Instant};

pub use strowger_model::security::ban::source_of;

/// A fill level that drains by one per interval.
#[derive(Clone, Copy, Debug)]
struct Level {
    height: f64,
    at: Instant,
}

impl Level {
    fn now(self, now: Instant, every: Duration) -> f64 {
        let passed = now.saturating_duration_since(self.at).as_secs_f64();
        (self.height - passed / every.as_secs_f64()).max(0.0)
    }
}

/// A table of leaky buckets, by key.
#[derive(Debug)]
pub struct Buckets<K> {
    every: Duration,
    most: usize,
    levels: HashMap<K, Level>,
}

impl<K: Eq + Hash> Buckets<K> {
    /// Creates a table of up to `capacity` buckets, each draining by one per `interval`.
    pub fn new(most: usize, every: Duration) -> Self {
        Self { every, most, levels: HashMap::new() }
    }

    /// Whether the bucket can take one more without exceeding `limit`.
    pub fn has_capacity(&self, key: &K, limit: u32, now: Instant) -> bool {
        let level = self.levels.get(key);
        // A whole unit must fit; a partly drained one is not enough.
        level.is_none_or(|level| level.now(now, self.every) + 1.0 <= f64::from(limit))
    }

    /// Adds one to a bucket, saturating at `limit`. Returns false if the table is full.
    pub fn add(&mut self, key: K, limit: u32, now: Instant) -> bool {
        if !self.levels.contains_key(&key) && self.levels.len() >= self.most {
            let every = self.every;
            self.levels.retain(|_, level| level.now(now, every) > 0.0);
            if self.levels.len() >= self.most {
                return false;
            }
        }
        let every = self.every;
        let level = self.levels.entry(key).or_insert(Level { height: 0.0, at: now });
        level.height = (level.now(now, every) + 1.0).min(f64::from(limit));
        level.at = now;
        true
    }

    /// Adds one to a bucket if it fits. Fails open: if the table is full, the request is allowed without being counted.
    pub fn try_acquire(&mut self, key: K, limit: u32, now: Instant) -> bool {
        let has_room = self.has_capacity(&key, limit, now);
        if has_room {
            self.add(key, limit, now);
        }
        has_room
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
    pub fn try_acquire(&mut self, limit: u32, every: Duration, now: Instant) -> bool {
        let height = self.0.map_or(0.0, |level| level.now(now, every)) + 1.0;
        let has_room = height <= f64::from(limit);
        if has_room {
            self.0 = Some(Level { height, at: now });
        }
        has_room
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_has_its_burst_and_then_its_rate() {
        let start = Instant::now();
        let mut buckets = Buckets::new(10, Duration::from_secs(2));
        let mut taken = |after_s: u64| {
            let now = start + Duration::from_secs(after_s);
            let room = (0..100).take_while(|_| {
                let room = buckets.has_capacity(&1, 5, now);
                room && buckets.add(1, 5, now)
            });
            room.count()
        };
        assert_eq!([taken(0), taken(1), taken(4), taken(100)], [5, 0, 2, 5]);
    }

    #[test]
    fn the_table_is_bounded_and_forgets_the_idle() {
        let start = Instant::now();
        let mut buckets = Buckets::new(2, Duration::from_secs(1));
        assert!(buckets.add(1, 5, start) && buckets.add(2, 5, start));
        assert!(!buckets.add(3, 5, start));
        assert!(buckets.add(3, 5, start + Duration::from_secs(2)));
    }

    #[test]
    fn a_customer_of_ipv6_is_one_source() {
        let source = |text: &str| source_of(text.parse().expect(text)).to_string();
        assert_eq!(source("2001:db8:1:2:3:4:5:6"), "2001:db8:1:2::");
        assert_eq!(source("::ffff:192.0.2.1"), "192.0.2.1");
        assert_eq!(source("192.0.2.1"), "192.0.2.1");
    }
}
