//! A backup, as a body that is read while it is taken.

use axum::extract::Query;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use strowger_api::ops::BackupQuery;
use strowger_platform::fault::code;
use strowger_service::commit::note;
use strowger_service::error::Refused;
use strowger_service::reader::Unscoped;

pub async fn take(
    Unscoped(context): Unscoped,
    Query(contents): Query<BackupQuery>,
) -> Result<Response, Refused> {
    let body = strowger_backup::stream(&context, contents.recordings).await?;
    // Without a majority nothing can be noted, and a backup is needed all the more.
    match note(&context).await {
        // The token was revoked, and this node had not heard of it yet.
        Err(Refused(why)) if why.code == code::UNAUTHORIZED => return Err(Refused(why)),
        Err(Refused(why)) => {
            tracing::warn!(%why, "backup could not be recorded in the audit log");
        }
        Ok(()) => {}
    }
    let kind = [(header::CONTENT_TYPE, "application/octet-stream")];
    Ok((kind, body).into_response())
}
