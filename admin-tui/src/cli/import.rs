//! `strowger customer import FILE` and `strowger record import KIND FILE`: sends a table in order, some rows at a
//! time, and continues an interrupted import.
//!
//! The exchange interprets the rows. It also stores the progress of the import and the refused
//! lines, so this program may be killed at any time. An import is identified by the name and
//! content of its file, so that another file never continues it.

use std::collections::{BTreeSet, HashMap};
use std::fs::File;
use std::hash::{BuildHasher, RandomState};
use std::io::{BufReader, Read};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::Serialize;
use serde_json::Value;
use strowger_api::{
    CustomerColumns, CustomerImport, CustomerLine, CustomerReject, Kind, RecordColumns, RecordLine,
};

use super::customer::{CUSTOMER, with_query};
use super::{Session, rejected};
use crate::client::segment;
use crate::error::{self, Exit, Failure};
use crate::limits;
use crate::render::shape;
use crate::table::Table;
use crate::text::clean;

/// A file to import.
#[derive(Debug, clap::Args)]
pub struct ImportArgs {
    /// Excel workbook (.xlsx) or CSV file
    pub file: PathBuf,
    /// Resume an interrupted import of the same file
    #[arg(long)]
    pub resume: bool,
    /// CSV encoding, such as gb18030; auto-detected by default
    #[arg(long, value_name = "NAME")]
    pub encoding: Option<String>,
    /// Overwrite all imported columns, even with empty cells and even if edited since the last import
    #[arg(long)]
    pub overwrite: bool,
}

/// Some rows on their way to the exchange.
#[derive(Debug, Default, Serialize)]
struct Upload {
    import: String,
    offset: u64,
    restart: bool,
    last: bool,
    rows: Vec<Line>,
    rejects: Vec<CustomerReject>,
    columns: BTreeSet<String>,
    overwrite: bool,
}

/// Rows that were taken, and that are probably not meant like this.
#[derive(Debug, Default)]
struct Doubts {
    count: usize,
    first: Vec<CustomerReject>,
}

impl Doubts {
    /// Takes those that an answer has.
    fn take(&mut self, progress: &mut CustomerImport) {
        let new = std::mem::take(&mut progress.doubts);
        self.count += new.len();
        let room = limits::DOUBTS_TOLD.saturating_sub(self.first.len());
        self.first.extend(new.into_iter().take(room));
    }

    fn tell(&self) {
        for CustomerReject { line, reason } in &self.first {
            eprintln!("line {line} imported with a warning: {}", clean(reason));
        }
        let more = self.count - self.first.len();
        if more > 0 {
            eprintln!("same warning for {more} more lines");
        }
    }
}

/// A row that the exchange can read.
#[derive(Debug, Serialize)]
#[serde(untagged)]
enum Line {
    Customer(CustomerLine),
    Record(RecordLine),
}

/// Runs the import of customers, or of records of a kind.
pub fn run(session: &Session, kind: &Kind, asked: &ImportArgs) -> Result<Exit, Failure> {
    let (path, resume) = (asked.file.as_path(), asked.resume);
    let id = identity(path, &kind.name)?;
    let mut rows = Rows::open(path, asked.encoding.as_deref(), kind)?;
    if let Some(encoding) = rows.table.encoding() {
        eprintln!("reading the file as {encoding}; override with --encoding");
    }
    let place = match kind.name.as_str() {
        CUSTOMER => "/v1/customers/import".to_owned(),
        kind => format!("/v1/records/{}/import", segment(kind)),
    };
    let known = known(session, &id)?;
    let table = (path, asked.encoding.as_deref());
    let from = match known {
        Some(known) if resume && known.state == "ended" => return finish(session, table, &known),
        Some(known) if resume => known.rows,
        _ => {
            // Register the import before the first row. Repeating this changes nothing.
            let begin = Upload {
                import: id.clone(),
                restart: true,
                ..Upload::default()
            };
            send(session, &place, &begin)?;
            0
        }
    };
    for _ in 0..from {
        rows.next()?;
    }
    if from > 0 {
        eprintln!("resuming after {from} rows");
    }
    let begun = Instant::now();
    let mut shown = begun;
    let (mut offset, mut doubts) = (from, Doubts::default());
    loop {
        let mut upload = Upload {
            import: id.clone(),
            offset,
            columns: rows.columns.names(),
            overwrite: asked.overwrite,
            ..Upload::default()
        };
        let mut count = 0;
        while count < limits::IMPORT_ROWS {
            match rows.next()? {
                None => {
                    upload.last = true;
                    break;
                }
                Some(Ok(row)) => upload.rows.push(row),
                Some(Err(reject)) => upload.rejects.push(reject),
            }
            count += 1;
        }
        let last = upload.last;
        let mut progress = send(session, &place, &upload)?;
        doubts.take(&mut progress);
        offset = progress.rows;
        if last {
            report_rate(offset - from, begun.elapsed());
            doubts.tell();
            return finish(session, table, &progress);
        }
        if shown.elapsed() > Duration::from_secs(1) {
            shown = Instant::now();
            report_rate(offset - from, begun.elapsed());
        }
    }
}

