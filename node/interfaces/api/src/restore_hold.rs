//! Outbound work that is held after a restore.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// A source of calls or messages that may already have been made or sent before the restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RestoreHold {
    /// `campaign:NAME`, an account such as `email:support`, `callbacks` or `notifications`.
    pub id: String,
    /// Open tasks, queued messages, callbacks, or voicemails and faxes to be e-mailed.
    pub pending: u64,
    /// What to check before resuming.
    pub next: String,
    /// The time of the restore.
    pub since_at: Timestamp,
}
