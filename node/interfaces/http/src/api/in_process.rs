//! The handlers that CTI protocols call in-process, so that every interface has the same checks.

use std::pin::Pin;
use std::sync::Arc;

use axum::extract::Path;
use strowger_api as api;
use strowger_service::NodeContext;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::Reader;

use super::acd::temporary_assignments;
use super::commands;

type Pending<T> = Pin<Box<dyn Future<Output = Result<T, ApiError>> + Send>>;

/// `POST /v1/commands`.
pub fn command(context: Arc<NodeContext>, command: api::Command) -> Pending<api::CommandOutcome> {
    Box::pin(async move { commands::command(Reader::new(context)?, Body(command)).await.map(|outcome| outcome.0) })
}

/// `POST /v1/loans`.
pub fn start_temporary_assignment(context: Arc<NodeContext>, assignment: api::NewTemporaryAssignment) -> Pending<()> {
    Box::pin(async move {
        temporary_assignments::start_temporary_assignment(Reader::new(context)?, Body(assignment)).await.map(drop)
    })
}

/// `DELETE /v1/loans/{queue}/{agent}`.
pub fn end_temporary_assignment(context: Arc<NodeContext>, queue_and_agent: (String, String)) -> Pending<()> {
    Box::pin(async move {
        temporary_assignments::end_temporary_assignment(Reader::new(context)?, Path(queue_and_agent)).await.map(drop)
    })
}
