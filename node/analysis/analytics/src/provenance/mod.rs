//! Traces the values of a query result to the people who hold them, so that an erasure deletes only the stored reports
//! that show something of its subject.
//!
//! SQL can rename and combine columns freely, so values are matched, not columns. A **fact** is the hash of a value and
//! its holder. A result is stale once all facts behind one of its values have left the database. Text that matches
//! nothing may encode anybody's data, and is stale after any erasure. All functions scan tables, and block.

mod scan;
mod trace;

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::Connection;
use serde::{Deserialize, Serialize};

pub use self::trace::trace;
use crate::CopyError;
use crate::query::{columns, tables};

/// The personal data in a result. The default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Provenance {
    /// The personal columns that were read, by table.
    columns: BTreeMap<String, BTreeSet<String>>,
    /// The facts behind each personal value.
    values: BTreeSet<BTreeSet<u64>>,
}

impl Provenance {
    /// That of a result which may show anybody.
    pub fn unknown() -> Self {
        Self { values: BTreeSet::from([BTreeSet::new()]), ..Self::default() }
    }

    /// True if no erasure can affect the result.
    pub fn is_anonymous(&self) -> bool {
        self.values.is_empty()
    }

    /// True if one of its values has no known holder.
    pub fn is_stale(&self) -> bool {
        self.values.iter().any(BTreeSet::is_empty)
    }

    pub fn merge(&mut self, other: Self) {
        for (table, names) in other.columns {
            self.columns.entry(table).or_default().extend(names);
        }
        self.values.extend(other.values);
    }

    /// Those of its facts that the database still has.
    pub fn current_facts(&self, db: &Connection) -> Result<BTreeSet<u64>, CopyError> {
        let wanted: BTreeSet<u64> = self.values.iter().flatten().copied().collect();
        let mut found = BTreeSet::new();
        for table in tables() {
            let Some(names) = self.columns.get(table.name) else {
                continue;
            };
            let read: Vec<_> = columns(table).filter(|column| names.contains(column.name)).collect();
            scan::values(db, table, &read, &mut |one| {
                found.extend(one.fact().filter(|fact| wanted.contains(fact)));
            })?;
        }
        Ok(found)
    }

    /// Forgets all other facts.
    pub fn retain(&mut self, current: &BTreeSet<u64>) {
        self.values = self.values.iter().map(|facts| facts & current).collect();
    }
}

#[cfg(test)]
mod tests;
