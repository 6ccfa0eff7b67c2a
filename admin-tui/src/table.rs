//! Reads tables as spreadsheets save them: workbooks (`.xlsx`), and text with a comma, a semicolon or a tab between
//! its fields, in UTF-8, UTF-16, GB18030 or an older encoding.
//!
//! Text is read row by row, however long it is. The rows of a workbook are held in memory; Excel has at most a
//! million.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use calamine::{DataRef, Reader as _, Xlsx, XlsxError, open_workbook};
use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Decoder, Encoding, UTF_8};
use strowger_api::UnixLines;

use crate::error;
use crate::sheet::is_mistaken;

/// Bytes read at once.
const PORTION: usize = 1 << 16;
/// Bytes of a line that are looked at for its encoding.
const LINE_BYTES: u64 = 1 << 20;
/// Columns of a workbook; one with more is refused.
const COLUMNS_MAX: usize = 1_024;
/// Begins a text in UTF-8.
const MARK: &[u8] = "\u{feff}".as_bytes();
/// Stands for a character that could not be read.
const UNREAD: &str = "\u{fffd}";

/// A table that is being read.
pub struct Table {
    rows: Rows,
    record: csv::ByteRecord,
    /// The encoding of a text that is not in UTF-8.
    encoding: Option<&'static str>,
}

enum Rows {
    Text(csv::Reader<UnixLines<Box<dyn Read>>>),
    Book(std::vec::IntoIter<(u64, csv::ByteRecord)>),
}

/// A row: its line in the file, and its fields or why they cannot be read.
pub type Row<'t> = (u64, Result<&'t csv::ByteRecord, &'static str>);

impl Table {
    /// Opens a table. `encoding` is that of a text; it is guessed unless given.
    ///
    /// # Errors
    /// Why it cannot be read, in words.
    pub fn open(path: &Path, encoding: Option<&str>) -> Result<Self, String> {
        let ending = path.extension().and_then(|ending| ending.to_str());
        let ending = ending.unwrap_or_default().to_ascii_lowercase();
        let record = csv::ByteRecord::new();
        if ending == "xlsx" || ending == "xlsm" {
            let rows = book(path).map_err(|why| match why {
                XlsxError::Io(why) => error::unread(&why),
                why => format!("invalid workbook: {why}"),
            })?;
            return Ok(Self {
                rows: Rows::Book(rows.into_iter()),
                record,
                encoding: None,
            });
        }
        if ending == "xls" || ending == "ods" {
            return Err("save it as .xlsx or as CSV".to_owned());
        }
        let encoding = match encoding {
            Some(label) => Encoding::for_label(label.as_bytes()).ok_or_else(|| {
                format!("unknown encoding \"{label}\": use a name such as gb18030")
            })?,
            None => guess(path).map_err(|why| error::unread(&why))?,
        };
        let open = || text(path, encoding).map_err(|why| error::unread(&why));
        let separator = separator(open()?).map_err(|why| error::unread(&why))?;
        let reader = csv::ReaderBuilder::new()
            .delimiter(separator)
            .has_headers(false)
            .flexible(true)
            .buffer_capacity(PORTION)
            .from_reader(UnixLines(open()?));
        Ok(Self {
            rows: Rows::Text(reader),
            record,
            encoding: Some(encoding.name()).filter(|_| encoding != UTF_8),
        })
    }

