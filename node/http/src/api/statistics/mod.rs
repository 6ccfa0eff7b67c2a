//! Statistics and reports.

pub mod queue_log;
pub mod report_page;
pub mod reports;
pub mod statements;
