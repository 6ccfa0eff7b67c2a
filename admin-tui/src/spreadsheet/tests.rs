//! Cell formatting in both formats, and memory use on large exports.

use std::io::Read;

use serde_json::json;

use super::*;

fn zone(name: &str) -> TimeZone {
    TimeZone::get(name).expect("a zone")
}

fn record() -> Value {
    json!({
        "started_at": "2026-07-01T22:30:00.900Z", "from": "=cmd|' /C calc'!A0", "to": "0301234567",
        "disposition": "answered", "wait_ms": 1_499, "talk_ms": 61_500, "queue": "main",
        "agent": "a1", "answered_at": null, "sip_status": 200, "call": "call_1",
        "outcome": "order", "client": "acme", "script": "order: new → by post",
        "direction": "out", "trunk": "telco", "answered_by": "person", "callback": null,
        "no_sound_from": ["0301234567", "1001"],
    })
}

#[test]
fn csv_escapes_formulas_and_phone_numbers() {
    for (text, expected) in [
        ("=1+1", "'=1+1"),
        ("+4930123450", "'+4930123450"),
        ("@SUM(A1)", "'@SUM(A1)"),
        ("-1", "'-1"),
        ("0301234567", "'0301234567"),
        ("13800138000", "'13800138000"),
        ("1001", "1001"),
        ("0", "0"),
        ("王伟", "王伟"),
    ] {
        assert_eq!(csv_text(Cell::Text(text.to_owned())), expected);
    }
}

#[test]
fn statement_export_keeps_exact_durations() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (path, zone) = (dir.path().join("proof.csv"), zone("Europe/Berlin"));
    let mut sheet = Sheet::with_layout(&path, None, &zone, Layout::for_statement()).expect("sheet created");
    let call = json!({"wait_ms": 20_004, "talk_ms": 60_400});
    sheet.add(&call).expect("added");
    sheet.finish().expect("written");
    let text = std::fs::read_to_string(&path).expect("readable file");
    assert!(text.contains(";20,004;60,400;"), "{text}");
}

#[test]
fn german_csv_uses_semicolons_and_local_times() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("calls.csv");
    let mut sheet = Sheet::create(&path, None, &zone("Europe/Berlin")).expect("sheet created");
    sheet.add(&record()).expect("added");
    assert!(!path.exists(), "the file is renamed only when complete");
    sheet.finish().expect("written");
    let text = std::fs::read_to_string(&path).expect("readable file");
    assert!(text.starts_with("\u{feff}Started;From;To;"), "{text}");
    let row = "\r\n2026-07-02 00:30:00;'=cmd|' /C calc'!A0;'0301234567;answered;1;61;main;a1;;";
    assert!(text.contains(row), "{text}");
    assert!(
        text.ends_with(";call_1;order;acme;order: new → by post;out;telco;person;;0301234567, 1001;\r\n"),
        "{text}"
    );
    for (name, separator) in [
        ("Europe/London", Separator::Comma),
        ("Asia/Shanghai", Separator::Comma),
        ("UTC", Separator::Comma),
        ("Europe/Vienna", Separator::Semicolon),
    ] {
        assert_eq!(Separator::default_for(&zone(name)), separator, "{name}");
    }
}

#[test]
fn workbook_stores_phone_numbers_as_text_and_local_times() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("calls.xlsx");
    let mut sheet = Sheet::create(&path, None, &zone("Europe/Berlin")).expect("sheet created");
    sheet.add(&record()).expect("added");
    sheet.finish().expect("written");
    let file = File::open(&path).expect("readable file");
    let mut book = zip::ZipArchive::new(file).expect("a workbook is a ZIP file");
    let mut cells = String::new();
    let mut first = book.by_name("xl/worksheets/sheet1.xml").expect("a sheet");
    first.read_to_string(&mut cells).expect("UTF-8");
    for cell in [
        ">Started</t>",
        // 2026-07-02 00:30 as an Excel serial date.
        "<v>46205.0208333",
        "<c r=\"B2\" t=\"inlineStr\"><is><t>=cmd|' /C calc'!A0</t></is></c>",
        "<c r=\"C2\" t=\"inlineStr\"><is><t>0301234567</t></is></c>",
        "<c r=\"F2\"><v>61</v></c>",
    ] {
        assert!(cells.contains(cell), "{cell}: {cells}");
    }
}

#[test]
fn decimals_use_the_locale_decimal_mark() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("a.csv");
    for (name, expected) in [("Europe/Berlin", "12,5"), ("Asia/Shanghai", "12.5")] {
        let column = Column { heading: "=price".to_owned(), width: 9, field: "price".to_owned(), kind: Kind::Decimal };
        let layout = Layout { name: "a".to_owned(), columns: vec![column] };
        let mut sheet = Sheet::with_layout(&path, None, &zone(name), layout).expect("sheet created");
        for price in ["12.5", "cheap"] {
            sheet.add(&json!({ "price": price })).expect("added");
        }
        sheet.finish().expect("written");
        let text = std::fs::read_to_string(&path).expect("readable file");
        assert_eq!(text, format!("\u{feff}'=price\r\n{expected}\r\ncheap\r\n"));
    }
}

#[test]
fn aborted_export_leaves_no_file() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    for name in ["calls.csv", "calls.xlsx"] {
        let path = dir.path().join(name);
        let mut sheet = Sheet::create(&path, None, &TimeZone::UTC).expect("sheet created");
        sheet.add(&record()).expect("added");
    }
    let remaining_files = std::fs::read_dir(dir.path()).expect("readable directory").count();
    assert_eq!(remaining_files, 0);
}

/// Peak resident memory of this process, in kB.
fn peak_memory_kb() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").expect("Linux");
    let line = status.lines().find(|line| line.starts_with("VmHWM:"));
    let digits: String = line.expect("a VmHWM line").chars().filter(char::is_ascii_digit).collect();
    digits.parse().expect("a number")
}

#[test]
#[ignore = "make test-long PART=crates"]
fn multi_sheet_export_uses_bounded_memory() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let before = peak_memory_kb();
    let record = record();
    for name in ["calls.csv", "calls.xlsx"] {
        let path = dir.path().join(name);
        let mut sheet = Sheet::create(&path, None, &zone("Asia/Shanghai")).expect("sheet created");
        for _ in 0..1_100_000 {
            sheet.add(&record).expect("added");
        }
        sheet.finish().expect("written");
        let bytes = std::fs::metadata(&path).expect("file metadata").len();
        println!("{name}: {bytes} bytes, {} kB of memory", peak_memory_kb());
    }
    let growth = peak_memory_kb() - before;
    assert!(growth < 50_000, "{growth} kB");
}

#[test]
fn imported_numbers_are_exported_unchanged() {
    for (text, expected) in [("-5.00", "-5.00"), ("01234", "01234"), ("2123000005", "2123000005"), ("-5+1", "'-5+1")] {
        assert_eq!(csv_text(Cell::from_value(&text.into(), Kind::Imported, &TimeZone::UTC)), expected);
    }
}
