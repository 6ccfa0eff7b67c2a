//! The progress of a call through a ring group.

use serde::{Deserialize, Serialize};

use crate::call::ForwardInfo;
use crate::ids::GroupName;

/// A ring group whose members ring for a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupRing {
    pub name: GroupName,
    /// How many of its members had their turn.
    pub rung: usize,
    /// How many groups the call has come to in a row.
    pub groups: usize,
    /// How the call came to the group, if it was forwarded.
    pub forwarded: Option<ForwardInfo>,
}
