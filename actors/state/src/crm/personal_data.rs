//! The erasure rules for each row type. Each table's declaration selects the rule that applies to it.
//!
//! [`SubjectScanner::action_for`] both detects personal data and computes its removal, so a row is free of the person's
//! data exactly when it returns [`ErasureAction::Keep`].

use strowger_model::acd::abandoned::is_same_number;
use strowger_model::acd::agent::AgentRow;
use strowger_model::call::LegRole;
use strowger_model::call::cdr::{CdrRow, read_cdr};
use strowger_model::conversation::ConversationRow;
use strowger_model::conversation::read::emails;
use strowger_model::crm::case::{Case, CaseContent};
use strowger_model::crm::data_subject::{
    DataSubject, matches_number, redact_numbers, redact_word, redact_word_ignore_case,
};
use strowger_model::crm::undo_journal::{ImportedChange, JournalEntry, UndoSkipReason};
use strowger_model::crm::{Version, VersionContent, WriteBack};
use strowger_model::encoding::{decode_row, encode_row, rewrite_strings};
use strowger_model::ids::{CustomerId, Extension, TenantId};
use strowger_model::number::E164;
use strowger_model::operations::dead_letter::{DeadLetterRow, Delivery};
use strowger_model::operations::event::{EventRow, Value};
use strowger_model::operations::idempotency::IdempotencyRow;
use strowger_model::operations::job::JobRow;
use strowger_model::outbound::campaign::CampaignRow;
use strowger_model::outbound::import_journal::{LeadChange, LeadJournalRow};
use strowger_model::outbound::task::Task;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::recording::RecordingRow;
use strowger_model::security::access::AuditRow;
use strowger_model::security::spending::SpendingRow;
use strowger_model::site::Site;

use crate::tables::acd::{LEAD_JOURNAL, TASK};
use crate::tables::calls::{CDR, RECORDING};
use crate::tables::crm::CASE;
use crate::tables::{self, AnyTable, Context};

/// The number of trailing digits used to prefilter rows by phone number.
const SUFFIX_DIGITS: usize = 7;
/// A number's rate prefix is retained only if it omits at least this many digits.
const MIN_ERASED_DIGITS: usize = 4;
/// Identifier fields. They are preserved even if they look like the person's number, since changing one would change
/// what the row refers to.
const ID_FIELDS: [&str; 8] = ["tenant", "id", "kind", "customer", "client", "owner", "agent", "queue"];

/// The event fields that can contain user-supplied text.
const FREE_TEXT: [&str; 5] = ["text", "what", "error", "why", "reason"];

/// The tables to scan, in order: CDRs first, because other rows depend on them, and events last, because the scan
/// itself emits some.
pub fn searched_tables() -> Vec<Table> {
    let searched = tables::all().filter(|declared| declared.is_searched());
    let mut tables: Vec<Table> = searched.map(|declared| declared.table()).collect();
    tables.sort_by_key(|table| match table {
        Table::Cdr => 0,
        Table::Event => 2,
        _ => 1,
    });
    tables
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ErasureAction {
    /// The row has no data of the person, or must be retained.
    Keep,
    /// The row is only about the person.
    Delete,
    /// The row is replaced with this redacted value.
    Redact(Vec<u8>),
}

impl From<Option<Vec<u8>>> for ErasureAction {
    fn from(value: Option<Vec<u8>>) -> Self {
        value.map_or(Self::Keep, Self::Redact)
    }
}

/// Applies `change` to a row's strings, except identifiers; `None` if nothing changes.
fn rewrite_text_fields(value: &[u8], change: impl Fn(&str) -> Option<String>) -> Option<Vec<u8>> {
    rewrite_strings(value, |field, text| match ID_FIELDS.contains(&field) {
        true => None,
        false => change(text),
    })
}

/// Scans rows for a data subject.
pub struct SubjectScanner<'a> {
    pub tenant: &'a TenantId,
    site: &'a Site,
    pub person: &'a DataSubject,
    /// The numbers that identify the person in some rows. `narrowed` selects those for one row.
    pub numbers: Vec<String>,
    /// The e-mail addresses that identify the person in some rows. `narrowed` selects those for one row.
    pub emails: Vec<String>,
    /// All of the person's numbers, including shared ones.
    all_numbers: Vec<String>,
    /// Byte patterns, at least one of which occurs in any CDR that refers to the person.
    needles: Vec<Vec<u8>>,
    /// The row is outside the request's scope, so only the customer ID is matched.
    is_out_of_scope: bool,
}

