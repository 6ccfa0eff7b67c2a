//! Data subject erasure. The person is removed first from in-memory state, then from the customer record and its
//! dependent rows, and finally from every other row that mentions them.
//!
//! Scanning the tables may take minutes, so one node does it and proposes its matches in small batches. This module
//! decides whether to delete or redact each row, using the same function that the node used to match it. If that node
//! fails, another resumes after the last scanned row.
//!
//! Invariants: the erasure waits for any of the person's calls that were live when it was requested; recordings on hold
//! are retained; call statistics are unchanged, because CDRs are anonymised rather than deleted.

use strowger_model::acd::callback::CallbackRow;
use strowger_model::acd::last_contact::contact_key;
use strowger_model::call::cdr::{CdrRow, read_cdr};
use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::customer::{customers_by_number, index_rows, read_customer};
use strowger_model::crm::erasure::{ErasedCounts, ErasureTableCounts, ManualAction};
use strowger_model::crm::ownership::SubjectScope;
use strowger_model::crm::shared_address::shared_addresses;
use strowger_model::crm::{Case, Customer, DataSubject, EraseBatch, EraseRequest, ErasureMatch, ErasureRow, keys};
use strowger_model::deadline::Deadline;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{ErasureId, RecordingId, TenantId};
use strowger_model::keys::{secret_key, tombstone_secret};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::outbound::task::{Task, keys as task_keys, tasks_by_index};
use strowger_model::ports::{Rows, RowsRead, Table};
use strowger_model::recording::RecordingRow;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_model::voicemail::mailbox::VoicemailRow;
use strowger_state::crm::personal_data::{ErasureAction, SubjectScanner};
use strowger_state::store::read_row;
use strowger_state::tables;

use crate::Engine;

/// Number of first-call-resolution periods still retained (see [`contact_key`]).
const FCR_PERIODS: u64 = 3;

/// Resolves the data subject of an erasure request.
fn resolve_subject(
    rows: &dyn RowsRead,
    tenant: &TenantId,
    site: &Site,
    request: &EraseRequest,
    is_scoped: bool,
) -> Result<DataSubject, Rejection> {
    if let Some(id) = &request.customer {
        let customer = read_customer(rows, tenant, id);
        let mut customer = customer.ok_or_else(|| Rejection::NotFound(format!("customer {id}")))?;
        return Ok(match &request.original {
            _ if !is_scoped => DataSubject::from_customer(rows, &customer),
            Some(original) => {
                customer.profile.client.clone_from(&original.client);
                DataSubject::scoped(rows, &customer, request.shared.clone())
            }
            None => {
                DataSubject::scoped(rows, &customer, shared_addresses(rows, site, &customer, request.shared.clone()))
            }
        });
    }
    if request.is_unlinked
        && let Some(address) = request.email.clone().or_else(|| Some(request.number?.to_string()))
    {
        return Ok(DataSubject::unlinked(&address, request.client.clone()));
    }
    let scope = is_scoped.then(|| SubjectScope {
        client: request.original.as_ref().and_then(|original| original.client.clone()),
        ..SubjectScope::default()
    });
    if let Some(address) = &request.email {
        return Ok(DataSubject { scope, ..DataSubject::from_email(address) });
    }
    let number = request.number;
    let number = number.ok_or_else(|| Rejection::Conflict("nobody is named".to_owned()))?;
    // Skip this check for an erasure that is replayed after a restore: the restore may have brought back a customer
    // with this number, whom an earlier erasure is about to delete again.
    match customers_by_number(rows, tenant, number).first().filter(|_| request.original.is_none()) {
        Some(owner) => {
            let id = &owner.profile.id;
            let reason = format!("{number} belongs to the customer {id}: erase that one");
            Err(Rejection::Conflict(reason))
        }
        None => Ok(DataSubject { scope, ..DataSubject::from_number(number) }),
    }
}

