//! Rows of the replicated state: those that an entry touched are encoded and written at its end,
//! and all are read back at start and after a snapshot.
//!
//! A value that cannot be read is a broken invariant of this program or of its disk,
//! never input from outside.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::acd::agent_span::AgentSpanRow;
use crate::acd::explanation::RoutingExplanation;
use crate::call::CallRow;
use crate::call::cdr::CdrRow;
use crate::call::{Cause, Disposition};
use crate::clients::storage::{ClientStorageRow, storage_key};
use crate::conversation;
use crate::crm::DataSubject;
use crate::crm::rules::case_dates::PendingCaseWork;
use crate::crm::rules::connector::PendingCrmCalls;
use crate::crm::rules::segmentation::DirtyCustomers;
use crate::desktop::notes::SummaryEntry;
pub use crate::encoding::{decode_row, encode_row};
use crate::fax::FaxAttempt;
use crate::ids::{
    AgentId, CallId, CustomerId, Extension, LookUpName, Mac, RecordingId, TenantId, TrunkName,
    WebhookName,
};
use crate::limits;
use crate::operations::event::{EventRow, Value};
use crate::operations::job::{Job, QueueId};
use crate::ports::{Rows, Table};
use crate::quality;
use crate::recording::RecordingRow;
use crate::recording::archive::TombstoneRow;
use crate::security::access::{AuditRow, Role};
use crate::state::engine::machine::Wake;
use crate::state::{Deadline, State, TenantKey};
use crate::statistics::counted::CountedFact;
use crate::statistics::rules::counted::QueueContact;
use crate::tables;
use crate::time::TimeMs;

/// An outbound fax call, with the reason if it was not answered.
type FaxEnd = (CallId, FaxAttempt, Option<(Disposition, Cause)>);

/// Everything that one entry has done, beside the changes that the tables note themselves.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    pub(crate) minted: u16,
    /// Nothing is stored, so explanations need not name agents.
    pub(crate) is_dry_run: bool,
    /// Agents whose state shown may have changed with the command being applied.
    pub(crate) noted: BTreeSet<TenantKey<AgentId>>,
    pub(crate) deadlines: Vec<(TimeMs, Deadline, bool)>,
    /// Sealed secrets to keep, or to delete.
    pub(crate) secrets: Vec<(TenantKey<Extension>, Option<Vec<u8>>)>,
    pub(crate) cdrs: Vec<CdrRow>,
    pub(crate) agent_spans: Vec<AgentSpanRow>,
    /// The final rows of ended calls, for the machine's observer.
    pub(crate) closed_calls: Vec<CallRow>,
    /// The headers of AMI user events, for the machine's observer.
    pub(crate) user_events: Vec<Vec<(String, String)>>,
    /// Recordings that begin, or whose calls end.
    pub(crate) recordings: Vec<RecordingRow>,
    /// Recordings that a caller has refused.
    pub(crate) unrecorded: Vec<RecordingId>,
    /// Training calls that have ended.
    pub(crate) training: Vec<crate::training::TrainingRow>,
    /// Records whose contact is on the customer's timeline.
    pub(crate) recorded: usize,
    /// Callers who have come to a queue, or were answered there.
    pub(crate) contacts: Vec<QueueContact>,
    /// Everything written so far by commands that write rows at once.
    pub(crate) written: blake3::Hasher,
    pub(crate) explanations: Vec<RoutingExplanation>,
    pub(crate) conversations: conversation::index::PendingConversationWork,
    /// An outbound fax may be due.
    pub(crate) fax_due: bool,
    /// Outbound fax calls that have ended.
    pub(crate) fax_ends: Vec<FaxEnd>,
    pub(crate) events: Vec<EventRow>,
    /// The call that was last sent to a menu or flow, and how often in a row.
    pub(crate) guided: (CallId, u32),
    pub(crate) compare: bool,
    pub(crate) prune: bool,
    /// Undelivered jobs whose content this sweep deletes.
    pub(crate) expired_jobs: Vec<(QueueId, Job)>,
    pub(crate) wakes: Vec<Wake>,
    /// The name of the person or program whose command is being applied, if it is one's.
    pub(crate) author: Option<String>,
    /// The role of that token.
    pub(crate) role: Option<Role>,
    /// The author's token or session; `None` for the admin token.
    pub(crate) token: Option<crate::ids::TokenId>,
    /// Entries of the audit trail with their keys, beside those of commands.
    pub(crate) audits: Vec<(u64, AuditRow)>,
    /// The command goes on with what an earlier one has begun, which is in the audit trail already.
    pub(crate) is_continued: bool,
    /// Written about calls whose records are there, or will be at the end of the command.
    pub(crate) written_later: Vec<(CallId, SummaryEntry)>,
    /// Wrap-ups that are over, of calls whose records are there, or will be at the end of the command.
    pub(crate) wrapped: Vec<(CallId, CountedFact)>,
    /// Calls whose customers stay in a company's own system.
    pub(crate) own_crm: PendingCrmCalls,
    /// Contacts to sample, and reviews to open.
    pub(crate) reviews: quality::review::ReviewIntake,
    /// Customers whom flows have named for calls.
    pub(crate) identified: Vec<(CallId, CustomerId)>,
    /// Cases that the command being applied has to look at.
    pub(crate) cases: PendingCaseWork,
    pub(crate) case_actions: crate::crm::rules::case_triggers::TriggeredActions,
    /// Talks whose required customer fields the command being applied has to check.
    pub(crate) required_fields:
        BTreeMap<(TenantKey<AgentId>, CallId), crate::desktop::session::LastTalk>,
    /// Customers to whom something has happened, and how the numbers of their standings have changed.
    pub(crate) touched: DirtyCustomers,
    /// Waiting calls of which a deadline has passed: those of silent strangers are looked at.
    pub(crate) silent: Vec<CallId>,
    /// Customers who were merged, and of whom something still has to go over.
    pub(crate) merges: BTreeSet<TenantKey<CustomerId>>,
    /// The changes of the import batch being applied, if it is journalled.
    pub(crate) imported: Option<Vec<crate::crm::journal::ImportedChange>>,
    /// Undos whose next batch is due.
    pub(crate) undos: Vec<TenantKey<crate::ids::ImportRunId>>,
    /// Calls for which tasks are wanted, or in which customers want no more calls.
    pub(crate) tasks: crate::outbound::rules::call_list::PendingTaskCalls,
    /// Rows of this entry have spoken of somebody who is erased: what they said is to leave the disks.
    pub(crate) erases: bool,
    /// The person of whom the command being applied has erased the last row.
    pub(crate) forgotten: Option<DataSubject>,
    /// What the command being applied has erased.
    pub(crate) erased: BTreeMap<Table, crate::crm::erasure::RowCounts>,
}

