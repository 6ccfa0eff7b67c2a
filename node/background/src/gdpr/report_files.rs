//! Redacts erased subjects from stored call reports: their numbers, customer ids and agent script answers.
//!
//! Each file is replaced atomically. Times, totals and other people's data are unchanged.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};

use strowger_analytics::CopyError;
use strowger_analytics::provenance::Provenance;
use strowger_model::crm::person::redact_numbers;
use strowger_platform::erasure_marks::ErasedSubjects;
use strowger_platform::runtime::at_low_priority;
use strowger_service::NodeContext;
use zip::write::SimpleFileOptions;
use zip::{ZipArchive, ZipWriter};

use crate::delivery::personal_reports::{delete_stale, last_erasure};
use crate::delivery::report_columns;
use crate::delivery::report_files::{TempReport, UNFINISHED, report_dir};

/// The worksheet with the calls. The second worksheet holds the definitions.
const TABLE: &str = "xl/worksheets/sheet1.xml";
/// Excel needs the BOM to recognise UTF-8.
const BOM: &[u8] = b"\xef\xbb\xbf";

/// Redacts these subjects from all reports in this node's report directory. Returns the number of changed files.
pub fn erase(context: &NodeContext, erased: &ErasedSubjects) -> io::Result<usize> {
    let folder = report_dir(context);
    let erasure = last_erasure(&context.state.read());
    let mut changed = delete_stale(&files(&folder), erasure, |all| current_facts(context, all))?;
    for path in files(&folder) {
        let made = TempReport(folder.join(format!("{UNFINISHED}{:016x}", rand::random::<u64>())));
        let ending = path.extension().and_then(|ending| ending.to_str());
        let has_changed = match ending {
            Some("csv") => csv(&path, made.path(), erased),
            Some("xlsx") => workbook(&path, made.path(), erased),
            _ => Ok(false),
        };
        // The directory may contain foreign files that only look like reports.
        match has_changed {
            Ok(true) => {
                std::fs::rename(made.path(), &path)?;
                changed += 1;
            }
            Ok(false) => {}
            Err(why) if is_foreign(&why) => {
                tracing::warn!(path = %path.display(), %why, "cannot read report");
            }
            Err(why) => return Err(why),
        }
    }
    Ok(changed)
}

/// The purge waits for a reporting database that is catching up. If the database has failed, no report can be verified.
fn current_facts(context: &NodeContext, all: &Provenance) -> io::Result<BTreeSet<u64>> {
    match context.analytics.read_complete().and_then(|db| at_low_priority(move || all.current_facts(&db))) {
        Ok(facts) => Ok(facts),
        Err(why @ (CopyError::Backfilling(_) | CopyError::Behind | CopyError::WalFull | CopyError::Store(_))) => {
            Err(io::Error::other(why.to_string()))
        }
        Err(why) => {
            tracing::warn!(%why, "deleting all stored reports with personal data");
            Ok(BTreeSet::new())
        }
    }
}

/// True if the file has disappeared or is not in our format. Unlike a full disk, this does not abort the run.
fn is_foreign(why: &io::Error) -> bool {
    use io::ErrorKind::{InvalidData, InvalidInput, NotFound, UnexpectedEof, Unsupported};
    matches!(why.kind(), InvalidData | InvalidInput | NotFound | UnexpectedEof | Unsupported)
}

/// Lists the files in a directory, recursively.
fn files(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    // Symlinks are not followed, since they may form a cycle.
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    for entry in entries {
        match entry.file_type() {
            Ok(kind) if kind.is_dir() => found.extend(files(&entry.path())),
            Ok(kind) if kind.is_file() => found.push(entry.path()),
            _ => {}
        }
    }
    found
}

/// Redacts erased subjects from the cells of a table.
struct Cells<'a> {
    erased: &'a ErasedSubjects,
    /// Zero-based index of the customer column. Statistics tables have none.
    customer: Option<usize>,
    /// Index of the script answers column. It follows the columns that identify the caller.
    script: Option<usize>,
    /// An erased subject was found in the current row.
    is_theirs: bool,
}

impl<'a> Cells<'a> {
    fn new(erased: &'a ErasedSubjects) -> Self {
        Self { erased, customer: None, script: None, is_theirs: false }
    }

    /// Records the index of a customer or script column from its header.
    fn title(&mut self, text: &str, place: usize) {
        let columns = report_columns::cdr_columns();
        let column = columns.iter().find(|one| one.title == text);
        match column.map(|one| one.field.as_str()) {
            Some("customer") => self.customer = Some(place),
            Some("script") => self.script = Some(place),
            _ => {}
        }
    }

    fn row(&mut self) {
        self.is_theirs = false;
    }

