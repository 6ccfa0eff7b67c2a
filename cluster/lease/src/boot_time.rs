//! The clock used for lease expiry.

use std::time::Duration;

/// A time on the clock that keeps running during suspend (`CLOCK_BOOTTIME`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct BootTime(Duration);

impl BootTime {
    pub fn now() -> Self {
        let now = nix::time::clock_gettime(nix::time::ClockId::CLOCK_BOOTTIME)
            .expect("Linux has CLOCK_BOOTTIME since 2.6.39");
        Self(now.into())
    }

    /// The instant this long after boot.
    pub fn from_uptime(span: Duration) -> Self {
        Self(span)
    }

    pub fn plus(self, span: Duration) -> Self {
        Self(self.0 + span)
    }

    pub fn minus(self, span: Duration) -> Self {
        Self(self.0.saturating_sub(span))
    }

    /// The time elapsed since `earlier`; zero if `earlier` is later.
    pub fn since(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}
