//! Merged customers: their rows move to the survivor in batches, and their ids resolve to it.
//!
//! Most customers need only one batch. A deadline is pending while rows remain, so the move continues even if the
//! requesting node fails.

use strowger_model::call::cdr::{CdrRow, read_cdr};
use strowger_model::command::Rejection;
use strowger_model::crm::case::{CaseList, find_cases};
use strowger_model::crm::customer::{index_rows, read_customer};
use strowger_model::crm::merge::{MergedRow, merged_into, read_merged};
use strowger_model::crm::record::read_record;
use strowger_model::crm::{HistorySubject, Interaction, Version, VersionContent, keys};
use strowger_model::deadline::Deadline;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CustomerId, TenantId};
use strowger_model::limits;
use strowger_model::outbound::task::{Task, keys as task_keys, read_task, tasks_by_index};
use strowger_model::ports::{Rows, Table};

use crate::Engine;
use crate::crm::cases::first_cases;

impl Engine {
    /// Continues pending merges. Only one batch is moved per log entry, so that concurrent merges do not delay call
    /// handling.
    pub(crate) fn continue_merges(&mut self, rows: &mut dyn Rows) {
        let mut due = std::mem::take(&mut self.state.batch.merges).into_iter();
        let first = due.next();
        let row = first.and_then(|(tenant, from)| read_merged(rows, &tenant, &from));
        if let Some(row) = row.filter(|row| row.is_moving) {
            self.move_merge_batch(rows, row);
        }
        for (tenant, from) in due {
            self.state.set_deadline(self.state.meta.now, Deadline::Merge(tenant, from));
        }
    }

    /// Moves the next batch of a merged customer's rows, and sets a deadline if more may remain.
    pub(crate) fn move_merge_batch(&mut self, rows: &mut dyn Rows, mut row: MergedRow) {
        let mut budget = limits::MERGE_BATCH;
        budget -= self.move_contacts(rows, &row, budget);
        budget -= self.move_records(rows, &row, budget);
        budget -= self.move_cases(rows, &row, budget);
        budget -= self.move_tasks(rows, &row, budget);
        budget -= self.move_listings(rows, &row, budget);
        row.is_moving = budget == 0;
        self.store_merged(rows, &row);
        if row.is_moving {
            let deadline = Deadline::Merge(row.tenant.clone(), row.from.clone());
            self.state.set_deadline(self.state.meta.now, deadline);
        }
        self.mark_customer_dirty(&row.tenant, &row.into);
    }

    fn move_contacts(&mut self, rows: &mut dyn Rows, row: &MergedRow, max: usize) -> usize {
        let (tenant, from, into) = (&row.tenant, &row.from, &row.into);
        let timeline = keys::timeline(tenant, from);
        let page = rows.scan(Table::Interaction, &timeline, None, max);
        for (key, value) in &page {
            self.writer(rows).delete(Table::Interaction, key);
            let Some(mut contact) = decode_row::<Interaction>(value) else {
                continue;
            };
            contact.customer = into.clone();
            let key = keys::interaction(tenant, into, contact.at, contact.id);
            self.writer(rows).put(Table::Interaction, &key, &contact);
            let cdr = contact.call.and_then(|call| read_cdr(rows, call));
            let is_source = |cdr: &CdrRow| cdr.customer.as_ref() == Some(from);
            if let Some(mut cdr) = cdr.filter(is_source) {
                cdr.customer = Some(into.clone());
                self.rewrite_cdr(rows, &cdr);
            }
        }
        page.len()
    }

    fn move_records(&mut self, rows: &mut dyn Rows, row: &MergedRow, max: usize) -> usize {
        let prefix = keys::customer_records(&row.tenant, &row.from);
        let page = rows.scan(Table::RecordByCustomer, &prefix, None, max);
        for (key, _) in &page {
            let existing =
                keys::parse_customer_record(key).and_then(|(kind, id)| read_record(rows, &row.tenant, &kind, &id));
            let existing = existing.filter(|record| record.content.customer.as_ref() == Some(&row.from));
            let Some(existing) = existing else {
                // Delete the dangling index row, which every scan would otherwise hit again.
                self.writer(rows).delete(Table::RecordByCustomer, key);
                continue;
            };
            let mut content = existing.content.clone();
            content.customer = Some(row.into.clone());
            let by = row.by.clone();
            self.write_record(rows, &row.tenant, Some(&existing), content, None, by);
        }
        page.len()
    }

    fn move_cases(&mut self, rows: &mut dyn Rows, row: &MergedRow, max: usize) -> usize {
        let search = first_cases(CaseList::Customer(row.from.clone()), max);
        let found = find_cases(rows, &row.tenant, &search, |_| true).cases;
        let count = found.len();
        for case in found {
            self.move_case_to_customer(rows, case, (&row.into, row.by.clone()));
        }
        count
    }

    fn move_tasks(&mut self, rows: &mut dyn Rows, row: &MergedRow, max: usize) -> usize {
        let prefix = task_keys::by_customer(&row.tenant, &row.from);
        let tasks = tasks_by_index(rows, &row.tenant, (&prefix, None), max);
        for before in &tasks {
            let mut task = before.clone();
            task.customer = Some(row.into.clone());
            // The main number is now the surviving customer's.
            task.is_main_number = false;
            self.write_task(rows, Some(before), task);
            if let Some(task) = read_task(rows, &row.tenant, before.id) {
                self.end_duplicate_task(rows, &row.into, &task);
            }
        }
        tasks.len()
    }

