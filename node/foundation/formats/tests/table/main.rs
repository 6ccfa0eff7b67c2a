//! Tests of table import with real-world file layouts.

mod contacts;
mod dialects;
mod values;
mod workbooks;

use strowger_formats::table::{CellFormat, Error, Field, Locale, Options, Schema, Table};

fn schema() -> Schema {
    Schema::new([
        Field::new("id", "customerno"),
        Field::new("name", "姓名"),
        Field::new("date", "datum").with_format(CellFormat::Date),
        Field::new("due", "").with_format(CellFormat::Date),
        Field::new("price", "preis").with_format(CellFormat::Money),
    ])
}

fn options(country: &str) -> Options {
    let timezone = if country == "49" { "Europe/Berlin" } else { "UTC" };
    Options { locale: Locale { country: country.to_owned(), timezone: timezone.to_owned() }, ..Options::default() }
}

fn open(bytes: impl AsRef<[u8]>, options: &Options) -> Result<Table, Error> {
    Table::open(&bytes.as_ref().into(), &schema(), options)
}

/// Each row as `line: cell|cell`, or `line! error`.
fn rows(table: &Table) -> Vec<String> {
    let rows = table.rows().map(|row| row.expect("readable"));
    rows.map(|row| match &row.error {
        Some(error) => format!("{}! {error}", row.line),
        None => format!("{}: {}", row.line, row.cells.join("|")),
    })
    .collect()
}

fn read(bytes: impl AsRef<[u8]>) -> Vec<String> {
    rows(&open(bytes, &options("49")).expect("a table"))
}
