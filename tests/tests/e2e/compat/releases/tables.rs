//! Checks that a fixture has rows in every table.

use std::collections::BTreeMap;

use strowger_tests::binaries;

use super::fixture::Fixture;

/// The tables that are empty on an idle node, with the reason.
const EMPTY: [(&str, &str); 5] = [
    ("queue", "unused: queues are derived from the site and the calls"),
    ("blob", "unused: blobs are files"),
    ("call", "live calls, which only `busy-backup` has"),
    ("bill", "the charges of live trunk legs, which only `busy-backup` has"),
    ("leftover", "a failed node's legs, until their BYE is answered"),
];

/// Additional tables that are empty from level 3 on.
pub const EMPTY_FROM_LEVEL_3: [(&str, &str); 3] = [
    ("attachment_chunk", "only level 2 stores content in rows"),
    ("dead_letter", "only level 2 stores dead letters apart from jobs"),
    ("quarantine", "needs a panic, which only a debug build can inject"),
];

/// Additional tables that a restore empties.
pub const NOT_RESTORED: [(&str, &str); 2] = [
    ("reply", "deduplicates the retries of the old cluster's nodes"),
    ("subscription", "phones subscribe again at the new cluster"),
];

/// Rows by table name.
pub type Counts<'a> = BTreeMap<&'a str, u64>;

/// The names of `Table::ALL`, from the sources.
pub fn declared() -> Vec<String> {
    let file = binaries::repository().join("cluster/port/src/lib.rs");
    let text = std::fs::read_to_string(file).expect("readable source file");
    let (_, tables) = text.split_once("\ntables! {").expect("the declaration");
    let lines = tables.lines().take_while(|line| *line != "}");
    lines
        .filter(|line| !line.trim_start().starts_with("//"))
        .filter_map(|line| line.split('"').nth(1).map(str::to_owned))
        .collect()
}

/// Opens a stopped node's RocksDB with `strowgerd doctor`, which also decodes every row.
pub fn count_rows<'a>(fixture: &Fixture, home: &str, tables: impl Iterator<Item = &'a str>) -> Counts<'a> {
    let report = fixture.run("strowgerd", &format!("doctor --data {home}/data"));
    let rows = |table: &str| {
        let (_, rest) = report.split_once(&format!("table {table} rows "))?;
        rest.split(' ').next()?.parse().ok()
    };
    tables.map(|table| (table, rows(table).unwrap_or(0))).collect()
}

pub fn to_text(counts: &Counts<'_>) -> String {
    let lines: Vec<String> = counts.iter().map(|(table, rows)| format!("{table} {rows}\n")).collect();
    lines.concat()
}

pub fn assert_populated(counts: &Counts<'_>, exempt: &[(&str, &str)]) {
    let mut empty = counts.clone();
    for (table, reason) in EMPTY.iter().chain(exempt) {
        assert!(empty.remove(*table).is_some(), "no table {table} ({reason})");
    }
    empty.retain(|_, rows| *rows == 0);
    assert!(empty.is_empty(), "tables without rows: {:?}", empty.keys());
}
