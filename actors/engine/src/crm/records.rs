//! Custom records: edits, deletion with their customer, and the version history of records and customers.
//!
//! Like customer rows, these are read and written immediately. Invariant: each customer-owned record, archived version
//! and lead with a follow-up owner has one index row, which is deleted with it.

use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::file_merge::{ColumnHashes, FileColumns};
use strowger_model::crm::lead::owner_index_key;
use strowger_model::crm::merge::canonical_id;
use strowger_model::crm::record::read_record;
use strowger_model::crm::undo_journal::ImportedChange;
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
        let existing = read_record(rows, tenant, &kind, &id);
        let version = existing.as_ref().map_or(0, |existing| existing.version);
        if expected.is_some_and(|expected| expected != version) {
            let reason = match version {
                0 => format!("{kind} {id} does not exist"),
                _ => format!("{kind} {id} is at version {version}"),
            };
            return Err(Rejection::Conflict(reason));
        }
        let before = existing.as_ref().map(|existing| &existing.content.fields);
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
        let result = self.write_record(rows, tenant, existing.as_ref(), content, None, by);
        let (event, version) = match result {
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
        let record = read_record(rows, tenant, kind, id);
        let record = record.ok_or_else(|| Rejection::NotFound(format!("{kind} {id}")))?;
        self.remove_record(rows, &record);
        if let Some(customer) = &record.content.customer {
            self.mark_customer_dirty(tenant, customer);
        }
        self.event("record.deleted", id, [("kind", kind.as_str().into())]);
        Ok(Reply::Done)
    }

    /// Removes a batch of a customer's records with their history. Returns true if more may remain.
    pub(crate) fn remove_records_of(&mut self, rows: &mut dyn Rows, tenant: &TenantId, customer: &CustomerId) -> bool {
        let (prefix, max) = (keys::customer_records(tenant, customer), limits::RECORD_DELETE_BATCH);
        let page = rows.scan(Table::RecordByCustomer, &prefix, None, max);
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
        page.len() == max
    }

    pub(crate) fn remove_record(&mut self, rows: &mut dyn Rows, record: &Record) {
        let (tenant, content) = (&record.tenant, &record.content);
        let subject = HistorySubject::Record(content.kind.clone(), content.id.clone());
        self.delete_versions(rows, tenant, &subject);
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
        let existing = read_record(rows, tenant, &content.kind, &content.id);
        if file.names.is_empty() {
            return self.write_record(rows, tenant, existing.as_ref(), content, None, by);
        }
        let (combined, hashes) = file.merge_record(existing.as_ref(), content);
        if combined.check().is_err() {
            // Combined with edits made since the row was read, the record exceeds the limits.
            return UpsertResult::Unchanged;
        }
        self.write_record(rows, tenant, existing.as_ref(), combined, Some(hashes), by)
    }

    /// Writes a record and its index rows. `hashes` holds its column hashes, if it comes from an import file.
    pub(crate) fn write_record(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        existing: Option<&Record>,
        content: RecordContent,
        hashes: Option<ColumnHashes>,
        by: WrittenBy,
    ) -> UpsertResult {
        let before = || existing.map(|existing| existing.source_hashes.clone());
        let source_hashes = hashes.or_else(before).unwrap_or_default();
        if let Some(unchanged) = existing.filter(|existing| existing.content == content) {
            if unchanged.source_hashes != source_hashes {
                let row = Record { source_hashes, ..unchanged.clone() };
                let key = keys::record(tenant, &row.content.kind, &row.content.id);
                self.writer(rows).put(Table::Record, &key, &row);
            }
            return UpsertResult::Unchanged;
        }
        let now = self.state.meta.now;
        let record = Record {
            tenant: tenant.clone(),
            version: existing.map_or(0, |existing| existing.version) + 1,
            created_at: existing.map_or(now, |existing| existing.created_at),
            updated_at: now,
            written_by: by,
            content,
            source_hashes,
        };
        let (kind, id) = (&record.content.kind, &record.content.id);
        if let Some(existing) = existing {
            let subject = HistorySubject::Record(kind.clone(), id.clone());
            self.archive_version(rows, tenant, &subject, existing.into());
        }
        let old = existing.map(index_rows).unwrap_or_default();
        let new = index_rows(&record);
        let mut writer = self.writer(rows);
        writer.update_index(Table::RecordByCustomer, &old, &new);
        writer.put(Table::Record, &keys::record(tenant, kind, id), &record);
        self.journal_import_change(|| ImportedChange::for_record(existing, &record));
        let before = existing.and_then(|existing| existing.content.customer.as_ref());
        for owner in before.into_iter().chain(&record.content.customer) {
            self.mark_customer_dirty(tenant, owner);
        }
        match existing {
            Some(_) => UpsertResult::Updated,
            None => UpsertResult::Created,
        }
    }

    /// The author of the changes made by the current command.
    pub(crate) fn written_by(&self) -> WrittenBy {
        match &self.state.batch.author {
            Some(name) => WrittenBy::Token(name.clone()),
            None => WrittenBy::System,
        }
    }

    /// Archives a version that is about to be replaced, and evicts the one beyond the retention limit.
    pub(crate) fn archive_version(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        subject: &HistorySubject,
        mut version: Version,
    ) {
        if let Some(oldest) = version.number.checked_sub(limits::VERSIONS_RETAINED) {
            let key = keys::version(tenant, subject, oldest);
            if let Some(row) = read_row::<Version>(rows, Table::History, &key) {
                self.delete_version(rows, &key, row.until);
            }
        }
        let now = self.state.meta.now;
        version.until = Some(now);
        let key = keys::version(tenant, subject, version.number);
        let mut writer = self.writer(rows);
        writer.put(Table::History, &key, &version);
        writer.put_bytes(Table::HistoryByAge, &keys::by_age(now, &key), Vec::new());
    }

    /// Deletes a subject's version history.
    pub(crate) fn delete_versions(&mut self, rows: &mut dyn Rows, tenant: &TenantId, subject: &HistorySubject) {
        let max = usize::try_from(limits::VERSIONS_RETAINED).unwrap_or(usize::MAX);
        let page = rows.scan(Table::History, &keys::history(tenant, subject), None, max);
        for (key, row) in &page {
            let until = decode_row::<Version>(row).and_then(|row| row.until);
            self.delete_version(rows, key, until);
        }
    }

    fn delete_version(&mut self, rows: &mut dyn Rows, key: &[u8], until: Option<TimeMs>) {
        let mut writer = self.writer(rows);
        writer.delete(Table::History, key);
        if let Some(until) = until {
            writer.delete(Table::HistoryByAge, &keys::by_age(until, key));
        }
    }
}

/// A record's index keys: by customer and, for a lead, by follow-up owner.
fn index_rows(record: &Record) -> Vec<Vec<u8>> {
    let (content, created_at) = (&record.content, record.created_at);
    let (kind, id) = (&content.kind, &content.id);
    let by_customer =
        content.customer.as_ref().map(|customer| keys::customer_record(&record.tenant, customer, kind, created_at, id));
    by_customer.into_iter().chain(owner_index_key(record)).collect()
}
