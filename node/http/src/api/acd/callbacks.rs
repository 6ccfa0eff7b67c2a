//! Pending callbacks.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use strowger_api as api;
use strowger_core::ids::{CallId, TenantId};
use strowger_core::state::command::{Action, Command};
use strowger_service::commit::commit;
use strowger_service::crm::customer_names;
use strowger_service::error::Refused;
use strowger_service::security::access_scope::Thing;
use strowger_service::security::principal::scope;
use strowger_service::{NodeContext, tenant, view};

use crate::limits;

type Shared = State<Arc<NodeContext>>;
type One<T> = Result<Json<T>, Refused>;

pub async fn callbacks(State(context): Shared) -> One<Vec<api::Callback>> {
    let mut list = {
        let (scope, state) = (scope(), context.state.read());
        let mut list = view::acd::callbacks(&state);
        list.retain(|callback| scope.sees(&state, Thing::Callback(&callback.id)));
        list
    };
    let ids = list.iter().filter_map(|callback| callback.customer.clone());
    let people = customer_names::People::read(&context, ids.collect()).await?;
    for callback in &mut list {
        let told = (callback.number.as_str(), callback.name.take());
        (callback.name, _) = people.named(callback.customer.as_ref(), told);
    }
    Ok(Json(list))
}

pub(crate) fn callback_named(id: &str) -> Result<CallId, Refused> {
    id.parse()
        .map_err(|_| Refused::not_found(format!("callback {id}")))
}

pub async fn withdraw(
    State(context): Shared,
    Path(id): Path<String>,
) -> Result<Json<serde_json::Value>, Refused> {
    let callback = callback_named(&id)?;
    let act = Command::Act {
        id: String::new(),
        tenant: tenant(&context.state.read()).unwrap_or_else(|| TenantId::from("")),
        action: Action::Withdraw { callback },
    };
    commit(&context, &act, limits::COMMIT_DEADLINE).await?;
    Ok(Json(serde_json::json!({ "id": id })))
}
