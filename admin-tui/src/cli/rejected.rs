//! Rows of a table that were refused: written into a table of their own, each with the reason, so that somebody can
//! correct them there and import that file.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use strowger_api::CustomerReject;

use super::Session;
use super::case_import::{self, Left, REASON};
use crate::error::Failure;
use crate::table::Table;

/// The column that names the line of a row in its table. Behind it stands the reason.
const LINE: &str = "line";

/// The file for the refused rows of a table.
pub fn beside(table: &Path) -> PathBuf {
    PathBuf::from(format!("{}.rejected.csv", table.display()))
}

/// How many columns of a table count: all, unless its last ones say why rows were refused.
pub fn width(header: &csv::ByteRecord) -> usize {
    let own = header.len().saturating_sub(2);
    let last: Vec<&[u8]> = header.iter().skip(own).collect();
    if own > 0 && last == [LINE.as_bytes(), REASON.as_bytes()] {
        own
    } else {
        usize::MAX
    }
}

/// Writes the refused rows of a table into the file beside it. `encoding` is that of the table, if somebody has named
/// it.
pub fn write(
    session: &Session,
    (path, encoding): (&Path, Option<&str>),
    refused: &[CustomerReject],
) -> Result<PathBuf, Failure> {
    let unreadable = |why: String| Failure::CustomerFile {
        what: format!("cannot reread the file: {why}"),
        place: path.display().to_string(),
    };
    let reasons = refused.iter().map(|one| (one.line, one.reason.clone()));
    let mut reasons: BTreeMap<u64, String> = reasons.collect();
    let mut table = Table::open(path, encoding).map_err(&unreadable)?;
    let mut heading: Vec<String> = Vec::new();
    let mut left: Vec<Left> = Vec::new();
    while let Some((line, row)) = table.next().map_err(&unreadable)? {
        let mut cells: Vec<String> = Vec::new();
        if let Ok(row) = row {
            let texts = row.iter().take(width(row)).map(String::from_utf8_lossy);
            cells.extend(texts.map(|text| text.trim().to_owned()));
        }
        if heading.is_empty() {
            heading = cells;
        } else if let Some(reason) = reasons.remove(&line) {
            cells.resize(heading.len(), String::new());
            cells.push(line.to_string());
            left.push((cells, reason));
        }
    }
    // Nothing is left out, even if the table has been changed meanwhile.
    left.extend(reasons.into_iter().map(|(line, reason)| {
        let mut cells = vec![String::new(); heading.len()];
        cells.push(line.to_string());
        (cells, reason)
    }));
    heading.push(LINE.to_owned());
    let report = beside(path);
    case_import::write(session, &report, &heading, &left)?;
    Ok(report)
}
