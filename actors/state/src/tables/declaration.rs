//! The types that make up a table declaration.

use std::collections::BTreeMap;

use strowger_model::crm::keys;
use strowger_model::crm::ownership::SubjectIdentity;
use strowger_model::ids::{
    CallId, CampaignName, ClientName, CustomerId, Extension, InteractionId, MailboxName, QueueName,
};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::security::spending::Payer;
use strowger_model::site::{MailboxOwner, Site};

use super::Retention;
use crate::State;
use crate::crm::personal_data::{ErasureAction, SubjectScanner};
use crate::table::StateRow;

/// A row's table and key.
pub type RowRef = (Table, Vec<u8>);

pub type Accessor<R, T> = fn(&Context<'_>, &R) -> Option<T>;
pub type Decoder<R> = fn(&[u8], &[u8]) -> Option<R>;

/// A table with rows of type `R` and keys of type `K`.
pub struct Declaration<R, K = Vec<u8>> {
    pub table: Table,
    /// The lowest feature level at which the table is written.
    pub level: u32,
    /// The description of its contents on the retention page of the docs.
    pub contents: &'static str,
    /// Where a row is stored.
    pub key: Key<R, K>,
    pub client: Client<R>,
    /// The data subject: the customer or caller that a row is about.
    pub subject: Subject<R>,
    /// The parent of a row.
    pub parent: Option<Accessor<R, RowRef>>,
    pub retention: Retention<R>,
    pub on_restore: OnRestore,
}

/// What a restore does with the changes that were committed after the restored state, on any timeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnRestore {
    /// The changes are undone.
    Rewind,
    /// Rows that were added stay.
    KeepAdded,
    /// Credentials that were removed or replaced stay invalid.
    KeepRevoked,
    /// The erasures and deletions that the rows record are applied again.
    Reapply,
}

/// How a table's rows are stored.
pub enum Key<R, K> {
    /// In a field of [`State`], and written through to disk.
    Memory(Resident<R, K>),
    /// On disk, under a key derived from the row.
    Disk(fn(&R) -> K),
    /// On disk, under a key that the row does not contain.
    External,
    /// On disk, with values that are raw bytes or of several types. The function validates and decodes a key and value.
    Raw(Decoder<R>),
}

/// Access to a table in memory.
pub struct Resident<R, K> {
    pub(super) key: fn(&R) -> K,
    pub(super) rows: fn(&State) -> &BTreeMap<K, R>,
    /// Replaces a row without running follow-up rules, or removes it.
    pub(super) replace: fn(&mut State, &K, Option<R>),
}

/// How to find a row's client.
pub enum Client<R> {
    /// Rows belong to the operator, or to several clients at once.
    None,
    /// From the row.
    Own(Accessor<R, ClientName>),
    /// From its parent.
    Inherited,
}

