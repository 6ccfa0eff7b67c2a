//! Counts the rows that an erasure changes. Deletions are counted at the storage layer, so no cascade is missed.

use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::erasure::RowCounts;
use strowger_model::ids::ErasureId;
use strowger_model::ports::{Row, Rows, RowsRead, Table};
use strowger_state::tables::{self, PersonalData};

use crate::Engine;

impl Engine {
    /// Runs one step of an erasure, and adds the rows that it changed to the erasure's receipt. For the first step,
    /// `id` is `None` and the ID is taken from the reply.
    pub(crate) fn with_receipt(
        &mut self,
        rows: &mut dyn Rows,
        id: Option<ErasureId>,
        step: impl FnOnce(&mut Self, &mut dyn Rows) -> Result<Reply, Rejection>,
    ) -> Result<Reply, Rejection> {
        let mut counting = CountingRows { rows, deleted: Vec::new(), tombstones: Vec::new() };
        let reply = step(self, &mut counting);
        for table in counting.deleted {
            self.count_erased(table).deleted += 1;
        }
        let id = match reply {
            Ok(Reply::Erasure { id }) => Some(id),
            _ => id,
        };
        for (table, counts) in std::mem::take(&mut self.state.batch.erased) {
            if self.has_level(3)
                && let Some(row) = id.and_then(|id| self.state.erasures.get_mut(&id))
            {
                row.archive_objects.append(&mut counting.tombstones);
                let total = row.tables.entry(table.name().to_owned()).or_default();
                total.deleted += counts.deleted;
                total.redacted += counts.redacted;
            }
        }
        reply
    }

    /// The receipt's counters for a table. Used for changes that `CountingRows` cannot see: redactions, and deletions
    /// that are written at the end of the log entry.
    pub(crate) fn count_erased(&mut self, table: Table) -> &mut RowCounts {
        self.state.batch.erased.entry(table).or_default()
    }
}

struct CountingRows<'a> {
    rows: &'a mut dyn Rows,
    deleted: Vec<Table>,
    tombstones: Vec<String>,
}

impl RowsRead for CountingRows<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.rows.get(table, key)
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        self.rows.scan(table, prefix, after, limit)
    }
}

impl Rows for CountingRows<'_> {
    fn put(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        if table == Table::Tombstone {
            self.tombstones.push(String::from_utf8_lossy(key).into_owned());
        }
        self.rows.put(table, key, value);
    }

    fn delete(&mut self, table: Table, key: &[u8]) {
        let data = tables::declaration(table).personal_data();
        if matches!(data, PersonalData::Owned | PersonalData::Mentioned) && self.get(table, key).is_some() {
            self.deleted.push(table);
        }
        self.rows.delete(table, key);
    }

    fn wipe_later(&mut self, table: Table, key: &[u8]) {
        self.rows.wipe_later(table, key);
    }
}
