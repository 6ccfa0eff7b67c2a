//! Tables on a terminal: fitted to its width, with labels for field names. Piped output is unaffected, since scripts
//! parse it. Values are wrapped or hidden, never truncated, so that IDs and links can be copied.

use std::io::{self, IsTerminal};

use super::table::{Align, layout};
use crate::text;

/// The narrowest wrapped column; a timestamp fits.
const WRAP_MIN: usize = 25;

/// Fields that are never hidden: they identify the row, or are shown only once.
const ESSENTIAL: [&str; 6] = ["id", "password", "secret", "pin", "link", "url"];
/// Fields that are hidden last.
const MAJOR: [&str; 6] = ["sl_permille", "state", "disposition", "what", "from", "to"];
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

/// The width of stdout, if it is a terminal.
pub fn width() -> Option<usize> {
    if cfg!(test) || !io::stdout().is_terminal() {
        return None;
    }
    let (columns, _) = crossterm::terminal::size().ok()?;
    (columns > 0).then_some(columns.into())
}

/// Fits a table whose first row holds the headings, and names the columns that it hides.
pub fn list(fields: &[&str], rows: &[Vec<String>], aligns: &[Align], space: usize) -> String {
    let cells = |column: usize| rows.iter().map(move |row| row[column].as_str());
    let needs: Vec<usize> = (0..fields.len())
        .map(|column| cells(column).map(text::width).max().unwrap_or(0))
        .collect();
    let mut order: Vec<(u8, usize)> = fields
        .iter()
        .enumerate()
        .map(|(column, field)| {
            let rank = match *field {
                // A period that all rows share.
                "from_at" if cells(column).skip(2).all(|cell| cell == rows[1][column]) => 3,
                _ if column == 0 || ESSENTIAL.contains(field) => 0,
                _ if cells(column).skip(1).all(|cell| cell == "-") => 4,
                "call" if !fields.contains(&"id") => 0,
                _ if MAJOR.contains(field) => 1,
                _ if MINOR.contains(field) => 3,
                _ => 2,
            };
            (rank, column)
        })
        .collect();
    order.sort_unstable();
    let (mut shown, mut hidden, mut free) = (Vec::new(), Vec::new(), space + 2);
    for (rank, column) in order {
        let word = cells(column)
            .flat_map(|cell| cell.split(' '))
            .filter(|word| word.is_ascii())
            .map(str::len)
            .max();
        let least = needs[column].min(word.unwrap_or(0).max(WRAP_MIN));
        let is_wrapped = || {
            shown
                .iter()
                .any(|&(column, width): &(usize, usize)| width < needs[column])
        };
        let is_crowded = rank == 4
            && is_wrapped()
            && needs.iter().map(|need| need + 2).sum::<usize>() > space + 2;
        if rank == 0 || least + 2 <= free && !is_crowded {
            free = free.saturating_sub(least + 2);
            shown.push((column, least));
        } else if rank < 4 {
            hidden.extend(cells(column).next());
        }
    }
    for _ in 0..free {
        let wrapped = shown
            .iter_mut()
            .filter(|(column, width)| *width < needs[*column]);
        if let Some((_, width)) = wrapped.min_by_key(|(_, width)| *width) {
            *width += 1;
        }
    }
    shown.sort_unstable();
    let aligns: Vec<Align> = shown.iter().map(|(column, _)| aligns[*column]).collect();
    let mut table = layout(&wrap(rows, &shown), &aligns);
    if !hidden.is_empty() {
        let note = format!(
            "hidden: {}; pipe to `less -S` for all columns",
            hidden.join(", ")
        );
        table.push_str(&text::wrap(&note, space).join("\n"));
        table.push('\n');
    }
    table
}

/// Wraps the values of label and value pairs.
pub fn pairs(rows: &[Vec<String>], space: usize) -> Vec<Vec<String>> {
    let labels = rows
        .iter()
        .map(|row| text::width(&row[0]))
        .max()
        .unwrap_or(0);
    wrap(
        rows,
        &[
            (0, labels),
            (1, space.saturating_sub(labels + 2).max(WRAP_MIN)),
        ],
    )
}

/// Selects columns by index and width, and continues long cells on further lines.
fn wrap(rows: &[Vec<String>], columns: &[(usize, usize)]) -> Vec<Vec<String>> {
    let mut lines = Vec::new();
    for row in rows {
        let cells = columns.iter().map(|&(column, width)| {
            let cell = &row[column];
            let has_long_token = cell
                .split(' ')
                .any(|word| word.is_ascii() && word.len() > width);
            if text::width(cell) <= width || has_long_token {
                vec![cell.clone()]
            } else {
                text::wrap(cell, width)
            }
        });
        let cells: Vec<Vec<String>> = cells.collect();
        for line in 0..cells.iter().map(Vec::len).max().unwrap_or(0) {
            lines.push(
                cells
                    .iter()
                    .map(|cell| cell.get(line).cloned().unwrap_or_default())
                    .collect(),
            );
        }
    }
    lines
}

/// The label of a field whose API name is not the usual term.
pub fn label(field: &str) -> Option<&'static str> {
    Some(match field {
        "again" => "awaiting retry",
        "again_at" => "follow-up at",
        "aged" => "aged to the front",
        "aht_ms" => "AHT",
        "anybody" => "any agent",
        "asa_ms" => "ASA",
        "at_work_ms" => "signed-in time",
        "begun_at" => "started at",
        "candidates_in_all" => "eligible agents",
        "foretold" => "wait estimates",
        "foretold_off_ms" => "wait estimate error",
        "foretold_wait_ms" => "wait after estimate",
        "gave_up" => "abandoned",
        "hears" => "prompts",
        "held_up" => "stalled by",
        "joined" => "continued as",
        "left" => "remaining",
        "looked" => "evaluated",
        "meant" => "preferred agent",
        "mos" => "MOS",
        "mos_worst" => "worst MOS",
        "never" => "do not call",
        "now_from" => "current caller",
        "now_to" => "current callee",
        "q850" => "Q.850 cause",
        "score_milli" => "priority score (1/1000)",
        "sip_status" => "SIP status",
        "sl_words" => "service level formula",
        "standing" => "computed profile",
        "waits_for" => "wait reason",
        "what" => "description",
        "why" => "reason",
        "with" => "other party",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_fit_without_truncating() {
        let fields = ["code", "node", "what", "agent", "call"];
        let rows = [
            ["CODE", "NODE", "DESCRIPTION", "AGENT", "CALL"],
            [
                "SW0619",
                "node_1",
                "queue 客户服务 has 18 callers and no ready agent",
                "-",
                "call_0000000001A2B",
            ],
        ];
        let rows = rows.map(|row| row.map(str::to_owned).to_vec());
        let aligns = [Align::Left; 5];
        assert_eq!(list(&fields, &rows, &aligns, 200), layout(&rows, &aligns));
        for space in 30..100 {
            let table = list(&fields, &rows, &aligns, space);
            assert!(
                table.lines().all(|line| text::width(line) <= space),
                "{table}"
            );
            assert!(table.contains("call_0000000001A2B"), "{table}");
        }
        let table = list(&fields, &rows, &aligns, 56);
        assert!(
            table.contains("ready agent") && table.contains("hidden: NODE;"),
            "{table}"
        );
    }
}
