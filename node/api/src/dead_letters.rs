//! Dead letters: messages that a webhook or CRM has rejected.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A rejected message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeadLetter {
    /// `dl_…`.
    pub id: String,
    /// `webhook` or `crm`.
    pub kind: String,
    /// The name of the webhook or CRM.
    pub receiver: String,
    /// The event type; `null` for a CRM.
    pub event: Option<String>,
    /// The id of the call or other entity.
    pub entity: String,
    /// The receiver's last response.
    pub reason: String,
    /// When it was rejected.
    pub rejected_at: String,
    /// True while it is queued for delivery.
    pub resending: bool,
}
