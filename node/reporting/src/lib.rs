//! Scheduled reports and billing statements.

pub mod limits;
pub mod reports;
pub mod statements;
