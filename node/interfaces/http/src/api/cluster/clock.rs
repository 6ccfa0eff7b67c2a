//! Cluster time: reading it, and confirming the date after a jump.

use axum::Json;
use strowger_api as api;
use strowger_model::command::Command;
use strowger_service::commit::wait_applied;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::{Bypass, Unscoped};
use strowger_service::view::cluster::clock::clock;

pub async fn show(Bypass(context): Bypass) -> Json<api::ClusterClock> {
    let now = context.now();
    Json(clock(&context.state.read(), now))
}

pub async fn confirm(
    Unscoped(context): Unscoped,
    Body(body): Body<api::DateConfirmation>,
) -> Result<Json<api::ClusterClock>, ApiError> {
    let date = body.date;
    context.require_quorum().await?;
    let now = context.now();
    let today = strowger_analytics::statistics::format_time(now, &context.zone(), "%Y-%m-%d");
    if date != today {
        return Err(ApiError::bad_request(
            format!("the cluster's date is {today}, not {date:.32}"),
            "give today's date in the site's time zone as YYYY-MM-DD; if the cluster's is wrong, correct the nodes' clocks",
        ));
    }
    context.commit(&Command::ConfirmDate(now)).await?;
    wait_applied(&context, |state| state.retention_now() == state.meta.now).await;
    Ok(show(Bypass(context)).await)
}
