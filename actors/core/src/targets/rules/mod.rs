//! Targets and canaries: the rules that `apply` runs.

pub(crate) mod canary;
pub(crate) mod checks;
