//! Rows of the replicated state: those that an entry touched are encoded and written at its end,
//! and all are read back at start and after a snapshot.
//!
//! A value that cannot be read is a broken invariant of this program or of its disk,
//! never input from outside.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde::de::DeserializeOwned;
use strowger_model::acd::agent_span::AgentSpanRow;
use strowger_model::acd::explanation::RoutingExplanation;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{CallRow, Cause, Disposition};
use strowger_model::clients::storage::{ClientStorageRow, storage_key};
use strowger_model::crm::DataSubject;
use strowger_model::deadline::Deadline;
use strowger_model::desktop::notes::SummaryEntry;
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::fax::FaxAttempt;
use strowger_model::ids::{AgentId, CallId, CustomerId, Extension, RecordingId, TenantKey};
use strowger_model::operations::event::{EventRow, Value};
use strowger_model::operations::job::{Job, QueueId};
use strowger_model::ports::{Rows, Table};
use strowger_model::recording::RecordingRow;
use strowger_model::recording::archive::TombstoneRow;
use strowger_model::security::access::{AuditRow, Role};
use strowger_model::statistics::counted::CountedFact;
use strowger_model::time::TimeMs;
use strowger_model::{conversation, limits, quality};

use crate::crm::{DirtyCustomers, PendingCaseWork, PendingCrmCalls};
use crate::statistics::QueueContact;
use crate::{State, Wake, tables};

/// An outbound fax call, with the reason if it was not answered.
pub type FaxEnd = (CallId, FaxAttempt, Option<(Disposition, Cause)>);

/// Everything that one entry has done, beside the changes that the tables note themselves.
#[derive(Debug, Default)]
pub struct Batch {
    pub minted: u16,
    /// Nothing is stored, so explanations need not name agents.
    pub is_dry_run: bool,
    /// Agents whose state shown may have changed with the command being applied.
    pub noted: BTreeSet<TenantKey<AgentId>>,
    pub deadlines: Vec<(TimeMs, Deadline, bool)>,
    /// Sealed secrets to keep, or to delete.
    pub secrets: Vec<(TenantKey<Extension>, Option<Vec<u8>>)>,
    pub cdrs: Vec<CdrRow>,
    pub agent_spans: Vec<AgentSpanRow>,
    /// The final rows of ended calls, for the machine's observer.
    pub closed_calls: Vec<CallRow>,
    /// The headers of AMI user events, for the machine's observer.
    pub user_events: Vec<Vec<(String, String)>>,
    /// Recordings that begin, or whose calls end.
    pub recordings: Vec<RecordingRow>,
    /// Recordings that a caller has refused.
    pub unrecorded: Vec<RecordingId>,
    /// Training calls that have ended.
    pub training: Vec<strowger_model::training::TrainingRow>,
    /// Records whose contact is on the customer's timeline.
    pub recorded: usize,
    /// Callers who have come to a queue, or were answered there.
    pub contacts: Vec<QueueContact>,
    /// Everything written so far by commands that write rows at once.
    pub written: blake3::Hasher,
    pub explanations: Vec<RoutingExplanation>,
    pub conversations: conversation::index::PendingConversationWork,
    /// An outbound fax may be due.
    pub fax_due: bool,
    /// Outbound fax calls that have ended.
    pub fax_ends: Vec<FaxEnd>,
    pub events: Vec<EventRow>,
    /// The call that was last sent to a menu or flow, and how often in a row.
    pub guided: (CallId, u32),
    pub compare: bool,
    pub prune: bool,
    /// Undelivered jobs whose content this sweep deletes.
    pub expired_jobs: Vec<(QueueId, Job)>,
    pub wakes: Vec<Wake>,
    /// The name of the person or program whose command is being applied, if it is one's.
    pub author: Option<String>,
    /// The role of that token.
    pub role: Option<Role>,
    /// The author's token or session; `None` for the admin token.
    pub token: Option<strowger_model::ids::TokenId>,
    /// Entries of the audit trail with their keys, beside those of commands.
    pub audits: Vec<(u64, AuditRow)>,
    /// The command goes on with what an earlier one has begun, which is in the audit trail already.
    pub is_continued: bool,
    /// Written about calls whose records are there, or will be at the end of the command.
    pub written_later: Vec<(CallId, SummaryEntry)>,
    /// Wrap-ups that are over, of calls whose records are there, or will be at the end of the command.
    pub wrapped: Vec<(CallId, CountedFact)>,
    /// Calls whose customers stay in a company's own system.
    pub own_crm: PendingCrmCalls,
    /// Contacts to sample, and reviews to open.
    pub reviews: quality::review::ReviewIntake,
    /// Customers whom flows have named for calls.
    pub identified: Vec<(CallId, CustomerId)>,
    /// Cases that the command being applied has to look at.
    pub cases: PendingCaseWork,
    pub case_actions: crate::crm::TriggeredActions,
    /// Talks whose required customer fields the command being applied has to check.
    pub required_fields: BTreeMap<(TenantKey<AgentId>, CallId), strowger_model::desktop::session::LastTalk>,
    /// Customers to whom something has happened, and how the numbers of their standings have changed.
    pub touched: DirtyCustomers,
    /// Waiting calls of which a deadline has passed: those of silent strangers are looked at.
    pub silent: Vec<CallId>,
    /// Customers who were merged, and of whom something still has to go over.
    pub merges: BTreeSet<TenantKey<CustomerId>>,
    /// The changes of the import batch being applied, if it is journalled.
    pub imported: Option<Vec<strowger_model::crm::journal::ImportedChange>>,
    /// Undos whose next batch is due.
    pub undos: Vec<TenantKey<strowger_model::ids::ImportRunId>>,
    /// Calls for which tasks are wanted, or in which customers want no more calls.
    pub tasks: crate::outbound::PendingTaskCalls,
    /// Rows of this entry have spoken of somebody who is erased: what they said is to leave the disks.
    pub erases: bool,
    /// The person of whom the command being applied has erased the last row.
    pub forgotten: Option<DataSubject>,
    /// What the command being applied has erased.
    pub erased: BTreeMap<Table, strowger_model::crm::erasure::RowCounts>,
}

