//! Exports all of a subject's data as a ZIP archive: a human-readable `index.html`, a machine-readable `data.json`, and
//! the audio of recordings and voicemail.
//!
//! The archive is streamed, so memory use stays low regardless of its size. Data about other people is excluded, even
//! if it contains one of the subject's numbers.

use std::collections::BTreeSet;
use std::io::{self, BufWriter, Write};
use std::sync::Arc;

use axum::body::Bytes;
use jiff::tz::TimeZone;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use strowger_audio::recording::wav::Wav;
use strowger_model::acd::abandoned::AbandonedCallerRow;
use strowger_model::acd::callback::CallbackRow;
use strowger_model::acd::saved_position::SavedPositionRow;
use strowger_model::call::cdr::CdrRow;
use strowger_model::conversation::sms::SmsPartsRow;
use strowger_model::conversation::{AttachmentRow, ConversationRow, read};
use strowger_model::crm::case::case_key;
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::history::versions;
use strowger_model::crm::record::records_of;
use strowger_model::crm::{Case, HistorySubject, Interaction, Record, keys};
use strowger_model::encoding::{decode_row, encode_row, rewrite_strings};
use strowger_model::ids::{CustomerId, MailboxName, RecordingId};
use strowger_model::operations::dead_letter::{DeadLetterRow, Delivery};
use strowger_model::operations::job::JobRow;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::quality::Contact;
use strowger_model::quality::store::reviews_of;
use strowger_model::recording::RecordingRow;
use strowger_model::scan::scan_all;
use strowger_model::security::access::AuditRow;
use strowger_model::security::spending::SpendingRow;
use strowger_model::site::MailboxOwner;
use strowger_model::time::TimeMs;
use strowger_model::transcript::TranscriptRow;
use strowger_model::voicemail::mailbox::VoicemailRow;
use strowger_platform::runtime::at_low_priority;
use strowger_service::{NodeContext, view};
use strowger_state::crm::event_links::OTHER_CUSTOMERS;
use strowger_state::crm::participant::Participation;
use strowger_state::crm::personal_data::ErasureAction;
use strowger_state::tables::conversations::CONVERSATION;
use strowger_state::tables::{self, PersonalData, RowRef};
use strowger_supervisor::task;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use zip::ZipWriter;
use zip::write::{SimpleFileOptions, StreamWriter};

use super::export_html::Page;
use crate::gdpr::subject::{Subject, conversations_of};
use crate::gdpr::{conversations, limits};

/// The sections of the export: JSON key, title and description.
const SECTIONS: [(&str, &str, &str); 18] = [
    ("customer", "Customer record", "The details we hold about you."),
    ("versions", "Change history", "Previous versions, with the time of each change."),
    ("records", "Related records", "Purchases, products and other records, with previous versions."),
    ("cases", "Cases", "Complaints, repairs and other cases, with notes and previous versions."),
    (
        "tasks",
        "Completed and planned outbound calls",
        "Campaign calls and scheduled callbacks, with the consent they relied on.",
    ),
    ("opt_outs", "Do-not-call list entries", ""),
    ("blocklist", "Blocklist entries", ""),
    ("contacts", "Contact history", ""),
    ("calls", "Calls", "Including call notes and your survey responses."),
    ("recordings", "Recordings", "Each entry gives the location of its audio file."),
    ("conversations", "Chats, e-mails, text messages and faxes", "Their attachments are in the folder attachments."),
    ("messages", "Voicemail messages", ""),
    ("reviews", "Quality reviews", "Staff comments on your calls and conversations."),
    ("open", "Pending follow-ups", "Callbacks you requested, and unanswered calls."),
    ("refused", "Calls to you blocked by a call limit", ""),
    ("audit", "Audit log of staff actions on your data", ""),
    ("events", "Event log", ""),
    ("other", "Other data", "Such as rejected import rows, undelivered notifications and staff requests for help."),
];

