//! Follow Me.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The Follow Me settings of an extension.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FollowMe {
    /// True if it is on.
    pub enabled: bool,
    /// External numbers and extensions that ring with the extension's own phones.
    pub numbers: Vec<String>,
    /// Seconds for which the extension's own phones ring alone.
    pub delay_s: u64,
    /// Seconds for which the numbers ring.
    pub ring_s: u64,
    /// True if external numbers must press 1 to accept.
    pub confirm: bool,
}
