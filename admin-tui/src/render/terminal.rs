//! Fits tables to the terminal's width, and replaces API field names with readable labels. Piped output is unaffected,
//! since scripts parse it. Values are wrapped or hidden, never truncated, so that IDs and links can be copied.

use std::io::{self, IsTerminal};

use super::table::{Align, layout};
use crate::text;

/// Minimum width of a wrapped column, enough for a timestamp.
const WRAP_MIN: usize = 25;

/// Fields that are never hidden: they identify the row, or are shown only once.
const ESSENTIAL: [&str; 6] = ["id", "password", "secret", "pin", "link", "url"];
/// Fields that are hidden last.
const MAJOR: [&str; 7] = ["sl_permille", "outcome", "state", "disposition", "what", "from", "to"];
/// Fields that are hidden first.
const MINOR: [&str; 12] = [
    "to_at",
    "sl_formula",
    "node_lost",
    "tenant",
    "cursor",
    "node",
    "direction",
    "sip_status",
    "epoch",
    "term",
    "applied",
    "hash",
];

/// A compact layout for narrow terminals.
struct Compact {
    /// The columns, most important first.
    columns: &'static [&'static str],
    /// Additional fields to keep. If one of these or of `columns` does not fit, it moves to a line below its row
    /// instead of being hidden.
    details: &'static [&'static str],
}

/// The compact layouts for live calls, CDRs and the audit log.
const COMPACT: [Compact; 3] = [
    Compact { columns: &["id", "state", "from", "to", "node", "queue", "agent", "wait_ms"], details: &[] },
    Compact {
        columns: &["started_at", "from", "disposition", "wait_ms", "talk_ms", "queue", "agent", "to"],
        details: &["call"],
    },
    Compact { columns: &["at", "outcome", "by", "what", "on"], details: &["reason", "error"] },
];

/// The width of stdout, if it is a terminal.
pub fn width() -> Option<usize> {
    if cfg!(test) || !io::stdout().is_terminal() {
        return None;
    }
    let (columns, _) = crossterm::terminal::size().ok()?;
    (columns > 0).then_some(columns.into())
}

/// Fits a table into `space` terminal columns, and appends a note that lists any hidden columns. The first row holds
/// the headings.
pub fn list(fields: &[&str], rows: &[Vec<String>], aligns: &[Align], space: usize) -> String {
    let compact = COMPACT.iter().find(|compact| {
        compact.columns.first() == fields.first() && compact.columns.iter().all(|field| fields.contains(field))
    });
    let is_detail = |column: &usize| {
        compact.is_some_and(|compact| {
            compact.details.contains(&fields[*column]) || compact.columns.contains(&fields[*column])
        })
    };
    let (mut rows, mut notes) = (rows.to_vec(), Vec::new());
    let (mut shown, mut hidden) = select_columns(fields, &rows, compact, space);
    if hidden.iter().any(is_detail) {
        notes.extend(shorten_times(&mut rows));
        (shown, hidden) = select_columns(fields, &rows, compact, space);
    }
    let (details, hidden): (Vec<usize>, Vec<usize>) = hidden.into_iter().partition(is_detail);
    let aligns: Vec<Align> = shown.iter().map(|(column, _)| aligns[*column]).collect();
    let grid = layout(&wrap(&rows, &shown), &aligns);
    let (mut grid, mut lines) = (grid.lines().map(str::to_owned), Vec::new());
    for (index, row) in rows.iter().enumerate() {
        lines.extend(grid.by_ref().take(wrap(std::slice::from_ref(row), &shown).len()));
        let values: Vec<String> = details
            .iter()
            .filter(|column| index > 0 && row[**column] != "-")
            .map(|column| format!("{}: {}", rows[0][*column].to_lowercase(), row[*column]))
            .collect();
        if !values.is_empty() {
            let wrapped = text::wrap(&values.join(", "), space.max(WRAP_MIN) - 2);
            lines.extend(wrapped.iter().map(|line| format!("  {line}")));
        }
    }
    if !hidden.is_empty() {
        let headings: Vec<&str> = hidden.iter().map(|column| rows[0][*column].as_str()).collect();
        notes.push(format!("hidden: {}; pipe to `less -S` for all columns", headings.join(", ")));
    }
    lines.extend(notes.iter().flat_map(|note| text::wrap(note, space)));
    lines.join("\n") + "\n"
}

