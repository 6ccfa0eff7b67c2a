//! Operating a cluster: alarms, events and recovery.

pub mod alarm;
pub mod dead_letter;
pub mod doctor;
pub mod error_page;
pub mod events;
pub mod job;
pub mod reporting;
pub mod restore_hold;
