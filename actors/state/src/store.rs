//! Persistence of the replicated state. The rows that an entry touches are encoded and written at its end; all rows are
//! loaded at startup and after a snapshot.
//!
//! An unreadable value indicates a bug or disk corruption, never bad external input.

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
use strowger_model::operations::change_log::Changed;
use strowger_model::operations::event::{EventRow, Value};
use strowger_model::operations::job::{Job, QueueId};
use strowger_model::ports::{Rows, Table};
use strowger_model::recording::RecordingRow;
use strowger_model::recording::archive::TombstoneRow;
use strowger_model::security::access::{AuditRow, Role};
use strowger_model::statistics::counted_event::CountedEvent;
use strowger_model::time::TimeMs;
use strowger_model::{conversation, limits, quality};

use crate::crm::{DirtyCustomers, PendingCaseWork, PendingCrmCalls};
use crate::statistics::QueueContact;
use crate::{State, Wake, tables};

/// Enough for the rows of a typical entry.
const HASH_INPUT_BYTES: usize = 8 << 10;

/// An outbound fax call, with the reason if it was not answered.
pub type FaxEnd = (CallId, FaxAttempt, Option<(Disposition, Cause)>);

/// The pending effects of one log entry, other than the row changes that tables track themselves.
#[derive(Debug, Default)]
pub struct Batch {
    pub minted: u16,
    /// True if nothing will be stored, in which case routing explanations need not name agents.
    pub is_dry_run: bool,
    /// Agents whose displayed state the current command may have changed.
    pub dirty_agents: BTreeSet<TenantKey<AgentId>>,
    pub deadlines: Vec<(TimeMs, Deadline, bool)>,
    /// Sealed secrets to store, or to delete if `None`.
    pub secrets: Vec<(TenantKey<Extension>, Option<Vec<u8>>)>,
    pub cdrs: Vec<CdrRow>,
    pub agent_spans: Vec<AgentSpanRow>,
    /// The final rows of ended calls, for the state machine's observer.
    pub closed_calls: Vec<CallRow>,
    /// The headers of AMI user events, for the state machine's observer.
    pub user_events: Vec<Vec<(String, String)>>,
    /// Recordings that have started, or whose calls have ended.
    pub recordings: Vec<RecordingRow>,
    /// Recordings to delete, for example after a caller opts out.
    pub discarded_recordings: Vec<RecordingId>,
    /// Training calls that have ended.
    pub training: Vec<strowger_model::training::TrainingRow>,
    /// How many of `cdrs` have been added to customer timelines.
    pub cdrs_on_timeline: usize,
    /// Calls that have entered a queue, or were answered in it.
    pub contacts: Vec<QueueContact>,
    /// The state hash's input from the rows that commands have written directly. BLAKE3 is several times faster on one
    /// long input than on its pieces.
    pub hash_input: Vec<u8>,
    pub explanations: Vec<RoutingExplanation>,
    pub conversations: conversation::index::PendingConversationWork,
    /// An outbound fax may be due.
    pub fax_due: bool,
    /// Outbound fax calls that have ended.
    pub fax_ends: Vec<FaxEnd>,
    pub events: Vec<EventRow>,
    /// The call last routed to an IVR menu or flow, and how many times in a row.
    pub ivr_hops: (CallId, u32),
    pub compare: bool,
    pub prune: bool,
    /// Undelivered jobs whose content this sweep deletes.
    pub expired_jobs: Vec<(QueueId, Job)>,
    pub wakes: Vec<Wake>,
    /// The user or API client that issued the current command, if any.
    pub author: Option<String>,
    /// The author's role.
    pub role: Option<Role>,
    /// The author's token or session; `None` for the admin token.
    pub token: Option<strowger_model::ids::TokenId>,
    /// Audit log entries with their keys, in addition to those of commands.
    pub audits: Vec<(u64, AuditRow)>,
    /// The command continues an earlier one that is already in the audit log.
    pub is_continued: bool,
    /// Summary entries for calls whose CDRs exist, or will by the end of the command.
    pub late_summaries: Vec<(CallId, SummaryEntry)>,
    /// Finished wrap-ups of calls whose CDRs exist, or will by the end of the command.
    pub finished_wrap_ups: Vec<(CallId, CountedEvent)>,
    /// Calls that need an external CRM lookup or write-back.
    pub external_crm: PendingCrmCalls,
    /// Contacts to sample, and reviews to open.
    pub reviews: quality::review::ReviewIntake,
    /// Customers identified by IVR flows.
    pub identified: Vec<(CallId, CustomerId)>,
    /// Cases that the current command has to process.
    pub cases: PendingCaseWork,
    pub case_actions: crate::crm::TriggeredActions,
    /// Agent calls whose required customer fields the current command has to check.
    pub required_fields: BTreeMap<(TenantKey<AgentId>, CallId), strowger_model::desktop::session::LastCall>,
    /// Customers to re-segment, and the changes to segment counts.
    pub dirty_customers: DirtyCustomers,
    /// Queued calls whose deadline has fired, to be checked for unauthenticated callers who have sent no media.
    pub silent_guest_checks: Vec<CallId>,
    /// Merged customers whose data has not been fully moved yet.
    pub merges: BTreeSet<TenantKey<CustomerId>>,
    /// The changes of the import batch being applied, if it is journalled.
    pub imported: Option<Vec<strowger_model::crm::undo_journal::ImportedChange>>,
    /// Import undo operations whose next batch is due.
    pub undos: Vec<TenantKey<strowger_model::ids::ImportRunId>>,
    /// Calls that affect campaigns, such as task requests and opt-outs.
    pub tasks: crate::outbound::PendingTaskCalls,
    /// For the change log.
    pub changed: BTreeSet<Changed>,
    /// This entry changes rows that held an erased person's data, so their old values must be wiped from disk.
    pub needs_wipe: bool,
    /// The data subject whose last row the current command has erased.
    pub erased_subject: Option<DataSubject>,
    /// Row counts erased by the current command, by table.
    pub erased: BTreeMap<Table, strowger_model::crm::erasure::RowCounts>,
}