fn report_rate(rows: u64, elapsed: Duration) {
    let ms = u64::try_from(elapsed.as_millis())
        .unwrap_or(u64::MAX)
        .max(1);
    let rate = rows.saturating_mul(1_000) / ms;
    eprintln!("{rows} rows, {rate} rows/s");
}

/// The exchange's progress with this import; `None` when it does not know the import.
fn known(session: &Session, id: &str) -> Result<Option<CustomerImport>, Failure> {
    match session.client.get(&format!("/v1/imports/{}", segment(id))) {
        Ok(known) => Ok(Some(known)),
        Err(failure) if failure.exit() == Exit::NotFound => Ok(None),
        Err(failure) => Err(failure),
    }
}

/// Sends rows, and tries again while no node accepts them. This is safe, because the exchange
/// does not import a row twice.
fn send(session: &Session, place: &str, upload: &Upload) -> Result<CustomerImport, Failure> {
    let until = Instant::now() + limits::IMPORT_PATIENCE;
    loop {
        let answer = session.client.post(place, upload);
        match answer {
            Ok(value) => {
                return serde_json::from_value(value).map_err(|error| Failure::Garbled {
                    url: session
                        .client
                        .endpoint(session.client.attached())
                        .to_string(),
                    why: error.to_string(),
                });
            }
            Err(failure) if failure.exit() == Exit::Unreachable && Instant::now() < until => {
                std::thread::sleep(limits::IMPORT_RETRY);
            }
            Err(failure) => return Err(failure),
        }
    }
}

/// Prints the result and writes the refused rows to a file.
fn finish(
    session: &Session,
    table: (&Path, Option<&str>),
    progress: &CustomerImport,
) -> Result<Exit, Failure> {
    if progress.rejected > 0 {
        let refused = refused(session, &progress.id)?;
        let report = rejected::write(session, table, &refused)?;
        let count = progress.rejected;
        if let Some(CustomerReject { line, reason }) = refused.first() {
            eprintln!("line {line} rejected: {}", clean(reason));
        }
        eprintln!(
            "{count} lines rejected, see {}: correct and import that file",
            report.display()
        );
    } else {
        let report = rejected::beside(table.0);
        if report.exists() {
            // This file is from an earlier run and says nothing about this one.
            std::fs::remove_file(&report).map_err(|error| Failure::CustomerFile {
                what: format!("cannot remove the previous file of rejected rows: {error}"),
                place: report.display().to_string(),
            })?;
        }
    }
    let value = serde_json::to_value(progress).unwrap_or(Value::Null);
    let shown = session.one(&shape::IMPORT, &value)?;
    // Scripts are to notice it. Other imports take no row at all then.
    Ok(if progress.rejected > 0 {
        Exit::Refused
    } else {
        shown
    })
}

/// The refused lines of an import, as far as the exchange keeps them.
fn refused(session: &Session, id: &str) -> Result<Vec<CustomerReject>, Failure> {
    let path = format!("/v1/imports/{}/rejects", segment(id));
    let mut all: Vec<CustomerReject> = Vec::new();
    loop {
        let query = [
            ("after", all.last().map(|last| last.line.to_string())),
            ("limit", Some("1000".to_owned())),
        ];
        let page: Vec<CustomerReject> = session.client.get(&with_query(&path, &query))?;
        if page.is_empty() {
            return Ok(all);
        }
        all.extend(page);
    }
}

