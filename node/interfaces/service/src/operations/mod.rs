//! Operating a cluster: alarms, events and recovery.

pub(crate) mod alarm_events;
pub mod backup_stream;
pub mod event_readers;
pub mod job_inventory;
pub mod open_alarms;
