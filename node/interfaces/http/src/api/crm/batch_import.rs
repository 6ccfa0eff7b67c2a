//! Batched import of customer and record files.
//!
//! Only one import runs at a time, with one small command in flight. While calls are active it pauses between commands,
//! so that call handling is not delayed.

use std::collections::BTreeSet;
use std::iter::Peekable;
use std::vec::IntoIter;

use axum::Json;
use strowger_api as api;
use strowger_model::command::{Command, CrmChange, ImportBatch, Reply};
use strowger_model::crm::{HistoricalContact, Profile, RecordContent, RejectedRow};
use strowger_model::ids::{CustomerId, TenantId};
use strowger_model::limits as core_limits;
use strowger_model::number::E164;
use strowger_model::ports::RowsRead;
use strowger_service::commit::commit;
use strowger_service::crm::customers::{invalid_body, propose, read_blocking};
use strowger_service::error::ApiError;
use strowger_service::idempotency;
use strowger_service::outbound::do_not_call;
use strowger_service::{NodeContext, view};

use crate::limits;

/// A valid row of an import file.
pub(crate) enum Row {
    Customer(Profile),
    /// A row for a customer who has since been merged into the customer with this id. The row changes nothing.
    Merged(Profile, CustomerId),
    Record(RecordContent),
    Contact(Box<HistoricalContact>),
    /// Identical to what an earlier import stored. Manual edits since then are preserved, and no node needs to process
    /// the row again. A record's content is retained only for warnings.
    Unchanged(Option<RecordContent>),
}

pub(crate) struct BatchPosition {
    pub(crate) import: String,
    /// The number of file rows before this batch.
    pub(crate) offset: u64,
    pub(crate) restart: bool,
    pub(crate) last: bool,
    /// The number of rows in this batch, excluding those that the client could not parse.
    pub(crate) rows: usize,
    /// The lines that the client could not parse.
    pub(crate) rejects: Vec<api::CustomerReject>,
    /// The file's columns. If empty, each row replaces its entire customer or record.
    pub(crate) columns: BTreeSet<String>,
    /// The file's values overwrite manual edits in all of its columns.
    pub(crate) overwrites: bool,
}

/// The rows of an upload with their line numbers; invalid rows hold the rejection reason.
pub(crate) type Rows = Vec<(u64, Result<Row, String>)>;

/// Validates rows against the store. Runs on a blocking thread.
type RowValidator = Box<dyn FnOnce(&dyn RowsRead) -> Rows + Send>;

/// A batch of an import.
pub(crate) struct Upload {
    pub(crate) tenant: TenantId,
    pub(crate) position: BatchPosition,
    pub(crate) validate: RowValidator,
}

/// The rows that [`import_batch`] would reject.
pub(crate) async fn check(context: &NodeContext, upload: Upload) -> Result<Vec<api::CustomerReject>, ApiError> {
    check_limits(&upload.position)?;
    Ok(rejects(&read_blocking(context, upload.validate).await?))
}

fn rejects(rows: &Rows) -> Vec<api::CustomerReject> {
    let failed = rows.iter().filter_map(|(line, row)| Some((*line, api::reword(row.as_ref().err()?))));
    failed.map(|(line, reason)| api::CustomerReject { line, reason }).collect()
}

fn check_limits(position: &BatchPosition) -> Result<(), ApiError> {
    let size = position.rows + position.rejects.len();
    if size > limits::IMPORT_UPLOAD_ROWS {
        let max = limits::IMPORT_UPLOAD_ROWS;
        return Err(invalid_body(format!("the batch has {size} rows; the maximum is {max}")));
    }
    if position.import.is_empty() || position.import.len() > core_limits::IMPORT_TEXT_BYTES {
        return Err(invalid_body("the import id is empty or too long".to_owned()));
    }
    if position.columns.len() > core_limits::IMPORT_COLUMNS {
        let (count, max) = (position.columns.len(), core_limits::IMPORT_COLUMNS);
        let what = format!("the file has {count} columns; the maximum is {max}");
        return Err(ApiError::bad_request(what, "remove unused columns, or ignore them with --map COLUMN=-"));
    }
    Ok(())
}

