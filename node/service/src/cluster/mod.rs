//! Nodes, quorum and cluster time.

pub mod availability;
pub mod liveness;
pub mod quorum;
pub mod scrub;
