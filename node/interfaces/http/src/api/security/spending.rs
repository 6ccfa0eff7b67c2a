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

pub async fn show(Unscoped(context): Unscoped, Path(of): Path<String>) -> Result<Json<api::LimitReport>, ApiError> {
    let missing = || ApiError::not_found(format!("extension, client or trunk {of}"));
    let payer = of.parse::<Payer>().map_err(|_| missing())?;
    let now = context.now();
    let state = context.state.read();
    let report = tenant(&state).and_then(|own| view::security::limits::limit_report(&state, &own, payer, now));
    report.map(Json).ok_or_else(missing)
}
