//! The predicted effect of a change to the site configuration.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{CallId, Timestamp};

/// The last seven days' calls, replayed against the active configuration and a new one. A scoped token gets only what
/// concerns its queues.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SitePreview {
    /// Start of the period.
    pub from_at: Timestamp,
    /// End of the period.
    pub to_at: Timestamp,
    /// Calls replayed.
    pub replayed: u64,
    /// Calls that would end up elsewhere.
    pub rerouted: u64,
    /// The queues that get calls.
    pub queues: Vec<PreviewQueue>,
    /// The 30 largest groups of rerouted calls.
    pub reroutes: Vec<PreviewReroute>,
    /// Each menu or flow of the new configuration's canaries.
    pub variants: Vec<PreviewVariant>,
    /// What the replay could not model.
    pub notes: Vec<String>,
}

/// A queue's results in both replays.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PreviewQueue {
    /// Queue name.
    pub name: String,
    /// With the active configuration.
    pub before: PreviewResult,
    /// With the new one.
    pub after: PreviewResult,
}

/// A queue's results in one replay.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PreviewResult {
    /// Calls that entered it.
    pub offered: u64,
    /// Callers who hung up while waiting.
    pub abandoned: u64,
    /// Service level by the queue's formula; `null` without calls.
    pub service_level_permille: Option<u64>,
    /// Abandon rate; `null` without calls.
    pub abandon_permille: Option<u64>,
}

/// Callers who dialled alike, and whose destination changes alike.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PreviewReroute {
    /// The dialled number; empty if it is none of the site's.
    pub dialled: String,
    /// The menu options that they chose, such as `2,1`.
    pub options: String,
    /// Their destination with the active configuration, such as `queue:sales`.
    pub before: String,
    /// Their destination with the new one.
    pub after: String,
    /// The number of calls.
    pub count: u64,
    /// The ten newest, while their CDRs exist.
    pub calls: Vec<PreviewCall>,
}

/// A recorded call that would end up elsewhere.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PreviewCall {
    /// Call id.
    pub call: CallId,
    /// Caller's number.
    pub from: String,
    /// When it arrived.
    pub started_at: Timestamp,
}

/// The replayed calls of a canary's baseline or candidate.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PreviewVariant {
    /// Canary name.
    pub canary: String,
    /// The menu or flow.
    pub script: String,
    /// Calls that got it.
    pub offered: u64,
    /// Those that a person answered.
    pub answered: u64,
    /// Those that were abandoned.
    pub abandoned: u64,
}
