//! Cluster time: reading it, and confirming the date after a jump.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use strowger_api as api;
use strowger_core::state::command::Command;
use strowger_service::NodeContext;
use strowger_service::commit::{applied, commit};
use strowger_service::error::{Body, Refused};
use strowger_service::view::cluster::clock::clock;

use crate::api::call::cdrs::zone;
use crate::limits;

type Shared = State<Arc<NodeContext>>;

pub async fn show(State(context): Shared) -> Json<api::ClusterClock> {
    let now = context.now();
    Json(clock(&context.state.read(), now))
}

pub async fn confirm(
    State(context): Shared,
    Body(body): Body<api::DateConfirmation>,
) -> Result<Json<api::ClusterClock>, Refused> {
    let date = body.date;
    context.majority().await?;
    let now = context.now();
    let today = strowger_statistics::written(now, &zone(&context), "%Y-%m-%d");
    if date != today {
        return Err(Refused::bad_request(
            format!("the cluster's date is {today}, not {date:.32}"),
            "give today's date in the site's time zone as YYYY-MM-DD; if the cluster's is wrong, correct the nodes' clocks",
        ));
    }
    commit(
        &context,
        &Command::ConfirmDate(now),
        limits::COMMIT_DEADLINE,
    )
    .await?;
    applied(&context, |state| state.retention_now() == state.meta.now).await;
    Ok(show(State(context)).await)
}
