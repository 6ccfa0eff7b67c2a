//! Transcripts: reading, search, and on-demand transcription. Access to a recording implies access to its transcript.

mod summaries;

use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::{Path, Query};
use strowger_analytics::statistics::StatsGrouping;
use strowger_api as api;
use strowger_api::ops::TranscriptQuery;
use strowger_model::command::Command;
use strowger_model::recording::RecordingRow;
use strowger_model::time::TimeMs;
use strowger_model::transcript::phrase_match::{Phrase, TranscriptTokens};
use strowger_model::transcript::{Speaker, TranscriptChange, TranscriptRow, Utterance};
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;
use strowger_service::recording::links::author_key;
use strowger_service::search::terms::phrase_query;
use strowger_service::search::{Field, Query as IndexQuery};

use super::call::cdrs::{parse_page_cursor, parse_time};
use super::search::{QUERY_BYTES, SEARCH_PERMIT};
use crate::limits;

routes! {
    transcript_search => search,
    transcript_show => show,
    transcript_request => request,
    summary_show => summaries::show,
    summary_correct => summaries::correct,
}

/// After this time, a search returns its partial results with a cursor.
const SCAN_TIME: Duration = Duration::from_secs(1);
const STATES: [&str; 3] = ["pending", "done", "failed"];

pub async fn show(reader: Reader, Path(id): Path<String>) -> Result<Json<api::Transcript>, ApiError> {
    let transcript = view(&reader, &reader.find_recording(&id)?)?;
    if !transcript.segments.is_empty() {
        audit(&reader, &transcript.recording).await?;
    }
    Ok(Json(transcript))
}

pub async fn request(reader: Reader, Path(id): Path<String>) -> Result<Json<serde_json::Value>, ApiError> {
    let id = reader.find_recording(&id)?.id;
    if reader.site().ok().is_none_or(|site| site.transcription.is_empty()) {
        return Err(ApiError::bad_request("transcription is off", "add a [[transcription]] section to the site file"));
    }
    reader.commit(&Command::Transcript(id, TranscriptChange::Request)).await?;
    Ok(Json(serde_json::json!({ "id": id.to_string() })))
}

pub async fn search(
    reader: Reader,
    Query(query): Query<TranscriptQuery>,
) -> Result<Json<api::TranscriptPage>, ApiError> {
    let end = reader.next_id();
    let before = parse_page_cursor(query.before.as_deref())?.unwrap_or(end).min(end);
    let search = Search::new(&reader, query)?;
    if !search.terms.is_empty() {
        audit(&reader, "search").await?;
    }
    let permit = SEARCH_PERMIT.acquire().await;
    let scan = reader.blocking(move |reader| {
        let _permit = permit;
        search.page(reader, before)
    });
    scan.await.map(Json)
}

/// A recording's transcript, as visible to the principal.
fn view(reader: &Reader, recording: &RecordingRow) -> Result<api::Transcript, ApiError> {
    let mut row: TranscriptRow = reader.find(&recording.id.to_string())?;
    if let Some(name) = &row.pending_at
        && reader.site().ok().is_none_or(|site| !site.transcription.contains_key(name))
    {
        row.error = Some(format!("transcription {name} is no longer configured; request the transcript again"));
    }
    Ok(transcript_view(recording, &row, &row.utterances))
}

/// Writes an audit entry, at most once an hour per token and subject.
async fn audit(reader: &Reader, subject: &str) -> Result<(), ApiError> {
    let key = format!("{} transcript {subject}", author_key(reader.author));
    reader.audit_once(key).await
}

fn transcript_view<'u>(
    recording: &RecordingRow,
    row: &TranscriptRow,
    utterances: impl IntoIterator<Item = &'u Utterance>,
) -> api::Transcript {
    let segments = utterances.into_iter().map(|utterance| api::TranscriptSegment {
        speaker: utterance.speaker.as_str().to_owned(),
        start_ms: utterance.start_ms,
        end_ms: utterance.end_ms,
        text: utterance.text.clone(),
    });
    api::Transcript {
        recording: recording.id.into(),
        call: recording.call.into(),
        began_at: recording.started_at.into(),
        queue: recording.queue.as_ref().map(ToString::to_string),
        agents: recording.agents.iter().map(ToString::to_string).collect(),
        state: row.state().to_owned(),
        error: row.error.clone(),
        keywords: row.keywords.clone(),
        segments: segments.collect(),
    }
}

