//! Open and overdue counts per case type. Cases themselves are not held in memory.

use serde::{Deserialize, Serialize};

use crate::ids::{KindName, TenantId};
use crate::time::TimeMs;

/// A summary of the open cases of a type. A type without open cases has no row.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "CaseSumRow")]
pub struct CaseSummaryRow {
    pub tenant: TenantId,
    pub kind: KindName,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub open: u64,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub overdue: u64,
    /// The earliest due date.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub first_due: Option<TimeMs>,
    /// When the next owner notification is due.
    #[serde(rename = "look_at", default, skip_serializing_if = "crate::encoding::is_default")]
    pub next_check_at: Option<TimeMs>,
}

impl CaseSummaryRow {
    pub fn new(tenant: TenantId, kind: KindName) -> Self {
        Self { tenant, kind, ..Self::default() }
    }
}
