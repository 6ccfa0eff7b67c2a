//! Live calls.

use axum::Json;
use axum::extract::{Path, Query};
use axum::http::header;
use axum::response::{AppendHeaders, IntoResponse, Response};
use strowger_analytics::statistics::StatsGrouping;
use strowger_api as api;
use strowger_api::ops::CallQuery;
use strowger_model::call::cdr::CdrRow;
use strowger_model::ids::CallId;
use strowger_platform::operator_error::code;
use strowger_service::error::ApiError;
use strowger_service::name_lookup::JsonResult;
use strowger_service::reader::Reader;

pub async fn calls(reader: Reader, Query(query): Query<CallQuery>) -> JsonResult<Vec<api::Call>> {
    let filters = [
        reader.resolve_filter(StatsGrouping::Queue, query.queue.as_deref())?,
        reader.resolve_filter(StatsGrouping::Agent, query.agent.as_deref())?,
        reader.resolve_filter(StatsGrouping::Client, query.client.as_deref())?,
    ];
    let matches_filters = |call: &api::Call| {
        let actual = [&call.queue, &call.agent, &call.client];
        let mut pairs = filters.iter().zip(actual);
        pairs.all(|(filter, actual)| filter.is_none() || filter == actual)
    };
    reader.calls(matches_filters).await.map(Json)
}

pub async fn call(reader: Reader, Path(id): Path<String>) -> Result<Response, ApiError> {
    let not_found = |next: &str| ApiError::new(code::NOT_FOUND, format!("no such live call {id}"), next);
    let unknown = || not_found("use `strowger call list` for live calls and `strowger cdr list` for ended calls");
    let call: CallId = id.parse().map_err(|_| unknown())?;
    if let Some(live) = reader.call(call).await? {
        return Ok(Json(live).into_response());
    }
    reader.row::<CdrRow>(call).ok_or_else(unknown)?;
    // Not a redirect, since programs poll for the 404 to learn that a call has ended.
    let link = AppendHeaders([(header::LINK, format!("</v1/cdrs/{call}>; rel=\"related\""))]);
    Ok((link, not_found(&format!("it has ended; its CDR is at /v1/cdrs/{call}, or `strowger cdr show {call}`")))
        .into_response())
}
