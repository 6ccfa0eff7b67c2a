//! A campaign's dialer settings: preview, predictive pacing, blending and local calling hours.

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use crate::ids::BlobId;

/// The default distance between the two blending thresholds, in percentage points.
const HYSTERESIS: u64 = 10;

/// The dialer settings of a campaign. Any but the defaults need feature level 2.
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
    /// The calling hours apply in the callee's time zone.
    pub local_hours: bool,
    /// The queue's agents leave the campaign below this service level.
    pub blend_below_percent: Option<u64>,
    /// The service level at which they return.
    pub blend_resume_percent: Option<u64>,
}

impl DialerSpec {
    /// Whether the agents should be blended to inbound calls at this service level, which is `None` if there were no
    /// calls.
    pub fn blends(&self, is_blended: bool, sl_permille: Option<u64>) -> bool {
        let (Some(below), Some(level)) = (self.blend_below_percent, sl_permille) else {
            return false;
        };
        let resume = self.blend_resume_percent.unwrap_or((below + HYSTERESIS).min(100));
        level < 10 * if is_blended { resume } else { below }
    }
}
