//! The reporting database: a derived, disposable copy of the history, for SQL and search.

pub mod digest;
pub mod feed;
pub mod query;

pub mod tables;
