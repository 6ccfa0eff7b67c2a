//! Playback links, whose path is the credential.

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
pub async fn open(Bypass(context): Bypass, Path(pass): Path<String>, headers: HeaderMap) -> Result<Response, ApiError> {
    let unknown = || ApiError::not_found("link; it may have expired");
    let link = PlaybackLink::verify(&context.vault, &pass, context.now()).ok_or_else(unknown)?;
    let bearer = context.principal_for(link.author).ok_or_else(unknown)?;
    let recording = link.recording.to_string();
    let deed = AuditedAction { what: "recording link opened".to_owned(), on: recording.clone(), reason: None };
    let answering = async {
        let reader = Reader::new(context)?;
        let row = reader.find_recording(&recording)?;
        serve_audio(&reader, (row.id, pass), &headers).await
    };
    with_principal(bearer, deed, answering).await
}
