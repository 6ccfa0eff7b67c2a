//! Tests of Excel workbooks.

use std::io::{Cursor, Write};

use rust_xlsxwriter::{Format, Workbook, XlsxError};
use strowger_formats::table::{Options, Table, limits};

use super::{open, options, read, rows, schema};

#[test]
fn cells_are_read_as_displayed() -> Result<(), XlsxError> {
    let mut book = Workbook::new();
    book.add_worksheet().set_hidden(true).write_row_matrix(0, 0, [["id", "name"], ["9", "stale"]])?;
    let sheet = book.add_worksheet().set_active(true);
    sheet.write(0, 0, "Sales")?.write_row(2, 1, ["name", "id", "date", "price", "time", "phone"])?;
    sheet.merge_range(3, 1, 4, 1, "Anna", &Format::new())?.write(4, 2, 43)?;
    let cells =
        [(42.0, "00000"), (46_348.0, "m/d/yy"), (1.299, "0.00"), (0.395_833_333, "h:mm"), (49_305_550_101.0, "\\+0")];
    for (column, (value, format)) in (2..).zip(cells) {
        sheet.write_with_format(3, column, value, &Format::new().set_num_format(format))?;
    }
    sheet.write_blank(3, 16_383, &Format::new().set_background_color("#ff0000"))?;
    assert_eq!(
        read(book.save_to_buffer()?),
        ["4: |Anna|00042|2026-11-22|1.2990|09:30|+49305550101", "5: |Anna|43||||"]
    );
    Ok(())
}

#[test]
fn several_matching_sheets_require_sheet_option() -> Result<(), XlsxError> {
    let mut book = Workbook::new();
    for name in ["North", "South"] {
        book.add_worksheet().set_name(name)?.write_row_matrix(0, 0, [["id", "name"], ["1", name]])?;
    }
    let (bytes, options) = (book.save_to_buffer()?, options("49"));
    assert!(open(&bytes, &options).expect_err("two sheets").next.contains("--sheet"));
    assert_eq!(Table::open_all(&bytes[..].into(), &schema(), &options).expect("tables").len(), 2);
    let south = Options { sheet: Some("south".to_owned()), ..options };
    assert_eq!(rows(&open(&bytes, &south).expect("a table")), ["2: 1|South"]);
    Ok(())
}

#[test]
fn corrupt_workbooks_and_zip_bombs_are_refused() -> zip::result::ZipResult<()> {
    let mut bomb = zip::ZipWriter::new(Cursor::new(Vec::new()));
    bomb.start_file("xl/sharedStrings.xml", zip::write::SimpleFileOptions::default())?;
    bomb.write_all(&vec![b'x'; 2 * limits::ROW_BYTES])?;
    let bomb = bomb.finish()?.into_inner();
    for (bytes, cause) in
        [(&bomb[..], "too long"), (&bomb[..40], "invalid workbook"), (b"\xd0\xcf\x11\xe0", ".xls"), (b"", "empty")]
    {
        assert!(open(bytes, &options("49")).expect_err(cause).what.contains(cause), "{cause}");
    }
    Ok(())
}
