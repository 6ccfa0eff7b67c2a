//! Files of customers and records that somebody imports again and again. A file changes what it says anew, and leaves
//! alone what people have written since.
//!
//! For that, a hash of each text that came from a file is kept with the customer or record. If the next file has the
//! same text there, it says nothing new.

use std::collections::{BTreeMap, BTreeSet};

use super::{Customer, Profile, Record, RecordContent};
use crate::keys::hash_u64;

/// Begins the names of columns among the hashes of a customer, which has those of periodic copies as well.
const COLUMN: &str = "=";

/// Texts by the names of their columns.
type Texts = BTreeMap<String, String>;

/// Hashes of the texts that came from a file last, by the names of their columns.
pub type ColumnHashes = BTreeMap<String, u64>;

/// The columns of a file, and how it treats what people have written.
#[derive(Clone, Copy, Debug)]
pub struct FileColumns<'c> {
    /// Their names, as customers and records have them. Without any, each row replaces all of its customer or record.
    pub names: &'c BTreeSet<String>,
    /// True if the file counts in all its columns, also where it is empty or says nothing new.
    pub overwrites: bool,
}

impl FileColumns<'_> {
    /// The profile of a customer once this row is taken, and the hashes for the next file.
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

    /// The same for a record.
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

    /// The columns in which the file counts before what is known `now`. `hashes` become those of its own texts.
    fn counting(self, said: &Texts, now: &Texts, hashes: &mut ColumnHashes) -> BTreeSet<String> {
        let mut counting = BTreeSet::new();
        for name in self.names.iter().filter(|name| name.as_str() != "id") {
            let (text, key) = (text_of(said, name), format!("{COLUMN}{name}"));
            let last = hashes.get(&key).copied();
            let new = (!text.is_empty()).then(|| hash(text));
            let counts = match new {
                Some(new) => last != Some(new),
                // A text that came from a file goes with it. One that people have filled in stays.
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
