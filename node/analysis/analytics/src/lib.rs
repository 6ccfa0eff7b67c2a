//! Reporting and statistics.
//!
//! The reporting database is a replica of the history, used for SQL queries and search, that can be rebuilt at any
//! time. The queue and agent [`statistics`] are read directly from the replicated counters.

pub mod cdr_summary;
mod feed;
mod handle;
mod health;
pub mod periods;
mod postgres;
pub mod provenance;
pub mod query;
pub mod search;
pub mod sqlite;
pub mod statistics;

pub mod tables;

pub use self::feed::{Progress, ReportingDbError, journal_tables};
pub use self::handle::{Analytics, PeerRequest};