impl<'a> SubjectScanner<'a> {
    pub fn new(tenant: &'a TenantId, site: &'a Site, person: &'a DataSubject) -> Self {
        // A customer record may contain one of our own numbers, which must not match anyone.
        let is_external = |number: &String| {
            let numbers = site.numbers.keys().map(String::as_str);
            let mut internal = numbers.chain(site.extensions.keys().map(Extension::as_str));
            !internal.any(|known| is_same_number(known, number))
        };
        let texts = |numbers: &[E164]| -> Vec<String> {
            let texts = numbers.iter().map(ToString::to_string);
            texts.filter(is_external).collect()
        };
        let (mut identifying, shared) = (texts(&person.numbers), texts(&person.shared));
        identifying.extend(person.attributable_addresses().filter(|address| shared.contains(*address)).cloned());
        let claimed_emails = person.attributable_addresses().filter(|address| address.contains('@'));
        let suffix = |number: &String| {
            let from = number.len().saturating_sub(SUFFIX_DIGITS);
            number.as_bytes().get(from..).unwrap_or_default().to_vec()
        };
        let ids = person.ids().map(|id| id.as_str().as_bytes().to_vec());
        let ids = ids.filter(|id| !id.is_empty());
        Self {
            tenant,
            site,
            person,
            needles: identifying.iter().map(suffix).chain(ids).collect(),
            all_numbers: identifying.iter().cloned().chain(shared).collect(),
            numbers: identifying,
            emails: person.emails.iter().chain(claimed_emails).cloned().collect(),
            is_out_of_scope: false,
        }
    }

    pub fn action_for(&self, rows: &dyn RowsRead, table: Table, key: &[u8], value: &[u8]) -> ErasureAction {
        let (declared, ctx) = (tables::declaration(table), self.context(rows, key));
        let mut action = declared.erasure_action(self, &ctx, value);
        if action != ErasureAction::Keep
            && let Some(narrowed) = self.narrowed(table, &ctx, value)
            && !declared.belongs_to(self, &ctx, value)
        {
            action = declared.erasure_action(&narrowed, &ctx, value);
        }
        let rest = match &action {
            ErasureAction::Delete => return action,
            ErasureAction::Keep => value,
            ErasureAction::Redact(rest) => rest.as_slice(),
        };
        let is_conversation = matches!(table, Table::Conversation | Table::ClosedConversation);
        match is_conversation.then(|| self.unlinked(&decode_row(rest)?)).flatten() {
            Some(row) => ErasureAction::Redact(encode_row(&row)),
            None => action,
        }
    }

    /// Removes the person's data from an idempotency row. The key and its steps are retained, so that a late retry
    /// cannot recreate the person.
    pub(crate) fn redact_idempotency_row(&self, row: &IdempotencyRow) -> Option<IdempotencyRow> {
        let mut redacted = row.clone();
        redacted.drop_personal_payloads();
        for step in &mut redacted.steps {
            step.reply.take_if(|reply| reply.mentions(self.person));
        }
        (redacted != *row).then_some(redacted)
    }

    /// Removes the link to the erased customer from a third party's conversation; `None` if it has no such link.
    pub fn unlinked(&self, row: &ConversationRow) -> Option<ConversationRow> {
        let is_linked = row.tenant == *self.tenant && self.person.is_customer(row.customer.as_ref());
        is_linked.then(|| ConversationRow { customer: None, ..row.clone() })
    }

