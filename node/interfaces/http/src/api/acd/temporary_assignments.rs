//! Temporary assignments: queue membership that expires without a configuration change.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_model::acd::agent::AgentRow;
use strowger_model::command::Command;
use strowger_model::ids::{AgentId, QueueName};
use strowger_platform::operator_error::{OperatorError, code};
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::Reader;
use strowger_service::security::access_scope::ScopedResource;
use strowger_service::security::principal::set_audit_target;

use crate::limits;

pub async fn start_temporary_assignment(
    reader: Reader,
    Body(assignment): Body<api::NewTemporaryAssignment>,
) -> Result<Json<api::Queue>, ApiError> {
    let api::NewTemporaryAssignment { queue, agent, for_s } = assignment;
    if !(1..=limits::TEMPORARY_ASSIGNMENT_SECONDS_MAX).contains(&for_s) {
        return Err(ApiError::bad_request(format!("invalid loan duration of {for_s} s"), "use 1 second to 30 days"));
    }
    if !may_assign(&reader, &agent) {
        return Err(reader.forbid(&format!("may not lend agent {agent}")));
    }
    set_audit_target(&format!("{agent} to {queue} for {for_s} s"));
    set_temporary_assignment(&reader, &queue, &agent, Some(for_s * 1_000)).await
}

/// Whether the principal may temporarily assign this agent to a queue. Only the agent's permanent queues grant that
/// right; otherwise the receiving queue's supervisor could renew an assignment indefinitely.
pub(super) fn may_assign(reader: &Reader, agent: &str) -> bool {
    let site = reader.site().unwrap_or_default();
    let spec = site.agents.get(&AgentId::from(agent));
    let mut queues = spec.into_iter().flat_map(|spec| &spec.queues);
    let is_unassigned = spec.is_some_and(|spec| spec.queues.is_empty()) && !reader.scope.is_client_scope();
    reader.scope.is_unrestricted()
        || is_unassigned
        || reader.can_view(ScopedResource::Agent(agent)) && queues.any(|queue| reader.scope.has_queue(queue))
}

pub async fn end_temporary_assignment(
    reader: Reader,
    Path((queue, agent)): Path<(String, String)>,
) -> Result<Json<api::Queue>, ApiError> {
    set_temporary_assignment(&reader, &queue, &agent, None).await
}

async fn set_temporary_assignment(
    reader: &Reader,
    name: &str,
    agent: &str,
    for_ms: Option<u64>,
) -> Result<Json<api::Queue>, ApiError> {
    reader.permit_resources(std::iter::once(("queue", name)))?;
    if !reader.has_level(2) {
        let what = "agent loans require feature level 2, which is not active yet";
        return Err(OperatorError::new(code::REFUSED, what, "upgrade all nodes first").into());
    }
    let unknown = || ApiError::not_found(format!("queue {name}"));
    let tenant = reader.site().map_err(|_| unknown())?.tenant.clone();
    let (key, queue) = ((tenant.clone(), AgentId::from(agent)), QueueName::from(name));
    let command = Command::AgentTemporaryAssignment { tenant, agent: agent.into(), queue: name.into(), for_ms };
    reader.commit(&command).await?;
    let has_assignment = |row: &AgentRow| row.temporary_assignments.contains_key(&queue);
    reader.wait_applied(&key, |row| row.is_some_and(has_assignment) == for_ms.is_some()).await;
    reader.queues().into_iter().find(|queue| queue.name == name).map(Json).ok_or_else(unknown)
}
