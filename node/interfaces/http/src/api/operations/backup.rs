//! Streams a backup while it is being taken.

use axum::extract::Query;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use strowger_api::ops::BackupQuery;
use strowger_service::commit::audit_request;
use strowger_service::error::ApiError;
use strowger_service::operations::backup_stream;
use strowger_service::reader::Unscoped;

pub async fn download(Unscoped(context): Unscoped, Query(contents): Query<BackupQuery>) -> Result<Response, ApiError> {
    let body = backup_stream::stream(&context, contents.recordings).await?;
    audit_request(&context).await?;
    let content_type = [(header::CONTENT_TYPE, "application/octet-stream")];
    Ok((content_type, body).into_response())
}
