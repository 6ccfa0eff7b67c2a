//! Full-text search. Each candidate is read within the scope, masked, and only then compared with the terms.

use std::fmt;
use std::ops::Range;
use std::time::{Duration, Instant};

use strowger_analytics::search::{
    Collection, Field, Query, SearchIndex, Zone, call_notes, case_texts, conversation_texts, lead_texts,
    transcript_texts,
};
use strowger_analytics::tables::callback_number;
use strowger_api::{SearchHit, SearchKind, SearchPage, ops};
use strowger_model::attribution::Attribution;
use strowger_model::call::cdr::CdrRow;
use strowger_model::conversation::{ConversationRow, read};
use strowger_model::crm::case::{CaseOwner, read_case};
use strowger_model::crm::{Case, Interaction};
use strowger_model::ids::{AgentId, CaseId, CustomerId, InteractionId, QueueName, TaskId, TenantId};
use strowger_model::outbound::task::Task;
use strowger_model::outbound::task::keys::id_of;
use strowger_model::ports::Table;
use strowger_model::recording::RecordingRow;
use strowger_model::time::TimeMs;
use strowger_model::transcript::TranscriptRow;
use strowger_state::tables::calls::{CDR, RECORDING};

use super::Reader;
use crate::call::cdr_search::facets::Facets;
use crate::call::cdr_search::ids_around;
use crate::conversation::participant_mask::ParticipantMask;
use crate::error::ApiError;
use crate::search::terms::SearchTerm;
use crate::search::{candidates, customer_query, scope_query};
use crate::security::permissions::Permissions;

/// The time budget of a page. When it runs out, partial results are returned with a cursor.
const PAGE_TIME_BUDGET: Duration = Duration::from_secs(2);
/// Contacts per lookup. Each lookup sorts all matching ones.
const CONTACTS_PER_LOOKUP: u16 = 10_000;
/// Calls, conversations, cases, transcripts, contacts and leads.
const SOURCES: usize = 6;
/// Leads are not ordered in the index, so a search that matches more is refused.
const LEADS_MAX: usize = 10_000;

const CONTACTS_UNSEARCHED: &str = "the search index is not ready, so notes that exist only in a customer's contact history \
    were not searched; see `strowger reporting status`";
const LEADS_UNSEARCHED: &str = "leads were not searched: over 10,000 match, or the search index is not ready, as \
    after an import; see `strowger reporting status`";

/// A validated search.
#[derive(Debug)]
pub struct SearchRequest {
    /// All of them must occur.
    pub terms: Vec<SearchTerm>,
    pub kinds: Vec<SearchKind>,
    pub queue: Option<String>,
    pub agent: Option<String>,
    pub customer: Option<CustomerId>,
    pub period: Range<TimeMs>,
    pub cursor: SearchCursor,
    pub limit: usize,
}

/// For each source, the position below which a search continues. It is valid on every node.
#[derive(Clone, Copy, Debug)]
pub struct SearchCursor([u128; SOURCES]);

impl SearchCursor {
    /// The first page.
    pub const START: Self = Self([u128::MAX; SOURCES]);

    pub fn parse(text: &str) -> Option<Self> {
        let positions = text.split('-').map(|part| match part {
            "x" => Some(u128::MAX),
            _ => u128::from_str_radix(part, 16).ok(),
        });
        let mut positions = positions.collect::<Option<Vec<_>>>()?;
        // A cursor from an older node has no position for leads.
        positions.extend((positions.len() == SOURCES - 1).then_some(0));
        positions.try_into().ok().map(Self)
    }
}

impl fmt::Display for SearchCursor {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self.0.map(|position| match position {
            u128::MAX => "x".to_owned(),
            _ => format!("{position:x}"),
        });
        out.write_str(&parts.join("-"))
    }
}

struct Candidate {
    at: TimeMs,
    position: u128,
    hit: Option<SearchHit>,
}

type Source<'a> = Box<dyn Iterator<Item = Candidate> + 'a>;