/// Whether this program can read a stored row. Loading skips a row that it cannot read, so a
/// program that examines stored data has to ask.
pub fn is_readable(table: Table, key: &[u8], value: &[u8]) -> bool {
    tables::declaration(table).is_readable(key, value)
}

pub fn truncate_for_audit(mut text: String) -> String {
    let end = text.floor_char_boundary(limits::AUDIT_TEXT_BYTES);
    text.truncate(end);
    text
}

/// Writes rows, keeps the running hash, and notes the recordings whose rows change.
pub struct Writer<'a> {
    pub rows: &'a mut dyn Rows,
    pub hasher: &'a mut blake3::Hasher,
    pub wakes: &'a mut Vec<Wake>,
    /// The rows have spoken of somebody who is erased.
    pub erases: bool,
}

impl Writer<'_> {
    pub fn put<T: Serialize>(&mut self, table: Table, key: &[u8], row: &T) {
        self.put_bytes(table, key, encode_row(row));
    }

    pub fn put_bytes(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        self.note(1, table, key);
        if self.erases {
            self.rows.wipe_later(table, key);
        }
        self.hasher.update(&value);
        self.wake(table, key, Some(value.as_slice()));
        self.rows.put(table, key, value);
    }

    /// Replaces a row's `old` index keys with `new`, writing only the difference.
    pub fn update_index(&mut self, table: Table, old: &[Vec<u8>], new: &[Vec<u8>]) {
        for key in old.iter().filter(|key| !new.contains(key)) {
            self.delete(table, key);
        }
        for key in new.iter().filter(|key| !old.contains(key)) {
            self.put_bytes(table, key, Vec::new());
        }
    }

    /// The row at `key`, what this entry wrote included.
    pub fn read<T: DeserializeOwned>(&self, table: Table, key: &[u8]) -> Option<T> {
        read_row(self.rows, table, key)
    }

    pub fn delete(&mut self, table: Table, key: &[u8]) {
        if table == Table::Recording
            && let Some(row) = self.read::<RecordingRow>(table, key)
        {
            self.count_storage(&row, u64::saturating_sub);
            if let Some(mut call) = strowger_model::training::TrainingRow::read(&*self.rows, row.call) {
                (_, call.final_score) = call.review(&*self.rows);
                self.put(Table::Training, &row.call.0.to_be_bytes(), &call);
            }
            // Sealed levels hash this before the tombstone.
            self.delete_children(table, key, Some(Table::Transcript));
            if let Some(object) = row.archive {
                self.tombstone(object.name);
            }
        }
        // A conversation also leaves its table when it closes, so `delete_conversation` cascades.
        if table != Table::Conversation {
            self.delete_children(table, key, None);
        }
        self.note(0, table, key);
        if self.erases {
            self.rows.wipe_later(table, key);
        }
        self.wake(table, key, None);
        self.rows.delete(table, key);
    }

    /// Deletes the rows that cascade from a row: all, or only those of one table.
    pub fn delete_children(&mut self, parent: Table, key: &[u8], only: Option<Table>) {
        for (table, keys) in tables::children(parent) {
            if only.is_none_or(|only| only == *table) {
                for child in keys(&*self.rows, key) {
                    self.delete(*table, &child);
                }
            }
        }
    }

    /// Adds a recording to its client's storage use, or subtracts it.
    pub(crate) fn count_storage(&mut self, recording: &RecordingRow, operation: fn(u64, u64) -> u64) {
        self.update_storage(recording, |row| {
            if recording.id.0 <= row.counted_to {
                row.bytes = operation(row.bytes, recording.quota_bytes());
            }
        });
    }

    /// Changes the storage row of a recording's client, if it has one.
    pub fn update_storage(&mut self, recording: &RecordingRow, change: impl FnOnce(&mut ClientStorageRow)) {
        let Some(client) = &recording.client else {
            return;
        };
        let key = storage_key(&recording.tenant, client);
        if let Some(mut row) = self.read(Table::ClientStorage, &key) {
            change(&mut row);
            self.put(Table::ClientStorage, &key, &row);
        }
    }

    /// Queues an archive object for deletion.
    pub fn tombstone(&mut self, name: String) {
        let row = TombstoneRow { name };
        self.put(Table::Tombstone, row.name.as_bytes(), &row);
    }

    /// Wakes the nodes if the row of a recording gets another value, or goes: they have its sound.
    fn wake(&mut self, table: Table, key: &[u8], value: Option<&[u8]>) {
        if table != Table::Recording || self.rows.get(table, key).as_deref() == value {
            return;
        }
        if let Ok(id) = <[u8; 8]>::try_from(key) {
            let id = RecordingId(u64::from_be_bytes(id));
            self.wakes.push(Wake::Recording(id));
        }
    }

    fn note(&mut self, what: u8, table: Table, key: &[u8]) {
        let length = u32::try_from(key.len()).unwrap_or(u32::MAX);
        self.hasher.update(&[what, table as u8]);
        self.hasher.update(&length.to_be_bytes());
        self.hasher.update(key);
    }
}

