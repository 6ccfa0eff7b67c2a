//! Outage mode.

use std::collections::BTreeSet;

use axum::Json;
use axum::extract::Path;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strowger_api as api;
use strowger_dialplan::directory::Directory;
use strowger_dialplan::numbering::Subscriber;
use strowger_model::acd::outage::OutageRow;
use strowger_model::command::Command;
use strowger_model::ids::QueueName;
use strowger_model::limits::OUTAGE_NOTICE_MS;
use strowger_model::site::Site;
use strowger_service::commit::LABEL_CHARS_MAX;
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency;
use strowger_service::reader::Reader;
use strowger_service::security::access_scope::{AccessScope, ClientScope};
use strowger_service::security::principal::set_audit_target;
use strowger_service::view::acd::outages::outage;
use strowger_supervisor::task;

use crate::api::pbx::blocklist::parse_caller_patterns;
use crate::limits;

const DEFAULT_DURATION_S: u64 = 4 * 3_600;
/// A longer-lived announcement belongs in the site configuration.
const MAX_DURATION_S: u64 = 7 * 86_400;

pub async fn list(reader: Reader) -> Json<Vec<api::Outage>> {
    Json(reader.list().iter().map(outage).collect())
}

pub async fn start(reader: Reader, Body(new): Body<api::NewOutage>) -> Result<Json<api::Outage>, ApiError> {
    let site = reader.level_2_site("outage mode")?;
    let (for_s, callback) = (new.for_s.unwrap_or(DEFAULT_DURATION_S), new.callback.unwrap_or(true));
    if !(1..=MAX_DURATION_S).contains(&for_s) {
        return Err(ApiError::bad_request(format!("invalid duration of {for_s} s"), "use 1 second to 7 days"));
    }
    let queues = queue_filter(&reader, &site, &new.queues)?;
    let numbers = number_filter(&site, &reader.scope, &new.numbers)?;
    let callers = parse_caller_patterns(&site, &new.callers)?;
    let filters = strowger_model::encoding::encode(&(&queues, &numbers, &callers));
    let id = format!("outage_{:.16}", blake3::hash(&filters).to_hex().as_str());
    set_audit_target(&id);
    reader.require_quorum().await?;
    let (label, wav) = render_notice(&reader, new).await?;
    let notice = reader.store_notice(&wav).await?;
    let started_at = reader.now();
    let row = OutageRow {
        id,
        tenant: site.tenant.clone(),
        queues,
        numbers,
        callers,
        notice,
        label,
        callback,
        started_by: reader.name.clone(),
        started_at,
        until: started_at.plus(for_s * 1_000),
        calls: 0,
        callbacks: 0,
    };
    reader.commit(&Command::OutageStart(Box::new(row.clone()))).await?;
    let is_stored = |stored: &OutageRow| stored.until == row.until;
    reader.wait_applied(&row.id, |row| row.is_some_and(is_stored)).await;
    Ok(Json(outage(&reader.get(&row.id).unwrap_or(row))))
}

pub async fn end(reader: Reader, Path(id): Path<String>) -> Result<Json<api::Outage>, ApiError> {
    let row = reader.get::<OutageRow>(&id);
    let mut row = row.ok_or_else(|| ApiError::not_found(format!("outage {id}")))?;
    if !reader.scope.owns_outage(&row) {
        return Err(reader.forbid("may not end an outage that affects other queues"));
    }
    row.until = reader.now();
    idempotency::prepare_response(&outage(&row));
    reader.commit(&Command::OutageEnd(id)).await?;
    reader.wait_applied::<OutageRow>(&row.id, |row| row.is_none()).await;
    Ok(Json(outage(&row)))
}

/// Resolves the queues that an outage affects. An empty set means every queue, so the result is never empty for a
/// scoped token.
fn queue_filter(reader: &Reader, site: &Site, names: &[String]) -> Result<BTreeSet<QueueName>, ApiError> {
    reader.permit_resources(names.iter().map(|name| ("queue", name.as_str())))?;
    let queues: BTreeSet<QueueName> = names.iter().map(|name| QueueName::from(name.as_str())).collect();
    if let Some(unknown) = queues.iter().find(|name| !site.queues.contains_key(*name)) {
        return Err(ApiError::unknown_name("queue", unknown.as_str(), site.queues.keys().map(QueueName::as_str)));
    }
    if !queues.is_empty() || reader.scope.is_unrestricted() {
        return Ok(queues);
    }
    match &reader.scope {
        AccessScope::Queues(queues, _) | AccessScope::Client(ClientScope { queues, .. }) if !queues.is_empty() => {
            Ok(queues.clone())
        }
        _ => Err(reader.forbid("has no queues")),
    }
}

/// Normalises the dialled numbers to the form used in the site configuration.
fn number_filter(site: &Site, scope: &AccessScope, texts: &[String]) -> Result<BTreeSet<String>, ApiError> {
    let directory = Directory::from_site(site);
    let find = |text: &String| {
        let number = directory.resolve_internal(site, &Subscriber::without_context(text.clone()));
        let is_hidden = matches!(scope, AccessScope::Client(client_scope) if site.client_of_number(&number).is_some_and(|client| *client != client_scope.name));
        if is_hidden || !site.numbers.contains_key(&number) {
            return Err(ApiError::not_found(format!("[[number]] {text}")));
        }
        Ok(number)
    };
    texts.iter().map(find).collect()
}

/// The label of the notice, and its audio as WAV.
async fn render_notice(reader: &Reader, new: api::NewOutage) -> Result<(String, Vec<u8>), ApiError> {
    let (label, length_ms, wav) = match (new.text, new.file) {
        (Some(text), None) => {
            let utterance = crate::api::ivr::tts::utterance(reader, &text, new.voice)?;
            let tts = reader.tts();
            let synthesized = tts.synthesize(&utterance, limits::TTS_PROMPT_TIMEOUT).await;
            let clip = synthesized.map_err(|error| error.to_diagnostic(&utterance.text))?;
            (text, clip.duration_ms(), clip.to_wav())
        }
        (None, Some(file)) if new.voice.is_none() => task::spawn_blocking(move || transcode(file)).await??,
        _ => {
            return Err(ApiError::bad_request(
                "the notice is missing or ambiguous",
                "give either `text` with an optional `voice`, or `file`",
            ));
        }
    };
    if length_ms > OUTAGE_NOTICE_MS {
        let what = format!("the notice lasts {} s", length_ms.div_ceil(1_000));
        return Err(ApiError::bad_request(what, &format!("shorten it to {} s", OUTAGE_NOTICE_MS / 1_000)));
    }
    Ok((label.replace(char::is_control, " "), wav))
}

fn transcode(file: api::OutageFile) -> Result<(String, u64, Vec<u8>), ApiError> {
    let bytes = STANDARD.decode(&file.base64).ok();
    let bytes =
        bytes.filter(|bytes| bytes.len() <= api::OUTAGE_FILE_BYTES_MAX && file.name.chars().count() <= LABEL_CHARS_MAX);
    let bytes = bytes.ok_or_else(|| {
        let next = format!(
            "send up to {} MiB as base64, with a name of up to {LABEL_CHARS_MAX} characters",
            api::OUTAGE_FILE_BYTES_MAX >> 20
        );
        ApiError::bad_request("invalid or oversized audio file", &next)
    })?;
    let clip = strowger_site::audio::decode(&file.name, &bytes)?;
    Ok((file.name, clip.duration_ms(), clip.to_wav()))
}
