//! A table whose header is matched to a schema, and its normalised rows.

use std::io::BufRead;

use encoding_rs::{Encoding, UTF_8};

use crate::table::date::DateOrder;
use crate::table::encoding::{self, Lines};
use crate::table::header::{self, Header};
use crate::table::notation::{Dialect, Evidence, Notation};
use crate::table::source::{Grid, NUMERIC};
use crate::table::{CellFormat, Error, Locale, Schema, Source, cell, fold, number, vcard, workbook};

/// The extra columns in a file of rejected rows. They are ignored when that file is corrected and imported again.
pub const REJECT_COLUMNS: [&str; 2] = ["line", "reason"];

/// Labels of a totals row.
const TOTALS: [&str; 8] = ["total", "totals", "grandtotal", "sum", "summe", "gesamt", "合计", "总计"];

/// The site's locale, and the user's overrides of what is otherwise detected.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Resolves ambiguous dates and numbers.
    pub locale: Locale,
    /// An encoding label, such as `gb18030`.
    pub encoding: Option<String>,
    /// The name of a workbook's sheet.
    pub sheet: Option<String>,
    /// Explicit mappings from a column, given by heading or number, to a field. The field `-` ignores the column.
    pub map: Vec<(String, String)>,
    /// For all date columns.
    pub date_order: Option<DateOrder>,
    /// For all numeric columns.
    pub decimal_mark: Option<char>,
}

/// How a column was interpreted.
#[derive(Clone, Debug, Default)]
pub struct Column {
    /// The heading from the file, or a generated one such as `column 3` if there is none.
    pub heading: String,
    /// `None` if the column is ignored.
    pub field: Option<String>,
    /// Whether the user mapped or excluded it.
    pub is_mapped: bool,
    /// Whether any row has a value in it.
    pub has_data: bool,
    format: CellFormat,
    is_verbatim: bool,
    notation: Option<Notation>,
}

/// A non-empty row.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Row {
    /// The line where it starts.
    pub line: u64,
    /// Trimmed cells, with dates and numbers normalised. In text files, there may be fewer than columns.
    pub cells: Vec<String>,
    /// Why the row must be rejected.
    pub error: Option<String>,
    /// The indices of cells that follow a comma and a space. Each may be the rest of the previous cell, split at an
    /// unquoted comma.
    pub continuations: Vec<usize>,
}

impl Row {
    pub fn non_empty_cells(&self) -> impl Iterator<Item = &str> {
        self.cells.iter().map(String::as_str).filter(|text| !text.is_empty())
    }
}

/// A scanned table.
#[derive(Debug)]
pub struct Table {
    pub columns: Vec<Column>,
    /// Assumptions and skipped content, for the user.
    pub notes: Vec<String>,
    /// The rows above the header.
    pub titles: Vec<Row>,
    /// The name of its sheet, in a workbook.
    pub sheet: Option<String>,
    /// The number of data rows.
    pub row_count: u64,
    pub header: Option<Row>,
    grid: Grid,
    locale: Locale,
    is_reject_file: bool,
    /// The cell count of a regular row, including trailing empty cells.
    written_width: usize,
    last_line: u64,
}

/// A sheet before it is scanned.
struct Candidate {
    name: Option<String>,
    is_hidden: bool,
    grid: Grid,
    header: Header,
}

impl Table {
    /// Reads a text file, or the visible sheet of a workbook that best fits the schema.
    ///
    /// # Errors
    /// The file is unreadable, empty, ambiguous or over a limit.
    pub fn open(source: &Source, schema: &Schema, options: &Options) -> Result<Self, Error> {
        let (mut sheets, mut notes) = sheets(source, schema, options)?;
        let score = |sheet: &Candidate| (!sheet.is_hidden, sheet.header.known.min(2));
        sheets.sort_by_key(|sheet| std::cmp::Reverse(score(sheet)));
        let chosen = sheets.remove(0);
        let headings = |sheet: &Candidate| sheet.header.row.as_ref().map(|row| fold(&row.cells.concat()));
        for other in sheets {
            let name = other.name.as_deref().unwrap_or_default();
            if !other.is_hidden && (other.header.known > chosen.header.known || headings(&other) == headings(&chosen)) {
                let what =
                    format!("sheets \"{}\" and \"{name}\" both have matching columns", chosen.name.unwrap_or_default());
                return Err(Error::new(what, "import one at a time with --sheet NAME"));
            }
            notes.push(format!("ignored sheet \"{name}\"; choose it with --sheet"));
        }
        Self::scan(chosen, notes, schema, options)
    }

