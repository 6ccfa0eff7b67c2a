//! Targets and canaries.

mod checks;
