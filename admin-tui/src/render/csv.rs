//! CSV (RFC 4180) with the field names of the interface as header.
//!
//! A missing value is empty, lists of words are joined by blanks, and fields of an object are `name=value`. Of a
//! list of objects, such as the legs of a call, there is only the number: JSON has all of it.
//! Times and durations are not converted, so that a spreadsheet can compute with them. Formulas get an apostrophe.

use serde_json::Value;
use strowger_table::cell::is_formula;

use super::shapes::Shape;
use crate::text;

/// A header line, then one line for each item.
pub fn list(shape: &Shape, items: &[Value]) -> String {
    let mut writer = csv::Writer::from_writer(Vec::new());
    let header = writer.write_record(shape.csv);
    let rows = items.iter().try_for_each(|item| {
        let cells = shape
            .csv
            .iter()
            .map(|field| cell(item.get(field).unwrap_or(&Value::Null)))
            .map(|text| {
                if is_formula(&text) {
                    format!("'{text}")
                } else {
                    text
                }
            });
        writer.write_record(cells)
    });
    header
        .and(rows)
        .expect("records of equal length into memory");
    let bytes = writer.into_inner().expect("flushing into memory");
    String::from_utf8(bytes).expect("CSV of strings is a string")
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::String(words) => text::sanitise(words).into_owned(),
        Value::Array(items) if items.iter().all(Value::is_string) => {
            items.iter().map(cell).collect::<Vec<_>>().join(" ")
        }
        Value::Array(items) => items.len().to_string(),
        Value::Object(fields) => {
            let fields = fields.iter();
            let fields =
                fields.map(|(name, value)| format!("{}={}", text::sanitise(name), cell(value)));
            fields.collect::<Vec<_>>().join("; ")
        }
    }
}
