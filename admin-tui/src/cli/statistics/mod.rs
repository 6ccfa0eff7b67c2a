//! Statistics and reports.

pub mod figures;
pub mod report;
pub mod statement;