impl Engine {
    /// Starts an erasure.
    pub(crate) fn begin_erasure(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        mut request: EraseRequest,
    ) -> Result<Reply, Rejection> {
        let site = self.known_site(tenant)?.clone();
        if !(1..=limits::ERASURE_TOMBSTONES).contains(&request.tombstones.len()) {
            return Err(Rejection::Conflict("the marks are no valid ones".to_owned()));
        }
        let secret = secret_key(tenant, &tombstone_secret());
        let has_key = rows.get(Table::Secret, &secret).is_some();
        if has_key != request.key.is_empty() {
            return Err(Rejection::Stale);
        }
        if !has_key {
            let key = std::mem::take(&mut request.key);
            self.writer(rows).put_bytes(Table::Secret, &secret, key);
        }
        let mut person = resolve_subject(&*rows, tenant, &site, &request, self.has_level(3))?;
        let has_channels = !self.state.accounts.is_empty() || !site.accounts.is_empty();
        if !has_channels && request.email.is_none() && !self.has_level(3) {
            // Feature level 1 has no channels or e-mail requests, and must not store addresses in the erasure.
            person.emails.clear();
        }
        // Former ids are removed one by one while the customer is erased, so compare without them.
        let is_same_subject = |subject: &DataSubject| {
            let mut normalised = person.clone();
            normalised.former_ids.clone_from(&subject.former_ids);
            *subject == normalised && person.former_ids.iter().all(|id| subject.former_ids.contains(id))
        };
        let is_duplicate =
            |row: &&ErasureRow| row.tenant == *tenant && row.subject.as_ref().is_some_and(is_same_subject);
        if let Some(row) = self.state.erasures.values().find(is_duplicate) {
            return Ok(Reply::Erasure { id: row.id });
        }
        if self.state.erasures.len() >= limits::ERASURES {
            let max = limits::ERASURES;
            let reason =
                format!("{max} erasures still have to leave the disks: wait, and start or remove nodes that are down");
            return Err(Rejection::Conflict(reason));
        }
        self.state.batch.needs_wipe = true;
        self.erase_open_conversations(rows, tenant, &person);
        let (id, voicemails) = (ErasureId(self.mint_id()), self.erase_in_memory(rows, tenant, &person));
        let (original_id, requested_at, by) = match request.original {
            Some(original) => (Some(original.id), original.requested_at, original.by),
            None => (None, self.state.meta.now, self.state.batch.author.clone().unwrap_or_default()),
        };
        self.state.erasures.insert(ErasureRow {
            id,
            tenant: tenant.clone(),
            requested_at,
            by,
            original_id,
            client: person.client().cloned(),
            tables: ErasureTableCounts::new(),
            tombstones: request.tombstones,
            manual_actions: request.manual_actions,
            archive_objects: Vec::new(),
            subject: Some(person),
            is_customer_deleted: false,
            cursor: None,
            counts: ErasedCounts { messages: voicemails, ..ErasedCounts::default() },
            held: Vec::new(),
            erased_at: None,
            index: 0,
            confirmed_at: None,
        });
        self.event("person.erasing", id, []);
        Ok(Reply::Erasure { id })
    }

    /// Erases the next batch of a person's rows. Replies [`Reply::More`] until the last batch.
    pub(crate) fn erase_batch(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        batch: EraseBatch,
    ) -> Result<Reply, Rejection> {
        let id = batch.erasure;
        if batch.matches.len() > limits::ERASURE_BATCH {
            let max = limits::ERASURE_BATCH;
            return Err(Rejection::Conflict(format!("at most {max} rows at once")));
        }
        let row = self.state.erasures.get(&id).filter(|row| row.tenant == *tenant);
        let row = row.ok_or_else(|| Rejection::NotFound(id.to_string()))?;
        let Some(person) = row.subject.clone() else {
            return Ok(Reply::Done);
        };
        if self.is_erasure_blocked(row) {
            let reason = format!("{id} waits for the end of a call");
            return Err(Rejection::Conflict(reason));
        }
        let is_customer_deleted = row.is_customer_deleted;
        self.state.batch.needs_wipe = true;
        if !is_customer_deleted {
            return self.erase_customer(rows, tenant, id, &person);
        }
        let (mut counts, held) = self.erase_rows(rows, tenant, (&person, batch.matches.as_slice()))?;
        let is_last = batch.next.is_none();
        if is_last {
            // Repeat the in-memory pass: a call may have ended since, for example.
            counts.messages += self.erase_in_memory(rows, tenant, &person);
            self.erase_open_conversations(rows, tenant, &person);
        }
        let (now, index) = (self.state.meta.now, self.state.meta.index);
        let Some(row) = self.state.erasures.get_mut(&id) else {
            return Ok(Reply::Done);
        };
        row.counts.calls += counts.calls;
        row.counts.recordings += counts.recordings;
        row.counts.messages += counts.messages;
        row.counts.others += counts.others;
        row.held.extend(held);
        row.held.truncate(limits::ERASURE_HELD);
        row.cursor = batch.next;
        if !is_last {
            return Ok(Reply::More);
        }
        (row.subject, row.erased_at, row.index) = (None, Some(now), index);
        let counts = row.counts;
        let fields = [
            ("calls", Value::from(counts.calls)),
            ("recordings", counts.recordings.into()),
            ("messages", counts.messages.into()),
        ];
        self.event("person.erased", id, fields);
        self.state.batch.erased_subject = Some(person);
        Ok(Reply::Done)
    }

