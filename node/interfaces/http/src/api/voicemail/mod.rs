//! Voicemail boxes, their messages and audio.

use axum::Json;
use axum::extract::Path;
use axum::http::HeaderMap;
use axum::response::Response;
use strowger_api as api;
use strowger_api::ops::PlaybackTarget;
use strowger_model::command::{Command, VoicemailChange};
use strowger_model::ids::MailboxName;
use strowger_model::voicemail::mailbox::VoicemailRow;
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency;
use strowger_service::reader::Reader;

use super::recording;

routes! {
    mailbox_list => list,
    mailbox_show => show,
    mailbox_export => download_audio,
    mailbox_play => play,
    mailbox_forward => forward,
    mailbox_keep => keep,
    mailbox_unkeep => unkeep,
    mailbox_reset_pin => reset_pin,
    mailbox_delete => remove,
}

pub async fn list(reader: Reader) -> Json<Vec<api::Mailbox>> {
    Json(reader.mailboxes())
}

pub async fn show(reader: Reader, Path(name): Path<String>) -> Result<Json<Vec<api::VoicemailMessage>>, ApiError> {
    reader.mailbox(name)
}

async fn change(
    reader: &Reader,
    row: VoicemailRow,
    change: VoicemailChange,
) -> Result<Json<serde_json::Value>, ApiError> {
    let command = Command::Voicemail { tenant: row.tenant, message: row.id, change };
    idempotency::prepare_response(&serde_json::json!({ "id": row.id.to_string() }));
    reader.commit(&command).await?;
    Ok(Json(serde_json::json!({ "id": row.id.to_string() })))
}

pub async fn download_audio(reader: Reader, Path(id): Path<String>, headers: HeaderMap) -> Result<Response, ApiError> {
    let row = reader.find_voicemail(&id)?;
    let audio = recording::serve_voicemail(&reader, row.id, &headers).await?;
    if row.is_message() && row.played_at.is_none() {
        let _response = change(&reader, row, VoicemailChange::Heard).await?;
    }
    Ok(audio)
}

pub async fn play(
    reader: Reader,
    Path(id): Path<String>,
    Body(request): Body<PlaybackTarget>,
) -> Result<Json<serde_json::Value>, ApiError> {
    let row = reader.find_voicemail(&id)?;
    recording::play_on_phone(&reader, row.tenant, row.id, request.at).await
}

pub async fn forward(
    reader: Reader,
    Path(id): Path<String>,
    Body(request): Body<api::ForwardVoicemail>,
) -> Result<Json<serde_json::Value>, ApiError> {
    let row = reader.find_voicemail(&id)?;
    let to = MailboxName::from(request.to);
    reader.check_forward_target(&to)?;
    change(&reader, row, VoicemailChange::Forward(to)).await
}

pub async fn remove(reader: Reader, Path(id): Path<String>) -> Result<Json<serde_json::Value>, ApiError> {
    let row = reader.find_voicemail(&id)?;
    change(&reader, row, VoicemailChange::Remove).await
}

pub async fn keep(reader: Reader, Path(id): Path<String>) -> Result<Json<serde_json::Value>, ApiError> {
    let row = reader.find_voicemail(&id)?;
    change(&reader, row, VoicemailChange::Keep(true)).await
}

pub async fn unkeep(reader: Reader, Path(id): Path<String>) -> Result<Json<serde_json::Value>, ApiError> {
    let row = reader.find_voicemail(&id)?;
    change(&reader, row, VoicemailChange::Keep(false)).await
}

pub async fn reset_pin(reader: Reader, Path(name): Path<String>) -> Result<Json<serde_json::Value>, ApiError> {
    let command = Command::VoicemailPinReset { tenant: reader.site()?.tenant.clone(), extension: name.as_str().into() };
    reader.commit(&command).await?;
    Ok(Json(serde_json::json!({ "name": name })))
}