    /// The encoding of a text, if it is not UTF-8.
    pub fn encoding(&self) -> Option<&'static str> {
        self.encoding
    }

    /// The next row that is not empty; `None` at the end.
    ///
    /// # Errors
    /// Why nothing more can be read, in words.
    pub fn next(&mut self) -> Result<Option<Row<'_>>, String> {
        let line = match &mut self.rows {
            Rows::Text(reader) => loop {
                let more = reader.read_byte_record(&mut self.record);
                if !more.map_err(|error| error.to_string())? {
                    return Ok(None);
                }
                // Excel saves rows that were emptied as `;;;`.
                if self.record.iter().any(|field| !field.is_empty()) {
                    break self.record.position().map_or(0, csv::Position::line);
                }
            },
            Rows::Book(rows) => {
                let Some((line, record)) = rows.next() else {
                    return Ok(None);
                };
                self.record = record;
                line
            }
        };
        let is_unread = |field: &[u8]| {
            let mut places = field.windows(UNREAD.len());
            places.any(|place| place == UNREAD.as_bytes())
        };
        if self.encoding.is_some() && self.record.iter().any(is_unread) {
            return Ok(Some((
                line,
                Err("invalid characters for the file's encoding"),
            )));
        }
        if self.record.iter().any(|field| field.starts_with(b"'")) {
            let fields = self.record.iter().map(bare);
            self.record = fields.collect();
        }
        Ok(Some((line, Ok(&self.record))))
    }
}

/// A field without the apostrophe with which our own files keep spreadsheets from changing it.
fn bare(field: &[u8]) -> &[u8] {
    let rest = field.strip_prefix(b"'");
    let rest = rest.filter(|rest| std::str::from_utf8(rest).is_ok_and(is_mistaken));
    rest.unwrap_or(field)
}

/// The encoding that a text probably has.
fn guess(path: &Path) -> io::Result<&'static Encoding> {
    let mut file = BufReader::with_capacity(PORTION, File::open(path)?);
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    let (mut right, mut wrong, mut is_first) = (0u64, 0u64, true);
    let mut line = Vec::new();
    loop {
        line.clear();
        let read = (&mut file).take(LINE_BYTES).read_until(b'\n', &mut line)?;
        if read == 0 {
            break;
        }
        if std::mem::take(&mut is_first)
            && let Some((encoding, _)) = Encoding::for_bom(&line)
        {
            return Ok(encoding);
        }
        if line.is_ascii() {
            continue;
        }
        match std::str::from_utf8(&line) {
            Ok(_) => right += 1,
            Err(_) => wrong += 1,
        }
        detector.feed(&line, false);
    }
    if wrong <= right {
        // Single rows that are wrong are refused.
        return Ok(UTF_8);
    }
    detector.feed(b"", true);
    Ok(detector.guess(None, Utf8Detection::Deny))
}

/// The text of a file in UTF-8.
fn text(path: &Path, encoding: &'static Encoding) -> io::Result<Box<dyn Read>> {
    let mut file = BufReader::with_capacity(PORTION, File::open(path)?);
    if encoding == UTF_8 {
        // The mark by which Excel recognises UTF-8 is no part of the first field.
        if file.fill_buf()?.starts_with(MARK) {
            file.consume(MARK.len());
        }
        return Ok(Box::new(file));
    }
    let decoded = Decoded {
        file,
        decoder: encoding.new_decoder_with_bom_removal(),
        is_over: false,
    };
    Ok(Box::new(BufReader::with_capacity(PORTION, decoded)))
}

/// A text in another encoding, as UTF-8.
struct Decoded {
    file: BufReader<File>,
    decoder: Decoder,
    is_over: bool,
}

impl Read for Decoded {
    /// Needs a buffer that holds some characters, as that of a [`BufReader`] does.
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while !self.is_over {
            let bytes = self.file.fill_buf()?;
            let is_last = bytes.is_empty();
            let (outcome, read, written, _) = self.decoder.decode_to_utf8(bytes, buffer, is_last);
            self.file.consume(read);
            self.is_over = is_last && outcome == encoding_rs::CoderResult::InputEmpty;
            if written > 0 {
                return Ok(written);
            }
        }
        Ok(0)
    }
}

