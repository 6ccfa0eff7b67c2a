//! Transcripts: reading, search, and transcription on request. Whoever may hear a recording may read its transcript.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::{Path, Query, State};
use strowger_api as api;
use strowger_api::ops::TranscriptQuery;
use strowger_core::number::DIGITS_MIN;
use strowger_core::ports::{RowsRead, Table};
use strowger_core::recording::RecordingRow;
use strowger_core::state::command::Command;
use strowger_core::state::decode_row;
use strowger_core::time::TimeMs;
use strowger_core::transcript::text::{Phrase, Words, mask_digits};
use strowger_core::transcript::{Speaker, TranscriptChange, TranscriptRow, Utterance};
use strowger_platform::masking::{HIDDEN, Mask};
use strowger_service::NodeContext;
use strowger_service::commit::{commit, note};
use strowger_service::crm::customers::reading;
use strowger_service::error::Refused;
use strowger_service::recording::links::word;
use strowger_service::security::principal::Bearer;
use strowger_statistics::Of;
use tokio::sync::Semaphore;

use super::call::cdrs::{cursor, moment, site, zone};
use super::recording::find;
use super::reverse_scan::Backward;
use crate::limits;

routes! {
    transcript_search => search,
    transcript_show => show,
    transcript_request => request,
}

type Shared = State<Arc<NodeContext>>;

/// A search is a scan. After this time, it returns what it has, with a cursor.
const SCAN_TIME: Duration = Duration::from_secs(1);
const QUERY_BYTES: usize = 256;
/// Searches take turns, so that they use at most one core.
static SCANNING: Semaphore = Semaphore::const_new(1);

pub async fn show(
    State(context): Shared,
    Path(id): Path<String>,
) -> Result<Json<api::Transcript>, Refused> {
    let transcript = view(&context, &find(&context, &id)?)?;
    if !transcript.segments.is_empty() {
        audit(&context, &transcript.recording).await?;
    }
    Ok(Json(transcript))
}

pub async fn request(
    State(context): Shared,
    Path(id): Path<String>,
) -> Result<Json<serde_json::Value>, Refused> {
    let id = find(&context, &id)?.id;
    if site(&context).is_none_or(|site| site.transcription.is_empty()) {
        return Err(Refused::bad_request(
            "transcription is off",
            "add a [[transcription]] section to the site file",
        ));
    }
    commit(
        &context,
        &Command::Transcript(id, TranscriptChange::Request),
        limits::COMMIT_DEADLINE,
    )
    .await?;
    Ok(Json(serde_json::json!({ "id": id.to_string() })))
}

pub async fn search(
    State(context): Shared,
    Query(query): Query<TranscriptQuery>,
) -> Result<Json<api::TranscriptPage>, Refused> {
    let end = strowger_core::ids::mint(context.cluster.figures().applied + 1, 0);
    let before = cursor(query.before.as_deref())?.unwrap_or(end).min(end);
    let search = Search::new(&context, query)?;
    if !search.terms.is_empty() {
        audit(&context, "search").await?;
    }
    let permit = SCANNING.acquire().await;
    let scan = reading(&context, move |rows| {
        let _permit = permit;
        search.page(rows, before)
    });
    scan.await.map(Json)
}

/// A recording's transcript as the bearer may see it. The caller has checked the scope.
fn view(context: &NodeContext, recording: &RecordingRow) -> Result<api::Transcript, Refused> {
    let row = TranscriptRow::read(&*context.cluster.rows(), recording.id);
    let mut row =
        row.ok_or_else(|| Refused::not_found(format!("transcript of {}", recording.id)))?;
    mask(&mut row, &Bearer::present()?.mask);
    if let Some(name) = &row.pending_at
        && site(context).is_none_or(|site| !site.transcription.contains_key(name))
    {
        row.error = Some(format!(
            "transcription {name} is no longer configured; request the transcript again"
        ));
    }
    Ok(shown(recording, &row, &row.utterances))
}

/// Writes an audit entry, once an hour for each token and subject.
async fn audit(context: &NodeContext, subject: &str) -> Result<(), Refused> {
    let reader = format!("{} transcript {subject}", word(Bearer::present()?.author));
    if !context.heard.is_noted(&reader, context.now()) {
        note(context).await?;
        context.heard.note(reader, context.now());
    }
    Ok(())
}

/// Names cannot be told from other words, so a role that sees no names sees no text.
fn mask(row: &mut TranscriptRow, mask: &Mask) {
    if mask.hides_names() || mask.hides_content() {
        row.utterances
            .iter_mut()
            .for_each(|one| HIDDEN.clone_into(&mut one.text));
    } else if !mask.is_open() {
        mask_digits(&mut row.utterances, DIGITS_MIN);
    }
}

