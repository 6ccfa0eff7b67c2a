//! Live calls.

use axum::Json;
use axum::extract::{Path, Query};
use strowger_analytics::statistics::StatsGrouping;
use strowger_api as api;
use strowger_api::ops::CallQuery;
use strowger_platform::fault::code;
use strowger_service::error::ApiError;
use strowger_service::named::JsonResult;
use strowger_service::reader::Reader;

pub async fn calls(reader: Reader, Query(some): Query<CallQuery>) -> JsonResult<Vec<api::Call>> {
    let wanted = [
        reader.resolve_filter(StatsGrouping::Queue, some.queue.as_deref())?,
        reader.resolve_filter(StatsGrouping::Agent, some.agent.as_deref())?,
        reader.resolve_filter(StatsGrouping::Client, some.client.as_deref())?,
    ];
    let is_meant = |call: &api::Call| {
        let own = [&call.queue, &call.agent, &call.client];
        let mut both = wanted.iter().zip(own);
        both.all(|(wanted, own)| wanted.is_none() || wanted == own)
    };
    reader.calls(is_meant).await.map(Json)
}

pub async fn call(reader: Reader, Path(id): Path<String>) -> JsonResult<api::Call> {
    let missing = || {
        let next = "use `strowger call list` for live calls and `strowger cdr list` for ended calls";
        ApiError::new(code::NOT_FOUND, format!("no such live call {id}"), next)
    };
    let call = reader.call(id.parse().map_err(|_| missing())?).await?;
    call.map(Json).ok_or_else(missing)
}