    /// The redacted cell; `None` if it is unchanged.
    fn without(&mut self, text: &str, place: usize) -> Option<String> {
        // An id that a spreadsheet would parse as a number or formula is prefixed with an apostrophe.
        let id = text.strip_prefix('\'').unwrap_or(text);
        let is_id = self.customer == Some(place) && !id.is_empty();
        let is_customer = is_id && (self.erased.has_customer(id) || self.erased.has_customer(text));
        let is_answer = self.is_theirs && self.script == Some(place) && !text.is_empty();
        if is_customer || is_answer {
            self.is_theirs = true;
            return Some(String::new());
        }
        let without = redact_numbers(text, |number| self.erased.has_number(number));
        self.is_theirs |= without.is_some();
        without
    }
}

fn unreadable(why: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why.to_string())
}

/// Writes a redacted copy of the CSV file `from` to `to`. Returns whether anything changed.
fn csv(from: &Path, to: &Path, erased: &ErasedSubjects) -> io::Result<bool> {
    let mut from = BufReader::new(File::open(from)?);
    if from.fill_buf()?.starts_with(BOM) {
        from.consume(BOM.len());
    }
    let mut head = String::new();
    from.read_line(&mut head)?;
    let between = if head.contains(';') { b';' } else { b',' };
    let mut to = BufWriter::new(File::create(to)?);
    to.write_all(BOM)?;
    to.write_all(head.as_bytes())?;
    let mut read = csv::ReaderBuilder::new().delimiter(between).has_headers(false).flexible(true).from_reader(from);
    let mut write =
        csv::WriterBuilder::new().delimiter(between).flexible(true).terminator(csv::Terminator::CRLF).from_writer(to);
    let (mut cells, mut has_changed) = (Cells::new(erased), false);
    for (place, title) in head.trim_end().split(char::from(between)).enumerate() {
        cells.title(title, place);
    }
    for row in read.records() {
        let row = row.map_err(unreadable)?;
        cells.row();
        let cells = row.iter().enumerate().map(|(place, text)| {
            let changed = cells.without(text, place);
            has_changed |= changed.is_some();
            changed.unwrap_or_else(|| text.to_owned())
        });
        write.write_record(cells).map_err(io::Error::from)?;
    }
    write.flush()?;
    Ok(has_changed)
}

/// Like [`redact_csv`], for a workbook.
fn workbook(from: &Path, to: &Path, erased: &ErasedSubjects) -> io::Result<bool> {
    let mut from = ZipArchive::new(BufReader::new(File::open(from)?))?;
    let mut to = ZipWriter::new(BufWriter::new(File::create(to)?));
    let mut has_changed = false;
    for place in 0..from.len() {
        let part = from.by_index(place)?;
        if part.name_raw() != TABLE.as_bytes() {
            to.raw_copy_file(part)?;
            continue;
        }
        let options = SimpleFileOptions::default().large_file(part.size() > u64::from(u32::MAX));
        to.start_file(TABLE, options)?;
        has_changed = table(BufReader::new(part), &mut to, erased)?;
    }
    to.finish()?.flush()?;
    Ok(has_changed)
}

/// Redacts a worksheet's XML. It relies on the inline strings that [`crate::delivery::spreadsheet`] writes.
fn table(from: impl BufRead, to: &mut impl Write, erased: &ErasedSubjects) -> io::Result<bool> {
    let (mut cells, mut has_changed) = (Cells::new(erased), false);
    let (mut row, mut place) = (0, 0);
    for (number, part) in from.split(b'<').enumerate() {
        let part = part?;
        if number > 0 {
            to.write_all(b"<")?;
        }
        let text = std::str::from_utf8(&part).map_err(unreadable)?;
        let (tag, text) = text.split_once('>').unwrap_or((text, ""));
        if let Some(name) = tag.strip_prefix("c r=\"") {
            place = column_of(name);
        }
        if tag.starts_with("row ") {
            row += 1;
            cells.row();
        }
        let is_text = tag == "t" || tag.starts_with("t ");
        if is_text && row == 1 {
            cells.title(text, place);
        }
        let changed = is_text.then(|| cells.without(text, place)).flatten();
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
    let count = letters.fold(0, |sum: usize, letter| sum.saturating_mul(26) + usize::from(letter - b'A') + 1);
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
        for place in 0..book.len() {
            let mut part = book.by_index(place).expect("valid ZIP entry");
            io::Read::read_to_string(&mut part, &mut text).expect("UTF-8");
        }
        text
    }

    #[test]
    fn lists_of_calls_forget_a_person_and_nobody_else() {
        let folder = tempfile::tempdir().expect("temporary directory");
        let (from, to) = (folder.path().join("from"), folder.path().join("to"));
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
                ReportFormat::Csv => csv(from, to, &erased),
                _ => workbook(from, to, &erased),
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
    fn the_column_of_a_cell_is_in_its_name() {
        for (name, place) in [("A1\"", 0), ("J52\"", 9), ("AA7\"", 26)] {
            assert_eq!(column_of(name), place, "{name}");
        }
    }
}
