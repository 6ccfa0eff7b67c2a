//! The log, determinism and panic isolation.

mod dry_run;
pub(crate) mod log;
mod quarantine;
mod random_workloads;
pub(crate) mod simulated_day;