fn unreadable(path: &Path, why: impl std::fmt::Display) -> Failure {
    Failure::CustomerFile {
        what: format!("cannot read the file: {why}"),
        place: path.display().to_string(),
    }
}

/// A hash (FNV-1a) of a file's name and content, and of the kind of its records. A weak hash is enough, because
/// users gain nothing from a collision between their own files.
fn identity(path: &Path, kind: &str) -> Result<String, Failure> {
    let file = File::open(path).map_err(|error| unreadable(path, error::unread(&error)))?;
    let mut file = BufReader::with_capacity(1 << 16, file);
    let mut buffer = vec![0; 1 << 16];
    let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
    let mut add = |byte: u8| hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    kind.bytes().for_each(&mut add);
    loop {
        let read = file
            .read(&mut buffer)
            .map_err(|error| unreadable(path, error::unread(&error)))?;
        let Some(bytes) = buffer.get(..read).filter(|bytes| !bytes.is_empty()) else {
            break;
        };
        bytes.iter().copied().for_each(&mut add);
    }
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let stem: String = stem
        .chars()
        .filter(|letter| letter.is_alphanumeric() || "-_.".contains(*letter))
        .take(40)
        .collect();
    Ok(format!("{stem}-{hash:016x}"))
}

/// The rows of a file, read one by one.
struct Rows {
    path: PathBuf,
    table: Table,
    columns: Columns,
    /// Columns that count. Those behind them say why a row was refused before.
    width: usize,
    /// The lines of the ids so far, by their hashes.
    seen: HashMap<u64, u64>,
    hasher: RandomState,
}

enum Columns {
    Customer(CustomerColumns),
    Record(RecordColumns),
}

impl Columns {
    fn names(&self) -> BTreeSet<String> {
        match self {
            Self::Customer(columns) => columns.names(),
            Self::Record(columns) => columns.names(),
        }
    }
}

impl Rows {
    fn open(path: &Path, encoding: Option<&str>, kind: &Kind) -> Result<Self, Failure> {
        let mut table = Table::open(path, encoding).map_err(|why| unreadable(path, why))?;
        let header = table.next().map_err(|why| unreadable(path, why))?;
        let header = match header {
            Some((_, header)) => header.map_err(|why| unreadable(path, why))?,
            None => return Err(unreadable(path, "file is empty")),
        };
        let width = rejected::width(header);
        let header = header.iter().take(width);
        let columns = if kind.name == CUSTOMER {
            CustomerColumns::of(header, &kind.headings()).map(Columns::Customer)
        } else {
            RecordColumns::of(header, kind).map(Columns::Record)
        };
        let columns = columns.map_err(|what| Failure::CustomerFile {
            what,
            place: format!("{}:1", path.display()),
        })?;
        Ok(Self {
            path: path.to_owned(),
            table,
            columns,
            width,
            seen: HashMap::new(),
            hasher: RandomState::new(),
        })
    }

    /// The next row, or the reason why it cannot be sent; `None` at the end.
    fn next(&mut self) -> Result<Option<Result<Line, CustomerReject>>, Failure> {
        let row = self.table.next();
        let row = row.map_err(|why| unreadable(&self.path, why))?;
        let Some((line, record)) = row else {
            return Ok(None);
        };
        let read = record.map_err(str::to_owned).and_then(|record| {
            let fields = record.iter().take(self.width);
            match &self.columns {
                Columns::Customer(columns) => columns.line(line, fields).map(Line::Customer),
                Columns::Record(columns) => columns.line(line, fields).map(Line::Record),
            }
        });
        let read = read.and_then(|row| self.once(line, row));
        Ok(Some(read.map_err(|reason| CustomerReject { line, reason })))
    }

