//! Applies client retention periods and storage accounting on each retention tick.
//!
//! A client's retention period is never longer than the tenant's, so the tenant-wide sweep can ignore clients.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use strowger_model::call::cdr::CdrRow;
use strowger_model::clients::storage::{ClientStorageRow, MB, read_storage, storage_key};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{ClientName, TenantId};
use strowger_model::limits;
use strowger_model::outbound::task::{keys, read_task};
use strowger_model::ports::{Rows, Table};
use strowger_model::recording::RecordingRow;
use strowger_model::time::TimeMs;
use strowger_state::tables::acd::TASK;
use strowger_state::tables::calls::{CDR, RECORDING};

use crate::Engine;

const PAGE: usize = limits::RECORDS_PRUNED_PER_TICK;

type Client<'c> = (&'c TenantId, &'c ClientName);

impl Engine {
    /// Deletes expired rows and updates the storage alerts. Returns true if a backlog remains.
    pub(crate) fn sweep_clients(&mut self, rows: &mut dyn Rows) -> bool {
        let sites = self.state.all_sites();
        let (mut backlogs, mut alerts) = (0, BTreeMap::new());
        for site in &sites {
            for (name, spec) in site.clients.iter().filter(|(_, spec)| spec.has_storage_rules()) {
                let client = (&site.tenant, name);
                if backlogs < limits::CLIENT_SWEEPS_PER_TICK {
                    let examined = [
                        spec.records_days.map(|_| self.expire_cdrs(rows, client)),
                        spec.records_days.map(|_| self.expire_tasks(rows, client)),
                        spec.recordings_days.map(|_| self.expire_recordings(rows, client)),
                        spec.quotas.storage_mb.map(|_| self.count_recordings(rows, client)),
                    ];
                    backlogs += usize::from(examined.contains(&Some(PAGE)));
                }
                let bytes = self.storage_bytes(rows, site, name);
                let percent =
                    spec.quotas.storage_mb.and_then(|quota| bytes.checked_div(quota.saturating_mul(MB / 100)));
                if let Some(percent) = percent.filter(|used| *used >= limits::STORAGE_WARNING_PERCENT) {
                    alerts.insert(name.clone(), percent);
                }
            }
        }
        if self.state.meta.storage_alerts != alerts {
            self.state.meta.storage_alerts = alerts;
            self.recheck_recordings(|call| call.client.is_some());
        }
        backlogs > 0
    }

    /// Deletes a page of the client's expired CDRs. Like the other sweeps, it returns the number of rows examined.
    fn expire_cdrs(&mut self, rows: &mut dyn Rows, client: Client<'_>) -> usize {
        let retention_ms = CDR.retention_ms(self, Some(client.0), Some(client.1));
        let cutoff = self.retention_now().before(retention_ms);
        let mut storage = read_storage(rows, client.0, client.1);
        let old = page_after(rows, Table::Cdr, storage.cdrs_swept_to, |cdr: &CdrRow| {
            self.state.written_at(Some(cdr.id.0), cdr.ended_at) < cutoff
        });
        for cdr in &old {
            storage.cdrs_swept_to = cdr.id.0;
            if cdr.client.as_ref() != Some(client.1) {
                continue;
            }
            storage.records_deleted_to = storage.records_deleted_to.max(cdr.ended_at.min(cutoff));
            self.writer(rows).delete(Table::Cdr, &cdr.id.0.to_be_bytes());
        }
        self.save_storage(rows, client, &storage);
        old.len()
    }

    /// Deletes the client's expired campaign tasks, which hold survey answers and call list variables.
    fn expire_tasks(&mut self, rows: &mut dyn Rows, client: Client<'_>) -> usize {
        let retention_ms = TASK.retention_ms(self, Some(client.0), Some(client.1));
        let cutoff = self.retention_now().before(retention_ms);
        let mut storage = read_storage(rows, client.0, client.1);
        let (ended, after) = (keys::ended(client.0), storage.tasks_swept_to.as_deref());
        let mut old = rows.scan(Table::TaskIndex, &ended, after, PAGE);
        let is_old = |at: TimeMs| self.state.written_at(None, at) < cutoff;
        let expired = old.iter().take_while(|(key, _)| keys::time_of(key).is_some_and(is_old)).count();
        old.truncate(expired);
        for (key, _) in &old {
            storage.tasks_swept_to = Some(key.clone());
            let Some(task) = keys::id_of(key).and_then(|id| read_task(rows, client.0, id)) else {
                continue;
            };
            let owner = self.site(client.0).and_then(|site| site.client_of_campaign(site.campaign(&task.campaign)?));
            if owner == Some(client.1) && !self.retain_suppression(rows, &task, retention_ms) {
                self.remove_task(rows, task);
            }
        }
        self.save_storage(rows, client, &storage);
        old.len()
    }

    fn expire_recordings(&mut self, rows: &mut dyn Rows, client: Client<'_>) -> usize {
        let retention_ms = RECORDING.retention_ms(self, Some(client.0), Some(client.1));
        let cutoff = self.retention_now().before(retention_ms);
        let mut storage = read_storage(rows, client.0, client.1);
        let old = page_after(rows, Table::Recording, storage.recordings_swept_to, |row: &RecordingRow| {
            self.state.written_at(Some(row.id.0), row.started_at) < cutoff
        });
        if let Some(last) = old.last() {
            storage.recordings_swept_to = last.id.0;
        }
        // Saved first, because each deletion updates the row.
        self.save_storage(rows, client, &storage);
        for row in &old {
            if row.client.as_ref() == Some(client.1) && !row.is_held && !row.is_message {
                self.release_flow_recording_quota(row.recorded_answer_ms());
                self.expire_transcription_job(rows, row.id);
                self.writer(rows).delete(Table::Recording, &row.id.0.to_be_bytes());
            }
        }
        old.len()
    }

    /// Counts the recordings that predate the quota. Later ones are counted as they are written.
    fn count_recordings(&mut self, rows: &mut dyn Rows, client: Client<'_>) -> usize {
        let mut storage = read_storage(rows, client.0, client.1);
        let page = page_after(rows, Table::Recording, storage.counted_to, |_: &RecordingRow| true);
        let owned = page.iter().filter(|row| row.client.as_ref() == Some(client.1));
        storage.bytes += owned.map(RecordingRow::quota_bytes).sum::<u64>();
        storage.counted_to = page.get(PAGE - 1).map_or(u64::MAX, |last| last.id.0);
        self.save_storage(rows, client, &storage);
        page.len()
    }

    fn save_storage(&mut self, rows: &mut dyn Rows, (tenant, client): Client<'_>, row: &ClientStorageRow) {
        if read_storage(rows, tenant, client) != *row {
            self.writer(rows).put(Table::ClientStorage, &storage_key(tenant, client), row);
        }
    }
}

/// Reads up to one page of rows after `id`, stopping at the first row that is not due.
fn page_after<T: DeserializeOwned>(rows: &dyn Rows, table: Table, id: u64, is_due: impl Fn(&T) -> bool) -> Vec<T> {
    let page = rows.scan(table, &[], Some(id.to_be_bytes().as_slice()), PAGE);
    page.iter().filter_map(|(_, value)| decode_row(value)).take_while(is_due).collect()
}
