//! Recordings: the list, their sound, links for a browser, and marks that supervisors leave. Instead of a
//! recording, a request may name its call.
//!
//! Before somebody hears one, the audit trail says so (`heard`).

use std::sync::Arc;

use axum::Json;
use axum::body::Body as Sound;
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use strowger_api as api;
use strowger_api::ops::{AudioQuery, Format, PlayAt, RecordingQuery};
use strowger_core::call::cdr::CdrRow;
use strowger_core::ids::{CallId, Extension, RecordingId, TenantId};
use strowger_core::ports::Table;
use strowger_core::recording::RecordingRow;
use strowger_core::state::command::{Command, Dial, RecordingChange};
use strowger_core::state::decode_row;
use strowger_platform::fault::{Fault, code};
use strowger_recording::layout::{Layout, RATE};
use strowger_recording::opus;
use strowger_recording::wav::Wav;
use strowger_service::NodeContext;
use strowger_service::call::cdr_search::{self, Number};
use strowger_service::commit::{commit, defect, note};
use strowger_service::crm::customer_names::Namer;
use strowger_service::error::{Body, Refused};
use strowger_service::recording::links::{Link, word};
use strowger_service::security::principal::{Bearer, Deed, about, scope, within};
use strowger_service::view::recording::recording;
use strowger_statistics::Of;
use tokio::sync::mpsc;

use super::call::cdrs::{cursor, moment, site, zone};
use super::call::dial::ring;
use super::reverse_scan::Backward;
use crate::limits;

routes! {
    recording_list => list,
    recording_show => show,
    recording_export => sound,
    recording_link => link,
    recording_play => play,
    recording_mark => review,
    recording_hold => hold,
    recording_remove => remove,
}

type Shared = State<Arc<NodeContext>>;

fn matches_query(query: &RecordingQuery, row: &RecordingRow) -> bool {
    let is_queue = |queue: &String| row.attribution().has_queue(queue.as_str());
    let is_agent = |agent: &String| row.attribution().has_agent(agent.as_str());
    query.queue.as_ref().is_none_or(is_queue) && query.agent.as_ref().is_none_or(is_agent)
}

pub async fn list(
    State(context): Shared,
    Query(asked): Query<RecordingQuery>,
) -> Result<Json<Vec<api::Recording>>, Refused> {
    let asked = RecordingQuery {
        queue: context.named(Of::Queue, asked.queue.as_deref())?,
        agent: context.named(Of::Agent, asked.agent.as_deref())?,
        ..asked
    };
    let end = strowger_core::ids::mint(context.cluster.figures().applied + 1, 0);
    let before = cursor(asked.before.as_deref())?.unwrap_or(u64::MAX);
    let wanted = asked.last.unwrap_or(limits::PAGE_DEFAULT);
    let wanted = wanted.min(limits::PAGE_MAX);
    let (zone, mask) = (zone(&context), Bearer::present()?.mask);
    let (from, to) = (
        moment(asked.from.as_deref(), &zone)?,
        moment(asked.to.as_deref(), &zone)?,
    );
    let number = asked
        .number
        .as_deref()
        .map(|text| Number::new(site(&context), text).seen_through(mask));
    let node = Arc::clone(&context);
    let (rows, scope) = (context.cluster.rows(), scope());
    let reading = tokio::task::spawn_blocking(move || {
        let mut pages = Backward::new(Table::Recording, before.min(end));
        let mut list: Vec<RecordingRow> = Vec::new();
        loop {
            let page = pages.page(&*rows);
            if page.is_empty() {
                return list;
            }
            let found = page.iter();
            let found = found.filter_map(|(_, value)| decode_row::<RecordingRow>(value));
            let found = found.filter(|row| matches_query(&asked, row) && scope.sees_recording(row));
            let found = found
                .filter(|row| Some(row.began_at) >= from && to.is_none_or(|to| row.began_at < to));
            let found = found.filter(|row| {
                number.as_ref().is_none_or(|number| {
                    // A search would reveal a withheld number.
                    (number.is(&row.from) || number.is(&row.to))
                        && scope.withheld_in(&node.state, &*rows, row.call).is_empty()
                })
            });
            list.extend(found.take(wanted - list.len()));
            if list.len() >= wanted {
                return list;
            }
        }
    });
    let list = reading.await.map_err(|error| defect(&error))?;
    Ok(Json(list.iter().map(|row| shown(&context, row)).collect()))
}

