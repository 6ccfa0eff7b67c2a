//! Background jobs: pending deliveries, dead letters and circuit breakers.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::Timestamp;

/// A job that has not been delivered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Job {
    /// `KIND/TARGET/ITEM`.
    pub id: String,
    /// `webhook`, `crm`, `voicemail`, `fax`, `report`, `transcription`, `archive`, `message`, `case` or `summary`.
    pub kind: String,
    /// The webhook, CRM, report, endpoint, node or account, or `mail`.
    pub target: String,
    /// `pending`, `retrying`, `running`, `failed` or `unknown`.
    pub state: String,
    /// The id of the call or other object.
    pub entity: String,
    /// A webhook's event type.
    pub event: Option<String>,
    /// The campaign of a message or call.
    pub campaign: Option<String>,
    /// Attempts used. Provider faults do not count.
    pub attempts: u32,
    /// The last error.
    pub error: Option<String>,
    /// Its last attempt; for a message or an untried job, when it was queued.
    pub at: Timestamp,
}

/// Selects the jobs that match every given field.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct JobFilter {
    /// The id of a job or dead letter.
    pub id: Option<String>,
    /// A kind, such as `webhook` or `message`.
    pub kind: Option<String>,
    /// A target, such as `shop` or `email:support`.
    pub target: Option<String>,
    /// `pending` (which includes `retrying`), `retrying`, `running`, `failed` or `unknown`.
    pub state: Option<String>,
    /// A campaign.
    pub campaign: Option<String>,
    /// Start time, inclusive: RFC 3339, or a date in the tenant's time zone.
    pub from: Option<String>,
    /// End time, exclusive.
    pub to: Option<String>,
    /// Text in the last error, ignoring case.
    pub error: Option<String>,
    /// Maximum number of jobs. A list has 100 by default, and at most 10,000.
    pub limit: Option<usize>,
    /// Confirms a retry or discard without a filter.
    pub all: Option<bool>,
}

/// The result of a retry or discard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct JobsChanged {
    /// Jobs queued or discarded.
    pub count: u64,
    /// Matching jobs left unchanged: they are being sent, their target or content is gone, or the outbox is full.
    pub skipped: u64,
}

/// The jobs of one kind for one target.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct JobQueue {
    /// Their kind.
    pub kind: String,
    /// Their target.
    pub target: String,
    /// Pending, retrying and running jobs.
    pub pending: u64,
    /// Failed jobs.
    pub failed: u64,
    /// Jobs with an unknown outcome.
    pub unknown: u64,
    /// Its circuit breaker is open, or its target was removed.
    pub paused: bool,
    /// The text of its alarm.
    pub error: Option<String>,
}
