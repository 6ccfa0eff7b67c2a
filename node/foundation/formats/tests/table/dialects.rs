//! Encodings, separators, line ends, quoting and headers.

use csv::{QuoteStyle, Terminator};
use rand::prelude::*;
use strowger_formats::table::{Options, limits};

use super::{open, options, read};

const FIELDS: [&str; 4] = ["id", "name", "date", "price"];
const PIECES: [&str; 12] = ["Müller", "王伟", ",", ";", "\t", "|", "\"", "\n", " ", "'", "\\", "007"];

fn pick<T: Copy>(rng: &mut StdRng, choices: &[T]) -> T {
    *choices.choose(rng).expect("not empty")
}

/// Returns rows as written, and their expected values. The last row disambiguates date order and decimal mark.
fn random_rows(rng: &mut StdRng) -> (Vec<[String; 4]>, Vec<[String; 4]>) {
    let format = pick(rng, &["%F", "%d.%m.%Y", "%-m/%-d/%y", "%d/%m/%Y", "%-d-%b-%Y", "%B %-d, %Y"]);
    let (group, mark) = pick(rng, &[(",", "."), (".", ","), (" ", ","), ("", "."), ("'", ".")]);
    let currency = pick(rng, &["", " €", " USD"]);
    let rows = (0..rng.random_range(1..12)).rev().map(|remaining| {
        let name: String = (0..4).map(|_| pick(rng, &PIECES)).collect();
        let (id, name) = (format!("C{remaining}"), format!("a{name}z"));
        let date = jiff::civil::date(2025, rng.random_range(1..13), if remaining == 0 { 28 } else { remaining });
        let (thousands, units) = (rng.random_range(1..999), rng.random_range(0..999));
        let cents = if remaining == 0 { ".50" } else { "" };
        let price = format!("{thousands}{group}{units:03}{}{currency}", cents.replace('.', mark));
        (
            [id.clone(), name.clone(), date.strftime(format).to_string(), price],
            [id, name, date.to_string(), format!("{thousands}{units:03}{cents}")],
        )
    });
    rows.unzip()
}

fn random_file(rng: &mut StdRng, rows: &[[String; 4]]) -> Vec<u8> {
    let mut writer = csv::WriterBuilder::new()
        .delimiter(pick(rng, b",;\t|"))
        .quote_style(pick(rng, &[QuoteStyle::Always, QuoteStyle::Necessary]))
        .terminator(pick(rng, &[Terminator::CRLF, Terminator::Any(b'\n'), Terminator::Any(b'\r')]))
        .flexible(true)
        .from_writer(Vec::new());
    let mut order = [0, 1, 2, 3];
    order.shuffle(rng);
    let header = pick(rng, &[FIELDS, ["ID", " Name ", "DATE", "Price"], ["Customer No.", "姓名", "Datum", "Preis"]]);
    let margin = vec![""; rng.random_range(0..2)];
    if rng.random() {
        writer.write_record(["Sales; exported 2025-03-04, page 1"]).expect("in-memory write");
    }
    for row in [header.map(str::to_owned)].iter().chain(rows) {
        let cells = order.map(|index| row[index].as_str());
        writer.write_record([&margin, &cells[..], &margin].concat()).expect("in-memory write");
        if rng.random_ratio(1, 5) {
            writer.write_record([""; 4]).expect("in-memory write");
        }
    }
    let text = String::from_utf8(writer.into_inner().expect("in-memory write")).expect("UTF-8");
    let text = format!("{}{text}", pick(rng, &["", "\u{feff}"]));
    match rng.random_range(0..4) {
        0 => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        1 => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        _ => text.into_bytes(),
    }
}

#[test]
fn random_csv_dialects_parse_identically() {
    for seed in 0..500 {
        let rng = &mut StdRng::seed_from_u64(seed);
        let (written, expected) = random_rows(rng);
        let table = open(random_file(rng, &written), &options(pick(rng, &["1", "44", "49"])));
        let table = table.unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        let rows = table.rows().map(|row| {
            let row = row.expect("readable");
            assert_eq!(row.error, None, "seed {seed}");
            FIELDS.map(|field| table.value(&row, field).unwrap_or_default().to_owned())
        });
        assert_eq!(rows.collect::<Vec<_>>(), expected, "seed {seed}");
    }
}

