//! Training calls: the rules that `apply` runs.

mod results;
mod stages;
mod start;
