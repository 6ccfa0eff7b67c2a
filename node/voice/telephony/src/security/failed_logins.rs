//! Throttles failed SIP logins, and reports them in the log, as events and in a metric.
//!
//! Failures are counted per source address and account. After a few, that pair's digest responses are not checked for a
//! while: they are challenged again, exactly like a wrong response. Other phones behind the same address are
//! unaffected, as is the same account elsewhere. A phone registered from the address has its own budget, so that an
//! attacker behind the same NAT cannot lock it out. An attacker who imitates the phone's port, Contact or instance
//! gains only the few attempts in that second budget.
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
use strowger_model::limits::FAILED_LOGINS_REPORTED;
use strowger_platform::rate_limit::{Buckets, source_of};
use tracing::{debug, warn};

use crate::Shared;
use crate::limits;

/// Commit timeout for a summary. The next summary follows soon.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
pub struct SipLoginAttempt<'a> {
    pub source: IpAddr,
    pub account: &'a str,
    /// A phone of this account is registered from this source, with the same port or Contact.
    pub is_known_device: bool,
}

#[derive(Default)]
pub struct SipLoginThrottle {
    failed: AtomicU64,
    hasher: RandomState,
    failures: Mutex<Failures>,
}

#[derive(SmartDefault)]
struct Failures {
    /// Wrong passwords by source and account. Accounts are stored as hashes only, since any sender
    /// can invent names.
    #[default(Buckets::new(limits::LOGIN_FAILURE_ENTRIES_MAX, limits::LOGIN_FAILURE_DECAY))]
    pairs: Buckets<u64>,
    #[default(Buckets::new(limits::LOGIN_FAILURE_ENTRIES_MAX, limits::LOGIN_FAILURE_DECAY))]
    sources: Buckets<IpAddr>,
    #[default(Buckets::new(limits::LOGIN_FAILURE_ENTRIES_MAX, limits::LOGIN_FAILURE_DECAY))]
    accounts: Buckets<u64>,
    /// Log rate limit by source.
    #[default(Buckets::new(limits::LOGIN_SOURCES_MAX, limits::LOGIN_LOG_INTERVAL))]
    log_lines: Buckets<IpAddr>,
    /// Failed logins not reported yet, by source.
    unreported: HashMap<IpAddr, FailedLogins>,
    /// Failed logins that did not fit into `unreported`.
    overflow: u64,
}

impl SipLoginThrottle {
    /// Whether this attempt's digest response should be checked.
    pub fn allows_attempt(&self, attempt: SipLoginAttempt<'_>, now: Instant) -> bool {
        let (source, account, pair) = self.keys(attempt);
        let failures = self.failures.lock();
        let threshold = limits::LOGIN_ATTACK_THRESHOLD;
        let is_below_threshold = failures.sources.has_capacity(&source, threshold, now)
            && failures.accounts.has_capacity(&account, threshold, now);
        let limit = if is_below_threshold || attempt.is_known_device {
            limits::LOGIN_FAILURES_PER_ACCOUNT
        } else {
            limits::LOGIN_FAILURES_UNDER_ATTACK
        };
        failures.pairs.has_capacity(&pair, limit, now)
    }

    /// Records a successful login, and forgets the preceding failures as typos.
    pub fn record_success(&self, attempt: SipLoginAttempt<'_>) {
        let (_, _, pair) = self.keys(attempt);
        self.failures.lock().pairs.reset(&pair);
    }

    pub fn record_failure(&self, attempt: SipLoginAttempt<'_>, now: Instant) {
        let (source, account_hash, pair) = self.keys(attempt);
        {
            let mut failures = self.failures.lock();
            increment_bucket(&mut failures.pairs, pair, limits::LOGIN_FAILURES_PER_ACCOUNT, now);
            increment_bucket(&mut failures.sources, source, limits::LOGIN_ATTACK_THRESHOLD, now);
            increment_bucket(&mut failures.accounts, account_hash, limits::LOGIN_ATTACK_THRESHOLD, now);
        }
        self.record_throttled(attempt, now);
    }

    /// Records an attempt that was throttled or used a previous password. It is reported as a failed login but does not
    /// extend the lockout, so a phone that keeps retrying succeeds soon after its password is corrected.
    pub fn record_throttled(&self, attempt: SipLoginAttempt<'_>, now: Instant) {
        let SipLoginAttempt { source, account, .. } = attempt;
        self.failed.fetch_add(1, Ordering::Relaxed);
        let source_key = source_of(source);
        let mut failures = self.failures.lock();
        let Failures { log_lines, unreported, overflow, .. } = &mut *failures;
        let burst = limits::LOGIN_LOG_BURST;
        if log_lines.has_capacity(&source_key, burst, now) && log_lines.add(source_key, burst, now) {
            warn!(code = "SW0310", %source, account, count = 1, "login failed");
        }
        if unreported.len() >= limits::LOGIN_SOURCES_MAX && !unreported.contains_key(&source) {
            *overflow += 1;
            return;
        }
        let entry =
            unreported.entry(source).or_insert_with(|| FailedLogins { source, account: String::new(), count: 0 });
        entry.account.clear();
        entry.account.push_str(account);
        entry.count += 1;
    }

    /// Failed logins since the node started.
    pub fn failed_total(&self) -> u64 {
        self.failed.load(Ordering::Relaxed)
    }

