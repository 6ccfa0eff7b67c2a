//! Dates, amounts, phone lists and formulas.

use strowger_formats::table::date::DateOrder;
use strowger_formats::table::{CellFormat, Options, cell};

use super::{open, options, read, rows};

#[test]
fn one_unambiguous_cell_determines_column_notation() {
    assert_eq!(read("date;price\n03/04/2025;1,299\n03/22/2025;12.50"), ["2: 2025-03-04|1299", "3: 2025-03-22|12.50"]);
}

#[test]
fn ambiguous_column_error_reports_line_and_flag() {
    for (text, flag) in [
        ("id,date\n1,03/04/2025", "--date-order"),
        ("id,date\n1,03.04.2025\n2,22.03.2025\n3,03/22/2025", "--date-order"),
        ("id,price\n1,1.299", "--decimal"),
    ] {
        let error = open(text, &options("49")).expect_err(text);
        assert!(error.line == Some(2) && error.next.contains(flag), "{error}");
    }
    let chosen = Options { date_order: Some(DateOrder::DayFirst), ..options("49") };
    let found = rows(&open("date\n03/04/2025\n03/22/2025", &chosen).expect("unambiguous"));
    assert_eq!(found[0], "2: 2025-04-03");
    assert!(found[1].ends_with("does not match --date-order dmy"));
}

#[test]
fn local_notation_is_assumed_and_reported() {
    for (country, expected) in [("1", "2: 2025-03-04"), ("44", "2: 2025-04-03"), ("86", "2: 2003-04-25")] {
        let table = open("date\n03/04/25", &options(country)).expect(country);
        assert_eq!(rows(&table), [expected]);
        assert!(table.notes[0].contains("assuming --date-order"));
    }
}

#[test]
fn file_in_local_format_uses_country_date_order() {
    for country in "7 33 40 41 43 46 47 48 49 90 358 359 380 420 421".split(' ') {
        for text in [
            "date;price\n3/4/2025;12,50",
            "date;price\n3/4/2025;12",
            "date;name\n03-04-2025;Anna",
            "date\tprice\n3/4/2025\t1.299,00 €",
        ] {
            let table = open(text, &options(country)).expect(text);
            assert!(rows(&table)[0].starts_with("2: 2025-04-03|"), "{country}: {text}");
            assert!(table.notes[0].ends_with("--date-order dmy from the site's country"));
        }
    }
    let swiss = open("date;price\n3/4/2025;1'299.50", &options("41")).expect("local");
    assert_eq!(rows(&swiss), ["2: 2025-04-03|1299.50"]);
}

#[test]
fn foreign_or_unknown_file_requires_date_order() {
    for (country, text) in [
        ("49", "date;price\n3/4/2025;12.50"),
        ("49", "date;price\n3/4/2025;12,50\n3/4/2025;12.50"),
        ("49", "date,price\n3/4/2025,\"12,50\""),
        ("49", "date\tprice\n3/4/2025\t12"),
        ("49", "date;id\n3/4/2025;1\n22/3/2025;2\n3/22/2025;3"),
        ("49", "date;due\n3/4/2025;22/3/2025\n3/4/2025;3/22/2025"),
        ("36", "date;price\n3/4/2025;12,50"),
        ("86", "date,price\n3/4/2025,12.50"),
        ("", "date;price\n3/4/2025;12,50"),
    ] {
        let error = open(text, &options(country)).expect_err(text);
        assert!(error.line == Some(2) && error.next.contains("--date-order"), "{error}");
    }
}

#[test]
fn an_option_or_unambiguous_date_overrides_the_country() {
    for (text, expected) in [
        ("date;id\n3/4/2025;1\n3/22/2025;2", "2: 2025-03-04|1"),
        ("date;due\n3/4/2025;3/22/2025", "2: 2025-03-04|2025-03-22"),
        ("date;due\n3.4.2025;3/22/2025", "2: 2025-04-03|2025-03-22"),
    ] {
        assert_eq!(read(text)[0], expected, "{text}");
    }
    let chosen = Options { date_order: Some(DateOrder::MonthFirst), ..options("49") };
    let table = open("date;price\n3/4/2025;12,50", &chosen).expect("unambiguous");
    assert_eq!(rows(&table), ["2: 2025-03-04|12.50"]);
    assert!(table.notes.is_empty());
}

#[test]
fn values_are_normalised_or_refused() {
    let locale = options("49").locale;
    for (format, text, expected) in [
        (CellFormat::Money, "–49,90", "-49.90"),
        (CellFormat::Money, "₹1,00,000.50", "100000.50"),
        (CellFormat::Money, "1.29990E+03", "1299.90"),
        (CellFormat::Money, "１２．５０元", "12.50"),
        (CellFormat::Money, "R$ 1.299", "1299"),
        (CellFormat::Money, "($12.50)", "-12.50"),
        (CellFormat::Date, "22.11.25", "2025-11-22"),
        (CellFormat::Date, "Tuesday, March 4th, 2025 1:05 PM", "2025-03-04 13:05:00"),
        (CellFormat::Date, "2025-03-04T10:00:00+02:00", "2025-03-04 10:00:00+02:00"),
    ] {
        assert_eq!(locale.normalize(format, text).as_deref(), Some(expected), "{text}");
    }
    for text in ["#DIV/0!", "1.2万", "5k", "$5M", "2 Mio", "12 ct", "10%", "<5", "10-20", "1 2", "1E+05"] {
        assert_eq!(locale.normalize(CellFormat::Money, text), None, "{text}");
    }
    for text in ["Mar-25", "45000", "2025-13-01", "before 4.3.2025"] {
        assert_eq!(locale.normalize(CellFormat::Date, text), None, "{text}");
    }
}

#[test]
fn phone_lists_split_only_between_numbers() {
    for separator in ["; ", ", ", " / ", "\n", "、", " ::: ", " "] {
        assert_eq!(
            cell::split_phones(&format!("030 / 5550101{separator}+49 40 5550102")),
            ["030 / 5550101", "+49 40 5550102"]
        );
    }
    assert_eq!(cell::split_phones("030 5550101, ext. 12"), ["030 5550101, ext. 12"]);
    assert!(cell::split_phones("n/a").is_empty());
}

#[test]
fn numbers_and_amounts_are_not_formulas() {
    assert!(["=1+1", "@SUM(A1)", "+cmd|x", "-2+3", " =A1"].into_iter().all(cell::is_formula));
    assert!(!["+49305550101", "+49305550101 +49405550102", "-49.90", "-", "Anna"].into_iter().any(cell::is_formula));
}
