//! Everything that the exchange has about a person, in one ZIP file: `index.html` to read, `data.json` for programs,
//! and the sound of recordings and messages.
//!
//! It is written while it is read, so that it takes little memory however much there is. What is written about other
//! people is left out, also if a number of the person stands in it.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufWriter, Write};
use std::sync::Arc;

use axum::body::Bytes;
use jiff::tz::TimeZone;
use serde::Serialize;
use serde_json::{Value, json};
use strowger_core::call::cdr::CdrRow;
use strowger_core::conversation::{ConversationRow, read};
use strowger_core::crm::history::versions;
use strowger_core::crm::personal_data::{Trace, Traces};
use strowger_core::crm::record::records_of;
use strowger_core::crm::rules::customers::read_customer;
use strowger_core::crm::{Case, HistoryOf, Interaction, Person, Record, keys};
use strowger_core::ids::{CallId, CustomerId, RecordingId, TenantId};
use strowger_core::outbound::task::dnc_entries;
use strowger_core::pbx::blocklist::BlockRow;
use strowger_core::ports::{RowsRead, Table};
use strowger_core::quality::Contact;
use strowger_core::quality::store::reviews_of;
use strowger_core::recording::RecordingRow;
use strowger_core::security::access::AuditRow;
use strowger_core::site::{MailboxOwner, Site};
use strowger_core::state::{State, decode_row};
use strowger_core::time::TimeMs;
use strowger_core::transcript::TranscriptRow;
use strowger_core::voicemail::mailbox::MessageRow;
use strowger_recording::wav::Wav;
use strowger_service::{NodeContext, view};
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use zip::ZipWriter;
use zip::write::{SimpleFileOptions, StreamWriter};

use super::page::Page;
use crate::{conversations, limits};

/// The parts of the file: the name for programs, the title, and an explanation.
const PARTS: [(&str, &str, &str); 17] = [
    (
        "customer",
        "Customer record",
        "The details we hold about you.",
    ),
    (
        "versions",
        "Change history",
        "Previous versions, with the time of each change.",
    ),
    (
        "records",
        "Related records",
        "Purchases, products and other records, with previous versions.",
    ),
    (
        "cases",
        "Cases",
        "Complaints, repairs and other cases, with notes and previous versions.",
    ),
    (
        "tasks",
        "Completed and planned outbound calls",
        "Campaign calls and scheduled callbacks, with the consent they relied on.",
    ),
    ("opt_outs", "Do-not-call list entries", ""),
    ("blocklist", "Blocklist entries", ""),
    ("contacts", "Contact history", ""),
    (
        "calls",
        "Calls",
        "Including call notes and your survey responses.",
    ),
    (
        "recordings",
        "Recordings",
        "Each entry gives the location of its audio file.",
    ),
    (
        "conversations",
        "Chats, e-mails, text messages and faxes",
        "Their attachments are in the folder attachments.",
    ),
    ("messages", "Voicemail messages", ""),
    (
        "reviews",
        "Quality reviews",
        "Staff comments on your calls and conversations.",
    ),
    (
        "open",
        "Pending follow-ups",
        "Callbacks you requested, and unanswered calls.",
    ),
    ("refused", "Calls to you blocked by a call limit", ""),
    ("audit", "Audit log of staff actions on your data", ""),
    ("events", "Event log", ""),
];

/// The person whose data is wanted.
pub struct Subject {
    /// The tenant.
    pub tenant: TenantId,
    /// Its site.
    pub site: Arc<Site>,
    /// The person.
    pub person: Person,
    /// False for a reader who is not to hear messages for extensions.
    pub hears_all: bool,
}

/// The pieces of a file, as they are written.
pub type Pieces = mpsc::Receiver<io::Result<Bytes>>;

