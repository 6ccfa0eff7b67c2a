//! Quality review queries.

pub mod candidates;
