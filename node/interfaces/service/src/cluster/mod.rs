//! Nodes, quorum and cluster time.

pub mod availability;
pub mod ca;
pub mod liveness;
pub mod quorum;
pub mod scrub;
