//! Circuit breaker state transitions.

pub(crate) mod admission;
mod bots;
pub(crate) mod failure_streaks;
mod pacing;
pub(crate) mod transitions;
mod trunks;
