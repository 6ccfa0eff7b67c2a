//! Playback links. The secret in the URL path is the only credential.

use axum::extract::Path;
use axum::http::HeaderMap;
use axum::response::Response;
use strowger_service::error::ApiError;
use strowger_service::reader::{Bypass, Reader};
use strowger_service::recording::links::PlaybackLink;
use strowger_service::security::principal::{AuditedAction, with_principal};

use super::serve_audio;

/// Plays a link's recording. The link is valid only while the token that created it is valid and can access the
/// recording.
pub async fn open(
    Bypass(context): Bypass,
    Path(secret): Path<String>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let not_found = || ApiError::not_found("link; it may have expired");
    let link = PlaybackLink::verify(&context.vault, &secret, context.now()).ok_or_else(not_found)?;
    let principal = context.principal_for(link.author).ok_or_else(not_found)?;
    let recording = link.recording.to_string();
    let audited =
        AuditedAction { operation: "recording link opened".to_owned(), target: recording.clone(), reason: None };
    let handler = async {
        let reader = Reader::new(context)?;
        let row = reader.find_recording(&recording)?;
        serve_audio(&reader, (row.id, secret), &headers).await
    };
    with_principal(principal, audited, handler).await
}
