//! Protects calls from a slow or dead host: limits concurrent requests, caches results, and fails fast when the host
//! stops responding.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use strowger_model::site::LookupSpec;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

use super::result::{Fields, LookupResult};
use crate::lookup::limits;

/// A data source for lookups.
#[async_trait]
pub trait LookupBackend: Send + Sync + 'static {
    /// Queries `key`, giving up at or shortly after `until`.
    ///
    /// # Errors
    /// The reason, worded for operators. Only a failure of the source itself is an error, so that a bad key cannot trip
    /// the breaker for other callers.
    async fn query(&self, key: &str, until: Instant) -> Result<LookupResult, String>;

    /// Queries a key that contains secure DTMF digits, which must not be logged anywhere in transit.
    ///
    /// # Errors
    /// As for [`LookupBackend::query`]. Operators read the message, so it must not contain the key.
    async fn query_sensitive(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
        self.query(key, until).await
    }

    /// The end of the backoff period that the source has requested, if any.
    fn backoff_until(&self) -> Option<Instant> {
        None
    }
}

const TOO_MANY_REQUESTS: &str = "too many concurrent requests";

const BACKING_OFF: &str = "backing off at the server's request";

const BREAKER_OPEN: &str = "circuit breaker open after recent failures";

/// The key used for probes if there is no recent key to repeat, because callers have entered only secure DTMF digits.
const DUMMY_KEY: &str = "0";

/// Cached results, by key.
struct Cache {
    ttl: Duration,
    entries: BTreeMap<String, (Instant, Fields)>,
}

impl Cache {
    fn get(&self, key: &str, now: Instant) -> Option<&Fields> {
        let (at, fields) = self.entries.get(key)?;
        (now.duration_since(*at) < self.ttl).then_some(fields)
    }

    fn put(&mut self, key: &str, fields: Fields, now: Instant) {
        if self.ttl.is_zero() {
            return;
        }
        let ttl = self.ttl;
        let is_fresh = |at: Instant| now.duration_since(at) < ttl;
        self.entries.retain(|_, (at, _)| is_fresh(*at));
        if self.entries.len() >= limits::LOOKUP_CACHE_ENTRIES {
            let oldest = self.entries.iter().min_by_key(|(_, (at, _))| *at);
            if let Some(oldest) = oldest.map(|(key, _)| key.clone()) {
                self.entries.remove(&oldest);
            }
        }
        self.entries.insert(key.to_owned(), (now, fields));
    }
}

/// Requests since startup, by outcome.
#[derive(Debug, Default)]
struct Counts {
    found: AtomicU64,
    unknown: AtomicU64,
    cached: AtomicU64,
    failed: AtomicU64,
    short_circuited: AtomicU64,
    took_ms: AtomicU64,
}

/// Wraps a source with concurrency limits, a cache and a circuit breaker.
pub struct CircuitBreaker {
    source: Box<dyn LookupBackend>,
    permits: Semaphore,
    global_permits: Arc<Semaphore>,
    cache: Mutex<Cache>,
    failures: AtomicU32,
    is_down: AtomicBool,
    /// Consecutive keys that the source has rejected.
    rejections: AtomicU32,
    /// The rejection alarm has been raised.
    is_rejecting: AtomicBool,
    outages: AtomicU32,
    /// The most recent key from a caller, even if the request was short-circuited. Never a secret key.
    last_key: Mutex<String>,
    counts: Counts,
}

impl CircuitBreaker {
    /// Applies the limits in `spec`, and shares `global_permits` with other sources.
    pub fn new(source: Box<dyn LookupBackend>, spec: &LookupSpec, global_permits: Arc<Semaphore>) -> Self {
        Self {
            source,
            permits: Semaphore::new(usize::try_from(spec.concurrency).unwrap_or(1)),
            global_permits,
            cache: Mutex::new(Cache { ttl: Duration::from_millis(spec.cache_ms), entries: BTreeMap::new() }),
            failures: AtomicU32::new(0),
            is_down: AtomicBool::new(false),
            rejections: AtomicU32::new(0),
            is_rejecting: AtomicBool::new(false),
            outages: AtomicU32::new(0),
            last_key: Mutex::default(),
            counts: Counts::default(),
        }
    }

    /// Returns a cached result, or queries the source. Fails fast while the breaker is open.
    pub async fn query_cached(&self, key: &str, deadline: Instant) -> Result<LookupResult, String> {
        let cached = self.cache.lock().get(key, Instant::now()).cloned();
        if let Some(found) = cached {
            self.counts.cached.fetch_add(1, Ordering::Relaxed);
            return Ok(LookupResult::Found(found));
        }
        *self.last_key.lock() = key.to_owned();
        if self.is_down() {
            self.counts.short_circuited.fetch_add(1, Ordering::Relaxed);
            return Err(BREAKER_OPEN.to_owned());
        }
        self.query(key, deadline).await
    }