    /// Deletes the customer with all dependent rows, in batches, and then the person's last-contact entries.
    fn erase_customer(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        id: ErasureId,
        person: &DataSubject,
    ) -> Result<Reply, Rejection> {
        let customer_id = person.customer.as_ref();
        let customer_id = customer_id.filter(|id| read_customer(&*rows, tenant, id).is_some());
        if let Some(customer) = customer_id
            && self.delete_customer(rows, tenant, customer)? == Reply::More
        {
            return Ok(Reply::More);
        }
        if self.has_level(3) && self.erase_pending_work(rows, tenant, id, person)? {
            return Ok(Reply::More);
        }
        self.erase_last_contacts(rows, tenant, person);
        self.erase_attempt_log(rows, tenant, person);
        if let Some(row) = self.state.erasures.get_mut(&id) {
            row.is_customer_deleted = true;
        }
        Ok(Reply::More)
    }

    /// Erases pending work that could write the person's data back into a table that has already been scanned:
    /// callbacks, open conversations, and tasks linked only by number. Returns true if more tasks may remain.
    fn erase_pending_work(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        id: ErasureId,
        person: &DataSubject,
    ) -> Result<bool, Rejection> {
        let max = limits::ERASURE_BATCH;
        let lists = person
            .numbers
            .iter()
            .copied()
            .chain(person.attributable_addresses().filter_map(|address| address.parse().ok()))
            .map(|number| task_keys::by_number(tenant, number));
        let tasks = lists.flat_map(|list| tasks_by_index(&*rows, tenant, (&list, None), max));
        let found = tasks.map(|task| ErasureMatch::new(Table::Task, task_keys::task(tenant, task.id)));
        let found: Vec<ErasureMatch> = found.take(max).collect();
        let (counts, _) = self.erase_rows(rows, tenant, (person, &found))?;
        let voicemails = self.erase_in_memory(rows, tenant, person);
        self.erase_open_conversations(rows, tenant, person);
        if let Some(row) = self.state.erasures.get_mut(&id) {
            row.counts.others += counts.others;
            row.counts.messages += voicemails;
        }
        Ok(found.len() == max && counts.others > 0)
    }

    /// Deletes the records of which agents answered the person in each queue. These rows are keyed by hash.
    fn erase_last_contacts(&mut self, rows: &mut dyn Rows, tenant: &TenantId, person: &DataSubject) {
        let Some(site) = self.site(tenant).cloned() else {
            return;
        };
        let customers = person.ids().map(|id| format!("customer {id}"));
        let numbers = person.numbers.iter().map(ToString::to_string);
        let names: Vec<String> = numbers.chain(customers).collect();
        for period in 0..FCR_PERIODS {
            let at = self.state.meta.now.before(period * limits::FCR_WINDOW_MS);
            for queue in
                site.queues.keys().filter(|queue| person.covers_client(|| site.client_of_queue(queue).cloned()))
            {
                let claimed = person
                    .attributable_addresses()
                    .filter(|address| !person.is_ambiguous(address, site.client_of_queue(queue)));
                for name in names.iter().chain(claimed) {
                    let key = contact_key(at, tenant, queue, name);
                    if rows.get(Table::LastContact, &key).is_some() {
                        self.writer(rows).delete(Table::LastContact, &key);
                    }
                }
            }
        }
    }

