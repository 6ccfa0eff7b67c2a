//! Pending callbacks.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_core::ids::CallId;
use strowger_core::state::command::{Action, Command};
use strowger_service::error::Refused;
use strowger_service::named::One;
use strowger_service::reader::Reader;

pub async fn callbacks(reader: Reader) -> One<Vec<api::Callback>> {
    reader.callbacks().await
}

pub(crate) fn callback_named(id: &str) -> Result<CallId, Refused> {
    id.parse()
        .map_err(|_| Refused::not_found(format!("callback {id}")))
}

pub async fn withdraw(
    reader: Reader,
    Path(id): Path<String>,
) -> Result<Json<serde_json::Value>, Refused> {
    let callback = callback_named(&id)?;
    let act = Command::Act {
        id: String::new(),
        tenant: reader.tenant(),
        action: Action::Withdraw { callback },
    };
    reader.commit(&act).await?;
    Ok(Json(serde_json::json!({ "id": id })))
}
