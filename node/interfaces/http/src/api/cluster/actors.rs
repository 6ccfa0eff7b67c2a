//! Listing and fault injection for the actors on all nodes.

use std::collections::BTreeSet;
use std::time::Duration;

use axum::Json;
use axum::extract::Path;
use futures_util::future::join_all;
use strowger_actors::placement::ActorId;
use strowger_api as api;
use strowger_model::command::Rejection;
use strowger_model::ids::NodeId;
use strowger_platform::peer_rpc::ActorRequest;
use strowger_service::NodeContext;
use strowger_service::commit::audit_request;
use strowger_service::error::ApiError;
use strowger_service::reader::Unscoped;

/// If a node does not respond within this time, its actors are shown as unknown.
const TIMEOUT: Duration = Duration::from_millis(800);

pub async fn list(Unscoped(context): Unscoped) -> Json<Vec<api::Actor>> {
    let nodes: Vec<NodeId> = context.state.read().nodes.values().filter(|row| row.up).map(|row| row.id).collect();
    let responses = join_all(nodes.iter().map(|node| request(&context, *node, ActorRequest::List))).await;
    let (mut actors, mut running, mut responded) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
    for (node, response) in nodes.into_iter().zip(responses) {
        responded.extend(response.is_some().then_some(node));
        for (id, restarts) in response.unwrap_or_default() {
            running.insert(id.clone());
            actors.push((id, Some(node), "running", Some(restarts)));
        }
    }
    for (id, node) in placement(&context).into_iter().filter(|(id, _)| !running.contains(id)) {
        let is_known = node.is_none_or(|node| responded.contains(&node));
        actors.push((id, node, if is_known { "starting" } else { "unknown" }, None));
    }
    actors.sort();
    let actors = actors.into_iter().map(|(id, node, state, restarts)| api::Actor {
        kind: id.kind().to_owned(),
        id: id.name(),
        node: node.map(Into::into),
        state: state.to_owned(),
        restarts,
    });
    Json(actors.collect())
}

pub async fn crash(
    Unscoped(context): Unscoped,
    Path((kind, name)): Path<(String, String)>,
) -> Result<Json<serde_json::Value>, ApiError> {
    let found = placement(&context).into_iter().find(|(id, _)| id.kind() == kind && id.name() == name);
    let Some((id, Some(node))) = found else {
        return Err(ApiError::not_found(format!("{kind} actor {name}")));
    };
    audit_request(&context).await?;
    if request(&context, node, ActorRequest::Crash(id)).await.is_none_or(|crashed| crashed.is_empty()) {
        let reason = format!("{node} did not confirm the crash; check `strowger actor list`");
        return Err(ApiError::from_rejection(&Rejection::Conflict(reason)));
    }
    Ok(Json(serde_json::json!({ "node": node.to_string() })))
}

/// The actors that should exist, each with its node.
fn placement(context: &NodeContext) -> Vec<(ActorId, Option<NodeId>)> {
    let state = context.state.read();
    let all = ActorId::entities(&state).into_iter().chain(state.calls.keys().copied().map(ActorId::Call));
    all.map(|id| (id.clone(), id.node(&state))).collect()
}

async fn request(context: &NodeContext, node: NodeId, request: ActorRequest) -> Option<Vec<(ActorId, u32)>> {
    match node.0 == context.cluster.node() {
        true => Some(request.execute(context.facade.actors()?)),
        false => request.send(&context.cluster, node.0, TIMEOUT).await,
    }
}
