//! Customers: caller matching, contacts, edits and imports. Imports may also contain records and historical contacts.
//!
//! Customer rows are read and written immediately, not at the end of the log entry, so each command sees the writes of
//! earlier commands in the same entry.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::call::CallRow;
use strowger_model::call::data::failed_verification;
use strowger_model::command::{CallArrived, ImportBatch, Rejection, Reply, SyncUpdate};
use strowger_model::crm::customer::{customers_by_number, index_rows, read_customer};
use strowger_model::crm::file_merge::FileColumns;
use strowger_model::crm::merge::{canonical_id, read_merged, restore_merged_numbers};
use strowger_model::crm::undo_journal::{self, ImportedChange, ImportedContact};
use strowger_model::crm::{
    Customer, DerivedProfile, HistoricalContact, HistorySubject, ImportRow, Interaction, Profile, WrittenBy, field,
    keys,
};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, ClientName, CrmSyncName, CustomerId, TenantId};
use strowger_model::limits;
use strowger_model::number::E164;
use strowger_model::operations::event::Value;
use strowger_model::ports::{Rows, Table};
use strowger_model::site::Site;
use strowger_state::store::read_row;

use crate::Engine;
use crate::crm::segmentation::{SegmentationInputs, Segmenter};

pub(crate) struct CustomerMatch {
    customer: Customer,
    /// Other customers with the same number.
    others: Vec<CustomerId>,
    /// The queue priority from the customer's open cases.
    priority: i64,
}

pub(crate) enum UpsertResult {
    Created,
    Updated,
    Unchanged,
}

impl Engine {
    /// Matches a new call to a customer.
    ///
    /// If several customers share the number, those of the called client rank first, then those with no client;
    /// customers of other clients never match. Ties go to the most recently contacted, then to the lowest ID. An
    /// unverified number never matches, so that an impostor cannot get a customer's priority or preferred agent. An
    /// internal call is matched by the calling extension's external numbers.
    pub(crate) fn match_customer(&self, rows: &dyn Rows, arrived: &CallArrived) -> Option<CustomerMatch> {
        if !arrived.from.is_authenticated() || failed_verification(&arrived.data) {
            return None;
        }
        let number = arrived.from.e164.or(arrived.called);
        let aliases = arrived.external_numbers.iter().take(limits::EXTERNAL_ALIASES).copied();
        let numbers = number.into_iter().chain(aliases.filter(|_| number.is_none()));
        self.match_numbers(rows, &arrived.tenant, self.client_of_arrival(arrived), numbers)
    }

    /// Matches the first of these numbers that a customer of the client, or a shared customer, has.
    pub(crate) fn match_numbers(
        &self,
        rows: &dyn Rows,
        tenant: &TenantId,
        client: Option<&ClientName>,
        mut numbers: impl Iterator<Item = E164>,
    ) -> Option<CustomerMatch> {
        let mut matches = numbers.find_map(|number| {
            let mut matches = customers_by_number(rows, tenant, number);
            matches.retain(|customer| customer.is_visible_to(client));
            (!matches.is_empty()).then_some(matches)
        })?;
        // The sort is stable, so customers who were never contacted stay in id order.
        matches.sort_by_key(|customer| {
            let is_shared = client.is_some() && customer.profile.client.is_none();
            (is_shared, std::cmp::Reverse(customer.last_contact_at))
        });
        let mut matches = matches.into_iter();
        let customer = matches.next()?;
        let others = matches.map(|other| other.profile.id).collect();
        let priority = self.case_priority(rows, tenant, &customer.profile.id);
        Some(CustomerMatch { customer, others, priority })
    }

    /// The client of a new call: that of the dialled number or its queue, or else that of the calling extension.
    fn client_of_arrival(&self, arrived: &CallArrived) -> Option<&ClientName> {
        let site = self.site(&arrived.tenant)?;
        let caller = arrived.from.extension.as_ref();
        let caller = caller.and_then(|extension| site.extensions.get(extension));
        let number_client = site.client_of_number(&arrived.to);
        number_client.or_else(|| caller?.client.as_ref())
    }