    /// A scanner for a row that the person does not own, restricted to the numbers and addresses that identify them
    /// unambiguously in that row. `None` if no restriction is needed.
    pub(crate) fn narrowed(&self, table: Table, ctx: &Context<'_>, value: &[u8]) -> Option<Self> {
        let person = self.person;
        if person.client().is_none() && person.attributable_addresses().next().is_none() {
            return None;
        }
        let client = tables::declaration(table).client(ctx, value);
        let is_out_of_scope = !person.covers_client(|| client.clone())
            || person.is_unlinked() && !self.logs_unlinked_contact(ctx.rows, table, value);
        let unambiguous = |addresses: &[String]| -> Vec<String> {
            addresses
                .iter()
                .filter(|address| !is_out_of_scope && !person.is_ambiguous(address, client.as_ref()))
                .cloned()
                .collect()
        };
        Some(Self {
            numbers: unambiguous(&self.numbers),
            emails: unambiguous(&self.emails),
            all_numbers: if is_out_of_scope { Vec::new() } else { self.all_numbers.clone() },
            needles: self.needles.clone(),
            is_out_of_scope,
            ..*self
        })
    }

    /// Removes the person's numbers, addresses, name and IDs from free text. `None` if it contains none of them, and
    /// always below feature level 3.
    pub(crate) fn redact_mentions(&self, text: &str) -> Option<String> {
        self.person.scope.as_ref()?;
        let ids = self.person.ids().map(CustomerId::as_str).map(|id| {
            // An id of only letters or only digits could also name an agent or an extension, so match it only after the
            // word "customer".
            let is_ambiguous =
                id.bytes().all(|byte| byte.is_ascii_digit()) || id.bytes().all(|byte| byte.is_ascii_alphabetic());
            if is_ambiguous { format!("customer {id}") } else { id.to_owned() }
        });
        let names =
            self.emails.iter().chain([&self.person.name]).filter(|word| !self.is_out_of_scope && word.len() > 1);
        names.cloned().chain(ids).fold(self.without_numbers(text), |changed, word| {
            redact_word_ignore_case(changed.as_deref().unwrap_or(text), &word).or(changed)
        })
    }

    /// Redacts a rejection reason, which may quote its input.
    fn redact_error_text(&self, text: &str) -> Option<String> {
        self.redact_mentions(text).or_else(|| self.without_name(text, self.without_numbers(text)))
    }