/// Whether this build can decode a stored row. Loading skips unreadable rows, so tools that inspect stored data must
/// check explicitly.
pub fn is_readable(table: Table, key: &[u8], value: &[u8]) -> bool {
    tables::declaration(table).is_readable(key, value)
}

pub fn truncate_for_audit(mut text: String) -> String {
    let end = text.floor_char_boundary(limits::AUDIT_TEXT_BYTES);
    text.truncate(end);
    text
}

/// Writes rows, adds them to the state hash, and queues wake-ups for changed recordings.
pub struct Writer<'a> {
    pub rows: &'a mut dyn Rows,
    pub hash_input: &'a mut Vec<u8>,
    pub wakes: &'a mut Vec<Wake>,
    pub changed: &'a mut BTreeSet<Changed>,
    /// The rows held an erased person's data, so their old values must be wiped from disk.
    pub needs_wipe: bool,
}

impl Writer<'_> {
    pub fn put<T: Serialize>(&mut self, table: Table, key: &[u8], row: &T) {
        self.put_bytes(table, key, encode_row(row));
    }

    pub fn put_bytes(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        self.record_key(1, table, key);
        if self.needs_wipe {
            self.rows.wipe_later(table, key);
        }
        self.hash_input.extend_from_slice(&value);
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

    /// The row at `key`, including this entry's writes.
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
            // The transcript must be deleted before the tombstone is written, because the state hash of sealed feature
            // levels depends on that order.
            self.delete_children(table, key, Some(Table::Transcript));
            if let Some(object) = row.archive {
                self.tombstone(object.name);
            }
        }
        // Closing a conversation also deletes it from this table, so its children are deleted by `delete_conversation`
        // instead.
        if table != Table::Conversation {
            self.delete_children(table, key, None);
        }
        self.record_key(0, table, key);
        if self.needs_wipe {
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

    /// Queues a wake-up if a recording's row changes or is deleted, since the nodes hold its audio.
    fn wake(&mut self, table: Table, key: &[u8], value: Option<&[u8]>) {
        if table != Table::Recording || self.rows.get(table, key).as_deref() == value {
            return;
        }
        if let Ok(id) = <[u8; 8]>::try_from(key) {
            let id = RecordingId(u64::from_be_bytes(id));
            self.wakes.push(Wake::Recording(id));
        }
    }

    /// Adds a write or deletion to the change log and the state hash.
    fn record_key(&mut self, op: u8, table: Table, key: &[u8]) {
        self.changed.extend(Changed::of_row(table, key));
        let length = u32::try_from(key.len()).unwrap_or(u32::MAX);
        self.hash_input.reserve(HASH_INPUT_BYTES.saturating_sub(self.hash_input.len()));
        self.hash_input.extend([op, table as u8]);
        self.hash_input.extend(length.to_be_bytes());
        self.hash_input.extend_from_slice(key);
    }
}

impl State {
    /// Emits an event, with an `author` field if a user or API client issued the command.
    pub fn event(
        &mut self,
        kind: &str,
        entity: impl ToString,
        fields: impl IntoIterator<Item = (&'static str, Value)>,
    ) {
        let entity = entity.to_string();
        // Training calls emit no `call.*` events, which subscribers would count as production traffic.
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

    /// A writer that stores rows immediately, instead of at the end of the entry.
    pub fn writer<'a>(&'a mut self, rows: &'a mut dyn Rows) -> Writer<'a> {
        Writer {
            rows,
            hash_input: &mut self.batch.hash_input,
            wakes: &mut self.batch.wakes,
            changed: &mut self.batch.changed,
            needs_wipe: self.batch.needs_wipe,
        }
    }
}

pub fn decode_deadline_key(key: &[u8]) -> Option<(TimeMs, Deadline)> {
    let (due, deadline) = key.split_at_checked(8)?;
    let due = TimeMs(u64::from_be_bytes(due.try_into().ok()?));
    Some((due, strowger_model::encoding::decode(deadline).ok()?))
}

/// The row at `key`; `None` if it is missing or unreadable.
pub fn read_row<T: DeserializeOwned>(rows: &dyn Rows, table: Table, key: &[u8]) -> Option<T> {
    decode_row(&rows.get(table, key)?)
}
