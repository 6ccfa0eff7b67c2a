//! `strowger case import FILE`: opens a case for each row of a table, for example to migrate open complaints.
//!
//! Every row gets an external ID, which lets the cluster reject duplicates and `--undo` find the case.

use serde_json::json;
use strowger_api::{Case, CaseKind, CaseRequest, ImportCheck, ops};
use strowger_formats::table::{CellFormat, Field, Row, Schema, Table, crm};

use crate::cli::reject_file::Rejects;
use crate::cli::table::{self, NotationArgs, TableArgs};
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
    table::report(&table);
    if args.undo {
        return undo(session, args, &table, &kinds);
    }
    let (mut rejects, mut is_unreachable) = (Rejects::new(file, &table), false);
    file.each_batch(&table, |rows| {
        for row in rows {
            let mut wish = wish(&table, row, &kinds, args);
            wish.skip_actions = (!args.run_actions).then_some(true);
            let reason = if row.error.is_some() {
                row.error.clone()
            } else if file.dry_run {
                let mut invalid = table::check(session, &ImportCheck { cases: vec![wish], ..ImportCheck::default() })?;
                invalid.pop().map(|reject| reject.reason)
            } else if is_unreachable {
                Some("not sent".to_owned())
            } else {
                send(session, &wish).err().map(|failure| {
                    is_unreachable = failure.exit() == Exit::Unreachable;
                    match failure {
                        Failure::NoAnswer { .. } => "no response: check whether the case was created".to_owned(),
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
        return table::end_dry_run(session, &table, rejects);
    }
    let path = rejects.file().map(|path| path.display().to_string());
    let result = json!({"opened": table.row_count - rejects.count(), "refused": rejects.count(), "file": path});
    table::print_result(session, &table, &shape::CASES_TAKEN, result)?;
    let exit = rejects.finish()?;
    Ok(if is_unreachable { Exit::Unreachable } else { exit })
}

/// Deletes the imported cases that are unchanged since the import.
fn undo(session: &Session, args: &CaseImportArgs, table: &Table, kinds: &[CaseKind]) -> Result<Exit, Failure> {
    let (mut deleted, mut kept) = (0_u64, 0_u64);
    args.table.each_batch(table, |rows| {
        for row in rows {
            let wish = wish(table, row, kinds, args);
            let Some(case) = imported_case(session, &wish)? else {
                continue;
            };
            if case.version > 1 || !case.calls.is_empty() || case.notes.len() > usize::from(wish.note.is_some()) {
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
    table::print_result(session, table, &shape::CASES_UNDONE, result)?;
    Ok(Exit::Done)
}

/// Finds the case imported from a row. `None` if there is none, or if several clients share its external ID.
fn imported_case(session: &Session, wish: &CaseRequest) -> Result<Option<Case>, Failure> {
    let id = wish.external_id.as_deref().unwrap_or_default();
    let request = ops::case_list().param("state", "all").param("external_id", id);
    let mut cases = session.client.call(request)?.cases;
    // An older node ignores the filter.
    cases.retain(|case| {
        case.external_id == wish.external_id
            && Some(&case.kind) == wish.kind.as_ref()
            && (wish.client.is_none() || case.client == wish.client)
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
fn wish(table: &Table, row: &Row, kinds: &[CaseKind], args: &CaseImportArgs) -> CaseRequest {
    let mut wish = CaseRequest { command: Some(command_id()), kind: args.kind.clone(), ..CaseRequest::default() };
    let filled = table
        .columns
        .iter()
        .zip(&row.cells)
        .filter_map(|(column, text)| Some((column.field.as_ref()?, text)))
        .filter(|(_, text)| !text.is_empty());
    let mut cells = std::collections::BTreeMap::new();
    for (column, text) in filled {
        cells.insert(column, text);
        // A case type may have its own field with one of these names.
        let is_built_in = !kinds.iter().flat_map(|kind| &kind.fields).any(|field| field.name == *column);
        let own = match column.as_str() {
            "external_id" if is_built_in => &mut wish.external_id,
            "kind" => &mut wish.kind,
            "subject" => &mut wish.subject,
            "customer" => &mut wish.customer,
            "number" => &mut wish.number,
            "client" => &mut wish.client,
            "owner" => &mut wish.owner,
            "due" => &mut wish.due,
            "call_back" => &mut wish.call_back,
            "state" => &mut wish.state,
            "step" => &mut wish.step,
            "opened" if is_built_in => &mut wish.opened,
            "closed" if is_built_in => &mut wish.closed,
            "note" => &mut wish.note,
            field => {
                wish.fields.insert(field.to_owned(), Some(text.clone()));
                continue;
            }
        };
        *own = Some(text.clone());
    }
    let hash = blake3::hash(json!(cells).to_string().as_bytes()).to_hex();
    wish.external_id.get_or_insert_with(|| format!("row_{:.20}", hash.as_str()));
    // Accept the case type's title as well as its name.
    if let Some(kind) = &mut wish.kind {
        let lower = kind.to_lowercase();
        let known = kinds.iter().find(|known| known.title.to_lowercase() == lower);
        if let Some(known) = known {
            kind.clone_from(&known.name);
        }
    }
    wish
}

/// Opens a case. Retries only failures after which it definitely was not created.
fn send(session: &Session, wish: &CaseRequest) -> Result<(), Failure> {
    let mut retry = crate::cli::table::Retry::default();
    loop {
        match session.client.send(ops::case_open().json(), wish) {
            Ok(_) => return Ok(()),
            Err(failure @ Failure::NoAnswer { .. }) => return Err(failure),
            Err(failure) if retry.wait_if_retryable(&failure) => {}
            Err(failure) => return Err(failure),
        }
    }
}
