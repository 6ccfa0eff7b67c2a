//! Recordings: listing, audio, playback links, and supervisors' ratings. A request may give a call id in place of a
//! recording id.
//!
//! Every playback is written to the audit log before any audio is served.

pub mod link;

use axum::Json;
use axum::body::Body as AudioBody;
use axum::extract::{Path, Query};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use strowger_analytics::statistics::StatsGrouping;
use strowger_api as api;
use strowger_api::ops::{AudioQuery, Format, PlaybackTarget, RecordingQuery};
use strowger_audio::recording::wav::Wav;
use strowger_model::command::{Command, Dial, RecordingChange};
use strowger_model::ids::{Extension, RecordingId, TenantId};
use strowger_model::recording::RecordingRow;
use strowger_service::call::cdr_search::NumberFilter;
use strowger_service::crm::customers::page_limit;
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency;
use strowger_service::reader::Reader;
use strowger_service::recording::links::author_key;
use strowger_service::search::{self, Field};
use strowger_service::security::principal::set_audit_target;
use strowger_supervisor::task;
use tokio::sync::mpsc;

use super::call::cdrs::{parse_page_cursor, parse_time};
use super::call::dial::originate_playback;

routes! {
    recording_list => list,
    recording_show => show,
    recording_export => download_audio,
    recording_link => link,
    recording_play => play,
    recording_mark => review,
    recording_hold => hold,
    recording_remove => remove,
}

fn matches_query(query: &RecordingQuery, row: &RecordingRow) -> bool {
    let is_queue = |queue: &String| row.attribution().has_queue(queue.as_str());
    let is_agent = |agent: &String| row.attribution().has_agent(agent.as_str());
    query.queue.as_ref().is_none_or(is_queue) && query.agent.as_ref().is_none_or(is_agent)
}

pub async fn list(reader: Reader, Query(query): Query<RecordingQuery>) -> Result<Json<Vec<api::Recording>>, ApiError> {
    let query = RecordingQuery {
        queue: reader.resolve_filter(StatsGrouping::Queue, query.queue.as_deref())?,
        agent: reader.resolve_filter(StatsGrouping::Agent, query.agent.as_deref())?,
        ..query
    };
    let end = reader.next_id();
    let before = parse_page_cursor(query.before.as_deref())?.unwrap_or(u64::MAX);
    let limit = page_limit(query.last);
    let (zone, mask) = (reader.zone(), reader.mask.clone());
    let (from, to) = (parse_time(query.from.as_deref(), &zone)?, parse_time(query.to.as_deref(), &zone)?);
    let number = strowger_service::crm::customers::identifier_filter("number", query.number.clone())?;
    let number = number.map(|text| NumberFilter::new(reader.site().ok(), &text).with_mask(mask));
    let list = reader.blocking(move |reader| {
        let has_number = |row: &RecordingRow| {
            number.as_ref().is_none_or(|number| {
                // A search would reveal a withheld number.
                (number.matches(&row.from) || number.matches(&row.to)) && reader.withheld(row.call).is_empty()
            })
        };
        let index_query = search::Query::all([
            search::Query::filter(Field::Queue, query.queue.as_ref()),
            search::Query::filter(Field::Agent, query.agent.as_ref()),
            number.as_ref().map(NumberFilter::index_query).unwrap_or_default(),
        ]);
        reader.recordings(index_query, (from, to), before.min(end), |rows| {
            rows.filter_map(|(_, row)| row)
                .filter(|row| Some(row.started_at) >= from && to.is_none_or(|to| row.started_at < to))
                .filter(|row| matches_query(&query, row) && has_number(row))
                .take(limit)
                .map(|row| reader.recording(&row))
                .collect()
        })
    });
    list.await.map(Json)
}

pub async fn show(reader: Reader, Path(id): Path<String>) -> Result<Json<api::Recording>, ApiError> {
    let row = reader.find_recording(&id)?;
    Ok(Json(reader.recording_detail(row).await))
}

