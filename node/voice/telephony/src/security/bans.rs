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
use strowger_cluster::beat;
use strowger_model::command::Command;
use strowger_model::limits::SUSPECTS_TOLD;
use strowger_model::security::ban::{BanLevel, BanReason, Suspect, source_of};
use strowger_platform::rate_limit::Buckets;
use strowger_sip::transport::{Network, SourceRestriction};
use tracing::debug;

use super::failed_logins::{SipLoginAttempt, increment_bucket};
use crate::Shared;
use crate::limits;

/// Suspects are reported in batches at this interval.
const TELL: Duration = Duration::from_millis(500);
/// A lost report is harmless: a source that continues is detected again.
const PROPOSE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub struct BanTracker {
    hasher: RandomState,
    watched: Mutex<Watched>,
}

#[derive(SmartDefault)]
struct Watched {
    /// Wrong passwords by source.
    #[default(Buckets::new(limits::GUESSERS_MAX, limits::GUESS_FORGIVEN_AFTER))]
    guesses: Buckets<IpAddr>,
    /// Wrong passwords by source and account.
    #[default(Buckets::new(limits::GUESSERS_MAX, limits::GUESS_FORGIVEN_AFTER))]
    pairs: Buckets<u64>,
    /// Sources and accounts with a wrong password within the last hour.
    #[default(Buckets::new(limits::GUESSERS_MAX, limits::ACCOUNT_COUNTED_AGAIN))]
    tried: Buckets<u64>,
    /// Distinct accounts tried, by source.
    #[default(Buckets::new(limits::GUESSERS_MAX, limits::ACCOUNT_FORGIVEN_AFTER))]
    accounts: Buckets<IpAddr>,
    /// Requests without credentials by source, since its last successful login.
    #[default(Buckets::new(limits::GUESSERS_MAX, limits::SCAN_FORGIVEN_AFTER))]
    scans: Buckets<IpAddr>,
    /// Sources over a threshold that have not been reported yet.
    found: BTreeMap<(IpAddr, Option<String>, BanReason), Suspect>,
}

impl BanTracker {
    /// Records a wrong password. Phones registered from that source are exempt.
    pub fn on_wrong_password(&self, attempt: SipLoginAttempt<'_>, now: Instant) {
        if attempt.is_at_home {
            return;
        }
        let source = source_of(attempt.source);
        let pair = self.hasher.hash_one((source, attempt.account));
        let mut watched = self.watched.lock();
        let most = limits::GUESSES_PER_ACCOUNT;
        if is_too_much(&mut watched.pairs, pair, most, now) {
            let account = Some(attempt.account.to_owned());
            watched.find(source, account, (BanReason::Guesses, most));
        }
        let most = limits::ACCOUNTS_GUESSED;
        let is_new = watched.tried.has_capacity(&pair, 1, now);
        // Every attempt renews the entry, so a phone that retries a wrong password for days counts as one account.
        increment_bucket(&mut watched.tried, pair, 1, now);
        if is_new && is_too_much(&mut watched.accounts, source, most, now) {
            watched.find(source, None, (BanReason::ManyAccounts, most));
        }
        let most = limits::GUESSES_BANNED;
        if is_too_much(&mut watched.guesses, source, most, now) {
            watched.find(source, None, (BanReason::Guesses, most));
        }
    }

    /// Records a challenge to a request without credentials.
    pub fn on_challenged(&self, source: IpAddr, now: Instant) {
        let source = source_of(source);
        let mut watched = self.watched.lock();
        let most = limits::SCANS_SLOWED;
        if is_too_much(&mut watched.scans, source, most, now) {
            watched.find(source, None, (BanReason::Scan, most));
        }
    }

    /// Resets the scan count after a successful login: the earlier requests were ordinary first attempts.
    pub fn on_authenticated(&self, source: IpAddr) {
        self.watched.lock().scans.reset(&source_of(source));
    }

    fn take(&self) -> Vec<Suspect> {
        let found = std::mem::take(&mut self.watched.lock().found);
        found.into_values().collect()
    }
}

impl Watched {
    fn find(&mut self, source: IpAddr, account: Option<String>, (why, count): (BanReason, u32)) {
        if self.found.len() < SUSPECTS_TOLD {
            let suspect = Suspect { source, account: account.clone(), why, count: u64::from(count) };
            self.found.insert((source, account, why), suspect);
        }
    }
}