/// The section for a table's rows; `None` if they are read by key, with their customer, conversation or call.
fn section_of(table: Table) -> Option<&'static str> {
    Some(match table {
        Table::Customer
        | Table::History
        | Table::Record
        | Table::Interaction
        | Table::Conversation
        | Table::ClosedConversation
        | Table::ConversationMessage
        | Table::ConversationDraft
        | Table::Transcript
        | Table::Review => return None,
        Table::Case => "cases",
        Table::Task => "tasks",
        Table::OptOut => "opt_outs",
        Table::Blocklist => "blocklist",
        Table::Cdr => "calls",
        Table::Recording => "recordings",
        Table::Voicemail => "messages",
        Table::Callback | Table::AbandonedCaller | Table::SavedPosition => "open",
        Table::Spending => "refused",
        Table::Audit => "audit",
        Table::Event => "events",
        _ => "other",
    })
}

/// The archive as a stream of chunks.
pub type ExportChunks = mpsc::Receiver<io::Result<Bytes>>;

/// Starts an export, and returns its chunks. `permit` is released when it ends.
pub fn spawn_export(
    context: Arc<NodeContext>,
    subject: Subject,
    permit: OwnedSemaphorePermit,
) -> (ExportChunks, task::BlockingTask<()>) {
    let (sender, chunks) = mpsc::channel(4);
    let handle = Handle::current();
    let producer = task::spawn_blocking(move || {
        let pipe = Pipe { sender, handle: handle.clone() };
        let written = at_low_priority(|| Exporter::new(&context, &subject, handle).write(pipe.clone()));
        if let Err(error) = written {
            tracing::warn!(%error, "GDPR export aborted");
            // Otherwise the client would take the truncated archive for complete.
            let _ = pipe.send(Err(error));
        }
        drop(permit);
    });
    (chunks, producer)
}

/// A blocking writer into a channel, with backpressure from the client.
#[derive(Clone)]
struct Pipe {
    sender: mpsc::Sender<io::Result<Bytes>>,
    handle: Handle,
}

impl Pipe {
    fn send(&self, chunk: io::Result<Bytes>) -> io::Result<()> {
        let send = self.sender.send(chunk);
        let with_timeout = async { tokio::time::timeout(limits::BACKUP_STALL_MAX, send).await };
        match self.handle.block_on(with_timeout) {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) => Err(io::Error::other("the client disconnected")),
            Err(_) => Err(io::Error::other("the client stalled")),
        }
    }
}

impl Write for Pipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.send(Ok(Bytes::copy_from_slice(bytes)))?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

type ArchiveWriter = ZipWriter<StreamWriter<BufWriter<Pipe>>>;

fn options() -> SimpleFileOptions {
    SimpleFileOptions::default().unix_permissions(0o600)
}

fn to_json(row: &impl Serialize) -> Value {
    serde_json::to_value(row).unwrap_or_default()
}

/// Whether the requester may export a mailbox's audio. An extension's voicemail is private, unlike a queue's.
fn may_export_audio(subject: &Subject, mailbox: &MailboxName) -> bool {
    let spec = subject.site.mailboxes.all.get(mailbox);
    subject.can_access_all_voicemail || spec.is_some_and(|spec| matches!(spec.owner, MailboxOwner::Queue(_)))
}

/// The strings in a stored row, with their field names.
fn texts(row: &[u8]) -> BTreeSet<(String, String)> {
    let mut texts = BTreeSet::new();
    rewrite_strings(row, |field, text| {
        texts.insert((field.to_owned(), text.to_owned()));
        None
    });
    texts
}

/// Collects and writes a subject's data.
struct Exporter<'a> {
    context: &'a NodeContext,
    subject: &'a Subject,
    handle: Handle,
    rows: Arc<dyn RowsRead + Send + Sync>,
    matches: BTreeSet<RowRef>,
    conversations: Vec<ConversationRow>,
    participations: Vec<Participation>,
    /// Filled as their audio is written.
    recordings: Vec<Value>,
    zone: TimeZone,
}