    pub(crate) fn attach_matched_customer(&mut self, call: &mut CallRow, site: &Site, matched: CustomerMatch) {
        set_call_customer(call, site, &matched.customer);
        call.priority += matched.priority;
        if matched.others.is_empty() {
            // Cases may have been opened for this caller before they became a customer.
            self.link_cases_to_customer(&call.tenant, call.id, &matched.customer.profile.id);
        }
        let others: Vec<&str> = matched.others.iter().map(CustomerId::as_str).collect();
        let others = (!others.is_empty()).then(|| others.join(","));
        let preferred = call.preferred.as_ref().map(ToString::to_string);
        let fields = [
            ("customer", Value::from(matched.customer.profile.id.as_str())),
            ("tier", matched.customer.tier().into()),
            ("preferred", preferred.into()),
            ("others", others.into()),
        ];
        self.event("call.customer", call.id, fields);
    }

    pub(crate) fn put_customer(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        mut profile: Profile,
        expected: Option<u64>,
    ) -> Result<Reply, Rejection> {
        profile.check().map_err(Rejection::Conflict)?;
        let site = self.known_site(tenant)?.clone();
        if profile.id.as_str().is_empty() {
            profile.id = CustomerId::minted(self.mint_id());
        }
        let id = profile.id.clone();
        let existing = read_customer(rows, tenant, &id);
        let version = existing.as_ref().map_or(0, |existing| existing.version);
        if expected.is_some_and(|expected| expected != version) {
            let reason = match version {
                0 => format!("customer {id} does not exist"),
                _ => format!("customer {id} is at version {version}"),
            };
            return Err(Rejection::Conflict(reason));
        }
        let before = existing.as_ref().map(|existing| &existing.profile.fields);
        field::check_values(&site.records.customer_fields, before, &profile.fields).map_err(Rejection::Conflict)?;
        let former = self.reuse_merged_id(rows, tenant, (&id, existing.is_some(), expected))?;
        let by = self.written_by();
        let result = self.write_profile(rows, tenant, existing.as_ref(), profile, None, by);
        let (kind, version) = match result {
            UpsertResult::Created => {
                let version = self.resume_version_history(rows, tenant, (&id, former));
                ("customer.created", version)
            }
            UpsertResult::Updated => ("customer.changed", version + 1),
            UpsertResult::Unchanged => return Ok(Reply::Customer { id, version }),
        };
        self.event(kind, &id, [("version", Value::from(version))]);
        if let Some(stored) = read_customer(rows, tenant, &id) {
            let before = existing.map(|existing| existing.derived).unwrap_or_default();
            self.emit_profile_change(&before, &stored);
        }
        Ok(Reply::Customer { id, version })
    }

    /// Deletes a customer in batches: first the customers merged into it, then the timeline, records, cases and tasks,
    /// and finally the customer row.
    pub(crate) fn delete_customer(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        id: &CustomerId,
    ) -> Result<Reply, Rejection> {
        let existing = read_customer(rows, tenant, id);
        let existing = existing.ok_or_else(|| Rejection::NotFound(format!("customer {id}")))?;
        if self.remove_next_merged(rows, tenant, id) {
            return Ok(Reply::More);
        }
        let timeline = keys::timeline(tenant, id);
        let max = limits::INTERACTION_DELETE_BATCH;
        let contacts = rows.scan(Table::Interaction, &timeline, None, max);
        let mut writer = self.writer(rows);
        for (key, _) in &contacts {
            writer.delete(Table::Interaction, key);
        }
        if contacts.len() == max
            || self.remove_records_of(rows, tenant, id)
            || self.remove_cases_of(rows, tenant, id)
            || self.remove_tasks_of(rows, tenant, id)
        {
            return Ok(Reply::More);
        }
        self.remove_customer_row(rows, tenant, &existing);
        self.event("customer.deleted", id, []);
        Ok(Reply::Done)
    }

