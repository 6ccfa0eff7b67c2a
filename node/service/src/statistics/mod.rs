//! Statistics and reports.

pub mod queue_log;