    /// Queries a key that contains secure DTMF digits. Neither key nor result is cached or used for probes.
    pub async fn query_sensitive(&self, key: &str, deadline: Instant) -> Result<LookupResult, String> {
        if self.is_down() {
            self.counts.short_circuited.fetch_add(1, Ordering::Relaxed);
            return Err(BREAKER_OPEN.to_owned());
        }
        self.execute(deadline, self.source.query_sensitive(key, deadline)).await
    }

    /// Checks whether the source has recovered, by repeating the most recent query.
    pub async fn probe(&self, deadline: Instant) -> Result<LookupResult, String> {
        let last = self.last_key.lock().clone();
        if last.is_empty() {
            // Use the sensitive query path, since a host that verifies secure digits may accept no other.
            return self.execute(deadline, self.source.query_sensitive(DUMMY_KEY, deadline)).await;
        }
        self.query(&last, deadline).await
    }

    /// Queries the source even if the breaker is open, unless the source has requested a backoff.
    pub async fn query(&self, key: &str, deadline: Instant) -> Result<LookupResult, String> {
        let result = self.execute(deadline, self.source.query(key, deadline)).await;
        if let Ok(LookupResult::Found(found)) = &result {
            let mut cache = self.cache.lock();
            cache.put(key, found.clone(), Instant::now());
        }
        result
    }

    /// Runs a request once permits are available, and records its outcome.
    async fn execute(
        &self,
        deadline: Instant,
        request: impl Future<Output = Result<LookupResult, String>>,
    ) -> Result<LookupResult, String> {
        let started = Instant::now();
        let backoff_until = self.source.backoff_until();
        if let Some(retry_at) = backoff_until.filter(|retry_at| *retry_at > started) {
            self.counts.short_circuited.fetch_add(1, Ordering::Relaxed);
            if retry_at - started > limits::LOOKUP_BACKOFF_MAX {
                // A long backoff counts as a failure, so that operators get an alarm.
                self.failures.fetch_add(1, Ordering::Relaxed);
            }
            return Err(BACKING_OFF.to_owned());
        }
        let result = match timeout_at(deadline, self.permits.acquire()).await {
            Ok(_permit) => {
                let Ok(_global_permit) = timeout_at(deadline, self.global_permits.acquire()).await else {
                    // Other hosts hold all the permits, which does not count against this one.
                    self.counts.failed.fetch_add(1, Ordering::Relaxed);
                    return Err(TOO_MANY_REQUESTS.to_owned());
                };
                request.await
            }
            Err(_) => Err(TOO_MANY_REQUESTS.to_owned()),
        };
        let took_ms = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.counts.took_ms.fetch_add(took_ms, Ordering::Relaxed);
        let count = match &result {
            Ok(LookupResult::Found(_)) => &self.counts.found,
            Ok(LookupResult::Unknown) => &self.counts.unknown,
            Ok(LookupResult::Refused(_)) | Err(_) => &self.counts.failed,
        };
        count.fetch_add(1, Ordering::Relaxed);
        match &result {
            Ok(result) => {
                self.failures.store(0, Ordering::Relaxed);
                self.is_down.store(false, Ordering::Relaxed);
                if matches!(result, LookupResult::Refused(_)) {
                    self.rejections.fetch_add(1, Ordering::Relaxed);
                } else {
                    self.rejections.store(0, Ordering::Relaxed);
                }
            }
            Err(_) => {
                self.failures.fetch_add(1, Ordering::Relaxed);
            }
        }
        result
    }

    /// Whether the breaker is open, so that callers fail fast.
    pub fn is_down(&self) -> bool {
        self.is_down.load(Ordering::Relaxed)
    }

    /// Opens the breaker after too many consecutive failures. Returns true only to the caller that opens it.
    pub fn try_trip(&self) -> bool {
        let failures = self.failures.load(Ordering::Relaxed);
        if failures < limits::LOOKUP_FAILURES_MAX || self.is_down.swap(true, Ordering::Relaxed) {
            return false;
        }
        self.outages.fetch_add(1, Ordering::Relaxed);
        true
    }

    /// Whether the source rejects every key, perhaps because its secret was revoked or its address has changed.
    pub fn is_rejecting_all(&self) -> bool {
        let is_rejecting = self.rejections.load(Ordering::Relaxed) >= limits::LOOKUP_REJECTIONS_MAX;
        self.is_rejecting.fetch_or(is_rejecting, Ordering::Relaxed);
        is_rejecting
    }

    /// Returns true once, when a source that rejected every key returns a result again.
    pub fn take_recovered(&self) -> bool {
        let is_rejecting = self.rejections.load(Ordering::Relaxed) > 0;
        !is_rejecting && self.is_rejecting.swap(false, Ordering::Relaxed)
    }

    pub fn outages(&self) -> u32 {
        self.outages.load(Ordering::Relaxed)
    }

