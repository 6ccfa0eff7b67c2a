//! Workforce planning: call volume forecasts, the Erlang models and shift tables.
//!
//! Nothing here reads the cluster's state, so offline commands and nodes give the same results.

pub mod asterisk;
pub mod erlang;
pub mod forecast;
pub mod limits;
pub mod local_time;
pub mod period;
pub mod series;
pub mod shifts;

use strowger_formats::table::{Error, Row, Table};

/// Rounds for output.
pub fn rounded(value: f64, decimals: i32) -> f64 {
    let scale = 10_f64.powi(decimals);
    // Adding zero turns -0.0 into 0.0.
    (value * scale).round() / scale + 0.0
}

/// Visits each row. A plan made from part of a file would mislead, so the first invalid row is an error.
fn for_each_row(table: &Table, mut visit: impl FnMut(&Row) -> Result<(), Error>) -> Result<(), Error> {
    for row in table.rows() {
        let row = row?;
        if let Some(reason) = &row.error {
            return Err(Error::new(reason, "correct or remove the line").at(row.line));
        }
        visit(&row).map_err(|error| error.at(row.line))?;
    }
    Ok(())
}

/// The headings and non-empty cells of a repeated field.
fn grid_cells<'t>(table: &'t Table, row: &'t Row, field: &'t str) -> impl Iterator<Item = (&'t str, &'t str)> {
    let cells = table.columns.iter().zip(&row.cells);
    cells
        .filter(move |(column, text)| column.field.as_deref() == Some(field) && !text.is_empty())
        .map(|(column, text)| (column.heading.as_str(), text.as_str()))
}
