//! Cluster: nodes, service addresses and failover.

pub mod address;
pub mod calls;
pub mod clock;
pub mod handover;
pub mod host;
pub mod meta;
pub mod network;
pub mod orphaned_leg;
pub mod placement;
pub mod zone;