pub(crate) async fn import_batch(context: &NodeContext, upload: Upload) -> Result<Json<api::CustomerImport>, ApiError> {
    let Upload { tenant, position, validate } = upload;
    check_limits(&position)?;
    let zone = context.zone();
    let today = strowger_analytics::statistics::format_time(context.now(), &zone, "%Y-%m-%d");
    let _permit = context.imports.acquire().await.map_err(|_| ApiError::no_quorum())?;
    let tenant_id = tenant.clone();
    let validation = read_blocking(context, move |stored| {
        let mut rows = validate(stored);
        // Commands are built in line order.
        rows.sort_by_key(|(line, _)| *line);
        (
            new_dnc_numbers(stored, &tenant_id, &rows),
            warnings(&rows, &today),
            rejects(&rows),
            PendingRows::new(position, rows),
        )
    });
    let (mut opt_outs, warnings, rejects, mut pending) = validation.await?;
    if !context.has_level(3) {
        // Update the DNC list first, so that no campaign can pick up these customers.
        let numbers: Vec<E164> = opt_outs.drain(..).flatten().collect();
        for change in do_not_call::global_list_changes(&numbers, do_not_call::CUSTOMER_DNC_REASON) {
            propose(context, None, change).await?;
        }
    }
    let mut last = idempotency::committed_reply();
    let imported = pending.resume_after(last.as_ref());
    let mut opt_outs = opt_outs.into_iter().skip(imported);
    let has_calls = || !context.state.read().calls.is_empty();
    let batch_size = match has_calls() {
        true => limits::IMPORT_COMMAND_ROWS,
        false => limits::IMPORT_IDLE_ROWS,
    };
    let batch_size = idempotency::pinned("batch size", batch_size);
    while let Some(batch) = pending.next(batch_size) {
        let numbers: Vec<E164> = opt_outs.by_ref().take(batch.rows.len()).flatten().collect();
        let command = Command::crm(
            tenant.clone(),
            match numbers.is_empty() {
                true => CrmChange::Import(batch),
                false => CrmChange::ImportWithDnc(Box::new(batch), numbers),
            },
        );
        let started = tokio::time::Instant::now();
        last = Some(commit(context, &command, limits::IMPORT_COMMIT_DEADLINE).await?);
        if has_calls() {
            // The busier the cluster, the longer a commit takes, and the longer this pause.
            let pause = started.elapsed() / limits::IMPORT_PAUSE_DIVISOR;
            tokio::time::sleep(pause.min(limits::IMPORT_PAUSE_MAX)).await;
        }
    }
    match last {
        Some(Reply::Import(row)) => Ok(Json(api::CustomerImport { warnings, rejects, ..view::crm::import(&row) })),
        _ => Err(invalid_body("the upload has no rows".to_owned())),
    }
}

/// For each customer row, the numbers that it adds to the DNC list.
fn new_dnc_numbers(stored: &dyn RowsRead, tenant: &TenantId, rows: &Rows) -> Vec<Vec<E164>> {
    let numbers = rows.iter().filter_map(|(_, row)| match row {
        Ok(Row::Customer(profile) | Row::Merged(profile, _)) => {
            Some(do_not_call::unlisted_numbers(stored, tenant, profile))
        }
        Ok(Row::Record(_) | Row::Contact(_) | Row::Unchanged(_)) | Err(_) => None,
    });
    numbers.collect()
}

/// Warnings for accepted rows that are probably mistakes or have no effect.
fn warnings(rows: &[(u64, Result<Row, String>)], today: &str) -> Vec<api::CustomerReject> {
    let warning = |(line, row): &(u64, Result<Row, String>)| {
        let reason = match row {
            Ok(Row::Record(content) | Row::Unchanged(Some(content))) => {
                let customer = content.customer.as_ref().map(CustomerId::as_str);
                api::record_warning(content.kind.as_str(), customer, &content.fields, today)?
            }
            Ok(Row::Merged(profile, into)) => {
                let id = &profile.id;
                format!("customer {id} was merged into {into}; row skipped")
            }
            Ok(Row::Customer(_) | Row::Contact(_) | Row::Unchanged(None)) | Err(_) => return None,
        };
        Some(api::CustomerReject { line: *line, reason })
    };
    rows.iter().filter_map(warning).collect()
}

