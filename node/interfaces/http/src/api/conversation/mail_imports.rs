//! The progress of mailbox imports.

use axum::Json;
use strowger_api as api;
use strowger_service::error::ApiError;
use strowger_service::reader::Unscoped;
use strowger_service::view::conversation::mail_import::progress;

pub async fn list(Unscoped(context): Unscoped) -> Result<Json<Vec<api::MailboxImport>>, ApiError> {
    let state = context.state.read();
    Ok(Json(state.accounts.values().filter_map(|row| progress(&state, row)).collect()))
}
