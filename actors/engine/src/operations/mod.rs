//! State transitions for alarms, jobs, retention and restores.

mod alarms;
mod dead_letters;
mod idempotency;
mod job_cursors;
mod job_rows;
mod job_sweep;
pub(crate) mod jobs;
mod removed_objects;
mod restore_hold;
mod retention;