    /// Removes a customer who has no dependent rows left, with their history and index rows.
    pub(crate) fn remove_customer_row(&mut self, rows: &mut dyn Rows, tenant: &TenantId, customer: &Customer) {
        let id = &customer.profile.id;
        self.delete_versions(rows, tenant, &HistorySubject::Customer(id.clone()));
        self.delete_customer_row(rows, tenant, customer);
        self.remove_abandoned(tenant, id);
    }

    /// Deletes a customer's row and its index rows, but not the history.
    pub(super) fn delete_customer_row(&mut self, rows: &mut dyn Rows, tenant: &TenantId, customer: &Customer) {
        let mut writer = self.writer(rows);
        writer.delete(Table::Customer, &keys::customer(tenant, &customer.profile.id));
        for (table, key) in index_rows(tenant, &customer.profile) {
            writer.delete(table, &key);
        }
        self.index_emails(rows, tenant, Some(&customer.profile), None);
        self.index_derived_profile(rows, Some(customer), None);
    }

    /// Writes a customer's row, without its index rows or history.
    pub(super) fn store_customer(&mut self, rows: &mut dyn Rows, tenant: &TenantId, id: &CustomerId, row: &Customer) {
        self.writer(rows).put(Table::Customer, &keys::customer(tenant, id), row);
    }

    pub(crate) fn create_customer_for_call(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (call, mut profile): (CallId, Profile),
    ) -> Result<Reply, Rejection> {
        let row = self.state.calls.get(&call);
        let row = row.filter(|row| row.tenant == *tenant && !row.is_cdr_written);
        let row = row.ok_or_else(|| Rejection::NotFound(format!("live call {call}")))?;
        if let Some(existing) = &row.customer {
            let reason = format!("{call} is with customer {existing} already");
            return Err(Rejection::Conflict(reason));
        }
        profile.client.clone_from(&row.client);
        let reply = self.put_customer(rows, tenant, profile, Some(0))?;
        if let Reply::Customer { id, .. } = &reply {
            self.attach_customer(rows, tenant, call, Some(id.clone()))?;
        }
        Ok(reply)
    }

    pub(crate) fn attach_customer(
        &mut self,
        rows: &dyn Rows,
        tenant: &TenantId,
        call: CallId,
        id: Option<CustomerId>,
    ) -> Result<Reply, Rejection> {
        // The client may have selected the customer before a merge.
        let id = id.map(|id| canonical_id(rows, tenant, id));
        let site = self.site(tenant).cloned();
        let row = self.state.calls.get(&call);
        let is_live = row.is_some_and(|row| row.tenant == *tenant && !row.is_cdr_written);
        let Some(site) = site.filter(|_| is_live) else {
            return Err(Rejection::NotFound(call.to_string()));
        };
        let customer = match &id {
            Some(id) => {
                let customer = read_customer(rows, tenant, id);
                Some(customer.ok_or_else(|| Rejection::NotFound(format!("customer {id}")))?)
            }
            None => None,
        };
        if let Some(row) = self.state.calls.get_mut(&call) {
            // A waiting caller keeps the priority from arrival: the change only affects the CDR.
            let rank = (row.priority, row.preferred.clone(), row.tier.clone());
            let offer = (row.summary.offer_segment.take(), row.summary.answer.take());
            let is_same = row.customer.take() == id;
            if let Some(customer) = customer {
                set_call_customer(row, &site, &customer);
            }
            (row.priority, row.preferred, row.tier) = rank;
            if is_same && offer.1.is_some() {
                // The same customer was selected again, so keep their response to the offer.
                (row.summary.offer_segment, row.summary.answer) = offer;
            }
        }
        self.pin_customer(call);
        if let Some(id) = &id {
            self.link_cases_to_customer(tenant, call, id);
        }
        let customer = id.map(|id| id.to_string());
        self.event("call.customer", call, [("customer", customer.into())]);
        Ok(Reply::Done)
    }

