//! Operations: alarms, events, background jobs and retention.

pub mod alarm;
pub mod dead_letter;
pub mod event;
pub mod event_types;
pub mod idempotency;
pub mod job;
pub mod node_alarm;
pub mod progress;
pub mod quarantine;
pub mod removed;
pub mod restore_hold;
