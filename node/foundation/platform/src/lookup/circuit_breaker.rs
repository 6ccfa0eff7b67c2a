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

use super::answers::{Fields, LookupResult};
use crate::lookup::limits;

/// A data source for lookups.
#[async_trait]
pub trait LookupCircuit: Send + Sync + 'static {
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
    async fn query_secret(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
        self.query(key, until).await
    }

    /// The end of the backoff period that the source has requested, if any.
    fn backoff_until(&self) -> Option<Instant> {
        None
    }
}

const FULL: &str = "too many concurrent requests";

const RESTS: &str = "backing off at the server's request";

const DOWN: &str = "circuit breaker open after recent failures";

/// The probe key if callers have entered only secure DTMF digits.
const NOBODYS: &str = "0";

/// Cached results, by key.
struct Kept {
    lasts: Duration,
    answers: BTreeMap<String, (Instant, Fields)>,
}

impl Kept {
    fn get(&self, key: &str, now: Instant) -> Option<&Fields> {
        let (at, fields) = self.answers.get(key)?;
        (now.duration_since(*at) < self.lasts).then_some(fields)
    }

    fn put(&mut self, key: &str, fields: Fields, now: Instant) {
        if self.lasts.is_zero() {
            return;
        }
        let lasts = self.lasts;
        let is_young = |at: Instant| now.duration_since(at) < lasts;
        self.answers.retain(|_, (at, _)| is_young(*at));
        if self.answers.len() >= limits::LOOK_UP_ANSWERS_KEPT {
            let oldest = self.answers.iter().min_by_key(|(_, (at, _))| *at);
            if let Some(oldest) = oldest.map(|(key, _)| key.clone()) {
                self.answers.remove(&oldest);
            }
        }
        self.answers.insert(key.to_owned(), (now, fields));
    }
}

/// Requests since startup, by outcome.
#[derive(Debug, Default)]
struct Counts {
    found: AtomicU64,
    unknown: AtomicU64,
    kept: AtomicU64,
    failed: AtomicU64,
    spared: AtomicU64,
    took_ms: AtomicU64,
}

/// Wraps a source with concurrency limits, a cache and a circuit breaker.
pub struct CircuitBreaker {
    source: Box<dyn LookupCircuit>,
    own: Semaphore,
    all: Arc<Semaphore>,
    kept: Mutex<Kept>,
    failures: AtomicU32,
    is_down: AtomicBool,
    /// Consecutive keys that the source has rejected.
    refused: AtomicU32,
    /// The rejection alarm has been raised.
    is_refusing: AtomicBool,
    outages: AtomicU32,
    /// The most recent key from a caller, even if the request was short-circuited. Never a secret key.
    last_key: Mutex<String>,
    counts: Counts,
}

impl CircuitBreaker {
    /// Applies the limits in `spec`, and shares `global_permits` with other sources.
    pub fn new(source: Box<dyn LookupCircuit>, spec: &LookupSpec, all: Arc<Semaphore>) -> Self {
        Self {
            source,
            own: Semaphore::new(usize::try_from(spec.at_once).unwrap_or(1)),
            all,
            kept: Mutex::new(Kept { lasts: Duration::from_millis(spec.keep_ms), answers: BTreeMap::new() }),
            failures: AtomicU32::new(0),
            is_down: AtomicBool::new(false),
            refused: AtomicU32::new(0),
            is_refusing: AtomicBool::new(false),
            outages: AtomicU32::new(0),
            last_key: Mutex::default(),
            counts: Counts::default(),
        }
    }

    /// Returns a cached result, or queries the source. Fails fast while the breaker is open.
    pub async fn query_cached(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
        let kept = self.kept.lock().get(key, Instant::now()).cloned();
        if let Some(found) = kept {
            self.counts.kept.fetch_add(1, Ordering::Relaxed);
            return Ok(LookupResult::Found(found));
        }
        *self.last_key.lock() = key.to_owned();
        if self.is_down() {
            self.counts.spared.fetch_add(1, Ordering::Relaxed);
            return Err(DOWN.to_owned());
        }
        self.query(key, until).await
    }

    /// Queries a key that contains secure DTMF digits. Neither key nor result is cached or used for probes.
    pub async fn query_secret(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
        if self.is_down() {
            self.counts.spared.fetch_add(1, Ordering::Relaxed);
            return Err(DOWN.to_owned());
        }
        self.within(until, self.source.query_secret(key, until)).await
    }