/// The sign between the fields of a text: the one that its first line has most often.
fn separator(text: Box<dyn Read>) -> io::Result<u8> {
    let mut line = Vec::new();
    BufReader::new(text)
        .take(LINE_BYTES)
        .read_until(b'\n', &mut line)?;
    let mut is_quoted = false;
    line.retain(|byte| {
        is_quoted ^= *byte == b'"';
        !is_quoted
    });
    let count = |sign: u8| line.iter().filter(|byte| **byte == sign).count();
    // Of several that are there as often, the last one counts.
    let signs = [b'\t', b';', b','];
    let found = signs.into_iter().max_by_key(|sign| count(*sign));
    Ok(found.unwrap_or(b','))
}

/// The rows of the first sheet of a workbook. The first one says how many fields the others have.
fn book(path: &Path) -> Result<Vec<(u64, csv::ByteRecord)>, XlsxError> {
    let mut book: Xlsx<BufReader<File>> = open_workbook(path)?;
    let name = book.sheet_names().into_iter().next().unwrap_or_default();
    let mut cells = book.worksheet_cells_reader(&name)?;
    let mut rows: Vec<(u64, csv::ByteRecord)> = Vec::new();
    let (mut line, mut row, mut width) = (0, Vec::new(), 0);
    loop {
        let cell = cells.next_cell()?;
        let place = cell.as_ref().map(calamine::Cell::get_position);
        if place.is_none_or(|(other, _)| other != line) {
            while row.len() > width && row.last().is_some_and(String::is_empty) {
                row.pop();
            }
            if row.iter().any(|field| !field.is_empty()) {
                if rows.is_empty() {
                    width = row.len();
                }
                row.resize(width.max(row.len()), String::new());
                let record = row.iter().map(String::as_bytes).collect();
                rows.push((u64::from(line) + 1, record));
            }
            row.clear();
        }
        let Some((cell, (place, column))) = cell.zip(place) else {
            return Ok(rows);
        };
        line = place;
        let column = usize::try_from(column).unwrap_or(usize::MAX);
        if column >= COLUMNS_MAX {
            let why = format!("more than {COLUMNS_MAX} columns");
            return Err(XlsxError::Io(io::Error::other(why)));
        }
        row.resize(row.len().max(column + 1), String::new());
        row[column] = words(cell.get_value());
    }
}

/// A cell as text: dates as `2026-11-22`, numbers with all their digits.
fn words(value: &DataRef<'_>) -> String {
    match value {
        DataRef::Int(number) => number.to_string(),
        DataRef::Float(number) => decimal(*number),
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => {
            text.clone()
        }
        DataRef::SharedString(text) => (*text).to_owned(),
        DataRef::Bool(true) => "yes".to_owned(),
        DataRef::Bool(false) => "no".to_owned(),
        DataRef::DateTime(time) if time.is_datetime() && time.as_f64() >= 1.0 => {
            let (year, month, day, hour, minute, ..) = time.to_ymd_hms_milli();
            let day = format!("{year:04}-{month:02}-{day:02}");
            match (hour, minute) {
                (0, 0) => day,
                _ => format!("{day} {hour:02}:{minute:02}"),
            }
        }
        DataRef::DateTime(time) => decimal(time.as_f64()),
        DataRef::Error(error) => error.to_string(),
        DataRef::Empty => String::new(),
    }
}

/// A number with all its digits.
fn decimal(number: f64) -> String {
    let text = number.to_string();
    match text.split_once('.') {
        // Where a comma stands before the fraction, `1.234` would be read as 1234.
        Some((_, rest)) if rest.len() == 3 => text + "0",
        _ => text,
    }
}

#[cfg(test)]
mod tests {
    use rust_xlsxwriter::{Format, Workbook};

    use super::*;

    /// The rows of a file with these bytes, with their lines.
    fn rows(name: &str, bytes: &[u8]) -> Vec<(u64, Vec<String>)> {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join(name);
        std::fs::write(&path, bytes).expect("written");
        read(&path)
    }

    fn read(path: &Path) -> Vec<(u64, Vec<String>)> {
        let mut table = Table::open(path, None).expect("a table");
        let mut rows = Vec::new();
        while let Some((line, row)) = table.next().expect("readable") {
            let row = row.unwrap_or_else(|why| panic!("line {line}: {why}"));
            let fields = row
                .iter()
                .map(|field| String::from_utf8_lossy(field).into_owned());
            rows.push((line, fields.collect()));
        }
        rows
    }