/// How to find a row's data subject. Only customers and callers count as data subjects, not staff.
pub enum Subject<R> {
    /// The row holds no data about customers or callers, except what an operator has configured.
    None,
    /// Indexes, hashes and the state of live calls. An erasure either waits for such rows to disappear, or deletes them
    /// together with their source.
    Derived,
    /// The row identifies a person.
    Own(fn(&Context<'_>, &R) -> SubjectIdentity, Erasure<R>),
    /// The row is about its parent's subject.
    Inherited(Erasure<R>),
    /// The row has no single subject, but may mention any person.
    Mentioned(Erasure<R>),
    /// A short-lived copy of other rows. An erasure searches it, but exports and receipts omit it.
    Cached(Erasure<R>),
}

pub enum Erasure<R> {
    /// Deletes the person's rows, and redacts the person's numbers in other rows on disk.
    Delete,
    /// The person's rows are deleted with their parent or customer. The person's numbers are redacted in other rows.
    Redact,
    /// The person's rows are deleted with their parent. Others are not searched.
    WithParent,
    /// Replaces the rows for which this returns a value.
    Edit(fn(&SubjectScanner<'_>, &R) -> Option<R>),
    /// Custom handling of the stored bytes. Only for tables on disk.
    Custom(fn(&SubjectScanner<'_>, &Context<'_>, &[u8]) -> ErasureAction),
    /// The rows survive the erasure, since deleting them would allow the person to be called again.
    Keep,
}

/// The context that an accessor may read in addition to its row.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    pub site: &'a Site,
    pub rows: &'a dyn RowsRead,
    /// The row's stored key.
    pub key: &'a [u8],
}

impl<R: StateRow> Key<R, R::Key> {
    pub(super) const fn memory(key: fn(&R) -> R::Key) -> Self {
        Self::Memory(Resident {
            key,
            rows: |state| &**R::table(state),
            replace: |state, key, row| R::table_mut(state).replace_untracked(key, row),
        })
    }
}

impl<R, K> Declaration<R, K> {
    /// Declares a table of working state, which has no client, data subject or parent, and does not grow over time.
    pub(super) const fn system(table: Table, level: u32, key: Key<R, K>) -> Self {
        Self {
            table,
            level,
            contents: "Working state",
            key,
            client: Client::None,
            subject: Subject::None,
            parent: None,
            retention: Retention::Until("replaced or no longer needed"),
            on_restore: OnRestore::Rewind,
        }
    }

    /// A row's key; `None` if the row does not contain it.
    pub fn key_of(&self, row: &R) -> Option<K> {
        match &self.key {
            Key::Memory(Resident { key, .. }) | Key::Disk(key) => Some(key(row)),
            Key::External | Key::Raw(_) => None,
        }
    }

    pub(super) fn erasure(&self) -> Option<&Erasure<R>> {
        match &self.subject {
            Subject::None | Subject::Derived => None,
            Subject::Own(_, erasure)
            | Subject::Inherited(erasure)
            | Subject::Mentioned(erasure)
            | Subject::Cached(erasure) => Some(erasure),
        }
    }
}

impl Declaration<()> {
    /// Declares an index table: its values are empty, and each key identifies the parent row.
    pub(super) const fn index(
        table: Table,
        level: u32,
        retention: Retention<()>,
        parent: Accessor<(), RowRef>,
    ) -> Self {
        Self {
            table,
            level,
            contents: "Indexes",
            key: Key::Raw(|_, value| value.is_empty().then_some(())),
            client: Client::Inherited,
            subject: Subject::Derived,
            parent: Some(parent),
            retention,
            on_restore: OnRestore::Rewind,
        }
    }
}

impl Context<'_> {
    /// The nth zero-separated name in the key.
    pub(super) fn name(&self, n: usize) -> Option<&str> {
        std::str::from_utf8(self.key.split(|byte| *byte == 0).nth(n)?).ok()
    }

    pub(super) fn trailing_id(&self) -> Option<u64> {
        self.key.last_chunk().copied().map(u64::from_be_bytes)
    }

    pub(super) fn queue_client(&self, queue: &QueueName) -> Option<ClientName> {
        self.site.client_of_queue(queue).cloned()
    }

    pub(super) fn campaign_client(&self, campaign: &CampaignName) -> Option<ClientName> {
        self.site.client_of_campaign(self.site.campaign(campaign)?).cloned()
    }

    pub(super) fn account_client(&self, account: &strowger_model::ids::AccountId) -> Option<ClientName> {
        self.queue_client(&self.site.accounts.get(account)?.queue)
    }

    pub(super) fn extension_client(&self, extension: &Extension) -> Option<ClientName> {
        self.site.extensions.get(extension)?.client.clone()
    }

    pub(super) fn mailbox_client(&self, mailbox: &MailboxName) -> Option<ClientName> {
        match &self.site.mailboxes.all.get(mailbox)?.owner {
            MailboxOwner::Extension(extension) => self.extension_client(extension),
            MailboxOwner::Queue(queue) => self.queue_client(queue),
        }
    }

    pub(super) fn payer_client(&self, payer: &Payer) -> Option<ClientName> {
        match payer {
            Payer::Client(client) => Some(client.clone()),
            Payer::Extension(extension) => self.extension_client(extension),
            Payer::Trunk(_) => None,
        }
    }

    pub(super) fn customer(&self, id: &CustomerId) -> RowRef {
        (Table::Customer, keys::customer(&self.site.tenant, id))
    }

    /// A call's CDR, or its row while it is live.
    pub(super) fn call(&self, id: CallId) -> RowRef {
        let key = id.0.to_be_bytes().to_vec();
        let cdr = self.rows.get(Table::CdrByCall, &key);
        cdr.map_or((Table::Call, key), |key| (Table::Cdr, key))
    }

    pub(super) fn conversation(&self, id: InteractionId) -> RowRef {
        let key = id.0.to_be_bytes().to_vec();
        match self.rows.get(Table::Conversation, &key) {
            Some(_) => (Table::Conversation, key),
            None => (Table::ClosedConversation, strowger_model::conversation::keys::closed_key(id).to_vec()),
        }
    }
}
