//! Playback links, whose path is the credential.

use axum::extract::Path;
use axum::http::HeaderMap;
use axum::response::Response;
use strowger_service::error::Refused;
use strowger_service::reader::{Bypass, Reader};
use strowger_service::recording::links::Link;
use strowger_service::security::principal::{Deed, within};

use super::hear;

/// Plays the recording of a link. It works as long as the token with which it was made, and as long as that
/// token sees the recording.
pub async fn open(
    Bypass(context): Bypass,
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
        let reader = Reader::new(context)?;
        let row = reader.find_recording(&recording)?;
        hear(&reader, (row.id, pass), &headers).await
    };
    within(bearer, deed, answering).await
}
