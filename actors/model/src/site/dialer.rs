//! A campaign's dialer settings: preview, predictive pacing, blending and local calling hours.

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use crate::ids::BlobId;

/// The default distance between the two blending thresholds, in percentage points.
const HYSTERESIS: u64 = 10;

/// The dialer settings of a campaign. Non-default values require feature level 2.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
#[serde(default)]
pub struct DialerSpec {
    /// The highest fraction of answered calls that may be abandoned; below 100.
    #[default(3)]
    pub abandon_max_percent: u32,
    /// Played on an abandoned call; `None` = the system prompt.
    pub abandon_message: Option<BlobId>,
    #[default(25_000)]
    pub ring_ms: u64,
    /// Every requested call starts with a preview of at most this length, ms.
    pub preview_ms: Option<u64>,
    /// Evaluates the calling hours in the callee's time zone.
    pub local_hours: bool,
    /// When the queue's service level falls below this percentage, its agents leave the campaign to take inbound calls.
    pub blend_below_percent: Option<u64>,
    /// The service level at which those agents return to the campaign.
    pub blend_resume_percent: Option<u64>,
}

impl DialerSpec {
    /// Whether the agents should take inbound calls instead of campaign calls. `is_blended` is the current state, for
    /// hysteresis, and `sl_permille` is `None` if there were no calls.
    pub fn should_blend(&self, is_blended: bool, sl_permille: Option<u64>) -> bool {
        let (Some(below), Some(level)) = (self.blend_below_percent, sl_permille) else {
            return false;
        };
        let resume = self.blend_resume_percent.unwrap_or((below + HYSTERESIS).min(100));
        level < 10 * if is_blended { resume } else { below }
    }
}
