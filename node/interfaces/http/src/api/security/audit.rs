//! The audit trail: which commands people and programs gave, newest first.

use axum::Json;
use axum::extract::Query;
use strowger_api as api;
use strowger_api::ops::AuditQuery;
use strowger_model::encoding::decode_row;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::security::access::AuditRow;
use strowger_model::time::TimeMs;
use strowger_service::crm::customers::read_blocking;
use strowger_service::error::ApiError;
use strowger_service::reader::Unscoped;
use strowger_service::reverse_scan::newest_first;
use strowger_service::security::principal::AUDIT_FAILURE;

use crate::api::call::cdrs::{parse_page_cursor, parse_time};
use crate::limits;

struct AuditSelection {
    count: usize,
    from: Option<TimeMs>,
    to: Option<TimeMs>,
    by: Option<String>,
}

impl AuditSelection {
    fn fits(&self, row: &AuditRow) -> bool {
        let is_by = |by: &String| {
            let id = row.token.map(|token| token.to_string());
            row.by == *by || id.as_ref() == Some(by)
        };
        self.to.is_none_or(|to| row.at < to) && self.by.as_ref().is_none_or(is_by)
    }
}

pub async fn list(
    Unscoped(context): Unscoped,
    Query(asked): Query<AuditQuery>,
) -> Result<Json<Vec<api::AuditEntry>>, ApiError> {
    let zone = context.zone();
    let count = asked.last.unwrap_or(limits::PAGE_DEFAULT);
    let wanted = AuditSelection {
        count: count.min(limits::PAGE_MAX),
        from: parse_time(asked.from.as_deref(), &zone)?,
        to: parse_time(asked.to.as_deref(), &zone)?,
        by: asked.by,
    };
    let end = context.next_id();
    let before = parse_page_cursor(asked.before.as_deref())?.unwrap_or(u64::MAX);
    let list = read_blocking(&context, move |rows| read(rows, &wanted, before.min(end)));
    list.await.map(Json)
}

fn read(rows: &dyn RowsRead, wanted: &AuditSelection, before: u64) -> Vec<api::AuditEntry> {
    newest_first(rows, Table::Audit, before)
        .filter_map(|(key, value)| Some((key, decode_row::<AuditRow>(&value)?)))
        .take_while(|(_, row)| Some(row.at) >= wanted.from)
        .filter(|(_, row)| wanted.fits(row))
        .take(wanted.count)
        .map(|(key, row)| shown(&key, row))
        .collect()
}

fn shown(key: &[u8], row: AuditRow) -> api::AuditEntry {
    let (what, outcome, error) = match (row.what.split_once(AUDIT_FAILURE), &row.refused) {
        (Some((what, code)), _) => (what, "failed", Some(code.to_owned())),
        (None, Some(why)) => (
            row.what.as_str(),
            "refused",
            Some(strowger_api::reword(why)),
        ),
        (None, None) => (row.what.as_str(), "done", None),
    };
    api::AuditEntry {
        cursor: hex::encode(key),
        at: row.at.into(),
        by: row.by,
        token: row.token.map(|token| token.to_string()),
        what: what.to_owned(),
        on: row.on,
        outcome: outcome.to_owned(),
        error,
        reason: row.reason,
    }
}
