//! Logs phones that never answer the digest challenge to their REGISTER. Most of them silently ignore a challenge that
//! offers an algorithm they do not support.
//!
//! Every registration starts without credentials, so a phone is logged only after several consecutive ignored
//! challenges.

use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::time::Instant;

use parking_lot::Mutex;
use smart_default::SmartDefault;
use strowger_platform::rate_limit::{Buckets, source_of};
use tracing::warn;

use crate::limits;
use crate::security::failed_logins::increment_bucket;

#[derive(Default)]
pub struct IgnoredChallenges {
    hasher: RandomState,
    counts: Mutex<Counts>,
}

#[derive(SmartDefault)]
struct Counts {
    /// By source and extension.
    #[default(Buckets::new(limits::LOGIN_FAILURE_ENTRIES_MAX, limits::IGNORED_CHALLENGE_DECAY))]
    phones: Buckets<u64>,
    /// Log rate limit by source.
    #[default(Buckets::new(limits::LOGIN_SOURCES_MAX, limits::LOGIN_LOG_INTERVAL))]
    log_lines: Buckets<IpAddr>,
}

impl IgnoredChallenges {
    /// Counts a challenge. Returns true if the phone has now reached the threshold and was logged.
    pub fn on_challenged(&self, source: IpAddr, extension: &str, now: Instant) -> bool {
        let (phone, source_key) = (self.key(source, extension), source_of(source));
        let (threshold, burst) = (limits::IGNORED_CHALLENGE_THRESHOLD, limits::LOGIN_LOG_BURST);
        let mut counts = self.counts.lock();
        if !counts.phones.has_capacity(&phone, threshold, now) {
            return false;
        }
        increment_bucket(&mut counts.phones, phone, threshold, now);
        let is_due = !counts.phones.has_capacity(&phone, threshold, now);
        let is_logged = is_due
            && counts.log_lines.has_capacity(&source_key, burst, now)
            && counts.log_lines.add(source_key, burst, now);
        if is_logged {
            warn!(
                code = "SW0311",
                %source,
                extension,
                count = threshold,
                "phone is not responding to authentication challenges"
            );
        }
        is_logged
    }

    /// Resets the count when a phone answers, even with a wrong password.
    pub fn on_answered(&self, source: IpAddr, extension: &str) {
        let phone = self.key(source, extension);
        self.counts.lock().phones.reset(&phone);
    }

    fn key(&self, source: IpAddr, extension: &str) -> u64 {
        self.hasher.hash_one((source_of(source), extension))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignored_challenges_are_logged_with_a_rate_limit() {
        let (phones, start) = (IgnoredChallenges::default(), Instant::now());
        let source = "192.0.2.9".parse().expect("valid address");
        let logged = |extension: &str, now: Instant| {
            let warnings = (0..20).filter(|_| phones.on_challenged(source, extension, now));
            warnings.count()
        };
        assert_eq!(logged("1001", start), 1);
        assert_eq!(logged("1002", start), 1, "another phone behind that address");
        let later = start + limits::IGNORED_CHALLENGE_DECAY;
        assert_eq!(logged("1001", later), 1);
    }

    #[test]
    fn answered_challenges_are_not_logged() {
        let (phones, now) = (IgnoredChallenges::default(), Instant::now());
        let source = "192.0.2.9".parse().expect("valid address");
        for _ in 0..20 {
            assert!(!phones.on_challenged(source, "1001", now));
            phones.on_answered(source, "1001");
        }
    }
}
