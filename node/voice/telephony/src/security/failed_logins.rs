//! Throttles failed SIP logins, and reports them in the log, as events and in a metric.
//!
//! Failures are counted per source address and account. After a few, that pair's digest responses are not checked for a
//! while: they are challenged again, exactly like a wrong response. Other phones behind the same address are
//! unaffected, as is the same account elsewhere. A phone registered from the address has its own budget, so that an
//! attacker behind the same NAT cannot lock it out. Knowing the phone's port, Contact or instance gains only that
//! second budget.
//!
//! Only responses to a challenge sent to the same source are counted, so that spoofed datagrams cannot get an innocent
//! source blocked.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use smart_default::SmartDefault;
use strowger_model::command::{Command, FailedLogins};
use strowger_model::limits::FAILED_LOGINS_TOLD;
use strowger_platform::rate_limit::{Buckets, source_of};
use tracing::{debug, warn};

use crate::Shared;
use crate::limits;

/// Commit timeout for a summary. The next summary follows soon.
const PROPOSE: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
pub struct SipLoginAttempt<'a> {
    pub source: IpAddr,
    pub account: &'a str,
    /// A phone of this account is registered from this source, with the same port or Contact.
    pub is_at_home: bool,
}

#[derive(Default)]
pub struct SipLoginThrottle {
    failed: AtomicU64,
    hasher: RandomState,
    guesses: Mutex<Guesses>,
}

#[derive(SmartDefault)]
struct Guesses {
    /// Wrong passwords by source and account. Accounts are stored as hashes only, since any sender
    /// can invent names.
    #[default(Buckets::new(limits::GUESSERS_MAX, limits::GUESS_FORGIVEN_AFTER))]
    pairs: Buckets<u64>,
    #[default(Buckets::new(limits::GUESSERS_MAX, limits::GUESS_FORGIVEN_AFTER))]
    sources: Buckets<IpAddr>,
    #[default(Buckets::new(limits::GUESSERS_MAX, limits::GUESS_FORGIVEN_AFTER))]
    accounts: Buckets<u64>,
    /// Log rate limit by source.
    #[default(Buckets::new(limits::LOGIN_SOURCES_MAX, limits::LOGIN_LINE_EVERY))]
    lines: Buckets<IpAddr>,
    /// Failed logins not reported yet, by source.
    untold: HashMap<IpAddr, FailedLogins>,
    /// Failed logins that did not fit into `unreported`.
    others: u64,
}

impl SipLoginThrottle {
    /// Whether this attempt's digest response should be checked.
    pub fn allows_attempt(&self, attempt: SipLoginAttempt<'_>, now: Instant) -> bool {
        let (source, account, pair) = self.keys(attempt);
        let guesses = self.guesses.lock();
        let noisy = limits::GUESSES_NOISY;
        let is_quiet =
            guesses.sources.has_capacity(&source, noisy, now) && guesses.accounts.has_capacity(&account, noisy, now);
        let allowed =
            if is_quiet || attempt.is_at_home { limits::GUESSES_PER_ACCOUNT } else { limits::GUESSES_WHEN_NOISY };
        guesses.pairs.has_capacity(&pair, allowed, now)
    }

    /// Records a successful login, and forgets the preceding failures as typos.
    pub fn record_success(&self, attempt: SipLoginAttempt<'_>) {
        let (_, _, pair) = self.keys(attempt);
        self.guesses.lock().pairs.reset(&pair);
    }

    pub fn record_failure(&self, attempt: SipLoginAttempt<'_>, now: Instant) {
        let (from, of, pair) = self.keys(attempt);
        {
            let mut guesses = self.guesses.lock();
            increment_bucket(&mut guesses.pairs, pair, limits::GUESSES_PER_ACCOUNT, now);
            increment_bucket(&mut guesses.sources, from, limits::GUESSES_NOISY, now);
            increment_bucket(&mut guesses.accounts, of, limits::GUESSES_NOISY, now);
        }
        self.record_throttled(attempt, now);
    }

    /// Records an attempt that was throttled or used a previous password. It is reported as a failed login but does not
    /// extend the lockout, so a phone that keeps retrying succeeds soon after its password is corrected.
    pub fn record_throttled(&self, attempt: SipLoginAttempt<'_>, now: Instant) {
        let SipLoginAttempt { source, account, .. } = attempt;
        self.failed.fetch_add(1, Ordering::Relaxed);
        let from = source_of(source);
        let mut guesses = self.guesses.lock();
        let Guesses { lines, untold, others, .. } = &mut *guesses;
        let burst = limits::LOGIN_LINES_BURST;
        if lines.has_capacity(&from, burst, now) && lines.add(from, burst, now) {
            warn!(code = "SW0310", %source, account, count = 1, "login failed");
        }
        if untold.len() >= limits::LOGIN_SOURCES_MAX && !untold.contains_key(&source) {
            *others += 1;
            return;
        }
        let told = untold.entry(source).or_insert_with(|| FailedLogins { source, account: String::new(), count: 0 });
        told.account.clear();
        told.account.push_str(account);
        told.count += 1;
    }

    /// Failed logins since the node started.
    pub fn failed_total(&self) -> u64 {
        self.failed.load(Ordering::Relaxed)
    }

    /// Takes the unreported failures: the busiest sources first, and a count of the rest.
    fn sum_up(&self) -> (Vec<FailedLogins>, u64) {
        let (untold, mut others) = {
            let mut guesses = self.guesses.lock();
            let others = std::mem::take(&mut guesses.others);
            (std::mem::take(&mut guesses.untold), others)
        };
        let mut all: Vec<_> = untold.into_values().collect();
        all.sort_by_key(|one| (std::cmp::Reverse(one.count), one.source));
        let rest = all.split_off(all.len().min(FAILED_LOGINS_TOLD));
        others += rest.iter().map(|one| one.count).sum::<u64>();
        (all, others)
    }

