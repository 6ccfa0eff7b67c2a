//! Deletes old rows, in portions so small that call control does not wait for them: events after a
//! day, call records after the days their tenant's site keeps them, and the audit trail after the
//! same days. Recordings have days of their own, and stay while somebody holds them. The log decides when
//! to look, and for what, so every node deletes the same.
//!
//! Together with a record go its index by call and the explanations of its offers. Former versions of customers
//! and records are kept as long as call records, and so are tasks of campaigns that have ended. Figures stay. So do
//! the contacts of a customer, until the customer is removed.

use std::collections::BTreeMap;
use std::fmt;

use crate::acd::last_contact::contact_period;
use crate::call::cdr::CdrRow;
use crate::crm::keys;
use crate::ids::{TenantId, mint};
use crate::limits;
use crate::operations::event::{EventRow, event_position};
use crate::outbound::task::{keys as task_keys, read_task};
use crate::ports::{Rows, Table};
use crate::recording::RecordingRow;
use crate::security::access::AuditRow;
use crate::state::engine::store::Writer;
use crate::state::{Deadline, State, decode_row};

/// Rows read at once.
const PAGE: usize = 1_024;

/// How far old records are deleted. It saves reading over the remains of deleted rows and
/// changes no result, so it differs between nodes and is not shown with the state.
#[derive(Default)]
pub(crate) struct Pruned {
    records: Option<Vec<u8>>,
    audit: Option<Vec<u8>>,
    recordings: Option<Vec<u8>>,
    contacts: Option<Vec<u8>>,
    versions: Option<Vec<u8>>,
    tasks: BTreeMap<TenantId, Vec<u8>>,
}

impl fmt::Debug for Pruned {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("Pruned")
    }
}

/// Rows that are deleted with the entry being applied.
#[derive(Debug, Default)]
pub(crate) struct Old(Vec<(Table, Vec<u8>)>);

impl Old {
    /// Deletes them.
    pub(crate) fn delete(&self, writer: &mut Writer<'_>) {
        for (table, key) in &self.0 {
            writer.delete(*table, key);
        }
    }
}

impl State {
    /// Finds what is old, and says when to look again.
    pub(crate) fn find_old(&mut self, rows: &dyn Rows, has_backlog: bool) -> Old {
        let now = self.meta.now;
        let events = old_events(rows, self);
        let mut next = if events.len() == limits::EVENTS_PRUNED_PER_TICK {
            limits::EVENTS_PRUNE_AGAIN_MS
        } else {
            limits::EVENTS_PRUNE_EVERY_MS
        };
        let mut old: Vec<_> = events.into_iter().map(|key| (Table::Event, key)).collect();
        old.extend(self.expired_shifts(rows));
        let more_records = self.find_old_records(rows, &mut old);
        let more_recordings = self.find_old_recordings(rows, &mut old);
        let more_contacts = self.find_old_contacts(rows, &mut old);
        let more_versions = self.find_old_versions(rows, &mut old);
        let more_tasks = self.find_old_tasks(rows, &mut old);
        let more = more_records || more_recordings || more_contacts || more_versions || more_tasks;
        if self.find_old_audit(rows, &mut old) || more || has_backlog {
            next = limits::RECORDS_PRUNE_AGAIN_MS;
        }
        self.at(now.plus(next), Deadline::Events);
        Old(old)
    }

    /// Adds the oldest records whose time is over; true when more may be left. They lie in the
    /// order in which calls ended, so the first that stays ends the search.
    fn find_old_records(&mut self, rows: &dyn Rows, old: &mut Vec<(Table, Vec<u8>)>) -> bool {
        let wanted = limits::RECORDS_PRUNED_PER_TICK;
        // No record is left before the last one deleted, and reading over deleted rows takes long.
        let page = rows.scan(Table::Cdr, &[], self.pruned.records.as_deref(), wanted);
        let mut gone = 0;
        for (key, value) in page {
            let Some(cdr) = decode_row::<CdrRow>(&value) else {
                break;
            };
            let days = self
                .site(&cdr.tenant)
                .map_or(limits::RECORDS_DAYS, |site| site.records_days);
            if self.retention_age(Some(cdr.id.0), cdr.ended_at) <= u64::from(days) * limits::DAY_MS
            {
                break;
            }
            old.extend(cdr_dependants(rows, &cdr));
            self.pruned.records = Some(key.clone());
            let ended_at = self.meta.clock.written_at(Some(cdr.id.0), cdr.ended_at);
            self.meta.records_deleted_to = self.meta.records_deleted_to.max(ended_at);
            old.push((Table::Cdr, key));
            gone += 1;
        }
        gone == wanted
    }