    pub fn context<'c>(&'c self, rows: &'c dyn RowsRead, key: &'c [u8]) -> Context<'c> {
        Context { site: self.site, rows, key }
    }

    /// A cheap prefilter that avoids decoding millions of rows: false only if the row certainly does not belong to the
    /// person.
    pub(crate) fn may_own(&self, table: Table, value: &[u8]) -> bool {
        let occurs = |needle: &Vec<u8>| value.windows(needle.len()).any(|window| window == needle.as_slice());
        let is_by_id = table == Table::ClosedConversation
            && self.person.numbers.is_empty()
            && self.numbers.is_empty()
            && self.emails.is_empty();
        !(table == Table::Cdr || is_by_id) || self.needles.iter().any(occurs)
    }

    pub(crate) fn scan_write_back(&self, ctx: &Context<'_>, value: &[u8]) -> ErasureAction {
        match decode_row::<WriteBack>(value).and_then(|row| read_cdr(ctx.rows, row.call)) {
            Some(record) if record.is_erased => ErasureAction::Delete,
            _ => ErasureAction::Keep,
        }
    }

    /// A segmentation run stores the id of the last customer that it processed. If that is the erased customer, the id
    /// is cleared and the run restarts.
    pub(crate) fn scan_segmentation(&self, value: &[u8]) -> ErasureAction {
        rewrite_text_fields(value, |text| self.is_customer(text).then(String::new)).into()
    }

    /// Clears a campaign's scan cursor if it is the erased customer. The scan then restarts, which is safe because it
    /// never adds a customer twice.
    pub(crate) fn redact_campaign(&self, row: &CampaignRow) -> Option<CampaignRow> {
        let mut row = row.clone();
        let is_changed = self.unlink_customer(&mut row.scan.as_mut()?.after);
        (is_changed && row.tenant == *self.tenant).then_some(row)
    }

    pub(crate) fn scan_import(&self, ctx: &Context<'_>, value: &[u8]) -> ErasureAction {
        match strowger_model::encoding::decode(value).ok() {
            Some(entry) => self.scan_journal_entry(ctx.rows, entry),
            // The reason for rejecting an imported line may quote that line.
            None => rewrite_text_fields(value, |text| self.redact_error_text(text)).into(),
        }
    }

    pub(crate) fn redact_agent(&self, row: &AgentRow) -> Option<AgentRow> {
        let (person, mut desktop) = (self.person, row.desktop.clone());
        let mentions_subject = |text: &str| match person.scope {
            Some(_) => self.redact_mentions(text).is_some(),
            None => person.is_mentioned_in(text),
        };
        // The agent may still choose an outcome for the call.
        if let Some(last) = &mut desktop.last
            && person.matches_last_call(self.site, last)
        {
            desktop.draft.take_if(|draft| draft.call == last.call);
            (last.number, last.name) = (String::new(), String::new());
            (last.customer, last.task) = (None, None);
        }
        if let Some(help) = desktop.help.as_mut().filter(|help| {
            mentions_subject(&help.text)
                && person.covers_client(|| self.site.client_of_queue(help.queue.as_ref()?).cloned())
        }) {
            help.text.clear();
        }
        desktop.messages.retain(|message| !mentions_subject(&message.text));
        (row.tenant == *self.tenant && desktop != row.desktop).then(|| AgentRow { desktop, ..row.clone() })
    }

    pub(crate) fn redact_spending(&self, row: &SpendingRow) -> Option<SpendingRow> {
        let mut erased = row.clone();
        erased
            .hits
            .retain(|hit| self.is_out_of_scope || !(self.person.owns_number(&hit.to) || self.matches_number(&hit.to)));
        (row.tenant == *self.tenant && erased.hits.len() < row.hits.len()).then_some(erased)
    }

    /// True for a number that identifies the person in some rows.
    pub fn matches_number(&self, number: &str) -> bool {
        self.numbers.iter().any(|known| is_same_number(known, number))
    }

    /// Also matches shared numbers, for a row that is known to be the person's.
    fn matches_any_number(&self, number: &str) -> bool {
        self.all_numbers.iter().any(|known| is_same_number(known, number))
    }

    fn without_numbers(&self, text: &str) -> Option<String> {
        let is_match = |number: &str| self.numbers.iter().any(|known| matches_number(known, number));
        redact_numbers(text, is_match)
    }

    /// Also redacts the person's name; `changed` is the text as redacted so far.
    fn without_name(&self, text: &str, changed: Option<String>) -> Option<String> {
        let current = changed.as_deref().unwrap_or(text);
        redact_word(current, &self.person.name).filter(|_| !self.is_out_of_scope).or(changed)
    }

    pub fn is_customer(&self, id: &str) -> bool {
        self.person.ids().any(|known| known.as_str() == id)
    }

    /// Anonymises a CDR, which is retained for statistics and billing.
    pub(crate) fn scan_cdr(&self, ctx: &Context<'_>, value: &[u8]) -> ErasureAction {
        let row = CDR.belongs_to(self, ctx, value).then(|| decode_row::<CdrRow>(value)).flatten();
        let Some(mut row) = row else {
            // The number may appear in a note on another call.
            return rewrite_text_fields(value, |text| self.without_numbers(text)).into();
        };
        self.anonymise_cdr(&mut row);
        let erased = encode_row(&row);
        let rest = rewrite_strings(&erased, |_, text| self.without_numbers(text));
        ErasureAction::Redact(rest.unwrap_or(erased))
    }

    fn anonymise_cdr(&self, row: &mut CdrRow) {
        // Any number that the person called from counts as theirs.
        let external_number = row.external_number().to_owned();
        let extension = Extension::from(external_number.as_str());
        let is_external = !row.is_erased && !self.site.extensions.contains_key(&extension);
        let is_subject_number = |number: &str| {
            let is_same = is_external && !number.is_empty() && external_number == number;
            is_same || self.matches_any_number(number)
        };
        // Billing depends on the rate, and the rate on the dialled number's prefix.
        let truncate_number = |role: &mut LegRole| {
            if let LegRole::Trunk(_, number) = role
                && is_subject_number(number)
            {
                *number = self.rate_prefix(number);
            }
        };
        for leg in &mut row.legs {
            let is_other_party = match &leg.role {
                LegRole::Trunk(_, number) => !is_subject_number(number),
                LegRole::Caller => !is_subject_number(&row.from),
                LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Supervisor(_) => true,
            };
            truncate_number(&mut leg.role);
            if let Some(forwarded) = leg.forwarded.as_mut().filter(|forward| is_subject_number(&forward.to)) {
                forwarded.to.clear();
            }
            if is_other_party {
                continue;
            }
            if let Some(external) = &mut leg.external {
                external.to.clear();
            }
            leg.remote = None;
            leg.sip_call_id.clear();
            // Keep the target itself: it marks the leg as outbound, and therefore chargeable.
            if let Some(target) = &mut leg.target {
                (target.uri, target.flow) = (String::new(), None);
            }
        }
        for segment in &mut row.segments {
            let others = segment.with.iter_mut().chain(&mut segment.ended_by);
            others.chain([&mut segment.party]).for_each(truncate_number);
        }
        for menu in &mut row.menus {
            truncate_number(&mut menu.party);
            menu.inputs.clear();
        }
        for transfer in row.transfers.iter_mut().filter(|transfer| is_subject_number(&transfer.to)) {
            transfer.to.clear();
        }
        let numbers = row.failed_forwards.iter_mut().map(|forward| &mut forward.to);
        numbers.filter(|to| is_subject_number(to)).for_each(String::clear);
        if is_subject_number(&row.from) {
            row.from = match row.callback {
                Some(_) => self.rate_prefix(&row.from),
                None => String::new(),
            };
        }
        if is_subject_number(&row.to) {
            row.to.clear();
        }
        if let Some(survey) = &mut row.survey {
            survey.keep_score_only();
        }
        row.data.clear();
        row.summary.note.clear();
        row.summary.notes.clear();
        row.summary.script_paths.clear();
        row.summary.secure_captures.clear();
        (row.customer, row.task) = (None, None);
        row.is_erased = true;
    }

    /// Deletes the person's own cases, and redacts other cases, which may hold the person's number as their callback
    /// number.
    pub(crate) fn scan_case(&self, ctx: &Context<'_>, value: &[u8]) -> ErasureAction {
        let Some(mut row) = decode_row::<Case>(value) else {
            return ErasureAction::Keep;
        };
        if CASE.is_owned_by(self, ctx, &row) {
            return ErasureAction::Delete;
        }
        let is_changed = self.redact_case(&mut row.content);
        self.redact_texts(value, is_changed.then(|| encode_row(&row)))
    }

    /// Deletes tasks that call the person, and redacts other tasks, which may record past attempts to the same number.
    pub(crate) fn scan_task(&self, ctx: &Context<'_>, value: &[u8]) -> ErasureAction {
        let Some(mut row) = decode_row::<Task>(value) else {
            return ErasureAction::Keep;
        };
        if TASK.is_owned_by(self, ctx, &row) {
            return ErasureAction::Delete;
        }
        let size = |row: &Task| row.attempts.len() + row.known_numbers().len();
        let before = size(&row);
        row.attempts.retain(|attempt| !self.has_number(attempt.number));
        let shared = row.lead.memberships.iter_mut().map(|membership| &mut membership.numbers);
        for numbers in shared.chain([&mut row.lead.alternates, &mut row.lead.other_numbers]) {
            numbers.retain(|number| !self.has_number(*number));
        }
        let is_changed = size(&row) != before;
        self.redact_texts(value, is_changed.then(|| encode_row(&row)))
    }

    /// Deletes a lead's previous row even if it only mentions the person, since an undo would bring that back.
    pub(crate) fn scan_lead_journal(&self, ctx: &Context<'_>, value: &[u8]) -> ErasureAction {
        let concerns_person = decode_row::<LeadJournalRow>(value).is_some_and(|row| match &row.change {
            LeadChange::Task(task) => self.scan_task(ctx, &encode_row(task)) != ErasureAction::Keep,
            LeadChange::Dnc { .. } | LeadChange::Marked(_) => LEAD_JOURNAL.is_owned_by(self, ctx, &row),
        });
        if concerns_person { ErasureAction::Delete } else { ErasureAction::Keep }
    }

    /// Deletes an import journal entry about the person. If an entry overwrote the person's data with another
    /// customer's, it is marked as no longer undoable. The overwritten data is read from the history table, which is
    /// erased later.
    fn scan_journal_entry(&self, rows: &(impl RowsRead + ?Sized), mut entry: JournalEntry) -> ErasureAction {
        let is_subject_dnc =
            matches!(&entry.change, ImportedChange::Dnc(number, _) if self.matches_any_number(&number.to_string()));
        if is_subject_dnc || self.person.is_customer(entry.change.customer()) {
            return ErasureAction::Delete;
        }
        let belongs_to_subject = match entry.change.replaced_content(rows, self.tenant) {
            Some(VersionContent::Customer(old)) => {
                old.numbers.iter().any(|number| self.has_number(*number))
                    || emails(&old).iter().any(|address| self.person.emails.contains(address))
            }
            Some(VersionContent::Record(old)) => self.person.is_customer(old.customer.as_ref()),
            Some(VersionContent::Case(_)) | None => false,
        };
        match &mut entry.change {
            ImportedChange::Customer(_, version) | ImportedChange::Record(.., version) if belongs_to_subject => {
                (version.replaced, entry.skip_reason) = (None, Some(UndoSkipReason::Erased));
                ErasureAction::Redact(encode_row(&entry))
            }
            ImportedChange::Contact(_) => self.redact_texts(&encode_row(&entry), None),
            ImportedChange::Customer(..) | ImportedChange::Record(..) | ImportedChange::Dnc(..) => ErasureAction::Keep,
        }
    }

    /// Redacts old versions of objects that now belong to other customers.
    pub(crate) fn scan_version(&self, value: &[u8]) -> ErasureAction {
        let Some(mut row) = decode_row::<Version>(value) else {
            return ErasureAction::Keep;
        };
        let is_changed = match &mut row.content {
            VersionContent::Case(content) => self.redact_case(content),
            VersionContent::Record(content) => self.unlink_customer(&mut content.customer),
            VersionContent::Customer(_) => false,
        };
        self.redact_texts(value, is_changed.then(|| encode_row(&row)))
    }

    fn has_number(&self, number: E164) -> bool {
        self.matches_number(&number.to_string())
    }

    /// Removes the person from a case's structured fields. True if anything changed.
    fn redact_case(&self, content: &mut CaseContent) -> bool {
        let number = content.number.take_if(|number| self.has_number(*number));
        let had_customer = self.unlink_customer(&mut content.customer);
        had_customer || number.is_some()
    }

    fn unlink_customer(&self, customer: &mut Option<CustomerId>) -> bool {
        let taken = customer.take_if(|id| self.is_customer(id.as_str()));
        taken.is_some()
    }

    /// Redacts the person's numbers from a row's texts. `changed` is the row as redacted so far, if at all.
    pub(crate) fn redact_texts(&self, value: &[u8], changed: Option<Vec<u8>>) -> ErasureAction {
        let current = changed.as_deref().unwrap_or(value);
        rewrite_text_fields(current, |text| self.without_numbers(text)).or(changed).into()
    }

    /// Truncates a number to the prefix that selects its rate.
    fn rate_prefix(&self, number: &str) -> String {
        let normalized = self.site.normalize_number(number);
        let rates = self.site.tariff.rates.iter();
        let matching = rates.filter(|rate| {
            normalized.starts_with(&rate.prefix) && rate.prefix.len() + MIN_ERASED_DIGITS <= normalized.len()
        });
        let best = matching.max_by_key(|rate| rate.prefix.len());
        best.map(|rate| rate.prefix.clone()).unwrap_or_default()
    }

    /// A recording, including one made by an IVR flow, is erased with its call unless it is on legal hold.
    pub(crate) fn scan_recording(&self, ctx: &Context<'_>, value: &[u8]) -> ErasureAction {
        let Some(row) = decode_row::<RecordingRow>(value) else {
            return ErasureAction::Keep;
        };
        if row.is_held || row.ended_at.is_none() {
            return ErasureAction::Keep;
        }
        let belongs_to_subject = match read_cdr(ctx.rows, row.call) {
            Some(record) => record.is_erased,
            // Its voicemail row holds the customer link, and determines ownership.
            None if row.is_message && self.person.is_unlinked() => false,
            // The CDR has expired.
            None => RECORDING.is_owned_by(self, ctx, &row),
        };
        if belongs_to_subject && row.tenant == *self.tenant {
            return ErasureAction::Delete;
        }
        rewrite_text_fields(value, |text| self.without_numbers(text)).into()
    }

    /// The person's own transcripts are deleted with their recordings. Others have the number redacted, unless they are
    /// on legal hold.
    pub(crate) fn scan_transcript(&self, ctx: &Context<'_>, value: &[u8]) -> ErasureAction {
        let recording = || {
            let id = decode_row::<strowger_model::transcript::TranscriptRow>(value)?.recording;
            decode_row::<RecordingRow>(&ctx.rows.get(Table::Recording, &id.0.to_be_bytes())?)
        };
        rewrite_text_fields(value, |text| self.without_numbers(text))
            .filter(|_| recording().is_none_or(|row| !row.is_held))
            .into()
    }

    /// Redacts the person's data from a dead letter; `None` if it contains none.
    pub(crate) fn redact_dead_letter(&self, row: &DeadLetterRow) -> Option<DeadLetterRow> {
        let mut erased = row.clone();
        if let Some(reason) = self.redact_error_text(&row.reason) {
            erased.reason = reason;
        }
        if let Delivery::Event { event, .. } = &mut erased.delivery
            && let ErasureAction::Redact(value) = self.scan_event(&encode_row(event))
        {
            *event = decode_row(&value)?;
        }
        (erased != *row).then_some(erased)
    }

    pub(crate) fn redact_job(&self, row: &JobRow) -> Option<JobRow> {
        let mut erased = row.clone();
        if let Some(error) = self.redact_error_text(&row.status.error) {
            erased.status.error = error;
        }
        if let Some(event) = &row.event
            && let ErasureAction::Redact(value) = self.scan_event(&encode_row(event))
        {
            erased.event = decode_row(&value);
        }
        (erased != *row).then_some(erased)
    }

    pub(crate) fn scan_event(&self, value: &[u8]) -> ErasureAction {
        let Some(mut row) = decode_row::<EventRow>(value) else {
            return ErasureAction::Keep;
        };
        let is_customer_event = row.kind.starts_with("customer.") && self.is_customer(&row.entity);
        let names_customer = |(name, value): &(String, Value)| match value {
            Value::Text(text) => match name.as_str() {
                "customer" => self.is_customer(text),
                "others" => text.split(',').any(|id| self.is_customer(id)),
                name if FREE_TEXT.contains(&name) && self.redact_mentions(text).is_some() => true,
                _ => self.without_numbers(text).is_some(),
            },
            Value::Number(_) | Value::Absent => false,
        };
        let is_mention = is_customer_event || row.fields.iter().any(names_customer);
        if !is_mention && self.without_numbers(&row.entity).is_none() {
            return ErasureAction::Keep;
        }
        if is_customer_event {
            row.entity.clear();
        } else if let Some(entity) = self.without_numbers(&row.entity) {
            row.entity = entity;
        }
        for (name, value) in &mut row.fields {
            let Value::Text(text) = value else { continue };
            let others = text.split(',').filter(|id| !self.is_customer(id));
            let changed = match name.as_str() {
                "customer" if self.is_customer(text) => Some(String::new()),
                "others" => Some(others.collect::<Vec<_>>().join(",")),
                name if FREE_TEXT.contains(&name) => self.redact_error_text(text),
                _ => self.without_name(text, self.without_numbers(text)),
            };
            match changed {
                Some(changed) if changed.is_empty() => *value = Value::Absent,
                Some(changed) => *value = Value::Text(changed),
                None => {}
            }
        }
        let erased = encode_row(&row);
        ErasureAction::from(Some(erased).filter(|erased| erased != value))
    }

    /// Redacts an audit entry, preserving the action, time and actor.
    pub(crate) fn scan_audit(&self, value: &[u8]) -> ErasureAction {
        let Some(mut row) = decode_row::<AuditRow>(value) else {
            return ErasureAction::Keep;
        };
        let redact = |text: String| self.redact_mentions(&text).unwrap_or(text);
        row.refused = row.refused.map(redact);
        row.reason = row.reason.map(redact);
        // Other objects, such as queues and agents, may have the same id or name.
        let is_customer_action = row.operation.contains("customer");
        let texts = [Some(&mut row.target), row.refused.as_mut(), row.reason.as_mut()];
        for text in texts.into_iter().flatten() {
            let mut changed = self.without_numbers(text);
            if is_customer_action {
                changed = self.without_name(text, changed);
                for id in self.person.ids() {
                    let current = changed.as_deref().unwrap_or(text);
                    changed = redact_word(current, id.as_str()).or(changed);
                }
            }
            if let Some(changed) = changed {
                *text = changed;
            }
        }
        if encode_row(&row) != value
            && let Some(link) = &mut row.link
        {
            link.salt = None;
        }
        let erased = encode_row(&row);
        ErasureAction::from(Some(erased).filter(|erased| erased != value))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use strowger_model::ports::NoRows;
    use strowger_model::site::ExtensionSpec;
    use strowger_model::time::TimeMs;

    #[test]
    fn unrelated_ids_and_names_are_preserved() {
        let mut site = Site::default();
        let internal = Extension::from("4930500500");
        site.extensions.insert(internal, ExtensionSpec::default());
        let numbers = ["+493012345678", "+4930500500"];
        let numbers: [E164; 2] = numbers.map(|number| number.parse().expect("a number"));
        let person = DataSubject { name: "Anna".to_owned(), numbers: numbers.into(), ..DataSubject::default() };
        let tenant = TenantId::from("t");
        let scanner = SubjectScanner::new(&tenant, &site, &person);
        let record = |serial| {
            let texts = [("id", "03012345678"), ("serial", serial), ("hotline", "030500500")];
            encode_row(&BTreeMap::from(texts))
        };
        assert_eq!(
            scanner.action_for(&NoRows, Table::Record, &[], &record("03012345678")),
            ErasureAction::Redact(record(""))
        );
        let audit = |operation: &str, target: &str| AuditRow {
            at: TimeMs(1),
            by: "sue".to_owned(),
            token: None,
            operation: operation.to_owned(),
            target: target.to_owned(),
            refused: None,
            reason: None,
            link: None,
        };
        let action_for = |row: &AuditRow| scanner.action_for(&NoRows, Table::Audit, &[], &encode_row(row));
        assert_eq!(action_for(&audit("queue edit", "Anna")), ErasureAction::Keep);
        let with_reason = |reason: &str| AuditRow { reason: Some(reason.to_owned()), ..audit("customer edit", "") };
        assert_eq!(
            action_for(&with_reason("Anna asked")),
            ErasureAction::Redact(encode_row(&with_reason("[erased] asked")))
        );
        let expected = encode_row(&audit("customer list", "[erased]"));
        assert_eq!(action_for(&audit("customer list", "Anna")), ErasureAction::Redact(expected));
    }

    #[test]
    fn cdrs_are_scanned_first_and_events_last() {
        let tables = searched_tables();
        assert_eq!(tables.first(), Some(&Table::Cdr));
        assert_eq!(tables.last(), Some(&Table::Event));
    }

    #[test]
    fn erased_number_keeps_its_rate_prefix() {
        let mut site = Site::default();
        let rates = [("", 1), ("+49", 2), ("+4930", 3), ("+493012345678", 4)];
        site.tariff.rates = rates
            .map(|(prefix, per_minute)| strowger_model::site::RateSpec { prefix: prefix.to_owned(), per_minute })
            .to_vec();
        let (tenant, person) = (TenantId::from("t"), DataSubject::default());
        let scanner = SubjectScanner::new(&tenant, &site, &person);
        for (number, expected) in
            [("+493012345678", "+4930"), ("+4930123", "+49"), ("+498912345678", "+49"), ("+8613800138000", "")]
        {
            assert_eq!(scanner.rate_prefix(number), expected, "{number}");
        }
    }
}
