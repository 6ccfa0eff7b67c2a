//! Merges repeatedly imported files into customers and records. An import applies only the values that changed in the
//! file, and preserves user edits to the rest.
//!
//! To detect changes, the hash of each imported value is stored with the customer or record.

use std::collections::{BTreeMap, BTreeSet};

use super::{Customer, Profile, Record, RecordContent};
use crate::keys::hash_u64;

/// Distinguishes column hashes from a customer's CRM sync hashes, which share the same map.
const COLUMN: &str = "=";

type Texts = BTreeMap<String, String>;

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
    pub fn merge_customer(self, known: Option<&Customer>, mut row: Profile) -> (Profile, ColumnHashes) {
        let said = texts(row.built_in_fields(), &row.fields);
        let Some(known) = known else {
            let mut hashes = ColumnHashes::new();
            self.counting(&said, &Texts::new(), &mut hashes);
            return (row, hashes);
        };
        let mut hashes = known.copied.clone();
        let now = texts(known.profile.built_in_fields(), &known.profile.fields);
        let counting = self.counting(&said, &now, &mut hashes);
        row.fields.retain(|name, _| counting.contains(name));
        (row.overlay(&known.profile, &counting), hashes)
    }

    /// Like [`Self::merge_customer`], for a record.
    pub fn merge_record(self, known: Option<&Record>, mut row: RecordContent) -> (RecordContent, ColumnHashes) {
        let said = texts(row.built_in_fields(), &row.fields);
        let Some(known) = known else {
            let mut hashes = ColumnHashes::new();
            self.counting(&said, &Texts::new(), &mut hashes);
            return (row, hashes);
        };
        let mut hashes = known.copied.clone();
        let now = texts(known.content.built_in_fields(), &known.content.fields);
        let counting = self.counting(&said, &now, &mut hashes);
        row.fields.retain(|name, _| counting.contains(name));
        (row.overlay(&known.content, &counting), hashes)
    }

    /// The columns in which `incoming` overrides `current`. Updates `hashes` to the incoming values.
    fn counting(self, said: &Texts, now: &Texts, hashes: &mut ColumnHashes) -> BTreeSet<String> {
        let mut counting = BTreeSet::new();
        for name in self.names.iter().filter(|name| name.as_str() != "id") {
            let (text, key) = (text_of(said, name), format!("{COLUMN}{name}"));
            let last = hashes.get(&key).copied();
            let new = (!text.is_empty()).then(|| hash(text));
            let counts = match new {
                Some(new) => last != Some(new),
                // An imported value is cleared when the file drops it; a value entered by a user is kept.
                None => last.is_some_and(|last| last == hash(text_of(now, name))),
            };
            if counts || self.overwrites {
                counting.insert(name.clone());
            }
            match new {
                Some(new) => hashes.insert(key, new),
                None => hashes.remove(&key),
            };
        }
        counting
    }
}

fn text_of<'t>(texts: &'t Texts, name: &str) -> &'t str {
    texts.get(name).map_or("", String::as_str)
}

pub(super) fn texts(own: Vec<(&'static str, String)>, fields: &Texts) -> Texts {
    let mut all = fields.clone();
    all.extend(own.into_iter().map(|(name, text)| (name.to_owned(), text)));
    all
}

/// A short hash: there may be ten million customers with many columns.
fn hash(text: &str) -> u64 {
    hash_u64(text.as_bytes()) >> 32
}
