//! Operating a cluster: health checks, events, jobs and recovery.

pub mod doctor;
pub mod error_page;
pub mod events;
pub mod job;
pub mod reporting;
pub mod restore_hold;
