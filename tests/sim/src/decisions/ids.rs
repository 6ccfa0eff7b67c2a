//! Normalises the ids in a recording by numbering them in order of appearance.

use std::collections::BTreeMap;

use serde_json::Value;

/// Fields that hold a numeric id of a call, leg, CDR, interaction, case or task.
const FIELDS: [&str; 7] = ["id", "call", "callback", "leg", "legs", "case", "task"];
/// The prefixes of ids in text form, and the length of the remainder.
const PREFIXES: [&str; 7] = ["call_", "leg_", "cdr_", "int_", "cust_", "case_", "task_"];
const WIDTH: usize = 13;
/// An id holds its entry's log index above this many low bits.
const INDEX_SHIFT: u32 = 16;

/// The ids seen so far, with their ordinals.
#[derive(Default)]
pub struct IdMap {
    ordinals: BTreeMap<u64, usize>,
    ids: Vec<u64>,
}

impl IdMap {
    /// Replaces the ids in a decision with their ordinals, assigning the next one to each new id.
    pub fn normalise(&mut self, value: Value) -> Value {
        let mut ordinal_of = |id: u64| {
            let next = self.ids.len();
            let ordinal = *self.ordinals.entry(id).or_insert(next);
            if ordinal == next {
                self.ids.push(id);
            }
            Some(ordinal)
        };
        walk(value, "", &mut |field, value| to_ordinal(field, value, &mut ordinal_of))
    }

    /// Replaces the ids in a command with their ordinals. Unknown ids are left unchanged.
    pub fn normalise_known(&self, value: Value) -> Value {
        let mut ordinal_of = |id: u64| self.ordinals.get(&id).copied();
        walk(value, "", &mut |field, value| to_ordinal(field, value, &mut ordinal_of))
    }

    /// Substitutes the current ids into a command that was recorded by [`Self::normalise_known`].
    pub fn resolve(&self, value: Value) -> Value {
        walk(value, "", &mut |field, value| {
            let Value::String(text) = value else {
                return value;
            };
            if let Some(bytes) = text.strip_prefix("hex:").and_then(read_hex) {
                return Value::from(bytes);
            }
            let number = text.strip_prefix('#').filter(|_| FIELDS.contains(&field));
            let id = number.and_then(|number| self.ids.get(number.parse::<usize>().ok()?));
            match id {
                Some(id) => Value::from(*id),
                None => Value::String(self.resolve_text(text)),
            }
        })
    }

    /// Substitutes the current ids into text such as `cust_#4`.
    fn resolve_text(&self, mut text: String) -> String {
        for prefix in PREFIXES {
            let mark = format!("{prefix}#");
            while let Some(at) = text.find(&mark) {
                let rest = text.get(at + mark.len()..).unwrap_or_default();
                let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
                let number = rest.get(..digits).and_then(|digits| digits.parse().ok());
                let Some(id) = number.and_then(|number: usize| self.ids.get(number)) else {
                    break;
                };
                let id = strowger_model::ids::CallId(*id).to_string();
                let id = id.strip_prefix("call_").unwrap_or_default();
                text.replace_range(at + prefix.len()..at + mark.len() + digits, id);
            }
        }
        text
    }
}

/// Maps each string, number and byte array in `value`, passing the name of its field.
fn walk(value: Value, field: &str, visit: &mut impl FnMut(&str, Value) -> Value) -> Value {
    match value {
        Value::Array(list) if is_bytes(&list) => visit(field, Value::Array(list)),
        Value::Array(list) => {
            let list = list.into_iter().map(|value| walk(value, field, visit));
            Value::Array(list.collect())
        }
        Value::Object(fields) => {
            let walked = fields.into_iter().map(|(key, value)| {
                let value = walk(value, &key, visit);
                (key, value)
            });
            Value::Object(walked.collect())
        }
        other => visit(field, other),
    }
}

fn is_bytes(list: &[Value]) -> bool {
    list.len() >= 8 && list.iter().all(|value| value.as_u64().is_some_and(|value| value < 256))
}

/// Replaces an id with its ordinal, and a byte array with hex.
fn to_ordinal(field: &str, value: Value, ordinal_of: &mut impl FnMut(u64) -> Option<usize>) -> Value {
    match &value {
        Value::Array(bytes) => {
            let digits = bytes.iter().filter_map(Value::as_u64);
            let digits: String = digits.map(|byte| format!("{byte:02x}")).collect();
            Value::String(format!("hex:{digits}"))
        }
        Value::Number(number) if FIELDS.contains(&field) => {
            let id = number.as_u64().filter(|id| id >> INDEX_SHIFT > 0);
            match id.and_then(ordinal_of) {
                Some(number) => Value::String(format!("#{number}")),
                None => value,
            }
        }
        Value::String(text) => {
            let mut text = text.clone();
            for prefix in PREFIXES {
                let mut from = 0;
                while let Some(at) = text.get(from..).and_then(|rest| rest.find(prefix)) {
                    let start = from + at + prefix.len();
                    from = start;
                    let digits = text.get(start..start + WIDTH).unwrap_or_default();
                    let id = format!("call_{digits}").parse::<strowger_model::ids::CallId>();
                    let parsed = id.ok().filter(|_| digits.len() == WIDTH);
                    if let Some(number) = parsed.and_then(|id| ordinal_of(id.0)) {
                        text.replace_range(start..start + WIDTH, &format!("#{number}"));
                    }
                }
            }
            Value::String(text)
        }
        _ => value,
    }
}

/// Decodes a hex string.
pub fn read_hex(digits: &str) -> Option<Vec<u8>> {
    let pairs = digits.as_bytes().chunks(2);
    pairs.map(|pair| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok()).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use strowger_model::ids::{CallId, LegId};

    use super::*;

    #[test]
    fn ids_are_normalised_and_resolved() {
        let (call, leg) = (CallId::from_parts(7, 0), LegId::from_parts(7, 1));
        let mut ids = IdMap::default();
        let normalised = ids.normalise(json!([{ "entity": call.to_string() }, { "leg": leg }]));
        assert_eq!(normalised, json!([{ "entity": "call_#0" }, { "leg": "#1" }]));
        let command = json!({ "leg": leg, "tag": format!("of {leg}"), "checkpoint": vec![1; 9] });
        let recorded = ids.normalise_known(command.clone());
        let digits = format!("hex:{}", "01".repeat(9));
        assert_eq!(recorded, json!({ "leg": "#1", "tag": "of leg_#1", "checkpoint": digits }));
        assert_eq!(ids.resolve(recorded), command);
        let unknown = json!({ "leg": LegId::from_parts(9, 1), "to": "#13" });
        assert_eq!(ids.normalise_known(unknown.clone()), unknown);
        assert_eq!(ids.resolve(unknown.clone()), unknown);
    }
}
