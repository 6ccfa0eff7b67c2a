//! Operations: alarms, events, background jobs and retention.

pub mod alarm;
pub mod change_log;
pub mod dead_letter;
pub mod event;
pub mod event_types;
pub mod idempotency;
pub mod job;
pub mod job_cursor;
pub mod lineage;
pub mod node_alarm;
pub mod quarantine;
pub mod removed_objects;
pub mod restore_hold;
