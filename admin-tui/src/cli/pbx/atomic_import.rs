//! All-or-nothing imports of extensions and phones. The table is converted to plain CSV, which a node validates and
//! stores.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use strowger_api::ops::Request;
use strowger_formats::table::{Error, Row, Schema, Source, Table};

use crate::cli::Session;
use crate::cli::reject_file::Rejects;
use crate::cli::site::{as_invalid_file, read_limited};
use crate::cli::table_import::{self, NotationArgs, TableArgs};
use crate::error::Failure;
use crate::limits;
use crate::text::sanitise;

pub(crate) struct AtomicImport {
    pub(crate) request: Request<Value, Value>,
    pub(crate) schema: Schema,
    pub(crate) require: fn(&Table) -> Result<(), Error>,
    pub(crate) replace: bool,
}

impl AtomicImport {
    /// Returns the node's response if every row is valid.
    pub(crate) fn run(&self, session: &Session, args: &TableArgs) -> Result<Value, Failure> {
        let failure = |error| table_import::failure("SW0209", &args.file, error);
        let source = source(&args.file)?;
        let options = args.options(session, &NotationArgs::default())?;
        let table = Table::open(&source, &self.schema, &options).map_err(failure)?;
        table_import::report(&table);
        (self.require)(&table).map_err(failure)?;
        let rows = rows(&table).map_err(failure)?;
        let unreadable = |row: &Row| {
            let is_empty = cells(&table, row).all(str::is_empty);
            let reason = row.error.clone().or_else(|| is_empty.then(|| "the extension is missing".to_owned()));
            Some((row.line, reason?))
        };
        let mut reasons: BTreeMap<u64, String> = rows.iter().filter_map(unreadable).collect();
        let readable: Vec<&Row> = rows.iter().filter(|row| !reasons.contains_key(&row.line)).collect();
        let mut text = csv_line(table.columns.iter().filter_map(|column| column.field.as_deref()));
        text.extend(readable.iter().map(|row| csv_line(cells(&table, row))));
        let lines: Vec<u64> = readable.iter().map(|row| row.line).collect();
        let mut request = json!({
            "file": args.file.display().to_string(),
            "text": text,
            "lines": lines,
            "list_rejected": true,
            "dry_run": args.dry_run || !reasons.is_empty(),
        });
        if self.replace && reasons.is_empty() {
            request["replace"] = Value::Bool(true);
        }
        let response = session.client.send(self.request.clone(), &request).map_err(as_invalid_file)?;
        for row in response["rejected"].as_array().into_iter().flatten() {
            reasons.insert(
                row["line"].as_u64().unwrap_or_default(),
                row["reason"].as_str().unwrap_or_default().to_owned(),
            );
        }
        let mut rejects = Rejects::new(args, &table);
        if let Some((line, reason)) = reasons.first_key_value() {
            let next = self.reject(&mut rejects, &rows, &reasons);
            return Err(failure(Error::new(reason, next).at(*line)));
        }
        for warning in response["warnings"].as_array().into_iter().flatten().filter_map(Value::as_str) {
            eprintln!("warning: {}", sanitise(warning));
        }
        // Only warn on failure: the import is already committed, and the generated passwords must still be printed.
        if let Err(failure) = rejects.finish() {
            eprintln!("warning: {}", crate::error::format_problem(&failure.problem()));
        }
        Ok(response)
    }

    /// Writes the reject file and returns a hint for the user. The file also includes the valid rows, because they were
    /// not stored either, and importing it with `--replace` would otherwise remove their extensions.
    fn reject(&self, rejects: &mut Rejects, rows: &[Row], reasons: &BTreeMap<u64, String>) -> String {
        for row in rows {
            let reason = reasons.get(&row.line);
            rejects.add_without_printing(row, reason.map_or("valid", String::as_str));
            if let Some(reason) = reason {
                eprintln!("line {} rejected: {}", row.line, sanitise(reason));
            }
        }
        let file = rejects
            .file()
            .map_or_else(|| "the file".to_owned(), |file| format!("{}, which has all rows,", file.display()));
        let flag = if self.replace { " with --replace" } else { "" };
        format!("nothing was imported: correct {file} and import it{flag}")
    }
}

/// Reads an extension or phone table, up to the size limit.
pub(crate) fn source(path: &std::path::Path) -> Result<Source, Failure> {
    let bytes = read_limited(path, limits::EXTENSIONS_BYTES_MAX).map_err(|reason| Failure::Site {
        what: format!("cannot read the file: {reason}"),
        location: path.display().to_string(),
    })?;
    Ok(Source::Bytes(bytes.into()))
}

pub(crate) fn rows(table: &Table) -> Result<Vec<Row>, Error> {
    let limit = limits::NEW_EXTENSIONS_MAX;
    let rows: Vec<Row> = table.rows().take(limit + 1).collect::<Result<_, _>>()?;
    match rows.get(limit) {
        Some(row) => {
            Err(Error::new(format!("more than {limit} rows"), "import the rest from another file").at(row.line))
        }
        None => Ok(rows),
    }
}

/// The cells of the columns that are not ignored.
fn cells<'r>(table: &Table, row: &'r Row) -> impl Iterator<Item = &'r str> {
    let columns = table.columns.iter().enumerate().filter(|(_, column)| column.field.is_some());
    columns.map(move |(index, _)| row.cells.get(index).map_or("", String::as_str))
}

/// Formats the cells as a single CSV line. Line breaks become tabs, which are treated the same way: both separate list
/// items and are invalid in a password.
fn csv_line<'c>(cells: impl Iterator<Item = &'c str>) -> String {
    let cells = cells.map(|text| format!("\"{}\"", text.replace('"', "\"\"").replace(['\r', '\n'], "\t")));
    cells.collect::<Vec<_>>().join(",") + "\n"
}