    /// Reads every non-empty sheet, hidden ones included.
    pub fn open_all(source: &Source, schema: &Schema, options: &Options) -> Result<Vec<Self>, Error> {
        let (sheets, notes) = sheets(source, schema, options)?;
        sheets.into_iter().map(|sheet| Self::scan(sheet, notes.clone(), schema, options)).collect()
    }

    fn scan(sheet: Candidate, mut notes: Vec<String>, schema: &Schema, options: &Options) -> Result<Self, Error> {
        let Header { row: header, titles, .. } = sheet.header;
        let mut headings = header.as_ref().map_or_else(Vec::new, |row| row.cells.clone());
        while headings.pop_if(|heading| heading.is_empty()).is_some() {}
        let is_reject_file = headings.len() > 2 && headings.ends_with(&REJECT_COLUMNS.map(str::to_owned));
        headings.truncate(headings.len() - if is_reject_file { 2 } else { 0 });
        // In a workbook, a stray separator cannot shift cells, so a cell beyond the last heading is just an unnamed
        // column.
        if header.is_none() || (sheet.grid.separator().is_none() && !is_reject_file) {
            for row in sheet.grid.rows() {
                headings.resize(headings.len().max(row?.cells.len()), String::new());
            }
        }
        let line = header.as_ref().map_or(1, |row| row.line);
        let fields = schema.resolve(&headings, &options.map).map_err(|error| error.at(line))?;
        let columns = (1..headings.len() + 1).zip(headings).zip(fields).map(|((number, heading), field)| Column {
            is_mapped: options
                .map
                .iter()
                .any(|(column, _)| fold(column) == fold(&heading) || column.parse() == Ok(number)),
            heading: if heading.is_empty() { format!("column {number}") } else { heading },
            is_verbatim: schema.fields.iter().any(|item| item.is_verbatim && Some(&item.name) == field.as_ref()),
            format: schema
                .fields
                .iter()
                .find(|item| Some(&item.name) == field.as_ref())
                .map_or(CellFormat::Text, |field| field.format),
            field,
            ..Column::default()
        });
        if !titles.is_empty() {
            notes.push(format!("the header is on line {line}; the lines above it were skipped"));
        }
        let written_width = header::written_width(&sheet.grid, header.as_ref()).max(columns.len());
        let mut table = Self {
            columns: columns.collect(),
            notes,
            titles,
            sheet: sheet.name,
            row_count: 0,
            header,
            grid: sheet.grid,
            locale: options.locale.clone(),
            is_reject_file,
            last_line: 0,
            written_width,
        };
        let dialect = table.infer_notations(options)?;
        for field in schema.fields.iter().filter(|field| field.has_date_headings) {
            table.normalize_date_headings(&field.name, options, &dialect)?;
        }
        Ok(table)
    }

    fn infer_notations(&mut self, options: &Options) -> Result<Dialect, Error> {
        let evidence = self.columns.iter().map(|column| (Evidence::new(column.format, &self.locale), false));
        let mut evidence: Vec<(Evidence, bool)> = evidence.collect();
        let (mut count, mut last_line, mut joined) = (0, 0, None);
        for row in self.data_rows() {
            let row = row?;
            (count, last_line) = (count + 1, row.line);
            if !row.continuations.is_empty() {
                joined.get_or_insert((row.line, 0)).1 += 1;
            }
            for ((evidence, has_data), text) in evidence.iter_mut().zip(&row.cells) {
                *has_data |= !text.is_empty();
                if row.error.is_none() && !text.starts_with(NUMERIC) {
                    evidence.add(row.line, text);
                }
            }
        }
        (self.row_count, self.last_line) = (count, last_line);
        self.notes.extend(
            joined.map(|(line, rows)| format!("line {line}: an unquoted comma was read as text (such rows: {rows})")),
        );
        let separator = self.separator();
        let dialect = Dialect::new(separator, evidence.iter().map(|(evidence, _)| evidence), options);
        for (column, (evidence, has_data)) in self.columns.iter_mut().zip(evidence) {
            column.has_data = has_data;
            column.notation =
                evidence.resolve(&format!("column \"{}\"", column.heading), options, &dialect, &mut self.notes)?;
        }
        Ok(dialect)
    }

