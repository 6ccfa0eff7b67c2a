//! Circuit breakers: the rules that `apply` runs.

pub(crate) mod admission;
mod bots;
mod callbacks;
mod pacing;
mod runs;
mod transitions;
mod trunks;