    pub(crate) fn import_batch(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        batch: ImportBatch,
    ) -> Result<ImportRow, Rejection> {
        if !is_valid_batch(&batch) {
            return Err(Rejection::Conflict("the batch is not a valid one".to_owned()));
        }
        let site = self.known_site(tenant)?;
        let mut kinds = batch.records.iter().map(|record| &record.kind);
        if let Some(kind) = kinds.find(|kind| site.kind(kind).is_none()) {
            return Err(Rejection::NotFound(format!("kind of record {kind}")));
        }
        let key = keys::import(tenant, &batch.import);
        let now = self.state.meta.now;
        let existing = read_row::<ImportRow>(rows, Table::CustomerImport, &key);
        let mut progress = match existing {
            Some(existing) if !(batch.restart && batch.offset == 0) => existing,
            Some(existing) => {
                self.delete_rejected_rows(rows, tenant, &batch.import);
                existing.restarted(now)
            }
            None => {
                self.evict_oldest_import(rows, tenant);
                ImportRow::new(tenant.clone(), batch.import.clone(), now)
            }
        };
        let end = batch.offset.saturating_add(batch.count);
        if end <= progress.next_offset && (batch.count > 0 || progress.ended_at.is_some()) {
            // A duplicate of a batch that was already imported.
            return Ok(progress);
        }
        if batch.offset != progress.next_offset {
            let next = progress.next_offset;
            let reason = format!("import {} goes on at row {next}", progress.id);
            return Err(Rejection::Conflict(reason));
        }
        let (is_last, watermark) = (batch.last, batch.watermark.clone());
        self.import_rows(rows, tenant, batch, &mut progress);
        progress.next_offset = end;
        progress.updated_at = now;
        progress.ended_at = is_last.then_some(now);
        if is_last {
            progress.source_version = watermark;
            (progress.failures, progress.failure) = (0, String::new());
        }
        self.writer(rows).put(Table::CustomerImport, &key, &progress);
        let fields = [
            ("rows", Value::from(progress.next_offset)),
            ("created", progress.created.into()),
            ("updated", progress.updated.into()),
            ("rejected", progress.rejected.into()),
            ("state", if is_last { "ended" } else { "running" }.into()),
        ];
        self.event("customer.import", &progress.id, fields);
        Ok(progress)
    }

    /// Writes an import batch's rows and counts the results. The segmentation rules are evaluated with one shared
    /// segmenter.
    fn import_rows(&mut self, rows: &mut dyn Rows, tenant: &TenantId, batch: ImportBatch, progress: &mut ImportRow) {
        self.state.batch.dirty_customers.by_import = true;
        // CRM syncs get no undo journal, because their next run would reapply whatever was undone.
        let is_journalled = self.has_level(3) && !CrmSyncName::is_import_id(&progress.id);
        self.state.batch.imported = is_journalled.then(Vec::new);
        let by = || WrittenBy::Import(progress.id.clone());
        let file = FileColumns { names: &batch.columns, overwrites: batch.overwrites };
        let is_sync = CrmSyncName::is_import_id(&progress.id) && !batch.columns.is_empty();
        let inputs = self.segmentation_inputs(rows, tenant);
        let segmenter = inputs.as_ref().map(SegmentationInputs::segmenter);
        let segmenter = segmenter.as_ref();
        let mut results = Vec::with_capacity(batch.rows.len() + batch.records.len());
        for profile in batch.rows {
            results.push(if is_sync {
                let source = (progress.id.as_str(), profile.digest());
                self.sync_profile(rows, (tenant, segmenter), (profile, &batch.columns), source)
            } else {
                self.import_profile(rows, (tenant, segmenter), (profile, file), by())
            });
        }
        let mut orphans = 0;
        for mut content in batch.records {
            // The customer may have been merged since the row was read.
            content.customer = content.customer.map(|id| canonical_id(rows, tenant, id));
            let owner = content.customer.as_ref();
            // The customer was deleted after the row was read, so the record would be orphaned forever.
            if owner.is_some_and(|owner| read_customer(rows, tenant, owner).is_none()) {
                orphans += 1;
                continue;
            }
            results.push(self.import_record(rows, tenant, (content, file), by()));
        }
        for contact in batch.contacts {
            match self.import_contact(rows, tenant, contact) {
                Some(result) => results.push(result),
                None => orphans += 1,
            }
        }
        let changes = self.state.batch.imported.take().unwrap_or_default();
        self.append_to_journal(rows, progress, changes);
        progress.unchanged += batch.unchanged;
        progress.rejected += orphans;
        for result in results {
            match result {
                UpsertResult::Created => progress.created += 1,
                UpsertResult::Updated => progress.updated += 1,
                UpsertResult::Unchanged => progress.unchanged += 1,
            }
        }
        for reject in batch.rejects {
            progress.rejected += 1;
            if progress.rejected <= limits::IMPORT_REJECTS {
                let key = keys::reject(tenant, &progress.id, reject.line);
                self.writer(rows).put(Table::CustomerImport, &key, &reject);
            }
        }
    }

