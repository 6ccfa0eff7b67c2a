//! The result of an SQL query. Columns keep their order, and values are not converted by column name.

use serde_json::Value;

use super::{Align, Output, csv, table};
use crate::text;

/// If any value is longer than this, the table is not aligned, because every row would be padded to that width.
const ALIGNED_BYTES_MAX: usize = 1_000;

/// A result as text; in JSON, one object per row.
pub fn result_set(output: Output, columns: &[String], rows: &[Vec<Value>]) -> String {
    match output {
        Output::Table => format_table(columns, rows),
        Output::Json => format_json(columns, rows),
        Output::Csv => csv::records(columns, rows.iter()),
    }
}

fn format_table(columns: &[String], rows: &[Vec<Value>]) -> String {
    let align = |column: usize| {
        let has_number = rows.iter().any(|row| row.get(column).is_some_and(Value::is_number));
        if has_number { Align::Right } else { Align::Left }
    };
    let aligns: Vec<Align> = (0..columns.len()).map(align).collect();
    let mut lines: Vec<Vec<String>> = vec![columns.iter().map(|name| text::sanitise(name).into_owned()).collect()];
    lines.extend(rows.iter().map(|row| row.iter().map(|value| table::cell("", value)).collect()));
    if lines.iter().flatten().any(|cell| cell.len() > ALIGNED_BYTES_MAX) {
        return lines.iter().map(|line| line.join("  ") + "\n").collect();
    }
    table::layout(&lines, &aligns)
}

/// Formats the rows as JSON objects. The JSON is built manually, because a `serde_json` map would sort the columns.
fn format_json(columns: &[String], rows: &[Vec<Value>]) -> String {
    let object = |row: &Vec<Value>| {
        let fields = columns.iter().zip(row).map(|(name, value)| format!("{}: {value}", Value::from(name.as_str())));
        format!("\n  {{{}}}", fields.collect::<Vec<_>>().join(", "))
    };
    let body = rows.iter().map(object).collect::<Vec<_>>().join(",");
    let end = if rows.is_empty() { "" } else { "\n" };
    text::sanitise_json(&format!("[{body}{end}]")) + "\n"
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn result_sets_keep_their_column_order_and_values() {
        let columns = ["wait_ms", "name", "a"].map(str::to_owned);
        let rows = [vec![json!(61_000), json!("=王"), Value::Null]];
        let text = |output| result_set(output, &columns, &rows);
        assert_eq!(text(Output::Table), "wait_ms  name  a\n  61000  =王   -\n");
        assert_eq!(text(Output::Csv), "wait_ms,name,a\n61000,'=王,\n");
        assert_eq!(text(Output::Json), "[\n  {\"wait_ms\": 61000, \"name\": \"=王\", \"a\": null}\n]\n");
        assert_eq!(result_set(Output::Json, &columns, &[]), "[]\n");
    }
}