/// A recording as the bearer sees it.
fn shown(context: &NodeContext, row: &RecordingRow) -> api::Recording {
    let withheld = scope().withheld_in(&context.state, &*context.cluster.rows(), row.call);
    let lost = context.state.read().has_lost_sound(row) || context.gauges.is_audio_lost(row.id);
    let rows = context.cluster.rows();
    let cdr = cdr_search::of_call(&*rows, row.call).filter(|(_, cdr)| scope().sees_record(cdr));
    let cdr = cdr
        .zip(Namer::present(context).ok())
        .map(|((key, cdr), namer)| {
            namer.named(&*rows, strowger_service::view::call::cdr(&key, &cdr))
        });
    let (customer, name, outcome) = cdr
        .map(|cdr| (cdr.customer, cdr.name, cdr.summary.outcome))
        .unwrap_or_default();
    withheld.redact(api::Recording {
        lost,
        customer,
        name,
        outcome,
        length_ms: (row.samples > 0 && !lost).then(|| row.samples * 1_000 / RATE),
        ..recording(row)
    })
}

/// The recording of a call, which may be over.
fn of_call(context: &NodeContext, call: CallId) -> Option<RecordingId> {
    let state = context.state.read();
    let live = state.calls.get(&call).map(|row| row.recording.id);
    drop(state);
    live.unwrap_or_else(|| {
        let rows = context.cluster.rows();
        let Some(record) = rows.get(Table::CdrByCall, &call.0.to_be_bytes()) else {
            return strowger_core::training::TrainingRow::read(&*rows, call)?.recording;
        };
        decode_row::<CdrRow>(&rows.get(Table::Cdr, &record)?)?.recording
    })
}

/// The row of a recording that the bearer sees, by its id or that of its call.
pub(super) fn find(context: &NodeContext, id: &str) -> Result<RecordingRow, Refused> {
    let (recording, call): (Option<RecordingId>, Option<CallId>) =
        (id.parse().ok(), id.parse().ok());
    let recording = recording.or_else(|| of_call(context, call?));
    let rows = context.cluster.rows();
    let row = recording.and_then(|id| rows.get(Table::Recording, &id.0.to_be_bytes()));
    let row = row.and_then(|row| decode_row::<RecordingRow>(&row));
    let row = row.filter(|row| scope().sees_recording(row));
    let row = row.ok_or_else(|| Refused::not_found(format!("recording {id}")))?;
    about(&row.id.to_string());
    Ok(row)
}

pub async fn show(
    State(context): Shared,
    Path(id): Path<String>,
) -> Result<Json<api::Recording>, Refused> {
    let row = find(&context, &id)?;
    let mut layout = match row.archived() {
        Some(object) => Layout::of_object(object),
        None => Layout::find(&context.cluster, row.id).await,
    };
    layout.mark_damage(&context.cluster, row.id).await;
    let lasts = |samples: u64| samples * 1_000 / RATE;
    let gaps = layout.gaps.iter().map(|gap| api::RecordingGap {
        at_ms: lasts(gap.begins),
        missing_ms: lasts(gap.samples),
        cause: gap.why.as_str().to_owned(),
    });
    let copies = context.state.read().holders_of(&row).len();
    let shown = shown(&context, &row);
    Ok(Json(api::Recording {
        copies: u64::try_from(copies).ok().filter(|copies| *copies > 0),
        lost: shown.lost && layout.parts.is_empty(),
        length_ms: (!layout.parts.is_empty()).then(|| lasts(layout.samples)),
        gaps: gaps.collect(),
        ..shown
    }))
}

pub async fn sound(
    State(context): Shared,
    Path(id): Path<String>,
    Query(wanted): Query<AudioQuery>,
    headers: HeaderMap,
) -> Result<Response, Refused> {
    let row = find(&context, &id)?;
    let listener = format!("{} {}", word(Bearer::present()?.author), row.id);
    match wanted.format {
        Format::Wav => hear(&context, (row.id, listener), &headers).await,
        Format::Opus => hear_opus(&context, (row.id, listener)).await,
    }
}

