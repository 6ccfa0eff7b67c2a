//! Uploads, downloads and previews of attachments.

use axum::Json;
use axum::body::{Body, to_bytes};
use axum::extract::{Path, Query};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use strowger_api as api;
use strowger_api::ops::{AttachmentPreviewQuery, AttachmentQuery};
use strowger_media::fax::{FaxError, Program};
use strowger_model::conversation::{AttachmentRow, ConversationRow, Medium};
use strowger_model::ids::InteractionId;
use strowger_model::limits::ATTACHMENT_BYTES;
use strowger_platform::operator_error::code;
use strowger_service::conversation::preview::image_type;
use strowger_service::crm::customers::non_blank;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;
use strowger_service::{conversation, view};
use strowger_supervisor::task;
use tokio::sync::Semaphore;

const BINARY: &str = "application/octet-stream";
/// Limits concurrent uploads, since each buffers its file in memory.
static UPLOADS: Semaphore = Semaphore::const_new(4);
/// Limits concurrent previews, since each buffers its file in memory and a fax preview also spawns a process.
static PREVIEWS: Semaphore = Semaphore::const_new(4);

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
    reader.check_rate_limit()?;
    let media_type = non_blank(file.media_type).unwrap_or_else(|| BINARY.to_owned());
    if file.name.is_empty() || file.name.contains(char::is_control) || media_type.contains(char::is_control) {
        return Err(ApiError::bad_request("invalid file name or media type", "use one line of printable characters"));
    }
    let _permit = UPLOADS.acquire().await;
    let bytes = to_bytes(body, ATTACHMENT_BYTES).await;
    let bytes = bytes.map_err(|_| {
        conversation::message_too_large_error(format!(
            "the attachment exceeds {} MiB, or is incomplete",
            ATTACHMENT_BYTES >> 20
        ))
    })?;
    let stored = reader.upload(id, &file.name, &media_type, bytes).await?;
    Ok(Json(view::conversation::attachment(&stored)))
}

pub async fn download(reader: Reader, Path((id, attachment)): Path<(String, String)>) -> Result<Response, ApiError> {
    let (reader, _, row) = open(reader, &id, &attachment).await?;
    let (bytes, file) = (reader.download(&row).await?, row.file);
    // RFC 8187.
    let escape = |byte: u8| match byte.is_ascii_alphanumeric() || b".-_".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    let disposition = format!("attachment; filename*=UTF-8''{}", file.name.bytes().map(escape).collect::<String>());
    let headers = [
        (header::CONTENT_TYPE, BINARY),
        (header::CONTENT_DISPOSITION, disposition.as_str()),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    Ok((headers, bytes).into_response())
}

pub async fn preview(
    reader: Reader,
    Path((id, attachment)): Path<(String, String)>,
    Query(query): Query<AttachmentPreviewQuery>,
) -> Result<Response, ApiError> {
    let (reader, medium, row) = open(reader, &id, &attachment).await?;
    let page = query.page.unwrap_or(1);
    let not_found = || {
        ApiError::new(
            code::NOT_FOUND,
            format!("attachment {attachment} has no preview of page {page}"),
            "download it instead",
        )
    };
    let permit = PREVIEWS.acquire().await;
    let bytes = reader.download(&row).await?;
    let (media_type, image) = match image_type(&bytes) {
        Some(media_type) if page == 1 => (media_type, bytes),
        None if medium == Medium::Fax && bytes.starts_with(b"%PDF-") => {
            let task = task::spawn_blocking(move || (Program::current().preview(&bytes, page), permit));
            match task.await?.0 {
                Ok(png) => ("image/png", png),
                Err(FaxError::Document(_)) => return Err(not_found()),
                Err(error) => {
                    return Err(ApiError::new(code::FAX_UNAVAILABLE, error.to_string(), error.remedy()));
                }
            }
        }
        _ => return Err(not_found()),
    };
    let headers = [
        (header::CONTENT_TYPE, media_type),
        (header::CONTENT_SECURITY_POLICY, "sandbox"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    Ok((headers, image).into_response())
}

/// Looks up an attachment of a conversation, and returns it with its channel and a reader authorised for it.
async fn open(reader: Reader, id: &str, attachment: &str) -> Result<(Reader, Medium, AttachmentRow), ApiError> {
    let (reader, parent) = reader.open_conversation(id).await?;
    let row = reader.find::<AttachmentRow>(attachment)?;
    if row.conversation != Some(parent.id) {
        return Err(ApiError::not_found(format!("attachment {attachment}")));
    }
    Ok((reader, parent.medium(), row))
}
