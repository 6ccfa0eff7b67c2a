//! Builds the index terms for each kind of row. A search may filter on a term only if this module adds it to every
//! matching row.

use strowger_model::attribution::Attribution;
use strowger_model::call::LegRole;
use strowger_model::call::cdr::CdrRow;
use strowger_model::conversation::{ConversationRow, MessageId, read};
use strowger_model::crm::ownership::own_emails;
use strowger_model::crm::{Case, Customer, Interaction, Record, lead};
use strowger_model::number::E164;
use strowger_model::outbound::task::Task;
use strowger_model::ports::RowsRead;
use strowger_model::recording::RecordingRow;
use strowger_model::statistics::counted_event::DrillDownStat;
use strowger_model::transcript::{Speaker, TranscriptRow};

use super::terms::{Document, Field, Zone};
use crate::tables::callback_number;

/// A call's wrap-up notes.
pub fn call_notes(row: &CdrRow) -> Vec<String> {
    let notes = row.summary.notes.iter().map(|note| &note.text).chain([&row.summary.note]);
    notes.filter(|note| !note.is_empty()).cloned().collect()
}

/// A conversation's subjects, labels, messages, attachment names and notes.
pub fn conversation_texts(rows: &dyn RowsRead, row: &ConversationRow) -> Vec<String> {
    let mut texts = vec![row.subject.clone(), row.note.clone()];
    let ids = (1..=row.messages).map(|seq| MessageId { conversation: row.id, seq });
    texts.extend(row.labels.iter().cloned());
    for mut message in ids.filter_map(|id| read::message(rows, id)) {
        texts.extend(message.content.headers.remove("subject").filter(|subject| *subject != row.subject));
        texts.push(message.content.text);
        texts.extend(message.content.attachments.into_iter().map(|file| file.name));
    }
    texts
}

/// A case's subject, notes, fields and callback number.
pub fn case_texts(row: &Case, number: Option<E164>) -> Vec<String> {
    let notes = row.notes.iter().map(|note| &note.text);
    let texts = [&row.content.subject].into_iter().chain(notes).chain(row.content.fields.values());
    texts.cloned().chain(number.map(|number| number.to_string())).collect()
}

/// A lead's name and the client's own ID.
pub fn lead_texts(row: &Task) -> Vec<String> {
    [&row.lead.name, &row.lead.external_id].into_iter().filter(|text| !text.is_empty()).cloned().collect()
}

/// One text per speaker, so that a phrase may span a pause.
pub fn transcript_texts(row: &TranscriptRow) -> Vec<String> {
    let speaker_text = |speaker| {
        let utterances = row.utterances.iter().filter(|utterance| utterance.speaker == speaker);
        utterances.map(|utterance| utterance.text.as_str()).collect::<Vec<_>>().join(" ")
    };
    Speaker::ALL.map(speaker_text).into()
}

impl Document {
    fn add_texts(&mut self, texts: &[String]) {
        texts.iter().for_each(|text| self.add_text(Zone::Text, text));
    }

    fn add_attribution(&mut self, attribution: Attribution<'_>) {
        self.add_names(Field::Queue, attribution.queues());
        self.add_names(Field::Agent, attribution.agents());
        self.add_all(Field::Client, attribution.client);
        self.add_all(Field::Campaign, attribution.campaign);
    }

