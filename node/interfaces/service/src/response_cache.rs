//! Computes a response once for all the clients that request it concurrently.
//!
//! Invariant: a response was either started after the request arrived, or the state has not changed since it was
//! computed. Clients therefore read their own writes.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use smart_default::SmartDefault;
use tokio::time::Instant;

use crate::limits;

/// An LRU cache of responses by request key.
pub struct ResponseCache<K, V> {
    slots: Slots<K, Option<Cached<V>>>,
    /// Minimum interval between two computations for the same key.
    min_interval: Duration,
}

/// An LRU map of values, each behind its own lock, which is held while the value is computed.
#[derive(SmartDefault)]
pub(crate) struct Slots<K, V>(Mutex<Vec<(K, Slot<V>)>>);

type Slot<V> = Arc<tokio::sync::Mutex<V>>;

impl<K: PartialEq, V: Default> Slots<K, V> {
    pub fn get(&self, key: K) -> Slot<V> {
        let mut slots = self.0.lock();
        let index = slots.iter().position(|(index, _)| *index == key);
        let entry = match index {
            Some(index) => slots.remove(index),
            None => (key, Arc::default()),
        };
        if slots.len() >= limits::RESPONSE_CACHE_ENTRIES {
            slots.remove(0);
        }
        let slot = Arc::clone(&entry.1);
        slots.push(entry);
        slot
    }
}

struct Cached<V> {
    value: V,
    started_at: Instant,
    /// The state's log index before the computation.
    index: u64,
}

impl<K: PartialEq, V: Clone> ResponseCache<K, V> {
    /// An empty cache. Computations for the same key start at least `min_interval` apart.
    pub fn new(min_interval: Duration) -> Self {
        Self { slots: Slots::default(), min_interval }
    }

    /// Returns the response for a key. `index` gives the state's current log index, and `compute` runs only if no
    /// cached response is valid.
    pub async fn get<E>(
        &self,
        key: K,
        index: impl Fn() -> u64,
        compute: impl Future<Output = Result<V, E>>,
    ) -> Result<V, E> {
        let requested_at = Instant::now();
        let slot = self.slots.get(key);
        let mut entry = slot.lock().await;
        if let Some(cached) = &*entry {
            let age = cached.started_at.elapsed();
            let is_fresh = cached.index == index() && age < limits::RESPONSE_CACHE_TTL;
            if cached.started_at >= requested_at || is_fresh {
                return Ok(cached.value.clone());
            }
            tokio::time::sleep(self.min_interval.saturating_sub(age)).await;
        }
        let (started_at, index) = (Instant::now(), index());
        let value = compute.await?;
        *entry = Some(Cached { value: value.clone(), started_at, index });
        Ok(value)
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn concurrent_requests_share_one_fresh_response() {
        let min_interval = Duration::from_millis(100);
        let (cache, state, computed) = (ResponseCache::new(min_interval), AtomicU64::new(1), AtomicU64::new(0));
        let index = || state.load(Ordering::Relaxed);
        let request = || async {
            let compute = async {
                computed.fetch_add(1, Ordering::Relaxed);
                tokio::time::sleep(Duration::from_millis(2)).await;
                Ok::<_, Infallible>(index())
            };
            let Ok(response) = cache.get("board", index, compute).await;
            response
        };
        for round in 1..=10 {
            state.store(round, Ordering::Relaxed);
            let responses = futures_util::future::join_all((0..20).map(|_| request()));
            assert_eq!(responses.await, vec![round; 20]);
            assert_eq!(computed.load(Ordering::Relaxed), round);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn cache_size_is_bounded() {
        let cache = ResponseCache::new(Duration::ZERO);
        for key in 0..1_000 {
            let response = cache.get(key, || 0, async { Ok::<_, Infallible>(key) });
            assert_eq!(response.await, Ok(key));
        }
        assert_eq!(cache.slots.0.lock().len(), limits::RESPONSE_CACHE_ENTRIES);
    }
}
