//! How many cases of a kind are open, and how many of these are overdue. Cases themselves are not held in memory.

use serde::{Deserialize, Serialize};

use crate::ids::{KindName, TenantId};
use crate::time::TimeMs;

/// The open cases of a kind; there is no row for a kind without any.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaseSumRow {
    pub tenant: TenantId,
    pub kind: KindName,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub open: u64,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub overdue: u64,
    /// The earliest date of an open one.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub first_due: Option<TimeMs>,
    /// When the owner of one of them is to be told of a date.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub look_at: Option<TimeMs>,
}

impl CaseSumRow {
    pub fn new(tenant: TenantId, kind: KindName) -> Self {
        Self { tenant, kind, ..Self::default() }
    }
}