    fn normalize_date_headings(&mut self, field: &str, options: &Options, dialect: &Dialect) -> Result<(), Error> {
        let line = self.header.as_ref().map_or(1, |row| row.line);
        let headings: Vec<&mut String> = self
            .columns
            .iter_mut()
            .filter(|column| column.field.as_deref() == Some(field))
            .map(|column| &mut column.heading)
            .collect();
        let mut evidence = Evidence::new(CellFormat::Date, &self.locale);
        for heading in &headings {
            evidence.add(line, heading);
        }
        let dates = Column {
            format: CellFormat::Date,
            notation: evidence.resolve("header", options, dialect, &mut self.notes)?,
            ..Column::default()
        };
        for heading in headings {
            if let Err(reason) = dates.normalize(heading, &self.locale) {
                let what = format!("the heading \"{}\" {reason}", cell::excerpt(heading));
                return Err(Error::new(what, "write it like 2026-03-04").at(line));
            }
        }
        Ok(())
    }

    /// The rows below the header, skipping any repeated header rows.
    fn data_rows(&self) -> impl Iterator<Item = Result<Row, Error>> {
        let is_header =
            |row: &Row| self.header.as_ref().is_some_and(|header| row.line <= header.line || row.cells == header.cells);
        // A file of rejected rows has formula guards in every column, so they are removed even from verbatim columns.
        let is_verbatim = move |index: usize| {
            !self.is_reject_file && self.columns.get(index).is_some_and(|column| column.is_verbatim)
        };
        let rows = self.grid.rows_with(is_verbatim).filter(move |row| !row.as_ref().is_ok_and(is_header));
        rows.map(|row| Ok(self.fit_to_columns(row?)))
    }

    /// Adjusts a row to the table's column count. `continuations` is cleared unless those cells were joined to their
    /// predecessors.
    fn fit_to_columns(&self, mut row: Row) -> Row {
        let width = self.columns.len();
        let trim = |row: &mut Row, width| {
            while row.cells.len() > width && row.cells.pop_if(|text| text.is_empty()).is_some() {}
        };
        // Drop the `line` and `reason` cells from the end of the row, since the user's correction may have shifted
        // them.
        if self.is_reject_file && row.cells.len() > width {
            trim(&mut row, width + 2);
            row.cells.truncate(width.max(row.cells.len().saturating_sub(2)));
        }
        // Rejoin cells split at unquoted commas, as in `Meyer, Anna`, but only if that accounts for exactly the number
        // of extra cells.
        if !self.is_reject_file && row.cells.len() == self.written_width + row.continuations.len() {
            for index in row.continuations.iter().rev() {
                let rest = row.cells.remove(*index);
                row.cells[index - 1].extend([", ", &rest]);
            }
        } else {
            row.continuations.clear();
        }
        // Trim trailing empty cells only from rows of regular length. In a longer row, they may mean that cells have
        // shifted.
        if row.cells.len() <= self.written_width && !self.is_reject_file {
            trim(&mut row, width);
        }
        if row.cells.len() > width {
            let count = row.cells.len();
            let advice = "quote cells that contain the separator";
            row.error.get_or_insert(format!("{count} fields, but the header has {width}; {advice}"));
        } else if self.grid.separator().is_none() {
            row.cells.resize(width, String::new());
        }
        row
    }