/// The sound of a message in a mailbox, with one channel.
pub(super) async fn hear_message(
    context: &NodeContext,
    id: RecordingId,
    headers: &HeaderMap,
) -> Result<Response, Refused> {
    let listener = format!("{} {id}", word(Bearer::present()?.author));
    let (found, damage) = found(context, (id, listener), headers).await?;
    let file = found.mono().await;
    let length = u64::try_from(file.len()).unwrap_or(u64::MAX);
    let range = range(headers, length);
    let (from, to) = range.unwrap_or((0, length));
    let place = |at: u64| usize::try_from(at).unwrap_or(usize::MAX);
    let part = file.get(place(from)..place(to)).unwrap_or_default();
    Ok((
        damage,
        wav_answer((range, length), Sound::from(part.to_vec())),
    )
        .into_response())
}

/// A WAV file with so many bytes, or the range of it that was asked for.
fn wav_answer((range, length): (Option<(u64, u64)>, u64), sound: Sound) -> Response {
    let (from, to) = range.unwrap_or((0, length));
    let headers = [
        (header::CONTENT_TYPE, "audio/wav".to_owned()),
        (header::CONTENT_LENGTH, (to - from).to_string()),
        (header::ACCEPT_RANGES, "bytes".to_owned()),
        (header::CACHE_CONTROL, "no-store".to_owned()),
    ];
    let mut response = (headers, sound).into_response();
    if range.is_some() {
        *response.status_mut() = StatusCode::PARTIAL_CONTENT;
        let place = format!("bytes {from}-{}/{length}", to - 1);
        if let Ok(place) = place.parse() {
            response.headers_mut().insert(header::CONTENT_RANGE, place);
        }
    }
    response
}

