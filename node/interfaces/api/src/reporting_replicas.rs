//! Replicas of the reporting database.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::NodeId;

/// A node's SQLite file, or PostgreSQL as that node sees it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ReportingCopy {
    /// The node.
    pub node: NodeId,
    /// `sqlite` or `postgres`.
    pub database: String,
    /// `current`, `backfilling`, `behind`, `failed`, `standby` (another node feeds PostgreSQL) or `unknown`.
    pub state: String,
    /// How long changes may have been waiting, apart from a backfill.
    pub lag_ms: Option<u64>,
    /// Estimated progress of the backfill; 100 once it is complete.
    pub backfill_percent: Option<u8>,
    /// Size of the SQLite file with its WAL.
    pub bytes: Option<u64>,
    /// The error or the backfill's position.
    pub detail: Option<String>,
}

/// Which copy to rebuild.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ReportingRebuild {
    /// The node that does it. Defaults to the responding one, or to one that is configured for PostgreSQL.
    pub node: Option<String>,
    /// Rewrite PostgreSQL's rows in place, instead of the node's SQLite file.
    pub postgres: bool,
    /// With `postgres`: overwrite another cluster's data.
    pub take_over: bool,
}