    /// The data rows. The caller must reject those that have an [`error`](Row::error), and stop at an `Err`.
    pub fn rows(&self) -> impl Iterator<Item = Result<Row, Error>> {
        self.data_rows().map(|row| {
            let mut row = row?;
            if row.error.is_some() {
                return Ok(row);
            }
            for (column, text) in self.columns.iter().zip(&mut row.cells) {
                if let Err(reason) = column.normalize(text, &self.locale) {
                    row.error.get_or_insert(format!(
                        "column \"{}\": \"{}\" {reason}",
                        column.heading,
                        cell::excerpt(text)
                    ));
                }
            }
            let is_total = |text: &str| TOTALS.contains(&fold(text).as_str());
            if row.line == self.last_line && !self.is_reject_file && row.non_empty_cells().next().is_some_and(is_total)
            {
                row.error = Some("this looks like a totals row".to_owned());
            }
            if row.error.is_none()
                && row.non_empty_cells().all(|text| text.chars().all(|symbol| "-=_`|+ ".contains(symbol)))
                && row.non_empty_cells().next().is_some()
            {
                row.error = Some("this looks like a separator line".to_owned());
            }
            Ok(row)
        })
    }

    /// The non-empty cells of a field, from left to right.
    pub fn values<'r>(&self, row: &'r Row, field: &str) -> impl Iterator<Item = &'r str> {
        let cells = self.columns.iter().zip(&row.cells);
        let cells = cells.filter(move |(column, text)| column.field.as_deref() == Some(field) && !text.is_empty());
        cells.map(|(_, text)| text.as_str())
    }

    /// The first non-empty cell of a field.
    pub fn value<'r>(&self, row: &'r Row, field: &str) -> Option<&'r str> {
        self.values(row, field).next()
    }

    /// Whether a column supplies this field.
    pub fn has(&self, field: &str) -> bool {
        self.columns.iter().any(|column| column.field.as_deref() == Some(field))
    }

    /// Checks that a column supplies at least one of these fields.
    pub fn require(&self, any_of: &[&str]) -> Result<(), Error> {
        if any_of.iter().any(|field| self.has(field)) {
            return Ok(());
        }
        let found: Vec<String> = self.columns.iter().take(12).map(|column| cell::excerpt(&column.heading)).collect();
        let what = format!("missing column {}; found: {}", any_of.join(" or "), found.join(", "));
        let next = format!("name it in the header row, or use --map COLUMN={}", any_of.first().unwrap_or(&"FIELD"));
        Err(Error::new(what, next).at(self.header.as_ref().map_or(1, |row| row.line)))
    }

    pub fn separator(&self) -> Option<char> {
        self.grid.separator()
    }

    /// The headings of ignored columns that have data.
    pub fn ignored(&self) -> Vec<&str> {
        let ignored = self.columns.iter().filter(|column| column.field.is_none() && column.has_data);
        ignored.map(|column| column.heading.as_str()).collect()
    }

    /// A summary of how the table was interpreted, for the user.
    pub fn report(&self) -> Vec<String> {
        let mut lines: Vec<String> = self.sheet.iter().map(|name| format!("sheet \"{name}\"")).collect();
        for column in self.columns.iter().filter(|column| column.has_data) {
            let notation = column.notation.map(|notation| format!(" ({})", notation.flag())).unwrap_or_default();
            lines.extend(column.field.iter().map(|field| format!("  {} -> {field}{notation}", column.heading)));
        }
        let ignored = self.ignored();
        if !ignored.is_empty() {
            lines.push(format!("ignored columns: {}; assign them with --map COLUMN=FIELD", ignored.join(", ")));
        }
        lines.extend(self.notes.iter().cloned());
        lines
    }
}

impl Column {
    /// Text that is not a date or number in any notation is left unchanged, for the caller to validate.
    fn normalize(&self, text: &mut String, locale: &Locale) -> Result<(), String> {
        if let Some(digits) = text.strip_prefix(NUMERIC) {
            *text = match self.format {
                CellFormat::Number | CellFormat::Money => number::canonical(digits.trim_end_matches('%')),
                CellFormat::Text | CellFormat::Date => digits.to_owned(),
            };
        } else if self.field.is_some() && !self.is_verbatim && cell::is_error(text) {
            return Err("is a spreadsheet error".to_owned());
        } else if self.format == CellFormat::Text {
            return Ok(());
        } else if let Some(value) = self.notation.and_then(|notation| notation.parse(self.format, text)) {
            *text = value;
        } else if let Some(value) = locale.normalize(self.format, text) {
            if let Some(notation) = self.notation {
                return Err(format!("does not match {}", notation.flag()));
            }
            *text = value;
        } else if matches!(text.as_str(), "0/0/00" | "0000-00-00") {
            // The empty dates of Outlook and MySQL.
            text.clear();
        }
        Ok(())
    }
}