    /// Refuses a row whose id an earlier one has: one of the two would be lost without a word.
    fn once(&mut self, line: u64, row: Line) -> Result<Line, String> {
        let id = match &row {
            Line::Customer(row) => &row.id,
            Line::Record(row) => &row.id,
        };
        if id.is_empty() {
            return Ok(row);
        }
        let first = *self.seen.entry(self.hasher.hash_one(id)).or_insert(line);
        if first == line {
            return Ok(row);
        }
        let id: String = id.chars().take(40).collect();
        Err(format!("duplicate id {id}, first seen on line {first}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kind(name: &str) -> Kind {
        Kind {
            name: name.to_owned(),
            ..Kind::default()
        }
    }

    fn read(text: &[u8]) -> Vec<Result<CustomerLine, CustomerReject>> {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("customers.csv");
        std::fs::write(&path, text).expect("written");
        let mut rows = Rows::open(&path, None, &kind(CUSTOMER)).expect("a header");
        let mut all = Vec::new();
        while let Some(row) = rows.next().expect("readable") {
            all.push(row.map(|row| match row {
                Line::Customer(row) => row,
                Line::Record(_) => panic!("customers were asked for"),
            }));
        }
        all
    }

    #[test]
    fn columns_become_what_they_are_named() {
        let text = "\u{feff}ID,Name,phone,phone2,tags,City\r\n\
            7,\"Lee, Amy\",010 6234 5678;+491234567,,a;b,Berlin\n8,,,555,,\n";
        let rows = read(text.as_bytes());
        let first = rows[0].as_ref().expect("a row");
        assert_eq!((first.line, &*first.id, &*first.name), (2, "7", "Lee, Amy"));
        assert_eq!(first.numbers, ["010 6234 5678", "+491234567"]);
        assert_eq!(first.tags, ["a", "b"]);
        assert_eq!(first.fields.get("City").map(String::as_str), Some("Berlin"));
        let second = rows[1].as_ref().expect("a row");
        assert_eq!(second.numbers, ["555"]);
        assert!(second.fields.is_empty(), "what is empty is not there");
    }

    #[test]
    fn a_row_that_cannot_be_read_is_refused_with_its_line() {
        let rows = read(b"id,name\n1,\xc3\xa4\n2\n3,\xff\n4,\"two\nlines\"\n5,e\n");
        let refused: Vec<(u64, &str)> = rows
            .iter()
            .filter_map(|row| row.as_ref().err())
            .map(|reject| (reject.line, &*reject.reason))
            .collect();
        assert_eq!(
            refused,
            [
                (3, "found 1 fields, but the header has 2"),
                (4, "invalid UTF-8")
            ]
        );
        let lines: Vec<u64> = rows.iter().flatten().map(|row| row.line).collect();
        assert_eq!(lines, [2, 5, 7]);
    }

    #[test]
    fn second_row_with_an_id_is_refused_and_reasons_are_no_fields() {
        let rows = read(b"id,name,line,reason\n1,a,7,late\n2,b,8,\n1,c,9,\n");
        let first = rows[0].as_ref().expect("a row");
        assert!(first.fields.is_empty(), "{first:?}");
        let twice = rows[2].as_ref().expect_err("the id is known");
        assert_eq!(twice.line, 4);
        assert!(
            twice
                .reason
                .contains("duplicate id 1, first seen on line 2")
        );
    }

    #[test]
    fn a_file_without_id_or_with_a_column_twice_is_refused() {
        for header in [
            "name,number\n",
            "id,name,Name\n",
            "id,,x\n",
            "id,\u{e9}\n",
            "",
        ] {
            let folder = tempfile::tempdir().expect("a temporary folder");
            let path = folder.path().join("customers.csv");
            std::fs::write(&path, header).expect("written");
            let fine = header == "id,\u{e9}\n";
            assert_eq!(
                Rows::open(&path, None, &kind(CUSTOMER)).is_ok(),
                fine,
                "{header:?}"
            );
        }
    }

    #[test]
    fn another_content_is_another_import() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("my customers.csv");
        std::fs::write(&path, "id\n1\n").expect("written");
        let first = identity(&path, CUSTOMER).expect("readable");
        assert_eq!(identity(&path, CUSTOMER).expect("readable"), first);
        assert!(first.starts_with("mycustomers-"), "{first}");
        assert_ne!(identity(&path, "purchase").expect("readable"), first);
        std::fs::write(&path, "id\n2\n").expect("written");
        assert_ne!(identity(&path, CUSTOMER).expect("readable"), first);
    }
}
