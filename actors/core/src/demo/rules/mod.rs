//! The demo's history: the rules that `apply` runs.

pub(crate) mod business;
pub(crate) mod history;
