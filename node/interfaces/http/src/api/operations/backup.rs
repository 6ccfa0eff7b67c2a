//! Streams a backup while it is being taken.

use axum::extract::Query;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use strowger_api::ops::BackupQuery;
use strowger_platform::fault::code;
use strowger_service::commit::audit_request;
use strowger_service::error::ApiError;
use strowger_service::operations::backup_stream;
use strowger_service::reader::Unscoped;

pub async fn download(Unscoped(context): Unscoped, Query(contents): Query<BackupQuery>) -> Result<Response, ApiError> {
    let body = backup_stream::stream(&context, contents.recordings).await?;
    // Without quorum nothing can be audited, but that is when a backup is needed most.
    match audit_request(&context).await {
        // The token was revoked, but this node had not applied the revocation yet.
        Err(ApiError(why)) if why.code == code::UNAUTHORIZED => return Err(ApiError(why)),
        Err(ApiError(why)) => {
            tracing::warn!(%why, "backup could not be recorded in the audit log");
        }
        Ok(()) => {}
    }
    let kind = [(header::CONTENT_TYPE, "application/octet-stream")];
    Ok((kind, body).into_response())
}
