//! Writes a table as an Excel workbook or CSV file.
//!
//! Rows are streamed to disk, so memory use is constant. Names and numbers come from callers, so formula injection is
//! prevented: such text gets a leading apostrophe in CSV, and is typed as text in a workbook.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use rust_xlsxwriter::{Format, Workbook, Worksheet, XlsxError};
use serde_json::Value;
use strowger_model::site::ReportFormat;

/// The display format of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Text,
    /// RFC 3339, shown in the tenant's time zone.
    Time,
    /// Milliseconds, shown in seconds.
    Duration,
    /// Milliseconds, shown in seconds with three decimals.
    ExactDuration,
    /// Per mille, shown as a percentage.
    Percentage,
    /// An integer.
    Number,
    /// A text or any number, unconverted.
    Any,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    pub title: String,
    /// The JSON field that holds the value.
    pub field: String,
    pub kind: Kind,
}

#[derive(Clone, Debug, PartialEq)]
enum Cell {
    Empty,
    Text(String),
    /// Local time in seconds since 1970.
    Time(i64),
    Number(f64),
}

impl Cell {
    fn from_json(value: &Value, kind: Kind, zone: &TimeZone) -> Self {
        let number = |number: u64| f64::from(u32::try_from(number).unwrap_or(u32::MAX));
        let cell = match kind {
            Kind::Any if value.is_number() => value.as_f64().map(Self::Number),
            Kind::Text | Kind::Any => value.as_str().map(|text| {
                // Excel limits the cell length, and the text is untrusted.
                let text = text.chars().take(MAX_CELL_CHARS);
                Self::Text(text.map(|c| if c.is_control() { ' ' } else { c }).collect())
            }),
            Kind::Time => value.as_str().and_then(|time| {
                let time: Timestamp = time.parse().ok()?;
                let offset = i64::from(zone.to_offset(time).seconds());
                Some(Self::Time(time.as_second() + offset))
            }),
            Kind::Duration => {
                let ms = value.as_u64();
                // Truncated to whole seconds, as in list views.
                ms.map(|ms| Self::Number(number(ms / 1_000)))
            }
            Kind::ExactDuration => value.as_u64().map(|ms| Self::Number(number(ms) / 1_000.0)),
            Kind::Percentage => value.as_u64().map(|permille| Self::Number(number(permille) / 10.0)),
            Kind::Number => value.as_u64().map(|count| Self::Number(number(count))),
        };
        cell.unwrap_or(Self::Empty)
    }
}

/// Excel's maximum cell length.
const MAX_CELL_CHARS: usize = 32_767;

/// A streaming spreadsheet writer.
pub struct Sheet {
    columns: Vec<Column>,
    zone: TimeZone,
    writer: Writer,
}

enum Writer {
    Excel(Box<Excel>),
    Csv(Box<csv::Writer<BufWriter<File>>>, Separator),
}

impl Sheet {
    /// Creates the file at `path`. `name` is the worksheet name in a workbook.
    pub fn create(
        path: &Path,
        format: ReportFormat,
        (name, columns): (&str, Vec<Column>),
        zone: &TimeZone,
    ) -> Result<Self, String> {
        let writer = match format {
            ReportFormat::Xlsx => Excel::create(path, name, &columns)
                .map(|excel| Writer::Excel(Box::new(excel)))
                .map_err(|error| error.to_string()),
            ReportFormat::Html => Err("html is not a spreadsheet format".to_owned()),
            ReportFormat::Csv => {
                let separator = Separator::for_zone(zone);
                create_csv(path, separator, &columns)
                    .map(|csv| Writer::Csv(Box::new(csv), separator))
                    .map_err(|error| error.to_string())
            }
        };
        Ok(Self { columns, zone: zone.clone(), writer: writer? })
    }

