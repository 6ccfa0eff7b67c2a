//! The progress of a call through a ring group.

use serde::{Deserialize, Serialize};

use crate::call::ForwardInfo;
use crate::ids::GroupName;

/// The ring group that is currently ringing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupRing {
    pub name: GroupName,
    /// Members rung so far.
    #[serde(rename = "rung")]
    pub members_tried: usize,
    /// Consecutive ring groups that the call has entered.
    pub groups: usize,
    /// Set if the call was forwarded to the group.
    pub forwarded: Option<ForwardInfo>,
}
