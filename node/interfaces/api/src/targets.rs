//! Targets and IVR canaries.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// A target and its status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct KpiTarget {
    /// Its name in the site file.
    pub name: String,
    /// `service_level`, `abandonment`, `fcr`, `csat` or `quality`.
    pub metric: String,
    /// A maximum for abandonment, otherwise a minimum.
    pub goal_permille: u64,
    /// The accountable person or team.
    pub owner: String,
    /// Empty for all queues.
    pub queues: Vec<String>,
    /// The length of each check's rolling window.
    pub days: u32,
    /// Smaller samples are not evaluated.
    pub min_sample: u64,
    /// The process steps that influence it.
    pub process: Vec<String>,
    /// `met`, `breached`, `low_sample`, or `pending` before the first check.
    pub state: String,
    /// The day of the check behind `state`.
    pub day: Option<String>,
    /// That check's result.
    pub value_permille: Option<u64>,
    /// Its number of calls, surveys or reviews.
    pub sample: u64,
    /// Today's value so far.
    pub today_permille: Option<u64>,
}

/// A target's window that ends on one day, evaluated against the current goal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TargetDay {
    /// The day in the tenant's time zone.
    pub day: String,
    /// The start of the window.
    pub from_at: Timestamp,
    /// Its end, exclusive.
    pub to_at: Timestamp,
    /// `met`, `breached`, `low_sample`, or `pending` for today.
    pub state: String,
    /// `null` for an empty sample.
    pub value_permille: Option<u64>,
    /// The number of calls, surveys or reviews.
    pub sample: u64,
    /// Samples that missed the target.
    pub misses: u64,
    /// The target's `drivers`, named as in `/v1/figures`.
    pub drivers: BTreeMap<String, u64>,
}

/// A new IVR menu or flow that takes a share of an existing one's calls.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Canary {
    /// Its name in the site file.
    pub name: String,
    /// `running` or `rolled_back`.
    pub state: String,
    /// The existing version, such as `menu:main`.
    pub baseline: String,
    /// The new version.
    pub candidate: String,
    /// The candidate's share while it is running.
    pub percent: u64,
    /// The start of this run.
    pub started_at: Timestamp,
    /// The baseline's calls in this run.
    pub baseline_calls: u64,
    /// The candidate's calls in this run.
    pub candidate_calls: u64,
    /// When it was rolled back.
    pub rolled_back_at: Option<Timestamp>,
    /// Why it was rolled back.
    pub reason: Option<String>,
    /// The results of both versions.
    pub targets: Vec<CanaryResult>,
}

/// One target, measured on the finished calls of each version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CanaryResult {
    /// The target.
    pub target: String,
    /// Its metric.
    pub metric: String,
    /// Its goal.
    pub goal_permille: u64,
    /// The candidate's `met`, `breached` or `low_sample`.
    pub state: String,
    /// The candidate's value.
    pub candidate_permille: Option<u64>,
    /// Its sample size.
    pub candidate_sample: u64,
    /// The baseline's value.
    pub baseline_permille: Option<u64>,
    /// Its sample size.
    pub baseline_sample: u64,
}
