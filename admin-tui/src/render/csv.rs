//! CSV (RFC 4180) with the API's field names as the header.
//!
//! A missing value is empty, string lists are space-separated, and an object's fields are `name=value`. A list of
//! objects, such as a call's legs, is reduced to its length; JSON has the full data. Times and durations are not
//! formatted, so that a spreadsheet can compute with them. Formulas are escaped with an apostrophe.

use serde_json::Value;
use strowger_formats::table::cell::is_formula;

use super::shapes::Shape;
use crate::text;

/// A header line, then one line for each item.
pub fn list(shape: &Shape, items: &[Value]) -> String {
    let rows = items.iter().map(|item| shape.csv.iter().map(move |field| &item[*field]));
    records(shape.csv, rows)
}

/// A header line, then one line for each row.
pub fn records<'v>(
    header: &[impl AsRef<str>],
    rows: impl Iterator<Item = impl IntoIterator<Item = &'v Value>>,
) -> String {
    let escape = |value: &Value| {
        let text = cell(value);
        if !value.is_number() && is_formula(&text) { format!("'{text}") } else { text }
    };
    let mut writer = csv::WriterBuilder::new().flexible(true).from_writer(Vec::new());
    let header = header.iter().map(|name| escape(&name.as_ref().into()));
    writer.write_record(header).expect("writing to a Vec cannot fail");
    for row in rows {
        writer.write_record(row.into_iter().map(escape)).expect("writing to a Vec cannot fail");
    }
    let bytes = writer.into_inner().expect("flushing to a Vec cannot fail");
    String::from_utf8(bytes).expect("CSV output is valid UTF-8")
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::String(string) => text::sanitise(string).into_owned(),
        Value::Array(items) if items.iter().all(Value::is_string) => {
            items.iter().map(cell).collect::<Vec<_>>().join(" ")
        }
        Value::Array(items) => items.len().to_string(),
        Value::Object(fields) => {
            let fields = fields.iter();
            let fields = fields.map(|(name, value)| format!("{}={}", text::sanitise(name), cell(value)));
            fields.collect::<Vec<_>>().join("; ")
        }
    }
}
