//! HTML reports, scheduled reports and billing statements.

pub mod format;
pub mod limits;
pub mod overview;
pub mod reports;
mod staffing;
pub mod statements;
pub mod targets;
pub mod training;
