//! Keeps a slow or dead host from harming calls: bounds how many questions are under way, uses answers
//! again, and notices when a host does not answer any more.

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

/// Where answers come from.
#[async_trait]
pub trait LookupCircuit: Send + Sync + 'static {
    /// Asks about a key, and gives up at this time or a moment later.
    ///
    /// # Errors
    /// Why there is no answer, in words for operators. Only a failure of the source itself is an error: whatever
    /// depends on the key must not keep other callers from being answered.
    async fn query(&self, key: &str, until: Instant) -> Result<LookupResult, String>;

    /// Asks about a key with secret digits in it. Nobody on the way may write it down.
    ///
    /// # Errors
    /// As for [`LookupCircuit::query`]. The words must not repeat the key: operators read them.
    async fn query_secret(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
        self.query(key, until).await
    }

    /// Until when the source wants to be left alone, if it has said so.
    fn backoff_until(&self) -> Option<Instant> {
        None
    }
}

const FULL: &str = "too many concurrent requests";

const RESTS: &str = "backing off at the server's request";

const DOWN: &str = "circuit breaker open after recent failures";

/// The key about which the node itself asks if callers have typed nothing but secret digits.
const NOBODYS: &str = "0";

/// Answers that are used again for the same key.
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

/// Questions since the start, by outcome.
#[derive(Debug, Default)]
struct Counts {
    found: AtomicU64,
    unknown: AtomicU64,
    kept: AtomicU64,
    failed: AtomicU64,
    spared: AtomicU64,
    took_ms: AtomicU64,
}

/// A source with its guard.
pub struct CircuitBreaker {
    source: Box<dyn LookupCircuit>,
    own: Semaphore,
    all: Arc<Semaphore>,
    kept: Mutex<Kept>,
    failures: AtomicU32,
    is_down: AtomicBool,
    /// Keys in a row about which the source has refused to tell anything.
    refused: AtomicU32,
    /// Operators were told of that.
    is_refusing: AtomicBool,
    outages: AtomicU32,
    /// The key that a caller has asked about last, also if the caller did not wait. Secret ones are not among them.
    last_key: Mutex<String>,
    counts: Counts,
}

impl CircuitBreaker {
    /// A source that is asked within the bounds of `spec`, and of `all` together with others.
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

    /// The answer for a caller: one that is kept, or a new one. While the source is down, the caller does
    /// not wait.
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

    /// The answer about a key with secret digits in it. Neither is kept for others, nor for the node's own questions.
    pub async fn query_secret(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
        if self.is_down() {
            self.counts.spared.fetch_add(1, Ordering::Relaxed);
            return Err(DOWN.to_owned());
        }
        self.within(until, self.source.query_secret(key, until)).await
    }

    /// Asks by itself whether the source answers again, in the way in which callers have asked last.
    pub async fn probe(&self, until: Instant) -> Result<LookupResult, String> {
        let last = self.last_key.lock().clone();
        if last.is_empty() {
            // A host that knows secret digits may take no other questions.
            return self.within(until, self.source.query_secret(NOBODYS, until)).await;
        }
        self.query(&last, until).await
    }

    /// Asks the source although it may be down, unless it wants to be left alone.
    pub async fn query(&self, key: &str, until: Instant) -> Result<LookupResult, String> {
        let answer = self.within(until, self.source.query(key, until)).await;
        if let Ok(LookupResult::Found(found)) = &answer {
            let mut kept = self.kept.lock();
            kept.put(key, found.clone(), Instant::now());
        }
        answer
    }

    /// Carries out a question when there is room for it, and notes how that went.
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
                // Nobody gets an answer for long, and operators should know.
                self.failures.fetch_add(1, Ordering::Relaxed);
            }
            return Err(RESTS.to_owned());
        }
        let answer = match timeout_at(until, self.own.acquire()).await {
            Ok(_own) => {
                let Ok(_all) = timeout_at(until, self.all.acquire()).await else {
                    // Other hosts hang. That is no failure of this one.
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

    /// True while callers do not wait for this source, because it has not answered lately.
    pub fn is_down(&self) -> bool {
        self.is_down.load(Ordering::Relaxed)
    }

    /// Notes that the source is down if too many questions in a row had no answer. True only for the
    /// first one who asks.
    pub fn try_trip(&self) -> bool {
        let failures = self.failures.load(Ordering::Relaxed);
        if failures < limits::LOOK_UP_FAILURES || self.is_down.swap(true, Ordering::Relaxed) {
            return false;
        }
        self.outages.fetch_add(1, Ordering::Relaxed);
        true
    }

    /// True if the source refuses to tell anything, whatever the key: its secret may be void, or its address
    /// have moved.
    pub fn is_rejecting_all(&self) -> bool {
        let refuses = self.refused.load(Ordering::Relaxed) >= limits::LOOK_UP_REFUSED;
        self.is_refusing.fetch_or(refuses, Ordering::Relaxed);
        refuses
    }

    /// True once after that, when the source has told something again.
    pub fn take_recovered(&self) -> bool {
        let refuses = self.refused.load(Ordering::Relaxed) > 0;
        !refuses && self.is_refusing.swap(false, Ordering::Relaxed)
    }

    pub fn outages(&self) -> u32 {
        self.outages.load(Ordering::Relaxed)
    }

    /// Questions since the start, by outcome.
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

    /// Time that the source has taken since the start, ms.
    pub fn total_latency_ms(&self) -> u64 {
        self.counts.took_ms.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http_client::LATE;

    /// Answers as long as it is asked about other keys than `hangs`, and counts the questions.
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
        assert!(guarded.try_trip() && !guarded.try_trip(), "told once");
        let before = Instant::now();
        assert!(guarded.query_cached("471100", soon()).await.is_err());
        assert_eq!(before.elapsed(), Duration::ZERO);
        let questions = u64::from(limits::LOOK_UP_FAILURES);
        assert_eq!(asked.load(Ordering::Relaxed), questions);
        // The node asks by itself, and not about a key that hangs for ever. One answer is enough.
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
        assert_eq!(asked.load(Ordering::Relaxed), 2, "of ten callers");
        for caller in callers {
            assert!(caller.await.expect("no panic").is_err());
        }
        assert!(begun.elapsed() < Duration::from_millis(810));
    }
}
