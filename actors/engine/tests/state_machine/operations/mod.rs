//! Alarms, jobs and routine operations.

mod alarm;
mod dead_letters;
mod idempotency;
mod jobs;
pub(crate) mod removed_objects;
pub(crate) mod restore_hold;
mod retention;
mod site_delta;
