//! Cluster: the rules that `apply` runs.

pub(crate) mod addresses;
pub(crate) mod clock;
mod continued_invite;
pub(crate) mod failback;
pub(crate) mod failover;
pub(crate) mod groups;
pub(crate) mod hosts;
pub(crate) mod networks;
pub(crate) mod nodes;
