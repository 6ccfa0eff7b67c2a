//! Nodes, quorum and cluster time.

pub mod actor;
pub mod clock;
pub mod node;
