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
    #[default(Buckets::new(limits::GUESSERS_MAX, limits::UNANSWERED_FORGOTTEN_AFTER))]
    phones: Buckets<u64>,
    /// Log rate limit by source.
    #[default(Buckets::new(limits::LOGIN_SOURCES_MAX, limits::LOGIN_LINE_EVERY))]
    lines: Buckets<IpAddr>,
}

impl IgnoredChallenges {
    /// Counts a challenge. Returns true if the phone has now reached the threshold and was logged.
    pub fn on_challenged(&self, source: IpAddr, extension: &str, now: Instant) -> bool {
        let (phone, from) = (self.key(source, extension), source_of(source));
        let (most, burst) = (limits::UNANSWERED_TOLD, limits::LOGIN_LINES_BURST);
        let mut counts = self.counts.lock();
        if !counts.phones.has_capacity(&phone, most, now) {
            return false;
        }
        increment_bucket(&mut counts.phones, phone, most, now);
        let is_due = !counts.phones.has_capacity(&phone, most, now);
        let is_told = is_due && counts.lines.has_capacity(&from, burst, now) && counts.lines.add(from, burst, now);
        if is_told {
            warn!(
                code = "SW0311",
                %source,
                extension,
                count = most,
                "phone is not responding to authentication challenges"
            );
        }
        is_told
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
    fn phone_that_never_answers_is_told_once_in_a_while() {
        let (phones, start) = (IgnoredChallenges::default(), Instant::now());
        let source = "192.0.2.9".parse().expect("valid address");
        let told = |extension: &str, now: Instant| {
            let asked = (0..20).filter(|_| phones.on_challenged(source, extension, now));
            asked.count()
        };
        assert_eq!(told("1001", start), 1);
        assert_eq!(told("1002", start), 1, "another phone behind that address");
        let later = start + limits::UNANSWERED_FORGOTTEN_AFTER;
        assert_eq!(told("1001", later), 1);
    }

    #[test]
    fn phone_that_answers_is_never_told() {
        let (phones, now) = (IgnoredChallenges::default(), Instant::now());
        let source = "192.0.2.9".parse().expect("valid address");
        for _ in 0..20 {
            assert!(!phones.on_challenged(source, "1001", now));
            phones.on_answered(source, "1001");
        }
    }
}