    /// The same for recordings. Those that are held stay among them, and are passed over.
    fn find_old_recordings(&mut self, rows: &dyn Rows, old: &mut Vec<(Table, Vec<u8>)>) -> bool {
        let wanted = limits::RECORDS_PRUNED_PER_TICK;
        let (mut gone, mut are_first) = (0, true);
        let mut after = self.pruned.recordings.clone();
        loop {
            let page = rows.scan(Table::Recording, &[], after.as_deref(), wanted);
            let is_last = page.len() < wanted;
            for (key, value) in page {
                let Some(row) = decode_row::<RecordingRow>(&value) else {
                    return false;
                };
                let site = self.site(&row.tenant);
                let days = site.map_or(limits::RECORDINGS_DAYS, |site| site.recordings.days);
                let is_old = self.retention_age(Some(row.id.0), row.began_at)
                    > u64::from(days) * limits::DAY_MS;
                if !is_old || gone == wanted {
                    return is_old;
                }
                after = Some(key.clone());
                // Messages are deleted with their mailbox rows.
                let stays = row.is_held || row.is_message;
                are_first &= !stays;
                if stays {
                    continue;
                }
                if are_first {
                    self.pruned.recordings = Some(key.clone());
                }
                self.free_words(row.spoken_ms());
                old.push((Table::Recording, key));
                gone += 1;
            }
            if is_last {
                return false;
            }
        }
    }

    /// The same for the answers that callers got in queues, once they say nothing about callers who come
    /// again.
    fn find_old_contacts(&mut self, rows: &dyn Rows, old: &mut Vec<(Table, Vec<u8>)>) -> bool {
        let wanted = limits::RECORDS_PRUNED_PER_TICK;
        let keep_from = contact_period(self.retention_now().before(limits::RESOLVED_MS));
        let page = rows.scan(Table::Contact, &[], self.pruned.contacts.as_deref(), wanted);
        let keys = page.into_iter().map(|(key, _)| key);
        let gone: Vec<Vec<u8>> = keys.take_while(|key| key[..] < keep_from[..]).collect();
        if let Some(last) = gone.last() {
            self.pruned.contacts = Some(last.clone());
        }
        let is_full = gone.len() == wanted;
        old.extend(gone.into_iter().map(|key| (Table::Contact, key)));
        is_full
    }

    /// The same for former versions of customers and records, in the order in which they ended.
    fn find_old_versions(&mut self, rows: &dyn Rows, old: &mut Vec<(Table, Vec<u8>)>) -> bool {
        let wanted = limits::RECORDS_PRUNED_PER_TICK;
        let after = self.pruned.versions.as_deref();
        let page = rows.scan(Table::HistoryByAge, &[], after, wanted);
        let mut gone = 0;
        for (key, _) in page {
            let Some((tenant, until, version)) = keys::aged(&key) else {
                break;
            };
            let site = self.site(&tenant);
            let days = site.map_or(limits::RECORDS_DAYS, |site| site.records_days);
            if self.retention_age(None, until) <= u64::from(days) * limits::DAY_MS {
                break;
            }
            old.push((Table::History, version.to_vec()));
            self.pruned.versions = Some(key.clone());
            old.push((Table::HistoryByAge, key));
            gone += 1;
        }
        gone == wanted
    }