    /// Checks whether the source has recovered, by repeating the most recent query.
    pub async fn probe(&self, until: Instant) -> Result<LookupResult, String> {
        let last = self.last_key.lock().clone();
        if last.is_empty() {
            // A host that verifies secrets may not accept other queries.
            return self.within(until, self.source.query_secret(NOBODYS, until)).await;
        }
        self.query(&last, until).await
    }

    /// Queries the source even if the breaker is open, unless the source has requested a backoff.
    pub async fn query(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
        let answer = self.within(until, self.source.query(key, until)).await;
        if let Ok(LookupResult::Found(found)) = &answer {
            let mut kept = self.kept.lock();
            kept.put(key, found.clone(), Instant::now());
        }
        answer
    }

    /// Runs a request once permits are available, and records its outcome.
    async fn within(
        &self,
        until: Instant,
        asking: impl Future<Output = Result<LookupResult, String>>,
    ) -> Result<LookupResult, String> {
        let begun = Instant::now();
        let rests_until = self.source.backoff_until();
        if let Some(until) = rests_until.filter(|until| *until > begun) {
            self.counts.spared.fetch_add(1, Ordering::Relaxed);
            if until - begun > limits::LOOK_UP_REST_MAX {
                // A long backoff counts as a failure, so that operators get an alarm.
                self.failures.fetch_add(1, Ordering::Relaxed);
            }
            return Err(RESTS.to_owned());
        }
        let answer = match timeout_at(until, self.own.acquire()).await {
            Ok(_own) => {
                let Ok(_all) = timeout_at(until, self.all.acquire()).await else {
                    // Other hosts hold all the permits, which does not count against this one.
                    self.counts.failed.fetch_add(1, Ordering::Relaxed);
                    return Err(FULL.to_owned());
                };
                asking.await
            }
            Err(_) => Err(FULL.to_owned()),
        };
        let took = u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.counts.took_ms.fetch_add(took, Ordering::Relaxed);
        let count = match &answer {
            Ok(LookupResult::Found(_)) => &self.counts.found,
            Ok(LookupResult::Unknown) => &self.counts.unknown,
            Ok(LookupResult::Refused(_)) | Err(_) => &self.counts.failed,
        };
        count.fetch_add(1, Ordering::Relaxed);
        match &answer {
            Ok(answer) => {
                self.failures.store(0, Ordering::Relaxed);
                self.is_down.store(false, Ordering::Relaxed);
                if matches!(answer, LookupResult::Refused(_)) {
                    self.refused.fetch_add(1, Ordering::Relaxed);
                } else {
                    self.refused.store(0, Ordering::Relaxed);
                }
            }
            Err(_) => {
                self.failures.fetch_add(1, Ordering::Relaxed);
            }
        }
        answer
    }

    /// Whether the breaker is open, so that callers fail fast.
    pub fn is_down(&self) -> bool {
        self.is_down.load(Ordering::Relaxed)
    }

    /// Opens the breaker after too many consecutive failures. Returns true only to the caller that opens it.
    pub fn try_trip(&self) -> bool {
        let failures = self.failures.load(Ordering::Relaxed);
        if failures < limits::LOOK_UP_FAILURES || self.is_down.swap(true, Ordering::Relaxed) {
            return false;
        }
        self.outages.fetch_add(1, Ordering::Relaxed);
        true
    }

    /// Whether the source rejects every key, perhaps because its secret was revoked or its address has changed.
    pub fn is_rejecting_all(&self) -> bool {
        let refuses = self.refused.load(Ordering::Relaxed) >= limits::LOOK_UP_REFUSED;
        self.is_refusing.fetch_or(refuses, Ordering::Relaxed);
        refuses
    }

