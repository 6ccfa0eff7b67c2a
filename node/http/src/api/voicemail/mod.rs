//! Mailboxes: their messages, and the sound of these.

use axum::Json;
use axum::extract::Path;
use axum::http::HeaderMap;
use axum::response::Response;
use strowger_api as api;
use strowger_api::ops::PlayAt;
use strowger_core::ids::MailboxName;
use strowger_core::state::command::{Command, MessageChange};
use strowger_core::voicemail::mailbox::MessageRow;
use strowger_service::error::{Body, Refused};
use strowger_service::reader::Reader;
use strowger_service::security::access_scope::{AccessScope, Thing};

use super::recording;

routes! {
    mailbox_list => list,
    mailbox_show => show,
    mailbox_export => sound,
    mailbox_play => play,
    mailbox_forward => forward,
    mailbox_delete => remove,
}

pub async fn list(reader: Reader) -> Json<Vec<api::Mailbox>> {
    Json(reader.mailboxes())
}

pub async fn show(
    reader: Reader,
    Path(name): Path<String>,
) -> Result<Json<Vec<api::Message>>, Refused> {
    reader.mailbox(name)
}

async fn change(
    reader: &Reader,
    row: MessageRow,
    change: MessageChange,
) -> Result<Json<serde_json::Value>, Refused> {
    let command = Command::Message {
        tenant: row.tenant,
        message: row.id,
        change,
    };
    reader.commit(&command).await?;
    Ok(Json(serde_json::json!({ "id": row.id.to_string() })))
}

pub async fn sound(
    reader: Reader,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> Result<Response, Refused> {
    let row = reader.find_voicemail(&id)?;
    let sound = recording::hear_message(&reader, row.id, &headers).await?;
    if row.is_message() && row.heard_at.is_none() {
        let _row = change(&reader, row, MessageChange::Heard).await?;
    }
    Ok(sound)
}

pub async fn play(
    reader: Reader,
    Path(id): Path<String>,
    Body(wish): Body<PlayAt>,
) -> Result<Json<serde_json::Value>, Refused> {
    let row = reader.find_voicemail(&id)?;
    // Agents ring their own phones only.
    let is_agent = matches!(reader.scope, AccessScope::Agent(..));
    let at = Thing::Extension(&wish.at);
    if is_agent && !reader.sees(at) {
        return Err(Refused::not_found(format!("extension {}", wish.at)));
    }
    recording::play_at(&reader, row.tenant, row.id, wish.at).await
}

pub async fn forward(
    reader: Reader,
    Path(id): Path<String>,
    Body(wish): Body<api::ForwardMessage>,
) -> Result<Json<serde_json::Value>, Refused> {
    let row = reader.find_voicemail(&id)?;
    let to = MailboxName::from(wish.to);
    reader.permit_mailbox(&to)?;
    change(&reader, row, MessageChange::PassOn(to)).await
}

pub async fn remove(
    reader: Reader,
    Path(id): Path<String>,
) -> Result<Json<serde_json::Value>, Refused> {
    let row = reader.find_voicemail(&id)?;
    change(&reader, row, MessageChange::Remove).await
}
