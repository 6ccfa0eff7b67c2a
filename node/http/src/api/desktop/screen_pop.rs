//! The agent desktop's screen pop for a digital conversation.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use strowger_api as api;
use strowger_core::ids::InteractionId;
use strowger_service::NodeContext;
use strowger_service::crm::customers::{desk, reading};
use strowger_service::error::Refused;
use strowger_service::security::principal::Bearer;
use strowger_service::view::desktop::screen_pop::{screen_pop, targets};

use super::session::own_agent;

pub async fn show(
    State(context): State<Arc<NodeContext>>,
    Path(id): Path<String>,
) -> Result<Json<api::DeskInteraction>, Refused> {
    let ((_, site), mask) = (desk(&context)?, Bearer::present()?.mask);
    let (row, targets) = {
        let state = context.state.read();
        let row = id
            .parse::<InteractionId>()
            .ok()
            .and_then(|id| state.conversations.get(&id));
        let row = row.filter(|row| own_agent().is_none_or(|agent| row.holder() == Some(&agent)));
        let row = row.ok_or_else(|| Refused::not_found(format!("open conversation {id}")))?;
        (row.clone(), targets(&state, &site, row))
    };
    let found = reading(&context, move |rows| screen_pop(rows, &site, &row, &mask)).await?;
    Ok(Json(api::DeskInteraction { targets, ..found }))
}
