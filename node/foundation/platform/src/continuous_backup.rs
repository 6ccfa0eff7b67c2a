//! Continuous backup settings, and how far this node has confirmed that the archive is up to date.

use std::time::{Duration, Instant};

use strowger_model::time::TimeMs;

use crate::object_store::Backend;

/// The `[backup]` section of the node file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    pub backend: Backend,
    /// The length of the recovery window.
    pub retain_days: u64,
    /// The time between two log segments.
    pub interval: Duration,
}

/// The archive's state when this node last read it.
#[derive(Clone, Debug)]
pub struct Progress {
    /// Everything that this node had applied by this time is restorable. Initially the node's start time.
    pub confirmed: Instant,
    /// The last archived log index.
    pub index: u64,
    /// The latest gapless recovery window; `None` until it has a base backup.
    pub window: Option<(TimeMs, TimeMs)>,
}

impl Progress {
    /// An upper bound on the data lost if all nodes failed now.
    pub fn lag_ms(&self) -> u64 {
        u64::try_from(self.confirmed.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    pub fn view(&self) -> strowger_api::ContinuousBackup {
        strowger_api::ContinuousBackup {
            lag_ms: self.lag_ms(),
            earliest_at: self.window.map(|(from, _)| from.into()),
            latest_at: self.window.map(|(_, to)| to.into()),
        }
    }
}