/// Increments a counter, and returns true if it reached `max`. It is then reset, so a source is reported once per `max`
/// events.
fn is_too_much<K: Eq + std::hash::Hash + Copy>(buckets: &mut Buckets<K>, key: K, most: u32, now: Instant) -> bool {
    increment_bucket(buckets, key, most, now);
    let is_full = !buckets.has_capacity(&key, most, now);
    if is_full {
        buckets.reset(&key);
    }
    is_full
}

/// Reports this node's suspects, and enforces the replicated bans. Never returns.
pub async fn run(shared: Arc<Shared>, wakes: WakeHub) {
    let mut changed = wakes.cluster();
    let mut every = beat::aligned_interval(TELL);
    hold(&shared);
    loop {
        tokio::select! {
            _ = changed.changed() => hold(&shared),
            _ = every.tick() => tell(&shared).await,
        }
    }
}

async fn tell(shared: &Shared) {
    let suspects = shared.suspects.take();
    if suspects.is_empty() {
        return;
    }
    let command = Command::Suspects { node: shared.node, suspects };
    if let Err(why) = shared.commands.propose(&command, PROPOSE).await {
        debug!(%why, "cannot replicate bans");
    }
}

/// Passes the source and network bans to the SIP transports.
fn hold(shared: &Shared) {
    let held: Vec<(Network, SourceRestriction)> = {
        let state = shared.state.read();
        let rows = state.bans.values();
        let held = rows.filter_map(|row| {
            let how = match row.hold {
                BanLevel::Account => return None,
                BanLevel::Slowed | BanLevel::Logins => SourceRestriction::Slowed,
                BanLevel::Banned => SourceRestriction::Banned,
            };
            // No prefix means a single host.
            let network = Network::new(row.source, row.prefix.unwrap_or(u8::MAX));
            Some((network, how))
        });
        held.collect()
    };
    if let Some(endpoint) = shared.endpoint() {
        endpoint.set_bans(held);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn guesses(suspects: &BanTracker, source: &str, account: &str, now: Instant) {
        let attempt = SipLoginAttempt { source: source.parse().expect("valid address"), account, is_at_home: false };
        suspects.on_wrong_password(attempt, now);
    }

    /// The reported sources, each with its account for a per-account ban.
    fn told(suspects: &BanTracker) -> Vec<(String, Option<String>)> {
        let all = suspects.take().into_iter();
        all.map(|one| (one.source.to_string(), one.account)).collect()
    }

    #[test]
    fn guesses_at_one_account_name_the_account() {
        let (suspects, now) = (BanTracker::default(), Instant::now());
        for _ in 1..limits::GUESSES_PER_ACCOUNT {
            guesses(&suspects, "192.0.2.1", "1001", now);
        }
        assert!(told(&suspects).is_empty());
        guesses(&suspects, "192.0.2.1", "1001", now);
        let account = ("192.0.2.1".to_owned(), Some("1001".to_owned()));
        assert_eq!(told(&suspects), [account]);
        assert!(told(&suspects).is_empty());
    }

    #[test]
    fn guesses_at_many_accounts_name_the_source_once() {
        let (suspects, now) = (BanTracker::default(), Instant::now());
        for account in 0..limits::GUESSES_BANNED + 50 {
            guesses(&suspects, "192.0.2.1", &account.to_string(), now);
        }
        // Once for too many accounts, and once for too many failures.
        let source = ("192.0.2.1".to_owned(), None);
        assert_eq!(told(&suspects), [source.clone(), source]);
    }

    #[test]
    fn one_password_for_many_accounts_names_the_source() {
        let (suspects, now) = (BanTracker::default(), Instant::now());
        // A few phones keep retrying an old password.
        for _ in 1..limits::GUESSES_PER_ACCOUNT {
            for account in 1..limits::ACCOUNTS_GUESSED {
                guesses(&suspects, "192.0.2.1", &account.to_string(), now);
            }
        }
        assert!(told(&suspects).is_empty());
        guesses(&suspects, "192.0.2.1", "1001", now);
        assert_eq!(told(&suspects), [("192.0.2.1".to_owned(), None)]);
    }

    #[test]
    fn phones_that_log_in_are_no_scan() {
        let (suspects, now) = (BanTracker::default(), Instant::now());
        let office = "192.0.2.1".parse().expect("valid address");
        let scanner = "192.0.2.2".parse().expect("valid address");
        for _ in 0..limits::SCANS_SLOWED * 2 {
            suspects.on_challenged(office, now);
            suspects.on_authenticated(office);
        }
        assert!(told(&suspects).is_empty());
        for _ in 0..limits::SCANS_SLOWED {
            suspects.on_challenged(scanner, now);
        }
        assert_eq!(told(&suspects), [("192.0.2.2".to_owned(), None)]);
    }
}