    /// Adds an imported contact to its customer's timeline. `None` if the customer was deleted after the row was read.
    fn import_contact(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        imported: HistoricalContact,
    ) -> Option<UpsertResult> {
        let id = canonical_id(rows, tenant, imported.contact.customer.clone());
        let mut customer = read_customer(rows, tenant, &id)?;
        let contact = Interaction { tenant: tenant.clone(), customer: id.clone(), ..imported.contact };
        let key_at = |at| keys::interaction(tenant, &id, at, contact.id);
        let old_key = key_at(imported.moved_from.unwrap_or(contact.at));
        let existing = read_row::<Interaction>(rows, Table::Interaction, &old_key);
        if existing.as_ref() == Some(&contact) {
            return Some(UpsertResult::Unchanged);
        }
        let mut writer = self.writer(rows);
        if existing.as_ref().is_some_and(|existing| existing.at != contact.at) {
            writer.delete(Table::Interaction, &old_key);
        }
        writer.put(Table::Interaction, &key_at(contact.at), &contact);
        let before = customer.last_contact_at;
        self.journal_import_change(|| {
            ImportedChange::Contact(ImportedContact {
                customer: id.clone(),
                id: contact.id,
                at: contact.at,
                digest: undo_journal::digest(&contact, contact.at),
                replaced: existing.clone().map(Box::new),
                last_contact_at: before,
            })
        });
        // Ignore the stored last contact time if this row has just corrected it.
        let previous = before.filter(|at| Some(*at) != imported.moved_from);
        let newest = rows.scan(Table::Interaction, &keys::timeline(tenant, &id), None, 1);
        let newest = newest.first().and_then(|(_, row)| decode_row::<Interaction>(row));
        customer.last_contact_at = previous.max(newest.map(|newest| newest.at));
        if customer.last_contact_at != before {
            self.store_customer(rows, tenant, &id, &customer);
        }
        self.mark_customer_dirty(tenant, &id);
        Some(existing.map_or(UpsertResult::Created, |_| UpsertResult::Updated))
    }

