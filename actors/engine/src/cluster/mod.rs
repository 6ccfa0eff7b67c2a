//! Cluster state transitions.

mod addresses;
mod clock;
mod continued_invite;
mod failback;
pub(crate) mod failover;
mod groups;
mod handover;
mod hosts;
pub(crate) mod nodes;
