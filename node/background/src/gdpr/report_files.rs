//! Redacts erased subjects from stored call reports: their numbers, customer ids and agent script answers.
//!
//! Each file is replaced atomically. Times, totals and other people's data are unchanged.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};

use strowger_analytics::ReportingDbError;
use strowger_analytics::provenance::Provenance;
use strowger_model::crm::data_subject::redact_numbers;
use strowger_platform::runtime::at_low_priority;
use strowger_platform::tombstones::ErasedSubjects;
use strowger_service::NodeContext;
use zip::write::SimpleFileOptions;
use zip::{ZipArchive, ZipWriter};

use crate::delivery::personal_reports::{delete_stale, last_erasure};
use crate::delivery::report_columns;
use crate::delivery::report_files::{TEMP_PREFIX, TempReport, report_dir};

/// The worksheet with the calls. The second worksheet holds the definitions.
const CALLS_SHEET: &str = "xl/worksheets/sheet1.xml";
/// Excel needs the BOM to recognise UTF-8.
const BOM: &[u8] = b"\xef\xbb\xbf";

/// Redacts these subjects from all reports in this node's report directory. Returns the number of changed files.
pub fn erase(context: &NodeContext, erased: &ErasedSubjects) -> io::Result<usize> {
    let dir = report_dir(context);
    let erasure = last_erasure(&context.state.read());
    let mut changed = delete_stale(&list_files(&dir), erasure, |provenance| current_fingerprints(context, provenance))?;
    for path in list_files(&dir) {
        let temp = TempReport(dir.join(format!("{TEMP_PREFIX}{:016x}", rand::random::<u64>())));
        let extension = path.extension().and_then(|extension| extension.to_str());
        let has_changed = match extension {
            Some("csv") => redact_csv(&path, temp.path(), erased),
            Some("xlsx") => redact_workbook(&path, temp.path(), erased),
            _ => Ok(false),
        };
        // The directory may contain foreign files that only look like reports.
        match has_changed {
            Ok(true) => {
                std::fs::rename(temp.path(), &path)?;
                changed += 1;
            }
            Ok(false) => {}
            Err(error) if is_skippable(&error) => {
                tracing::warn!(path = %path.display(), %error, "cannot read report");
            }
            Err(error) => return Err(error),
        }
    }
    Ok(changed)
}

/// Reads the fingerprints of the data that is still stored. If the reporting database is catching up, this fails so
/// that the purge is retried. If the database has failed, no report can be verified, so the result is empty and all are
/// deleted.
fn current_fingerprints(context: &NodeContext, provenance: &Provenance) -> io::Result<BTreeSet<u64>> {
    match context.analytics.read_complete().and_then(|db| at_low_priority(move || provenance.current_fingerprints(&db)))
    {
        Ok(fingerprints) => Ok(fingerprints),
        Err(
            error @ (ReportingDbError::Backfilling(_)
            | ReportingDbError::Behind
            | ReportingDbError::WalFull
            | ReportingDbError::Store(_)),
        ) => Err(io::Error::other(error.to_string())),
        Err(error) => {
            tracing::warn!(%error, "deleting all stored reports with personal data");
            Ok(BTreeSet::new())
        }
    }
}

/// True if the file has disappeared or is not in our format. Unlike a full disk, this does not abort the run.
fn is_skippable(error: &io::Error) -> bool {
    use io::ErrorKind::{InvalidData, InvalidInput, NotFound, UnexpectedEof, Unsupported};
    matches!(error.kind(), InvalidData | InvalidInput | NotFound | UnexpectedEof | Unsupported)
}

/// Lists the files in a directory, recursively.
fn list_files(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    // Symlinks are not followed, since they may form a cycle.
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    for entry in entries {
        match entry.file_type() {
            Ok(kind) if kind.is_dir() => found.extend(list_files(&entry.path())),
            Ok(kind) if kind.is_file() => found.push(entry.path()),
            _ => {}
        }
    }
    found
}

/// Redacts erased subjects from the cells of a table.
struct CellRedactor<'a> {
    erased: &'a ErasedSubjects,
    /// Zero-based index of the customer column. Statistics tables have none.
    customer_column: Option<usize>,
    /// Index of the script answers column. It follows the columns that identify the caller.
    script_column: Option<usize>,
    /// An erased subject was found in the current row.
    row_matches: bool,
}

