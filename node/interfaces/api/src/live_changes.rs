//! Incremental updates for dashboards that poll several times a second.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Agent, Call, Dashboard, DashboardQueue};

/// A list that can be followed incrementally.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum LiveList {
    /// The dashboard and its queues.
    #[serde(rename = "board")]
    Dashboard,
    /// Agents.
    Agents,
    /// Live calls.
    Calls,
}

/// The changes of one list since a cursor.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LiveChanges {
    /// The `since` of the next request.
    pub cursor: String,
    /// True if this is the whole list, which replaces the client's copy.
    pub is_full: bool,
    /// Age of the data, or 0 if nothing has been committed since. It is refreshed after 200 ms.
    pub age_ms: u64,
    /// Rows that ended or left the scope.
    pub removed: Vec<RemovedRow>,
    /// The dashboard, without its `queues`.
    #[serde(rename = "board", default, skip_serializing_if = "Option::is_none")]
    pub dashboard: Option<Dashboard>,
    /// The dashboard position of every queue, in the byte order of their names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ranks: Vec<u32>,
    /// New and changed queues.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub queues: Vec<DashboardQueue>,
    /// New and changed agents. `times` is empty and `at_work_ms` is 0, because they change constantly.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub agents: Vec<Agent>,
    /// New and changed calls.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub calls: Vec<Call>,
}

/// A row that is no longer in a list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RemovedRow {
    /// Agent ID, call ID or queue name.
    pub id: String,
}
