//! Limits of client retention and quotas.

/// Clients with a backlog that one retention tick works on, so that call control does not wait.
pub const CLIENT_SWEEPS_PER_TICK: usize = 4;

/// The share of a storage quota, in percent, from which an alarm is raised.
pub const STORAGE_WARNING_PERCENT: u64 = 90;
