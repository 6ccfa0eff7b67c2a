//! Finds a table's separator, and its header below any title rows.

use std::cmp::Reverse;

use encoding_rs::Encoding;

use crate::table::source::{Grid, NUMERIC};
use crate::table::{Options, Row, Schema, Source, cell, fold, limits};

/// Maximum size of a cell that can be a heading.
const HEADING_BYTES: usize = 256;

pub const SEPARATORS: [char; 4] = ['|', '\t', ';', ','];

#[derive(Default)]
pub struct Header {
    /// `None` if the data starts on the first line.
    pub row: Option<Row>,
    /// The rows above it.
    pub titles: Vec<Row>,
    /// The number of its headings that match the schema.
    pub known: usize,
}

/// Splits the text at the separator that yields the most known headings, or else the most regular rows.
pub fn detect_delimiter(source: &Source, encoding: &'static Encoding, schema: &Schema, options: &Options) -> Grid {
    let grid = |separator| Grid::Text { source: source.clone(), encoding, separator };
    // The last of equally good separators wins.
    let best = SEPARATORS.into_iter().max_by_key(|separator| {
        let grid = grid(*separator);
        let (header, rows) = (find(&grid, schema, options), sample(&grid));
        let width = header.row.as_ref().or(rows.last()).map_or(0, |row| row.cells.len());
        let regular = rows.iter().filter(|row| width > 1 && row.cells.len() == width);
        (header.known, regular.count(), width)
    });
    grid(best.unwrap_or(','))
}

/// The first rows. The full scan reports any error.
fn sample(grid: &Grid) -> Vec<Row> {
    grid.rows().take(limits::HEADER_ROWS).map_while(Result::ok).collect()
}

pub fn find(grid: &Grid, schema: &Schema, options: &Options) -> Header {
    let is_known = |text: &&str| {
        let is_mapped = |(column, _): &(String, String)| column.parse::<u32>().is_err() && fold(column) == fold(text);
        text.len() <= HEADING_BYTES && (schema.find(text).is_some() || options.map.iter().any(is_mapped))
    };
    let mut rows = sample(grid);
    let (mut best, mut is_below_data) = (None, false);
    for (index, row) in rows.iter().enumerate() {
        let (known, width) = (row.non_empty_cells().filter(is_known).count(), row.non_empty_cells().count());
        let is_text = |text: &str| text.contains(char::is_alphabetic) && cell::count_digits(text) < 5;
        // A data row may contain a word like "Mobile", but it has numbers too, and is no wider than the rows above.
        let is_widest = rows[..index].iter().all(|above| above.non_empty_cells().count() < width);
        let is_header = match known {
            0 | 1 if is_below_data => false,
            _ if is_below_data && !is_widest => false,
            0 => is_widest && row.non_empty_cells().all(is_text),
            1 => (is_widest || width == 1) && !row.non_empty_cells().any(cell::is_phone),
            _ => index == 0 || !row.non_empty_cells().any(cell::is_phone),
        };
        if is_header && row.error.is_none() {
            best = best.max(Some((known, if known == 0 { width } else { 0 }, Reverse(index))));
            if known > 1 {
                break;
            }
        } else if row.non_empty_cells().any(cell::is_phone) {
            is_below_data = true;
        }
    }
    let Some((known, _, Reverse(index))) = best else {
        return Header::default();
    };
    rows.truncate(index + 1);
    for text in rows.iter_mut().flat_map(|row| &mut row.cells) {
        *text = text.trim_start_matches(NUMERIC).replace('\n', " ");
    }
    Header { row: rows.pop(), titles: rows, known }
}

/// The expected number of cells in a data row: that of the header, plus one if the data rows have a trailing separator
/// and the header does not.
pub fn written_width(grid: &Grid, header: Option<&Row>) -> usize {
    let Some(header) = header else {
        return 0;
    };
    let is_terminated = |row: &Row| row.cells.get(header.cells.len()..) == Some(&[String::new()][..]);
    let rows: Vec<Row> = sample(grid).into_iter().filter(|row| row.line > header.line).collect();
    header.cells.len() + usize::from(rows.len() > 1 && rows.iter().all(is_terminated))
}
