//! Rows without a schema, for logs that have no header and are recognised by their content.

use crate::table::date::DateOrder;
use crate::table::notation::{Dialect, Evidence, Notation};
use crate::table::source::{Grid, NUMERIC};
use crate::table::{CellFormat, Error, Options, Row, Source, header, limits, mapped};

/// A sheet, or a text file split at one separator.
#[derive(Debug)]
pub struct RawTable(Grid);

impl RawTable {
    /// The possible readings of the file: one per sheet or separator.
    ///
    /// # Errors
    /// The file is unreadable, empty or over a limit.
    pub fn candidates(source: &Source, options: &Options) -> Result<Vec<Self>, Error> {
        let mut tables = Vec::new();
        for grid in mapped::grids(source, options)? {
            match grid {
                Grid::Text { encoding, .. } => tables.extend(
                    header::SEPARATORS
                        .map(|separator| Self(Grid::Text { source: source.clone(), encoding, separator })),
                ),
                Grid::Packed(_) => tables.push(Self(grid)),
            }
        }
        Ok(tables)
    }

    pub fn separator(&self) -> Option<char> {
        self.0.separator()
    }

    /// The first rows, enough to get past any title.
    pub fn head(&self) -> impl Iterator<Item = Row> {
        self.rows().take(limits::HEADER_ROWS).map_while(Result::ok)
    }

    /// The non-empty rows, with dates and numbers as written.
    pub fn rows(&self) -> impl Iterator<Item = Result<Row, Error>> {
        self.0.rows().map(|row| -> Result<Row, Error> {
            let mut row = row?;
            for text in row.cells.iter_mut().filter(|text| text.starts_with(NUMERIC)) {
                text.remove(0);
            }
            Ok(row)
        })
    }

    /// Scans the column with this index for its date order. An assumption is added to `notes`.
    ///
    /// # Errors
    /// The order is ambiguous.
    pub fn date_order(&self, column: usize, options: &Options, notes: &mut Vec<String>) -> Result<DateOrder, Error> {
        let mut evidence = Evidence::new(CellFormat::Date, &options.locale);
        for row in self.rows() {
            let row = row?;
            if let Some(text) = row.cells.get(column) {
                evidence.add(row.line, text);
            }
        }
        let dialect = Dialect::new(self.separator(), std::iter::once(&evidence), options);
        let notation = evidence.resolve(&format!("column {}", column + 1), options, &dialect, notes)?;
        Ok(match notation.or_else(|| evidence.first_possible()) {
            Some(Notation::Date(order)) => order,
            Some(Notation::Decimal(_)) | None => DateOrder::DayFirst,
        })
    }
}
