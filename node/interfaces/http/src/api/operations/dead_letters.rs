//! The dead-letter list: all failed jobs except outbound channel messages.

use std::sync::Arc;

use axum::Json;
use axum::extract::Path;
use serde_json::{Value, json};
use strowger_api as api;
use strowger_model::command::Rejection;
use strowger_service::NodeContext;
use strowger_service::error::ApiError;
use strowger_service::operations::job_inventory::{JobEntry, read_jobs};
use strowger_service::reader::Unscoped;
use strowger_service::view::operations::jobs::dead_letter;

use super::jobs::{LISTED_MAX, Selection};

pub async fn list(Unscoped(context): Unscoped) -> Result<Json<Vec<api::DeadLetter>>, ApiError> {
    let mut entries: Vec<JobEntry> = read_dead_letters(&context, LISTED_MAX, |_| true).await?;
    entries.sort_by_key(|entry| entry.dead_letter);
    Ok(Json(entries.into_iter().map(dead_letter).collect()))
}

pub async fn resend(Unscoped(context): Unscoped, Path(selector): Path<String>) -> Result<Json<Value>, ApiError> {
    let selection = select(&context, selector).await?;
    if let Some(id) = &selection.unretryable {
        let reason = format!(
            "{id} has expired, or its receiver was removed or belongs to another client; restore the \
             receiver in the site file, or discard the message"
        );
        return Err(ApiError::from_rejection(&Rejection::Conflict(reason)));
    }
    let changed = selection.commit(&context, true).await?;
    Ok(Json(json!({ "count": changed.count })))
}

pub async fn discard(Unscoped(context): Unscoped, Path(selector): Path<String>) -> Result<Json<Value>, ApiError> {
    let selection = select(&context, selector).await?;
    let changed = selection.commit(&context, false).await?;
    Ok(Json(json!({ "count": changed.count })))
}

async fn select(context: &Arc<NodeContext>, selector: String) -> Result<Selection, ApiError> {
    let not_found = ApiError::not_found(format!("dead letter with the id or receiver \"{selector}\""));
    let matches =
        move |entry: &JobEntry| entry.queue.target == selector || entry.dead_letter_id().as_ref() == Some(&selector);
    let selection: Selection = read_dead_letters(context, usize::MAX, matches).await?;
    (selection.count > 0).then_some(selection).ok_or(not_found)
}

/// Reads the matching dead letters, up to `limit` per receiver.
async fn read_dead_letters<T: FromIterator<JobEntry> + Default + Send + 'static>(
    context: &Arc<NodeContext>,
    limit: usize,
    matches: impl Fn(&JobEntry) -> bool + Send + 'static,
) -> Result<T, ApiError> {
    read_jobs(context, move |jobs| {
        let queues = jobs.queues();
        queues
            .iter()
            .flat_map(|queue| {
                let entries = jobs.stored(queue, false).chain(jobs.stored(queue, true));
                entries.filter(|entry| entry.dead_letter.is_some() && matches(entry)).take(limit)
            })
            .collect()
    })
    .await
}