pub async fn download_audio(
    reader: Reader,
    Path(id): Path<String>,
    Query(query): Query<AudioQuery>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let row = reader.find_recording(&id)?;
    let audit_key = format!("{} {}", author_key(reader.author), row.id);
    match query.format {
        Format::Wav => serve_audio(&reader, (row.id, audit_key), &headers).await,
        Format::Opus => serve_opus(&reader, (row.id, audit_key)).await,
    }
}

/// Serves a voicemail's audio in mono.
pub(super) async fn serve_voicemail(
    reader: &Reader,
    id: RecordingId,
    headers: &HeaderMap,
) -> Result<Response, ApiError> {
    let audit_key = format!("{} {id}", author_key(reader.author));
    let (wav, damage) = open_audio(reader, (id, audit_key), headers).await?;
    let file = wav.mono().await;
    let length = u64::try_from(file.len()).unwrap_or(u64::MAX);
    let range = parse_range_header(headers, length);
    let (from, to) = range.unwrap_or((0, length));
    let offset = |at: u64| usize::try_from(at).unwrap_or(usize::MAX);
    let slice = file.get(offset(from)..offset(to)).unwrap_or_default();
    Ok((damage, wav_response((range, length), AudioBody::from(slice.to_vec()))).into_response())
}

/// A response for a WAV file of `length` bytes, or for the requested range of it.
fn wav_response((range, length): (Option<(u64, u64)>, u64), body: AudioBody) -> Response {
    let (from, to) = range.unwrap_or((0, length));
    let headers = [
        (header::CONTENT_TYPE, "audio/wav".to_owned()),
        (header::CONTENT_LENGTH, (to - from).to_string()),
        (header::ACCEPT_RANGES, "bytes".to_owned()),
        (header::CACHE_CONTROL, "no-store".to_owned()),
    ];
    let mut response = (headers, body).into_response();
    if range.is_some() {
        *response.status_mut() = StatusCode::PARTIAL_CONTENT;
        let content_range = format!("bytes {from}-{}/{length}", to - 1);
        if let Ok(content_range) = content_range.parse() {
            response.headers_mut().insert(header::CONTENT_RANGE, content_range);
        }
    }
    response
}

/// Parses the Range header for a file of `length` bytes into a half-open range. `None` means the whole file.
fn parse_range_header(headers: &HeaderMap, length: u64) -> Option<(u64, u64)> {
    let range = headers.get(header::RANGE)?.to_str().ok()?;
    let (from, last) = range.strip_prefix("bytes=")?.split_once('-')?;
    let (from, to) = match (from.parse::<u64>(), last.parse::<u64>()) {
        (Ok(from), Ok(last)) => (from, last.saturating_add(1)),
        (Ok(from), Err(_)) if last.is_empty() => (from, length),
        (Err(_), Ok(count)) if from.is_empty() => (length.saturating_sub(count), length),
        _ => return None,
    };
    Some((from, to.min(length))).filter(|(from, to)| from < to)
}

/// Opens a recording's audio and audits the playback. The returned headers report damaged audio.
async fn open_audio(
    reader: &Reader,
    (id, audit_key): (RecordingId, String),
    request_headers: &HeaderMap,
) -> Result<(Wav, HeaderMap), ApiError> {
    // A Range request comes from a player that is seeking, and cannot wait for the whole recording to be read.
    let wav = reader.audio(id, !request_headers.contains_key(header::RANGE)).await?;
    let mut damage = HeaderMap::new();
    let damaged_ms = wav.layout.damaged_ms();
    if damaged_ms > 0 {
        damage.insert(api::DAMAGED_MS_HEADER, damaged_ms.into());
    }
    reader.audit_once(audit_key).await?;
    Ok((wav, damage))
}

async fn serve_opus(reader: &Reader, playback: (RecordingId, String)) -> Result<Response, ApiError> {
    let id = playback.0;
    let (wav, damage) = open_audio(reader, playback, &HeaderMap::new()).await?;

    let headers = [(header::CONTENT_TYPE, "audio/ogg"), (header::CACHE_CONTROL, "no-store")];
    Ok((damage, headers, reader.opus(id, wav)?).into_response())
}

