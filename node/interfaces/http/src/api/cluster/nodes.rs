//! Cluster status, nodes and membership changes.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_api::ops::Invite;
use strowger_cluster::{Liveness, MemberError};
use strowger_model::ids::NodeId;
use strowger_model::ports::NodeNumber;
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::peer_rpc::{self, PeerRequest, PeerStatus};
use strowger_service::commit::audit_request;
use strowger_service::error::{ApiError, Body};
use strowger_service::name_lookup::{JsonResult, find_by_name};
use strowger_service::reader::{Bypass, Unscoped};
use strowger_service::security::principal::scope;
use strowger_service::view::recording::has_lost_audio;
use strowger_service::{NodeContext, view};
use tokio::task::JoinSet;

use crate::limits;

pub async fn cluster(Bypass(context): Bypass) -> Json<api::Cluster> {
    let id = context.cluster.cluster_id().to_string();
    let stats = context.cluster.stats();
    let members = context.cluster.members();
    let (name, reachability) = (context.cluster.name(), context.reachability(&members));
    let (recordings, messages) = context.facade.lost_audio();
    let state = context.state.read();
    let mut cluster = view::cluster::cluster(&state, name, &id, &stats, &reachability);
    if scope().is_client_scope() {
        // The call counts per service address would reveal other clients' traffic.
        cluster.service_addresses.clear();
    } else {
        let lost = state.messages.values().filter(|row| row.is_message());
        let lost = lost.filter(|row| has_lost_audio(row, &messages)).count();
        cluster.continuous_backup = context.continuous_backup.borrow().as_ref().map(|progress| progress.view());
        cluster.recordings_lost = recordings;
        cluster.messages_lost = u64::try_from(lost).unwrap_or(u64::MAX);
    }
    Json(cluster)
}

pub async fn nodes(Bypass(context): Bypass) -> Json<Vec<api::Node>> {
    Json(all_nodes(&context).await)
}

pub async fn node(Bypass(context): Bypass, Path(id): Path<String>) -> JsonResult<api::Node> {
    // A bare number is also accepted as a node id.
    let name = id.parse::<NodeId>().map(|node| node.to_string());
    let name = name.unwrap_or(id);
    find_by_name(all_nodes(&context).await, "node", &name, |node| &node.id)
}

async fn all_nodes(context: &NodeContext) -> Vec<api::Node> {
    let members = context.cluster.members();
    let local_node = context.cluster.node();
    let mut requests: JoinSet<(NodeNumber, Option<PeerStatus>)> = JoinSet::new();
    for member in &members {
        let (cluster, node) = (context.cluster.clone(), member.node);
        let dead = matches!(member.liveness, Liveness::Dead { .. });
        if node != local_node && !dead {
            requests.spawn(async move {
                let deadline = limits::PEER_STATUS_DEADLINE;
                (node, peer_rpc::send_request(&cluster, node, &PeerRequest::Status, deadline).await)
            });
        }
    }
    let mut statuses = BTreeMap::new();
    // A stalled node does not answer its peers' status requests, so omit its status here too.
    if context.liveness.describe_stall().is_none() {
        let settings = context.shared_settings.get();
        let status = peer_rpc::status(&context.cluster, &context.certificates, &context.blobs, settings).await;
        statuses.insert(local_node, status);
    }
    while let Some(joined) = requests.join_next().await {
        if let Ok((node, Some(status))) = joined {
            statuses.insert(node, status);
        }
    }
    let last_log = context.cluster.stats().last_log;
    let reachability = context.reachability(&members);
    let mut nodes = view::cluster::nodes(&context.state.read(), &reachability, &statuses, last_log);
    context.describe_unavailable(&mut nodes);
    nodes
}

/// Removes a stopped node from the Raft group. The caller then deletes it from the replicated state.
pub(crate) async fn remove(context: &NodeContext, node: NodeId, force: bool) -> Result<(), ApiError> {
    let up = context.state.read().nodes.get(&node).is_some_and(|row| row.up);
    if up {
        let what = format!("{node} is up");
        let next = "drain it and stop its daemon before removing it";
        return Err(ApiError::new(code::REFUSED, what, next));
    }
    if !force && let Err(error) = context.attachments.check_removal(node.0).await {
        let what = format!("{node} may hold attachments that the remaining nodes lack ({error})");
        let next = "start it if possible, and retry once SW1176 has cleared; --force accepts the loss";
        return Err(ApiError::new(code::REFUSED, what, next));
    }
    match context.cluster.remove(node.0).await {
        // `Unknown`: already removed from the Raft group, but it may still be in the state.
        Ok(()) | Err(MemberError::Unknown(_)) => Ok(()),
        Err(error) => Err(membership_error(&error)),
    }
}

pub async fn invite(
    Unscoped(context): Unscoped,
    Body(request): Body<Invite>,
) -> Result<Json<api::Invitation>, ApiError> {
    context.require_quorum().await?;
    let ttl = request.ttl_s.clamp(1, 7 * 24 * 3_600);
    match context.cluster.invite(request.node, Duration::from_secs(ttl)).await {
        Ok(token) => {
            audit_request(&context).await?;
            Ok(Json(api::Invitation { token: token.to_string(), expires_at: TimeMs(token.expires_ms).into() }))
        }
        Err(error) => Err(membership_error(&error)),
    }
}

fn membership_error(error: &MemberError) -> ApiError {
    if matches!(error, MemberError::NoQuorum) {
        return ApiError::no_quorum();
    }
    let next = "check the cluster members with `strowger node list`";
    ApiError(OperatorError::from_error(code::REFUSED, error, next))
}
