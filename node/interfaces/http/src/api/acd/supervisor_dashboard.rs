//! The supervisor dashboard, and abandoned callers who have not been reached since. Both are built by
//! [`strowger_service::view::acd::dashboard`]; customer names come from the customer rows.

use axum::Json;
use axum::body::{Body, Bytes};
use axum::extract::Query;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use strowger_api as api;
use strowger_api::ops::{DashboardQuery, LiveQuery};
use strowger_model::acd::abandoned::AbandonedCallerRow;
use strowger_service::error::ApiError;
use strowger_service::name_lookup::JsonResult;
use strowger_service::reader::Reader;

pub async fn show(reader: Reader, Query(query): Query<DashboardQuery>) -> Result<Response, ApiError> {
    reader.dashboard(query.queue).await.map(cached_json)
}

pub async fn live(reader: Reader, Query(query): Query<LiveQuery>) -> Result<Response, ApiError> {
    reader.live_changes(&query).await.map(cached_json)
}

/// A response from pre-serialised JSON that is shared between clients.
pub(crate) fn cached_json(json: Bytes) -> Response {
    let content_type = [(header::CONTENT_TYPE, "application/json")];
    (content_type, Body::from(json)).into_response()
}

pub async fn abandoned_callers(reader: Reader) -> Result<Json<Vec<api::AbandonedCaller>>, ApiError> {
    reader.abandoned_callers().await
}

pub(crate) fn permit_callback(reader: &Reader, action: &api::Action) -> Result<(), ApiError> {
    let api::Action::CallbackSchedule { caller } = action else {
        return Ok(());
    };
    let is_visible = |id| reader.get::<AbandonedCallerRow>(&id).is_some();
    if reader.scope.is_unrestricted() || caller.parse().ok().is_none_or(is_visible) {
        return Ok(());
    }
    // Respond as if the caller did not exist.
    Err(ApiError::not_found(AbandonedCallerRow::not_found_message(caller)))
}

pub async fn overview(reader: Reader) -> JsonResult<api::Overview> {
    reader.overview().await
}