/// Begins to write the file of a person, and gives its pieces. `place` is given back at its end.
pub fn begin(
    context: Arc<NodeContext>,
    subject: Subject,
    place: OwnedSemaphorePermit,
) -> (Pieces, tokio::task::JoinHandle<()>) {
    let (give, pieces) = mpsc::channel(4);
    let handle = Handle::current();
    let producer = tokio::task::spawn_blocking(move || {
        let pipe = Pipe {
            give,
            handle: handle.clone(),
        };
        let file = Dossier::new(&context, &subject, handle);
        if let Err(why) = file.write(pipe.clone()) {
            tracing::warn!(%why, "GDPR export aborted");
            // Without this the reader would take it for complete.
            let _ = pipe.give(Err(why));
        }
        drop(place);
    });
    (pieces, producer)
}

/// Gives bytes to a reader who may be slow.
#[derive(Clone)]
struct Pipe {
    give: mpsc::Sender<io::Result<Bytes>>,
    handle: Handle,
}

impl Pipe {
    fn give(&self, piece: io::Result<Bytes>) -> io::Result<()> {
        let giving = self.give.send(piece);
        let given = async { tokio::time::timeout(limits::BACKUP_STALL_MAX, giving).await };
        match self.handle.block_on(given) {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) => Err(io::Error::other("the client disconnected")),
            Err(_) => Err(io::Error::other("the client stalled")),
        }
    }
}

impl Write for Pipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.give(Ok(Bytes::copy_from_slice(bytes)))?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

type Archived = ZipWriter<StreamWriter<BufWriter<Pipe>>>;

fn options() -> SimpleFileOptions {
    SimpleFileOptions::default().unix_permissions(0o600)
}

fn value(row: &impl Serialize) -> Value {
    serde_json::to_value(row).unwrap_or_default()
}

/// Keys of rows that speak of the person.
#[derive(Default)]
struct Found {
    calls: Vec<Vec<u8>>,
    cases: Vec<Vec<u8>>,
    tasks: Vec<Vec<u8>>,
    audit: Vec<Vec<u8>>,
    events: Vec<Vec<u8>>,
}

impl Found {
    fn search(rows: &dyn RowsRead, subject: &Subject) -> Self {
        let traces = Traces::new(&subject.tenant, &subject.site, &subject.person);
        let speaks =
            |table: Table, key: &[u8], value: &[u8]| match traces.of(rows, table, key, value) {
                Trace::Stays => false,
                // Somebody has written the number into a note about another call.
                Trace::Becomes(erased) if table == Table::Cdr => {
                    decode_row::<CdrRow>(&erased).is_some_and(|row| row.is_erased)
                }
                // The case or task of somebody else.
                Trace::Becomes(_) if matches!(table, Table::Case | Table::Task) => false,
                Trace::Becomes(_) | Trace::Goes => true,
            };
        let search = |table: Table| {
            let (mut found, mut after) = (Vec::new(), None::<Vec<u8>>);
            while found.len() < limits::PERSON_ROWS_MAX {
                let page = rows.scan(table, &[], after.as_deref(), limits::ERASURE_PAGE);
                let Some((end, _)) = page.last() else { break };
                after = Some(end.clone());
                let speaking = page
                    .into_iter()
                    .filter(|(key, value)| speaks(table, key, value));
                found.extend(speaking.map(|(key, _)| key));
            }
            found
        };
        Self {
            calls: search(Table::Cdr),
            cases: search(Table::Case),
            tasks: search(Table::Task),
            audit: search(Table::Audit),
            events: search(Table::Event),
        }
    }
}

