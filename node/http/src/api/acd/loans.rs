//! Agent loans: temporary queue membership, which expires without a configuration change.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use strowger_api as api;
use strowger_core::ids::{AgentId, QueueName};
use strowger_core::state::command::Command;
use strowger_platform::fault::{Fault, code};
use strowger_service::commit::{applied, commit};
use strowger_service::error::{Body, Refused};
use strowger_service::security::access_scope::Thing;
use strowger_service::security::principal::{Bearer, about};
use strowger_service::{NodeContext, tenant, view};

use crate::limits;

pub async fn start_loan(
    State(context): State<Arc<NodeContext>>,
    Body(loan): Body<api::NewLoan>,
) -> Result<Json<api::Queue>, Refused> {
    let api::NewLoan {
        queue,
        agent,
        for_s,
    } = loan;
    if !(1..=limits::LOAN_SECONDS_MAX).contains(&for_s) {
        return Err(Refused::bad_request(
            format!("invalid loan duration of {for_s} s"),
            "use 1 second to 30 days",
        ));
    }
    let bearer = Bearer::present()?;
    // Only permanent membership counts, or a borrower could renew a loan indefinitely.
    let is_own = {
        let state = context.state.read();
        let spec = state
            .sites
            .values()
            .find_map(|row| row.site.agents.get(&AgentId::from(agent.as_str())));
        let mut queues = spec.into_iter().flat_map(|spec| &spec.queues);
        let is_unassigned =
            spec.is_some_and(|spec| spec.queues.is_empty()) && !bearer.scope.is_clients();
        is_unassigned
            || bearer.scope.sees(&state, Thing::Agent(&agent))
                && queues.any(|queue| bearer.scope.sees(&state, Thing::Queue(queue.as_str())))
    };
    if !is_own && !bearer.scope.is_everything() {
        return Err(context.forbid(&bearer, &format!("may not lend agent {agent}")));
    }
    about(&format!("{agent} to {queue} for {for_s} s"));
    change(&context, &queue, &agent, Some(for_s * 1_000)).await
}

pub async fn end_loan(
    State(context): State<Arc<NodeContext>>,
    Path((queue, agent)): Path<(String, String)>,
) -> Result<Json<api::Queue>, Refused> {
    change(&context, &queue, &agent, None).await
}

async fn change(
    context: &NodeContext,
    name: &str,
    agent: &str,
    for_ms: Option<u64>,
) -> Result<Json<api::Queue>, Refused> {
    context.permit_things(&Bearer::present()?, std::iter::once(("queue", name)))?;
    if !context.state.read().has_level(2) {
        let what = "agent loans require feature level 2, which is not active yet";
        return Err(Fault::new(code::REFUSED, what, "upgrade all nodes first").into());
    }
    let unknown = || Refused::not_found(format!("queue {name}"));
    let tenant = tenant(&context.state.read()).ok_or_else(unknown)?;
    let (key, queue) = (
        (tenant.clone(), AgentId::from(agent)),
        QueueName::from(name),
    );
    let command = Command::AgentLoan {
        tenant,
        agent: agent.into(),
        queue: name.into(),
        for_ms,
    };
    commit(context, &command, limits::COMMIT_DEADLINE).await?;
    applied(context, |state| {
        state
            .agents
            .get(&key)
            .is_some_and(|row| row.loans.contains_key(&queue))
            == for_ms.is_some()
    })
    .await;
    let now = context.now();
    let queues = view::acd::queues(&context.state.read(), now);
    queues
        .into_iter()
        .find(|one| one.name == name)
        .map(Json)
        .ok_or_else(unknown)
}