    pub(super) fn add_call(&mut self, row: &CdrRow) {
        self.add_attribution(row.attribution());
        self.add(Field::Call, row.call.to_string());
        self.add_party(&row.from);
        self.add_party(&row.to);
        for leg in &row.legs {
            match &leg.role {
                LegRole::Agent(agent) => self.add(Field::Agent, agent.as_str()),
                LegRole::Extension(number) | LegRole::Supervisor(number) => self.add_party(number.as_str()),
                LegRole::Trunk(_, number) => self.add_party(number),
                LegRole::Caller => {}
            }
            if let LegRole::Trunk(trunk, _) = leg.transport_role() {
                self.add(Field::Trunk, trunk.as_str());
            }
            if let Some(forward) = &leg.forwarded {
                self.add_number(forward.by.as_str());
            }
        }
        for counted in &row.counted {
            self.add_names(Field::Queue, &counted.queue);
            self.add_names(Field::Agent, &counted.agent);
            let stats = DrillDownStat::ALL.into_iter().filter(|stat| stat.counts(counted.event));
            self.add_all(Field::Counted, stats.map(DrillDownStat::as_str));
        }
        for outcome in row.counted_outcomes() {
            self.add(Field::Counted, DrillDownStat::Outcomes.as_str());
            self.add_names(Field::Queue, outcome.queue);
            self.add_names(Field::Agent, [outcome.agent]);
        }
        self.add_names(Field::Outcome, row.summary.outcomes.iter().map(|outcome| &outcome.name));
        self.add_names(Field::Disposition, [row.disposition.as_str()]);
        self.add_all(Field::Trunk, &row.trunk);
        self.add_all(Field::Ivr, row.menus.first().map(|visit| &visit.script));
        self.add_all(Field::Canary, row.canaries.iter().filter_map(|canary| canary.run));
        self.add_all(Field::Abandoned, row.is_abandoned().then_some(""));
        self.add_all(Field::HasCustomer, row.customer.as_ref().map(|_| ""));
        self.add_pairs();
        self.add_texts(&call_notes(row));
    }

    pub(super) fn conversation(rows: &dyn RowsRead, row: &ConversationRow) -> Self {
        let mut document = Self::default();
        document.add_attribution(row.attribution());
        document.add(Field::Queue, row.queue.as_str());
        document.add_all(Field::Agent, row.assignee());
        document.add_all(Field::Customer, &row.customer);
        document.add_all(Field::Case, row.case);
        document.add_all(Field::Label, &row.labels);
        document.add(Field::Account, row.account.as_str());
        document.add(Field::Channel, row.medium().as_str());
        document.add(Field::Address, row.party.address.to_ascii_lowercase());
        document.add_text(Zone::Name, &row.party.name);
        document.add_text(Zone::Address, &row.party.address);
        document.add_text(Zone::Address, &row.party.claimed);
        document.add_texts(&conversation_texts(rows, row));
        document
    }

    pub(super) fn case(rows: &dyn RowsRead, row: &Case) -> Self {
        let mut document = Self::default();
        document.add_all(Field::Customer, &row.content.customer);
        document.add_all(Field::Client, &row.content.client);
        // Index every field value, because the site configuration determines which field holds the product.
        document.add_all(Field::Product, row.content.fields.values());
        document.add_texts(&case_texts(row, callback_number(rows, row)));
        document
    }

    pub(super) fn recording(rows: &dyn RowsRead, row: &RecordingRow) -> Self {
        let mut document = Self::default();
        document.add_attribution(row.attribution());
        document.add_party(&row.from);
        document.add_party(&row.to);
        if let Some(transcript) = TranscriptRow::read(rows, row.id) {
            document.add(Field::State, transcript.state());
            document.add_all(Field::Keyword, &transcript.keywords);
            document.add_texts(&transcript_texts(&transcript));
        }
        document
    }

    pub(super) fn add_customer(&mut self, row: &Customer) {
        self.add_substrings(&row.profile.name);
        self.add_all(Field::Email, own_emails(&row.profile));
        self.add_all(Field::Segment, &row.derived.segments);
    }

    pub(super) fn add_contact(&mut self, row: &Interaction) {
        if !row.note.is_empty() {
            self.add(Field::HasNote, "");
            self.add_text(Zone::Text, &row.note);
        }
    }

    pub(super) fn add_lead(&mut self, row: &Task) {
        self.add_texts(&lead_texts(row));
    }

    pub(super) fn add_record(&mut self, row: &Record) {
        if row.content.kind == lead::kind() {
            self.add_all(Field::Product, row.content.fields.get("product"));
        }
    }
}
