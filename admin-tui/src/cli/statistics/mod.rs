//! Statistics and reports.

pub mod figures;
pub mod query;
pub mod report;
pub mod statement;