impl<'a> Exporter<'a> {
    fn new(context: &'a NodeContext, subject: &'a Subject, handle: Handle) -> Self {
        let (rows, scanner) = (context.cluster.rows(), subject.scanner());
        let candidates = subject.rows(&*rows, &context.analytics);
        let mut conversations = conversations_of(&candidates, &scanner);
        conversations.retain(|row| !conversations::is_staff_notice(&*rows, row, &scanner));
        let cases = conversations.iter().filter_map(|row| read::anonymous_case(&*rows, row));
        let mut matches: BTreeSet<RowRef> = cases.map(|case| (Table::Case, case_key(&case.tenant, case.id))).collect();
        for table in Table::ALL.into_iter().filter(|table| section_of(*table).is_some()) {
            let keys = scanner.disclosed_rows(&candidates, table, limits::EXPORT_MAX_ROWS);
            matches.extend(keys.into_iter().map(|key| (table, key)));
        }
        for id in conversations.iter().flat_map(|row| conversations::withheld_files(&*rows, row)) {
            matches.remove(&(Table::Attachment, id.0.to_be_bytes().to_vec()));
        }
        let mut participations = scanner.participations(&candidates, limits::EXPORT_MAX_ROWS);
        participations
            .retain(|participation| conversations.iter().all(|row| row.id != participation.message.id.conversation));
        drop(candidates);
        Self {
            context,
            subject,
            handle,
            rows,
            matches,
            conversations,
            participations,
            recordings: Vec::new(),
            zone: TimeZone::get(&subject.site.timezone).unwrap_or(TimeZone::UTC),
        }
    }

    fn rows_in<R: DeserializeOwned>(&self, table: Table) -> impl Iterator<Item = R> {
        let found = self.matches.iter().filter(move |(row_table, _)| *row_table == table);
        found.filter_map(move |(_, key)| decode_row(&self.rows.get(table, key)?))
    }

    fn write(mut self, pipe: Pipe) -> io::Result<()> {
        let mut archive = ZipWriter::new_stream(BufWriter::with_capacity(64 << 10, pipe));
        self.recordings = self.write_recordings(&mut archive)?;
        self.write_attachments(&mut archive)?;
        let created_at = self.context.now().rfc3339();
        archive.start_file("data.json", options())?;
        write!(archive, "{{\"made_at\":{}", json!(created_at))?;
        for (name, _, _) in SECTIONS {
            write!(archive, ",\n\"{name}\":[")?;
            let mut is_first = true;
            self.for_each_item(name, &mut |value| {
                archive.write_all(if is_first { b"\n" } else { b",\n" })?;
                is_first = false;
                archive.write_all(&serde_json::to_vec(&value)?)
            })?;
            archive.write_all(b"]")?;
        }
        archive.write_all(b"}\n")?;
        archive.start_file("index.html", options())?;
        let mut page = Page::begin(&mut archive, &self.zone, &created_at)?;
        for (name, title, description) in SECTIONS {
            page.begin_section(title, description)?;
            let mut is_empty = true;
            self.for_each_item(name, &mut |value| {
                is_empty = false;
                page.add_item(&value)
            })?;
            if is_empty {
                page.write_empty()?;
            }
        }
        page.finish()?;
        archive.finish()?.into_inner().flush()
    }

    /// Writes the audio of all recordings and voicemail, and returns their metadata.
    fn write_recordings(&self, archive: &mut ArchiveWriter) -> io::Result<Vec<Value>> {
        let mut entries = Vec::new();
        let calls = self.rows_in::<RecordingRow>(Table::Recording).filter(|row| !row.is_message);
        let voicemail =
            self.rows_in::<VoicemailRow>(Table::Voicemail).filter(|row| may_export_audio(self.subject, &row.mailbox));
        for id in calls.map(|row| row.id).chain(voicemail.map(|row| row.id)) {
            let catalog = self.context.recordings();
            let Some(row) = catalog.row(id) else { continue };
            let mut wav = self.handle.block_on(Wav::find(catalog, id)).ok().flatten();
            let is_damaged = wav.as_mut().is_some_and(|wav| {
                self.handle.block_on(wav.layout.mark_damage(&self.context.cluster, id));
                wav.layout.damaged_ms() > 0
            });
            let name = wav.map(|wav| self.write_wav(archive, id, wav));
            let name = name.transpose()?;
            let missing = name
                .is_none()
                .then_some("the audio is currently unavailable")
                .or(is_damaged.then_some("parts of the audio are damaged, and replaced by silence"));
            let transcript = TranscriptRow::read(&*self.rows, id).map(|transcript| {
                let lines = transcript
                    .utterances
                    .iter()
                    .map(|utterance| format!("{}: {}", utterance.speaker.as_str(), utterance.text));
                lines.collect::<Vec<_>>()
            });
            entries.push(json!({
                "started_at": row.started_at.rfc3339(), "from": row.from, "to": row.to, "file": name,
                "id": id.to_string(), "call": row.call.to_string(), "missing": missing, "held": row.is_held,
                "answers": row.variable, "transcript": transcript, "comment": row.review.as_ref().map(|mark| &mark.text),
            }));
        }
        Ok(entries)
    }

