//! Statistics and reports.

pub mod figures;
pub mod query;
pub mod replay;
pub mod report;
pub mod statement;
