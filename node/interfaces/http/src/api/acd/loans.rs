//! Temporary assignments: queue membership that expires without a configuration change.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_model::acd::agent::AgentRow;
use strowger_model::command::Command;
use strowger_model::ids::{AgentId, QueueName};
use strowger_platform::fault::{OperatorError, code};
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::Reader;
use strowger_service::security::access_scope::ScopedResource;
use strowger_service::security::principal::set_audit_target;

use crate::limits;

pub async fn start_loan(reader: Reader, Body(loan): Body<api::NewLoan>) -> Result<Json<api::Queue>, ApiError> {
    let api::NewLoan { queue, agent, for_s } = loan;
    if !(1..=limits::LOAN_SECONDS_MAX).contains(&for_s) {
        return Err(ApiError::bad_request(format!("invalid loan duration of {for_s} s"), "use 1 second to 30 days"));
    }
    if !may_lend(&reader, &agent) {
        return Err(reader.forbid(&format!("may not lend agent {agent}")));
    }
    set_audit_target(&format!("{agent} to {queue} for {for_s} s"));
    change(&reader, &queue, &agent, Some(for_s * 1_000)).await
}

/// Only permanent membership counts, or the receiving queue's supervisor could renew an assignment indefinitely.
pub(super) fn may_lend(reader: &Reader, agent: &str) -> bool {
    let site = reader.site().unwrap_or_default();
    let spec = site.agents.get(&AgentId::from(agent));
    let mut queues = spec.into_iter().flat_map(|spec| &spec.queues);
    let is_unassigned = spec.is_some_and(|spec| spec.queues.is_empty()) && !reader.scope.is_client_scope();
    reader.scope.is_unrestricted()
        || is_unassigned
        || reader.sees(ScopedResource::Agent(agent)) && queues.any(|queue| reader.scope.has_queue(queue))
}

pub async fn end_loan(
    reader: Reader,
    Path((queue, agent)): Path<(String, String)>,
) -> Result<Json<api::Queue>, ApiError> {
    change(&reader, &queue, &agent, None).await
}

async fn change(reader: &Reader, name: &str, agent: &str, for_ms: Option<u64>) -> Result<Json<api::Queue>, ApiError> {
    reader.permit_resources(std::iter::once(("queue", name)))?;
    if !reader.has_level(2) {
        let what = "agent loans require feature level 2, which is not active yet";
        return Err(OperatorError::new(code::REFUSED, what, "upgrade all nodes first").into());
    }
    let unknown = || ApiError::not_found(format!("queue {name}"));
    let tenant = reader.site().map_err(|_| unknown())?.tenant.clone();
    let (key, queue) = ((tenant.clone(), AgentId::from(agent)), QueueName::from(name));
    let command = Command::AgentLoan { tenant, agent: agent.into(), queue: name.into(), for_ms };
    reader.commit(&command).await?;
    let has_loan = |row: &AgentRow| row.loans.contains_key(&queue);
    reader.wait_applied(&key, |row| row.is_some_and(has_loan) == for_ms.is_some()).await;
    reader.queues().into_iter().find(|one| one.name == name).map(Json).ok_or_else(unknown)
}
