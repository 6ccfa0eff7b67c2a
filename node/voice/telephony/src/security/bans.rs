//! Sources that guess passwords or search for accounts: this node notices them and tells the others. The state
//! decides how far each is held back, and every node does so within a second.
//!
//! Only wrong answers to a challenge that was sent to their source count as guesses. Requests that are asked for
//! a password and never give one may have a forged sender: such a source is slowed down at most.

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

/// Sources are told together, this often at most.
const TELL: Duration = Duration::from_millis(500);
/// How long a command may take. A source that goes on is noticed again.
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
    /// The same by source and account.
    #[default(Buckets::new(limits::GUESSERS_MAX, limits::GUESS_FORGIVEN_AFTER))]
    pairs: Buckets<u64>,
    /// Sources and accounts with a wrong password within the last hour.
    #[default(Buckets::new(limits::GUESSERS_MAX, limits::ACCOUNT_COUNTED_AGAIN))]
    tried: Buckets<u64>,
    /// How many accounts were tried, by source.
    #[default(Buckets::new(limits::GUESSERS_MAX, limits::ACCOUNT_FORGIVEN_AFTER))]
    accounts: Buckets<IpAddr>,
    /// Requests without a password by source, since one from there had the right one.
    #[default(Buckets::new(limits::GUESSERS_MAX, limits::SCAN_FORGIVEN_AFTER))]
    scans: Buckets<IpAddr>,
    /// Sources that did too much, and are not told yet.
    found: BTreeMap<(IpAddr, Option<String>, BanReason), Suspect>,
}

impl BanTracker {
    /// A password was wrong. Phones that are registered from there do not count.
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
        increment_bucket(&mut watched.tried, pair, 1, now);
        if is_new && is_too_much(&mut watched.accounts, source, most, now) {
            watched.find(source, None, (BanReason::ManyAccounts, most));
        }
        let most = limits::GUESSES_BANNED;
        if is_too_much(&mut watched.guesses, source, most, now) {
            watched.find(source, None, (BanReason::Guesses, most));
        }
    }

    /// A sender is asked for a password, and has given none.
    pub fn on_challenged(&self, source: IpAddr, now: Instant) {
        let source = source_of(source);
        let mut watched = self.watched.lock();
        let most = limits::SCANS_SLOWED;
        if is_too_much(&mut watched.scans, source, most, now) {
            watched.find(source, None, (BanReason::Scan, most));
        }
    }

    /// A sender there has the right password: the requests without one were the beginnings of logins.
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

/// Counts one. True if that is too much; then counting begins anew, so that a source is told no more often than it
/// goes so far.
fn is_too_much<K: Eq + std::hash::Hash + Copy>(buckets: &mut Buckets<K>, key: K, most: u32, now: Instant) -> bool {
    increment_bucket(buckets, key, most, now);
    let is_full = !buckets.has_capacity(&key, most, now);
    if is_full {
        buckets.reset(&key);
    }
    is_full
}

/// Tells what was noticed here, and holds back those whom the state names, for ever.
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

/// Tells the transports which sources and networks are held back as a whole.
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
            // Without a prefix, the source is one.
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
        let attempt = SipLoginAttempt { source: source.parse().expect("an address"), account, is_at_home: false };
        suspects.on_wrong_password(attempt, now);
    }

    /// The sources that are told, and the account if it is one.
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
        // For many accounts, and for many guesses.
        let source = ("192.0.2.1".to_owned(), None);
        assert_eq!(told(&suspects), [source.clone(), source]);
    }

    #[test]
    fn one_password_for_many_accounts_names_the_source() {
        let (suspects, now) = (BanTracker::default(), Instant::now());
        // A few phones with an old password try it again and again.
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
        let office = "192.0.2.1".parse().expect("an address");
        let scanner = "192.0.2.2".parse().expect("an address");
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