pub(super) async fn serve_audio(
    reader: &Reader,
    playback: (RecordingId, String),
    headers: &HeaderMap,
) -> Result<Response, ApiError> {
    let (wav, damage) = open_audio(reader, playback, headers).await?;
    let length = wav.file_size();
    let range = parse_range_header(headers, length);
    let (from, to) = range.unwrap_or((0, length));
    let (sender, mut chunks) = mpsc::channel(4);
    task::spawn(wav.send((from, to), sender));
    let chunks = futures_util::stream::poll_fn(move |cx| chunks.poll_recv(cx));
    Ok((damage, wav_response((range, length), AudioBody::from_stream(chunks))).into_response())
}

pub async fn link(reader: Reader, Path(id): Path<String>) -> Result<Json<api::RecordingLink>, ApiError> {
    reader.recording_link(&id).await.map(Json)
}

pub async fn play(
    reader: Reader,
    Path(id): Path<String>,
    Body(request): Body<PlaybackTarget>,
) -> Result<Json<serde_json::Value>, ApiError> {
    let row = reader.find_recording(&id)?;
    play_on_phone(&reader, row.tenant, row.id, request.at).await
}

/// Rings an extension and plays a recording or voicemail to it.
pub(super) async fn play_on_phone(
    reader: &Reader,
    tenant: TenantId,
    id: RecordingId,
    extension: String,
) -> Result<Json<serde_json::Value>, ApiError> {
    // Audit the extension too, since another person may answer that phone.
    set_audit_target(&format!("{id} at {extension}"));
    reader.audio(id, false).await?;
    let request = Dial { recording: Some(id), ..Dial::new(Extension::from(extension), id.to_string()) };
    originate_playback(reader, tenant, request).await
}

async fn change(reader: &Reader, id: &str, change: RecordingChange) -> Result<Json<serde_json::Value>, ApiError> {
    let row = reader.find_recording(id)?;
    let command = Command::Recording { tenant: row.tenant, recording: row.id, change };
    idempotency::prepare_response(&serde_json::json!({ "id": id }));
    reader.commit(&command).await?;
    Ok(Json(serde_json::json!({ "id": id })))
}

pub async fn review(
    reader: Reader,
    Path(id): Path<String>,
    Body(request): Body<api::RecordingReviewRequest>,
) -> Result<Json<serde_json::Value>, ApiError> {
    let api::RecordingReviewRequest { score: rating, text } = request;
    let has_comment = reader.find_recording(&id)?.review.is_some_and(|review| !review.text.is_empty());
    super::unknown_inputs::refuse_erasure([("text", text.is_empty() && has_comment)])?;
    change(&reader, &id, RecordingChange::Review { rating, text }).await
}

pub async fn hold(
    reader: Reader,
    Path(id): Path<String>,
    Body(request): Body<api::LegalHoldRequest>,
) -> Result<Json<serde_json::Value>, ApiError> {
    change(&reader, &id, RecordingChange::Hold(request.on)).await
}

pub async fn remove(reader: Reader, Path(id): Path<String>) -> Result<Json<serde_json::Value>, ApiError> {
    change(&reader, &id, RecordingChange::Remove).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn range_header_is_parsed_and_clamped() {
        let parse = |text: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(header::RANGE, text.parse().expect("valid header value"));
            parse_range_header(&headers, 1_000)
        };
        assert_eq!(parse("bytes=0-"), Some((0, 1_000)));
        assert_eq!(parse("bytes=10-19"), Some((10, 20)));
        assert_eq!(parse("bytes=990-5000"), Some((990, 1_000)));
        assert_eq!(parse("bytes=-100"), Some((900, 1_000)));
        for unsupported in ["bytes=1000-", "bytes=5-4", "bytes=-", "bytes=1-2,5-6", "lines=1-2"] {
            assert_eq!(parse(unsupported), None, "{unsupported}");
        }
    }
}
