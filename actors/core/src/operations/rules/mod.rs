//! Operations: the rules that `apply` runs.

pub(crate) mod alarms;
pub(crate) mod dead_letters;
pub(crate) mod idempotency;
pub(crate) mod job_rows;
pub(crate) mod job_sweep;
pub(crate) mod jobs;
pub(crate) mod progress;
pub(crate) mod removed;
pub mod restore_hold;
pub(crate) mod retention;
