//! State transitions for targets and canaries.

mod canary;
mod checks;