/// Shortens the timestamps in the first column by removing the date (or only the year) and UTC offset that they all
/// share. Returns a note that states the removed parts.
fn shorten_times(rows: &mut [Vec<String>]) -> Option<String> {
    const OFFSET: usize = "2026-11-22 09:00:00".len();
    let rows = rows.get_mut(1..)?;
    let first = rows.first()?[0].clone();
    let offset = first.get(OFFSET..)?;
    let start = ["2026-11-22 ".len(), "2026-".len()].into_iter().find(|start| {
        rows.iter().all(|row| row[0].get(..*start) == first.get(..*start) && row[0].get(OFFSET..) == Some(offset))
    })?;
    for row in rows {
        row[0] = row[0].get(start..OFFSET)?.to_owned();
    }
    Some(format!("times: {}, UTC{}", first.get(..start - 1)?, offset.trim_start_matches('Z')))
}

/// Chooses the columns that fit. Returns the visible columns with their widths, and the hidden columns that contain
/// data.
fn select_columns(
    fields: &[&str],
    rows: &[Vec<String>],
    compact: Option<&Compact>,
    space: usize,
) -> (Vec<(usize, usize)>, Vec<usize>) {
    let priority = |field: &str| {
        compact.and_then(|compact| compact.columns.iter().chain(compact.details).position(|name| *name == field))
    };
    let cells = |column: usize| rows.iter().map(move |row| row[column].as_str());
    let content_widths: Vec<usize> =
        (0..fields.len()).map(|column| cells(column).map(text::width).max().unwrap_or(0)).collect();
    let mut order: Vec<(u8, usize, usize)> = fields
        .iter()
        .enumerate()
        .map(|(column, field)| {
            let rank = match *field {
                // A start time that is the same in every row is among the first to be hidden.
                "from_at" if cells(column).skip(2).all(|cell| cell == rows[1][column]) => 3,
                _ if column == 0 || ESSENTIAL.contains(field) => 0,
                _ if cells(column).skip(1).all(|cell| cell == "-") => 4,
                _ if priority(field).is_some() => 1,
                "call" if !fields.contains(&"id") => 0,
                _ if MAJOR.contains(field) => 1,
                _ if MINOR.contains(field) => 3,
                _ => 2,
            };
            (rank, priority(field).unwrap_or(usize::MAX), column)
        })
        .collect();
    order.sort_unstable();
    let (mut shown, mut hidden, mut remaining) = (Vec::new(), Vec::new(), space + 2);
    for (rank, _, column) in order {
        let longest_token = cells(column)
            .flat_map(|cell| cell.split(' '))
            .filter(|longest_token| longest_token.is_ascii())
            .map(str::len)
            .max();
        let min = content_widths[column].min(longest_token.unwrap_or(0).max(WRAP_MIN));
        let is_wrapped = || shown.iter().any(|&(column, width): &(usize, usize)| width < content_widths[column]);
        let is_crowded = rank == 4
            && is_wrapped()
            && content_widths.iter().map(|content_width| content_width + 2).sum::<usize>() > space + 2;
        if rank == 0 || min + 2 <= remaining && !is_crowded {
            remaining = remaining.saturating_sub(min + 2);
            shown.push((column, min));
        } else if rank < 4 {
            hidden.push(column);
        }
    }
    for _ in 0..remaining {
        let wrapped = shown.iter_mut().filter(|(column, width)| *width < content_widths[*column]);
        if let Some((_, width)) = wrapped.min_by_key(|(_, width)| *width) {
            *width += 1;
        }
    }
    shown.sort_unstable();
    (shown, hidden)
}

/// Wraps the values of label and value pairs.
pub fn wrap_pairs(rows: &[Vec<String>], space: usize) -> Vec<Vec<String>> {
    let label_width = rows.iter().map(|row| text::width(&row[0])).max().unwrap_or(0);
    wrap(rows, &[(0, label_width), (1, space.saturating_sub(label_width + 2).max(WRAP_MIN))])
}