impl Reader {
    pub(super) fn index(&self) -> SearchIndex<'_> {
        SearchIndex::new(&self.context.analytics)
    }

    /// The index query for the calls, conversations and production recordings in scope.
    pub fn scope_query(&self) -> Query {
        scope_query(&self.scope)
    }

    /// The index query for a customer's rows.
    pub fn customer_query(&self, id: &CustomerId) -> Query {
        customer_query(self.rows(), &self.tenant(), id)
    }

    /// True if the login may read the text of this kind of row.
    pub fn may_search(&self, kind: SearchKind) -> bool {
        let (operation, is_hidden) = match kind {
            SearchKind::Call => (ops::cdr_page::OPERATION, false),
            SearchKind::Note => (ops::cdr_page::OPERATION, self.mask.redacts_content()),
            SearchKind::Conversation => (ops::interaction_transcript::OPERATION, self.mask.redacts_content()),
            SearchKind::Case => (ops::case_show::OPERATION, self.mask.redacts_names()),
            SearchKind::Transcript => (ops::transcript_show::OPERATION, self.mask.redacts_names()),
            SearchKind::Lead => (ops::task_show::OPERATION, self.mask.redacts_names() || !self.mask.shows_numbers()),
        };
        !is_hidden && operation.permits(self.role, &self.scope)
    }

    /// A page of results, newest first. Blocks.
    pub fn search(&self, mut request: SearchRequest) -> Result<SearchPage, ApiError> {
        request.kinds.retain(|kind| self.may_search(*kind));
        request.customer = request.customer.map(|id| self.follow_merges(id.as_str()));
        let search = Search {
            reader: self,
            tenant: self.tenant(),
            index: self.index(),
            ids: ids_around(self.rows(), &request.period, self.next_id()),
            facets: Facets::new(self.site()?, self.can_view_names()),
            request,
        };
        Ok(search.page())
    }
}

struct Search<'a> {
    reader: &'a Reader,
    tenant: TenantId,
    index: SearchIndex<'a>,
    ids: Range<u64>,
    facets: Facets,
    request: SearchRequest,
}