    /// Takes the unreported failures: the busiest sources first, and a count of the rest.
    fn take_summary(&self) -> (Vec<FailedLogins>, u64) {
        let (unreported, mut overflow) = {
            let mut failures = self.failures.lock();
            let overflow = std::mem::take(&mut failures.overflow);
            (std::mem::take(&mut failures.unreported), overflow)
        };
        let mut by_source: Vec<_> = unreported.into_values().collect();
        by_source.sort_by_key(|logins| (std::cmp::Reverse(logins.count), logins.source));
        let rest = by_source.split_off(by_source.len().min(FAILED_LOGINS_REPORTED));
        overflow += rest.iter().map(|logins| logins.count).sum::<u64>();
        (by_source, overflow)
    }

    /// The bucket keys for the source, the account, and their pair.
    fn keys(&self, attempt: SipLoginAttempt<'_>) -> (IpAddr, u64, u64) {
        let source = source_of(attempt.source);
        let account_hash = self.hasher.hash_one(attempt.account);
        let pair = self.hasher.hash_one((source, account_hash, attempt.is_known_device));
        (source, account_hash, pair)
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
        tokio::time::sleep(limits::LOGIN_SUMMARY_INTERVAL).await;
        let (failed, overflow) = shared.logins.take_summary();
        if failed.is_empty() {
            continue;
        }
        // A single failure has already been logged.
        for logins in failed.iter().filter(|logins| logins.count > 1) {
            let FailedLogins { source, account, count } = logins;
            warn!(code = "SW0310", %source, account, count, "logins failed");
        }
        if overflow > 0 {
            warn!(code = "SW0310", count = overflow, "logins from other sources failed");
        }
        let command = Command::LoginsFailed { node: shared.node, failed };
        if let Err(reason) = shared.commands.propose(&command, PROPOSE_TIMEOUT).await {
            debug!(%reason, "cannot commit failed-login events");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attempt_from<'a>(source: &str, account: &'a str) -> SipLoginAttempt<'a> {
        SipLoginAttempt { source: source.parse().expect("valid address"), account, is_known_device: false }
    }

    /// How many of a hundred wrong passwords are checked.
    fn checked_attempts(logins: &SipLoginThrottle, attempt: SipLoginAttempt<'_>, now: Instant) -> usize {
        let checked = (0..100).filter(|_| {
            let is_checked = logins.allows_attempt(attempt, now);
            if is_checked {
                logins.record_failure(attempt, now);
            }
            is_checked
        });
        checked.count()
    }

    #[test]
    fn failed_logins_get_a_small_burst_and_slow_refill() {
        let (logins, start) = (SipLoginThrottle::default(), Instant::now());
        assert_eq!(checked_attempts(&logins, attempt_from("192.0.2.1", "1001"), start), 5);
        let later = start + Duration::from_secs(60);
        assert_eq!(checked_attempts(&logins, attempt_from("192.0.2.1", "1001"), later), 2);
    }

    #[test]
    fn attacker_cannot_lock_out_neighbours_or_the_account() {
        let (logins, now) = (SipLoginThrottle::default(), Instant::now());
        for account in 1_000..1_200 {
            checked_attempts(&logins, attempt_from("192.0.2.1", &account.to_string()), now);
        }
        // Another account behind the same address, and an attacked account from elsewhere.
        assert!(logins.allows_attempt(attempt_from("192.0.2.1", "2001"), now));
        assert!(logins.allows_attempt(attempt_from("192.0.2.2", "1001"), now));
        // A source with many failures has one attempt at each further account.
        assert_eq!(checked_attempts(&logins, attempt_from("192.0.2.1", "2002"), now), 1);
    }

    #[test]
    fn attacker_cannot_lock_out_a_registered_phone() {
        let (logins, now) = (SipLoginThrottle::default(), Instant::now());
        let attacker = attempt_from("192.0.2.1", "1001");
        for account in 1_000..1_200 {
            checked_attempts(&logins, attempt_from("192.0.2.1", &account.to_string()), now);
        }
        assert!(!logins.allows_attempt(attacker, now));
        let phone = SipLoginAttempt { is_known_device: true, ..attacker };
        assert!(logins.allows_attempt(phone, now));
        // Knowing the phone's port or Contact gains an attacker only a few more attempts.
        assert_eq!(checked_attempts(&logins, phone, now), 5);
    }

    #[test]
    fn distributed_attack_gets_one_attempt_per_source() {
        let (logins, now) = (SipLoginThrottle::default(), Instant::now());
        let tried: usize =
            (1..=100).map(|n| checked_attempts(&logins, attempt_from(&format!("192.0.2.{n}"), "1001"), now)).sum();
        assert_eq!(tried, 50 + 90);
    }

    #[test]
    fn successful_login_clears_earlier_failures() {
        let (logins, now) = (SipLoginThrottle::default(), Instant::now());
        for _ in 0..4 {
            logins.record_failure(attempt_from("192.0.2.1", "1001"), now);
        }
        logins.record_success(attempt_from("192.0.2.1", "1001"));
        assert_eq!(checked_attempts(&logins, attempt_from("192.0.2.1", "1001"), now), 5);
    }

    #[test]
    fn summaries_are_bounded_and_complete() {
        let (logins, now) = (SipLoginThrottle::default(), Instant::now());
        for n in 0..100_u64 {
            for _ in 0..=n {
                logins.record_failure(attempt_from(&format!("192.0.2.{n}"), "1001"), now);
            }
        }
        let (summary, overflow) = logins.take_summary();
        assert_eq!(summary.len(), FAILED_LOGINS_REPORTED);
        assert_eq!(summary.first().map(|logins| logins.count), Some(100));
        let total = summary.iter().map(|logins| logins.count).sum::<u64>() + overflow;
        assert_eq!((total, logins.failed_total()), (5_050, 5_050));
        assert_eq!(logins.take_summary(), (Vec::new(), 0));
    }
}
