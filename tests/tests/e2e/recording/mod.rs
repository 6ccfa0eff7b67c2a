//! Call recording.

pub(crate) mod failover;
