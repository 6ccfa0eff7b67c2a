//! Detects password guessing and account scans, and reports them to the cluster. The state machine decides the ban
//! level, and every node enforces it within a second.
//!
//! Only wrong responses to a challenge sent to the same source count as guesses. Requests that never answer a challenge
//! may be spoofed, so their source is throttled at most.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use smart_default::SmartDefault;
use strowger_actors::wake::WakeHub;
use strowger_cluster::ticker;
use strowger_model::command::Command;
use strowger_model::limits::SUSPECTS_PER_COMMAND;
use strowger_model::security::ban::{BanLevel, BanReason, Suspect, source_of};
use strowger_platform::rate_limit::Buckets;
use strowger_sip::transport::{Network, SourceRestriction};
use tracing::debug;

use super::failed_logins::{SipLoginAttempt, increment_bucket};
use crate::Shared;
use crate::limits;

/// Suspects are reported in batches at this interval.
const REPORT_INTERVAL: Duration = Duration::from_millis(500);
/// A lost report is harmless: a source that continues is detected again.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Default)]
pub struct BanTracker {
    hasher: RandomState,
    counters: Mutex<Counters>,
}

#[derive(SmartDefault)]
struct Counters {
    /// Wrong passwords by source.
    #[default(Buckets::new(limits::LOGIN_FAILURE_ENTRIES_MAX, limits::LOGIN_FAILURE_DECAY))]
    failures: Buckets<IpAddr>,
    /// Wrong passwords by source and account.
    #[default(Buckets::new(limits::LOGIN_FAILURE_ENTRIES_MAX, limits::LOGIN_FAILURE_DECAY))]
    pairs: Buckets<u64>,
    /// Sources and accounts with a wrong password within the last hour.
    #[default(Buckets::new(limits::LOGIN_FAILURE_ENTRIES_MAX, limits::FAILED_ACCOUNT_RECOUNT_AFTER))]
    recent_pairs: Buckets<u64>,
    /// Distinct accounts tried, by source.
    #[default(Buckets::new(limits::LOGIN_FAILURE_ENTRIES_MAX, limits::FAILED_ACCOUNT_DECAY))]
    accounts: Buckets<IpAddr>,
    /// Requests without credentials by source, since its last successful login.
    #[default(Buckets::new(limits::LOGIN_FAILURE_ENTRIES_MAX, limits::SCAN_DECAY))]
    scans: Buckets<IpAddr>,
    /// Sources over a threshold that have not been reported yet.
    suspects: BTreeMap<(IpAddr, Option<String>, BanReason), Suspect>,
}

impl BanTracker {
    /// Records a wrong password. Phones registered from that source are exempt.
    pub fn on_wrong_password(&self, attempt: SipLoginAttempt<'_>, now: Instant) {
        if attempt.is_known_device {
            return;
        }
        let source = source_of(attempt.source);
        let pair = self.hasher.hash_one((source, attempt.account));
        let mut counters = self.counters.lock();
        let threshold = limits::LOGIN_FAILURES_PER_ACCOUNT;
        if reaches_threshold(&mut counters.pairs, pair, threshold, now) {
            let account = Some(attempt.account.to_owned());
            counters.add_suspect(source, account, (BanReason::BruteForce, threshold));
        }
        let threshold = limits::BAN_FAILED_ACCOUNTS;
        let is_new = counters.recent_pairs.has_capacity(&pair, 1, now);
        // Every attempt renews the entry, so a phone that retries a wrong password for days counts as one account.
        increment_bucket(&mut counters.recent_pairs, pair, 1, now);
        if is_new && reaches_threshold(&mut counters.accounts, source, threshold, now) {
            counters.add_suspect(source, None, (BanReason::ManyAccounts, threshold));
        }
        let threshold = limits::BAN_LOGIN_FAILURES;
        if reaches_threshold(&mut counters.failures, source, threshold, now) {
            counters.add_suspect(source, None, (BanReason::BruteForce, threshold));
        }
    }

    /// Records a challenge to a request without credentials.
    pub fn on_challenged(&self, source: IpAddr, now: Instant) {
        let source = source_of(source);
        let mut counters = self.counters.lock();
        let threshold = limits::SCAN_THRESHOLD;
        if reaches_threshold(&mut counters.scans, source, threshold, now) {
            counters.add_suspect(source, None, (BanReason::Scan, threshold));
        }
    }

    /// Resets the scan count after a successful login: the earlier requests were ordinary first attempts.
    pub fn on_authenticated(&self, source: IpAddr) {
        self.counters.lock().scans.reset(&source_of(source));
    }

    fn take_suspects(&self) -> Vec<Suspect> {
        let found = std::mem::take(&mut self.counters.lock().suspects);
        found.into_values().collect()
    }
}

impl Counters {
    fn add_suspect(&mut self, source: IpAddr, account: Option<String>, (cause, count): (BanReason, u32)) {
        if self.suspects.len() < SUSPECTS_PER_COMMAND {
            let suspect = Suspect { source, account: account.clone(), cause, count: u64::from(count) };
            self.suspects.insert((source, account, cause), suspect);
        }
    }
}

