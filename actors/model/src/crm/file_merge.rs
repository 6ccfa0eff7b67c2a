//! Merges repeatedly imported files into customers and records. An import applies only the values that changed in the
//! file, and preserves user edits to the rest.
//!
//! To detect changes, the hash of each imported value is stored with the customer or record.

use std::collections::{BTreeMap, BTreeSet};

use super::{Customer, Profile, Record, RecordContent};
use crate::keys::hash_u64;

/// Distinguishes column hashes from a customer's CRM sync hashes, which share the same map.
const COLUMN_PREFIX: &str = "=";

type ColumnValues = BTreeMap<String, String>;

/// Hashes of the values last imported from a file, by column name.
pub type ColumnHashes = BTreeMap<String, u64>;

/// A file's columns, and its policy towards user edits.
#[derive(Clone, Copy, Debug)]
pub struct FileColumns<'c> {
    /// The column names, as field names. If empty, each row replaces the whole customer or record.
    pub names: &'c BTreeSet<String>,
    /// The file overrides all its columns, even where a value is empty or unchanged.
    pub overwrites: bool,
}

impl FileColumns<'_> {
    /// Returns the merged profile, and the hashes to store for the next import.
    pub fn merge_customer(self, existing: Option<&Customer>, mut row: Profile) -> (Profile, ColumnHashes) {
        let incoming = column_values(row.built_in_fields(), &row.fields);
        let Some(existing) = existing else {
            let mut hashes = ColumnHashes::new();
            self.overriding_columns(&incoming, &ColumnValues::new(), &mut hashes);
            return (row, hashes);
        };
        let mut hashes = existing.source_hashes.clone();
        let current = column_values(existing.profile.built_in_fields(), &existing.profile.fields);
        let columns = self.overriding_columns(&incoming, &current, &mut hashes);
        row.fields.retain(|name, _| columns.contains(name));
        (row.overlay(&existing.profile, &columns), hashes)
    }

    /// Like [`Self::merge_customer`], for a record.
    pub fn merge_record(self, existing: Option<&Record>, mut row: RecordContent) -> (RecordContent, ColumnHashes) {
        let incoming = column_values(row.built_in_fields(), &row.fields);
        let Some(existing) = existing else {
            let mut hashes = ColumnHashes::new();
            self.overriding_columns(&incoming, &ColumnValues::new(), &mut hashes);
            return (row, hashes);
        };
        let mut hashes = existing.source_hashes.clone();
        let current = column_values(existing.content.built_in_fields(), &existing.content.fields);
        let columns = self.overriding_columns(&incoming, &current, &mut hashes);
        row.fields.retain(|name, _| columns.contains(name));
        (row.overlay(&existing.content, &columns), hashes)
    }

    /// The columns in which `incoming` overrides `current`. Updates `hashes` to the incoming values.
    fn overriding_columns(
        self,
        incoming: &ColumnValues,
        current: &ColumnValues,
        hashes: &mut ColumnHashes,
    ) -> BTreeSet<String> {
        let mut columns = BTreeSet::new();
        for name in self.names.iter().filter(|name| name.as_str() != "id") {
            let (text, key) = (value_of(incoming, name), format!("{COLUMN_PREFIX}{name}"));
            let last = hashes.get(&key).copied();
            let new = (!text.is_empty()).then(|| hash(text));
            let overrides = match new {
                Some(new) => last != Some(new),
                // An imported value is cleared when the file drops it; a value entered by a user is kept.
                None => last.is_some_and(|last| last == hash(value_of(current, name))),
            };
            if overrides || self.overwrites {
                columns.insert(name.clone());
            }
            match new {
                Some(new) => hashes.insert(key, new),
                None => hashes.remove(&key),
            };
        }
        columns
    }
}

fn value_of<'t>(values: &'t ColumnValues, name: &str) -> &'t str {
    values.get(name).map_or("", String::as_str)
}

pub(super) fn column_values(built_in: Vec<(&'static str, String)>, fields: &ColumnValues) -> ColumnValues {
    let mut values = fields.clone();
    values.extend(built_in.into_iter().map(|(name, text)| (name.to_owned(), text)));
    values
}

/// A 32-bit hash, kept short because one is stored per column for up to ten million customers.
fn hash(text: &str) -> u64 {
    hash_u64(text.as_bytes()) >> 32
}
