//! Transfers and failed forwards in call records.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// One party of a call passed the other one on.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Transfer {
    /// The extension that asked for it, or an agent at a device without one.
    pub by: String,
    /// The number that was dialled for it.
    pub to: String,
    /// When it was asked for.
    pub at: String,
    /// 200 if somebody took the call there; else the SIP status that says why not.
    pub status: u16,
    /// How long the two had talked; 0 if they talked on.
    pub talk_ms: u64,
    /// The queue from which that talk came.
    pub queue: Option<String>,
    /// The agent in that talk.
    pub agent: Option<String>,
    /// The call in which the party there was asked first.
    #[serde(default)]
    pub consult: Option<String>,
}

/// A forward that the call could not follow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NotForwarded {
    /// The extension that forwards its calls.
    pub by: String,
    /// The number to which it does, or its phone. The call could not go there.
    pub to: String,
    /// `phone` if the phone named the number. Else the calls that the extension forwards there: `always`, `busy`,
    /// `no_answer` or `unreachable`.
    pub why: String,
}
