//! Nodes, quorum and cluster time.

pub mod clock;
pub mod hosts;
pub(crate) mod nodes;
pub mod zones;

pub use self::nodes::{NodeReachability, cluster, nodes, nodes_by_state};
