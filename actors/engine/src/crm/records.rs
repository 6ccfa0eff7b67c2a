//! Custom records: edits, deletion with their customer, and the version history of records and customers.
//!
//! Like customer rows, these are read and written immediately. Invariant: each customer-owned record, archived version
//! and lead with a follow-up owner has one index row, which is deleted with it.

use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::from_file::{ColumnHashes, FileColumns};
use strowger_model::crm::journal::ImportedChange;
use strowger_model::crm::lead::owner_index_key;
use strowger_model::crm::merge::canonical_id;
use strowger_model::crm::record::read_record;
use strowger_model::crm::{HistorySubject, Record, RecordContent, Version, WrittenBy, field, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CustomerId, KindName, RecordId, TenantId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::ports::{Rows, Table};
use strowger_model::time::TimeMs;
use strowger_state::store::read_row;

use super::customers::UpsertResult;
use crate::Engine;

impl Engine {
    pub(crate) fn put_record(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        mut content: RecordContent,
        expected: Option<u64>,
    ) -> Result<Reply, Rejection> {
        content.check().map_err(Rejection::Conflict)?;
        let site = self.known_site(tenant)?.clone();
        let kind = content.kind.clone();
        let spec = site.kind(&kind);
        let spec = spec.ok_or_else(|| Rejection::NotFound(format!("kind of record {kind}")))?;
        if content.id.as_str().is_empty() {
            content.id = RecordId::minted(&kind, self.mint_id());
        }
        let id = content.id.clone();
        let known = read_record(rows, tenant, &kind, &id);
        let version = known.as_ref().map_or(0, |known| known.version);
        if expected.is_some_and(|expected| expected != version) {
            let what = match version {
                0 => format!("{kind} {id} does not exist"),
                _ => format!("{kind} {id} is at version {version}"),
            };
            return Err(Rejection::Conflict(what));
        }
        let before = known.as_ref().map(|known| &known.content.fields);
        field::check_values(&spec.fields, before, &content.fields).map_err(Rejection::Conflict)?;
        // The customer may have been merged since the request was made.
        content.customer = content.customer.map(|id| canonical_id(rows, tenant, id));
        if let Some(customer) = &content.customer
            && read_customer(rows, tenant, customer).is_none()
        {
            return Err(Rejection::NotFound(format!("customer {customer}")));
        }
        let customer = content.customer.as_ref().map(ToString::to_string);
        let by = self.written_by();
        let taken = self.write_record(rows, tenant, known.as_ref(), content, None, by);
        let (event, version) = match taken {
            UpsertResult::Created => ("record.created", 1),
            UpsertResult::Updated => ("record.changed", version + 1),
            UpsertResult::Unchanged => return Ok(Reply::Record { id, version }),
        };
        let fields = [("kind", Value::from(kind.as_str())), ("customer", customer.into()), ("version", version.into())];
        self.event(event, &id, fields);
        Ok(Reply::Record { id, version })
    }

    /// Removes a record with its history.
    pub(crate) fn delete_record(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        kind: &KindName,
        id: &RecordId,
    ) -> Result<Reply, Rejection> {
        let known = read_record(rows, tenant, kind, id);
        let known = known.ok_or_else(|| Rejection::NotFound(format!("{kind} {id}")))?;
        self.remove_record(rows, &known);
        if let Some(customer) = &known.content.customer {
            self.mark_customer_dirty(tenant, customer);
        }
        self.event("record.deleted", id, [("kind", kind.as_str().into())]);
        Ok(Reply::Done)
    }

    /// Removes a batch of a customer's records with their history. Returns true if more may remain.
    pub(crate) fn remove_records_of(&mut self, rows: &mut dyn Rows, tenant: &TenantId, customer: &CustomerId) -> bool {
        let (prefix, most) = (keys::customer_records(tenant, customer), limits::RECORDS_REMOVED);
        let page = rows.scan(Table::RecordByCustomer, &prefix, None, most);
        for (key, _) in &page {
            let found = match keys::parse_customer_record(key) {
                Some((kind, id)) => read_record(rows, tenant, &kind, &id),
                None => None,
            };
            match found {
                Some(record) => self.remove_record(rows, &record),
                // Delete the dangling index row, which every scan would otherwise hit again.
                None => self.writer(rows).delete(Table::RecordByCustomer, key),
            }
        }
        page.len() == most
    }

    pub(crate) fn remove_record(&mut self, rows: &mut dyn Rows, record: &Record) {
        let (tenant, content) = (&record.tenant, &record.content);
        let of = HistorySubject::Record(content.kind.clone(), content.id.clone());
        self.delete_versions(rows, tenant, &of);
        let mut writer = self.writer(rows);
        for key in index_rows(record) {
            writer.delete(Table::RecordByCustomer, &key);
        }
        let key = keys::record(tenant, &content.kind, &content.id);
        writer.delete(Table::Record, &key);
    }

    pub(crate) fn import_record(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (content, file): (RecordContent, FileColumns<'_>),
        by: WrittenBy,
    ) -> UpsertResult {
        let known = read_record(rows, tenant, &content.kind, &content.id);
        if file.names.is_empty() {
            return self.write_record(rows, tenant, known.as_ref(), content, None, by);
        }
        let (whole, copied) = file.merge_record(known.as_ref(), content);
        if whole.check().is_err() {
            // Combined with edits made since the row was read, the record exceeds the limits.
            return UpsertResult::Unchanged;
        }
        self.write_record(rows, tenant, known.as_ref(), whole, Some(copied), by)
    }

    /// Writes a record and its index rows. `hashes` holds its column hashes, if it comes from an import file.
    pub(crate) fn write_record(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        known: Option<&Record>,
        content: RecordContent,
        copied: Option<ColumnHashes>,
        by: WrittenBy,
    ) -> UpsertResult {
        let before = || known.map(|known| known.copied.clone());
        let copied = copied.or_else(before).unwrap_or_default();
        if let Some(same) = known.filter(|known| known.content == content) {
            if same.copied != copied {
                let row = Record { copied, ..same.clone() };
                let key = keys::record(tenant, &row.content.kind, &row.content.id);
                self.writer(rows).put(Table::Record, &key, &row);
            }
            return UpsertResult::Unchanged;
        }
        let now = self.state.meta.now;
        let record = Record {
            tenant: tenant.clone(),
            version: known.map_or(0, |known| known.version) + 1,
            created_at: known.map_or(now, |known| known.created_at),
            updated_at: now,
            written_by: by,
            content,
            copied,
        };
        let (kind, id) = (&record.content.kind, &record.content.id);
        if let Some(known) = known {
            let of = HistorySubject::Record(kind.clone(), id.clone());
            self.archive_version(rows, tenant, &of, known.into());
        }
        let old = known.map(index_rows).unwrap_or_default();
        let new = index_rows(&record);
        let mut writer = self.writer(rows);
        writer.update_index(Table::RecordByCustomer, &old, &new);
        writer.put(Table::Record, &keys::record(tenant, kind, id), &record);
        self.journal_import_change(|| ImportedChange::for_record(known, &record));
        let before = known.and_then(|known| known.content.customer.as_ref());
        for owner in before.into_iter().chain(&record.content.customer) {
            self.mark_customer_dirty(tenant, owner);
        }
        match known {
            Some(_) => UpsertResult::Updated,
            None => UpsertResult::Created,
        }
    }

    /// The author of the changes made by the current command.
    pub(crate) fn written_by(&self) -> WrittenBy {
        match &self.state.batch.author {
            Some(name) => WrittenBy::Token(name.clone()),
            None => WrittenBy::Exchange,
        }
    }

    /// Archives a version that is about to be replaced, and evicts the one beyond the retention limit.
    pub(crate) fn archive_version(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        of: &HistorySubject,
        mut version: Version,
    ) {
        if let Some(oldest) = version.number.checked_sub(limits::VERSIONS_KEPT) {
            let key = keys::version(tenant, of, oldest);
            if let Some(row) = read_row::<Version>(rows, Table::History, &key) {
                self.forget_version(rows, &key, row.until);
            }
        }
        let now = self.state.meta.now;
        version.until = Some(now);
        let key = keys::version(tenant, of, version.number);
        let mut writer = self.writer(rows);
        writer.put(Table::History, &key, &version);
        writer.put_bytes(Table::HistoryByAge, &keys::by_age(now, &key), Vec::new());
    }

    /// Deletes a subject's version history.
    pub(crate) fn delete_versions(&mut self, rows: &mut dyn Rows, tenant: &TenantId, of: &HistorySubject) {
        let most = usize::try_from(limits::VERSIONS_KEPT).unwrap_or(usize::MAX);
        let page = rows.scan(Table::History, &keys::history(tenant, of), None, most);
        for (key, row) in &page {
            let until = decode_row::<Version>(row).and_then(|row| row.until);
            self.forget_version(rows, key, until);
        }
    }

    fn forget_version(&mut self, rows: &mut dyn Rows, key: &[u8], until: Option<TimeMs>) {
        let mut writer = self.writer(rows);
        writer.delete(Table::History, key);
        if let Some(until) = until {
            writer.delete(Table::HistoryByAge, &keys::by_age(until, key));
        }
    }
}

/// A record's index keys: by customer and, for a lead, by follow-up owner.
fn index_rows(record: &Record) -> Vec<Vec<u8>> {
    let (content, made_at) = (&record.content, record.created_at);
    let (kind, id) = (&content.kind, &content.id);
    let of_customer =
        content.customer.as_ref().map(|customer| keys::customer_record(&record.tenant, customer, kind, made_at, id));
    of_customer.into_iter().chain(owner_index_key(record)).collect()
}
