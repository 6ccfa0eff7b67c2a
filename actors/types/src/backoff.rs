//! Exponential backoff. It uses no clock or randomness, so the state machine can use it too.

use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    first: Duration,
    max: Duration,
}

impl Backoff {
    pub const fn new(first: Duration, max: Duration) -> Self {
        Self { first, max }
    }

    pub const fn from_secs(first: u64, max: u64) -> Self {
        Self::new(Duration::from_secs(first), Duration::from_secs(max))
    }

    pub const fn from_millis(first: u64, max: u64) -> Self {
        Self::new(Duration::from_millis(first), Duration::from_millis(max))
    }

    /// The delay before the next retry, given the number of retries so far. Pass 0 for the initial delay.
    pub fn delay(self, retries: u32) -> Duration {
        self.first.saturating_mul(2_u32.saturating_pow(retries)).min(self.max)
    }

    pub fn delay_ms(self, retries: u32) -> u64 {
        u64::try_from(self.delay(retries).as_millis()).unwrap_or(u64::MAX)
    }

    /// The delay, shortened by up to a quarter so that clients do not retry in lockstep.
    pub fn jittered(self, retries: u32, random: u32) -> Duration {
        let delay = self.delay(retries);
        delay.saturating_sub(delay / 1_024 * (random % 256))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delay_doubles_up_to_the_limit() {
        let backoff = Backoff::from_secs(1, 60);
        assert_eq!([0, 1, 5, 6, u32::MAX].map(|retries| backoff.delay(retries).as_secs()), [1, 2, 32, 60, 60]);
        assert_eq!(backoff.jittered(6, u32::MAX).as_secs(), 45);
    }
}
