//! Limits of client retention and quotas.

/// Maximum clients whose retention backlog is processed in one tick, so that call control is not delayed.
pub const CLIENT_SWEEPS_PER_TICK: usize = 4;

/// The share of a storage quota, in percent, from which an alarm is raised.
pub const STORAGE_WARNING_PERCENT: u64 = 90;
