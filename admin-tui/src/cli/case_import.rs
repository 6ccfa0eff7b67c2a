//! `strowger case import FILE`: opens a case for each row of a table, such as the open complaints of another system.
//!
//! Rows that are not taken go into a file of their own, with the reason. That one is corrected and imported, so that no
//! case is opened twice.

use std::path::{Path, PathBuf};
use std::time::Instant;

use serde_json::{Map, Value, json};
use strowger_api::{CaseKind, CaseWish};

use super::{Session, command_id};
use crate::error::{Exit, Failure};
use crate::limits;
use crate::render::shape;
use crate::sheet::{Column, Kind, Layout, Sheet};
use crate::table::Table;

/// Columns that need no field of a kind.
const OWN: [&str; 9] = [
    "kind",
    "subject",
    "customer",
    "number",
    "client",
    "owner",
    "due",
    "call_back",
    "note",
];
/// The last column of a file with rows that were not taken.
pub(super) const REASON: &str = "reason";

/// A table of cases.
#[derive(Debug, clap::Args)]
pub struct CaseTable {
    /// Excel workbook (.xlsx) or CSV file
    file: PathBuf,
    /// Case type, if the file has no `kind` column
    #[arg(long, value_name = "TYPE")]
    kind: Option<String>,
    /// CSV encoding, such as gb18030; auto-detected by default
    #[arg(long, value_name = "NAME")]
    encoding: Option<String>,
}

/// A row that was not taken, and why.
pub(super) type Left = (Vec<String>, String);

fn unreadable(place: impl std::fmt::Display, why: impl std::fmt::Display) -> Failure {
    Failure::CustomerFile {
        what: format!("cannot read the file: {why}"),
        place: place.to_string(),
    }
}

/// Opens a case for each row of a table.
pub fn run(session: &Session, asked: &CaseTable) -> Result<Exit, Failure> {
    let kinds: Vec<CaseKind> = session.client.get("/v1/cases/kinds")?;
    let path = asked.file.as_path();
    let mut rows = read(path, asked.encoding.as_deref())?.into_iter();
    let heading = rows
        .next()
        .ok_or_else(|| unreadable(path.display(), "file is empty"))?;
    let columns = heading.iter().map(|name| column(name, &kinds));
    let columns: Result<Vec<String>, String> = columns.collect();
    let first = format!("{}:1", path.display());
    let columns = columns.map_err(|why| unreadable(first, why))?;

    let (mut opened, mut left, mut is_silent) = (0u64, Vec::<Left>::new(), false);
    for row in rows {
        if is_silent {
            left.push((row, "not sent".to_owned()));
            continue;
        }
        let mut wish = wish(&columns, &row, &kinds);
        wish.kind = wish.kind.or_else(|| asked.kind.clone());
        match send(session, &wish) {
            Ok(()) => opened += 1,
            Err(failure) => {
                is_silent = failure.exit() == Exit::Unreachable;
                let why = match failure {
                    Failure::NoAnswer { .. } => {
                        "no response: check whether the case was created".to_owned()
                    }
                    failure => failure.to_string(),
                };
                left.push((row, why));
            }
        }
    }
    let report = PathBuf::from(format!("{}.rejected.csv", path.display()));
    if left.is_empty() {
        // One from an earlier run says nothing about this one.
        let _ = std::fs::remove_file(&report);
    } else {
        write(session, &report, &heading, &left)?;
    }
    let file = (!left.is_empty()).then(|| report.display().to_string());
    let told = json!({ "opened": opened, "refused": left.len(), "file": file });
    let done = session.one(&shape::CASES_TAKEN, &told)?;
    // Scripts are to notice it.
    Ok(match (is_silent, left.is_empty()) {
        (true, _) => Exit::Unreachable,
        (false, false) => Exit::Refused,
        (false, true) => done,
    })
}

