//! Spending and call limits for external calls.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use strowger_api as api;
use strowger_core::security::spending::Payer;
use strowger_service::error::Refused;
use strowger_service::security::principal::scope;
use strowger_service::{NodeContext, tenant, view};

type Shared = State<Arc<NodeContext>>;

pub async fn list(State(context): Shared) -> Json<Vec<api::Limit>> {
    let now = context.now();
    let (scope, state) = (scope(), context.state.read());
    let mut list = if scope.is_everything() {
        view::security::limits::limits(&state, now)
    } else {
        Vec::new()
    };
    list.extend(view::clients::quotas::usage(
        &state,
        &*context.cluster.rows(),
        scope.client(),
    ));
    Json(list)
}

pub async fn show(
    State(context): Shared,
    Path(of): Path<String>,
) -> Result<Json<api::LimitReport>, Refused> {
    let missing = || Refused::not_found(format!("extension, client or trunk {of}"));
    let payer = of.parse::<Payer>().map_err(|_| missing())?;
    let now = context.now();
    let state = context.state.read();
    let report =
        tenant(&state).and_then(|own| view::security::limits::limits_of(&state, &own, payer, now));
    report.map(Json).ok_or_else(missing)
}
