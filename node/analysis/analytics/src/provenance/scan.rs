//! Reads the values of a table's columns, each with its owner.

use rusqlite::Connection;
use serde_json::Value;

use crate::tables::{Column, Sensitivity, TableDecl, Type};

/// A text value, or one element of a JSON column.
pub(super) struct SourceValue<'a> {
    /// Normalised.
    pub text: String,
    pub column: &'a Column,
    /// Identifies the value's owner: the row's customer ID, or else its address or number, or else its source key.
    /// `None` if the value is not personal.
    pub owner: Option<&'a [u8]>,
}

impl SourceValue<'_> {
    pub fn fingerprint(&self) -> Option<u64> {
        let mut hasher = blake3::Hasher::new();
        hasher.update(self.text.as_bytes()).update(&[0]).update(self.owner?);
        hasher.finalize().as_bytes().first_chunk().copied().map(u64::from_be_bytes)
    }
}

/// The words of a text in lower case, separated by single spaces.
pub(super) fn normalise(text: &str) -> String {
    let words = text.split(|c: char| !c.is_alphanumeric());
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ").to_lowercase()
}

pub(super) fn values(
    db: &Connection,
    table: &TableDecl,
    columns: &[&Column],
    visit: &mut dyn FnMut(SourceValue<'_>),
) -> rusqlite::Result<()> {
    if columns.is_empty() {
        return Ok(());
    }
    let names: Vec<&str> = columns.iter().map(|column| column.name).collect();
    let mut owners = vec!["customer_id", "customer_number", "customer_address", "number"];
    owners.retain(|name| table.position(name).is_some());
    owners.push("_source");
    let mut statement = db.prepare(&format!(
        "SELECT coalesce({}, ''), \"{}\" FROM \"{}\"",
        owners.join(", "),
        names.join("\", \""),
        table.name
    ))?;
    let mut rows = statement.query(())?;
    while let Some(row) = rows.next()? {
        let owner = row.get_ref(0)?.as_bytes().unwrap_or_default();
        for (index, column) in (1_usize..).zip(columns) {
            let Ok(text) = row.get_ref(index)?.as_str() else {
                continue;
            };
            visit_parts(text, column.kind, &mut |part, is_key| {
                let is_personal = !is_key && column.sensitivity != Sensitivity::Plain;
                visit(SourceValue { text: normalise(part), column, owner: is_personal.then_some(owner) });
            });
        }
    }
    Ok(())
}

/// The normalised values of records without a customer, such as products and dealers.
pub(super) fn master_data(db: &Connection, visit: &mut dyn FnMut(&str)) -> rusqlite::Result<()> {
    let mut statement = db.prepare("SELECT record_id, fields FROM records WHERE customer_id IS NULL")?;
    let mut rows = statement.query(())?;
    while let Some(row) = rows.next()? {
        for (index, kind) in [Type::Text, Type::Json].into_iter().enumerate() {
            let text = row.get_ref(index)?.as_str().unwrap_or_default();
            visit_parts(text, kind, &mut |part, _| visit(&normalise(part)));
        }
    }
    Ok(())
}

/// Visits each matchable part of a value. The callback's second argument is true for the key of a JSON object.
fn visit_parts(text: &str, kind: Type, visit: &mut dyn FnMut(&str, bool)) {
    if kind == Type::Json {
        return visit_json_parts(&serde_json::from_str(text).unwrap_or_default(), visit);
    }
    visit(text, false);
    // Masking leaves the domain of an e-mail address visible, so the domain can appear in a result alone.
    if let Some((_, domain)) = text.rsplit_once('@') {
        visit(domain, false);
    }
}

fn visit_json_parts(value: &Value, visit: &mut dyn FnMut(&str, bool)) {
    match value {
        Value::String(text) => visit_parts(text, Type::Text, visit),
        Value::Number(number) => visit(&number.to_string(), false),
        Value::Array(items) => items.iter().for_each(|item| visit_json_parts(item, visit)),
        Value::Object(fields) => {
            for (key, item) in fields {
                visit(key, true);
                visit_json_parts(item, visit);
            }
        }
        Value::Bool(_) | Value::Null => {}
    }
}
