//! Undoes an import from its journal. A deadline drives the batches, so the undo continues under any leader.
//!
//! An undo only changes or deletes rows that exist, and waits for pending erasures, so it never restores an erased
//! person.

use std::collections::BTreeSet;

use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::case::{CaseList, find_cases};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::merge::{canonical_id, merged_into, read_merged};
use strowger_model::crm::record::read_record;
use strowger_model::crm::undo_journal::{
    ImportRun, ImportedChange, ImportedContact, ImportedVersion, JournalEntry, UndoSkipReason, digest,
};
use strowger_model::crm::{Customer, ImportRow, Interaction, Record, VersionContent, WrittenBy, keys};
use strowger_model::deadline::Deadline;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CustomerId, ImportRunId, TenantId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::outbound::task::{Task, keys as task_keys, read_opt_out, tasks_by_index};
use strowger_model::ports::{Rows, Table};
use strowger_state::store::read_row;

use crate::Engine;
use crate::crm::cases::first_cases;
use crate::crm::segmentation::{SegmentationInputs, Segmenter};

struct UndoBatch<'b> {
    tenant: &'b TenantId,
    segmenter: Option<Segmenter<'b>>,
    by: WrittenBy,
    /// Customers with a live call, an open conversation or a callback.
    in_contact: BTreeSet<CustomerId>,
}

impl Engine {
    /// Starts an undo. Repeating it retries the skipped rows.
    pub(crate) fn undo_import(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        id: ImportRunId,
    ) -> Result<Reply, Rejection> {
        let run = ImportRun::read(rows, tenant, id);
        let mut run = run.ok_or_else(|| Rejection::NotFound(id.to_string()))?;
        if run.undo.is_none_or(|undo| undo.remaining == 0 && undo.skipped > 0) {
            let undo = run.undo.get_or_insert_default();
            (undo.remaining, undo.skipped) = (run.entries, 0);
        }
        let mut writer = self.writer(rows);
        writer.put(Table::CustomerImport, &keys::import_run(tenant, id), &run);
        // Deleting the progress row causes further import batches to be refused, and `--resume` to start from the first
        // row.
        let key = keys::import(tenant, &run.import);
        if writer.read::<ImportRow>(Table::CustomerImport, &key).is_some_and(|row| row.run == Some(id)) {
            writer.delete(Table::CustomerImport, &key);
            self.delete_rejected_rows(rows, tenant, &run.import);
        }
        let deadline = Deadline::ImportUndo(tenant.clone(), id);
        if run.is_undoing() && !self.state.deadlines.iter().any(|(_, pending)| *pending == deadline) {
            self.state.set_deadline(self.state.meta.now, deadline);
        }
        Ok(Reply::UndoStarted { index: self.state.meta.index })
    }

    /// Runs a batch of each undo whose deadline has passed.
    pub(crate) fn continue_undos(&mut self, rows: &mut dyn Rows) {
        for (tenant, id) in std::mem::take(&mut self.state.batch.undos) {
            let Some(mut run) = ImportRun::read(rows, &tenant, id).filter(ImportRun::is_undoing) else {
                continue;
            };
            let mut pause_ms = limits::UNDO_ERASURE_WAIT_MS;
            if self.state.erasures.values().all(|row| row.subject.is_none()) {
                self.undo_batch(rows, &tenant, &mut run);
                pause_ms = limits::UNDO_PAUSE_MS;
            }
            if run.is_undoing() {
                self.set_deadline_in(pause_ms, Deadline::ImportUndo(tenant, id));
            }
        }
    }

