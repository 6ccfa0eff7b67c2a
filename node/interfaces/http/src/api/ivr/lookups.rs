//! Tests the data dips used by IVR flows.

use std::time::Instant;

use axum::Json;
use axum::extract::Query;
use strowger_api as api;
use strowger_api::ops::LookupQuery;
use strowger_model::ids::{LookupName, TenantId};
use strowger_model::ivr::flow::IvrInput;
use strowger_model::limits::LOOKUP_KEY_BYTES;
use strowger_service::error::ApiError;
use strowger_service::reader::Unscoped;
use strowger_service::{NodeContext, tenant};
use strowger_site::simulation::SimulatedLookup;

use crate::limits;

pub async fn test(
    Unscoped(context): Unscoped,
    Query(query): Query<LookupQuery>,
) -> Result<Json<api::LookupTest>, ApiError> {
    if !(1..=LOOKUP_KEY_BYTES).contains(&query.key.len()) {
        let next = "for example, name=orders&key=471100";
        return Err(ApiError::bad_request("the lookup key is missing or too long", next));
    }
    let tenant = tenant(&context.state.read());
    let result = match (tenant, context.facade.lookups()) {
        (Some(tenant), Some(lookups)) => lookups.test(&tenant, &query.name, &query.key).await,
        _ => None,
    };
    let result = result.ok_or_else(|| {
        let site = context.site().unwrap_or_default();
        let known = site.lookups.keys().map(LookupName::as_str);
        ApiError::unknown_name("lookup", &query.name, known)
    })?;
    Ok(Json(result))
}

/// Resolves a simulated caller's data dips; must run on a blocking thread. After a few seconds, further lookups are
/// skipped and return no input, since the CLI will not wait much longer for the whole simulation.
pub(crate) fn dry_run_resolver(
    context: &NodeContext,
    tenant: &TenantId,
) -> impl Fn(&SimulatedLookup) -> IvrInput + Send + use<> {
    let (lookups, tenant) = (context.facade.lookups(), tenant.clone());
    let (runtime, deadline) = (tokio::runtime::Handle::current(), Instant::now() + limits::LOOKUP_TEST_TIMEOUT);
    move |lookup: &SimulatedLookup| {
        let in_time = Instant::now() < deadline;
        let Some(lookups) = lookups.clone().filter(|_| in_time) else {
            return IvrInput::NoInput;
        };
        match lookup.clone() {
            SimulatedLookup::Value(request) => runtime.block_on(lookups.query(tenant.clone(), request)),
            SimulatedLookup::SecureDtmf(request) => runtime.block_on(lookups.query_sensitive(tenant.clone(), request)),
        }
    }
}
