//! Statistics and reports.

pub mod stats;
pub mod query;
pub mod replay;
pub mod report;
pub mod statement;
