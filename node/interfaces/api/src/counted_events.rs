//! Call events that count towards statistics.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// A call event counted in statistics.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Counted)]
pub struct CountedEvent {
    /// When it happened.
    pub at: Timestamp,
    /// Metrics that count it, such as `answered` and `answered_late`. CDR lists can be filtered by each.
    #[serde(rename = "figures")]
    pub metrics: Vec<String>,
    /// The queue it is attributed to.
    pub queue: Option<String>,
    /// The agent it is attributed to.
    pub agent: Option<String>,
}