fn shown<'u>(
    recording: &RecordingRow,
    row: &TranscriptRow,
    utterances: impl IntoIterator<Item = &'u Utterance>,
) -> api::Transcript {
    let segments = utterances.into_iter().map(|one| api::TranscriptSegment {
        speaker: one.speaker.as_str().to_owned(),
        start_ms: one.start_ms,
        end_ms: one.end_ms,
        text: one.text.clone(),
    });
    api::Transcript {
        recording: recording.id.to_string(),
        call: recording.call.to_string(),
        began_at: recording.began_at.rfc3339(),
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
    bearer: Bearer,
}

impl Search {
    fn new(context: &NodeContext, mut query: TranscriptQuery) -> Result<Self, Refused> {
        query.queue = context.named(Of::Queue, query.queue.as_deref())?;
        query.agent = context.named(Of::Agent, query.agent.as_deref())?;
        let text = query.q.as_deref().unwrap_or_default();
        let terms = Phrase::terms(text);
        if text.len() > QUERY_BYTES || terms.is_empty() && !text.is_empty() {
            return Err(Refused::bad_request(
                format!("the search text has no word, or exceeds {QUERY_BYTES} bytes"),
                "search for a few words",
            ));
        }
        let speaker = query.speaker.as_deref().map(|name| {
            let known = Speaker::ALL.into_iter().find(|one| one.as_str() == name);
            known.ok_or_else(|| {
                Refused::bad_request(format!("invalid speaker {name:?}"), "use customer or agent")
            })
        });
        if let Some(state) = query
            .state
            .as_deref()
            .filter(|state| !["pending", "done", "failed"].contains(state))
        {
            return Err(Refused::bad_request(
                format!("invalid state {state:?}"),
                "use pending, done or failed",
            ));
        }
        let zone = zone(context);
        Ok(Self {
            terms,
            speaker: speaker.transpose()?,
            from: moment(query.from.as_deref(), &zone)?,
            to: moment(query.to.as_deref(), &zone)?,
            bearer: Bearer::present()?,
            query,
        })
    }

    /// Walks the recordings, whose rows are small, and reads only the transcripts of those that pass the filters.
    fn page(&self, rows: &dyn RowsRead, before: u64) -> api::TranscriptPage {
        let wanted = self
            .query
            .last
            .unwrap_or(limits::PAGE_DEFAULT)
            .clamp(1, limits::PAGE_MAX);
        let (mut pages, started) = (Backward::new(Table::Recording, before), Instant::now());
        let all = std::iter::repeat_with(|| pages.page(rows))
            .take_while(|page| !page.is_empty())
            .flatten();
        let recordings = all.filter_map(|(_, value)| decode_row::<RecordingRow>(&value));
        let mut found = api::TranscriptPage::default();
        for recording in recordings.take_while(|row| Some(row.began_at) >= self.from) {
            if self.covers(&recording) {
                found.transcripts.extend(self.hit(rows, &recording));
            }
            if found.transcripts.len() == wanted || started.elapsed() > SCAN_TIME {
                found.cursor = Some(hex::encode(recording.id.0.to_be_bytes()));
                break;
            }
        }
        found
    }

    fn covers(&self, row: &RecordingRow) -> bool {
        let has_queue = |name: &str| row.attribution().has_queue(name);
        let has_agent = |name: &str| row.attribution().has_agent(name);
        row.training.is_none()
            && self.bearer.scope.sees_recording(row)
            && self.to.is_none_or(|to| row.began_at < to)
            && self.query.queue.as_deref().is_none_or(has_queue)
            && self.query.agent.as_deref().is_none_or(has_agent)
    }

    fn hit(&self, rows: &dyn RowsRead, recording: &RecordingRow) -> Option<api::Transcript> {
        let mut row = TranscriptRow::read(rows, recording.id)
            .filter(|row| {
                self.query
                    .state
                    .as_deref()
                    .is_none_or(|state| state == row.state())
            })
            .filter(|row| {
                self.query
                    .keyword
                    .as_ref()
                    .is_none_or(|rule| row.keywords.contains(rule))
            })?;
        // Before matching, or a search would reveal what is masked.
        mask(&mut row, &self.bearer.mask);
        let words = Words::spoken(&row.utterances, self.speaker);
        let mut matches = self
            .terms
            .iter()
            .map(|term| words.find(term))
            .collect::<Option<Vec<_>>>()?;
        matches.sort_by_key(|one| one.start_ms);
        matches.dedup();
        Some(shown(recording, &row, matches))
    }
}
