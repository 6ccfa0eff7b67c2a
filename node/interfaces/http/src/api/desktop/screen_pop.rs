//! The agent desktop's screen pop for a digital conversation.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_model::conversation::ConversationRow;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;

pub async fn show(reader: Reader, Path(id): Path<String>) -> Result<Json<api::DeskInteraction>, ApiError> {
    let row = id.parse().ok().and_then(|id| reader.get::<ConversationRow>(&id));
    let row = row.filter(|row| reader.agent().is_none_or(|agent| row.is_held_by(&agent)));
    let row = row.ok_or_else(|| ApiError::not_found(format!("open conversation {id}")))?;
    reader.screen_pop(row).await.map(Json)
}
