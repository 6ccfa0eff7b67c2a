//! A type-erased table declaration, for code that iterates over all tables.

use serde::Serialize;
use serde::de::DeserializeOwned;
use strowger_model::encoding::{decode, decode_row, encode_row};
use strowger_model::ids::ClientName;
use strowger_model::ports::{RowsRead, Table};

use super::{Age, Client, Context, Declaration, Erasure, Expiry, Key, OnRestore, Period, Retention, RowRef, Subject};
use crate::State;
use crate::crm::personal_data::{ErasureAction, SubjectScanner};
use crate::table::RowKey;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PersonalData {
    /// See [`Subject::None`].
    None,
    /// See [`Subject::Derived`].
    Derived,
    /// Rows belong to a person, and are erased.
    Owned,
    /// Rows belong to a person, and outlive an erasure.
    Retained,
    /// Rows may mention any person.
    Mentioned,
}

/// A table declaration with its row type erased. Its methods take encoded rows.
pub trait AnyTable: Sync {
    fn table(&self) -> Table;
    fn personal_data(&self) -> PersonalData;
    fn has_client(&self) -> bool;
    fn on_restore(&self) -> OnRestore;
    /// The retention period; `None` unless rows expire by their own age.
    fn period(&self) -> Option<Period>;
    fn is_readable(&self, key: &[u8], value: &[u8]) -> bool;
    fn client(&self, ctx: &Context<'_>, value: &[u8]) -> Option<ClientName>;
    fn belongs_to(&self, scanner: &SubjectScanner<'_>, ctx: &Context<'_>, value: &[u8]) -> bool;
    /// True if an erasure scans this table on disk.
    fn is_searched(&self) -> bool;
    /// How an erasure treats a row.
    fn erasure_action(&self, scanner: &SubjectScanner<'_>, ctx: &Context<'_>, value: &[u8]) -> ErasureAction;
    /// The rows in memory that an erasure changes, each with its replacement.
    fn erasures_in_memory(
        &self,
        scanner: &SubjectScanner<'_>,
        state: &State,
        rows: &dyn RowsRead,
    ) -> Vec<(Vec<u8>, Option<Vec<u8>>)>;
    /// Replaces or removes a row in memory. Only `apply` may call this.
    fn replace_in_memory(&self, state: &mut State, old: &[u8], new: Option<&[u8]>);
    /// Up to `limit` expired rows in memory.
    fn expired_in_memory(&self, state: &State, limit: usize) -> Vec<Vec<u8>>;
    /// True if the retention sweep scans this table on disk.
    fn is_swept(&self) -> bool;
    /// See [`Retention::AppendOnly`].
    fn is_append_only(&self) -> bool;
    /// How the retention sweep classifies a row; `None` if the row is unreadable or the table is not swept.
    fn age(&self, state: &State, key: &[u8], value: &[u8]) -> Option<Age>;
}

impl<R: Serialize + DeserializeOwned, K: RowKey> Declaration<R, K> {
    pub fn decode(&self, key: &[u8], value: &[u8]) -> Option<R> {
        match self.key {
            Key::Raw(read) => read(key, value),
            Key::Memory(_) | Key::Disk(_) | Key::External => decode_row(value),
        }
    }

    pub fn read(&self, rows: &dyn RowsRead, key: &[u8]) -> Option<R> {
        self.decode(key, &rows.get(self.table, key)?)
    }

    /// A row's parent, which need not exist.
    pub fn parent_of(&self, ctx: &Context<'_>, row: &R) -> Option<RowRef> {
        self.parent?(ctx, row)
    }

    /// A row's client; `None` for the operator's own rows.
    pub fn client_of(&self, ctx: &Context<'_>, row: &R) -> Option<ClientName> {
        match self.client {
            Client::None => None,
            Client::Own(client) => client(ctx, row),
            Client::Inherited => self.inherit(ctx, row, |parent, ctx, value| parent.client(ctx, value))?,
        }
    }

    pub fn is_owned_by(&self, scanner: &SubjectScanner<'_>, ctx: &Context<'_>, row: &R) -> bool {
        match self.subject {
            Subject::None | Subject::Derived | Subject::Mentioned(_) | Subject::Cached(_) => false,
            Subject::Own(identity, _) => {
                scanner.is_subject(ctx.rows, self.table, &identity(ctx, row), &|| self.client_of(ctx, row))
            }
            Subject::Inherited(_) => {
                self.inherit(ctx, row, |parent, ctx, value| parent.belongs_to(scanner, ctx, value)) == Some(true)
            }
        }
    }

    fn inherit<T>(
        &self,
        ctx: &Context<'_>,
        row: &R,
        query: impl FnOnce(&dyn AnyTable, &Context<'_>, &[u8]) -> T,
    ) -> Option<T> {
        let (table, key) = self.parent_of(ctx, row)?;
        let value = ctx.rows.get(table, &key)?;
        Some(query(super::declaration(table), &Context { site: ctx.site, rows: ctx.rows, key: &key }, &value))
    }

    fn age_of(&self, state: &State, key: &[u8], row: &R) -> Option<Age> {
        let (Retention::Swept(period, age) | Retention::AppendOnly(period, age)) = self.retention else {
            return None;
        };
        Some(age(&Expiry { state, period, key }, row))
    }

    fn is_on_disk(&self) -> bool {
        !matches!(self.key, Key::Memory(_))
    }
}

impl<R: Serialize + DeserializeOwned, K: RowKey> AnyTable for Declaration<R, K> {
    fn table(&self) -> Table {
        self.table
    }