    fn undo_batch(&mut self, rows: &mut dyn Rows, tenant: &TenantId, run: &mut ImportRun) {
        // Like the import itself, an undo emits no per-customer events.
        self.state.batch.dirty_customers.by_import = true;
        let calls = self.state.calls.values().map(|row| &row.customer);
        let conversations = self.state.conversations.values().map(|row| &row.customer);
        let callbacks = self.state.callbacks.values().map(|row| &row.customer);
        let in_contact = calls.chain(conversations).chain(callbacks).flatten().cloned().collect();
        let inputs = self.segmentation_inputs(rows, tenant);
        let batch = UndoBatch {
            tenant,
            segmenter: inputs.as_ref().map(SegmentationInputs::segmenter),
            by: WrittenBy::Import(format!("{} (undo)", run.import)),
            in_contact,
        };
        let size = match self.state.calls.is_empty() {
            true => limits::UNDO_IDLE_ROWS,
            false => limits::UNDO_ROWS,
        };
        let mut undo = run.undo.unwrap_or_default();
        let remaining = undo.remaining.saturating_sub(size);
        for seq in (remaining..undo.remaining).rev() {
            let key = keys::journal_entry(tenant, run.id, seq);
            let Some(mut entry) = read_row::<JournalEntry>(rows, Table::CustomerImport, &key) else {
                continue;
            };
            if entry.skip_reason != Some(UndoSkipReason::Erased) {
                entry.skip_reason = self.revert_change(rows, &batch, &entry.change).err();
            }
            if entry.skip_reason.is_some() {
                undo.skipped += 1;
                self.writer(rows).put(Table::CustomerImport, &key, &entry);
            } else {
                undo.reverted.add(&entry.change);
                self.writer(rows).delete(Table::CustomerImport, &key);
            }
        }
        undo.remaining = remaining;
        run.undo = Some(undo);
        self.writer(rows).put(Table::CustomerImport, &keys::import_run(tenant, run.id), &*run);
        if remaining == 0 {
            let fields = [
                ("removed", Value::from(undo.reverted.created)),
                ("restored", undo.reverted.updated.into()),
                ("dnc_removed", undo.reverted.dnc.into()),
                ("spared", undo.skipped.into()),
            ];
            self.event("customer.import_undone", run.id, fields);
        }
    }

    /// Reverts one journalled change. If the import created a row that has since been deleted, the change counts as
    /// reverted.
    fn revert_change(
        &mut self,
        rows: &mut dyn Rows,
        batch: &UndoBatch<'_>,
        change: &ImportedChange,
    ) -> Result<(), UndoSkipReason> {
        let tenant = batch.tenant;
        let old = change.replaced_content(rows, tenant);
        match change {
            ImportedChange::Customer(id, version) => match read_customer(rows, tenant, id) {
                Some(row) => self.revert_customer(rows, batch, &row, (version, old)),
                None if read_merged(rows, tenant, id).is_some() => Err(UndoSkipReason::Merged),
                None if version.replaced.is_some() => Err(UndoSkipReason::Deleted),
                None => Ok(()),
            },
            ImportedChange::Record(kind, id, _, version) => match read_record(rows, tenant, kind, id) {
                Some(row) => self.revert_record(rows, batch, &row, (version, old)),
                None if version.replaced.is_some() => Err(UndoSkipReason::Deleted),
                None => Ok(()),
            },
            ImportedChange::Contact(contact) => match read_customer(rows, tenant, &contact.customer) {
                Some(row) => self.revert_contact(rows, row, contact),
                None if read_merged(rows, tenant, &contact.customer).is_some() => Err(UndoSkipReason::Merged),
                None if contact.replaced.is_some() => Err(UndoSkipReason::Deleted),
                None => Ok(()),
            },
            ImportedChange::Dnc(number, at) => match read_opt_out(rows, tenant, *number) {
                Some(entry) if entry.is_from_import() && entry.at == *at => {
                    self.opt_in(rows, (tenant, None), *number).map_err(|_| UndoSkipReason::Deleted)
                }
                Some(_) => Err(UndoSkipReason::Confirmed),
                None => Ok(()),
            },
        }
    }

    fn revert_customer(
        &mut self,
        rows: &mut dyn Rows,
        batch: &UndoBatch<'_>,
        row: &Customer,
        (version, old): (&ImportedVersion, Option<VersionContent>),
    ) -> Result<(), UndoSkipReason> {
        let (tenant, id) = (batch.tenant, &row.profile.id);
        if digest(&row.profile, row.created_at) != version.digest {
            return Err(UndoSkipReason::Edited);
        }
        let Some(replaced) = &version.replaced else {
            if !merged_into(rows, tenant, id).is_empty() {
                return Err(UndoSkipReason::Merged);
            }
            if batch.in_contact.contains(id) || has_dependants(rows, tenant, id) {
                return Err(UndoSkipReason::InUse);
            }
            while self.remove_tasks_of(rows, tenant, id) {}
            self.remove_customer_row(rows, tenant, row);
            return Ok(());
        };
        let Some(VersionContent::Customer(profile)) = old else {
            return Err(UndoSkipReason::HistoryExpired);
        };
        let written = (profile, Some(replaced.source_hashes.clone()));
        self.write_segmented_profile(rows, batch.segmenter.as_ref(), (tenant, Some(row)), written, batch.by.clone());
        if !replaced.confirmed.is_empty()
            && let Some(mut row) = read_customer(rows, tenant, id)
        {
            for (field, confirmation) in replaced.confirmed.clone() {
                row.confirmations.entry(field).or_insert(confirmation);
            }
            self.store_customer(rows, tenant, id, &row);
            self.mark_customer_dirty(tenant, id);
        }
        Ok(())
    }

