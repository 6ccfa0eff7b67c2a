//! Queues and their current state.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use strowger_api as api;
use strowger_service::error::Refused;
use strowger_service::security::access_scope::Thing;
use strowger_service::security::principal::scope;
use strowger_service::{NodeContext, view};

use crate::api::named::one;

type Shared = State<Arc<NodeContext>>;
type One<T> = Result<Json<T>, Refused>;

pub async fn queues(State(context): Shared) -> Json<Vec<api::Queue>> {
    Json(queues_seen(&context))
}

/// The queues that the bearer sees.
fn queues_seen(context: &NodeContext) -> Vec<api::Queue> {
    let now = context.now();
    let (scope, state) = (scope(), context.state.read());
    let mut list = view::acd::queues(&state, now);
    list.retain(|queue| scope.sees(&state, Thing::Queue(&queue.name)));
    list
}

pub async fn queue(State(context): Shared, Path(name): Path<String>) -> One<api::Queue> {
    one(queues_seen(&context), "queue", &name, |queue| &queue.name)
}
