//! HTML reports, scheduled reports and billing statements.

pub mod format;
pub mod limits;
pub mod overview;
pub mod reports;
pub mod saved;
mod staffing;
pub mod statements;
pub mod targets;
pub mod training;
