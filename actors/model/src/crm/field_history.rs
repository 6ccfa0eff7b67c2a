//! The history of fields with `keep_history`, such as consent. It is part of the customer's row, so it outlasts the
//! versions, which expire, and ends with an erasure.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::history::WrittenBy;
use super::{Customer, FieldSpec};
use crate::ids::CustomerId;
use crate::time::TimeMs;

/// Every contact reads the customer's row. This holds about a thousand changes of a yes-or-no field.
const BYTES_MAX: usize = 64 << 10;
const ENTRY_BYTES: usize = 48;

/// A version of a customer that changed such a field.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptVersion {
    pub number: u64,
    pub from: TimeMs,
    pub by: WrittenBy,
    pub values: BTreeMap<String, String>,
    /// The duplicate that it came from.
    pub merged_from: Option<CustomerId>,
}

impl Customer {
    /// Appends the current version to `history`, if it has changed one of these fields.
    pub fn with_kept_version(&self, mut history: Vec<KeptVersion>, fields: &[FieldSpec]) -> Vec<KeptVersion> {
        let mut kept = fields.iter().filter(|field| field.keeps_history).peekable();
        if kept.peek().is_none() {
            return history;
        }
        let values = kept.filter_map(|field| self.profile.fields.get_key_value(&field.name));
        let values: BTreeMap<_, _> = values.map(|(name, value)| (name.clone(), value.clone())).collect();
        let last = history.iter().rfind(|version| version.merged_from.is_none());
        if last.map_or(!values.is_empty(), |last| last.values != values) {
            let by = self.written_by.clone();
            history.push(KeptVersion { number: self.version, from: self.updated_at, by, values, merged_from: None });
        }
        truncated(history)
    }

    /// Takes over the history of a duplicate.
    pub fn merge_field_history(&mut self, duplicate: &Self, fields: &[FieldSpec]) {
        let mut history = duplicate.with_kept_version(duplicate.field_history.clone(), fields);
        for version in &mut history {
            version.merged_from.get_or_insert_with(|| duplicate.profile.id.clone());
        }
        history.append(&mut self.field_history);
        history.sort_by_key(|version| version.from);
        self.field_history = truncated(history);
    }
}

fn truncated(mut history: Vec<KeptVersion>) -> Vec<KeptVersion> {
    let mut bytes = 0;
    let excess = history.iter().rposition(|version| {
        bytes += ENTRY_BYTES + version.values.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>();
        bytes > BYTES_MAX
    });
    history.drain(..excess.map_or(0, |last| last + 1));
    history
}
