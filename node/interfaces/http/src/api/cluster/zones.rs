//! The impact of losing each zone.

use std::sync::Arc;

use axum::Json;
use strowger_api as api;
use strowger_service::reader::Unscoped;
use strowger_service::view::cluster::zones::{self, ReplicaCounts};
use strowger_supervisor::blocking;

pub async fn list(Unscoped(context): Unscoped) -> Json<Vec<api::Zone>> {
    let has_zones = context.state.read().nodes.values().any(|node| node.zone().is_some());
    if !has_zones {
        return Json(Vec::new());
    }
    let task_context = Arc::clone(&context);
    let count_task = blocking(move || ReplicaCounts::take(&*task_context.cluster.rows(), task_context.now()));
    let (replica_counts, missing) = tokio::join!(count_task, context.attachments.missing_by_node());
    let members = context.cluster.members();
    let state = context.state.read();
    Json(zones::zones(&state, &members, replica_counts.as_ref(), &missing))
}
