//! Nodes, quorum and cluster time.

pub mod actor;
pub mod ca;
pub mod clock;
pub mod drill;
pub mod node;
