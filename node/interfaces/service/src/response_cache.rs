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
    slots: Slots<K, Option<Made<V>>>,
    /// Minimum interval between two computations for the same key.
    rest: Duration,
}

/// The most recently used values, each locked while it is being computed.
#[derive(SmartDefault)]
pub(crate) struct Slots<K, V>(Mutex<Vec<(K, Slot<V>)>>);

type Slot<V> = Arc<tokio::sync::Mutex<V>>;

impl<K: PartialEq, V: Default> Slots<K, V> {
    pub fn get(&self, key: K) -> Slot<V> {
        let mut slots = self.0.lock();
        let known = slots.iter().position(|(known, _)| *known == key);
        let last = match known {
            Some(place) => slots.remove(place),
            None => (key, Arc::default()),
        };
        if slots.len() >= limits::ANSWERS_SHARED {
            slots.remove(0);
        }
        let slot = Arc::clone(&last.1);
        slots.push(last);
        slot
    }
}

struct Made<V> {
    value: V,
    begun: Instant,
    /// The state's log index before the computation.
    index: u64,
}

impl<K: PartialEq, V: Clone> ResponseCache<K, V> {
    /// An empty cache. Computations for the same key start at least `min_interval` apart.
    pub fn new(rest: Duration) -> Self {
        Self { slots: Slots::default(), rest }
    }

    /// Returns the response for a key. `index` gives the state's current log index, and `compute` runs only if no
    /// cached response is valid.
    pub async fn get<E>(
        &self,
        key: K,
        index: impl Fn() -> u64,
        make: impl Future<Output = Result<V, E>>,
    ) -> Result<V, E> {
        let asked = Instant::now();
        let slot = self.slots.get(key);
        let mut made = slot.lock().await;
        if let Some(known) = &*made {
            let age = known.begun.elapsed();
            let is_same = known.index == index() && age < limits::ANSWER_SHARED;
            if known.begun >= asked || is_same {
                return Ok(known.value.clone());
            }
            tokio::time::sleep(self.rest.saturating_sub(age)).await;
        }
        let (begun, index) = (Instant::now(), index());
        let value = make.await?;
        *made = Some(Made { value: value.clone(), begun, index });
        Ok(value)
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn twenty_askers_share_an_answer_that_is_never_old() {
        let rest = Duration::from_millis(100);
        let (sharing, state, made) = (ResponseCache::new(rest), AtomicU64::new(1), AtomicU64::new(0));
        let index = || state.load(Ordering::Relaxed);
        let ask = || async {
            let make = async {
                made.fetch_add(1, Ordering::Relaxed);
                tokio::time::sleep(Duration::from_millis(2)).await;
                Ok::<_, Infallible>(index())
            };
            let Ok(answer) = sharing.get("board", index, make).await;
            answer
        };
        for turn in 1..=10 {
            state.store(turn, Ordering::Relaxed);
            let asked = futures_util::future::join_all((0..20).map(|_| ask()));
            assert_eq!(asked.await, vec![turn; 20]);
            assert_eq!(made.load(Ordering::Relaxed), turn);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn no_more_answers_are_kept_than_are_asked_for() {
        let sharing = ResponseCache::new(Duration::ZERO);
        for key in 0..1_000 {
            let made = sharing.get(key, || 0, async { Ok::<_, Infallible>(key) });
            assert_eq!(made.await, Ok(key));
        }
        assert_eq!(sharing.slots.0.lock().len(), limits::ANSWERS_SHARED);
    }
}
