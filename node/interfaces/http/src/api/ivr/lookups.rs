//! Tests the data dips used by IVR flows.

use std::time::Instant;

use axum::Json;
use axum::extract::Query;
use strowger_api as api;
use strowger_api::ops::LookupQuery;
use strowger_model::ids::{LookUpName, TenantId};
use strowger_model::ivr::flow::MenuAnswer;
use strowger_model::limits::LOOK_UP_KEY_BYTES;
use strowger_service::error::ApiError;
use strowger_service::reader::Unscoped;
use strowger_service::{NodeContext, tenant};
use strowger_site::walk::SimulatedLookup;

use crate::limits;

pub async fn test(
    Unscoped(context): Unscoped,
    Query(wanted): Query<LookupQuery>,
) -> Result<Json<api::LookupTest>, ApiError> {
    if !(1..=LOOK_UP_KEY_BYTES).contains(&wanted.key.len()) {
        let next = "for example, name=orders&key=471100";
        return Err(ApiError::bad_request("the lookup key is missing or too long", next));
    }
    let tenant = tenant(&context.state.read());
    let tested = match (tenant, context.gauges.lookups()) {
        (Some(tenant), Some(look_ups)) => look_ups.test(&tenant, &wanted.name, &wanted.key).await,
        _ => None,
    };
    let tested = tested.ok_or_else(|| {
        let site = context.site().unwrap_or_default();
        let known = site.look_ups.keys().map(LookUpName::as_str);
        ApiError::unknown_name("lookup", &wanted.name, known)
    })?;
    Ok(Json(tested))
}

/// Resolves a simulated caller's data dips; must run on a blocking thread. Once a few seconds have passed, further
/// lookups go unanswered, since the CLI will not wait much longer for the whole simulation.
pub(crate) fn dry_run_resolver(
    context: &NodeContext,
    tenant: &TenantId,
) -> impl Fn(&SimulatedLookup) -> MenuAnswer + Send + use<> {
    let (look_ups, tenant) = (context.gauges.lookups(), tenant.clone());
    let (runtime, until) = (tokio::runtime::Handle::current(), Instant::now() + limits::LOOK_UP_TEST);
    move |asked: &SimulatedLookup| {
        let in_time = Instant::now() < until;
        let Some(look_ups) = look_ups.clone().filter(|_| in_time) else {
            return MenuAnswer::Silence;
        };
        match asked.clone() {
            SimulatedLookup::Value(question) => runtime.block_on(look_ups.query(tenant.clone(), question)),
            SimulatedLookup::Secret(question) => runtime.block_on(look_ups.query_secret(tenant.clone(), question)),
        }
    }
}