    /// Requests since startup, by outcome.
    pub fn outcomes(&self) -> [(&'static str, u64); 5] {
        let counts = &self.counts;
        [
            ("found", &counts.found),
            ("unknown", &counts.unknown),
            ("kept", &counts.cached),
            ("failed", &counts.failed),
            ("spared", &counts.short_circuited),
        ]
        .map(|(outcome, count)| (outcome, count.load(Ordering::Relaxed)))
    }

    /// Total request latency since startup.
    pub fn total_latency_ms(&self) -> u64 {
        self.counts.took_ms.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http_client::TIMED_OUT;

    /// Responds to every key except `hangs`, and counts the queries.
    struct MockSource(Arc<AtomicU64>);

    #[async_trait]
    impl LookupBackend for MockSource {
        async fn query(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
            self.0.fetch_add(1, Ordering::Relaxed);
            if key == "hangs" {
                tokio::time::sleep_until(until).await;
                return Err(TIMED_OUT.to_owned());
            }
            Ok(LookupResult::Found([("state".to_owned(), key.to_owned())].into()))
        }
    }

    fn new_breaker(concurrency: u32) -> (CircuitBreaker, Arc<AtomicU64>) {
        let queries = Arc::new(AtomicU64::new(0));
        let spec = LookupSpec { concurrency, cache_ms: 30_000, ..LookupSpec::default() };
        let source = Box::new(MockSource(Arc::clone(&queries)));
        let global_permits = Arc::new(Semaphore::new(100));
        (CircuitBreaker::new(source, &spec, global_permits), queries)
    }

    fn next_deadline() -> Instant {
        Instant::now() + Duration::from_millis(800)
    }

    #[tokio::test(start_paused = true)]
    async fn results_are_cached_with_ttl_and_size_limit() {
        let (breaker, queries) = new_breaker(8);
        for (pause_s, expected) in [(0, 1), (29, 1), (2, 2)] {
            tokio::time::sleep(Duration::from_secs(pause_s)).await;
            let result = breaker.query_cached("471100", next_deadline()).await;
            assert!(matches!(result, Ok(LookupResult::Found(_))), "{result:?}");
            assert_eq!(queries.load(Ordering::Relaxed), expected);
        }
        for key in 0..2 * limits::LOOKUP_CACHE_ENTRIES {
            let result = breaker.query_cached(&key.to_string(), next_deadline()).await;
            assert!(result.is_ok());
        }
        let cached = breaker.cache.lock().entries.len();
        assert_eq!(cached, limits::LOOKUP_CACHE_ENTRIES);
    }

    #[tokio::test(start_paused = true)]
    async fn sensitive_keys_are_never_cached() {
        let (breaker, queries) = new_breaker(8);
        for expected in 1..=2 {
            assert!(breaker.query_sensitive("4711", next_deadline()).await.is_ok());
            assert_eq!(queries.load(Ordering::Relaxed), expected);
        }
        assert!(breaker.cache.lock().entries.is_empty());
        let dummy_result = LookupResult::Found([("state".to_owned(), DUMMY_KEY.to_owned())].into());
        assert_eq!(breaker.probe(next_deadline()).await, Ok(dummy_result));
    }

    #[tokio::test(start_paused = true)]
    async fn breaker_opens_after_repeated_timeouts() {
        let (breaker, queries) = new_breaker(8);
        for _ in 0..limits::LOOKUP_FAILURES_MAX {
            assert!(!breaker.try_trip());
            assert!(breaker.query_cached("hangs", next_deadline()).await.is_err());
        }
        assert!(breaker.try_trip() && !breaker.try_trip(), "trips only once");
        let before = Instant::now();
        assert!(breaker.query_cached("471100", next_deadline()).await.is_err());
        assert_eq!(before.elapsed(), Duration::ZERO);
        let expected = u64::from(limits::LOOKUP_FAILURES_MAX);
        assert_eq!(queries.load(Ordering::Relaxed), expected);
        // The probe uses the latest key, not the one that always hangs. One response closes the breaker.
        assert!(breaker.probe(next_deadline()).await.is_ok());
        assert!(!breaker.is_down());
    }

    #[tokio::test(start_paused = true)]
    async fn global_permit_exhaustion_does_not_trip_breaker() {
        let source = Box::new(MockSource(Arc::default()));
        let exhausted = Arc::new(Semaphore::new(0));
        let breaker = CircuitBreaker::new(source, &LookupSpec::default(), exhausted);
        for _ in 0..=limits::LOOKUP_FAILURES_MAX {
            assert!(breaker.query_cached("471100", next_deadline()).await.is_err());
            assert!(!breaker.try_trip());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn concurrency_is_limited() {
        let (breaker, queries) = new_breaker(2);
        let breaker = Arc::new(breaker);
        let (started, deadline) = (Instant::now(), next_deadline());
        let callers = (0..10).map(|_| {
            let breaker = Arc::clone(&breaker);
            tokio::spawn(async move { breaker.query_cached("hangs", deadline).await })
        });
        let callers: Vec<_> = callers.collect();
        tokio::time::sleep(Duration::from_millis(400)).await;
        assert_eq!(queries.load(Ordering::Relaxed), 2, "only two of ten callers reach the source");
        for caller in callers {
            assert!(caller.await.expect("no panic").is_err());
        }
        assert!(started.elapsed() < Duration::from_millis(810));
    }
}