/// Rows about the person that the nodes have in memory, by the part to which they belong. The second value has the
/// messages whose sound the reader may hear: those for an extension are private.
fn in_memory(
    state: &State,
    subject: &Subject,
) -> (BTreeMap<&'static str, Vec<Value>>, Vec<RecordingId>) {
    let (own, person) = (&subject.tenant, &subject.person);
    let messages = state.messages.values().filter(|row| {
        row.tenant == *own && row.is_message() && person.is(row.customer.as_ref(), &row.from)
    });
    let is_heard = |row: &MessageRow| {
        let spec = state.mailbox_spec(&(row.tenant.clone(), row.mailbox.clone()));
        let is_queues = spec.is_some_and(|spec| matches!(spec.owner, MailboxOwner::Queue(_)));
        is_queues || subject.hears_all
    };
    let heard = messages.clone().filter(|row| is_heard(row));
    let ids = heard.map(|row| row.id).collect();
    let messages = messages.map(|row| {
        let missing = (!is_heard(row)).then_some("only an administrator can export the audio");
        json!({
            "left_at": row.left_at.rfc3339(), "mailbox": row.mailbox, "from": row.from.number, "to": row.to,
            "length_ms": row.length_ms(), "heard_at": row.heard_at.map(TimeMs::rfc3339), "id": row.id.to_string(),
            "missing": missing,
        })
    });
    let callbacks = state
        .callbacks
        .values()
        .filter(|row| row.tenant == *own && person.is(row.customer.as_ref(), &row.from));
    let callbacks = callbacks.map(|row| {
        json!({
            "at": row.taken_at.rfc3339(), "kind": "call back", "queue": row.queue, "from": row.from.number,
            "call_data": row.data.variables,
        })
    });
    let unreached = state
        .unreached
        .values()
        .filter(|row| row.tenant == *own && person.is(row.customer.as_ref(), &row.from));
    let unreached = unreached.map(|row| {
        json!({
            "at": row.last_at.rfc3339(), "kind": "reached nobody", "queue": row.queue, "from": row.from.number,
            "times": row.times,
        })
    });
    let places = state
        .places
        .values()
        .filter(|row| row.tenant == *own && person.has(&row.number));
    let places = places.map(|row| {
        json!({
            "at": row.since.rfc3339(), "kind": "place in a queue", "queue": row.queue, "from": row.number,
            "until": row.until.rfc3339(),
        })
    });
    let hits = state
        .spending
        .iter()
        .filter(|((tenant, _), _)| tenant == own);
    let hits = hits
        .flat_map(|(_, row)| &row.hits)
        .filter(|hit| person.has(&hit.to));
    let hits = hits.map(|hit| json!({ "at": hit.at.rfc3339(), "to": hit.to }));
    let parts = BTreeMap::from([
        ("messages", messages.collect()),
        ("open", callbacks.chain(unreached).chain(places).collect()),
        ("refused", hits.collect()),
    ]);
    (parts, ids)
}

/// All that there is about a person.
struct Dossier<'a> {
    context: &'a NodeContext,
    subject: &'a Subject,
    handle: Handle,
    rows: Arc<dyn RowsRead + Send + Sync>,
    found: Found,
    conversations: Vec<ConversationRow>,
    /// The parts that are already there, by name.
    ready: BTreeMap<&'static str, Vec<Value>>,
    messages: Vec<RecordingId>,
    zone: TimeZone,
}

impl<'a> Dossier<'a> {
    fn new(context: &'a NodeContext, subject: &'a Subject, handle: Handle) -> Self {
        let rows = context.cluster.rows();
        let (ready, messages) = in_memory(&context.state.read(), subject);
        Self {
            context,
            subject,
            handle,
            found: Found::search(&*rows, subject),
            conversations: conversations::find(context, &*rows, subject),
            rows,
            ready,
            messages,
            zone: TimeZone::get(&subject.site.timezone).unwrap_or(TimeZone::UTC),
        }
    }

    fn write(mut self, pipe: Pipe) -> io::Result<()> {
        let mut file = ZipWriter::new_stream(BufWriter::with_capacity(64 << 10, pipe));
        let recordings = self.write_sounds(&mut file)?;
        self.ready.insert("recordings", recordings);
        self.write_attachments(&mut file)?;
        let made_at = self.context.now().rfc3339();
        file.start_file("data.json", options())?;
        write!(file, "{{\"made_at\":{}", json!(made_at))?;
        for (name, _, _) in PARTS {
            write!(file, ",\n\"{name}\":[")?;
            let mut is_first = true;
            self.each(name, &mut |one| {
                file.write_all(if is_first { b"\n" } else { b",\n" })?;
                is_first = false;
                file.write_all(&serde_json::to_vec(&one)?)
            })?;
            file.write_all(b"]")?;
        }
        file.write_all(b"}\n")?;
        file.start_file("index.html", options())?;
        let mut page = Page::begin(&mut file, &self.zone, &made_at)?;
        for (name, title, words) in PARTS {
            page.part(title, words)?;
            let mut is_empty = true;
            self.each(name, &mut |one| {
                is_empty = false;
                page.add(&one)
            })?;
            if is_empty {
                page.nothing()?;
            }
        }
        page.end()?;
        file.finish()?.into_inner().flush()
    }