    /// Redacts the person from rows that also concern others, and deletes the rest. Returns the counts, and the
    /// recordings retained because they are on hold.
    fn erase_rows(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (person, matches): (&DataSubject, &[ErasureMatch]),
    ) -> Result<(ErasedCounts, Vec<RecordingId>), Rejection> {
        let site = self.known_site(tenant)?.clone();
        let scanner = SubjectScanner::new(tenant, &site, person);
        let (mut counts, mut held) = (ErasedCounts::default(), Vec::new());
        for ErasureMatch { table, key } in matches {
            let table = Table::from_number(*table);
            let table = table.filter(|table| tables::declaration(*table).is_searched());
            let row = table.and_then(|table| Some((table, rows.get(table, key)?)));
            let Some((table, value)) = row else { continue };
            match scanner.action_for(&*rows, table, key, &value) {
                ErasureAction::Keep => {}
                ErasureAction::Delete if table == Table::Recording => {
                    let id = decode_row::<RecordingRow>(&value).map(|row| row.id);
                    let is_deleted = id.and_then(|id| self.erase_recording(rows, id));
                    counts.recordings += u64::from(is_deleted == Some(true));
                }
                ErasureAction::Delete => {
                    self.erase_row(rows, table, (key, &value));
                    counts.others += 1;
                }
                // These rows are derived and mostly concern other people, so the receipt does not count them.
                ErasureAction::Redact(erased) if matches!(table, Table::Idempotency | Table::ChangeLog) => {
                    self.writer(rows).put_bytes(table, key, erased);
                }
                ErasureAction::Redact(mut erased) => {
                    self.count_erased(table).redacted += 1;
                    if table == Table::Customer {
                        self.reindex_customer(rows, &value, &erased);
                    }
                    if table == Table::Task {
                        self.reindex_lead(rows, &value, &erased);
                    }
                    if table == Table::ConversationMessage && self.has_level(3) {
                        self.erase_message_files(rows, &value, &mut erased);
                    }
                    let cdr = (table == Table::Cdr).then(|| decode_row::<CdrRow>(&erased));
                    self.writer(rows).put_bytes(table, key, erased);
                    let cdr = cdr.flatten().filter(|cdr| cdr.is_erased);
                    let Some(cdr) = cdr else {
                        counts.others += 1;
                        continue;
                    };
                    counts.calls += 1;
                    self.writer(rows).delete_children(Table::CdrByCall, &cdr.call.0.to_be_bytes(), None);
                    let recording = cdr.recording;
                    let is_deleted = recording.and_then(|id| self.erase_recording(rows, id));
                    counts.recordings += u64::from(is_deleted == Some(true));
                    held.extend(recording.filter(|_| is_deleted == Some(false)));
                }
            }
        }
        Ok((counts, held))
    }

    /// Deletes a row with its index rows.
    fn erase_row(&mut self, rows: &mut dyn Rows, table: Table, (key, value): (&[u8], &[u8])) {
        match table {
            Table::Case => {
                if let Some(case) = decode_row::<Case>(value) {
                    self.remove_case(rows, &case);
                }
            }
            Table::ClosedConversation => {
                if let Some(row) = decode_row(value) {
                    self.erase_conversation(rows, &row);
                }
            }
            Table::Task => {
                if let Some(task) = decode_row::<Task>(value) {
                    self.remove_task(rows, task);
                }
            }
            _ => self.writer(rows).delete(table, key),
        }
    }

    /// Updates the index rows of another customer whose name contained the person's number.
    fn reindex_customer(&mut self, rows: &mut dyn Rows, before: &[u8], after: &[u8]) {
        let index_of = |row: &[u8]| {
            let row = decode_row::<Customer>(row);
            row.map_or_else(Vec::new, |row| index_rows(&row.tenant, &row.profile))
        };
        let (old, new) = (index_of(before), index_of(after));
        let mut writer = self.writer(rows);
        for (table, key) in old.iter().filter(|row| !new.contains(row)) {
            writer.delete(*table, key);
        }
        for (table, key) in new.iter().filter(|row| !old.contains(row)) {
            writer.put_bytes(*table, key, Vec::new());
        }
    }

    /// Reindexes another person's lead after an alternate number and its attempts were redacted.
    fn reindex_lead(&mut self, rows: &mut dyn Rows, before: &[u8], after: &[u8]) {
        let Some((before, after)) = decode_row::<Task>(before).zip(decode_row::<Task>(after)) else {
            return;
        };
        let kept = after.known_numbers();
        for number in before.known_numbers().into_iter().filter(|number| !kept.contains(number)) {
            let key = task_keys::newest_first(task_keys::by_number(&before.tenant, number), before.id);
            self.writer(rows).delete(Table::TaskIndex, &key);
        }
        self.recount_lead(rows, Some(&before), Some(&after));
    }

    pub(crate) fn is_erased_recording(&self, rows: &dyn Rows, id: RecordingId) -> bool {
        let row = read_row::<RecordingRow>(rows, Table::Recording, &id.0.to_be_bytes());
        let cdr = row.and_then(|row| read_cdr(rows, row.call));
        cdr.is_some_and(|cdr| cdr.is_erased)
    }