/// A validated search.
struct Search {
    query: TranscriptQuery,
    terms: Vec<Phrase>,
    speaker: Option<Speaker>,
    from: Option<TimeMs>,
    to: Option<TimeMs>,
}

impl Search {
    fn new(reader: &Reader, mut query: TranscriptQuery) -> Result<Self, ApiError> {
        query.queue = reader.resolve_filter(StatsGrouping::Queue, query.queue.as_deref())?;
        query.agent = reader.resolve_filter(StatsGrouping::Agent, query.agent.as_deref())?;
        let text = query.q.as_deref().unwrap_or_default();
        let terms = Phrase::terms(text);
        if text.len() > QUERY_BYTES || terms.is_empty() && !text.is_empty() {
            return Err(ApiError::bad_request(
                format!("the search text contains no words or exceeds {QUERY_BYTES} bytes"),
                "use a few search terms",
            ));
        }
        let speaker = query.speaker.as_deref().map(|name| {
            let known = Speaker::ALL.into_iter().find(|speaker| speaker.as_str() == name);
            known.ok_or_else(|| ApiError::bad_request(format!("invalid speaker {name:?}"), "use customer or agent"))
        });
        if let Some(state) = query.state.as_deref().filter(|state| !STATES.contains(state)) {
            return Err(ApiError::bad_request(format!("invalid state {state:?}"), "use pending, done or failed"));
        }
        let zone = reader.zone();
        Ok(Self {
            terms,
            speaker: speaker.transpose()?,
            from: parse_time(query.from.as_deref(), &zone)?,
            to: parse_time(query.to.as_deref(), &zone)?,
            query,
        })
    }

    /// Scans the recording rows, which are small, and reads only the transcripts of those that pass the filters.
    fn page(&self, reader: &Reader, before: u64) -> api::TranscriptPage {
        let limit = self.query.last.unwrap_or(limits::PAGE_DEFAULT).clamp(1, limits::PAGE_MAX);
        let started = Instant::now();
        let mut page = api::TranscriptPage::default();
        reader.recordings(self.index_query(reader), (self.from, self.to), before, |rows| {
            for (id, recording) in rows {
                if let Some(recording) = recording.filter(|row| self.matches_recording(row)) {
                    page.transcripts.extend(self.find_matches(reader, &recording));
                }
                if page.transcripts.len() == limit || started.elapsed() > SCAN_TIME {
                    page.cursor = Some(hex::encode(id.0.to_be_bytes()));
                    break;
                }
            }
        });
        page
    }

    fn index_query(&self, reader: &Reader) -> IndexQuery {
        if !self.terms.is_empty() && !reader.may_search(api::SearchKind::Transcript) {
            return IndexQuery::Nothing;
        }
        let terms = self.terms.iter().map(|term| phrase_query(term, &reader.mask));
        IndexQuery::all(terms.chain([
            reader.scope_query(),
            IndexQuery::one_of(Field::State, STATES),
            IndexQuery::filter(Field::State, self.query.state.as_ref()),
            IndexQuery::filter(Field::Keyword, self.query.keyword.as_ref()),
            IndexQuery::filter(Field::Queue, self.query.queue.as_ref()),
            IndexQuery::filter(Field::Agent, self.query.agent.as_ref()),
        ]))
    }

    fn matches_recording(&self, row: &RecordingRow) -> bool {
        let has_queue = |name: &str| row.attribution().has_queue(name);
        let has_agent = |name: &str| row.attribution().has_agent(name);
        row.training.is_none()
            && Some(row.started_at) >= self.from
            && self.to.is_none_or(|to| row.started_at < to)
            && self.query.queue.as_deref().is_none_or(has_queue)
            && self.query.agent.as_deref().is_none_or(has_agent)
    }

    fn find_matches(&self, reader: &Reader, recording: &RecordingRow) -> Option<api::Transcript> {
        let row = reader
            .row::<TranscriptRow>(recording.id)
            .filter(|row| self.query.state.as_deref().is_none_or(|state| state == row.state()))
            .filter(|row| self.query.keyword.as_ref().is_none_or(|rule| row.keywords.contains(rule)))?;
        let tokens = TranscriptTokens::from_utterances(&row.utterances, self.speaker);
        let mut matches = self.terms.iter().map(|term| tokens.find(term)).collect::<Option<Vec<_>>>()?;
        matches.sort_by_key(|utterance| utterance.start_ms);
        matches.dedup();
        Some(transcript_view(recording, &row, matches))
    }
}
