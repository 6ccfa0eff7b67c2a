//! Uploads and downloads of attachments.

use axum::Json;
use axum::body::{Body, to_bytes};
use axum::extract::{Path, Query};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use strowger_api as api;
use strowger_api::ops::AttachmentQuery;
use strowger_core::conversation::{AttachmentRow, ConversationRow};
use strowger_core::ids::InteractionId;
use strowger_core::limits::ATTACHMENT_BYTES;
use strowger_service::crm::customers::non_blank;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;
use strowger_service::{conversation, view};
use tokio::sync::Semaphore;

const BINARY: &str = "application/octet-stream";
/// Each upload holds its file in memory. Further ones wait.
static UPLOADS: Semaphore = Semaphore::const_new(4);

pub async fn upload(
    reader: Reader,
    Query(file): Query<AttachmentQuery>,
    body: Body,
) -> Result<Json<api::MessageAttachment>, ApiError> {
    store(&reader, None, file, body).await
}

pub async fn attach(
    reader: Reader,
    Path(id): Path<String>,
    Query(file): Query<AttachmentQuery>,
    body: Body,
) -> Result<Json<api::MessageAttachment>, ApiError> {
    let row = reader.find::<ConversationRow>(&id)?;
    if reader.agent().is_some_and(|agent| !row.is_held_by(&agent)) {
        return Err(reader.forbid(&format!("is not handling {id}")));
    }
    store(&reader, Some(row.id), file, body).await
}

async fn store(
    reader: &Reader,
    id: Option<InteractionId>,
    file: AttachmentQuery,
    body: Body,
) -> Result<Json<api::MessageAttachment>, ApiError> {
    reader.count_change()?;
    let media_type = non_blank(file.media_type).unwrap_or_else(|| BINARY.to_owned());
    if file.name.is_empty()
        || file.name.contains(char::is_control)
        || media_type.contains(char::is_control)
    {
        return Err(ApiError::bad_request(
            "invalid file name or media type",
            "use one line of printable characters",
        ));
    }
    let _permit = UPLOADS.acquire().await;
    let bytes = to_bytes(body, ATTACHMENT_BYTES).await;
    let bytes = bytes.map_err(|_| {
        conversation::too_large(format!(
            "the attachment exceeds {} MiB, or is incomplete",
            ATTACHMENT_BYTES >> 20
        ))
    })?;
    let stored = reader.upload(id, &file.name, &media_type, bytes).await?;
    Ok(Json(view::conversation::attachment(&stored)))
}

pub async fn download(
    reader: Reader,
    Path((id, attachment)): Path<(String, String)>,
) -> Result<Response, ApiError> {
    let (reader, ConversationRow { id, .. }) = reader.open_conversation(&id).await?;
    let row = reader.find::<AttachmentRow>(&attachment)?;
    if row.conversation != Some(id) {
        return Err(ApiError::not_found(format!("attachment {attachment}")));
    }
    let (bytes, file) = (reader.download(&row).await?, row.file);
    // RFC 8187.
    let escape = |byte: u8| match byte.is_ascii_alphanumeric() || b".-_".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    let disposition = format!(
        "attachment; filename*=UTF-8''{}",
        file.name.bytes().map(escape).collect::<String>()
    );
    let headers = [
        (header::CONTENT_TYPE, BINARY),
        (header::CONTENT_DISPOSITION, disposition.as_str()),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    Ok((headers, bytes).into_response())
}