    /// Returns true once, when a source that rejected every key returns a result again.
    pub fn take_recovered(&self) -> bool {
        let refuses = self.refused.load(Ordering::Relaxed) > 0;
        !refuses && self.is_refusing.swap(false, Ordering::Relaxed)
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
            ("kept", &counts.kept),
            ("failed", &counts.failed),
            ("spared", &counts.spared),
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
    use crate::http_client::LATE;

    /// Responds to every key except `hangs`, and counts the queries.
    struct Desk(Arc<AtomicU64>);

    #[async_trait]
    impl LookupCircuit for Desk {
        async fn query(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
            self.0.fetch_add(1, Ordering::Relaxed);
            if key == "hangs" {
                tokio::time::sleep_until(until).await;
                return Err(LATE.to_owned());
            }
            Ok(LookupResult::Found([("state".to_owned(), key.to_owned())].into()))
        }
    }

    fn guarded(at_once: u32) -> (CircuitBreaker, Arc<AtomicU64>) {
        let asked = Arc::new(AtomicU64::new(0));
        let spec = LookupSpec { at_once, keep_ms: 30_000, ..LookupSpec::default() };
        let source = Box::new(Desk(Arc::clone(&asked)));
        let all = Arc::new(Semaphore::new(100));
        (CircuitBreaker::new(source, &spec, all), asked)
    }

    fn soon() -> Instant {
        Instant::now() + Duration::from_millis(800)
    }

    #[tokio::test(start_paused = true)]
    async fn answers_are_used_again_until_they_are_old() {
        let (guarded, asked) = guarded(8);
        for (pause_s, wanted) in [(0, 1), (29, 1), (2, 2)] {
            tokio::time::sleep(Duration::from_secs(pause_s)).await;
            let answer = guarded.query_cached("471100", soon()).await;
            assert!(matches!(answer, Ok(LookupResult::Found(_))), "{answer:?}");
            assert_eq!(asked.load(Ordering::Relaxed), wanted);
        }
        for key in 0..2 * limits::LOOK_UP_ANSWERS_KEPT {
            let answer = guarded.query_cached(&key.to_string(), soon()).await;
            assert!(answer.is_ok());
        }
        let kept = guarded.kept.lock().answers.len();
        assert_eq!(kept, limits::LOOK_UP_ANSWERS_KEPT);
    }

    #[tokio::test(start_paused = true)]
    async fn secret_keys_are_asked_anew_and_kept_nowhere() {
        let (guarded, asked) = guarded(8);
        for wanted in 1..=2 {
            assert!(guarded.query_secret("4711", soon()).await.is_ok());
            assert_eq!(asked.load(Ordering::Relaxed), wanted);
        }
        assert!(guarded.kept.lock().answers.is_empty());
        let nobodys = LookupResult::Found([("state".to_owned(), NOBODYS.to_owned())].into());
        assert_eq!(guarded.probe(soon()).await, Ok(nobodys));
    }

    #[tokio::test(start_paused = true)]
    async fn a_source_that_hangs_is_not_waited_for_any_more() {
        let (guarded, asked) = guarded(8);
        for _ in 0..limits::LOOK_UP_FAILURES {
            assert!(!guarded.try_trip());
            assert!(guarded.query_cached("hangs", soon()).await.is_err());
        }
        assert!(guarded.try_trip() && !guarded.try_trip(), "trips only once");
        let before = Instant::now();
        assert!(guarded.query_cached("471100", soon()).await.is_err());
        assert_eq!(before.elapsed(), Duration::ZERO);
        let questions = u64::from(limits::LOOK_UP_FAILURES);
        assert_eq!(asked.load(Ordering::Relaxed), questions);
        // The probe uses the latest key, not the one that always hangs. One response closes the breaker.
        assert!(guarded.probe(soon()).await.is_ok());
        assert!(!guarded.is_down());
    }

    #[tokio::test(start_paused = true)]
    async fn a_source_is_not_blamed_for_others_that_hang() {
        let source = Box::new(Desk(Arc::default()));
        let no_room = Arc::new(Semaphore::new(0));
        let guarded = CircuitBreaker::new(source, &LookupSpec::default(), no_room);
        for _ in 0..=limits::LOOK_UP_FAILURES {
            assert!(guarded.query_cached("471100", soon()).await.is_err());
            assert!(!guarded.try_trip());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn no_more_questions_are_under_way_than_allowed() {
        let (guarded, asked) = guarded(2);
        let guarded = Arc::new(guarded);
        let (begun, until) = (Instant::now(), soon());
        let callers = (0..10).map(|_| {
            let guarded = Arc::clone(&guarded);
            tokio::spawn(async move { guarded.query_cached("hangs", until).await })
        });
        let callers: Vec<_> = callers.collect();
        tokio::time::sleep(Duration::from_millis(400)).await;
        assert_eq!(asked.load(Ordering::Relaxed), 2, "only two of ten callers reach the source");
        for caller in callers {
            assert!(caller.await.expect("no panic").is_err());
        }
        assert!(begun.elapsed() < Duration::from_millis(810));
    }
}
