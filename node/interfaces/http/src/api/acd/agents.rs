//! Agents and their current state.

use axum::extract::{Path, Query};
use axum::response::Response;
use strowger_analytics::statistics::StatsGrouping;
use strowger_api as api;
use strowger_api::ops::AgentQuery;
use strowger_service::error::ApiError;
use strowger_service::name_lookup::JsonResult;
use strowger_service::reader::Reader;

use super::supervisor_dashboard::cached_json;

pub async fn agents(reader: Reader, Query(query): Query<AgentQuery>) -> Result<Response, ApiError> {
    let queue = reader.resolve_filter(StatsGrouping::Queue, query.queue.as_deref())?;
    reader.agent_list(queue).await.map(cached_json)
}

pub async fn agent(reader: Reader, Path(id): Path<String>) -> JsonResult<api::Agent> {
    reader.agent_view(&id).await
}
