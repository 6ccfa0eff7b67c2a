//! Alarms: present faults.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A present fault. There is one alarm for each cause, however many nodes, agents or trunks it
/// affects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Alarm {
    /// `SW0123`; see `docs/errors`.
    pub code: String,
    /// `critical` when somebody cannot call, or when the next fault will have that effect;
    /// `warning` otherwise.
    pub severity: String,
    /// The fault, in words.
    pub what: String,
    /// Since when.
    pub since_at: String,
    /// How many nodes, agents, trunks … are affected.
    pub count: u64,
    /// The next step for the operator.
    pub next: String,
    /// Names of those affected, as many as fit.
    #[serde(default)]
    pub about: Vec<String>,
    /// The same in the same order, as people call them.
    #[serde(default)]
    pub names: Vec<String>,
    /// The token that acknowledged it; `null` if none has.
    #[serde(default)]
    pub acknowledged_by: Option<String>,
}
