//! Agents and their current state.

use axum::extract::{Path, Query};
use axum::response::Response;
use strowger_api as api;
use strowger_api::ops::AgentQuery;
use strowger_service::error::Refused;
use strowger_service::named::One;
use strowger_service::reader::Reader;
use strowger_statistics::Of;

use super::board::shared;

pub async fn agents(reader: Reader, Query(some): Query<AgentQuery>) -> Result<Response, Refused> {
    let queue = reader.named(Of::Queue, some.queue.as_deref())?;
    reader.agent_list(queue).await.map(shared)
}

pub async fn agent(reader: Reader, Path(id): Path<String>) -> One<api::Agent> {
    reader.agent_view(&id).await
}
