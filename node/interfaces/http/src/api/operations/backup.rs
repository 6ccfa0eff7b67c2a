//! A backup, as a body that is read while it is taken.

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
    // Without a majority nothing can be noted, and a backup is needed all the more.
    match audit_request(&context).await {
        // The token was revoked, and this node had not heard of it yet.
        Err(ApiError(why)) if why.code == code::UNAUTHORIZED => return Err(ApiError(why)),
        Err(ApiError(why)) => {
            tracing::warn!(%why, "backup could not be recorded in the audit log");
        }
        Ok(()) => {}
    }
    let kind = [(header::CONTENT_TYPE, "application/octet-stream")];
    Ok((kind, body).into_response())
}
