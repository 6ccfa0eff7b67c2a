//! Pending callbacks.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_model::command::{Action, Command};
use strowger_service::error::ApiError;
use strowger_service::idempotency;
use strowger_service::name_lookup::{JsonResult, parse_id};
use strowger_service::reader::Reader;

pub async fn callbacks(reader: Reader) -> JsonResult<Vec<api::Callback>> {
    reader.callbacks().await
}

pub async fn cancel(reader: Reader, Path(id): Path<String>) -> Result<Json<serde_json::Value>, ApiError> {
    let callback = parse_id("callback", &id)?;
    let command =
        Command::Act { id: String::new(), tenant: reader.tenant(), action: Action::CancelCallback { callback } };
    idempotency::prepare_response(&serde_json::json!({ "id": id }));
    reader.commit(&command).await?;
    Ok(Json(serde_json::json!({ "id": id })))
}
