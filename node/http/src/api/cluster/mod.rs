//! Nodes, quorum and cluster time.

pub mod actors;
pub mod clock;
pub mod host_checks;
pub mod nodes;
