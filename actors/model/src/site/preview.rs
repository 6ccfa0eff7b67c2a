//! The result of replaying recorded calls against a site change. It is stored with the version for good, so it names
//! calls only by ID, and holds nothing that a caller entered except menu options.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::ids::{CallId, QueueName};
use crate::time::TimeMs;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SitePreview {
    pub from: TimeMs,
    pub to: TimeMs,
    /// The calls replayed.
    pub calls: u64,
    /// Those that end up elsewhere.
    pub rerouted: u64,
    /// The results with the active site, and with the new one.
    pub queues: BTreeMap<QueueName, (QueueResult, QueueResult)>,
    /// The largest groups of rerouted calls.
    pub reroutes: Vec<Reroute>,
    /// The versions of the new site's canaries.
    pub variants: Vec<VariantResult>,
    /// What the replay could not model.
    pub notes: Vec<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueResult {
    pub offered: u64,
    pub abandoned: u64,
    /// In permille; `None` without callers.
    pub service_level: Option<u64>,
}

/// Callers who dialled alike, and whose destination changes alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reroute {
    /// Empty unless it is a number of the site.
    pub dialled: String,
    /// The menu options that they chose.
    pub options: String,
    pub before: String,
    pub after: String,
    pub count: u64,
    /// The newest of the calls.
    pub calls: Vec<CallId>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VariantResult {
    pub canary: String,
    /// The menu or flow.
    pub script: String,
    pub calls: u64,
    pub answered: u64,
    pub abandoned: u64,
}
