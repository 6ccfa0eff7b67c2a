//! Live calls and CDRs.

pub mod cdr_search;
