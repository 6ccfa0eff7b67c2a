//! Statistics and reports.

pub mod query;
pub mod replay;
pub mod report;
pub mod statement;
pub mod stats;