    /// Adds a row for an API object.
    pub fn add(&mut self, object: &Value) -> Result<(), String> {
        let zone = &self.zone;
        let cells = self.columns.iter().map(|column| {
            let value = object.get(&column.field).unwrap_or(&Value::Null);
            Cell::from_json(value, column.kind, zone)
        });
        match &mut self.writer {
            Writer::Excel(excel) => excel.add(cells).map_err(|error| error.to_string()),
            Writer::Csv(csv, separator) => {
                let texts = cells.map(|cell| csv_text(cell, *separator));
                csv.write_record(texts).map_err(|error| error.to_string())
            }
        }
    }

    /// Finishes the file at `path`. A workbook gets a second worksheet with the column definitions.
    pub fn finish(self, path: &Path, definitions: &[(String, String)]) -> Result<(), String> {
        match self.writer {
            Writer::Excel(excel) => excel.save(path, definitions).map_err(|error| error.to_string()),
            Writer::Csv(mut csv, _) => csv.flush().map_err(|error| error.to_string()),
        }
    }
}

/// The CSV delimiter that Excel expects in the time zone's locale. A semicolon implies a decimal comma.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Separator {
    Comma,
    Semicolon,
}

impl Separator {
    fn for_zone(zone: &TimeZone) -> Self {
        let name = zone.iana_name().unwrap_or_default();
        let decimal_point_zones = ["Europe/London", "Europe/Dublin", "Europe/Malta"];
        match name.starts_with("Europe/") && !decimal_point_zones.contains(&name) {
            true => Self::Semicolon,
            false => Self::Comma,
        }
    }
}

fn create_csv(
    path: &Path,
    separator: Separator,
    columns: &[Column],
) -> Result<csv::Writer<BufWriter<File>>, std::io::Error> {
    let mut file = BufWriter::new(File::create(path)?);
    // Excel needs the BOM to recognise UTF-8.
    file.write_all("\u{feff}".as_bytes())?;
    let delimiter = match separator {
        Separator::Comma => b',',
        Separator::Semicolon => b';',
    };
    let mut csv = csv::WriterBuilder::new().delimiter(delimiter).terminator(csv::Terminator::CRLF).from_writer(file);
    csv.write_record(columns.iter().map(|column| &column.title))?;
    Ok(csv)
}

fn csv_text(cell: Cell, separator: Separator) -> String {
    match cell {
        Cell::Empty => String::new(),
        Cell::Number(number) => {
            let text = number.to_string();
            match separator {
                Separator::Comma => text,
                Separator::Semicolon => text.replace('.', ","),
            }
        }
        Cell::Time(seconds) => match Timestamp::from_second(seconds) {
            Ok(time) => time.strftime("%Y-%m-%d %H:%M:%S").to_string(),
            Err(_) => String::new(),
        },
        Cell::Text(text) if strowger_formats::table::cell::needs_guard(&text) => format!("'{text}"),
        Cell::Text(text) => text,
    }
}

/// A workbook, whose rows are buffered in a temporary file in the same directory.
struct Excel {
    book: Workbook,
    sheet: Worksheet,
    row: u32,
    time: Format,
}

/// Converts Unix seconds to an Excel serial date, in which 1970-01-01 is day 25,569.
fn serial_date(seconds: i64) -> f64 {
    const DAY: i64 = 86_400;
    let days = i32::try_from(seconds.div_euclid(DAY)).unwrap_or(i32::MAX);
    let seconds_of_day = i32::try_from(seconds.rem_euclid(DAY)).unwrap_or(0);
    25_569.0 + f64::from(days) + f64::from(seconds_of_day) / 86_400.0
}

