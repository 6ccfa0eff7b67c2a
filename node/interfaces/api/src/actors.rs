//! The actors that run calls, agents, queues and trunks.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::NodeId;

/// An actor, as its node reports it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Actor {
    /// `trunk`, `queue`, `connector`, `agent` or `call`.
    pub kind: String,
    /// The name or id within its kind.
    pub id: String,
    /// `null` if no node holds a service address.
    pub node: Option<NodeId>,
    /// `running`; `starting` if its node has not started it yet; `unknown` if that node does not respond.
    pub state: String,
    /// Restarts after a panic on this node, since the daemon started; `null` unless it is running.
    pub restarts: Option<u32>,
}
