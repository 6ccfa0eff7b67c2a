//! Transfers and failed forwards in call records.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// A call transfer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Transfer {
    /// The transferring extension, or an agent on a static device.
    pub by: String,
    /// Transfer destination.
    pub to: String,
    /// When it was requested.
    pub at: Timestamp,
    /// 200 if the destination answered; otherwise the SIP failure status.
    pub status: u16,
    /// Talk time before the transfer; 0 if the conversation continued.
    pub talk_ms: u64,
    /// Queue of the original conversation.
    pub queue: Option<String>,
    /// Agent in the original conversation.
    pub agent: Option<String>,
    /// The consult call of an attended transfer.
    #[serde(default)]
    pub consult: Option<String>,
    /// True if `by` did not request it: the caller was rerouted after a lost phone, a forced logout or a hold timeout.
    #[serde(default)]
    pub automatic: bool,
}

/// A failed call forward.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = NotForwarded)]
pub struct FailedForward {
    /// Forwarding extension.
    pub by: String,
    /// The forwarding destination that failed.
    pub to: String,
    /// `phone` for a redirect by the phone, or `follow_me`; otherwise the forwarding condition: `always`, `busy`, `no_answer` or
    /// `unreachable`.
    #[serde(rename = "why")]
    pub condition: String,
}
