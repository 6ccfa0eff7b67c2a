//! The cluster clock, shared by Raft and the state machine. Wall-clock time is a log entry's timestamp plus a
//! replicated offset.

use serde::{Deserialize, Serialize};

/// The longest gap in time that is accepted as cluster downtime, in ms. Five days cover a shutdown over the Easter
/// holidays.
pub const OUTAGE_MS_MAX: u64 = 5 * 86_400_000;

/// The time of the last applied entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogTime {
    /// The highest stamp; 0 in an empty log.
    pub stamp_ms: u64,
    /// The date minus the stamp.
    pub offset_ms: i64,
    /// The active feature level has [`ClockStep`].
    pub can_step: bool,
}

/// Sets the date, forwards or backwards. Repeating it is harmless.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockStep {
    /// The date of the entry that contains the step, in ms since 1970 UTC.
    pub date_ms: u64,
    pub cause: StepCause,
}

/// Why the clock was stepped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StepCause {
    /// The cluster has just started, so the time since its last entry is unmeasured.
    Start,
    /// It has been running on a date that no majority had confirmed.
    LateMajority,
    /// A majority of clocks jumped away from a confirmed date.
    Jump,
}