/// Whether this program can read a stored row. Loading skips a row that it cannot read, so a
/// program that examines stored data has to ask.
pub fn is_readable(table: Table, key: &[u8], value: &[u8]) -> bool {
    tables::declaration(table).is_readable(key, value)
}

/// Key of a tenant's secret for an extension, in [`Table::Secret`].
pub fn secret_key(tenant: &TenantId, extension: &Extension) -> Vec<u8> {
    tenant_key(tenant, extension.as_str())
}

/// The name under which the password of a trunk's account is kept among the secrets of extensions.
/// It has a blank, which no extension can have.
pub fn account_secret(trunk: &TrunkName) -> Extension {
    Extension::from(format!("trunk {trunk}"))
}

/// The beginning of the names that [`versioned_secret`] makes.
pub const EARLIER_SECRETS: &str = "earlier ";

/// The same for a secret of this name that was in force up to this version of the site, and was then replaced or
/// dropped. It waits there for a return to that version.
pub fn versioned_secret(name: &Extension, version: u64) -> Extension {
    Extension::from(format!("{}{version:020}", versioned_secret_prefix(name)))
}

/// The beginning of all these names for secrets of one name.
pub fn versioned_secret_prefix(name: &Extension) -> Extension {
    Extension::from(format!("{EARLIER_SECRETS}{name}\n"))
}

/// The name and version from which [`versioned_secret`] has made this name; `None` for another one.
pub fn parse_versioned_secret(name: &str) -> Option<(Extension, u64)> {
    let (name, version) = name.strip_prefix(EARLIER_SECRETS)?.rsplit_once('\n')?;
    Some((Extension::from(name), version.parse().ok()?))
}

/// The same for the password of a phone that gets its settings from the exchange.
pub fn phone_secret(phone: Mac) -> Extension {
    Extension::from(format!("phone {phone}"))
}

/// The same for the secret of a place where flows look something up.
pub fn lookup_secret(look_up: &LookUpName) -> Extension {
    Extension::from(format!("look-up {look_up}"))
}

/// The same for the secret with which events for a webhook are signed.
pub fn webhook_secret(webhook: &WebhookName) -> Extension {
    Extension::from(format!("webhook {webhook}"))
}

/// The same for the key with which marks of erased people are made.
pub fn tombstone_secret() -> Extension {
    Extension::from("marks of erased people")
}

