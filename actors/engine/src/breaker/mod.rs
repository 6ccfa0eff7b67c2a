//! Circuit breaker state transitions.

pub(crate) mod admission;
mod bots;
mod pacing;
pub(crate) mod runs;
pub(crate) mod transitions;
mod trunks;
