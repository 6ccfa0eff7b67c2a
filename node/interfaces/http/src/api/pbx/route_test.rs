//! Tests how a call would be routed.

use std::sync::Arc;

use axum::Json;
use axum::extract::Query;
use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_api::ops::RouteTestQuery;
use strowger_model::ids::TrunkName;
use strowger_model::time::TimeMs;
use strowger_service::NodeContext;
use strowger_service::error::ApiError;
use strowger_service::name_lookup::JsonResult;
use strowger_service::reader::Unscoped;
use strowger_service::view::pbx::route::RouteDryRun;

use crate::limits;

/// Parses a request's time, defaulting to now.
pub(crate) fn requested_time(context: &NodeContext, at: Option<&String>, zone: &TimeZone) -> Result<TimeMs, ApiError> {
    let Some(text) = at else {
        return Ok(context.now());
    };
    strowger_analytics::statistics::parse_time(text, zone).ok_or_else(|| {
        let next = "use a time such as 2026-11-22T09:00 or 2026-11-22T09:00:00Z";
        ApiError::bad_request(format!("invalid time \"{text}\""), next)
    })
}

pub async fn route(Unscoped(context): Unscoped, Query(query): Query<RouteTestQuery>) -> JsonResult<api::RouteTest> {
    let (site, zone) = (context.site()?, context.zone());
    let is_number = |text: &str| (1..=limits::USER_BYTES_MAX).contains(&text.len());
    if !is_number(&query.from) || !is_number(&query.to) {
        let next = "for example, from=1001&to=4008";
        return Err(ApiError::bad_request("a number is missing or too long", next));
    }
    let at = requested_time(&context, query.at.as_ref(), &zone)?;
    let task_site = Arc::clone(&site);
    let dry_run = tokio::task::spawn_blocking(move || RouteDryRun::new(&task_site, &query.from, &query.to, at)).await?;
    let mut result = dry_run.evaluate(&context.state.read(), &site);
    let is_emergency = result.destination.starts_with("emergency:");
    if !is_emergency && context.is_partitioned() {
        result.rejection = Some("no quorum: new calls get 503 (SW0605)".to_owned());
    } else if !is_emergency && !context.state.read().has_disk_quorum() {
        result.rejection = Some("disks are full: new calls get 503 (SW0126)".to_owned());
    }
    for trunk in &mut result.trunks {
        if context.is_partitioned() {
            "unknown".clone_into(&mut trunk.state);
        }
        let spec = site.trunks.get(&TrunkName::from(trunk.name.as_str()));
        let destinations = spec.into_iter().flat_map(|spec| &spec.destinations);
        let addresses = destinations.flat_map(|to| context.facade.resolved_addresses(&to.value));
        trunk.addresses = addresses.collect();
    }
    Ok(Json(result))
}
