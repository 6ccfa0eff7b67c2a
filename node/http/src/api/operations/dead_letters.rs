//! The dead-letter list: reading, resending and discarding.

use axum::Json;
use axum::extract::Path;
use serde_json::{Value, json};
use strowger_api as api;
use strowger_core::limits::OWED_WRITTEN;
use strowger_core::operations::dead_letter::{DeadLetterChange, DeadLetterRow};
use strowger_core::state::command::{Command, Rejection};
use strowger_service::NodeContext;
use strowger_service::commit::wait_applied;
use strowger_service::error::ApiError;
use strowger_service::reader::Unscoped;
use strowger_service::view::operations::dead_letters::{dead_letter, id};

pub async fn list(Unscoped(context): Unscoped) -> Json<Vec<api::DeadLetter>> {
    Json(
        context
            .state
            .read()
            .dead_letters
            .values()
            .map(dead_letter)
            .collect(),
    )
}

pub async fn resend(
    Unscoped(context): Unscoped,
    Path(selector): Path<String>,
) -> Result<Json<Value>, ApiError> {
    let selected = select(&context, &selector)?;
    if let Some(row) = selected
        .iter()
        .find(|row| !context.state.read().can_resend(row))
    {
        let why = format!(
            "the receiver of {} was removed or belongs to another client; restore it in the site \
             file, or discard the message",
            id(row)
        );
        return Err(ApiError::from_rejection(&Rejection::Conflict(why)));
    }
    change(&context, &selected, DeadLetterChange::Resend).await
}

pub async fn discard(
    Unscoped(context): Unscoped,
    Path(selector): Path<String>,
) -> Result<Json<Value>, ApiError> {
    let selected = select(&context, &selector)?;
    let count = change(&context, &selected, DeadLetterChange::Remove).await?;
    wait_applied(&context, |state| {
        selected
            .iter()
            .all(|row| !state.dead_letters.contains_key(&row.id))
    })
    .await;
    Ok(count)
}

fn select(context: &NodeContext, selector: &str) -> Result<Vec<DeadLetterRow>, ApiError> {
    let state = context.state.read();
    let matches =
        |row: &&DeadLetterRow| row.delivery.receiver().1 == selector || id(row) == selector;
    let selected: Vec<DeadLetterRow> = state
        .dead_letters
        .values()
        .filter(matches)
        .cloned()
        .collect();
    if selected.is_empty() {
        return Err(ApiError::not_found(format!(
            "dead letter with the id or receiver \"{selector}\""
        )));
    }
    Ok(selected)
}

/// Commits in batches, so that no log entry delays calls.
async fn change(
    context: &NodeContext,
    rows: &[DeadLetterRow],
    change: fn(Vec<u64>) -> DeadLetterChange,
) -> Result<Json<Value>, ApiError> {
    for batch in rows.chunks(OWED_WRITTEN) {
        let command = Command::DeadLetters(change(batch.iter().map(|row| row.id).collect()));
        context.commit(&command).await?;
    }
    Ok(Json(json!({ "count": rows.len() })))
}
