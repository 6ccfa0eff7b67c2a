//! Targets and canaries: the rules that `apply` runs.

mod canary;
mod checks;
