//! Training calls: the rules that `apply` runs.

pub(crate) mod results;
pub(crate) mod start;