/// The non-empty sheets, visible ones first.
pub(crate) fn grids(source: &Source, options: &Options) -> Result<Vec<Grid>, Error> {
    let (mut sheets, _) = sheets(source, &Schema::default(), options)?;
    sheets.sort_by_key(|sheet| sheet.is_hidden);
    Ok(sheets.into_iter().map(|sheet| sheet.grid).collect())
}

/// The non-empty sheets, at least one, and notes on the file. The format is detected by content.
fn sheets(source: &Source, schema: &Schema, options: &Options) -> Result<(Vec<Candidate>, Vec<String>), Error> {
    let mut notes = Vec::new();
    let candidate =
        |name, is_hidden, grid| Candidate { name, is_hidden, header: header::find(&grid, schema, options), grid };
    let mut sheets: Vec<Candidate> = match source.reader().fill_buf()? {
        [b'P', b'K', 3, 4, ..] => {
            let sheets = workbook::read(source)?.into_iter();
            sheets.map(|sheet| candidate(Some(sheet.name), sheet.is_hidden, Grid::Packed(sheet.rows))).collect()
        }
        [0xd0, 0xcf, 0x11, 0xe0, ..] => {
            return Err(Error::new("this is an .xls or password-protected workbook", "save it as .xlsx or as CSV"));
        }
        [0x1f, 0x8b, ..] => {
            return Err(Error::new("the file is compressed", "unpack it with gunzip"));
        }
        [b'%', b'P', b'D', b'F', ..] | [b'{', b'\\', b'r', b't', b'f', ..] => {
            return Err(Error::new("the file is a document, not a table", "save it as .xlsx or as CSV"));
        }
        _ => vec![candidate(None, false, text_grid(source, schema, options, &mut notes)?)],
    };
    if let Some(requested) = &options.sheet {
        let names: Vec<String> = sheets.iter().filter_map(|sheet| sheet.name.clone()).collect();
        sheets.retain(|sheet| sheet.name.as_ref().is_none_or(|name| name.eq_ignore_ascii_case(requested)));
        if sheets.is_empty() {
            return Err(Error::new(
                format!("no sheet is named \"{requested}\""),
                format!("use one of: {}", names.join(", ")),
            ));
        }
    }
    sheets.retain(|sheet| sheet.grid.rows().next().is_some());
    if sheets.is_empty() {
        return Err(Error::new("the file is empty", "add a header row and data").at(1));
    }
    Ok((sheets, notes))
}

fn text_grid(source: &Source, schema: &Schema, options: &Options, notes: &mut Vec<String>) -> Result<Grid, Error> {
    let encoding = match &options.encoding {
        Some(label) => Encoding::for_label(label.as_bytes())
            .ok_or_else(|| Error::new(format!("unknown encoding \"{label}\""), "use a name such as gb18030"))?,
        None => encoding::detect(source, &options.locale)?,
    };
    if encoding != UTF_8 {
        notes.push(format!("reading the file as {}; override with --encoding", encoding.name()));
    }
    let mut lines = Lines::new(source, encoding);
    while let Some((_, line)) = lines.read()? {
        if line.trim().eq_ignore_ascii_case("BEGIN:VCARD") {
            let (rows, ignored) = vcard::read(Lines::new(source, encoding))?;
            if !ignored.is_empty() {
                notes.push(format!("ignored vCard properties: {}", Vec::from_iter(ignored).join(", ")));
            }
            return Ok(Grid::Packed(rows));
        } else if !line.trim().is_empty() {
            break;
        }
    }
    Ok(header::detect_delimiter(source, encoding, schema, options))
}
