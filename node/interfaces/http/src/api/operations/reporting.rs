//! The status of the reporting database on all nodes, and its rebuild.

use std::time::Duration;

use axum::Json;
use futures_util::future::join_all;
use strowger_analytics::PeerRequest;
use strowger_api::{ReportingCopy, ReportingRebuild};
use strowger_model::ids::NodeId;
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use strowger_service::commit::audit_request;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::Unscoped;

/// A node that takes longer to respond is shown as unknown.
const STATUS_TIMEOUT: Duration = Duration::from_millis(800);
/// Longer than the status timeout, since a rebuild first waits for the running batch to finish.
const REBUILD_TIMEOUT: Duration = Duration::from_secs(8);

pub async fn status(Unscoped(context): Unscoped) -> Json<Vec<ReportingCopy>> {
    Json(database_statuses(&context).await)
}

pub async fn rebuild(
    Unscoped(context): Unscoped,
    Body(body): Body<ReportingRebuild>,
) -> Result<Json<Vec<ReportingCopy>>, ApiError> {
    let (request, database) = match (body.postgres, body.take_over) {
        (true, take_over) => (PeerRequest::Resync { take_over }, "postgres"),
        (false, false) => (PeerRequest::Rebuild, "sqlite"),
        (false, true) => {
            return Err(ApiError::bad_request("`take_over` needs `postgres`", "set both"));
        }
    };
    let name = match body.node {
        Some(name) => name,
        None if body.postgres => postgres_node(&context).await?,
        None => NodeId(context.cluster.node()).to_string(),
    };
    let node = nodes(&context)
        .into_iter()
        .find(|node| [node.to_string(), node.0.to_string()].contains(&name))
        .ok_or_else(|| ApiError::not_found(format!("node {name}")))?;
    audit_request(&context).await?;
    let response = context.analytics.request(node, request, REBUILD_TIMEOUT).await;
    let mut copies = response.map_err(|reason| {
        ApiError::new(code::REFUSED, format!("{node}: {reason}"), "check `strowger reporting status`")
    })?;
    copies.retain(|copy| copy.database == database);
    Ok(Json(copies))
}

async fn postgres_node(context: &NodeContext) -> Result<String, ApiError> {
    let configured = database_statuses(context).await.into_iter().filter(|copy| copy.database == "postgres");
    let best = configured.min_by_key(|copy| copy.state == "failed");
    best.map(|copy| copy.node.into()).ok_or_else(|| {
        let next = "set `postgres` in [reporting] of the node file, and restart the node";
        ApiError::new(code::REFUSED, "no running node exports to PostgreSQL", next)
    })
}

async fn database_statuses(context: &NodeContext) -> Vec<ReportingCopy> {
    let requests = nodes(context).into_iter().map(|node| async move {
        let response = context.analytics.request(node, PeerRequest::Status, STATUS_TIMEOUT).await;
        response.unwrap_or_else(|reason| {
            vec![ReportingCopy {
                node: node.into(),
                database: "sqlite".to_owned(),
                state: "unknown".to_owned(),
                detail: Some(reason),
                ..ReportingCopy::default()
            }]
        })
    });
    join_all(requests).await.concat()
}

fn nodes(context: &NodeContext) -> Vec<NodeId> {
    context.state.read().nodes.keys().copied().collect()
}