/// All rows of a table, without the reasons why they were refused before. Nothing is sent if one cannot be read.
fn read(path: &Path, encoding: Option<&str>) -> Result<Vec<Vec<String>>, Failure> {
    let mut table = Table::open(path, encoding).map_err(|why| unreadable(path.display(), why))?;
    let mut rows: Vec<Vec<String>> = Vec::new();
    let mut width = usize::MAX;
    loop {
        let row = table.next();
        let Some((line, row)) = row.map_err(|why| unreadable(path.display(), why))? else {
            return Ok(rows);
        };
        let place = format!("{}:{line}", path.display());
        let row = row.map_err(|why| unreadable(&place, why))?;
        let cell = |bytes| std::str::from_utf8(bytes).map(|text| text.trim().to_owned());
        let cells: Result<Vec<String>, _> = row.iter().map(cell).collect();
        let mut cells = cells.map_err(|_| unreadable(&place, "not UTF-8"))?;
        if rows.is_empty() {
            let reason = cells.iter().position(|name| name == REASON);
            width = reason.unwrap_or(cells.len());
        }
        cells.truncate(width);
        rows.push(cells);
    }
}

/// The thing that a column is about: one of [`OWN`], or the name of a field. It may have the title of the field.
fn column(heading: &str, kinds: &[CaseKind]) -> Result<String, String> {
    let lower = heading.to_lowercase();
    let own = lower.replace(' ', "_");
    if OWN.contains(&own.as_str()) {
        return Ok(own);
    }
    let mut fields = kinds.iter().flat_map(|kind| &kind.fields);
    let field = fields.find(|field| field.name == heading || field.title.to_lowercase() == lower);
    field.map(|field| field.name.clone()).ok_or_else(|| {
        let own = OWN.join(", ");
        format!("unknown column \"{heading}\"; expected {own} or a case type field")
    })
}

/// The case that a row wishes for.
fn wish(columns: &[String], cells: &[String], kinds: &[CaseKind]) -> CaseWish {
    let mut wish = CaseWish {
        command: Some(command_id()),
        ..CaseWish::default()
    };
    let filled = columns
        .iter()
        .zip(cells)
        .filter(|(_, text)| !text.is_empty());
    for (column, text) in filled {
        let own = match column.as_str() {
            "kind" => &mut wish.kind,
            "subject" => &mut wish.subject,
            "customer" => &mut wish.customer,
            "number" => &mut wish.number,
            "client" => &mut wish.client,
            "owner" => &mut wish.owner,
            "due" => &mut wish.due,
            "call_back" => &mut wish.call_back,
            "note" => &mut wish.note,
            field => {
                wish.fields.insert(field.to_owned(), Some(text.clone()));
                continue;
            }
        };
        *own = Some(text.clone());
    }
    // People write the title of the kind.
    if let Some(kind) = &mut wish.kind {
        let lower = kind.to_lowercase();
        let known = kinds
            .iter()
            .find(|known| known.title.to_lowercase() == lower);
        if let Some(known) = known {
            kind.clone_from(&known.name);
        }
    }
    wish
}

/// Opens a case. It is sent again for a while if it was certainly not taken, because no node could.
fn send(session: &Session, wish: &CaseWish) -> Result<(), Failure> {
    let until = Instant::now() + limits::IMPORT_PATIENCE;
    loop {
        match session.client.post("/v1/cases", wish) {
            Ok(_) => return Ok(()),
            Err(failure @ Failure::NoAnswer { .. }) => return Err(failure),
            Err(failure) if failure.exit() == Exit::Unreachable && Instant::now() < until => {
                std::thread::sleep(limits::IMPORT_RETRY);
            }
            Err(failure) => return Err(failure),
        }
    }
}

/// Writes rows that were not taken into a table like the one from which they come, with the reasons behind them.
pub(super) fn write(
    session: &Session,
    path: &Path,
    heading: &[String],
    left: &[Left],
) -> Result<(), Failure> {
    let names = heading.iter().map(String::as_str).chain([REASON]);
    let columns = names.enumerate().map(|(place, name)| Column {
        heading: name.to_owned(),
        width: 18,
        field: place.to_string(),
        kind: Kind::Lines,
    });
    let layout = Layout {
        name: "Refused".to_owned(),
        columns: columns.collect(),
    };
    let mut sheet = Sheet::of(path, None, &session.zone(), layout)?;
    for (cells, reason) in left {
        // A row may be shorter than the heading.
        let cells = cells.iter().enumerate().chain([(heading.len(), reason)]);
        let row: Map<String, Value> = cells
            .map(|(place, text)| (place.to_string(), json!(text)))
            .collect();
        sheet.add(&Value::Object(row))?;
    }
    sheet.finish()
}