    /// The same for tasks of campaigns, in the order in which they ended. The figures of campaigns stay.
    fn find_old_tasks(&mut self, rows: &dyn Rows, old: &mut Vec<(Table, Vec<u8>)>) -> bool {
        let wanted = limits::RECORDS_PRUNED_PER_TICK;
        let mut pruned = std::mem::take(&mut self.pruned.tasks);
        let mut is_full = false;
        for (tenant, row) in &self.sites {
            let days = row.site.records_days.max(limits::TASKS_DAYS);
            let kept_ms = u64::from(days) * limits::DAY_MS;
            let after = pruned.get(tenant).map(Vec::as_slice);
            let page = rows.scan(Table::TaskIndex, &task_keys::ended(tenant), after, wanted);
            let is_old = |key: &[u8]| {
                task_keys::time_of(key).is_some_and(|at| self.retention_age(None, at) > kept_ms)
            };
            let gone = page
                .iter()
                .map(|(key, _)| key)
                .take_while(|key| is_old(key));
            let gone: Vec<&Vec<u8>> = gone.collect();
            is_full |= gone.len() == wanted;
            if let Some(last) = gone.last() {
                pruned.insert(tenant.clone(), last.to_vec());
            }
            for key in gone {
                let task = task_keys::id_of(key).and_then(|id| read_task(rows, tenant, id));
                let Some(task) = task else {
                    // The row leads nowhere, and would be found again and again.
                    old.push((Table::TaskIndex, key.clone()));
                    continue;
                };
                let index = task_keys::index_rows(&task).into_iter();
                old.extend(index.map(|key| (Table::TaskIndex, key)));
                old.push((Table::Task, task_keys::task(tenant, task.id)));
            }
        }
        self.pruned.tasks = pruned;
        is_full
    }

    /// The same for the audit trail. It is kept as long as the call records of the tenant that
    /// keeps them longest.
    fn find_old_audit(&mut self, rows: &dyn Rows, old: &mut Vec<(Table, Vec<u8>)>) -> bool {
        let wanted = limits::RECORDS_PRUNED_PER_TICK;
        let days = self.sites.values().map(|row| row.site.records_days);
        let days = days.max().unwrap_or(limits::RECORDS_DAYS);
        let kept_ms = u64::from(days) * limits::DAY_MS;
        let page = rows.scan(Table::Audit, &[], self.pruned.audit.as_deref(), wanted);
        let gone = page.into_iter().take_while(|(key, value)| {
            let id = key.first_chunk().copied().map(u64::from_be_bytes);
            decode_row::<AuditRow>(value)
                .is_some_and(|entry| self.retention_age(id, entry.at) > kept_ms)
        });
        let gone: Vec<Vec<u8>> = gone.map(|(key, _)| key).collect();
        if let Some(last) = gone.last() {
            self.pruned.audit = Some(last.clone());
        }
        let is_full = gone.len() == wanted;
        old.extend(gone.into_iter().map(|key| (Table::Audit, key)));
        is_full
    }
}

/// The index row and routing explanations that are deleted with a CDR.
pub(crate) fn cdr_dependants(rows: &dyn Rows, cdr: &CdrRow) -> Vec<(Table, Vec<u8>)> {
    let call = cdr.call.0.to_be_bytes();
    let mut old = vec![(Table::CdrByCall, call.to_vec())];
    let mut after: Option<Vec<u8>> = None;
    loop {
        let page = rows.scan(Table::Explanation, &call, after.as_deref(), PAGE);
        let read = page.len();
        after = page.last().map(|(key, _)| key.clone());
        old.extend(page.into_iter().map(|(key, _)| (Table::Explanation, key)));
        if read < PAGE {
            return old;
        }
    }
}

/// Keys of the events that may go now, oldest first.
fn old_events(rows: &dyn Rows, state: &State) -> Vec<Vec<u8>> {
    let mut old: Vec<Vec<u8>> = Vec::new();
    while old.len() < limits::EVENTS_PRUNED_PER_TICK {
        let wanted = PAGE.min(limits::EVENTS_PRUNED_PER_TICK - old.len());
        let page = rows.scan(Table::Event, &[], old.last().map(Vec::as_slice), wanted);
        let read = page.len();
        let stale = page.into_iter().take_while(|(key, value)| {
            let id = event_position(key).map(|(index, _)| mint(index, u16::MAX));
            let is_old =
                |event: EventRow| state.retention_age(id, event.at) > limits::EVENTS_KEPT_MS;
            id.is_some() && decode_row(value).is_none_or(is_old)
        });
        let before = old.len();
        old.extend(stale.map(|(key, _)| key));
        if read < wanted || old.len() < before + read {
            break;
        }
    }
    old
}
