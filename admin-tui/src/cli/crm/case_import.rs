//! `strowger case import FILE`: opens a case for each row of a table, for example to migrate open complaints.
//!
//! Every row gets an external ID, which lets the cluster reject duplicates and `--undo` find the case.

use serde_json::json;
use strowger_api::{Case, CaseKind, CaseRequest, ImportCheck, ops};
use strowger_formats::table::{CellFormat, Field, Row, Schema, Table, crm};

use crate::cli::reject_file::Rejects;
use crate::cli::table_import::{self, NotationArgs, TableArgs};
use crate::cli::{Session, command_id};
use crate::error::{Exit, Failure};
use crate::render::shape;

/// Arguments of `case import`.
#[derive(Debug, clap::Args)]
pub struct CaseImportArgs {
    #[command(flatten)]
    table: TableArgs,
    #[command(flatten)]
    notation: NotationArgs,
    /// Case type, if the file has no `kind` column
    #[arg(long, value_name = "TYPE")]
    kind: Option<String>,
    /// Run the actions of newly opened cases, such as customer notifications
    #[arg(long)]
    run_actions: bool,
    /// Delete the cases imported from this file, except those changed since
    #[arg(long, conflicts_with = "run_actions")]
    undo: bool,
}

/// Opens a case for each row of a table.
pub fn run(session: &Session, args: &CaseImportArgs) -> Result<Exit, Failure> {
    let kinds = session.client.call(ops::case_kinds())?;
    let file = &args.table;
    let table = file.open(&schema(&kinds), &file.options(session, &args.notation)?)?;
    table.require(&["subject", "customer", "number", "note"]).map_err(|error| file.failure(error))?;
    table_import::report(&table);
    if args.undo {
        return undo(session, args, &table, &kinds);
    }
    let (mut rejects, mut is_unreachable) = (Rejects::new(file, &table), false);
    file.for_each_batch(&table, |rows| {
        for row in rows {
            let mut request = case_request(&table, row, &kinds, args);
            request.skip_actions = (!args.run_actions).then_some(true);
            let reason = if row.error.is_some() {
                row.error.clone()
            } else if file.dry_run {
                let mut invalid = table_import::validate_rows(
                    session,
                    &ImportCheck { cases: vec![request], ..ImportCheck::default() },
                )?;
                invalid.pop().map(|reject| reject.reason)
            } else if is_unreachable {
                Some("not sent".to_owned())
            } else {
                send(session, &request).err().map(|failure| {
                    is_unreachable = failure.exit() == Exit::Unreachable;
                    match failure {
                        Failure::NoResponse { .. } => "no response: check whether the case was created".to_owned(),
                        failure => failure.to_string(),
                    }
                })
            };
            if let Some(reason) = reason {
                rejects.add(row, &reason);
            }
        }
        Ok(())
    })?;
    if file.dry_run {
        return table_import::end_dry_run(session, &table, rejects);
    }
    let path = rejects.file().map(|path| path.display().to_string());
    let result = json!({"opened": table.row_count - rejects.count(), "refused": rejects.count(), "file": path});
    table_import::print_result(session, &table, &shape::CASES_IMPORTED, result)?;
    let exit = rejects.finish()?;
    Ok(if is_unreachable { Exit::Unreachable } else { exit })
}

/// Deletes the imported cases that are unchanged since the import.
fn undo(session: &Session, args: &CaseImportArgs, table: &Table, kinds: &[CaseKind]) -> Result<Exit, Failure> {
    let (mut deleted, mut kept) = (0_u64, 0_u64);
    args.table.for_each_batch(table, |rows| {
        for row in rows {
            let request = case_request(table, row, kinds, args);
            let Some(case) = imported_case(session, &request)? else {
                continue;
            };
            if case.version > 1 || !case.calls.is_empty() || case.notes.len() > usize::from(request.note.is_some()) {
                kept += 1;
                continue;
            }
            if !args.table.dry_run {
                session.client.call(ops::case_delete(&case.id))?;
            }
            deleted += 1;
        }
        Ok(())
    })?;
    let result = json!({"deleted": deleted, "kept": kept, "dry_run": args.table.dry_run});
    table_import::print_result(session, table, &shape::CASES_UNDONE, result)?;
    Ok(Exit::Done)
}

