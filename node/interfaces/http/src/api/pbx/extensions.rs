//! Extensions and their SIP registrations.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_service::name_lookup::{JsonResult, find_by_name};
use strowger_service::reader::Unscoped;
use strowger_service::{NodeContext, view};

use crate::api::security::failed_logins;

pub async fn extensions(Unscoped(context): Unscoped) -> Json<Vec<api::ExtensionInfo>> {
    Json(all_extensions(&context).await)
}

/// All extensions, each with its last rejected login from the event log.
async fn all_extensions(context: &NodeContext) -> Vec<api::ExtensionInfo> {
    let mut rejections = failed_logins::failures_by_extension(context).await;
    let mut list = view::pbx::extensions(&context.state.read());
    for extension in &mut list {
        extension.last_rejection = rejections.remove(&extension.extension);
    }
    list
}

pub async fn extension(Unscoped(context): Unscoped, Path(number): Path<String>) -> JsonResult<api::ExtensionInfo> {
    let list = all_extensions(&context).await;
    find_by_name(list, "extension", &number, |extension| &extension.extension)
}

pub async fn registrations(Unscoped(context): Unscoped) -> Json<Vec<api::Registration>> {
    Json(view::pbx::registrations(&context.state.read()))
}
