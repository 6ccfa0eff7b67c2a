//! Limits of targets and canaries.

/// Targets of a site, each of which reads its queues' statistics daily; more are refused.
pub const TARGETS: usize = 500;

/// Canaries of a site, all of which are consulted at each IVR step; more are refused.
pub const CANARIES: usize = 16;

/// The size at which a canary starts a new sample and drops the one before the last, so that a long good run
/// cannot hide a regression. It is also the highest `min_sample`.
pub const CANARY_SAMPLE: u64 = 1_000;