    fn write_wav(&self, archive: &mut ArchiveWriter, id: RecordingId, wav: Wav) -> io::Result<String> {
        let name = format!("sound/{id}.wav");
        archive.start_file(&name, options().compression_level(Some(1)))?;
        let (sender, mut chunks) = mpsc::channel(4);
        let length = wav.file_size();
        self.handle.spawn(wav.send((0, length), sender));
        while let Some(Ok(bytes)) = chunks.blocking_recv() {
            archive.write_all(&bytes)?;
        }
        Ok(name)
    }

    fn write_attachments(&self, archive: &mut ArchiveWriter) -> io::Result<()> {
        for row in self.rows_in::<SmsPartsRow>(Table::SmsParts) {
            for (number, part) in &row.parts {
                let name = format!("attachments/sms-{}-part-{number}-coding-{}.bin", row.id, part.coding);
                archive.start_file(name, options())?;
                archive.write_all(&part.data)?;
            }
        }
        let messages = self.conversations.iter().flat_map(|row| conversations::messages(&*self.rows, row));
        let mut written = BTreeSet::new();
        // Draft attachments and unsent uploads belong to no message.
        let stored = self.rows_in::<AttachmentRow>(Table::Attachment).map(|row| row.file);
        for file in messages
            .flat_map(|message| message.content.attachments)
            .chain(
                self.participations
                    .iter()
                    .filter(|participation| participation.is_author)
                    .flat_map(|participation| participation.message.content.attachments.clone()),
            )
            .chain(stored)
        {
            if !written.insert(file.id) {
                continue;
            }
            let path = conversations::path(&file);
            let (path, bytes) = match self.handle.block_on(self.context.attachments.read(file.id)) {
                Ok(Some(bytes)) => (path, bytes),
                Ok(None) => continue,
                Err(error) => (format!("{path}.MISSING.txt"), error.to_string().into_bytes()),
            };
            archive.start_file(path, options())?;
            archive.write_all(&bytes)?;
        }
        Ok(())
    }

    /// The quality reviews of the person's contacts. Only the free text is exported, since it may be about the person;
    /// ratings are the agent's personal data.
    fn reviews(&self) -> impl Iterator<Item = Value> {
        let cdrs = self.rows_in::<CdrRow>(Table::Cdr);
        let conversations = self.conversations.iter().map(|row| Contact::Conversation(row.id));
        let contacts = cdrs.map(|cdr| Contact::Call(cdr.call)).chain(conversations);
        contacts.flat_map(|contact| reviews_of(&*self.rows, contact)).map(|row| {
            let texts = row
                .comments
                .iter()
                .map(|comment| &comment.text)
                .chain(row.evaluations.iter().map(|evaluation| &evaluation.feedback))
                .chain(row.replies.iter().map(|reply| &reply.text));
            let texts: Vec<&String> = texts.filter(|text| !text.is_empty()).collect();
            json!({ "at": row.opened_at.rfc3339(), "contact": row.work.contact.to_string(), "comments": texts })
        })
    }

