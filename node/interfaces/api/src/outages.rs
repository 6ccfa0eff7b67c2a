//! Outage mode.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// Size limit of an outage notice's audio file.
pub const OUTAGE_FILE_BYTES_MAX: usize = 11 << 20;

/// An active outage. A call must match each filter that is not empty.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Outage {
    /// `outage_…`.
    pub id: String,
    /// Filter by queue.
    pub queues: Vec<String>,
    /// Filter by dialled number.
    pub numbers: Vec<String>,
    /// Filter by caller.
    pub callers: Vec<String>,
    /// The text or file name of the notice.
    pub notice: String,
    /// Whether a callback is offered.
    pub callback: bool,
    /// Who started or last updated it.
    pub started_by: String,
    /// When it started.
    pub started_at: Timestamp,
    /// When it expires.
    pub ends_at: Timestamp,
    /// Calls that were played the notice.
    pub calls: u64,
    /// Callbacks requested.
    pub callbacks: u64,
}

/// Starts an outage, or updates the one with the same filters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NewOutage {
    /// The notice, for TTS.
    pub text: Option<String>,
    /// TTS voice; defaults to the site's.
    pub voice: Option<String>,
    /// The notice as audio, instead of `text`.
    pub file: Option<OutageFile>,
    /// Filter by queue; defaults to the queues of a scoped token.
    pub queues: Vec<String>,
    /// Filter by dialled number.
    pub numbers: Vec<String>,
    /// Filter by caller: numbers, prefixes ending in `*`, or `anonymous`.
    pub callers: Vec<String>,
    /// Whether to offer a callback; true by default.
    pub callback: Option<bool>,
    /// Duration: 4 hours by default, at most 7 days.
    pub for_s: Option<u64>,
}

/// An uploaded audio file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OutageFile {
    /// Its name; the extension identifies headerless formats.
    pub name: String,
    /// Its content.
    pub base64: String,
}
