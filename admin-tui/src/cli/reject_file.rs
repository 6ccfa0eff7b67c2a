//! The reject file: rows that an import did not store, with line and reason, ready to be corrected and imported.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use strowger_api::CustomerReject;
use strowger_formats::table::{REJECT_COLUMNS, Row, Table, cell};

use super::table_import::TableArgs;
use crate::cli::embedded_import::note;
use crate::error::{Exit, Failure};
use crate::limits;
use crate::text::sanitise;

/// Reports rejected rows as they occur. If no file can be written, as in a dry run, all of them are printed.
pub struct Rejects {
    path: Option<PathBuf>,
    writer: Option<csv::Writer<File>>,
    headings: Vec<String>,
    separator: u8,
    count: u64,
}

impl Rejects {
    /// Writes to `FILE.rejected.csv`.
    pub fn new(args: &TableArgs, table: &Table) -> Self {
        Self::numbered(args, table, 1)
    }

    /// Like [`Self::new`], for one of several sheets, numbered from 1. The second sheet writes to
    /// `FILE.2.rejected.csv`.
    pub fn numbered(args: &TableArgs, table: &Table, sheet: usize) -> Self {
        let mut path = args.file.clone().into_os_string();
        if sheet > 1 {
            path.push(format!(".{sheet}"));
        }
        path.push(".rejected.csv");
        Self {
            path: (!args.dry_run && args.file.is_file() && !args.file.starts_with("/dev")).then(|| path.into()),
            writer: None,
            headings: table.columns.iter().map(|column| column.heading.clone()).collect(),
            separator: table.separator().and_then(|char| u8::try_from(char).ok()).unwrap_or(b','),
            count: 0,
        }
    }

    pub fn count(&self) -> u64 {
        self.count
    }

    /// The reject file, once it has a row.
    pub fn file(&self) -> Option<&Path> {
        self.path.as_deref().filter(|_| self.count > 0)
    }

    /// Adds a row to the file without printing it.
    pub fn add_without_printing(&mut self, row: &Row, reason: &str) {
        if let Err(error) = self.write(row, reason) {
            note!("cannot write the reject file: {error}");
            self.path = None;
        }
        self.count += 1;
    }

    pub fn add(&mut self, row: &Row, reason: &str) {
        self.add_without_printing(row, reason);
        if self.path.is_none() || self.count <= limits::WARNINGS_SHOWN as u64 {
            note!("line {} rejected: {}", row.line, sanitise(reason));
        }
    }

    /// Rejects each of `rows` whose line appears in `listed`, at most once.
    pub fn add_listed(&mut self, rows: &[Row], listed: &[CustomerReject]) {
        let reasons: BTreeMap<u64, &str> =
            listed.iter().rev().map(|reject| (reject.line, reject.reason.as_str())).collect();
        for row in rows {
            if let Some(reason) = reasons.get(&row.line) {
                self.add(row, reason);
            }
        }
    }

    fn write(&mut self, row: &Row, reason: &str) -> io::Result<()> {
        let escape_formula = |text: &str| format!("{}{text}", if cell::needs_guard(text) { "'" } else { "" });
        let writer = match (&self.path, &mut self.writer) {
            (None, _) => return Ok(()),
            (_, Some(writer)) => writer,
            (Some(path), slot) => {
                // Only the owner may read the file, because rows may hold personal data or passwords.
                let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(path)?;
                file.write_all("\u{feff}".as_bytes())?;
                let mut writer = csv::WriterBuilder::new()
                    .delimiter(self.separator)
                    .terminator(csv::Terminator::CRLF)
                    .flexible(true)
                    .from_writer(file);
                writer
                    .write_record(self.headings.iter().map(String::as_str).chain(REJECT_COLUMNS).map(escape_formula))?;
                slot.insert(writer)
            }
        };
        let mut cells = row.cells.clone();
        cells.resize(cells.len().max(self.headings.len()), String::new());
        cells.extend([row.line.to_string(), reason.to_owned()]);
        writer.write_record(cells.iter().map(|text| escape_formula(text)))?;
        writer.flush()
    }

    /// Reports the reject file, or removes a stale one from an earlier run. Any rejected row makes the exit code 1.
    pub fn finish(self) -> Result<Exit, Failure> {
        match (&self.path, self.count) {
            (Some(path), 0) if path.exists() => fs::remove_file(path).map_err(|error| Failure::CustomerFile {
                what: format!("cannot remove the previous reject file: {error}"),
                location: path.display().to_string(),
            })?,
            (Some(path), count @ 1..) => {
                note!("rejected rows: {count}, see {}: correct and import that file", path.display())
            }
            _ => {}
        }
        Ok(Exit::refused_if(self.count > 0))
    }
}