impl<'a> CellRedactor<'a> {
    fn new(erased: &'a ErasedSubjects) -> Self {
        Self { erased, customer_column: None, script_column: None, row_matches: false }
    }

    /// Records the index of a customer or script column from its header.
    fn read_header(&mut self, text: &str, index: usize) {
        let columns = report_columns::cdr_columns();
        let column = columns.iter().find(|column| column.title == text);
        match column.map(|column| column.field.as_str()) {
            Some("customer") => self.customer_column = Some(index),
            Some("script") => self.script_column = Some(index),
            _ => {}
        }
    }

    fn start_row(&mut self) {
        self.row_matches = false;
    }

    /// The redacted cell; `None` if it is unchanged.
    fn redact(&mut self, text: &str, index: usize) -> Option<String> {
        // An id that a spreadsheet would parse as a number or formula is prefixed with an apostrophe.
        let id = text.strip_prefix('\'').unwrap_or(text);
        let is_id = self.customer_column == Some(index) && !id.is_empty();
        let is_customer = is_id && (self.erased.has_customer(id) || self.erased.has_customer(text));
        let is_answer = self.row_matches && self.script_column == Some(index) && !text.is_empty();
        if is_customer || is_answer {
            self.row_matches = true;
            return Some(String::new());
        }
        let redacted = redact_numbers(text, |number| self.erased.has_number(number));
        self.row_matches |= redacted.is_some();
        redacted
    }
}

fn invalid_data(error: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error.to_string())
}

/// Writes a redacted copy of the CSV file `from` to `to`. Returns whether anything changed.
fn redact_csv(from: &Path, to: &Path, erased: &ErasedSubjects) -> io::Result<bool> {
    let mut from = BufReader::new(File::open(from)?);
    if from.fill_buf()?.starts_with(BOM) {
        from.consume(BOM.len());
    }
    let mut header = String::new();
    from.read_line(&mut header)?;
    let delimiter = if header.contains(';') { b';' } else { b',' };
    let mut to = BufWriter::new(File::create(to)?);
    to.write_all(BOM)?;
    to.write_all(header.as_bytes())?;
    let mut reader = csv::ReaderBuilder::new().delimiter(delimiter).has_headers(false).flexible(true).from_reader(from);
    let mut writer =
        csv::WriterBuilder::new().delimiter(delimiter).flexible(true).terminator(csv::Terminator::CRLF).from_writer(to);
    let (mut redactor, mut has_changed) = (CellRedactor::new(erased), false);
    for (index, title) in header.trim_end().split(char::from(delimiter)).enumerate() {
        redactor.read_header(title, index);
    }
    for row in reader.records() {
        let row = row.map_err(invalid_data)?;
        redactor.start_row();
        let cells = row.iter().enumerate().map(|(index, text)| {
            let changed = redactor.redact(text, index);
            has_changed |= changed.is_some();
            changed.unwrap_or_else(|| text.to_owned())
        });
        writer.write_record(cells).map_err(io::Error::from)?;
    }
    writer.flush()?;
    Ok(has_changed)
}

/// Like [`redact_csv`], for a workbook.
fn redact_workbook(from: &Path, to: &Path, erased: &ErasedSubjects) -> io::Result<bool> {
    let mut from = ZipArchive::new(BufReader::new(File::open(from)?))?;
    let mut to = ZipWriter::new(BufWriter::new(File::create(to)?));
    let mut has_changed = false;
    for index in 0..from.len() {
        let part = from.by_index(index)?;
        if part.name_raw() != CALLS_SHEET.as_bytes() {
            to.raw_copy_file(part)?;
            continue;
        }
        let options = SimpleFileOptions::default().large_file(part.size() > u64::from(u32::MAX));
        to.start_file(CALLS_SHEET, options)?;
        has_changed = redact_sheet(BufReader::new(part), &mut to, erased)?;
    }
    to.finish()?.flush()?;
    Ok(has_changed)
}