#[test]
fn row_count_matches_rows_for_arbitrary_text() {
    for seed in 0..500 {
        let rng = &mut StdRng::seed_from_u64(seed);
        let text: String = (0..60).map(|_| pick(rng, &PIECES)).collect();
        if let Ok(table) = open(format!("id,date,price\n{text}"), &options("86")) {
            assert_eq!(table.rows().flatten().count() as u64, table.row_count, "seed {seed}");
        }
    }
}

#[test]
fn legacy_encodings_are_detected() {
    for (encoding, country, name) in [
        (encoding_rs::GB18030, "86", "王伟"),
        (encoding_rs::WINDOWS_1252, "49", "Jörg Müller"),
        (encoding_rs::MACINTOSH, "49", "Jörg Müller"),
        (encoding_rs::WINDOWS_1251, "7", "Иван Петров"),
    ] {
        let table = open(encoding.encode(&format!("id;name\n1;{name}")).0, &options(country));
        assert_eq!(super::rows(&table.expect(name)), [format!("2: 1|{name}")]);
    }
}

#[test]
fn bad_row_does_not_affect_other_rows() {
    let rows = read(b"sep=,\rid,name\r1,\"open\r2,\"two\rlines\"\r3,a,b\r4,\xff\r'007,\"B\xc3\xb6b\" Smith\r=\"08\",#REF!\r--,----\rTotal,5");
    let expected = [
        "3! column 2: the quote",
        "4: 2|two\nlines",
        "6! 3 fields",
        "7! invalid characters",
        "8: 007|\"Böb\" Smith",
        "9! column \"name\"",
        "10! this looks like a separator line",
        "11! this looks like a totals row",
    ];
    assert_eq!(rows.len(), expected.len(), "{rows:?}");
    assert!(rows.iter().zip(expected).all(|(row, start)| row.starts_with(start)), "{rows:?}");
}

#[test]
fn reimported_reject_file_ignores_line_and_reason_columns() {
    let rows = read("id,name,line,reason\n1,a,7,late\n2,b\n3,Meyer,Anna,9,wide\n4,d,10,wide,\n");
    assert_eq!([&rows[0], &rows[1], &rows[3]], ["2: 1|a", "3: 2|b", "5: 4|d"]);
    assert!(rows[2].starts_with("4! 3 fields"), "an uncorrected row is rejected again");
}

#[test]
fn map_overrides_headings() {
    let mapped = |pairs: &[(&str, &str)]| {
        let map = pairs.iter().map(|(column, field)| (column.to_string(), field.to_string()));
        open("id,Ref,name,Name\n1,2,3,4\n", &Options { map: map.collect(), ..Options::default() })
    };
    assert_eq!(mapped(&[("ref", "id"), ("4", "-")]).expect("a table").ignored(), ["id", "Name"]);
    for (map, cause) in
        [(&[][..], "duplicate column"), (&[("9", "id")], "no column"), (&[("Ref", "x")], "unknown field")]
    {
        assert!(mapped(map).expect_err(cause).what.contains(cause));
    }
}

#[test]
fn oversized_rows_are_refused_with_their_line() {
    for cell in ["x".repeat(2 * limits::ROW_BYTES), format!("\"{}", "some text\n".repeat(110_000)), "x,".repeat(2_000)]
    {
        let error = open(format!("id,name\n1,a\n2,{cell}"), &options("49")).expect_err("too large");
        assert_eq!(error.line, Some(3), "{error}");
    }
}

#[test]
fn surplus_cells_never_shift_a_row() {
    let rows = read("id,name,price,date\n1,Meyer, Anna,5,\n2,Roth,12,50,\n3, Lee, Amy, 7,\n4, Bo, 8,");
    assert_eq!([&rows[0], &rows[3]], ["2: 1|Meyer, Anna|5|", "5: 4|Bo|8|"]);
    assert!(rows[1].starts_with("3! 5 fields") && rows[2].starts_with("4! 5 fields"), "{rows:?}");
    assert_eq!(read("030 5550100\nid,name\n1,a,\n2,b,"), ["3: 1|a", "4: 2|b"]);
}
