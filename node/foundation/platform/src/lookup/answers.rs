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
        let wanted = spec.values(found);
        if wanted.is_empty() { Self::Unknown } else { Self::Found(wanted) }
    }

    /// Like [`Self::from_fields`], for a JSON response. A dot in a field name descends into an object or array.
    pub fn from_json(spec: &LookupSpec, answer: &Value) -> Self {
        let found = spec.fields.iter().filter_map(|name| {
            let text = text(field(answer, name)?)?;
            Some((name.clone(), text))
        });
        Self::from_fields(spec, &found.collect())
    }
}

/// The value at a path of field names and array indexes, joined by dots.
pub fn field<'v>(answer: &'v Value, name: &str) -> Option<&'v Value> {
    let within = |outer: &'v Value, part: &str| match outer {
        Value::Array(items) => items.get(part.parse::<usize>().ok()?),
        Value::Object(fields) => fields.get(part),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => None,
    };
    let whole = within(answer, name);
    whole.or_else(|| name.split('.').try_fold(answer, within))
}

/// Formats a value as text, joining array items with `;`. `None` for null and objects.
fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(single_line(text)),
        Value::Number(number) => Some(number.to_string()),
        Value::Bool(is_so) => Some(is_so.to_string()),
        Value::Array(items) => {
            let texts: Vec<String> = items.iter().map(text).collect::<Option<_>>()?;
            (!texts.is_empty()).then(|| texts.join(";"))
        }
        Value::Null | Value::Object(_) => None,
    }
}

/// Replaces control characters with spaces, and trims the padding of legacy fixed-width columns.
pub fn single_line(text: &str) -> String {
    let letters = text.trim().chars();
    let blank = |letter: char| if letter.is_control() { ' ' } else { letter };
    letters.map(blank).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn wanted_fields_are_found_also_within_others() {
        let fields = ["state", "total", "paid", "customer.name", "items.1.id", "a.b", "phones"];
        let spec = LookupSpec { fields: fields.map(str::to_owned).to_vec(), ..LookupSpec::default() };
        let answer = json!({
            "state": "sent     ", "total": 12.5, "paid": true, "password": "precious",
            "customer": {"name": "Wang\nWei"}, "items": [{"id": 7}, {"id": 8}], "a.b": "dots",
            "phones": [110, "112"],
        });
        let wanted = [
            ("state", "sent"),
            ("total", "12.5"),
            ("paid", "true"),
            ("customer.name", "Wang Wei"),
            ("items.1.id", "8"),
            ("a.b", "dots"),
            ("phones", "110;112"),
        ];
        let wanted = wanted.map(|(name, text)| (name.to_owned(), text.to_owned()));
        let found = LookupResult::from_json(&spec, &answer);
        assert_eq!(found, LookupResult::Found(BTreeMap::from(wanted)));
        for nothing in [json!(null), json!({}), json!([]), json!({"error": "unknown"})] {
            let found = LookupResult::from_json(&spec, &nothing);
            assert_eq!(found, LookupResult::Unknown, "{nothing}");
        }
    }
}