/// Redacts a worksheet's XML. It relies on the inline strings that [`crate::delivery::spreadsheet`] writes.
fn redact_sheet(from: impl BufRead, to: &mut impl Write, erased: &ErasedSubjects) -> io::Result<bool> {
    let (mut redactor, mut has_changed) = (CellRedactor::new(erased), false);
    let (mut row, mut column) = (0, 0);
    for (number, part) in from.split(b'<').enumerate() {
        let part = part?;
        if number > 0 {
            to.write_all(b"<")?;
        }
        let text = std::str::from_utf8(&part).map_err(invalid_data)?;
        let (tag, text) = text.split_once('>').unwrap_or((text, ""));
        if let Some(name) = tag.strip_prefix("c r=\"") {
            column = column_of(name);
        }
        if tag.starts_with("row ") {
            row += 1;
            redactor.start_row();
        }
        let is_text = tag == "t" || tag.starts_with("t ");
        if is_text && row == 1 {
            redactor.read_header(text, column);
        }
        let changed = is_text.then(|| redactor.redact(text, column)).flatten();
        match changed {
            Some(changed) => {
                write!(to, "{tag}>{changed}")?;
                has_changed = true;
            }
            None => to.write_all(&part)?,
        }
    }
    Ok(has_changed)
}

/// The zero-based column of a cell reference such as `J5`.
fn column_of(name: &str) -> usize {
    let letters = name.bytes().take_while(u8::is_ascii_uppercase);
    let count = letters.fold(0, |sum: usize, byte| sum.saturating_mul(26) + usize::from(byte - b'A') + 1);
    count.saturating_sub(1)
}

#[cfg(test)]
mod tests {
    use jiff::tz::TimeZone;
    use serde_json::json;
    use strowger_model::site::ReportFormat;

    use super::*;
    use crate::delivery::spreadsheet::Sheet;

    const ANNA: &str = "+8613912345678";
    const BEN: &str = "+8613912345679";

    /// The content of a file, or of all its ZIP entries.
    fn text(path: &Path) -> String {
        let bytes = std::fs::read(path).expect("readable file");
        let Ok(mut book) = ZipArchive::new(io::Cursor::new(&bytes)) else {
            return String::from_utf8(bytes).expect("UTF-8");
        };
        let mut text = String::new();
        for index in 0..book.len() {
            let mut part = book.by_index(index).expect("valid ZIP entry");
            io::Read::read_to_string(&mut part, &mut text).expect("UTF-8");
        }
        text
    }

    #[test]
    fn only_the_erased_subject_is_redacted_from_call_reports() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let (from, to) = (dir.path().join("from"), dir.path().join("to"));
        let zone = TimeZone::get("Europe/Berlin").expect("valid time zone");
        let erased = ErasedSubjects::for_test("0017", ANNA);
        for format in [ReportFormat::Csv, ReportFormat::Xlsx] {
            let columns = ("Calls", report_columns::cdr_columns());
            let mut sheet = Sheet::create(&from, format, columns, &zone).expect("writable");
            for (number, customer, script) in [(ANNA, "0017", "moves"), (BEN, "C-8", "stays")] {
                let row = json!({ "from": number, "to": "0017", "customer": customer,
                    "script": script });
                sheet.add(&row).expect("written");
            }
            sheet.finish(&from, &[]).expect("written");
            let erase = |from: &Path, to: &Path| match format {
                ReportFormat::Csv => redact_csv(from, to, &erased),
                _ => redact_workbook(from, to, &erased),
            };
            assert!(erase(&from, &to).expect("readable"), "{format:?}");
            let (before, after) = (text(&from), text(&to));
            assert!(before.contains(&ANNA[1..]) && !after.contains(&ANNA[1..]));
            let count = |text: &str, part: &str| text.matches(part).count();
            assert_eq!(count(&before, "0017") - count(&after, "0017"), 1, "{after}");
            assert!(after.contains(BEN) && after.contains("C-8"));
            assert!(before.contains("moves") && !after.contains("moves"));
            assert!(after.contains("stays"));
            assert!(!erase(&to, &from).expect("readable"), "redaction is idempotent");
        }
    }

    #[test]
    fn column_index_is_parsed_from_cell_reference() {
        for (name, index) in [("A1\"", 0), ("J52\"", 9), ("AA7\"", 26)] {
            assert_eq!(column_of(name), index, "{name}");
        }
    }
}