    /// Records that a CRM sync was requested or has failed. Customers are unaffected.
    pub(crate) fn record_sync_status(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        sync: &CrmSyncName,
        update: SyncUpdate,
    ) -> Result<Reply, Rejection> {
        let site = self.site(tenant);
        if !site.is_some_and(|site| site.syncs.contains_key(sync)) {
            return Err(Rejection::NotFound(format!("copy {sync}")));
        }
        let (import, now) = (sync.import_id(), self.state.meta.now);
        let key = keys::import(tenant, &import);
        let existing = read_row::<ImportRow>(rows, Table::CustomerImport, &key);
        if existing.is_none() {
            self.evict_oldest_import(rows, tenant);
        }
        let mut row = existing.unwrap_or_else(|| ImportRow::new(tenant.clone(), import, now));
        row.updated_at = now;
        let state = match update {
            SyncUpdate::Requested => {
                (row.ended_at, row.failures) = (None, 0);
                "wanted"
            }
            SyncUpdate::Failed(mut reason) => {
                reason.truncate(reason.floor_char_boundary(limits::IMPORT_TEXT_BYTES));
                (row.failures, row.failure) = (row.failures.saturating_add(1), reason);
                "failed"
            }
        };
        self.writer(rows).put(Table::CustomerImport, &key, &row);
        self.event("customer.import", &row.id, [("state", state.into())]);
        Ok(Reply::Import(row))
    }

    /// Evicts the least recently updated import if the retention limit is reached.
    fn evict_oldest_import(&mut self, rows: &mut dyn Rows, tenant: &TenantId) {
        let prefix = keys::imports(tenant);
        let page = rows.scan(Table::CustomerImport, &prefix, None, limits::IMPORTS_RETAINED);
        if page.len() < limits::IMPORTS_RETAINED {
            return;
        }
        let imports = page.iter().filter_map(|(_, row)| decode_row::<ImportRow>(row));
        let oldest = imports.min_by(|a, b| (a.updated_at, &a.id).cmp(&(b.updated_at, &b.id)));
        if let Some(oldest) = oldest {
            self.delete_rejected_rows(rows, tenant, &oldest.id);
            let key = keys::import(tenant, &oldest.id);
            self.writer(rows).delete(Table::CustomerImport, &key);
        }
    }

    pub(crate) fn delete_rejected_rows(&mut self, rows: &mut dyn Rows, tenant: &TenantId, import: &str) {
        let max = usize::try_from(limits::IMPORT_REJECTS).unwrap_or(usize::MAX);
        let prefix = keys::rejects(tenant, import);
        let page = rows.scan(Table::CustomerImport, &prefix, None, max);
        let mut writer = self.writer(rows);
        for (key, _) in &page {
            writer.delete(Table::CustomerImport, key);
        }
    }

