//! Secure DTMF capture during a call. The digits are never stored.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// A secure DTMF capture available to an agent.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = DeskSecret)]
pub struct DeskSecureCapture {
    /// Name, for the `call_secret` command.
    pub name: String,
    /// Display name.
    pub title: String,
}

/// The result of a secure DTMF capture.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = GivenSecret)]
pub struct SecureCaptureResult {
    /// Display name of the capture.
    pub secret: String,
    /// `asked` (in progress), `valid`, `invalid`, `unchecked` (entered but could not be verified), `missing` (no
    /// input) or `unfinished` (cancelled or hung up).
    pub outcome: String,
    /// The agent who started it.
    pub agent: Option<String>,
    /// Time of the result, or the start time if `unfinished`; `null` while in progress.
    pub at: Option<Timestamp>,
}
