//! Agents and their current state.

use std::sync::Arc;

use axum::Json;
use axum::body::Bytes;
use axum::extract::{Path, Query, State};
use axum::response::Response;
use strowger_api as api;
use strowger_api::ops::AgentQuery;
use strowger_service::acd::board_cache::Asked;
use strowger_service::commit::defect;
use strowger_service::crm::customer_names;
use strowger_service::error::Refused;
use strowger_service::security::access_scope::Thing;
use strowger_service::security::principal::{Bearer, scope};
use strowger_service::{NodeContext, view};
use strowger_statistics::Of;

use super::board::shared;
use crate::api::named::one;

type Shared = State<Arc<NodeContext>>;
type One<T> = Result<Json<T>, Refused>;

pub async fn agents(
    State(context): Shared,
    Query(some): Query<AgentQuery>,
) -> Result<Response, Refused> {
    let queue = context.named(Of::Queue, some.queue.as_deref())?;
    let asked = Asked::by(&Bearer::present()?, queue.clone());
    let index = || context.state.read().meta.index;
    let making = async {
        let mut list = agents_seen(&context);
        list.retain(|agent| {
            queue
                .as_ref()
                .is_none_or(|queue| agent.queues.contains(queue))
        });
        customer_names::name_agents(&context, &mut list).await?;
        let list = serde_json::to_vec(&list).map_err(|error| defect(&error))?;
        Ok::<Bytes, Refused>(list.into())
    };
    let list = context.boards.agents.get(asked, index, making).await?;
    Ok(shared(list))
}

/// The agents that the bearer sees.
fn agents_seen(context: &NodeContext) -> Vec<api::Agent> {
    let (scope, state) = (scope(), context.state.read());
    let mut list = view::acd::agents(&state);
    list.retain(|agent| scope.sees(&state, Thing::Agent(&agent.id)));
    for agent in &mut list {
        let call = agent.call.as_deref();
        if call.is_some_and(|call| !scope.sees(&state, Thing::Call(call))) {
            (agent.call, agent.with) = (None, None);
        }
        if let Some(row) = agent
            .call
            .as_ref()
            .and_then(|call| state.calls.get(&call.parse().ok()?))
        {
            agent.with = scope.withheld_in_call(row).redact(agent.with.take());
        }
    }
    list
}

pub async fn agent(State(context): Shared, Path(id): Path<String>) -> One<api::Agent> {
    let Json(mut agent) = one(agents_seen(&context), "agent", &id, |agent| &agent.id)?;
    customer_names::name_agents(&context, std::slice::from_mut(&mut agent)).await?;
    Ok(Json(agent))
}
