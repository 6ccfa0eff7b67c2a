//! Spending and call limits for external calls.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_model::security::spending::Payer;
use strowger_service::error::ApiError;
use strowger_service::reader::{Reader, Unscoped};
use strowger_service::{tenant, view};

pub async fn list(reader: Reader) -> Json<Vec<api::Limit>> {
    Json(reader.limits())
}

pub async fn show(Unscoped(context): Unscoped, Path(name): Path<String>) -> Result<Json<api::LimitReport>, ApiError> {
    let not_found = || ApiError::not_found(format!("extension, client or trunk {name}"));
    let payer = name.parse::<Payer>().map_err(|_| not_found())?;
    let now = context.now();
    let state = context.state.read();
    let report =
        tenant(&state).and_then(|tenant_id| view::security::limits::limit_report(&state, &tenant_id, payer, now));
    report.map(Json).ok_or_else(not_found)
}