    /// Writes a profile from an import file. Rows for merged customers are ignored.
    fn import_profile(
        &mut self,
        rows: &mut dyn Rows,
        (tenant, segmenter): (&TenantId, Option<&Segmenter<'_>>),
        (profile, file): (Profile, FileColumns<'_>),
        by: WrittenBy,
    ) -> UpsertResult {
        let existing = read_customer(rows, tenant, &profile.id);
        if existing.is_none() && read_merged(rows, tenant, &profile.id).is_some() {
            return UpsertResult::Unchanged;
        }
        if file.names.is_empty() {
            let written = (profile, None);
            return self.write_segmented_profile(rows, segmenter, (tenant, existing.as_ref()), written, by);
        }
        let (mut combined, hashes) = file.merge_customer(existing.as_ref(), profile);
        if let Some(existing) = existing.as_ref().filter(|_| !file.overwrites) {
            restore_merged_numbers(rows, existing, &mut combined);
        }
        if combined.check().is_err() {
            // Combined with edits made since the row was read, the profile exceeds the limits.
            return UpsertResult::Unchanged;
        }
        let written = (combined, Some(hashes));
        self.write_segmented_profile(rows, segmenter, (tenant, existing.as_ref()), written, by)
    }

    /// Writes a profile from a CRM sync, preserving local values for the fields that the source lacks. `import` is the
    /// sync's import id, and `digest` the hash of the source row.
    fn sync_profile(
        &mut self,
        rows: &mut dyn Rows,
        (tenant, segmenter): (&TenantId, Option<&Segmenter<'_>>),
        (profile, columns): (Profile, &BTreeSet<String>),
        (import, digest): (&str, u64),
    ) -> UpsertResult {
        let existing = read_customer(rows, tenant, &profile.id);
        if existing.is_none() && read_merged(rows, tenant, &profile.id).is_some() {
            return UpsertResult::Unchanged;
        }
        let before = existing.as_ref().map(|existing| existing.source_hashes.clone());
        let mut hashes = before.unwrap_or_default();
        if hashes.get(import) == Some(&digest) {
            return UpsertResult::Unchanged;
        }
        // Drop the hashes of syncs that were removed from the site.
        let site = self.site(tenant);
        let is_configured = |import: &str| {
            let mut syncs = site.into_iter().flat_map(|site| site.syncs.keys());
            syncs.any(|sync| sync.import_id() == import)
        };
        hashes.retain(|import, _| !CrmSyncName::is_import_id(import) || is_configured(import));
        hashes.insert(import.to_owned(), digest);
        let profile = match &existing {
            Some(existing) => {
                let mut combined = profile.overlay(&existing.profile, columns);
                restore_merged_numbers(rows, existing, &mut combined);
                combined
            }
            None => profile,
        };
        if profile.check().is_err() {
            // Combined with edits made since the sync began, the profile exceeds the limits.
            return UpsertResult::Unchanged;
        }
        let by = WrittenBy::Import(import.to_owned());
        let written = (profile, Some(hashes));
        self.write_segmented_profile(rows, segmenter, (tenant, existing.as_ref()), written, by)
    }

    /// Writes a profile and its index rows. `hashes` holds the hashes of its source rows, if it comes from a CRM sync.
    pub(crate) fn write_profile(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        existing: Option<&Customer>,
        profile: Profile,
        hashes: Option<BTreeMap<String, u64>>,
        by: WrittenBy,
    ) -> UpsertResult {
        let inputs = self.segmentation_inputs(rows, tenant);
        let segmenter = inputs.as_ref().map(SegmentationInputs::segmenter);
        self.write_segmented_profile(rows, segmenter.as_ref(), (tenant, existing), (profile, hashes), by)
    }

    /// Writes a profile and its index rows, with a segmenter that is shared by many customers.
    pub(crate) fn write_segmented_profile(
        &mut self,
        rows: &mut dyn Rows,
        segmenter: Option<&Segmenter<'_>>,
        (tenant, existing): (&TenantId, Option<&Customer>),
        (profile, hashes): (Profile, Option<BTreeMap<String, u64>>),
        by: WrittenBy,
    ) -> UpsertResult {
        let before = || existing.map(|existing| existing.source_hashes.clone());
        let source_hashes = hashes.or_else(before).unwrap_or_default();
        if let Some(unchanged) = existing.filter(|existing| existing.profile == profile) {
            if unchanged.source_hashes != source_hashes {
                let row = Customer { source_hashes, ..unchanged.clone() };
                self.store_customer(rows, tenant, &row.profile.id, &row);
            }
            return UpsertResult::Unchanged;
        }
        let now = self.state.meta.now;
        let old = existing.map_or_else(Vec::new, |existing| index_rows(tenant, &existing.profile));
        let new = index_rows(tenant, &profile);
        let mut customer = Customer {
            tenant: tenant.clone(),
            version: existing.map_or(0, |existing| existing.version) + 1,
            created_at: existing.map_or(now, |existing| existing.created_at),
            updated_at: now,
            last_contact_at: existing.and_then(|existing| existing.last_contact_at),
            last_agent: existing.and_then(|existing| existing.last_agent.clone()),
            source_hashes,
            fetch_origin: existing.and_then(|existing| existing.fetch_origin.clone()),
            confirmations: self.field_confirmations(tenant, existing, &profile, &by),
            profile,
            written_by: by,
            derived: DerivedProfile::default(),
            last_offer: existing.and_then(|existing| existing.last_offer.clone()),
            modified_index: self.state.meta.index,
            field_history: Vec::new(),
        };
        let fields = self.site(tenant).map_or(&[][..], |site| &site.records.customer_fields);
        // The old value is missing from the history if it predates `keep_history`.
        let history = existing.map(|existing| existing.with_kept_version(existing.field_history.clone(), fields));
        customer.field_history = customer.with_kept_version(history.unwrap_or_default(), fields);
        if let Some(segmenter) = segmenter {
            customer = segmenter.segmented(rows, (customer, existing.is_none()), now);
        }
        if let Some(existing) = existing {
            let subject = HistorySubject::Customer(existing.profile.id.clone());
            self.archive_version(rows, tenant, &subject, existing.into());
        }
        let mut writer = self.writer(rows);
        for (table, key) in old.iter().filter(|row| !new.contains(row)) {
            writer.delete(*table, key);
        }
        // Always rewrite the name index rows: an older release wrote only the first of them.
        let needs_write = |row: &(Table, Vec<u8>)| row.0 == Table::CustomerByName || !old.contains(row);
        for (table, key) in new.into_iter().filter(needs_write) {
            writer.put_bytes(table, &key, Vec::new());
        }
        let key = keys::customer(tenant, &customer.profile.id);
        writer.put(Table::Customer, &key, &customer);
        self.index_emails(rows, tenant, existing.map(|existing| &existing.profile), Some(&customer.profile));
        self.index_derived_profile(rows, existing, Some(&customer));
        self.journal_import_change(|| ImportedChange::for_customer(existing, &customer));
        match existing {
            Some(_) => UpsertResult::Updated,
            None => UpsertResult::Created,
        }
    }

    pub(crate) fn end_screen_pop_wait(&mut self, id: CallId) {
        let screen_pop = self.state.calls.get_mut(&id).and_then(|call| call.screen_pop.as_mut());
        if screen_pop.is_some_and(|screen_pop| screen_pop.until.take().is_some()) {
            self.state.batch.external_crm.released.push(id);
        }
    }

    /// Pins a call's customer, so that a late screen pop response cannot change it.
    pub(crate) fn pin_customer(&mut self, id: CallId) {
        if self.state.calls.get(&id).is_none_or(|call| call.screen_pop.is_none()) {
            return;
        }
        self.end_screen_pop_wait(id);
        let screen_pop = self.state.calls.get_mut(&id).and_then(|call| call.screen_pop.as_mut());
        if let Some(screen_pop) = screen_pop {
            screen_pop.is_pending = false;
        }
    }
}

fn is_valid_batch(batch: &ImportBatch) -> bool {
    let size = batch.rows.len() + batch.records.len() + batch.contacts.len() + batch.rejects.len();
    let count = u64::try_from(size).unwrap_or(u64::MAX);
    size <= limits::IMPORT_ROWS
        && count.checked_add(batch.unchanged) == Some(batch.count)
        && batch.watermark.len() <= limits::IMPORT_TEXT_BYTES
        && batch.columns.len() <= limits::IMPORT_COLUMNS
        && (1..=limits::IMPORT_TEXT_BYTES).contains(&batch.import.len())
        && !batch.import.chars().any(char::is_control)
        && batch.contacts.iter().all(|row| row.check().is_ok())
        && batch.rows.iter().all(|row| !row.id.as_str().is_empty() && row.check().is_ok())
        && batch.records.iter().all(|row| !row.id.as_str().is_empty() && row.check().is_ok())
}

pub(crate) fn set_call_customer(call: &mut CallRow, site: &Site, customer: &Customer) {
    let tier = customer.tier();
    call.customer = Some(customer.profile.id.clone());
    call.priority = tier.and_then(|tier| site.tiers.get(tier)).copied().unwrap_or(0);
    call.priority += call.data.priority;
    call.tier = tier.map(str::to_owned);
    let segment = &customer.derived.offer_segment;
    call.summary.offer_segment.clone_from(segment);
    call.preferred = customer.preferred_agent().cloned();
}
