//! The audit log: commands issued by users and API clients, newest first.

use axum::Json;
use axum::extract::Query;
use strowger_api as api;
use strowger_api::ops::{AuditExportQuery, AuditQuery};
use strowger_model::encoding::decode_row;
use strowger_model::ports::Table;
use strowger_model::security::access::AuditRow;
use strowger_platform::operator_error::code;
use strowger_service::crm::customers::{page_limit, read_blocking};
use strowger_service::error::ApiError;
use strowger_service::reader::Unscoped;
use strowger_service::reverse_scan::newest_first;
use strowger_service::security::principal::{AUDIT_FAILURE, Principal};

use crate::api::call::cdrs::{parse_page_cursor, parse_time};

pub async fn list(
    Unscoped(context): Unscoped,
    Query(query): Query<AuditQuery>,
) -> Result<Json<Vec<api::AuditEntry>>, ApiError> {
    let zone = context.zone();
    let from = parse_time(query.from.as_deref(), &zone)?;
    let to = parse_time(query.to.as_deref(), &zone)?;
    let end = context.next_id();
    let before = parse_page_cursor(query.before.as_deref())?.unwrap_or(u64::MAX);
    let list = read_blocking(&context, move |rows| {
        let is_by = |row: &AuditRow, by: &str| row.by == by || row.token.is_some_and(|token| token.to_string() == by);
        newest_first(rows, Table::Audit, before.min(end))
            .filter_map(|(key, value)| Some((key, decode_row::<AuditRow>(&value)?)))
            .take_while(|(_, row)| Some(row.at) >= from)
            .filter(|(_, row)| to.is_none_or(|to| row.at < to) && query.by.as_ref().is_none_or(|by| is_by(row, by)))
            .take(page_limit(query.last))
            .map(|(key, row)| entry_view(&key, row))
            .collect()
    });
    list.await.map(Json)
}

pub async fn export(
    Unscoped(context): Unscoped,
    Query(query): Query<AuditExportQuery>,
) -> Result<Json<Vec<api::AuditRecord>>, ApiError> {
    let after = parse_page_cursor(query.after.as_deref())?.map(u64::to_be_bytes);
    // Masked entries would not verify, and the masked digits could be guessed from their hashes.
    let mask = Principal::current()?.mask.clone();
    if !mask.shows_numbers() || mask.redacts_content() {
        return Err(ApiError::new(code::FORBIDDEN, "the audit log's export cannot be masked", "use an admin's login"));
    }
    let page = read_blocking(&context, move |rows| {
        let page = rows.scan(Table::Audit, &[], after.as_ref().map(<[u8; 8]>::as_slice), page_limit(query.limit));
        let records = page.iter().filter_map(|(key, value)| {
            let row: AuditRow = decode_row(value)?;
            Some(api::AuditRecord {
                hash: row.hash(u64::from_be_bytes(*key.first_chunk()?)),
                cursor: hex::encode(key),
                at_ms: row.at.0,
                by: row.by,
                token: row.token.map(|token| token.to_string()),
                what: row.operation,
                on: row.target,
                refused: row.refused.is_some(),
                error: row.refused,
                reason: row.reason,
                salt: row.link.as_ref().and_then(|link| link.salt.clone()),
                details_hash: row.link.as_ref().map(|link| link.details_hash.clone()),
                previous: row.link.map(|link| link.previous),
            })
        });
        records.collect()
    });
    page.await.map(Json)
}

fn entry_view(key: &[u8], row: AuditRow) -> api::AuditEntry {
    let (operation, outcome, error) = match (row.operation.split_once(AUDIT_FAILURE), &row.refused) {
        (Some((operation, code)), _) => (operation, "failed", Some(code.to_owned())),
        (None, Some(reason)) => (row.operation.as_str(), "refused", Some(strowger_api::reword(reason))),
        (None, None) => (row.operation.as_str(), "done", None),
    };
    api::AuditEntry {
        cursor: hex::encode(key),
        at: row.at.into(),
        by: row.by,
        token: row.token.map(|token| token.to_string()),
        what: operation.to_owned(),
        on: row.target,
        outcome: outcome.to_owned(),
        error,
        reason: row.reason,
    }
}
