//! API view of blocklist entries.

use strowger_api as api;
use strowger_model::pbx::blocklist::BlockRow;

pub fn blocked_caller(row: &BlockRow) -> api::BlockedCaller {
    api::BlockedCaller {
        caller: row.pattern.clone(),
        reason: row.reason.clone(),
        added_by: row.added_by.clone(),
        added_at: row.added_at.into(),
        calls: row.calls,
    }
}