    /// Calls `emit` for each item of a section.
    fn for_each_item(&self, section: &str, emit: &mut dyn FnMut(Value) -> io::Result<()>) -> io::Result<()> {
        let (rows, tenant) = (&*self.rows, &self.subject.tenant);
        match (section, &self.subject.person.customer) {
            ("recordings", _) => self.recordings.iter().cloned().try_for_each(emit),
            ("conversations", _) => self
                .conversations
                .iter()
                .map(|row| conversations::describe(self.context, rows, row))
                .chain(self.participations.iter().map(conversations::describe_participation))
                .try_for_each(emit),
            ("reviews", _) => self.reviews().try_for_each(emit),
            ("refused", _) => self
                .rows_in::<SpendingRow>(Table::Spending)
                .flat_map(|row| row.hits)
                .filter(|hit| self.subject.scanner().matches_number(&hit.to))
                .try_for_each(|hit| emit(json!({ "at": hit.at.rfc3339(), "to": hit.to }))),
            ("customer", Some(id)) => read_customer(rows, tenant, id)
                .map_or(Ok(()), |customer| emit(to_json(&view::crm::customer(&customer)))),
            ("versions", Some(id)) => {
                let versions = versions(rows, tenant, &HistorySubject::Customer(id.clone()));
                let previous = view::crm::history(&versions).into_iter().skip(1);
                let all = previous.chain(view::crm::merged_history(rows, tenant, id));
                all.map(|version| to_json(&version)).try_for_each(emit)
            }
            ("records", Some(id)) => self.records(id, emit),
            ("contacts", Some(id)) => self.contacts(id, emit),
            _ => self
                .matches
                .iter()
                .filter(|(table, _)| section_of(*table) == Some(section))
                .filter_map(|(table, key)| self.describe_row(*table, key))
                .try_for_each(emit),
        }
    }

    /// The JSON view of a matched row; `None` if it has since been deleted.
    fn describe_row(&self, table: Table, key: &[u8]) -> Option<Value> {
        let (rows, tenant) = (&*self.rows, &self.subject.tenant);
        let stored = &rows.get(table, key)?;
        Some(match table {
            Table::Cdr => to_json(&view::call::cdr(key, &decode_row(stored)?)),
            Table::Task => to_json(&view::outbound::tasks::task(&decode_row(stored)?)),
            Table::OptOut => to_json(&view::outbound::tasks::opt_out(&decode_row(stored)?)),
            Table::Blocklist => to_json(&view::pbx::blocklist::blocked_caller(&decode_row(stored)?)),
            Table::Event => {
                to_json(&view::operations::event(key, self.subject.scanner().disclosed_event(rows, key, stored)?)?)
            }
            Table::Case => {
                let case: Case = decode_row(stored)?;
                let mut entry = to_json(&view::crm::case(rows, &self.subject.site, &case));
                let versions = versions(rows, tenant, &HistorySubject::Case(case.id));
                entry["versions"] = to_json(&view::crm::history(&versions));
                entry
            }
            Table::Attachment => {
                let row: AttachmentRow = decode_row(stored)?;
                json!({
                    "at": row.at.rfc3339(), "kind": "attachment", "name": row.file.name,
                    "file": conversations::path(&row.file),
                })
            }
            Table::Audit => {
                let row: AuditRow = decode_row(stored)?;
                json!({ "at": row.at.rfc3339(), "what": row.operation, "on": row.target, "refused": row.refused, "reason": row.reason })
            }
            Table::Voicemail => {
                let row: VoicemailRow = decode_row(stored)?;
                let missing = (!may_export_audio(self.subject, &row.mailbox))
                    .then_some("only an administrator can export the audio");
                json!({
                    "left_at": row.left_at.rfc3339(), "mailbox": row.mailbox, "from": row.from.number, "to": row.to,
                    "length_ms": row.length_ms(), "heard_at": row.played_at.map(TimeMs::rfc3339), "id": row.id.to_string(),
                    "missing": missing, "display_name": row.from.display,
                })
            }
            Table::Callback => {
                let row: CallbackRow = decode_row(stored)?;
                json!({
                    "at": row.requested_at.rfc3339(), "kind": "call back", "queue": row.queue, "from": row.from.number,
                    "call_data": row.data.variables, "display_name": row.from.display,
                })
            }
            Table::AbandonedCaller => {
                let row: AbandonedCallerRow = decode_row(stored)?;
                json!({
                    "at": row.last_at.rfc3339(), "kind": "reached nobody", "queue": row.queue, "from": row.from.number,
                    "times": row.times, "display_name": row.from.display,
                })
            }
            Table::SavedPosition => {
                let row: SavedPositionRow = decode_row(stored)?;
                json!({
                    "at": row.since.rfc3339(), "kind": "place in a queue", "queue": row.queue, "from": row.number,
                    "until": row.until.rfc3339(),
                })
            }
            Table::Job => {
                let mut row: JobRow = decode_row(stored)?;
                if let Some(event) = &mut row.event {
                    event.fields.retain(|(name, _)| name != OTHER_CUSTOMERS);
                }
                Some(self.erasable_texts(table, key, &encode_row(&row))).filter(|entry| entry["data"] != json!([]))?
            }
            Table::DeadLetter => {
                let mut row: DeadLetterRow = decode_row(stored)?;
                if let Delivery::Event { event, .. } = &mut row.delivery {
                    event.fields.retain(|(name, _)| name != OTHER_CUSTOMERS);
                }
                Some(self.erasable_texts(table, key, &encode_row(&row))).filter(|entry| entry["data"] != json!([]))?
            }
            _ => self.erasable_texts(table, key, stored),
        })
    }