/// Finds the case imported from a row. `None` if there is none, or if several clients share its external ID.
fn imported_case(session: &Session, params: &CaseRequest) -> Result<Option<Case>, Failure> {
    let id = params.external_id.as_deref().unwrap_or_default();
    let request = ops::case_list().param("state", "all").param("external_id", id);
    let mut cases = session.client.call(request)?.cases;
    // Filter again locally, because an older node ignores `external_id`.
    cases.retain(|case| {
        case.external_id == params.external_id
            && Some(&case.kind) == params.kind.as_ref()
            && (params.client.is_none() || case.client == params.client)
    });
    match cases.as_slice() {
        [case] => session.client.call(ops::case_show(&case.id)).map(Some),
        _ => Ok(None),
    }
}

fn schema(kinds: &[CaseKind]) -> Schema {
    let built_in = [
        Field::new("external_id", "ticketid ticketnumber caseid casenumber"),
        Field::new("kind", "casetype type"),
        Field::new("subject", "summary title betreff"),
        Field::new("customer", crm::CUSTOMER_ID),
        Field::new("number", "phone phonenumber telephone telefon"),
        Field::new("client", ""),
        Field::new("owner", "assignee"),
        Field::new("due", "duedate").with_format(CellFormat::Date),
        Field::new("state", "status"),
        Field::new("step", "stage"),
        Field::new("opened", "openedat created createdat").with_format(CellFormat::Date),
        Field::new("closed", "closedat").with_format(CellFormat::Date),
        Field::new("call_back", "").with_format(CellFormat::Date),
        Field::new("note", "notes description"),
    ];
    crm::schema_with(built_in, kinds.iter().flat_map(|kind| &kind.fields))
}

/// Builds the case request for a row.
fn case_request(table: &Table, row: &Row, kinds: &[CaseKind], args: &CaseImportArgs) -> CaseRequest {
    let mut request = CaseRequest { command: Some(command_id()), kind: args.kind.clone(), ..CaseRequest::default() };
    let non_empty = table
        .columns
        .iter()
        .zip(&row.cells)
        .filter_map(|(column, text)| Some((column.field.as_ref()?, text)))
        .filter(|(_, text)| !text.is_empty());
    let mut cells = std::collections::BTreeMap::new();
    for (column, text) in non_empty {
        cells.insert(column, text);
        // A case type may have its own field with one of these names.
        let is_built_in = !kinds.iter().flat_map(|kind| &kind.fields).any(|field| field.name == *column);
        let target = match column.as_str() {
            "external_id" if is_built_in => &mut request.external_id,
            "kind" => &mut request.kind,
            "subject" => &mut request.subject,
            "customer" => &mut request.customer,
            "number" => &mut request.number,
            "client" => &mut request.client,
            "owner" => &mut request.owner,
            "due" => &mut request.due,
            "call_back" => &mut request.call_back,
            "state" => &mut request.state,
            "step" => &mut request.step,
            "opened" if is_built_in => &mut request.opened,
            "closed" if is_built_in => &mut request.closed,
            "note" => &mut request.note,
            field => {
                request.fields.insert(field.to_owned(), Some(text.clone()));
                continue;
            }
        };
        *target = Some(text.clone());
    }
    let hash = blake3::hash(json!(cells).to_string().as_bytes()).to_hex();
    request.external_id.get_or_insert_with(|| format!("row_{:.20}", hash.as_str()));
    // Accept the case type's title as well as its name.
    if let Some(kind) = &mut request.kind {
        let lower = kind.to_lowercase();
        let case_kind = kinds.iter().find(|case_kind| case_kind.title.to_lowercase() == lower);
        if let Some(case_kind) = case_kind {
            kind.clone_from(&case_kind.name);
        }
    }
    request
}

/// Opens a case. Retries only after failures that guarantee the case was not created.
fn send(session: &Session, request: &CaseRequest) -> Result<(), Failure> {
    let mut retry = crate::cli::table_import::Retry::default();
    loop {
        match session.client.send(ops::case_open().json(), request) {
            Ok(_) => return Ok(()),
            Err(failure @ Failure::NoResponse { .. }) => return Err(failure),
            Err(failure) if retry.wait_if_retryable(&failure) => {}
            Err(failure) => return Err(failure),
        }
    }
}