    fn revert_record(
        &mut self,
        rows: &mut dyn Rows,
        batch: &UndoBatch<'_>,
        row: &Record,
        (version, old): (&ImportedVersion, Option<VersionContent>),
    ) -> Result<(), UndoSkipReason> {
        let tenant = batch.tenant;
        if digest(&row.content, row.created_at) != version.digest {
            return Err(UndoSkipReason::Edited);
        }
        let Some(replaced) = &version.replaced else {
            self.remove_record(rows, row);
            if let Some(customer) = &row.content.customer {
                self.mark_customer_dirty(tenant, customer);
            }
            return Ok(());
        };
        let Some(VersionContent::Record(mut content)) = old else {
            return Err(UndoSkipReason::HistoryExpired);
        };
        content.customer = content.customer.map(|id| canonical_id(rows, tenant, id));
        if content.customer.as_ref().is_some_and(|id| read_customer(rows, tenant, id).is_none()) {
            return Err(UndoSkipReason::Deleted);
        }
        self.write_record(rows, tenant, Some(row), content, Some(replaced.source_hashes.clone()), batch.by.clone());
        Ok(())
    }

    fn revert_contact(
        &mut self,
        rows: &mut dyn Rows,
        mut customer: Customer,
        contact: &ImportedContact,
    ) -> Result<(), UndoSkipReason> {
        let (tenant, id) = (customer.tenant.clone(), &contact.customer);
        let key_at = |at| keys::interaction(&tenant, id, at, contact.id);
        let mut writer = self.writer(rows);
        let stored = writer.read::<Interaction>(Table::Interaction, &key_at(contact.at));
        if stored.is_none_or(|stored| digest(&stored, stored.at) != contact.digest) {
            return Err(UndoSkipReason::Edited);
        }
        writer.delete(Table::Interaction, &key_at(contact.at));
        if let Some(old) = contact.replaced.as_deref() {
            writer.put(Table::Interaction, &key_at(old.at), old);
        }
        let newest = rows.scan(Table::Interaction, &keys::timeline(&tenant, id), None, 1);
        let newest = newest.first().and_then(|(_, row)| decode_row::<Interaction>(row));
        if customer.last_contact_at == Some(contact.at) {
            customer.last_contact_at = contact.last_contact_at;
        }
        customer.last_contact_at = customer.last_contact_at.max(newest.map(|row| row.at));
        self.store_customer(rows, &tenant, id, &customer);
        self.mark_customer_dirty(&tenant, id);
        Ok(())
    }
}

/// Whether deleting the customer would destroy work done since the import. Unattempted tasks do not count, because
/// campaign rules create tasks for imported customers immediately.
fn has_dependants(rows: &dyn Rows, tenant: &TenantId, id: &CustomerId) -> bool {
    let has_any = |table, prefix: Vec<u8>| !rows.scan(table, &prefix, None, 1).is_empty();
    let cases = first_cases(CaseList::Customer(id.clone()), 1);
    let tasks =
        tasks_by_index(rows, tenant, (&task_keys::by_customer(tenant, id), None), limits::TASKS_SCANNED_PER_CONTACT);
    let was_tried = |task: &Task| !task.attempts.is_empty() || task.response.message.is_some();
    has_any(Table::Interaction, keys::timeline(tenant, id))
        || has_any(Table::RecordByCustomer, keys::customer_records(tenant, id))
        || !find_cases(rows, tenant, &cases, |_| true).cases.is_empty()
        || tasks.len() == limits::TASKS_SCANNED_PER_CONTACT
        || tasks.iter().any(was_tried)
}
