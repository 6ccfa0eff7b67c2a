//! The undo journal of imports, stored in [`Table::CustomerImport`].
//!
//! An entry refers to the overwritten version in the history instead of copying it, so no restorable copy remains once
//! a customer or record is deleted. Keys contain no personal data.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use super::file_merge::ColumnHashes;
use super::{Customer, FieldConfirmations, HistorySubject, Interaction, Record, Version, VersionContent, keys};
use crate::encoding::{decode_row, encode};
use crate::ids::{CustomerId, ImportRunId, InteractionId, KindName, RecordId, TenantId};
use crate::keys::{append, hash_u64};
use crate::number::E164;
use crate::ports::{RowsRead, Table};
use crate::time::TimeMs;

/// One run of an import that has changed something. Importing the same file again is another run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportRun {
    pub id: ImportRunId,
    /// The id chosen by the importing client.
    pub import: String,
    /// The name of the importing token.
    pub by: String,
    /// The time of its first change.
    #[serde(rename = "began_at")]
    pub started_at: TimeMs,
    /// The number of journal entries, which are numbered from 0.
    pub entries: u64,
    pub changed: ImportCounts,
    /// Set once an undo has been requested.
    pub undo: Option<UndoProgress>,
    /// Its journal has expired and is being deleted.
    pub is_expired: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportCounts {
    /// Customers, records or contacts created.
    pub created: u64,
    /// Customers, records or contacts overwritten.
    pub updated: u64,
    /// DNC entries added.
    pub dnc: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoProgress {
    /// Entries still to undo. They are undone newest first, because a file may change the same row twice.
    pub remaining: u64,
    /// The changes that were reverted. Their entries are deleted.
    pub reverted: ImportCounts,
    #[serde(rename = "spared")]
    pub skipped: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalEntry {
    pub change: ImportedChange,
    /// Why the undo skipped it.
    #[serde(rename = "spared", default, skip_serializing_if = "crate::encoding::is_default")]
    pub skip_reason: Option<UndoSkipReason>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ImportedChange {
    Customer(CustomerId, ImportedVersion),
    Record(KindName, RecordId, Option<CustomerId>, ImportedVersion),
    Contact(ImportedContact),
    /// An entry of the global DNC list, with its time.
    Dnc(E164, TimeMs),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedVersion {
    /// Its [`digest`], with the row's creation time. Unlike the version number, it matches again once a later import
    /// has been undone.
    pub digest: u64,
    /// `None` if the import created the row.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub replaced: Option<ReplacedVersion>,
}

/// A reference to an overwritten version, plus the state that the history does not store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplacedVersion {
    /// Its number in the history.
    pub number: u64,
    /// The hashes by which a reimport recognises unchanged cells.
    #[serde(rename = "copied")]
    pub source_hashes: ColumnHashes,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub confirmed: FieldConfirmations,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedContact {
    pub customer: CustomerId,
    pub id: InteractionId,
    pub at: TimeMs,
    /// Its [`digest`].
    pub digest: u64,
    /// The overwritten contact; contacts have no history.
    pub replaced: Option<Box<Interaction>>,
    /// The customer's last contact before the import.
    pub last_contact_at: Option<TimeMs>,
}

named_enum! {
    /// Why an undo skips a row.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "SpareReason")]
    pub enum UndoSkipReason {
        /// It was edited after the import.
        Edited = "edited",
        /// The new customer has gained calls, conversations, cases or records.
        InUse = "in_use",
        /// The customer was merged with another.
        Merged = "merged",
        /// The row, or the customer that it would be restored to, was deleted.
        Deleted = "deleted",
        /// The history no longer has the overwritten version.
        HistoryExpired = "history_expired",
        /// The overwritten version concerns an erased person.
        Erased = "erased",
        /// Another source has also added the number to the DNC list.
        Confirmed = "confirmed",
    }
}

impl ImportRun {
    /// The run with this id, unless it has expired.
    pub fn read(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, id: ImportRunId) -> Option<Self> {
        let run: Self = decode_row(&rows.get(Table::CustomerImport, &keys::import_run(tenant, id))?)?;
        (!run.is_expired).then_some(run)
    }

    pub fn is_undoing(&self) -> bool {
        self.undo.is_some_and(|undo| undo.remaining > 0)
    }
}

impl ImportCounts {
    pub fn add(&mut self, change: &ImportedChange) {
        let is_new = match change {
            ImportedChange::Customer(_, version) | ImportedChange::Record(.., version) => version.replaced.is_none(),
            ImportedChange::Contact(contact) => contact.replaced.is_none(),
            ImportedChange::Dnc(..) => {
                self.dnc += 1;
                return;
            }
        };
        self.created += u64::from(is_new);
        self.updated += u64::from(!is_new);
    }
}

impl ImportedChange {
    pub fn for_customer(old: Option<&Customer>, new: &Customer) -> Self {
        let version = ImportedVersion {
            digest: digest(&new.profile, new.created_at),
            replaced: old.map(|old| ReplacedVersion {
                number: old.version,
                source_hashes: old.source_hashes.clone(),
                confirmed: old.confirmations.clone(),
            }),
        };
        Self::Customer(new.profile.id.clone(), version)
    }

    pub fn for_record(old: Option<&Record>, new: &Record) -> Self {
        let content = &new.content;
        let version = ImportedVersion {
            digest: digest(content, new.created_at),
            replaced: old.map(|old| ReplacedVersion {
                number: old.version,
                source_hashes: old.source_hashes.clone(),
                confirmed: FieldConfirmations::new(),
            }),
        };
        Self::Record(content.kind.clone(), content.id.clone(), content.customer.clone(), version)
    }

    pub fn customer(&self) -> Option<&CustomerId> {
        match self {
            Self::Customer(id, _) => Some(id),
            Self::Record(_, _, customer, _) => customer.as_ref(),
            Self::Contact(contact) => Some(&contact.customer),
            Self::Dnc(..) => None,
        }
    }

    /// The overwritten customer or record, if the history still has it.
    pub fn replaced_content(&self, rows: &(impl RowsRead + ?Sized), tenant: &TenantId) -> Option<VersionContent> {
        let (subject, version) = match self {
            Self::Customer(id, version) => (HistorySubject::Customer(id.clone()), version),
            Self::Record(kind, id, _, version) => (HistorySubject::Record(kind.clone(), id.clone()), version),
            Self::Contact(_) | Self::Dnc(..) => return None,
        };
        let key = keys::version(tenant, &subject, version.replaced.as_ref()?.number);
        Some(decode_row::<Version>(&rows.get(Table::History, &key)?)?.content)
    }
}

/// A hash by which an undo detects later edits. Including the time distinguishes a row from one that was deleted and
/// recreated.
pub fn digest<T: Serialize>(content: &T, at: TimeMs) -> u64 {
    hash_u64(&append(encode(content), at.0.to_be_bytes()))
}