    /// Describes a row of a table that has no API view. It lists only the strings that an erasure would remove, which
    /// excludes other people's data.
    fn erasable_texts(&self, table: Table, key: &[u8], stored: &[u8]) -> Value {
        let is_mention = tables::declaration(table).personal_data() == PersonalData::Mentioned;
        let erased = match self.subject.scanner().action_for(&*self.rows, table, key, stored) {
            ErasureAction::Redact(rest) if is_mention => &texts(stored) - &texts(&rest),
            ErasureAction::Keep if is_mention => BTreeSet::new(),
            ErasureAction::Keep | ErasureAction::Delete | ErasureAction::Redact(_) => texts(stored),
        };
        let data: Value = erased.into_iter().map(|(field, text)| json!({ field: text })).collect();
        json!({ "kind": table.name(), "data": data })
    }

    fn records(&self, customer: &CustomerId, emit: &mut dyn FnMut(Value) -> io::Result<()>) -> io::Result<()> {
        let (rows, tenant) = (&*self.rows, &self.subject.tenant);
        for kind in self.subject.site.kinds().into_keys() {
            let mut last: Option<Record> = None;
            loop {
                let page_size = limits::PAGE_DEFAULT;
                let page = records_of(rows, tenant, customer, kind, last.as_ref(), page_size);
                for record in &page {
                    let history_subject = HistorySubject::Record(kind.clone(), record.content.id.clone());
                    let mut entry = to_json(&view::crm::record(record));
                    entry["versions"] = to_json(&view::crm::history(&versions(rows, tenant, &history_subject)));
                    emit(entry)?;
                }
                match page.into_iter().next_back() {
                    Some(end) => last = Some(end),
                    None => break,
                }
            }
        }
        Ok(())
    }

    fn contacts(&self, customer: &CustomerId, emit: &mut dyn FnMut(Value) -> io::Result<()>) -> io::Result<()> {
        let timeline = keys::timeline(&self.subject.tenant, customer);
        let (rows, scanner) = (&*self.rows, self.subject.scanner());
        for (key, row) in scan_all(rows, Table::Interaction, timeline.clone(), None) {
            // Skip third parties' conversations about the customer, which the timeline also contains.
            if let Some(contact) = decode_row::<Interaction>(&row)
                && read::conversation(rows, contact.id).is_none_or(|row| scanner.owns(rows, &CONVERSATION, &row))
            {
                emit(to_json(&view::crm::interaction(key.get(timeline.len()..).unwrap_or_default(), &contact)))?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::crm::DataSubject;
    use strowger_model::site::{MailboxSpec, Site};

    use super::*;

    #[test]
    fn extension_voicemail_is_private() {
        let owners = [MailboxOwner::Extension("1002".into()), MailboxOwner::Queue("main".into())];
        let mut site = Site::default();
        site.mailboxes.all.extend(owners.clone().map(|owner| (owner.mailbox(), MailboxSpec::for_owner(owner))));
        let site = Arc::new(site);
        for can_access_all_voicemail in [true, false] {
            let subject = Subject {
                tenant: "t".into(),
                site: Arc::clone(&site),
                person: DataSubject::default(),
                can_access_all_voicemail,
            };
            assert_eq!(
                owners.each_ref().map(|owner| may_export_audio(&subject, &owner.mailbox())),
                [can_access_all_voicemail, true]
            );
        }
    }
}
