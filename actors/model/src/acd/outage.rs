//! Outage mode: a temporary notice to matching callers, with a callback offer.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::ids::{BlobId, QueueName, TenantId};
use crate::ivr::announcement::DtmfDigit;
use crate::site::Callback;
use crate::time::TimeMs;

pub const CALLBACK_DIGIT: char = '1';

/// An active outage. A call must match each filter that is not empty.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutageRow {
    /// Derived from the filters, so that repeating a command updates its outage.
    pub id: String,
    pub tenant: TenantId,
    /// Filter by queue.
    pub queues: BTreeSet<QueueName>,
    /// Filter by dialled number, in site file format.
    pub numbers: BTreeSet<String>,
    /// Filter by [caller pattern](crate::pbx::blocklist).
    pub callers: BTreeSet<String>,
    pub notice: BlobId,
    /// Its text or file name.
    pub label: String,
    pub callback: bool,
    /// The user who started or last updated it.
    pub started_by: String,
    pub started_at: TimeMs,
    pub until: TimeMs,
    /// Calls that were played the notice.
    pub calls: u64,
    /// Callbacks requested.
    pub callbacks: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "OutageHeard")]
pub struct OutageMatch {
    pub id: String,
    /// The queue that the caller was heading for, once that is known.
    pub queue: Option<QueueName>,
}

pub fn default_callback() -> Callback {
    Callback::with_defaults(DtmfDigit::default())
}