    /// The recordings of the person's calls: of talks, and of words that were spoken for a flow.
    fn recordings(&self) -> Vec<RecordingId> {
        let calls = self.found.calls.iter();
        let calls = calls.filter_map(|key| decode_row::<CdrRow>(&self.rows.get(Table::Cdr, key)?));
        let calls: BTreeSet<CallId> = calls.map(|call| call.call).collect();
        let (mut found, mut after) = (Vec::new(), None::<Vec<u8>>);
        loop {
            let (table, most) = (Table::Recording, limits::ERASURE_PAGE);
            let page = self.rows.scan(table, &[], after.as_deref(), most);
            let Some((end, _)) = page.last() else {
                return found;
            };
            after = Some(end.clone());
            let rows = page.iter();
            let rows = rows.filter_map(|(_, row)| decode_row::<RecordingRow>(row));
            let own = rows.filter(|row| !row.is_message && calls.contains(&row.call));
            found.extend(own.map(|row| row.id));
        }
    }

    /// Writes the sound of all recordings and messages, and returns what there is about each.
    fn write_sounds(&self, file: &mut Archived) -> io::Result<Vec<Value>> {
        let mut told = Vec::new();
        for id in self.recordings().into_iter().chain(self.messages.clone()) {
            let catalog = self.context.recordings();
            let Some(row) = catalog.row(id) else { continue };
            let mut sound = self.handle.block_on(Wav::find(catalog, id)).ok().flatten();
            let is_damaged = sound.as_mut().is_some_and(|sound| {
                self.handle
                    .block_on(sound.layout.mark_damage(&self.context.cluster, id));
                sound.layout.damaged_ms() > 0
            });
            let name = sound.map(|sound| self.write_sound(file, id, sound));
            let name = name.transpose()?;
            let missing =
                name.is_none()
                    .then_some("the audio is currently unavailable")
                    .or(is_damaged
                        .then_some("parts of the audio are damaged, and replaced by silence"));
            let transcript = TranscriptRow::read(&*self.rows, id).map(|transcript| {
                let lines = transcript
                    .utterances
                    .iter()
                    .map(|one| format!("{}: {}", one.speaker.as_str(), one.text));
                lines.collect::<Vec<_>>()
            });
            told.push(json!({
                "started_at": row.began_at.rfc3339(), "from": row.from, "to": row.to, "file": name,
                "id": id.to_string(), "call": row.call.to_string(), "missing": missing, "held": row.is_held,
                "answers": row.answers, "transcript": transcript,
            }));
        }
        Ok(told)
    }

    fn write_sound(&self, file: &mut Archived, id: RecordingId, sound: Wav) -> io::Result<String> {
        let name = format!("sound/{id}.wav");
        file.start_file(&name, options().compression_level(Some(1)))?;
        let (reader, mut parts) = mpsc::channel(4);
        let length = sound.bytes();
        self.handle.spawn(sound.send((0, length), reader));
        while let Some(Ok(bytes)) = parts.blocking_recv() {
            file.write_all(&bytes)?;
        }
        Ok(name)
    }

    fn write_attachments(&self, archive: &mut Archived) -> io::Result<()> {
        let messages = self
            .conversations
            .iter()
            .flat_map(|row| conversations::messages(&*self.rows, row));
        let mut written = BTreeSet::new();
        for file in messages.flat_map(|message| message.content.attachments) {
            if written.insert(file.id)
                && let Some(bytes) = read::attachment_bytes(&*self.rows, file.id)
            {
                archive.start_file(conversations::path(&file), options())?;
                archive.write_all(&bytes)?;
            }
        }
        Ok(())
    }

