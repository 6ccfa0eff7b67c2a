//! Extensions and their SIP registrations.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use strowger_api as api;
use strowger_service::error::Refused;
use strowger_service::{NodeContext, view};

use crate::api::named::one;
use crate::api::security::failed_logins;

type Shared = State<Arc<NodeContext>>;
type One<T> = Result<Json<T>, Refused>;

pub async fn extensions(State(context): Shared) -> Json<Vec<api::ExtensionInfo>> {
    Json(all_extensions(&context).await)
}

/// All extensions, with what events tell of their phones.
async fn all_extensions(context: &NodeContext) -> Vec<api::ExtensionInfo> {
    let mut refused = failed_logins::refused(context).await;
    let mut list = view::pbx::extensions(&context.state.read());
    for one in &mut list {
        one.refused = refused.remove(&one.extension);
    }
    list
}

pub async fn extension(
    State(context): Shared,
    Path(number): Path<String>,
) -> One<api::ExtensionInfo> {
    let list = all_extensions(&context).await;
    one(list, "extension", &number, |one| &one.extension)
}

pub async fn registrations(State(context): Shared) -> Json<Vec<api::Registration>> {
    Json(view::pbx::registrations(&context.state.read()))
}