impl Search<'_> {
    /// Merges the sources by time.
    fn page(&self) -> SearchPage {
        let [calls, conversations, cases, transcripts, contacts, leads] = self.request.cursor.0;
        let leads = self.leads(leads);
        let lacks_leads = leads.is_none() && self.wants(SearchKind::Lead);
        let sources = [
            self.calls(calls),
            self.conversations(conversations),
            self.cases(cases),
            self.transcripts(transcripts),
            self.contacts(contacts),
            leads,
        ];
        let mut sources = sources.map(|source| source.into_iter().flatten().peekable());
        let (mut examined, mut listed) = (self.request.cursor, self.request.cursor);
        let (mut hits, mut started) = (Vec::new(), None);
        let cursor = loop {
            let heads = sources.iter_mut().enumerate().filter_map(|(source, rows)| Some((rows.peek()?.at, source)));
            let Some((_, source)) = heads.max() else {
                break None;
            };
            let Some(row) = sources[source].next() else {
                continue;
            };
            if let Some(hit) = row.hit.filter(|_| self.request.period.contains(&row.at)) {
                if hits.len() == self.request.limit {
                    // Use the positions of listed hits only: those of other candidates would reveal that hidden rows
                    // match.
                    break Some(listed);
                }
                hits.push(SearchHit { at: row.at.into(), ..hit });
                listed.0[source] = row.position;
            }
            examined.0[source] = row.position;
            if started.get_or_insert_with(Instant::now).elapsed() > PAGE_TIME_BUDGET {
                break Some(examined);
            }
        };
        let indexed = self.index.is_available();
        SearchPage {
            hits,
            cursor: cursor.map(|cursor| cursor.to_string()),
            kinds: self.request.kinds.clone(),
            indexed,
            warning: (!indexed && self.wants_contacts())
                .then_some(CONTACTS_UNSEARCHED)
                .or(lacks_leads.then_some(LEADS_UNSEARCHED))
                .map(str::to_owned),
        }
    }

    fn wants(&self, kind: SearchKind) -> bool {
        self.request.kinds.contains(&kind)
    }

    /// Whether to search contact histories. A scoped login may see one only while serving that customer, so its request
    /// must name the customer.
    fn wants_contacts(&self) -> bool {
        self.wants(SearchKind::Note)
            && (self.reader.scope.is_unrestricted() || self.request.customer.is_some())
            && ops::customer_show::OPERATION.permits(self.reader.role, &self.reader.scope)
    }

    fn source<'s>(
        &'s self,
        collection: Collection,
        query: Query,
        before: u128,
        examine: impl Fn(u64) -> Option<(TimeMs, Option<SearchHit>)> + 's,
    ) -> Source<'s> {
        let before = u64::try_from(before).unwrap_or(u64::MAX);
        // The demo data has backdated cases, so case ids cannot be bounded by time.
        let range = if collection == Collection::Cases { 0..before } else { self.ids.start..self.ids.end.min(before) };
        let ids = candidates(self.reader.rows(), &self.index, collection, query, range);
        Box::new(ids.filter_map(move |id| examine(id).map(|(at, hit)| Candidate { at, position: id.into(), hit })))
    }

    fn text_query(&self, zones: &[Zone]) -> Query {
        let in_zones =
            |term: &SearchTerm| Query::any(zones.iter().map(|zone| term.index_query(*zone, &self.reader.mask)));
        Query::all(self.request.terms.iter().map(in_zones))
    }

    fn attribution_query(&self, scope: Query) -> Query {
        Query::all([
            scope,
            Query::filter(Field::Queue, self.request.queue.as_ref()),
            Query::filter(Field::Agent, self.request.agent.as_ref()),
        ])
    }

    fn customer_query(&self) -> Query {
        self.request.customer.as_ref().map(|id| self.reader.customer_query(id)).unwrap_or_default()
    }

    /// Builds a search hit without a snippet; `None` unless it passes the queue, agent and customer filters. The hit
    /// shows the first queue and agent.
    fn filtered_hit(
        &self,
        kind: SearchKind,
        id: String,
        queues: &[&QueueName],
        agents: &[&AgentId],
        customer: Option<&CustomerId>,
    ) -> Option<SearchHit> {
        let (request, customer) = (&self.request, customer.map(|id| self.reader.follow_merges(id.as_str())));
        let passes = request.queue.as_ref().is_none_or(|name| queues.iter().any(|queue| queue.as_str() == name))
            && request.agent.as_ref().is_none_or(|id| agents.iter().any(|agent| agent.as_str() == id))
            && (request.customer.is_none() || request.customer == customer);
        passes.then(|| SearchHit {
            kind,
            id,
            at: Default::default(),
            queue: queues.first().map(ToString::to_string),
            agent: agents.first().map(ToString::to_string),
            customer: customer.as_ref().map(Into::into),
            agent_name: None,
            channel: None,
            subject: None,
            snippet: String::new(),
        })
    }

    fn attributed_hit(
        &self,
        kind: SearchKind,
        id: String,
        attribution: Attribution<'_>,
        customer: Option<&CustomerId>,
    ) -> Option<SearchHit> {
        self.filtered_hit(
            kind,
            id,
            &Vec::from_iter(attribution.queues()),
            &Vec::from_iter(attribution.agents()),
            customer,
        )
    }

    /// Masks texts as JSON, exactly as in a response.
    fn mask_texts(&self, texts: Vec<String>) -> Option<Vec<String>> {
        if self.reader.mask.shows_numbers() {
            return Some(texts);
        }
        serde_json::from_str(&self.reader.mask.redact_json(serde_json::to_string(&texts).ok()?)).ok()
    }

    /// The result with its snippet; `None` unless the texts have all terms.
    fn with_snippet(&self, hit: SearchHit, texts: Vec<String>) -> Option<SearchHit> {
        let texts = self.mask_texts(texts)?;
        let mut snippets = self.request.terms.iter().map(|term| term.snippet(&texts));
        let snippet = snippets.next()??;
        snippets.all(|other| other.is_some()).then_some(SearchHit { snippet, ..hit })
    }

    fn calls(&self, before: u128) -> Option<Source<'_>> {
        let (reader, wants_calls) = (self.reader, self.wants(SearchKind::Call));
        if !wants_calls && !self.wants(SearchKind::Note) {
            return None;
        }
        let terms = self.request.terms.iter().map(|term| {
            let notes = reader.may_search(SearchKind::Note).then(|| term.index_query(Zone::Text, &reader.mask));
            let fields =
                wants_calls.then(|| self.facets.term_query(reader.rows(), &self.index, &reader.scope, &term.cdr_term));
            Query::any(notes.into_iter().chain(fields))
        });
        let query = Query::all(terms.chain([self.attribution_query(reader.scope_query()), self.customer_query()]));
        Some(self.source(Collection::Calls, query, before, move |id| {
            let row = CDR.read(reader.rows(), &id.to_be_bytes())?;
            Some((row.ended_at, reader.admit(row).and_then(|row| self.call(&row))))
        }))
    }

    fn call(&self, row: &CdrRow) -> Option<SearchHit> {
        let (reader, withheld) = (self.reader, self.reader.scope.withheld_in_cdr(row));
        let notes = match reader.may_search(SearchKind::Note) {
            true => self.mask_texts(withheld.redact(call_notes(row)))?,
            false => Vec::new(),
        };
        let (mut snippet, mut is_note) = (None::<(usize, String)>, self.wants(SearchKind::Note));
        for term in &self.request.terms {
            let mut candidates = notes.chunks(1).enumerate();
            if let Some(found) = candidates.find_map(|(index, note)| Some((index, term.snippet(note)?))) {
                snippet.get_or_insert(found);
            } else if self.wants(SearchKind::Call)
                && self.facets.matches(reader.rows(), &reader.scope, row, &term.cdr_term)
            {
                is_note = false;
            } else {
                return None;
            }
        }
        let kind = if is_note { SearchKind::Note } else { SearchKind::Call };
        let mut hit = self.attributed_hit(kind, row.call.to_string(), row.attribution(), row.customer.as_ref())?;
        let (index, snippet) = snippet.unzip();
        // `index` counts non-empty notes, in the same order as `call_notes`.
        let mut non_empty = row.summary.notes.iter().filter(|note| !note.text.is_empty());
        if let Some(agent) = index.and_then(|index| non_empty.nth(index)?.agent.as_ref()) {
            hit.agent = Some(agent.to_string());
            hit.queue = row.attribution().queue_of(agent).map(ToString::to_string);
        }
        let snippet = snippet.unwrap_or_else(|| {
            let cdr = reader.cdr(row, true);
            let parts =
                [Some(format!("{} → {}", cdr.from, cdr.to)), cdr.name, Some(cdr.disposition), cdr.summary.outcome];
            Vec::from_iter(parts.into_iter().flatten()).join(", ")
        });
        Some(SearchHit { snippet, ..hit })
    }

    fn conversations(&self, before: u128) -> Option<Source<'_>> {
        let reader = self.wants(SearchKind::Conversation).then_some(self.reader)?;
        let mut zones = vec![Zone::Text];
        zones.extend(reader.can_view_names().then_some(Zone::Name));
        zones.extend(reader.mask.shows_numbers().then_some(Zone::Address));
        let query = Query::all([
            self.text_query(&zones),
            self.attribution_query(reader.conversation_scope_query()),
            self.customer_query(),
        ]);
        Some(self.source(Collection::Conversations, query, before, move |id| {
            let row = read::conversation(reader.rows(), InteractionId(id))?;
            Some((row.started_at, reader.admit(row).and_then(|row| self.conversation(&row))))
        }))
    }

    fn conversation(&self, row: &ConversationRow) -> Option<SearchHit> {
        let (reader, party) = (self.reader, &row.party);
        let mut hit = self.attributed_hit(
            SearchKind::Conversation,
            row.id.to_string(),
            row.attribution(),
            row.customer.as_ref(),
        )?;
        hit.channel = Some(row.medium().as_str().to_owned());
        hit.agent_name = reader.colleague_name(hit.agent.as_deref());
        hit.subject = Some(row.subject.clone());
        let mut texts = conversation_texts(reader.rows(), row);
        let mask = ParticipantMask::new(reader.rows(), row, reader.mask.level());
        for text in &mut texts {
            mask.redact(text);
        }
        texts.extend(reader.can_view_names().then(|| party.name.clone()));
        let is_shown = |address: &&String| reader.mask.shows_numbers() || !address.contains(char::is_alphabetic);
        texts.extend([&party.address, &party.claimed].into_iter().filter(is_shown).cloned());
        self.with_snippet(hit, texts)
    }

    fn cases(&self, before: u128) -> Option<Source<'_>> {
        let reader = self.wants(SearchKind::Case).then_some(self.reader)?;
        let client = reader.scope.is_client_scope().then(|| scope_query(&reader.scope));
        let query = Query::all([self.text_query(&[Zone::Text]), self.customer_query(), client.unwrap_or_default()]);
        Some(self.source(Collection::Cases, query, before, move |id| {
            let row = read_case(reader.rows(), &self.tenant, CaseId(id))?;
            Some((row.opened_at, reader.admit(row).and_then(|row| self.case(&row))))
        }))
    }

    fn case(&self, row: &Case) -> Option<SearchHit> {
        let (mut queues, mut agents) = (Vec::from_iter(&row.queue), Vec::new());
        match &row.content.owner {
            Some(CaseOwner::Agent(agent)) => agents.push(agent),
            Some(CaseOwner::Queue(queue)) => queues.insert(0, queue),
            Some(CaseOwner::Team(_)) | None => {}
        }
        let hit =
            self.filtered_hit(SearchKind::Case, row.id.to_string(), &queues, &agents, row.content.customer.as_ref())?;
        let number = match self.reader.scope.is_client_scope() {
            true => row.content.number,
            false => callback_number(self.reader.rows(), row),
        };
        self.with_snippet(hit, case_texts(row, number))
    }

    fn transcripts(&self, before: u128) -> Option<Source<'_>> {
        let reader = self.wants(SearchKind::Transcript).then_some(self.reader)?;
        let transcribed = Query::one_of(Field::State, ["pending", "done", "failed"]);
        let query =
            Query::all([self.text_query(&[Zone::Text]), self.attribution_query(reader.scope_query()), transcribed]);
        Some(self.source(Collection::Recordings, query, before, move |id| {
            let row = RECORDING.read(reader.rows(), &id.to_be_bytes())?;
            Some((row.started_at, self.transcript(&row)))
        }))
    }

    fn transcript(&self, recording: &RecordingRow) -> Option<SearchHit> {
        let row = self.reader.row::<TranscriptRow>(recording.id);
        let row = row.filter(|_| recording.training.is_none() && self.reader.scope.can_view_recording(recording))?;
        let customer = self.reader.row::<CdrRow>(recording.call).and_then(|cdr| cdr.customer);
        let hit = self.attributed_hit(
            SearchKind::Transcript,
            recording.id.to_string(),
            recording.attribution(),
            customer.as_ref(),
        )?;
        self.with_snippet(hit, transcript_texts(&row))
    }

    fn leads(&self, before: u128) -> Option<Source<'_>> {
        let reader = self.wants(SearchKind::Lead).then_some(self.reader)?;
        let keys = self.index.keys(Table::Task, &self.text_query(&[Zone::Text]), LEADS_MAX)?;
        let mut ids: Vec<TaskId> =
            keys.iter().filter_map(|key| id_of(key)).filter(|id| u128::from(id.0) < before).collect();
        ids.sort_unstable();
        Some(Box::new(ids.into_iter().rev().filter_map(move |id| {
            let (row, site) = (reader.row::<Task>(id)?, reader.site().ok()?);
            let queues = Vec::from_iter(site.queue_of_campaign(&row.campaign));
            let hit = self.filtered_hit(
                SearchKind::Lead,
                id.to_string(),
                &queues,
                &Vec::from_iter(&row.agent),
                row.customer.as_ref(),
            );
            let hit = hit.and_then(|hit| self.with_snippet(hit, lead_texts(&row))).map(|hit| SearchHit {
                snippet: format!("{}, campaign {}", lead_texts(&row).join(", "), row.campaign),
                ..hit
            });
            Some(Candidate { at: row.created_at, position: id.0.into(), hit })
        })))
    }

    /// The contact history is stored by customer, so only the index can list it by time.
    fn contacts(&self, before: u128) -> Option<Source<'_>> {
        let reader = self.wants_contacts().then_some(self.reader)?;
        let query = Query::all([self.text_query(&[Zone::Text]), self.customer_query(), Query::is(Field::HasNote, "")]);
        let position = |key: &Vec<u8>| key.last_chunk().map(|end| !u128::from_be_bytes(*end));
        let mut next = Some(before.min(u128::from(self.request.period.end.0) << 64));
        let pages = std::iter::from_fn(move || {
            let page = self.index.contacts(&query, next?, CONTACTS_PER_LOOKUP)?;
            next = page.get(usize::from(CONTACTS_PER_LOOKUP) - 1).and_then(position);
            Some(page)
        });
        let rows = pages.flatten().filter_map(move |key| {
            let position = position(&key)?;
            let hit = reader.row_by_key(&key).and_then(|row| self.contact(row));
            Some(Candidate { at: TimeMs(u64::try_from(position >> 64).ok()?), position, hit })
        });
        Some(Box::new(rows.take_while(|row| row.at >= self.request.period.start)))
    }

    /// The search hit for a contact history note. It is skipped while its call or conversation still exists, since the
    /// note is listed there.
    fn contact(&self, row: Interaction) -> Option<SearchHit> {
        let is_duplicate = match row.call {
            Some(call) => self.reader.row::<CdrRow>(call).is_some(),
            None => self.wants(SearchKind::Conversation) && self.reader.row::<ConversationRow>(row.id).is_some(),
        };
        let (queues, agents) = (Vec::from_iter(&row.queue), Vec::from_iter(&row.agent));
        let hit = self.filtered_hit(SearchKind::Note, row.id.to_string(), &queues, &agents, Some(&row.customer));
        self.with_snippet(hit.filter(|_| !is_duplicate)?, vec![row.note])
    }
}
