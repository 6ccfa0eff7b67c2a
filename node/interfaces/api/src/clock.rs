//! Cluster time.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// Cluster time, and the confirmed time that retention uses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterClock {
    /// The timestamp given to new records.
    pub now_at: Timestamp,
    /// The time used for data retention.
    pub retention_at: Timestamp,
    /// The size of the jumps that await confirmation; 0 if there are none.
    pub unconfirmed_ms: u64,
}

/// An operator's confirmation of the date.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DateConfirmation {
    /// Today in the site's time zone, such as `2027-03-01`.
    pub date: String,
}
