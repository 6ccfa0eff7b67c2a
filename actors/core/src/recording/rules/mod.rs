//! Call recording: the rules that `apply` runs.

pub(crate) mod control;
pub(crate) mod policy;
mod recheck;
pub(crate) mod replicas;
pub(crate) mod room;
