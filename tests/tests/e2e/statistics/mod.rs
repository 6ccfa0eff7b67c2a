//! Statistics and reports.

mod reporting_database;
mod reports;
mod scheduled_reports;
mod targets;