/// Key of something of a tenant, by its name.
pub(crate) fn tenant_key(tenant: &TenantId, name: &str) -> Vec<u8> {
    [tenant.as_str().as_bytes(), &[0], name.as_bytes()].concat()
}

/// Key of a tenant's site version, in [`Table::Site`].
pub fn site_key(tenant: &TenantId, version: u64) -> Vec<u8> {
    let mut key = tenant_key(tenant, "");
    key.extend_from_slice(&version.to_be_bytes());
    key
}

/// The text as far as the audit trail keeps it.
pub(crate) fn truncate_for_audit(mut text: String) -> String {
    let end = text.floor_char_boundary(limits::AUDIT_TEXT_BYTES);
    text.truncate(end);
    text
}

/// Writes rows, keeps the running hash, and notes the recordings whose rows change.
pub(crate) struct Writer<'a> {
    pub(crate) rows: &'a mut dyn Rows,
    pub(crate) hasher: &'a mut blake3::Hasher,
    pub(crate) wakes: &'a mut Vec<Wake>,
    /// The rows have spoken of somebody who is erased.
    pub(crate) erases: bool,
}

impl Writer<'_> {
    pub(crate) fn put<T: Serialize>(&mut self, table: Table, key: &[u8], row: &T) {
        self.put_bytes(table, key, encode_row(row));
    }

    pub(crate) fn put_bytes(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        self.note(1, table, key);
        if self.erases {
            self.rows.wipe_later(table, key);
        }
        self.hasher.update(&value);
        self.wake(table, key, Some(value.as_slice()));
        self.rows.put(table, key, value);
    }

    /// The row at `key`, what this entry wrote included.
    pub(crate) fn read<T: DeserializeOwned>(&self, table: Table, key: &[u8]) -> Option<T> {
        decode_row(&self.rows.get(table, key)?)
    }

    pub(crate) fn delete(&mut self, table: Table, key: &[u8]) {
        if table == Table::Recording
            && let Some(row) = self.read::<RecordingRow>(table, key)
        {
            self.count_storage(&row, u64::saturating_sub);
            if let Some(mut call) = crate::training::TrainingRow::read(&*self.rows, row.call) {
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
    pub(crate) fn delete_children(&mut self, parent: Table, key: &[u8], only: Option<Table>) {
        for (table, keys) in tables::children(parent) {
            if only.is_none_or(|only| only == *table) {
                for child in keys(&*self.rows, key) {
                    self.delete(*table, &child);
                }
            }
        }
    }

    /// Adds a recording to its client's storage use, or subtracts it.
    pub(crate) fn count_storage(
        &mut self,
        recording: &RecordingRow,
        operation: fn(u64, u64) -> u64,
    ) {
        self.update_storage(recording, |row| {
            if recording.id.0 <= row.counted_to {
                row.bytes = operation(row.bytes, recording.quota_bytes());
            }
        });
    }

    /// Changes the storage row of a recording's client, if it has one.
    pub(crate) fn update_storage(
        &mut self,
        recording: &RecordingRow,
        change: impl FnOnce(&mut ClientStorageRow),
    ) {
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
    pub(crate) fn tombstone(&mut self, name: String) {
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
    pub(crate) fn event(
        &mut self,
        kind: &str,
        entity: impl ToString,
        fields: impl IntoIterator<Item = (&'static str, Value)>,
    ) {
        let entity = entity.to_string();
        // Receivers count `call.*` events as production traffic.
        let is_training =
            |id: crate::ids::CallId| self.calls.get(&id).is_some_and(|call| call.is_training());
        if kind.starts_with("call.") && entity.parse().is_ok_and(is_training) {
            return;
        }
        let author = self.batch.author.as_deref().map(Value::from);
        let author = author.map(|author| ("author", author));
        self.batch.events.push(EventRow {
            at: self.meta.now,
            kind: kind.to_owned(),
            entity,
            fields: fields
                .into_iter()
                .chain(author)
                .map(|(name, value)| (name.to_owned(), value))
                .collect(),
        });
    }

    /// Writes rows at once, not at the end of the entry.
    pub(crate) fn writer<'a>(&'a mut self, rows: &'a mut dyn Rows) -> Writer<'a> {
        Writer {
            rows,
            hasher: &mut self.batch.written,
            wakes: &mut self.batch.wakes,
            erases: self.batch.erases,
        }
    }
}

pub(crate) fn timer_of(key: &[u8]) -> Option<(TimeMs, Deadline)> {
    let (due, deadline) = key.split_at_checked(8)?;
    let due = TimeMs(u64::from_be_bytes(due.try_into().ok()?));
    Some((due, crate::encoding::decode(deadline).ok()?))
}