impl State {
    /// Notes an event of the entry being applied. If it follows from the command of a person or
    /// program, it names the author.
    pub fn event(
        &mut self,
        kind: &str,
        entity: impl ToString,
        fields: impl IntoIterator<Item = (&'static str, Value)>,
    ) {
        let entity = entity.to_string();
        // Receivers count `call.*` events as production traffic.
        let is_training = |id: strowger_model::ids::CallId| self.calls.get(&id).is_some_and(|call| call.is_training());
        if kind.starts_with("call.") && entity.parse().is_ok_and(is_training) {
            return;
        }
        let author = self.batch.author.as_deref().map(Value::from);
        let author = author.map(|author| ("author", author));
        self.batch.events.push(EventRow {
            at: self.meta.now,
            kind: kind.to_owned(),
            entity,
            fields: fields.into_iter().chain(author).map(|(name, value)| (name.to_owned(), value)).collect(),
        });
    }

    /// Writes rows at once, not at the end of the entry.
    pub fn writer<'a>(&'a mut self, rows: &'a mut dyn Rows) -> Writer<'a> {
        Writer { rows, hasher: &mut self.batch.written, wakes: &mut self.batch.wakes, erases: self.batch.erases }
    }
}

pub fn timer_of(key: &[u8]) -> Option<(TimeMs, Deadline)> {
    let (due, deadline) = key.split_at_checked(8)?;
    let due = TimeMs(u64::from_be_bytes(due.try_into().ok()?));
    Some((due, strowger_model::encoding::decode(deadline).ok()?))
}

/// The row at `key`; `None` if it is missing or unreadable.
pub fn read_row<T: DeserializeOwned>(rows: &dyn Rows, table: Table, key: &[u8]) -> Option<T> {
    decode_row(&rows.get(table, key)?)
}
