//! Live calls.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Query, State};
use strowger_api as api;
use strowger_api::ops::CallQuery;
use strowger_platform::fault::{Fault, code};
use strowger_service::crm::customer_names;
use strowger_service::error::Refused;
use strowger_service::security::access_scope::Thing;
use strowger_service::security::principal::scope;
use strowger_service::{NodeContext, view};
use strowger_statistics::Of;

use crate::api::acd::monitoring;

type Shared = State<Arc<NodeContext>>;
type One<T> = Result<Json<T>, Refused>;

pub async fn calls(State(context): Shared, Query(some): Query<CallQuery>) -> One<Vec<api::Call>> {
    let wanted = [
        context.named(Of::Queue, some.queue.as_deref())?,
        context.named(Of::Agent, some.agent.as_deref())?,
        context.named(Of::Client, some.client.as_deref())?,
    ];
    let is_meant = |call: &api::Call| {
        let own = [&call.queue, &call.agent, &call.client];
        let mut both = wanted.iter().zip(own);
        both.all(|(wanted, own)| wanted.is_none() || wanted == own)
    };
    let (now, sounds, scope) = (context.now(), context.gauges.sounds(), scope());
    let mut list = {
        let state = context.state.read();
        let mut list = view::call::calls(&state, now, &sounds);
        list.retain(|call| is_meant(call) && scope.sees(&state, Thing::Call(&call.id)));
        for call in &mut list {
            monitoring::hide(&state, &scope, call);
        }
        list
    };
    customer_names::name_calls(&context, &mut list).await?;
    Ok(Json(list))
}

pub async fn call(State(context): Shared, Path(id): Path<String>) -> One<api::Call> {
    let mut call = live_call(&context, &id)?;
    customer_names::name_calls(&context, std::slice::from_mut(&mut call)).await?;
    Ok(Json(call))
}

/// A live call that the bearer sees.
fn live_call(context: &NodeContext, id: &str) -> Result<api::Call, Refused> {
    let (now, sounds) = (context.now(), context.gauges.sounds());
    let state = context.state.read();
    let row = id.parse().ok().and_then(|id| state.calls.get(&id));
    let row = row.filter(|_| scope().sees(&state, Thing::Call(id)));
    let row = row.ok_or_else(|| {
        let next =
            "use `strowger call list` for live calls and `strowger cdr list` for ended calls";
        Refused(Fault::new(
            code::NOT_FOUND,
            format!("no such live call {id}"),
            next,
        ))
    })?;
    let mut call = view::call::call(&state, row, now, &sounds);
    monitoring::hide(&state, &scope(), &mut call);
    Ok(call)
}
