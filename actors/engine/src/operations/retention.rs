//! The retention sweep: deletes expired rows according to each table's policy, in batches small enough not to delay
//! call control. It is driven by the log, so every node deletes the same rows.

use strowger_model::call::cdr::CdrRow;
use strowger_model::crm::keys;
use strowger_model::deadline::Deadline;
use strowger_model::encoding::decode_row;
use strowger_model::limits;
use strowger_model::operations::job::{Job, JobKind, MAIL_TARGET, QueueId};
use strowger_model::operations::removed_objects::{RemovedContent, RemovedRow};
use strowger_model::outbound::task::{keys as task_keys, read_task};
use strowger_model::ports::{Rows, Table};
use strowger_model::recording::RecordingRow;
use strowger_model::scan::scan_all;
use strowger_model::voicemail::mailbox::VoicemailRow;
use strowger_state::tables::acd::TASK;
use strowger_state::tables::{self, Age, AnyTable, RowRef};

use crate::Engine;

/// The order in which these tables are swept, before all others. The state hash of sealed feature levels depends on it.
const SEALED_ORDER: &[Table] = &[
    Table::Event,
    Table::Shift,
    Table::Cdr,
    Table::Recording,
    Table::LastContact,
    Table::HistoryByAge,
    Table::Task,
    Table::Audit,
];

impl Engine {
    /// Deletes expired rows from the tables in memory.
    pub(crate) fn expire_in_memory(&mut self) {
        for declaration in tables::all() {
            let table = declaration.table();
            for value in declaration.expired_in_memory(self, batch_size(table)) {
                self.release_expired(table, &value);
                declaration.replace_in_memory(self, &value, None);
            }
        }
    }

    /// Finds the expired rows on disk, and schedules the next sweep.
    pub(crate) fn find_expired(&mut self, rows: &mut dyn Rows, mut has_backlog: bool) -> Vec<RowRef> {
        let (mut expired_rows, mut delay_ms) = (Vec::new(), limits::EVENTS_PRUNE_INTERVAL_MS);
        for declaration in tables::starting_with(SEALED_ORDER) {
            let has_more = declaration.is_swept() && self.sweep_table(rows, declaration, &mut expired_rows);
            match declaration.table() {
                Table::Event if has_more => delay_ms = limits::EVENTS_PRUNE_BATCH_DELAY_MS,
                Table::Task => has_backlog |= self.find_expired_tasks(rows, &mut expired_rows),
                // So few shifts expire each day that one batch per sweep is enough.
                Table::Shift => {}
                _ => has_backlog |= has_more,
            }
        }
        if has_backlog {
            delay_ms = limits::RECORDS_PRUNE_BATCH_DELAY_MS;
        }
        self.set_deadline_in(delay_ms, Deadline::Events);
        expired_rows
    }

    /// Adds a batch of a table's expired rows. True if more may be left.
    fn sweep_table(&mut self, rows: &dyn Rows, declaration: &dyn AnyTable, expired_rows: &mut Vec<RowRef>) -> bool {
        let table = declaration.table();
        let (mut budget, mut advances_cursor) = (batch_size(table), declaration.is_append_only());
        let after = self.state.pruned.tables.get(&table).cloned();
        for (key, value) in scan_all(rows, table, Vec::new(), after) {
            // Unreadable rows are deleted only from the event table.
            match declaration.age(self, &key, &value).or((table == Table::Event).then_some(Age::Expired)) {
                None | Some(Age::Unexpired) => return false,
                Some(_) if budget == 0 => return true,
                Some(Age::Skipped) => advances_cursor = false,
                Some(Age::Expired) => {
                    if advances_cursor {
                        self.state.pruned.tables.insert(table, key.clone());
                    }
                    if table == Table::HistoryByAge {
                        expired_rows.extend(keys::parse_by_age(&key).map(|(.., key)| (Table::History, key.to_vec())));
                    }
                    self.release_expired(table, &value);
                    expired_rows.push((table, key));
                    budget -= 1;
                }
            }
            // Stop once the batch is full. Only the recording table scans on, to check whether more rows have expired;
            // sealed feature levels depend on this difference.
            if budget == 0 && table != Table::Recording {
                return true;
            }
        }
        false
    }

    /// Updates the state that depends on an expiring row.
    fn release_expired(&mut self, table: Table, value: &[u8]) -> Option<()> {
        match table {
            Table::Cdr => {
                let cdr: CdrRow = decode_row(value)?;
                let ended_at = self.state.written_at(Some(cdr.id.0), cdr.ended_at);
                self.state.meta.records_deleted_to = self.state.meta.records_deleted_to.max(ended_at);
            }
            Table::Recording => {
                self.release_flow_recording_quota(decode_row::<RecordingRow>(value)?.recorded_answer_ms())
            }
            Table::Voicemail => {
                let row: VoicemailRow = decode_row(value)?;
                if row.is_mail_due {
                    self.state
                        .batch
                        .expired_jobs
                        .push((QueueId::new(JobKind::Voicemail, MAIL_TARGET), Job::for_voicemail(&row)));
                }
                self.delete_voicemail(&row.key());
            }
            Table::Removed => {
                if let RemovedContent::User(user) = decode_row::<RemovedRow>(value)?.content {
                    self.state.batch.secrets.push((user.totp_secret(), None));
                }
            }
            _ => {}
        }
        Some(())
    }

    /// Campaign tasks expire in the order in which they ended, which is indexed per tenant.
    fn find_expired_tasks(&mut self, rows: &mut dyn Rows, expired_rows: &mut Vec<RowRef>) -> bool {
        let (limit, mut is_full) = (batch_size(Table::Task), false);
        let tenants: Vec<_> = self.state.sites.keys().cloned().collect();
        for tenant in &tenants {
            let (retention_ms, mut expired) = (TASK.retention_ms(self, Some(tenant), None), 0);
            let after = self.state.pruned.tasks.get(tenant).map(Vec::as_slice);
            for (key, _) in rows.scan(Table::TaskIndex, &task_keys::ended(tenant), after, limit) {
                if task_keys::time_of(&key).is_none_or(|at| self.retention_age(None, at) <= retention_ms) {
                    break;
                }
                self.state.pruned.tasks.insert(tenant.clone(), key.clone());
                expired += 1;
                match task_keys::id_of(&key).and_then(|id| read_task(rows, tenant, id)) {
                    Some(task) if self.retain_suppression(rows, &task, retention_ms) => {}
                    Some(task) => expired_rows.push((Table::Task, task_keys::task(tenant, task.id))),
                    // Otherwise every sweep would find the dangling entry again.
                    None => expired_rows.push((Table::TaskIndex, key)),
                }
            }
            is_full |= expired == limit;
        }
        is_full
    }
}

fn batch_size(table: Table) -> usize {
    match table {
        Table::Event => limits::EVENTS_PRUNED_PER_TICK,
        Table::AbandonedCaller => usize::MAX,
        _ => limits::RECORDS_PRUNED_PER_TICK,
    }
}