    #[test]
    fn text_is_read_in_every_encoding_and_with_every_separator() {
        let table = "id;姓名;城市\n1;王伟在北京工作;北京\n2;李娜喜欢上海的天气;上海\n";
        let wanted = [
            (1, vec!["id", "姓名", "城市"]),
            (2, vec!["1", "王伟在北京工作", "北京"]),
            (3, vec!["2", "李娜喜欢上海的天气", "上海"]),
        ];
        let (gb18030, ..) = encoding_rs::GB18030.encode(table);
        let wide = |text: &str| -> Vec<u8> {
            let units = std::iter::once(0xfeff).chain(text.encode_utf16());
            units.flat_map(u16::to_le_bytes).collect()
        };
        for bytes in [
            table.as_bytes().to_vec(),
            gb18030.into_owned(),
            wide(&table.replace(';', "\t")),
            table.replace(';', ",").into_bytes(),
        ] {
            let found = rows("a.csv", &bytes);
            let found = found.iter().map(|(line, row)| {
                let row: Vec<&str> = row.iter().map(String::as_str).collect();
                (*line, row)
            });
            assert_eq!(found.collect::<Vec<_>>(), wanted);
        }
        let german =
            b"id;Name\n1;M\xfcller\n2;J\xe4ger und S\xf6hne\n3;Gr\xfc\xdfe aus M\xfcnchen\n";
        assert_eq!(rows("a.csv", german)[1].1[1], "Müller");
    }

    #[test]
    fn quotes_and_our_own_apostrophes_are_no_text() {
        let found = rows("a.csv", b"\"a;b\",c\n,\n'+4930123456,'tis\n");
        assert_eq!(found[0].1, ["a;b", "c"]);
        let texts = ["+4930123456", "'tis"].map(str::to_owned);
        assert_eq!(found[1..], [(3, texts.to_vec())], "an empty row is none");
    }

    #[test]
    fn workbook_gives_dates_and_whole_numbers() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("a.xlsx");
        let mut book = Workbook::new();
        let sheet = book.add_worksheet();
        let date = Format::new().set_num_format("yyyy-mm-dd");
        for (column, heading) in (0..).zip(["id", "phone", "date", "price"]) {
            sheet.write_string(0, column, heading).expect("written");
        }
        sheet.write_string(2, 0, "P1").expect("written");
        sheet.write_number(2, 1, 13_800_138_000.0).expect("written");
        // 2026-11-22, as Excel counts days.
        sheet
            .write_number_with_format(2, 2, 46_348.0, &date)
            .expect("written");
        sheet.write_string(3, 0, "P2").expect("written");
        book.save(&path).expect("saved");
        let found = read(&path);
        let wanted = [
            (1, ["id", "phone", "date", "price"]),
            (3, ["P1", "13800138000", "2026-11-22", ""]),
            (4, ["P2", "", "", ""]),
        ];
        assert_eq!(found.len(), wanted.len());
        for ((line, row), wanted) in found.iter().zip(&wanted) {
            assert_eq!(
                (*line, row.as_slice()),
                (wanted.0, &wanted.1.map(str::to_owned)[..])
            );
        }
    }

    #[test]
    fn file_that_is_no_table_is_told() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        for (name, words) in [
            ("a.xlsx", "invalid workbook"),
            ("a.xls", "save it as .xlsx"),
        ] {
            let path = folder.path().join(name);
            std::fs::write(&path, "id\n1\n").expect("written");
            let why = Table::open(&path, None).map(drop).expect_err(name);
            assert!(why.contains(words), "{why}");
        }
        let missing = Table::open(&folder.path().join("b.csv"), None).map(drop);
        assert_eq!(missing, Err("no such file".to_owned()));
    }
}
