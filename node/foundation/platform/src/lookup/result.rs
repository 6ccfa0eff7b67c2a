//! Lookup results, whose fields become flow variables.

use std::collections::BTreeMap;

use serde_json::Value;
use strowger_model::site::LookupSpec;

pub type Fields = BTreeMap<String, String>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LookupResult {
    /// The configured fields that were returned; never empty.
    Found(Fields),
    Unknown,
    /// The host is up but rejected this key, for the given reason. Other keys may succeed.
    Refused(String),
}

impl LookupResult {
    /// Selects the configured fields from `found`. If there are none, the key is unknown.
    pub fn from_fields(spec: &LookupSpec, found: &Fields) -> Self {
        let selected = spec.values(found);
        if selected.is_empty() { Self::Unknown } else { Self::Found(selected) }
    }

    /// Like [`Self::from_fields`], for a JSON response. A dot in a field name descends into an object or array.
    pub fn from_json(spec: &LookupSpec, response: &Value) -> Self {
        let found = spec.fields.iter().filter_map(|name| {
            let text = text(field(response, name)?)?;
            Some((name.clone(), text))
        });
        Self::from_fields(spec, &found.collect())
    }
}

/// The value at a path of field names and array indexes, joined by dots.
pub fn field<'v>(response: &'v Value, name: &str) -> Option<&'v Value> {
    let child = |parent: &'v Value, part: &str| match parent {
        Value::Array(items) => items.get(part.parse::<usize>().ok()?),
        Value::Object(fields) => fields.get(part),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => None,
    };
    let direct = child(response, name);
    direct.or_else(|| name.split('.').try_fold(response, child))
}

/// Formats a value as text, joining array items with `;`. `None` for null and objects.
fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(single_line(text)),
        Value::Number(number) => Some(number.to_string()),
        Value::Bool(flag) => Some(flag.to_string()),
        Value::Array(items) => {
            let texts: Vec<String> = items.iter().map(text).collect::<Option<_>>()?;
            (!texts.is_empty()).then(|| texts.join(";"))
        }
        Value::Null | Value::Object(_) => None,
    }
}

/// Replaces control characters with spaces, and trims the padding of legacy fixed-width columns.
pub fn single_line(text: &str) -> String {
    let chars = text.trim().chars();
    let sanitize = |c: char| if c.is_control() { ' ' } else { c };
    chars.map(sanitize).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn configured_fields_are_extracted_from_nested_json() {
        let fields = ["state", "total", "paid", "customer.name", "items.1.id", "a.b", "phones"];
        let spec = LookupSpec { fields: fields.map(str::to_owned).to_vec(), ..LookupSpec::default() };
        let response = json!({
            "state": "sent     ", "total": 12.5, "paid": true, "password": "precious",
            "customer": {"name": "Wang\nWei"}, "items": [{"id": 7}, {"id": 8}], "a.b": "dots",
            "phones": [110, "112"],
        });
        let expected = [
            ("state", "sent"),
            ("total", "12.5"),
            ("paid", "true"),
            ("customer.name", "Wang Wei"),
            ("items.1.id", "8"),
            ("a.b", "dots"),
            ("phones", "110;112"),
        ];
        let expected = expected.map(|(name, text)| (name.to_owned(), text.to_owned()));
        let found = LookupResult::from_json(&spec, &response);
        assert_eq!(found, LookupResult::Found(BTreeMap::from(expected)));
        for empty in [json!(null), json!({}), json!([]), json!({"error": "unknown"})] {
            let found = LookupResult::from_json(&spec, &empty);
            assert_eq!(found, LookupResult::Unknown, "{empty}");
        }
    }
}