    /// Only the free text, which may be about the person. Ratings are the agent's personal data.
    fn reviews(&self) -> impl Iterator<Item = Value> {
        let cdrs = self
            .found
            .calls
            .iter()
            .filter_map(|key| decode_row::<CdrRow>(&self.rows.get(Table::Cdr, key)?));
        let conversations = self
            .conversations
            .iter()
            .map(|row| Contact::Conversation(row.id));
        let contacts = cdrs.map(|cdr| Contact::Call(cdr.call)).chain(conversations);
        contacts.flat_map(|contact| reviews_of(&*self.rows, contact)).map(|row| {
            let texts = row.comments.iter().map(|one| &one.text)
                .chain(row.evaluations.iter().map(|one| &one.feedback))
                .chain(row.replies.iter().map(|one| &one.text));
            let texts: Vec<&String> = texts.filter(|text| !text.is_empty()).collect();
            json!({ "at": row.opened_at.rfc3339(), "contact": row.work.contact.to_string(), "comments": texts })
        })
    }

    fn blocklist(&self) -> Vec<Value> {
        let (state, person) = (self.context.state.read(), &self.subject.person);
        let keys = person
            .numbers
            .iter()
            .chain(&person.shared)
            .map(|number| BlockRow::key_of(&self.subject.tenant, &number.to_string()));
        keys.filter_map(|key| state.blocklist.get(&key))
            .map(|row| value(&view::pbx::blocklist::blocked_caller(row)))
            .collect()
    }

    /// Gives everything in a part, one after the other.
    fn each(&self, part: &str, give: &mut dyn FnMut(Value) -> io::Result<()>) -> io::Result<()> {
        let (rows, tenant) = (&*self.rows, &self.subject.tenant);
        if let Some(ready) = self.ready.get(part) {
            return ready.iter().cloned().try_for_each(give);
        }
        let found = match part {
            "calls" => &self.found.calls,
            "cases" => &self.found.cases,
            "tasks" => &self.found.tasks,
            "audit" => &self.found.audit,
            "events" => &self.found.events,
            "conversations" => {
                return self
                    .conversations
                    .iter()
                    .map(|row| conversations::describe(self.context, rows, row))
                    .try_for_each(give);
            }
            "reviews" => return self.reviews().try_for_each(give),
            "blocklist" => return self.blocklist().into_iter().try_for_each(give),
            "opt_outs" => {
                let person = &self.subject.person;
                let numbers = person.numbers.iter().chain(&person.shared);
                let own = numbers.flat_map(|number| dnc_entries(rows, tenant, *number));
                return own
                    .map(|row| value(&view::outbound::tasks::opt_out(&row)))
                    .try_for_each(give);
            }
            _ => {
                let Some(id) = &self.subject.person.customer else {
                    return Ok(());
                };
                return match part {
                    "customer" => {
                        let card = read_customer(rows, tenant, id);
                        card.map_or(Ok(()), |card| give(value(&view::crm::customer(&card))))
                    }
                    "versions" => {
                        let versions = versions(rows, tenant, &HistoryOf::Customer(id.clone()));
                        let former = view::crm::history(&versions).into_iter().skip(1);
                        let all = former.chain(view::crm::merged_history(rows, tenant, id));
                        all.map(|one| value(&one)).try_for_each(give)
                    }
                    "records" => self.records(id, give),
                    _ => self.contacts(id, give),
                };
            }
        };
        for key in found {
            let told = self.told(part, key);
            // A row may be gone since it was found.
            told.map_or(Ok(()), &mut *give)?;
        }
        Ok(())
    }

    /// The content of a row that was found; `None` if it is gone since.
    fn told(&self, part: &str, key: &[u8]) -> Option<Value> {
        let (rows, tenant) = (&*self.rows, &self.subject.tenant);
        Some(match part {
            "calls" => value(&view::call::cdr(
                key,
                &decode_row(&rows.get(Table::Cdr, key)?)?,
            )),
            "cases" => {
                let case: Case = decode_row(&rows.get(Table::Case, key)?)?;
                let mut told = value(&view::crm::case(rows, &self.subject.site, &case));
                let versions = versions(rows, tenant, &HistoryOf::Case(case.id));
                told["versions"] = value(&view::crm::history(&versions));
                told
            }
            "tasks" => value(&view::outbound::tasks::task(&decode_row(
                &rows.get(Table::Task, key)?,
            )?)),
            "audit" => {
                let row: AuditRow = decode_row(&rows.get(Table::Audit, key)?)?;
                json!({ "at": row.at.rfc3339(), "what": row.what, "on": row.on })
            }
            _ => value(&view::operations::event(
                key,
                decode_row(&rows.get(Table::Event, key)?)?,
            )?),
        })
    }

