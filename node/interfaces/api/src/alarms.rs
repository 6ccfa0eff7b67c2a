//! Active alarms.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// An active alarm. There is one per cause, however many nodes, agents or trunks it affects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Alarm {
    /// `SW0123`; see `docs/errors`.
    pub code: String,
    /// `critical` if calls are failing, or would after one more failure; otherwise `warning`.
    pub severity: String,
    /// Description of the problem.
    pub what: String,
    /// Start time.
    pub since_at: Timestamp,
    /// How many nodes, agents, trunks … are affected.
    pub count: u64,
    /// Suggested action.
    pub next: String,
    /// Names of the affected entities; may be truncated.
    #[serde(rename = "about", default)]
    pub entities: Vec<String>,
    /// Their display names, in the same order.
    #[serde(default)]
    pub names: Vec<String>,
    /// The token that acknowledged it; `null` if none has.
    #[serde(default)]
    pub acknowledged_by: Option<String>,
}