    fn personal_data(&self) -> PersonalData {
        match self.subject {
            Subject::None => PersonalData::None,
            Subject::Derived | Subject::Cached(_) => PersonalData::Derived,
            Subject::Own(_, Erasure::Keep) | Subject::Inherited(Erasure::Keep) => PersonalData::Retained,
            Subject::Own(..) | Subject::Inherited(_) => PersonalData::Owned,
            Subject::Mentioned(_) => PersonalData::Mentioned,
        }
    }

    fn has_client(&self) -> bool {
        !matches!(self.client, Client::None)
    }

    fn on_restore(&self) -> OnRestore {
        self.on_restore
    }

    fn period(&self) -> Option<Period> {
        self.retention.period()
    }

    fn is_readable(&self, key: &[u8], value: &[u8]) -> bool {
        match self.key {
            Key::Raw(read) => read(key, value).is_some(),
            Key::Memory(_) | Key::Disk(_) | Key::External => decode::<R>(value).is_ok(),
        }
    }

    fn client(&self, ctx: &Context<'_>, value: &[u8]) -> Option<ClientName> {
        self.client_of(ctx, &self.decode(ctx.key, value)?)
    }

    fn belongs_to(&self, scanner: &SubjectScanner<'_>, ctx: &Context<'_>, value: &[u8]) -> bool {
        matches!(self.subject, Subject::Own(..) | Subject::Inherited(_))
            && scanner.may_own(self.table, value)
            && self.decode(ctx.key, value).is_some_and(|row| self.is_owned_by(scanner, ctx, &row))
    }

    fn is_searched(&self) -> bool {
        self.is_on_disk() && !matches!(self.erasure(), None | Some(Erasure::WithParent | Erasure::Keep))
    }

    fn erasure_action(&self, scanner: &SubjectScanner<'_>, ctx: &Context<'_>, value: &[u8]) -> ErasureAction {
        match self.erasure() {
            Some(Erasure::Delete) if self.belongs_to(scanner, ctx, value) => ErasureAction::Delete,
            Some(Erasure::Delete | Erasure::Redact) if self.is_on_disk() => scanner.redact_texts(value, None),
            Some(Erasure::Edit(edit)) => {
                let edited = self.decode(ctx.key, value).and_then(|row| edit(scanner, &row));
                edited.as_ref().map(encode_row).into()
            }
            Some(Erasure::Custom(action)) => action(scanner, ctx, value),
            Some(Erasure::Delete | Erasure::Redact | Erasure::WithParent | Erasure::Keep) | None => ErasureAction::Keep,
        }
    }

    fn erasures_in_memory(
        &self,
        scanner: &SubjectScanner<'_>,
        state: &State,
        rows: &dyn RowsRead,
    ) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
        let (Key::Memory(resident), Some(erasure)) = (&self.key, self.erasure()) else {
            return Vec::new();
        };
        let changed = (resident.rows)(state).iter().filter_map(|(key, row)| {
            let key = key.bytes();
            let ctx = scanner.context(rows, &key);
            let new = match erasure {
                Erasure::Delete if self.is_owned_by(scanner, &ctx, row) => None,
                Erasure::Edit(edit) => {
                    let edited = edit(scanner, row)?;
                    Some(encode_row(&match scanner.narrowed(self.table, &ctx, &encode_row(row)) {
                        Some(narrowed) => edit(&narrowed, row)?,
                        None => edited,
                    }))
                }
                Erasure::Delete | Erasure::Redact | Erasure::WithParent | Erasure::Custom(_) | Erasure::Keep => {
                    return None;
                }
            };
            Some((encode_row(row), new))
        });
        changed.collect()
    }

    fn replace_in_memory(&self, state: &mut State, old: &[u8], new: Option<&[u8]>) {
        if let Key::Memory(resident) = &self.key
            && let Some(old) = decode_row(old)
        {
            (resident.replace)(state, &(resident.key)(&old), new.and_then(decode_row));
        }
    }

    fn expired_in_memory(&self, state: &State, limit: usize) -> Vec<Vec<u8>> {
        let Key::Memory(resident) = &self.key else {
            return Vec::new();
        };
        let mut expired = Vec::new();
        for (key, row) in (resident.rows)(state) {
            match self.age_of(state, &key.bytes(), row) {
                Some(Age::Expired) if expired.len() < limit => expired.push(encode_row(row)),
                Some(Age::Skipped) => {}
                Some(Age::Expired | Age::Unexpired) | None => break,
            }
        }
        expired
    }

    fn is_swept(&self) -> bool {
        self.is_on_disk() && matches!(self.retention, Retention::Swept(..) | Retention::AppendOnly(..))
    }

    fn is_append_only(&self) -> bool {
        matches!(self.retention, Retention::AppendOnly(..))
    }

    fn age(&self, state: &State, key: &[u8], value: &[u8]) -> Option<Age> {
        self.age_of(state, key, &self.decode(key, value)?)
    }
}

impl SubjectScanner<'_> {
    /// Whether a row belongs to the person. The row's key must be derivable from the row itself.
    pub fn owns<R: Serialize + DeserializeOwned, K: RowKey>(
        &self,
        rows: &dyn RowsRead,
        table: &Declaration<R, K>,
        row: &R,
    ) -> bool {
        let key = table.key_of(row).map_or_else(Vec::new, |key| key.bytes());
        table.is_owned_by(self, &self.context(rows, &key), row)
    }
}