    /// Ends one of two open tasks in the same campaign, so that the merged customer is not called twice. Tasks for a
    /// case and tasks in progress are never ended. Otherwise, a task agreed with the customer is the one kept.
    fn end_duplicate_task(&mut self, rows: &mut dyn Rows, into: &CustomerId, task: &Task) {
        if !task.state.is_open() {
            return;
        }
        let prefix = task_keys::by_customer(&task.tenant, into);
        let tasks = tasks_by_index(rows, &task.tenant, (&prefix, None), limits::TASKS_SCANNED_PER_CONTACT);
        let mut tasks = tasks.into_iter();
        let other = tasks.find(|other| {
            let is_same_campaign = other.campaign == task.campaign && other.state.is_open();
            is_same_campaign && other.id != task.id
        });
        let can_end = |task: &Task| task.case.is_none() && !task.is_in_progress();
        let is_promised = |task: &Task| task.agent.is_some() || task.agreed_callback.is_some();
        let duplicate = match other {
            Some(other) if can_end(&other) && is_promised(task) && !is_promised(&other) => Some(other),
            Some(_) if can_end(task) => Some(task.clone()),
            other => other.filter(can_end),
        };
        if let Some(duplicate) = duplicate {
            let reason = "the same person has another task there";
            self.end_task(rows, duplicate, reason.to_owned());
        }
    }

    /// Moves campaign listing markers, so that rules do not list the customer again under the new id.
    fn move_listings(&mut self, rows: &mut dyn Rows, row: &MergedRow, max: usize) -> usize {
        let prefix = task_keys::listings_by_customer(&row.tenant, &row.from);
        let target_prefix = task_keys::listings_by_customer(&row.tenant, &row.into);
        let page = rows.scan(Table::TaskIndex, &prefix, None, max);
        for (key, at) in &page {
            let campaign = key.get(prefix.len()..).unwrap_or_default();
            let new = [target_prefix.as_slice(), campaign].concat();
            let existing = rows.get(Table::TaskIndex, &new);
            let mut writer = self.writer(rows);
            writer.delete(Table::TaskIndex, key);
            // Both are encoded times, which sort chronologically.
            if existing.is_none_or(|existing| existing < *at) {
                writer.put_bytes(Table::TaskIndex, &new, at.clone());
            }
        }
        page.len()
    }

    /// Frees a merged id for a new customer, for when the two were not the same person after all. This must be
    /// deliberate, so the expected version must be 0. Returns the id's last version.
    pub(crate) fn reuse_merged_id(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (id, exists, expected): (&CustomerId, bool, Option<u64>),
    ) -> Result<Option<u64>, Rejection> {
        let merged = if exists { None } else { read_merged(rows, tenant, id) };
        let Some(row) = merged else {
            return Ok(None);
        };
        if row.is_moving || expected != Some(0) {
            return Err(merged_rejection(&row));
        }
        let mut writer = self.writer(rows);
        for key in row.keys() {
            writer.delete(Table::Merged, &key);
        }
        Ok(Some(row.version))
    }

    /// Continues a new customer's version numbers after the last version under this id. Returns the new version.
    pub(crate) fn resume_version_history(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (id, last): (&CustomerId, Option<u64>),
    ) -> u64 {
        let Some((last, mut customer)) = last.zip(read_customer(rows, tenant, id)) else {
            return 1;
        };
        customer.version = last + 1;
        self.store_customer(rows, tenant, id, &customer);
        customer.version
    }

    /// Removes one of the customers merged into a customer being deleted. Returns true if it made progress, in which
    /// case more may remain.
    pub(crate) fn remove_next_merged(&mut self, rows: &mut dyn Rows, tenant: &TenantId, id: &CustomerId) -> bool {
        let Some(row) = merged_into(rows, tenant, id).into_iter().next() else {
            return false;
        };
        if row.is_moving {
            self.move_merge_batch(rows, row);
            return true;
        }
        let subject = HistorySubject::Customer(row.from.clone());
        if self.state.batch.needs_wipe {
            self.wipe_former_id(rows, &row);
        }
        self.delete_versions(rows, tenant, &subject);
        let mut writer = self.writer(rows);
        for key in row.keys() {
            writer.delete(Table::Merged, &key);
        }
        true
    }

    /// Wipes a former id's rows. They are already deleted, but may persist in old files on disk; deleting them again
    /// forces those key ranges to be rewritten.
    fn wipe_former_id(&mut self, rows: &mut dyn Rows, row: &MergedRow) {
        let (tenant, from) = (&row.tenant, &row.from);
        let max = usize::try_from(limits::VERSIONS_RETAINED).unwrap_or(usize::MAX);
        let history = keys::history(tenant, &HistorySubject::Customer(from.clone()));
        let versions = rows.scan(Table::History, &history, None, max);
        let mut targets = vec![(Table::Customer, keys::customer(tenant, from))];
        for (_, version) in &versions {
            let content = decode_row::<Version>(version).map(|version| version.content);
            if let Some(VersionContent::Customer(profile)) = content {
                targets.extend(index_rows(tenant, &profile));
            }
        }
        // These two keys span the key range of all the customer's contacts.
        let timeline = keys::timeline(tenant, from);
        let end = [timeline.as_slice(), &[u8::MAX; 16]].concat();
        targets.extend([timeline, end].map(|key| (Table::Interaction, key)));
        let mut writer = self.writer(rows);
        for (table, key) in targets {
            writer.delete(table, &key);
        }
    }

    pub(crate) fn store_merged(&mut self, rows: &mut dyn Rows, row: &MergedRow) {
        let [key, index_key] = row.keys();
        let mut writer = self.writer(rows);
        writer.put(Table::Merged, &key, row);
        writer.put_bytes(Table::Merged, &index_key, Vec::new());
    }
}

pub(crate) fn merged_rejection(row: &MergedRow) -> Rejection {
    let (from, into) = (&row.from, &row.into);
    Rejection::Conflict(format!("customer {from} was merged into {into}: change that one"))
}