/// The upload's rows that are not yet in a command. Invalid rows are carried as rejects.
struct PendingRows {
    position: BatchPosition,
    rows: Peekable<IntoIter<Result<Row, RejectedRow>>>,
    /// The number of file rows before the next command.
    offset: u64,
    is_started: bool,
}

impl PendingRows {
    fn new(mut position: BatchPosition, rows: Rows) -> Self {
        let rejected_row = |line: u64, reason: String| {
            let mut reason = reason.replace(char::is_control, " ");
            let end = reason.floor_char_boundary(core_limits::IMPORT_TEXT_BYTES);
            reason.truncate(end);
            RejectedRow { line, reason }
        };
        let rejects = std::mem::take(&mut position.rejects).into_iter();
        let all = rejects.map(|reject| (reject.line, Err(reject.reason))).chain(rows);
        let mut merged: Vec<_> =
            all.map(|(line, row)| (line, row.map_err(|reason| rejected_row(line, reason)))).collect();
        merged.sort_by_key(|(line, _)| *line);
        let rows: Vec<Result<Row, RejectedRow>> = merged.into_iter().map(|(_, row)| row).collect();
        Self { offset: position.offset, position, rows: rows.into_iter().peekable(), is_started: false }
    }

    /// Skips the rows that an earlier attempt has committed. Returns how many of the skipped rows are `Customer` or
    /// `Merged` rows.
    fn resume_after(&mut self, committed: Option<&Reply>) -> usize {
        let Some(Reply::Import(progress)) = committed else {
            return 0;
        };
        let count = usize::try_from(progress.next_offset.saturating_sub(self.offset)).unwrap_or(usize::MAX);
        (self.offset, self.is_started) = (progress.next_offset, true);
        self.rows.by_ref().take(count).filter(|row| matches!(row, Ok(Row::Customer(_) | Row::Merged(..)))).count()
    }

    /// The next command, with at most `max_rows` rows (not counting unchanged ones), or `None` when done. An empty
    /// upload still yields one command.
    fn next(&mut self, max_rows: usize) -> Option<ImportBatch> {
        if self.rows.peek().is_none() && std::mem::replace(&mut self.is_started, true) {
            return None;
        }
        self.is_started = true;
        let position = &self.position;
        let mut batch = ImportBatch {
            import: position.import.clone(),
            offset: self.offset,
            restart: position.restart && self.offset == 0,
            columns: position.columns.clone(),
            overwrites: position.overwrites,
            ..ImportBatch::default()
        };
        while batch.count - batch.unchanged < u64::try_from(max_rows).unwrap_or(u64::MAX) {
            let Some(row) = self.rows.next() else {
                break;
            };
            batch.count += 1;
            match row {
                Ok(Row::Customer(profile) | Row::Merged(profile, _)) => batch.rows.push(profile),
                Ok(Row::Record(content)) => batch.records.push(content),
                Ok(Row::Contact(contact)) => batch.contacts.push(*contact),
                Ok(Row::Unchanged(_)) => batch.unchanged += 1,
                Err(reject) => batch.rejects.push(reject),
            }
        }
        batch.last = position.last && self.rows.peek().is_none();
        self.offset = self.offset.saturating_add(batch.count);
        Some(batch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unchanged_rows_do_not_count_towards_the_batch_size() {
        let position = BatchPosition {
            import: "shop.csv".to_owned(),
            offset: 0,
            restart: true,
            last: true,
            rows: 1_002,
            rejects: Vec::new(),
            columns: BTreeSet::new(),
            overwrites: false,
        };
        let mut rows: Rows = (2..1_002).map(|line| (line, Ok(Row::Unchanged(None)))).collect();
        for line in [1_002, 1_003] {
            rows.push((line, Err("no number".to_owned())));
        }
        let mut pending = PendingRows::new(position, rows);
        let counts = std::iter::from_fn(|| pending.next(1)).map(|batch| {
            let rejects = batch.rejects.len();
            (batch.offset, batch.count, batch.unchanged, rejects, batch.last)
        });
        let expected = [(0, 1_001, 1_000, 1, false), (1_001, 1, 0, 1, true)];
        assert_eq!(counts.collect::<Vec<_>>(), expected);
    }
}
