//! Statistics and reports.

pub mod queue_log;
pub mod sql;
pub(crate) mod timeline;