    /// The bucket keys for the source, the account, and their pair.
    fn keys(&self, attempt: SipLoginAttempt<'_>) -> (IpAddr, u64, u64) {
        let source = source_of(attempt.source);
        let of = self.hasher.hash_one(attempt.account);
        let pair = self.hasher.hash_one((source, of, attempt.is_at_home));
        (source, of, pair)
    }
}

/// Increments a bucket. A full table is cleared, because searching for an idle bucket each time would be slow during a
/// flood.
pub(crate) fn increment_bucket<K: Eq + std::hash::Hash + Copy>(
    buckets: &mut Buckets<K>,
    key: K,
    limit: u32,
    now: Instant,
) {
    if !buckets.add(key, limit, now) {
        buckets.clear();
        buckets.add(key, limit, now);
    }
}

/// Reports summaries of failed logins in the log and as events. Never returns.
pub async fn run_reporter(shared: Arc<Shared>) {
    loop {
        tokio::time::sleep(limits::LOGINS_SUMMED_UP).await;
        let (failed, others) = shared.logins.sum_up();
        if failed.is_empty() {
            continue;
        }
        // A single failure has already been logged.
        for one in failed.iter().filter(|one| one.count > 1) {
            let FailedLogins { source, account, count } = one;
            warn!(code = "SW0310", %source, account, count, "logins failed");
        }
        if others > 0 {
            warn!(code = "SW0310", count = others, "logins from other sources failed");
        }
        let command = Command::LoginsFailed { node: shared.node, failed };
        if let Err(why) = shared.commands.propose(&command, PROPOSE).await {
            debug!(%why, "cannot commit failed-login events");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from<'a>(source: &str, account: &'a str) -> SipLoginAttempt<'a> {
        SipLoginAttempt { source: source.parse().expect("valid address"), account, is_at_home: false }
    }

    /// How many of a hundred wrong passwords are checked.
    fn judged(logins: &SipLoginThrottle, attempt: SipLoginAttempt<'_>, now: Instant) -> usize {
        let judged = (0..100).filter(|_| {
            let judged = logins.allows_attempt(attempt, now);
            if judged {
                logins.record_failure(attempt, now);
            }
            judged
        });
        judged.count()
    }

    #[test]
    fn a_guesser_has_a_few_tries_and_then_few_more() {
        let (logins, start) = (SipLoginThrottle::default(), Instant::now());
        assert_eq!(judged(&logins, from("192.0.2.1", "1001"), start), 5);
        let later = start + Duration::from_secs(60);
        assert_eq!(judged(&logins, from("192.0.2.1", "1001"), later), 2);
    }

    #[test]
    fn a_guesser_locks_out_neither_neighbours_nor_the_account() {
        let (logins, now) = (SipLoginThrottle::default(), Instant::now());
        for account in 1_000..1_200 {
            judged(&logins, from("192.0.2.1", &account.to_string()), now);
        }
        // Another account behind the same address, and an attacked account from elsewhere.
        assert!(logins.allows_attempt(from("192.0.2.1", "2001"), now));
        assert!(logins.allows_attempt(from("192.0.2.2", "1001"), now));
        // A source with many failures has one attempt at each further account.
        assert_eq!(judged(&logins, from("192.0.2.1", "2002"), now), 1);
    }

    #[test]
    fn a_guesser_does_not_lock_out_a_phone_that_is_at_home() {
        let (logins, now) = (SipLoginThrottle::default(), Instant::now());
        let guesser = from("192.0.2.1", "1001");
        for account in 1_000..1_200 {
            judged(&logins, from("192.0.2.1", &account.to_string()), now);
        }
        assert!(!logins.allows_attempt(guesser, now));
        let phone = SipLoginAttempt { is_at_home: true, ..guesser };
        assert!(logins.allows_attempt(phone, now));
        // Knowing the phone's port or Contact gains an attacker only a few more attempts.
        assert_eq!(judged(&logins, phone, now), 5);
    }

    #[test]
    fn many_sources_have_one_try_each_at_an_account() {
        let (logins, now) = (SipLoginThrottle::default(), Instant::now());
        let tried: usize = (1..=100).map(|n| judged(&logins, from(&format!("192.0.2.{n}"), "1001"), now)).sum();
        assert_eq!(tried, 50 + 90);
    }

    #[test]
    fn right_password_clears_earlier_failures() {
        let (logins, now) = (SipLoginThrottle::default(), Instant::now());
        for _ in 0..4 {
            logins.record_failure(from("192.0.2.1", "1001"), now);
        }
        logins.record_success(from("192.0.2.1", "1001"));
        assert_eq!(judged(&logins, from("192.0.2.1", "1001"), now), 5);
    }

    #[test]
    fn summaries_are_bounded_and_complete() {
        let (logins, now) = (SipLoginThrottle::default(), Instant::now());
        for n in 0..100_u64 {
            for _ in 0..=n {
                logins.record_failure(from(&format!("192.0.2.{n}"), "1001"), now);
            }
        }
        let (told, others) = logins.sum_up();
        assert_eq!(told.len(), FAILED_LOGINS_TOLD);
        assert_eq!(told.first().map(|one| one.count), Some(100));
        let all = told.iter().map(|one| one.count).sum::<u64>() + others;
        assert_eq!((all, logins.failed_total()), (5_050, 5_050));
        assert_eq!(logins.sum_up(), (Vec::new(), 0));
    }
}
