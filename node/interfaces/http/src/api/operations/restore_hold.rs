//! Outbound work that is held after a restore: listing, resuming and discarding.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_model::command::Command;
use strowger_model::operations::restore_hold::{HeldWork, RestoreHoldChange};
use strowger_service::NodeContext;
use strowger_service::commit::wait_applied;
use strowger_service::error::ApiError;
use strowger_service::reader::Unscoped;
use strowger_service::view::operations::restore_hold::restore_hold;

type Holds = Json<Vec<api::RestoreHold>>;

pub async fn list_holds(Unscoped(context): Unscoped) -> Holds {
    let state = context.state.read();
    Json(state.meta.restore_hold.work.iter().map(|work| restore_hold(&state, work)).collect())
}

pub async fn resume_hold(Unscoped(context): Unscoped, Path(id): Path<String>) -> Result<Holds, ApiError> {
    let items = select(&context, &id)?;
    release(&context, &items, RestoreHoldChange::Resume(items.clone())).await
}

pub async fn discard_hold(Unscoped(context): Unscoped, Path(id): Path<String>) -> Result<Holds, ApiError> {
    let items = select(&context, &id)?;
    let change = match id.as_str() {
        "callbacks" => RestoreHoldChange::DiscardCallbacks,
        "notifications" => RestoreHoldChange::DiscardNotifications,
        _ => {
            let next = "discard `callbacks` or `notifications`; campaigns and accounts can only be resumed";
            return Err(ApiError::bad_request(format!("cannot discard {id}"), next));
        }
    };
    release(&context, &items, change).await
}

fn select(context: &NodeContext, id: &str) -> Result<Vec<HeldWork>, ApiError> {
    let all = context.state.read().meta.restore_hold.work.clone();
    let names: Vec<String> = all.iter().map(ToString::to_string).collect();
    if id != "all" && !names.iter().any(|name| name == id) {
        return Err(ApiError::unknown_name("held item", id, names.iter().map(String::as_str)));
    }
    Ok(all.into_iter().filter(|work| id == "all" || work.to_string() == id).collect())
}

async fn release(context: &NodeContext, items: &[HeldWork], change: RestoreHoldChange) -> Result<Holds, ApiError> {
    let released = items.iter().map(|work| restore_hold(&context.state.read(), work)).collect();
    if !items.is_empty() {
        context.commit(&Command::RestoreHold(change)).await?;
        wait_applied(context, |state| !items.iter().any(|work| state.meta.restore_hold.work.contains(work))).await;
    }
    Ok(Json(released))
}
