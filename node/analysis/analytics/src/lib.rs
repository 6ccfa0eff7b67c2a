//! The reporting database, a derived and disposable replica of the history for SQL and search, and the queue and agent
//! [`statistics`], which are read from the replicated counters.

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
