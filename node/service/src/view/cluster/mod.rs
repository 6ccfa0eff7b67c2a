//! Nodes, quorum and cluster time.

pub mod clock;
pub mod hosts;
pub(crate) mod nodes;

pub use self::nodes::{Reach, cluster, nodes, nodes_by_state};