    /// Deletes a recording. Nodes delete its audio when they see that the row is gone, or on recovery if they are down.
    /// Returns false if it is on hold, and `None` if it does not exist.
    fn erase_recording(&mut self, rows: &mut dyn Rows, id: RecordingId) -> Option<bool> {
        let key = id.0.to_be_bytes();
        let row: RecordingRow = decode_row(&rows.get(Table::Recording, &key)?)?;
        if !row.is_held {
            self.release_flow_recording_quota(row.recorded_answer_ms());
            self.writer(rows).delete(Table::Recording, &key);
            // A mailbox must not list a voicemail without audio.
            if let Some(key) = self.recorded_voicemail(id).map(VoicemailRow::key) {
                self.delete_voicemail(&key);
                self.count_erased(Table::Voicemail).deleted += 1;
            }
        }
        Some(!row.is_held)
    }

    /// Erases a person from the tables in memory, except conversations. Returns the number of voicemails deleted.
    fn erase_in_memory(&mut self, rows: &dyn Rows, tenant: &TenantId, person: &DataSubject) -> u64 {
        let Some(site) = self.site(tenant).cloned() else {
            return 0;
        };
        let (scanner, mut voicemails) = (SubjectScanner::new(tenant, &site, person), 0);
        for declaration in tables::starting_with(&[Table::AbandonedCaller, Table::Callback, Table::Voicemail]) {
            let table = declaration.table();
            match table {
                Table::Conversation => continue,
                Table::Agent => self.erase_drafts(tenant, person),
                _ => {}
            }
            for (old, new) in declaration.erasures_in_memory(&scanner, self, rows) {
                let counts = self.count_erased(table);
                counts.deleted += u64::from(new.is_none());
                counts.redacted += u64::from(new.is_some());
                if table == Table::Callback
                    && let Some(row) = decode_row::<CallbackRow>(&old)
                {
                    // Cannot fail: the callback was just read.
                    let _ = self.cancel_callback_by_command(tenant, row.id);
                } else if table == Table::Voicemail
                    && let Some(row) = decode_row::<VoicemailRow>(&old)
                {
                    self.delete_voicemail(&row.key());
                    voicemails += 1;
                    for audio in [Table::Recording, Table::Transcript] {
                        if rows.get(audio, &row.id.0.to_be_bytes()).is_some() {
                            self.count_erased(audio).deleted += 1;
                        }
                    }
                } else {
                    declaration.replace_in_memory(self, &old, new.as_deref());
                }
            }
        }
        self.erase_position_deadlines(tenant, person, &scanner);
        voicemails
    }

    /// Cancels the deadlines of saved queue positions, since they contain the number.
    fn erase_position_deadlines(&mut self, tenant: &TenantId, person: &DataSubject, scanner: &SubjectScanner<'_>) {
        let is_subject = |key_tenant: &TenantId, number: &str| {
            key_tenant == tenant && (person.owns_number(number) || scanner.matches_number(number))
        };
        let is_stale_position = |deadline: &Deadline| match deadline {
            Deadline::SavedPosition(key_tenant, queue, number) => {
                is_subject(key_tenant, number)
                    && !self.state.saved_positions.contains_key(&(key_tenant.clone(), queue.clone(), number.clone()))
            }
            _ => false,
        };
        let deadlines = self.state.deadlines.iter().filter(|(_, deadline)| is_stale_position(deadline));
        let deadlines: Vec<(TimeMs, Deadline)> = deadlines.cloned().collect();
        for (due, deadline) in deadlines {
            self.cancel_deadline(due, deadline);
        }
    }

    /// Completes the erasures that all nodes have confirmed. Removed nodes are not waited for.
    pub(crate) fn confirm_erasures(&mut self, rows: &mut dyn Rows) {
        if self.state.erasures.is_empty() || self.state.nodes.values().any(|node| node.host.awaits_postgres) {
            return;
        }
        let wiped = self.state.nodes.values().map(|node| node.host.wiped);
        let wiped = wiped.min().unwrap_or(0);
        let confirmed =
            self.state.erasures.keys_if(|_, row| (1..=wiped).contains(&row.index) && row.archive_objects.is_empty());
        for id in confirmed {
            let Some(mut row) = self.state.erasures.remove(&id) else {
                continue;
            };
            let backlog = ManualAction::ArchiveBacklog;
            if self.has_level(3)
                && !row.manual_actions.contains(&backlog)
                && !rows.scan(Table::Tombstone, &[], None, 1).is_empty()
            {
                row.manual_actions.push(backlog);
            }
            row.confirmed_at = Some(self.state.meta.now);
            let key = keys::completed_erasure(&row.tenant, id);
            self.writer(rows).put(Table::Erased, &key, &row);
            self.event("person.erasure_confirmed", id, []);
        }
    }
}
