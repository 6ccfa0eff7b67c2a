//! Customers: caller matching, contacts, edits and imports. Imports may also contain records and historical contacts.
//!
//! Customer rows are read and written immediately, not at the end of the log entry, so each command sees the writes of
//! earlier commands in the same entry.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::call::CallRow;
use strowger_model::call::data::failed_verification;
use strowger_model::command::{CallArrived, ImportBatch, Rejection, Reply, SyncUpdate};
use strowger_model::crm::customer::{customers_by_number, index_rows, read_customer};
use strowger_model::crm::from_file::FileColumns;
use strowger_model::crm::journal::{self, ImportedChange, ImportedContact};
use strowger_model::crm::merge::{canonical_id, read_merged, restore_merged_numbers};
use strowger_model::crm::{
    Customer, DerivedProfile, HistorySubject, ImportRow, Interaction, PastContact, Profile, WrittenBy, field, keys,
};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, ClientName, CopyName, CustomerId, TenantId};
use strowger_model::limits;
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
    /// Matches a new call to a customer. Among customers who share the number, those of the called client rank first,
    /// then those with no client; customers of other clients never match. Ties go to the most recently contacted, then
    /// the lowest id. An unverified number matches no one, because priority and preferred agent are only for the real
    /// customer. An internal call from an extension is matched by that extension's external numbers.
    pub(crate) fn match_customer(&self, rows: &dyn Rows, arrived: &CallArrived) -> Option<CustomerMatch> {
        if !arrived.from.is_authenticated() || failed_verification(&arrived.data) {
            return None;
        }
        let number = arrived.from.e164.or(arrived.called);
        let known_as = arrived.known_as.iter().take(limits::KNOWN_AS).copied();
        let mut numbers = number.into_iter().chain(known_as.filter(|_| number.is_none()));
        let client = self.client_meant(arrived);
        let mut found = numbers.find_map(|number| {
            let mut found = customers_by_number(rows, &arrived.tenant, number);
            found.retain(|one| one.is_visible_to(client));
            (!found.is_empty()).then_some(found)
        })?;
        // The sort is stable, so customers who were never contacted stay in id order.
        found.sort_by_key(|one| {
            let is_general = client.is_some() && one.profile.client.is_none();
            (is_general, std::cmp::Reverse(one.last_contact_at))
        });
        let mut found = found.into_iter();
        let customer = found.next()?;
        let others = found.map(|other| other.profile.id).collect();
        let priority = self.case_priority(rows, &arrived.tenant, &customer.profile.id);
        Some(CustomerMatch { customer, others, priority })
    }

    /// The client of a new call: that of the dialled number or its queue, or else that of the calling extension.
    fn client_meant(&self, arrived: &CallArrived) -> Option<&ClientName> {
        let site = self.site(&arrived.tenant)?;
        let caller = arrived.from.extension.as_ref();
        let caller = caller.and_then(|extension| site.extensions.get(extension));
        let of_number = site.client_of_number(&arrived.to);
        of_number.or_else(|| caller?.client.as_ref())
    }

    pub(crate) fn attach_matched_customer(&mut self, call: &mut CallRow, site: &Site, party: CustomerMatch) {
        set_call_customer(call, site, &party.customer);
        call.priority += party.priority;
        if party.others.is_empty() {
            // Cases may have been opened for this caller before they became a customer.
            self.link_cases_to_customer(&call.tenant, call.id, &party.customer.profile.id);
        }
        let others: Vec<&str> = party.others.iter().map(CustomerId::as_str).collect();
        let others = (!others.is_empty()).then(|| others.join(","));
        let preferred = call.preferred.as_ref().map(ToString::to_string);
        let fields = [
            ("customer", Value::from(party.customer.profile.id.as_str())),
            ("tier", party.customer.tier().into()),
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
        let known = read_customer(rows, tenant, &id);
        let version = known.as_ref().map_or(0, |known| known.version);
        if expected.is_some_and(|expected| expected != version) {
            let what = match version {
                0 => format!("customer {id} does not exist"),
                _ => format!("customer {id} is at version {version}"),
            };
            return Err(Rejection::Conflict(what));
        }
        let before = known.as_ref().map(|known| &known.profile.fields);
        field::check_values(&site.records.customer_fields, before, &profile.fields).map_err(Rejection::Conflict)?;
        let former = self.reuse_merged_id(rows, tenant, (&id, known.is_some(), expected))?;
        let by = self.written_by();
        let taken = self.write_profile(rows, tenant, known.as_ref(), profile, None, by);
        let (kind, version) = match taken {
            UpsertResult::Created => {
                let version = self.resume_version_history(rows, tenant, (&id, former));
                ("customer.created", version)
            }
            UpsertResult::Updated => ("customer.changed", version + 1),
            UpsertResult::Unchanged => return Ok(Reply::Customer { id, version }),
        };
        self.event(kind, &id, [("version", Value::from(version))]);
        if let Some(now) = read_customer(rows, tenant, &id) {
            let before = known.map(|known| known.standing).unwrap_or_default();
            self.emit_profile_change(&before, &now);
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
        let known = read_customer(rows, tenant, id);
        let known = known.ok_or_else(|| Rejection::NotFound(format!("customer {id}")))?;
        if self.remove_next_merged(rows, tenant, id) {
            return Ok(Reply::More);
        }
        let timeline = keys::timeline(tenant, id);
        let most = limits::INTERACTIONS_REMOVED;
        let contacts = rows.scan(Table::Interaction, &timeline, None, most);
        let mut writer = self.writer(rows);
        for (key, _) in &contacts {
            writer.delete(Table::Interaction, key);
        }
        if contacts.len() == most
            || self.remove_records_of(rows, tenant, id)
            || self.remove_cases_of(rows, tenant, id)
            || self.remove_tasks_of(rows, tenant, id)
        {
            return Ok(Reply::More);
        }
        self.remove_customer_row(rows, tenant, &known);
        self.event("customer.deleted", id, []);
        Ok(Reply::Done)
    }

    /// Removes a customer who has no dependent rows left, with their history and index rows.
    pub(crate) fn remove_customer_row(&mut self, rows: &mut dyn Rows, tenant: &TenantId, known: &Customer) {
        let id = &known.profile.id;
        self.delete_versions(rows, tenant, &HistorySubject::Customer(id.clone()));
        self.delete_customer_row(rows, tenant, known);
        self.remove_abandoned(tenant, id);
    }

    /// Deletes a customer's row and its index rows, but not the history.
    pub(super) fn delete_customer_row(&mut self, rows: &mut dyn Rows, tenant: &TenantId, known: &Customer) {
        let mut writer = self.writer(rows);
        writer.delete(Table::Customer, &keys::customer(tenant, &known.profile.id));
        for (table, key) in index_rows(tenant, &known.profile) {
            writer.delete(table, &key);
        }
        self.index_emails(rows, tenant, Some(&known.profile), None);
        self.index_derived_profile(rows, Some(known), None);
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
        let row = row.filter(|row| row.tenant == *tenant && !row.recorded);
        let row = row.ok_or_else(|| Rejection::NotFound(format!("live call {call}")))?;
        if let Some(known) = &row.customer {
            let what = format!("{call} is with customer {known} already");
            return Err(Rejection::Conflict(what));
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
        let is_live = row.is_some_and(|row| row.tenant == *tenant && !row.recorded);
        let Some(site) = site.filter(|_| is_live) else {
            return Err(Rejection::NotFound(call.to_string()));
        };
        let known = match &id {
            Some(id) => {
                let known = read_customer(rows, tenant, id);
                Some(known.ok_or_else(|| Rejection::NotFound(format!("customer {id}")))?)
            }
            None => None,
        };
        if let Some(row) = self.state.calls.get_mut(&call) {
            // A waiting caller keeps the priority from arrival: the change only affects the CDR.
            let rank = (row.priority, row.preferred.clone(), row.tier.clone());
            let offer = (row.summary.strategy.take(), row.summary.answer.take());
            let is_same = row.customer.take() == id;
            if let Some(known) = known {
                set_call_customer(row, &site, &known);
            }
            (row.priority, row.preferred, row.tier) = rank;
            if is_same && offer.1.is_some() {
                // The same customer was selected again, so keep their response to the offer.
                (row.summary.strategy, row.summary.answer) = offer;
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
        if !is_valid(&batch) {
            return Err(Rejection::Conflict("the batch is not a valid one".to_owned()));
        }
        let site = self.known_site(tenant)?;
        let mut kinds = batch.records.iter().map(|record| &record.kind);
        if let Some(kind) = kinds.find(|kind| site.kind(kind).is_none()) {
            return Err(Rejection::NotFound(format!("kind of record {kind}")));
        }
        let key = keys::import(tenant, &batch.import);
        let now = self.state.meta.now;
        let known = read_row::<ImportRow>(rows, Table::CustomerImport, &key);
        let mut progress = match known {
            Some(known) if !(batch.restart && batch.offset == 0) => known,
            Some(known) => {
                self.delete_rejected_rows(rows, tenant, &batch.import);
                known.restarted(now)
            }
            None => {
                self.make_room(rows, tenant);
                ImportRow::new(tenant.clone(), batch.import.clone(), now)
            }
        };
        let end = batch.offset.saturating_add(batch.count);
        if end <= progress.next && (batch.count > 0 || progress.ended_at.is_some()) {
            // A duplicate of a batch that was already imported.
            return Ok(progress);
        }
        if batch.offset != progress.next {
            let next = progress.next;
            let what = format!("import {} goes on at row {next}", progress.id);
            return Err(Rejection::Conflict(what));
        }
        let (is_last, mark) = (batch.last, batch.mark.clone());
        self.take_rows(rows, tenant, batch, &mut progress);
        progress.next = end;
        progress.updated_at = now;
        progress.ended_at = is_last.then_some(now);
        if is_last {
            progress.mark = mark;
            (progress.failures, progress.failure) = (0, String::new());
        }
        self.writer(rows).put(Table::CustomerImport, &key, &progress);
        let fields = [
            ("rows", Value::from(progress.next)),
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
    fn take_rows(&mut self, rows: &mut dyn Rows, tenant: &TenantId, batch: ImportBatch, progress: &mut ImportRow) {
        self.state.batch.touched.by_import = true;
        // The next run of a CRM sync would repeat whatever was undone.
        let is_journalled = self.has_level(3) && !CopyName::is_import_id(&progress.id);
        self.state.batch.imported = is_journalled.then(Vec::new);
        let by = || WrittenBy::Import(progress.id.clone());
        let file = FileColumns { names: &batch.columns, overwrites: batch.overwrites };
        let is_copy = CopyName::is_import_id(&progress.id) && !batch.columns.is_empty();
        let order = self.segmentation_inputs(rows, tenant);
        let sorting = order.as_ref().map(SegmentationInputs::segmenter);
        let sorting = sorting.as_ref();
        let mut done = Vec::with_capacity(batch.rows.len() + batch.records.len());
        for profile in batch.rows {
            done.push(if is_copy {
                let copied = (progress.id.as_str(), profile.digest());
                self.copy_profile(rows, (tenant, sorting), (profile, &batch.columns), copied)
            } else {
                self.take_profile(rows, (tenant, sorting), (profile, file), by())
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
            done.push(self.import_record(rows, tenant, (content, file), by()));
        }
        for past in batch.contacts {
            match self.take_contact(rows, tenant, past) {
                Some(taken) => done.push(taken),
                None => orphans += 1,
            }
        }
        let changes = self.state.batch.imported.take().unwrap_or_default();
        self.append_to_journal(rows, progress, changes);
        progress.unchanged += batch.unchanged;
        progress.rejected += orphans;
        for taken in done {
            match taken {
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
    fn take_contact(&mut self, rows: &mut dyn Rows, tenant: &TenantId, past: PastContact) -> Option<UpsertResult> {
        let id = canonical_id(rows, tenant, past.contact.customer.clone());
        let mut customer = read_customer(rows, tenant, &id)?;
        let contact = Interaction { tenant: tenant.clone(), customer: id.clone(), ..past.contact };
        let key_at = |at| keys::interaction(tenant, &id, at, contact.id);
        let old_key = key_at(past.moved_from.unwrap_or(contact.at));
        let known = read_row::<Interaction>(rows, Table::Interaction, &old_key);
        if known.as_ref() == Some(&contact) {
            return Some(UpsertResult::Unchanged);
        }
        let mut writer = self.writer(rows);
        if known.as_ref().is_some_and(|known| known.at != contact.at) {
            writer.delete(Table::Interaction, &old_key);
        }
        writer.put(Table::Interaction, &key_at(contact.at), &contact);
        let before = customer.last_contact_at;
        self.journal_import_change(|| {
            ImportedChange::Contact(ImportedContact {
                customer: id.clone(),
                id: contact.id,
                at: contact.at,
                digest: journal::digest(&contact, contact.at),
                replaced: known.clone().map(Box::new),
                last_contact_at: before,
            })
        });
        // The last contact's time may just have been corrected.
        let kept = before.filter(|at| Some(*at) != past.moved_from);
        let newest = rows.scan(Table::Interaction, &keys::timeline(tenant, &id), None, 1);
        let newest = newest.first().and_then(|(_, row)| decode_row::<Interaction>(row));
        customer.last_contact_at = kept.max(newest.map(|newest| newest.at));
        if customer.last_contact_at != before {
            self.store_customer(rows, tenant, &id, &customer);
        }
        self.mark_customer_dirty(tenant, &id);
        Some(known.map_or(UpsertResult::Created, |_| UpsertResult::Updated))
    }

    /// Records that a CRM sync was requested or has failed. Customers are unaffected.
    pub(crate) fn record_sync_status(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        copy: &CopyName,
        note: SyncUpdate,
    ) -> Result<Reply, Rejection> {
        let site = self.site(tenant);
        if !site.is_some_and(|site| site.copies.contains_key(copy)) {
            return Err(Rejection::NotFound(format!("copy {copy}")));
        }
        let (import, now) = (copy.import_id(), self.state.meta.now);
        let key = keys::import(tenant, &import);
        let known = read_row::<ImportRow>(rows, Table::CustomerImport, &key);
        if known.is_none() {
            self.make_room(rows, tenant);
        }
        let mut row = known.unwrap_or_else(|| ImportRow::new(tenant.clone(), import, now));
        row.updated_at = now;
        let state = match note {
            SyncUpdate::Wanted => {
                (row.ended_at, row.failures) = (None, 0);
                "wanted"
            }
            SyncUpdate::Failed(mut why) => {
                why.truncate(why.floor_char_boundary(limits::IMPORT_TEXT_BYTES));
                (row.failures, row.failure) = (row.failures.saturating_add(1), why);
                "failed"
            }
        };
        self.writer(rows).put(Table::CustomerImport, &key, &row);
        self.event("customer.import", &row.id, [("state", state.into())]);
        Ok(Reply::Import(row))
    }

    /// Evicts the least recently updated import if the retention limit is reached.
    fn make_room(&mut self, rows: &mut dyn Rows, tenant: &TenantId) {
        let prefix = keys::imports(tenant);
        let page = rows.scan(Table::CustomerImport, &prefix, None, limits::IMPORTS_KEPT);
        if page.len() < limits::IMPORTS_KEPT {
            return;
        }
        let known = page.iter().filter_map(|(_, row)| decode_row::<ImportRow>(row));
        let oldest = known.min_by(|a, b| (a.updated_at, &a.id).cmp(&(b.updated_at, &b.id)));
        if let Some(oldest) = oldest {
            self.delete_rejected_rows(rows, tenant, &oldest.id);
            let key = keys::import(tenant, &oldest.id);
            self.writer(rows).delete(Table::CustomerImport, &key);
        }
    }

    pub(crate) fn delete_rejected_rows(&mut self, rows: &mut dyn Rows, tenant: &TenantId, import: &str) {
        let most = usize::try_from(limits::IMPORT_REJECTS).unwrap_or(usize::MAX);
        let prefix = keys::rejects(tenant, import);
        let page = rows.scan(Table::CustomerImport, &prefix, None, most);
        let mut writer = self.writer(rows);
        for (key, _) in &page {
            writer.delete(Table::CustomerImport, key);
        }
    }

    /// Writes a profile from an import file. Rows for merged customers are ignored.
    fn take_profile(
        &mut self,
        rows: &mut dyn Rows,
        (tenant, sorting): (&TenantId, Option<&Segmenter<'_>>),
        (profile, file): (Profile, FileColumns<'_>),
        by: WrittenBy,
    ) -> UpsertResult {
        let known = read_customer(rows, tenant, &profile.id);
        if known.is_none() && read_merged(rows, tenant, &profile.id).is_some() {
            return UpsertResult::Unchanged;
        }
        if file.names.is_empty() {
            let written = (profile, None);
            return self.write_segmented_profile(rows, sorting, (tenant, known.as_ref()), written, by);
        }
        let (mut whole, copied) = file.merge_customer(known.as_ref(), profile);
        if let Some(known) = known.as_ref().filter(|_| !file.overwrites) {
            restore_merged_numbers(rows, known, &mut whole);
        }
        if whole.check().is_err() {
            // Combined with edits made since the row was read, the profile exceeds the limits.
            return UpsertResult::Unchanged;
        }
        let written = (whole, Some(copied));
        self.write_segmented_profile(rows, sorting, (tenant, known.as_ref()), written, by)
    }

    /// Writes a profile from a CRM sync, preserving local values for the fields that the source lacks. `import` is the
    /// sync's import id, and `digest` the hash of the source row.
    fn copy_profile(
        &mut self,
        rows: &mut dyn Rows,
        (tenant, sorting): (&TenantId, Option<&Segmenter<'_>>),
        (profile, columns): (Profile, &BTreeSet<String>),
        (import, digest): (&str, u64),
    ) -> UpsertResult {
        let known = read_customer(rows, tenant, &profile.id);
        if known.is_none() && read_merged(rows, tenant, &profile.id).is_some() {
            return UpsertResult::Unchanged;
        }
        let before = known.as_ref().map(|known| known.copied.clone());
        let mut copied = before.unwrap_or_default();
        if copied.get(import) == Some(&digest) {
            return UpsertResult::Unchanged;
        }
        // Drop the hashes of syncs that were removed from the site.
        let site = self.site(tenant);
        let stands = |import: &str| {
            let mut copies = site.into_iter().flat_map(|site| site.copies.keys());
            copies.any(|copy| copy.import_id() == import)
        };
        copied.retain(|import, _| !CopyName::is_import_id(import) || stands(import));
        copied.insert(import.to_owned(), digest);
        let profile = match &known {
            Some(known) => {
                let mut whole = profile.overlay(&known.profile, columns);
                restore_merged_numbers(rows, known, &mut whole);
                whole
            }
            None => profile,
        };
        if profile.check().is_err() {
            // Combined with edits made since the sync began, the profile exceeds the limits.
            return UpsertResult::Unchanged;
        }
        let by = WrittenBy::Import(import.to_owned());
        let written = (profile, Some(copied));
        self.write_segmented_profile(rows, sorting, (tenant, known.as_ref()), written, by)
    }

    /// Writes a profile and its index rows. `hashes` holds the hashes of its source rows, if it comes from a CRM sync.
    pub(crate) fn write_profile(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        known: Option<&Customer>,
        profile: Profile,
        copied: Option<BTreeMap<String, u64>>,
        by: WrittenBy,
    ) -> UpsertResult {
        let order = self.segmentation_inputs(rows, tenant);
        let sorting = order.as_ref().map(SegmentationInputs::segmenter);
        self.write_segmented_profile(rows, sorting.as_ref(), (tenant, known), (profile, copied), by)
    }

    /// Like `write_profile`, with a segmenter shared by many customers.
    pub(crate) fn write_segmented_profile(
        &mut self,
        rows: &mut dyn Rows,
        sorting: Option<&Segmenter<'_>>,
        (tenant, known): (&TenantId, Option<&Customer>),
        (profile, copied): (Profile, Option<BTreeMap<String, u64>>),
        by: WrittenBy,
    ) -> UpsertResult {
        let before = || known.map(|known| known.copied.clone());
        let copied = copied.or_else(before).unwrap_or_default();
        if let Some(same) = known.filter(|known| known.profile == profile) {
            if same.copied != copied {
                let row = Customer { copied, ..same.clone() };
                self.store_customer(rows, tenant, &row.profile.id, &row);
            }
            return UpsertResult::Unchanged;
        }
        let now = self.state.meta.now;
        let old = known.map_or_else(Vec::new, |known| index_rows(tenant, &known.profile));
        let new = index_rows(tenant, &profile);
        let mut customer = Customer {
            tenant: tenant.clone(),
            version: known.map_or(0, |known| known.version) + 1,
            created_at: known.map_or(now, |known| known.created_at),
            updated_at: now,
            last_contact_at: known.and_then(|known| known.last_contact_at),
            last_agent: known.and_then(|known| known.last_agent.clone()),
            copied,
            fetched: known.and_then(|known| known.fetched.clone()),
            confirmed: self.field_confirmations(tenant, known, &profile, &by),
            profile,
            written_by: by,
            standing: DerivedProfile::default(),
            offered: known.and_then(|known| known.offered.clone()),
            touched: self.state.meta.index,
        };
        if let Some(sorting) = sorting {
            customer = sorting.segmented(rows, (customer, known.is_none()), now);
        }
        if let Some(known) = known {
            let of = HistorySubject::Customer(known.profile.id.clone());
            self.archive_version(rows, tenant, &of, known.into());
        }
        let mut writer = self.writer(rows);
        for (table, key) in old.iter().filter(|row| !new.contains(row)) {
            writer.delete(*table, key);
        }
        // Always rewrite the name index rows: an older release wrote only the first of them.
        let is_due = |row: &(Table, Vec<u8>)| row.0 == Table::CustomerByName || !old.contains(row);
        for (table, key) in new.into_iter().filter(is_due) {
            writer.put_bytes(table, &key, Vec::new());
        }
        let key = keys::customer(tenant, &customer.profile.id);
        writer.put(Table::Customer, &key, &customer);
        self.index_emails(rows, tenant, known.map(|known| &known.profile), Some(&customer.profile));
        self.index_derived_profile(rows, known, Some(&customer));
        self.journal_import_change(|| ImportedChange::for_customer(known, &customer));
        match known {
            Some(_) => UpsertResult::Updated,
            None => UpsertResult::Created,
        }
    }

    pub(crate) fn end_screen_pop_wait(&mut self, id: CallId) {
        let card = self.state.calls.get_mut(&id).and_then(|call| call.card.as_mut());
        if card.is_some_and(|card| card.until.take().is_some()) {
            self.state.batch.own_crm.released.push(id);
        }
    }

    /// Pins a call's customer, so that a late screen pop response cannot change it.
    pub(crate) fn pin_customer(&mut self, id: CallId) {
        if self.state.calls.get(&id).is_none_or(|call| call.card.is_none()) {
            return;
        }
        self.end_screen_pop_wait(id);
        let card = self.state.calls.get_mut(&id).and_then(|call| call.card.as_mut());
        if let Some(card) = card {
            card.is_wanted = false;
        }
    }
}

fn is_valid(batch: &ImportBatch) -> bool {
    let size = batch.rows.len() + batch.records.len() + batch.contacts.len() + batch.rejects.len();
    let count = u64::try_from(size).unwrap_or(u64::MAX);
    size <= limits::IMPORT_ROWS
        && count.checked_add(batch.unchanged) == Some(batch.count)
        && batch.mark.len() <= limits::IMPORT_TEXT_BYTES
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
    let strategy = &customer.standing.strategy;
    call.summary.strategy.clone_from(strategy);
    call.preferred = customer.preferred_agent().cloned();
}
