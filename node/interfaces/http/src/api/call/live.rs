//! Live calls.

use axum::Json;
use axum::extract::{Path, Query};
use strowger_analytics::statistics::StatsGrouping;
use strowger_api as api;
use strowger_api::ops::CallQuery;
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

pub async fn call(reader: Reader, Path(id): Path<String>) -> JsonResult<api::Call> {
    let not_found = || {
        let next = "use `strowger call list` for live calls and `strowger cdr list` for ended calls";
        ApiError::new(code::NOT_FOUND, format!("no such live call {id}"), next)
    };
    let call = reader.call(id.parse().map_err(|_| not_found())?).await?;
    call.map(Json).ok_or_else(not_found)
}