/// The bytes that a request wants of a file with so many: from the first on, up to the second one. `None`
/// for all.
fn range(headers: &HeaderMap, length: u64) -> Option<(u64, u64)> {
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

/// The refusal for a recording or message whose sound cannot be heard.
fn silent(id: RecordingId) -> Refused {
    let what = format!("the audio of {id} is not available on any reachable node");
    let next = "start the nodes that are down; `strowger doctor` reports whether audio is permanently lost";
    Refused(Fault::new(code::NOT_FOUND, what, next))
}

fn unavailable(id: RecordingId, why: &std::io::Error) -> Refused {
    let what = format!("{id} cannot be read from the archive: {why}");
    Refused(Fault::new(
        code::ARCHIVE,
        what,
        "check the archive storage and [archive] in the node file",
    ))
}

/// Finds the sound of a recording, and notes who hears it. The returned headers report damage.
async fn found(
    context: &NodeContext,
    (id, listener): (RecordingId, String),
    request: &HeaderMap,
) -> Result<(Wav, HeaderMap), Refused> {
    let catalog = context.recordings();
    let found = Wav::find(catalog, id)
        .await
        .map_err(|why| unavailable(id, &why))?;
    let (mut found, mut damage) = (found.ok_or_else(|| silent(id))?, HeaderMap::new());
    // A player that seeks cannot wait for the whole recording to be read.
    if !request.contains_key(header::RANGE) {
        found.layout.mark_damage(&context.cluster, id).await;
    }
    let damaged_ms = found.layout.damaged_ms();
    if damaged_ms > 0 {
        damage.insert(api::DAMAGED_MS_HEADER, damaged_ms.into());
    }
    let now = context.now();
    if !context.heard.is_noted(&listener, now) {
        note(context).await?;
        context.heard.note(listener, now);
    }
    Ok((found, damage))
}

/// The parts of a file, as they come.
fn stream<T>(parts: mpsc::Receiver<T>) -> impl futures_util::Stream<Item = T> {
    futures_util::stream::unfold(parts, |mut parts| async {
        let part = parts.recv().await?;
        Some((part, parts))
    })
}

async fn hear_opus(
    context: &NodeContext,
    heard: (RecordingId, String),
) -> Result<Response, Refused> {
    let id = heard.0;
    let (found, damage) = found(context, heard, &HeaderMap::new()).await?;
    let (reader, parts) = mpsc::channel(4);
    let catalog = context.recordings();
    tokio::spawn(opus::send(catalog, id, found.layout, reader));
    let headers = [
        (header::CONTENT_TYPE, "audio/ogg"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    Ok((damage, headers, Sound::from_stream(stream(parts))).into_response())
}

pub(super) async fn hear(
    context: &NodeContext,
    heard: (RecordingId, String),
    headers: &HeaderMap,
) -> Result<Response, Refused> {
    let (found, damage) = found(context, heard, headers).await?;
    let length = found.bytes();
    let range = range(headers, length);
    let (from, to) = range.unwrap_or((0, length));
    let (reader, parts) = mpsc::channel(4);
    tokio::spawn(found.send((from, to), reader));
    Ok((
        damage,
        wav_answer((range, length), Sound::from_stream(stream(parts))),
    )
        .into_response())
}

pub async fn link(
    State(context): Shared,
    Path(id): Path<String>,
) -> Result<Json<api::RecordingLink>, Refused> {
    let row = find(&context, &id)?;
    let bearer = Bearer::present()?;
    note(&context).await?;
    let link = Link::from_now(row.id, bearer.author, context.now());
    Ok(Json(api::RecordingLink {
        path: link.path(&context.vault),
        expires_at: link.ends_at.rfc3339(),
    }))
}

/// Plays the recording of a link. It works as long as the token with which it was made, and as long as that
/// token sees the recording.
pub async fn open(
    State(context): Shared,
    Path(pass): Path<String>,
    headers: HeaderMap,
) -> Result<Response, Refused> {
    let unknown = || Refused::not_found("link; it may have expired");
    let link = Link::read(&context.vault, &pass, context.now()).ok_or_else(unknown)?;
    let bearer = context.bearer_of(link.author).ok_or_else(unknown)?;
    let recording = link.recording.to_string();
    let deed = Deed {
        what: "recording link opened".to_owned(),
        on: recording.clone(),
    };
    let answering = async {
        let row = find(&context, &recording)?;
        hear(&context, (row.id, pass), &headers).await
    };
    within(bearer, deed, answering).await
}

pub async fn play(
    State(context): Shared,
    Path(id): Path<String>,
    Body(wish): Body<PlayAt>,
) -> Result<Json<serde_json::Value>, Refused> {
    let row = find(&context, &id)?;
    play_at(&context, row.tenant, row.id, wish.at).await
}

/// Rings the phone of an extension, and plays a recording or a message there.
pub(super) async fn play_at(
    context: &NodeContext,
    tenant: TenantId,
    id: RecordingId,
    extension: String,
) -> Result<Json<serde_json::Value>, Refused> {
    // Somebody else may sit at that phone.
    about(&format!("{id} at {extension}"));
    let layout = context
        .recordings()
        .open(id)
        .await
        .map_err(|why| unavailable(id, &why))?;
    if layout.parts.is_empty() {
        return Err(silent(id));
    }
    let wish = Dial {
        extension: Extension::from(extension),
        to: id.to_string(),
        called: None,
        auto_answer: false,
        plays: Some(id),
        says: None,
        data: Default::default(),
    };
    ring(context, tenant, wish).await
}

async fn change(
    context: &NodeContext,
    id: &str,
    change: RecordingChange,
) -> Result<Json<serde_json::Value>, Refused> {
    let row = find(context, id)?;
    let command = Command::Recording {
        tenant: row.tenant,
        recording: row.id,
        change,
    };
    commit(context, &command, limits::COMMIT_DEADLINE).await?;
    Ok(Json(serde_json::json!({ "id": id })))
}

pub async fn review(
    State(context): Shared,
    Path(id): Path<String>,
    Body(wish): Body<api::ReviewWish>,
) -> Result<Json<serde_json::Value>, Refused> {
    let api::ReviewWish { mark, text } = wish;
    change(&context, &id, RecordingChange::Review { mark, text }).await
}

pub async fn hold(
    State(context): Shared,
    Path(id): Path<String>,
    Body(wish): Body<api::HoldWish>,
) -> Result<Json<serde_json::Value>, Refused> {
    change(&context, &id, RecordingChange::Hold(wish.on)).await
}

pub async fn remove(
    State(context): Shared,
    Path(id): Path<String>,
) -> Result<Json<serde_json::Value>, Refused> {
    change(&context, &id, RecordingChange::Remove).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_player_gets_the_part_that_it_asks_for() {
        let asked = |text: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(header::RANGE, text.parse().expect("a value"));
            range(&headers, 1_000)
        };
        assert_eq!(asked("bytes=0-"), Some((0, 1_000)));
        assert_eq!(asked("bytes=10-19"), Some((10, 20)));
        assert_eq!(asked("bytes=990-5000"), Some((990, 1_000)));
        assert_eq!(asked("bytes=-100"), Some((900, 1_000)));
        for all in [
            "bytes=1000-",
            "bytes=5-4",
            "bytes=-",
            "bytes=1-2,5-6",
            "lines=1-2",
        ] {
            assert_eq!(asked(all), None, "{all}");
        }
    }
}
