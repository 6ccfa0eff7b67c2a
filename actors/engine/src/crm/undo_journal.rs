//! Appends to an import's undo journal, and expires old journals.

use strowger_model::crm::undo_journal::{ImportRun, ImportedChange, JournalEntry};
use strowger_model::crm::{ImportRow, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{ImportRunId, TenantId};
use strowger_model::limits;
use strowger_model::ports::{Rows, Table};
use strowger_model::scan::scan_all;
use strowger_state::tables::crm::CUSTOMER_IMPORT;

use crate::Engine;

impl Engine {
    /// Records a change, if an import batch is being journalled.
    pub(crate) fn journal_import_change(&mut self, change: impl FnOnce() -> ImportedChange) {
        if let Some(changes) = &mut self.state.batch.imported {
            changes.push(change());
        }
    }

    /// Appends changes to the undo journal. The first changes of an import start a new run, whose ID is stored in
    /// `progress`.
    pub(crate) fn append_to_journal(
        &mut self,
        rows: &mut dyn Rows,
        progress: &mut ImportRow,
        changes: Vec<ImportedChange>,
    ) {
        if changes.is_empty() {
            return;
        }
        let tenant = &progress.tenant;
        let existing = progress.run.and_then(|id| ImportRun::read(rows, tenant, id));
        let mut run = existing.filter(|run| run.undo.is_none()).unwrap_or_else(|| ImportRun {
            id: ImportRunId(self.mint_id()),
            import: progress.id.clone(),
            by: self.state.batch.author.clone().unwrap_or_default(),
            started_at: self.state.meta.now,
            ..ImportRun::default()
        });
        let mut writer = self.writer(rows);
        for change in changes {
            run.changed.add(&change);
            let key = keys::journal_entry(tenant, run.id, run.entries);
            writer.put(Table::CustomerImport, &key, &JournalEntry { change, skip_reason: None });
            run.entries += 1;
        }
        writer.put(Table::CustomerImport, &keys::import_run(tenant, run.id), &run);
        progress.run = Some(run.id);
    }

    /// Deletes a batch of each tenant's oldest expired journal. Returns true if more may remain.
    pub(crate) fn expire_journals(&mut self, rows: &mut dyn Rows) -> bool {
        let tenants: Vec<TenantId> = self.state.sites.keys().cloned().collect();
        let retention_ms = CUSTOMER_IMPORT.retention_ms(self, None, None);
        let mut has_backlog = false;
        for tenant in tenants {
            has_backlog |= self.has_level(3) && self.expire_rejects(rows, &tenant, retention_ms);
            let page = rows.scan(Table::CustomerImport, &keys::import_runs(&tenant), None, limits::IMPORTS_RETAINED);
            let mut runs = page.iter().filter_map(|(_, row)| decode_row::<ImportRun>(row));
            let has_expired = |run: &ImportRun| {
                run.is_expired
                    || (self.retention_age(Some(run.id.0), run.started_at) > retention_ms && !run.is_undoing())
            };
            let Some(mut run) = runs.find(has_expired) else {
                continue;
            };
            let mut writer = self.writer(rows);
            let remaining = run.entries.saturating_sub(limits::JOURNAL_PRUNED_PER_TICK);
            for seq in remaining..run.entries {
                writer.delete(Table::CustomerImport, &keys::journal_entry(&tenant, run.id, seq));
            }
            (run.entries, run.is_expired, has_backlog) = (remaining, true, true);
            let key = keys::import_run(&tenant, run.id);
            match remaining {
                0 => writer.delete(Table::CustomerImport, &key),
                _ => writer.put(Table::CustomerImport, &key, &run),
            }
        }
        has_backlog
    }

    /// Deletes a batch of old imports' rejected rows, which contain the raw input. Returns true if more may remain.
    fn expire_rejects(&mut self, rows: &mut dyn Rows, tenant: &TenantId, retention_ms: u64) -> bool {
        let (table, limit) = (Table::CustomerImport, limits::RECORDS_PRUNED_PER_TICK);
        let expired: Vec<_> = scan_all(&*rows, table, keys::imports(tenant), None)
            .filter_map(|(_, value)| decode_row::<ImportRow>(&value))
            .filter(|import| self.retention_age(None, import.updated_at) > retention_ms)
            .flat_map(|import| rows.scan(table, &keys::rejects(tenant, &import.id), None, limit))
            .take(limit)
            .collect();
        for (key, _) in &expired {
            self.writer(rows).delete(table, key);
        }
        expired.len() == limit
    }
}
