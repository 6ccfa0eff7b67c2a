//! Reads Excel workbooks (`.xlsx`), with cells as displayed. Amounts keep their full precision.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::io::{BufRead, BufReader, Read, Seek};

use calamine::{DataRef, Reader as _, SheetType, SheetVisible, Xlsx};

use crate::table::source::{NUMERIC, PackedRows};
use crate::table::{Error, Source, limits};

pub struct Sheet {
    pub name: String,
    pub is_hidden: bool,
    pub rows: PackedRows,
}

pub fn read(source: &Source) -> Result<Vec<Sheet>, Error> {
    check_sizes(source)?;
    let mut book = Xlsx::new(source.reader()).map_err(invalid)?;
    let sheets = book.sheets_metadata().to_vec();
    let sheets = sheets.into_iter().filter(|sheet| sheet.typ == SheetType::WorkSheet);
    let mut budget = limits::MEMORY_BYTES;
    let sheets = sheets.map(|sheet| {
        let rows = read_rows(&mut book, &sheet.name, &mut budget)?;
        Ok(Sheet { name: sheet.name, is_hidden: sheet.visible != SheetVisible::Visible, rows })
    });
    sheets.collect()
}

fn invalid(reason: impl Display) -> Error {
    Error::new(format!("invalid workbook: {reason}"), "save it as .xlsx or as CSV")
}

/// Rejects a decompression bomb before the XML parser allocates for it.
fn check_sizes(source: &Source) -> Result<(), Error> {
    let mut archive = zip::ZipArchive::new(source.reader()).map_err(invalid)?;
    for index in 0..archive.len() {
        let part = archive.by_index(index).map_err(invalid)?;
        let name = part.name_raw().to_ascii_lowercase();
        if !name.ends_with(b".xml") && !name.ends_with(b".rels") {
            continue;
        }
        // Sheets are streamed and mostly markup; other parts are loaded whole.
        let mut budget = limits::MEMORY_BYTES * if name.starts_with(b"xl/worksheets/") { 10 } else { 1 };
        let (mut part, mut run) = (BufReader::new(part), 0);
        while let buffer @ [_, ..] = part.fill_buf().map_err(invalid)? {
            let length = buffer.len();
            run = memchr::memrchr(b'<', buffer).map_or(run + length, |tag| length - tag);
            if run > limits::ROW_BYTES {
                return Err(limits::row_too_long());
            }
            budget = budget.checked_sub(length).ok_or_else(limits::too_large)?;
            part.consume(length);
        }
    }
    Ok(())
}

fn read_rows(book: &mut Xlsx<impl Read + Seek>, name: &str, budget: &mut usize) -> Result<PackedRows, Error> {
    let merged = book.merge_cells_by_sheet_name(name).map_err(invalid)?;
    let merged: BTreeMap<(u32, u32), u32> = merged.iter().map(|area| (area.start, area.end.0)).collect();
    let mut reader = book.worksheet_cells_reader(name).map_err(invalid)?;
    // A vertically merged cell applies to each of its rows. Maps a column to the span's last row and text.
    let mut spans: BTreeMap<usize, (u32, String)> = BTreeMap::new();
    let (mut rows, mut cells, mut current) = (PackedRows::default(), Vec::new(), 0);
    while let Some((cell, style)) = reader.next_cell_with_style_id().map_err(invalid)? {
        let format = reader.styles().get(style).and_then(|style| style.number_format.as_ref());
        let text = cell_text(cell.get_value(), format.map_or("", |format| &format.format_code));
        if text.is_empty() {
            continue;
        }
        let (row, column) = cell.get_position();
        if row != current {
            rows.push(u64::from(current) + 1, &std::mem::take(&mut cells), budget)?;
            current = row;
            spans.retain(|_, (last, _)| *last >= row);
            for (column, (_, text)) in &spans {
                set_cell(&mut cells, *column, text.clone())?;
            }
        }
        if let Some(last) = merged.get(&(row, column)) {
            spans.insert(column as usize, (*last, text.clone()));
        }
        set_cell(&mut cells, column as usize, text).map_err(|error| error.at(u64::from(row) + 1))?;
    }
    rows.push(u64::from(current) + 1, &cells, budget)?;
    Ok(rows)
}

fn set_cell(cells: &mut Vec<String>, column: usize, text: String) -> Result<(), Error> {
    if column >= limits::COLUMNS {
        return Err(limits::too_many_columns());
    }
    cells.resize(cells.len().max(column + 1), String::new());
    cells[column] = text;
    if cells.iter().map(String::len).sum::<usize>() > limits::ROW_BYTES {
        return Err(limits::row_too_long());
    }
    Ok(())
}

fn cell_text(value: &DataRef<'_>, format: &str) -> String {
    let plain = |text: &str| text.trim().replace("\r\n", "\n");
    match value {
        DataRef::Int(integer) => format_number(&integer.to_string(), format),
        DataRef::Float(float) if format.ends_with('%') => {
            format!("{NUMERIC}{}%", round_significant(float * 100.0))
        }
        DataRef::Float(float) => format_number(&round_significant(*float), format),
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => plain(text),
        DataRef::SharedString(text) => plain(text),
        DataRef::Bool(true) => "yes".to_owned(),
        DataRef::Bool(false) => "no".to_owned(),
        DataRef::DateTime(time) if time.is_datetime() && time.as_f64() >= 1.0 => {
            let (year, month, day, ..) = time.to_ymd_hms_milli();
            let text = format!("{year:04}-{month:02}-{day:02} {}", format_time(time.as_f64().fract()));
            text.trim_end_matches(" 00:00").to_owned()
        }
        DataRef::DateTime(time) => format_time(time.as_f64()),
        DataRef::Error(error) => error.to_string(),
        DataRef::Empty => String::new(),
    }
}

/// Rounds to Excel's 15 significant digits, which hide binary rounding errors.
fn round_significant(float: f64) -> String {
    format!("{float:.14e}").parse().unwrap_or(float).to_string()
}

fn format_time(days: f64) -> String {
    let seconds = (days * 86_400.0).round() as u64;
    let text = format!("{:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60);
    text.strip_suffix(":00").unwrap_or(&text).to_owned()
}

/// Applies a cell's number format if it displays an integer as an identifier, such as `00000`, `\+0` or `"C-"0000`.
fn format_number(digits: &str, format: &str) -> String {
    let is_mask = !format.contains(['.', ',', ';', '[', '_', '*', '?', '@']) && format.ends_with(['0', '#']);
    if !is_mask || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return format!("{NUMERIC}{digits}");
    }
    // Each character, and whether it is a digit placeholder.
    let (mut mask, mut chars, mut is_quoted) = (Vec::new(), format.chars(), false);
    while let Some(char) = chars.next() {
        match char {
            '"' => is_quoted = !is_quoted,
            '\\' if !is_quoted => mask.extend(chars.next().map(|char| (char, false))),
            _ => mask.push((char, !is_quoted && matches!(char, '0' | '#'))),
        }
    }
    let first = mask.iter().position(|(_, is_digit)| *is_digit);
    let (mut digits, mut reversed) = (digits.chars().rev(), Vec::new());
    for (index, (char, is_digit)) in mask.into_iter().enumerate().rev() {
        reversed.extend(if is_digit { digits.next().or((char == '0').then_some('0')) } else { Some(char) });
        if Some(index) == first {
            reversed.extend(&mut digits);
        }
    }
    reversed.into_iter().rev().collect()
}
