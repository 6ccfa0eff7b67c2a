//! Quality review queries.

pub mod candidates;
pub mod summaries;