/// Selects columns by index and width, and continues long cells on further lines.
fn wrap(rows: &[Vec<String>], columns: &[(usize, usize)]) -> Vec<Vec<String>> {
    let mut lines = Vec::new();
    for row in rows {
        let cells = columns.iter().map(|&(column, width)| {
            let cell = &row[column];
            let has_long_token = cell.split(' ').any(|word| word.is_ascii() && word.len() > width);
            if text::width(cell) <= width || has_long_token { vec![cell.clone()] } else { text::wrap(cell, width) }
        });
        let cells: Vec<Vec<String>> = cells.collect();
        for line in 0..cells.iter().map(Vec::len).max().unwrap_or(0) {
            lines.push(cells.iter().map(|cell| cell.get(line).cloned().unwrap_or_default()).collect());
        }
    }
    lines
}

/// The display label of a field whose API name is not the standard term.
pub fn label(field: &str) -> Option<&'static str> {
    include_str!("labels.txt").lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(' '))
}

/// The standard term for an API value, on a terminal.
pub fn value<'v>(field: &str, value: &'v str) -> &'v str {
    let standard = match (field, value) {
        ("state", "again") => "retry",
        ("state", "never") => "dnc",
        ("state", "waits") => "pending",
        ("state", "goes_on") => "in progress",
        ("state", "gone") => "erased",
        ("status", "set_aside") => "quarantined",
        ("by" | "ended_by" | "answered_by", "exchange") => "system",
        (_, "the exchange") => "cluster",
        _ => return value,
    };
    if width().is_some() { standard } else { value }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn narrow_logs_keep_their_main_fields() {
        for (fields, row) in [
            (
                "started_at from to disposition wait_ms talk_ms queue agent call",
                "+493023125771|4008|answered|0:05|2:10|support|s017|call_0000000001A2B",
            ),
            (
                "at by what on outcome reason",
                "administrator|campaign pause|warranty-offer-spring|refused|carrier maintenance",
            ),
        ] {
            let fields: Vec<&str> = fields.split(' ').collect();
            let cells = ["2026-11-22 09:00:00+01"].into_iter().chain(row.split('|'));
            let rows: [Vec<String>; 2] =
                [fields.iter().map(|field| field.to_uppercase()).collect(), cells.map(str::to_owned).collect()];
            let table = list(&fields, &rows, &[Align::Left; 9], 80);
            assert!(table.lines().all(|line| line.len() <= 80), "{table}");
            assert!(row.split('|').all(|cell| table.contains(cell)), "{table}");
            assert!(table.ends_with("times: 2026-11-22, UTC+01\n"), "{table}");
        }
    }

    #[test]
    fn live_calls_show_their_node_at_80_columns() {
        let fields = ["id", "state", "from", "from_name", "to", "started_at", "queue", "agent", "wait_ms", "node"];
        let row = "call_0000000001A2B|bridged|+493023125771|Anna Meyer|4008|2026-11-22 09:00:00|main|s017|0:05|node_2";
        let rows = [fields.map(str::to_uppercase).to_vec(), row.split('|').map(str::to_owned).collect()];
        let table = list(&fields, &rows, &[Align::Left; 10], 80);
        assert!(table.lines().nth(1).is_some_and(|line| line.ends_with("node_2") && line.contains("s017")), "{table}");
    }

    #[test]
    fn tables_fit_without_truncating() {
        let fields = ["code", "node", "what", "agent", "call"];
        let rows = [
            ["CODE", "NODE", "DESCRIPTION", "AGENT", "CALL"],
            ["SW0619", "node_1", "queue 客户服务 has 18 callers and no ready agent", "-", "call_0000000001A2B"],
        ];
        let rows = rows.map(|row| row.map(str::to_owned).to_vec());
        let aligns = [Align::Left; 5];
        assert_eq!(list(&fields, &rows, &aligns, 200), layout(&rows, &aligns));
        for space in 30..100 {
            let table = list(&fields, &rows, &aligns, space);
            assert!(table.lines().all(|line| text::width(line) <= space), "{table}");
            assert!(table.contains("call_0000000001A2B"), "{table}");
        }
        let table = list(&fields, &rows, &aligns, 56);
        assert!(table.contains("ready agent") && table.contains("hidden: NODE;"), "{table}");
    }
}
