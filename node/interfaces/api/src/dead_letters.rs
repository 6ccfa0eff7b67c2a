//! Dead letters: jobs that have failed.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// A failed job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeadLetter {
    /// `dl_…`.
    pub id: String,
    /// The kind of job, such as `webhook` or `crm`.
    pub kind: String,
    /// Its target, such as the name of a webhook.
    pub receiver: String,
    /// The event type; `null` except for a webhook.
    pub event: Option<String>,
    /// The id of the call or other entity.
    pub entity: String,
    /// The receiver's last response.
    pub reason: String,
    /// When it was rejected.
    pub rejected_at: Timestamp,
    /// True while it is queued for delivery.
    pub resending: bool,
}