    fn records(
        &self,
        customer: &CustomerId,
        give: &mut dyn FnMut(Value) -> io::Result<()>,
    ) -> io::Result<()> {
        let (rows, tenant) = (&*self.rows, &self.subject.tenant);
        for kind in self.subject.site.kinds().into_keys() {
            let mut last: Option<Record> = None;
            loop {
                let most = limits::PAGE_DEFAULT;
                let page = records_of(rows, tenant, customer, kind, last.as_ref(), most);
                for record in &page {
                    let of = HistoryOf::Record(kind.clone(), record.content.id.clone());
                    let mut told = value(&view::crm::record(record));
                    told["versions"] = value(&view::crm::history(&versions(rows, tenant, &of)));
                    give(told)?;
                }
                match page.into_iter().next_back() {
                    Some(end) => last = Some(end),
                    None => break,
                }
            }
        }
        Ok(())
    }

    fn contacts(
        &self,
        customer: &CustomerId,
        give: &mut dyn FnMut(Value) -> io::Result<()>,
    ) -> io::Result<()> {
        let timeline = keys::timeline(&self.subject.tenant, customer);
        let mut after: Option<Vec<u8>> = None;
        loop {
            let most = limits::PAGE_MAX;
            let page = self
                .rows
                .scan(Table::Interaction, &timeline, after.as_deref(), most);
            let Some((end, _)) = page.last() else {
                return Ok(());
            };
            after = Some(end.clone());
            for (key, row) in &page {
                let place = key.get(timeline.len()..).unwrap_or_default();
                if let Some(contact) = decode_row::<Interaction>(row) {
                    give(value(&view::crm::interaction(place, &contact)))?;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use strowger_core::call::Caller;
    use strowger_core::site::MailboxSpec;
    use strowger_core::state::SiteRow;

    use super::*;

    #[test]
    fn messages_for_an_extension_are_private() {
        let number = "+8613912345678";
        let owners = [
            MailboxOwner::Extension("1002".into()),
            MailboxOwner::Queue("main".into()),
        ];
        let mut site = Site {
            tenant: "t".into(),
            ..Site::default()
        };
        let mut state = State::default();
        for (id, owner) in (1..).zip(&owners) {
            let spec = MailboxSpec::of(owner.clone());
            site.mailboxes.all.insert(owner.mailbox(), spec);
            state.messages.insert(MessageRow {
                id: RecordingId(id),
                tenant: "t".into(),
                mailbox: owner.mailbox(),
                from: Caller {
                    number: number.to_owned(),
                    display: String::new(),
                    extension: None,
                    trunk: None,
                    e164: None,
                    hidden: false,
                },
                to: String::new(),
                customer: None,
                call: CallId(id),
                left_at: TimeMs(1),
                ended_at: Some(TimeMs(2)),
                heard_at: None,
                is_greeting: false,
                is_to_mail: false,
                is_lost: false,
                removal: None,
            });
        }
        let site = Arc::new(site);
        state.sites.insert(Arc::new(SiteRow {
            version: 1,
            applied_at: TimeMs(0),
            site: Arc::clone(&site),
            text: String::new(),
        }));
        for (hears_all, wanted) in [(true, vec![1, 2]), (false, vec![2])] {
            let subject = Subject {
                tenant: "t".into(),
                site: Arc::clone(&site),
                person: Person::at(number.parse().expect("a number")),
                hears_all,
            };
            let (parts, heard) = in_memory(&state, &subject);
            assert_eq!(parts["messages"].len(), 2, "that there is one is told");
            let heard: Vec<u64> = heard.iter().map(|id| id.0).collect();
            assert_eq!(heard, wanted);
        }
    }
}