/// Increments a counter, and returns true if it reached `max`. It is then reset, so a source is reported once per `max`
/// events.
fn reaches_threshold<K: Eq + std::hash::Hash + Copy>(buckets: &mut Buckets<K>, key: K, max: u32, now: Instant) -> bool {
    increment_bucket(buckets, key, max, now);
    let is_full = !buckets.has_capacity(&key, max, now);
    if is_full {
        buckets.reset(&key);
    }
    is_full
}

/// Reports this node's suspects, and enforces the replicated bans. Never returns.
pub async fn run(shared: Arc<Shared>, wakes: WakeHub) {
    let mut changed = wakes.cluster();
    let mut interval = ticker::aligned_interval(REPORT_INTERVAL);
    apply_bans(&shared);
    loop {
        tokio::select! {
            _ = changed.changed() => apply_bans(&shared),
            _ = interval.tick() => report_suspects(&shared).await,
        }
    }
}

async fn report_suspects(shared: &Shared) {
    let suspects = shared.bans.take_suspects();
    if suspects.is_empty() {
        return;
    }
    let command = Command::Suspects { node: shared.node, suspects };
    if let Err(reason) = shared.commands.propose(&command, PROPOSE_TIMEOUT).await {
        debug!(%reason, "cannot replicate bans");
    }
}

/// Passes the source and network bans to the SIP transports.
fn apply_bans(shared: &Shared) {
    let bans: Vec<(Network, SourceRestriction)> = {
        let state = shared.state.read();
        let rows = state.bans.values();
        let bans = rows.filter_map(|row| {
            let restriction = match row.level {
                BanLevel::Account => return None,
                BanLevel::Throttled | BanLevel::Logins => SourceRestriction::Throttled,
                BanLevel::Banned => SourceRestriction::Banned,
            };
            // No prefix means a single host.
            let network = Network::new(row.source, row.prefix.unwrap_or(u8::MAX));
            Some((network, restriction))
        });
        bans.collect()
    };
    if let Some(endpoint) = shared.endpoint() {
        endpoint.set_bans(bans);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fail_login(tracker: &BanTracker, source: &str, account: &str, now: Instant) {
        let attempt =
            SipLoginAttempt { source: source.parse().expect("valid address"), account, is_known_device: false };
        tracker.on_wrong_password(attempt, now);
    }

    /// The reported sources, each with its account for a per-account ban.
    fn reported(tracker: &BanTracker) -> Vec<(String, Option<String>)> {
        let all = tracker.take_suspects().into_iter();
        all.map(|suspect| (suspect.source.to_string(), suspect.account)).collect()
    }

    #[test]
    fn brute_force_on_one_account_reports_the_account() {
        let (tracker, now) = (BanTracker::default(), Instant::now());
        for _ in 1..limits::LOGIN_FAILURES_PER_ACCOUNT {
            fail_login(&tracker, "192.0.2.1", "1001", now);
        }
        assert!(reported(&tracker).is_empty());
        fail_login(&tracker, "192.0.2.1", "1001", now);
        let account = ("192.0.2.1".to_owned(), Some("1001".to_owned()));
        assert_eq!(reported(&tracker), [account]);
        assert!(reported(&tracker).is_empty());
    }

    #[test]
    fn brute_force_on_many_accounts_reports_source_once_per_reason() {
        let (tracker, now) = (BanTracker::default(), Instant::now());
        for account in 0..limits::BAN_LOGIN_FAILURES + 50 {
            fail_login(&tracker, "192.0.2.1", &account.to_string(), now);
        }
        // Once for too many accounts, and once for too many failures.
        let source = ("192.0.2.1".to_owned(), None);
        assert_eq!(reported(&tracker), [source.clone(), source]);
    }

    #[test]
    fn password_spraying_reports_the_source() {
        let (tracker, now) = (BanTracker::default(), Instant::now());
        // A few phones keep retrying an old password.
        for _ in 1..limits::LOGIN_FAILURES_PER_ACCOUNT {
            for account in 1..limits::BAN_FAILED_ACCOUNTS {
                fail_login(&tracker, "192.0.2.1", &account.to_string(), now);
            }
        }
        assert!(reported(&tracker).is_empty());
        fail_login(&tracker, "192.0.2.1", "1001", now);
        assert_eq!(reported(&tracker), [("192.0.2.1".to_owned(), None)]);
    }

    #[test]
    fn successful_logins_do_not_count_as_a_scan() {
        let (tracker, now) = (BanTracker::default(), Instant::now());
        let office = "192.0.2.1".parse().expect("valid address");
        let scanner = "192.0.2.2".parse().expect("valid address");
        for _ in 0..limits::SCAN_THRESHOLD * 2 {
            tracker.on_challenged(office, now);
            tracker.on_authenticated(office);
        }
        assert!(reported(&tracker).is_empty());
        for _ in 0..limits::SCAN_THRESHOLD {
            tracker.on_challenged(scanner, now);
        }
        assert_eq!(reported(&tracker), [("192.0.2.2".to_owned(), None)]);
    }
}
