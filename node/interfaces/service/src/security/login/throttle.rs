//! Rate limits for failed logins, per node.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use smart_default::SmartDefault;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::rate_limit::{Buckets, source_of};
use strowger_platform::secrets::secret_hash;

/// Burst and refill interval for one account from one address.
const PAIR: (u32, Duration) = (10, Duration::from_secs(120));
/// The limit per account. It is looser than [`PAIR`], so that one address cannot lock a user out.
const ACCOUNT: (u32, Duration) = (30, Duration::from_secs(60));
/// The limit per address, which a whole office may share.
const SOURCE: (u32, Duration) = (100, Duration::from_secs(3));
/// Maximum buckets of each kind. Password hashing is too slow for failed logins to fill this many within one refill
/// interval.
const BUCKETS_MAX: usize = 100_000;

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Attempt {
    account: [u8; 32],
    source: IpAddr,
}

impl Attempt {
    /// The user's revision is part of the key, so resetting the user lifts the limit on every node.
    pub(super) fn new(name: &str, revision: u64, source: IpAddr) -> Self {
        Self { account: secret_hash(&format!("{revision} {name}")), source: source_of(source) }
    }
}

#[derive(SmartDefault)]
pub(super) struct Throttle {
    #[default(Buckets::new(BUCKETS_MAX, PAIR.1))]
    pairs: Buckets<Attempt>,
    #[default(Buckets::new(BUCKETS_MAX, ACCOUNT.1))]
    accounts: Buckets<[u8; 32]>,
    #[default(Buckets::new(BUCKETS_MAX, SOURCE.1))]
    sources: Buckets<IpAddr>,
}

impl Throttle {
    pub(super) fn check(&self, attempt: Attempt, now: Instant) -> Result<(), OperatorError> {
        if self.pairs.has_capacity(&attempt, PAIR.0, now)
            && self.accounts.has_capacity(&attempt.account, ACCOUNT.0, now)
            && self.sources.has_capacity(&attempt.source, SOURCE.0, now)
        {
            return Ok(());
        }
        Err(OperatorError::new(code::LOGIN_THROTTLED, "too many failed logins", "try again in two minutes"))
    }

    pub(super) fn count_failure(&mut self, attempt: Attempt, now: Instant) {
        self.pairs.add(attempt, PAIR.0, now);
        self.accounts.add(attempt.account, ACCOUNT.0, now);
        self.sources.add(attempt.source, SOURCE.0, now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_limited_by_pair_account_and_source() {
        let admitted = |attempt: &dyn Fn(u8) -> (u8, u8)| {
            let (mut throttle, now) = (Throttle::default(), Instant::now());
            (0..200).map(attempt).position(|(user, host)| {
                let attempt = Attempt::new(&user.to_string(), 1, [192, 0, 2, host].into());
                let is_refused = throttle.check(attempt, now).is_err();
                throttle.count_failure(attempt, now);
                is_refused
            })
        };
        assert_eq!(admitted(&|_| (1, 1)), Some(10));
        assert_eq!(admitted(&|host| (1, host)), Some(30));
        assert_eq!(admitted(&|user| (user, 1)), Some(100));
        assert_eq!(admitted(&|both| (both, both)), None);
    }
}