impl Excel {
    fn create(path: &Path, name: &str, columns: &[Column]) -> Result<Self, XlsxError> {
        let mut book = Workbook::new();
        if let Some(dir) = path.parent().filter(|path| !path.as_os_str().is_empty()) {
            book.set_tempdir(dir)?;
        }
        let mut sheet = book.new_worksheet_with_constant_memory()?;
        sheet.set_name(name)?;
        let bold = Format::new().set_bold().set_text_wrap();
        for (index, column) in (0..).zip(columns) {
            let width = match column.kind {
                Kind::Time => 19.0,
                Kind::Text | Kind::Any => 18.0,
                Kind::Duration | Kind::ExactDuration | Kind::Percentage | Kind::Number => 12.0,
            };
            sheet.set_column_width(index, width)?;
            sheet.write_string_with_format(0, index, &column.title, &bold)?;
        }
        sheet.set_freeze_panes(1, 0)?;
        Ok(Self { book, sheet, row: 1, time: Format::new().set_num_format("yyyy-mm-dd hh:mm:ss") })
    }

    fn add(&mut self, cells: impl Iterator<Item = Cell>) -> Result<(), XlsxError> {
        let (sheet, row) = (&mut self.sheet, self.row);
        for (column, cell) in (0..).zip(cells) {
            match cell {
                Cell::Empty => continue,
                Cell::Text(text) => sheet.write_string(row, column, text)?,
                Cell::Number(number) => sheet.write_number(row, column, number)?,
                Cell::Time(seconds) => sheet.write_number_with_format(row, column, serial_date(seconds), &self.time)?,
            };
        }
        self.row += 1;
        Ok(())
    }

    fn save(mut self, path: &Path, definitions: &[(String, String)]) -> Result<(), XlsxError> {
        self.book.push_worksheet(self.sheet);
        if !definitions.is_empty() {
            let sheet = self.book.add_worksheet();
            sheet.set_name("Definitions")?;
            sheet.set_column_width(0, 30.0)?;
            sheet.set_column_width(1, 100.0)?;
            for (row, (name, definition)) in (0..).zip(definitions) {
                sheet.write_string(row, 0, name)?;
                sheet.write_string(row, 1, definition)?;
            }
        }
        self.book.save(path)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn columns() -> Vec<Column> {
        let column = |title: &str, field: &str, kind| Column { title: title.to_owned(), field: field.to_owned(), kind };
        vec![
            column("From", "from_at", Kind::Time),
            column("Name", "name", Kind::Text),
            column("Service level (%)", "sl_permille", Kind::Percentage),
            column("Talk (s)", "talk_ms", Kind::Duration),
        ]
    }

    #[test]
    fn writes_localised_csv_and_xlsx() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let row = json!({"from_at": "2026-11-22T23:00:00.000Z", "name": "=cmd", "sl_permille": 793,
            "talk_ms": 61_999, "further": 1});
        for (zone, line) in [
            ("Europe/Berlin", "2026-11-23 00:00:00;'=cmd;79,3;61\r\n"),
            ("Asia/Shanghai", "2026-11-23 07:00:00,'=cmd,79.3,61\r\n"),
        ] {
            let zone = TimeZone::get(zone).expect("valid time zone");
            let path = dir.path().join("a.csv");
            let sheet = Sheet::create(&path, ReportFormat::Csv, ("Figures", columns()), &zone);
            let mut sheet = sheet.expect("created");
            sheet.add(&row).expect("written");
            sheet.finish(&path, &[]).expect("written");
            let text = std::fs::read_to_string(&path).expect("readable file");
            assert!(text.starts_with('\u{feff}') && text.ends_with(line), "{text}");
        }
        let path = dir.path().join("a.xlsx");
        let zone = TimeZone::UTC;
        let sheet = Sheet::create(&path, ReportFormat::Xlsx, ("Figures", columns()), &zone);
        let mut sheet = sheet.expect("created");
        sheet.add(&row).expect("written");
        let definitions = [("Talk".to_owned(), "without hold".to_owned())];
        sheet.finish(&path, &definitions).expect("written");
        let bytes = std::fs::read(&path).expect("readable file");
        assert!(bytes.starts_with(b"PK"), "a workbook is a ZIP archive");
    }
}
