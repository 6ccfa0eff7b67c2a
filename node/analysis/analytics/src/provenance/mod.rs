//! Traces the values in a query result to the people they belong to (their owners), so that an erasure deletes only the
//! stored reports that contain the erased person's data.
//!
//! SQL can rename and combine columns freely, so tracing matches values rather than columns. A **fingerprint** is the
//! hash of a value and its owner. A result is stale once any of its values has no fingerprint left in the database.
//! Text that matches no stored value could encode anyone's data, so it makes the result stale after any erasure. All
//! functions scan tables and block.

mod scan;
mod trace;

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::Connection;
use serde::{Deserialize, Serialize};

pub use self::trace::trace;
use crate::ReportingDbError;
use crate::query::{columns, tables};

/// Records whose personal data a query result contains. The default value means none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Provenance {
    /// The personal columns that were read, by table.
    columns: BTreeMap<String, BTreeSet<String>>,
    /// For each personal value in the result, the fingerprints of its possible owners.
    values: BTreeSet<BTreeSet<u64>>,
}

impl Provenance {
    /// The provenance of a result that may contain anyone's data.
    pub fn unknown() -> Self {
        Self { values: BTreeSet::from([BTreeSet::new()]), ..Self::default() }
    }

    /// True if no erasure can affect the result.
    pub fn is_anonymous(&self) -> bool {
        self.values.is_empty()
    }

    /// True if one of its values has no known owner.
    pub fn is_stale(&self) -> bool {
        self.values.iter().any(BTreeSet::is_empty)
    }

    pub fn merge(&mut self, other: Self) {
        for (table, names) in other.columns {
            self.columns.entry(table).or_default().extend(names);
        }
        self.values.extend(other.values);
    }

    /// The fingerprints that still exist in the database.
    pub fn current_fingerprints(&self, db: &Connection) -> Result<BTreeSet<u64>, ReportingDbError> {
        let fingerprints: BTreeSet<u64> = self.values.iter().flatten().copied().collect();
        let mut found = BTreeSet::new();
        for table in tables() {
            let Some(names) = self.columns.get(table.name) else {
                continue;
            };
            let selected: Vec<_> = columns(table).filter(|column| names.contains(column.name)).collect();
            scan::values(db, table, &selected, &mut |value| {
                found.extend(value.fingerprint().filter(|fingerprint| fingerprints.contains(fingerprint)));
            })?;
        }
        Ok(found)
    }

    /// Drops the fingerprints that are not in `current`.
    pub fn retain(&mut self, current: &BTreeSet<u64>) {
        self.values = self.values.iter().map(|fingerprints| fingerprints & current).collect();
    }
}

#[cfg(test)]
mod tests;
