//! Import runs: listing, undo, and the rows that an undo skipped.

use axum::Json;
use axum::extract::{Path, Query};
use strowger_api as api;
use strowger_api::ops::ImportRunQuery;
use strowger_model::command::{CrmChange, Reply};
use strowger_model::crm::undo_journal::{ImportRun, ImportedChange, JournalEntry};
use strowger_model::crm::{ImportRow, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{ImportRunId, TenantId};
use strowger_model::limits::{DAY_MS, IMPORT_UNDO_MS};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::scan::scan_all;
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use strowger_service::commit::unexpected_reply;
use strowger_service::crm::customers::{invalid_body, non_blank, page_limit, propose, read_blocking, tenant_and_site};
use strowger_service::error::ApiError;
use strowger_service::reader::Unscoped;
use strowger_service::security::principal::set_audit_target;

fn parse_cursor<T: std::str::FromStr>(query: &ImportRunQuery) -> Result<Option<T>, ApiError> {
    let parse = |text: String| text.parse().map_err(|_| invalid_body(format!("invalid cursor \"{text}\"")));
    non_blank(query.after.clone()).map(parse).transpose()
}

pub async fn list_runs(
    Unscoped(context): Unscoped,
    Query(page): Query<ImportRunQuery>,
) -> Result<Json<Vec<api::ImportRun>>, ApiError> {
    let ((tenant, _), after) = (tenant_and_site(&context)?, parse_cursor(&page)?);
    let found = read_blocking(&context, move |rows| {
        runs(rows, &tenant, after).take(page_limit(page.limit)).map(|run| view(rows, &tenant, &run)).collect()
    });
    Ok(Json(found.await?))
}

pub async fn show_run(Unscoped(context): Unscoped, Path(id): Path<String>) -> Result<Json<api::ImportRun>, ApiError> {
    let ((tenant, _), run) = (tenant_and_site(&context)?, find(&context, id).await?);
    read_blocking(&context, move |rows| view(rows, &tenant, &run)).await.map(Json)
}

pub async fn undo_run(Unscoped(context): Unscoped, Path(id): Path<String>) -> Result<Json<api::ImportRun>, ApiError> {
    let id = find(&context, id).await?.id;
    set_audit_target(&id.to_string());
    let reply = propose(&context, None, CrmChange::UndoImport(id)).await?;
    let Reply::UndoStarted { index } = reply else {
        return Err(unexpected_reply(&reply));
    };
    context.cluster.wait_applied(index).await;
    show_run(Unscoped(context), Path(id.to_string())).await
}

pub async fn skipped_rows(
    Unscoped(context): Unscoped,
    Path(id): Path<String>,
    Query(page): Query<ImportRunQuery>,
) -> Result<Json<Vec<api::SkippedRow>>, ApiError> {
    let ((tenant, _), run) = (tenant_and_site(&context)?, find(&context, id).await?);
    // Of the entries that the undo has processed, only the skipped ones remain.
    let unprocessed = run.undo.map_or(run.entries, |undo| undo.remaining);
    let after = parse_cursor::<u64>(&page)?.max(unprocessed.checked_sub(1));
    let after = after.map(|seq| keys::journal_entry(&tenant, run.id, seq));
    let found = read_blocking(&context, move |rows| {
        let prefix = keys::journal(&tenant, run.id);
        let entries = rows.scan(Table::CustomerImport, &prefix, after.as_deref(), page_limit(page.limit));
        entries.iter().filter_map(|(key, row)| skipped_row(key, &decode_row(row)?)).collect()
    });
    Ok(Json(found.await?))
}

async fn find(context: &NodeContext, id: String) -> Result<ImportRun, ApiError> {
    let (tenant, _) = tenant_and_site(context)?;
    let what = format!("no undo journal for import \"{id}\"");
    let found = read_blocking(context, move |rows| {
        let by_id = id.parse().ok().and_then(|id| ImportRun::read(rows, &tenant, id));
        by_id.or_else(|| runs(rows, &tenant, None).filter(|run| run.import == id).last())
    });
    found.await?.ok_or_else(|| {
        let next = format!(
            "`strowger import list` shows the imports of the last {} days that changed something",
            IMPORT_UNDO_MS / DAY_MS
        );
        ApiError::new(code::NOT_FOUND, what, next)
    })
}

/// The unexpired runs following `after`.
fn runs(rows: &dyn RowsRead, tenant: &TenantId, after: Option<ImportRunId>) -> impl Iterator<Item = ImportRun> {
    let after = after.map(|id| keys::import_run(tenant, id));
    scan_all(rows, Table::CustomerImport, keys::import_runs(tenant), after)
        .filter_map(|(_, row)| decode_row::<ImportRun>(&row))
        .filter(|run| !run.is_expired)
}

fn view(rows: &dyn RowsRead, tenant: &TenantId, run: &ImportRun) -> api::ImportRun {
    let progress = rows.get(Table::CustomerImport, &keys::import(tenant, &run.import));
    let progress = progress.and_then(|row| decode_row::<ImportRow>(&row)).filter(|row| row.run == Some(run.id));
    let state = match run.undo {
        None if progress.is_some_and(|row| row.ended_at.is_none()) => "incomplete",
        None => "imported",
        Some(_) if run.is_undoing() => "undoing",
        Some(_) => "undone",
    };
    let undo = run.undo.unwrap_or_default();
    api::ImportRun {
        id: run.id.into(),
        import: run.import.clone(),
        by: run.by.clone(),
        state: state.to_owned(),
        began_at: run.started_at.into(),
        expires_at: run.started_at.plus(IMPORT_UNDO_MS).into(),
        created: run.changed.created,
        updated: run.changed.updated,
        dnc_added: run.changed.dnc,
        removed: undo.reverted.created,
        restored: undo.reverted.updated,
        dnc_removed: undo.reverted.dnc,
        skipped: undo.skipped,
        remaining: undo.remaining,
    }
}

fn skipped_row(key: &[u8], entry: &JournalEntry) -> Option<api::SkippedRow> {
    let (kind, id, number) = match &entry.change {
        ImportedChange::Customer(id, _) => ("customer", Some(id.to_string()), None),
        ImportedChange::Record(kind, id, ..) => (kind.as_str(), Some(id.to_string()), None),
        ImportedChange::Contact(contact) => ("contact", Some(contact.id.to_string()), None),
        ImportedChange::Dnc(number, _) => ("dnc", None, Some(number.to_string())),
    };
    Some(api::SkippedRow {
        cursor: u64::from_be_bytes(*key.last_chunk()?),
        kind: kind.to_owned(),
        id,
        customer: entry.change.customer().map(Into::into),
        number,
        reason: entry.skip_reason?.as_str().to_owned(),
    })
}
