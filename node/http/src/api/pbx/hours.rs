//! Business hours.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use strowger_api as api;
use strowger_core::ids::HoursName;
use strowger_service::error::Refused;
use strowger_service::{NodeContext, view};

use crate::api::named::one;

type Shared = State<Arc<NodeContext>>;
type One<T> = Result<Json<T>, Refused>;

/// Lists business hours schedules.
#[utoipa::path(get, path = "/v1/hours", responses((status = 200, body = [api::Hours])))]
pub async fn all_hours(State(context): Shared) -> Json<Vec<api::Hours>> {
    let now = context.now();
    Json(view::pbx::hours(&context.state.read(), now))
}

/// Returns a business hours schedule.
#[utoipa::path(get, path = "/v1/hours/{name}", params(("name" = String, Path)),
    responses((status = 200, body = api::Hours), (status = 404, body = api::ErrorBody)))]
pub async fn hours(State(context): Shared, Path(name): Path<String>) -> One<api::Hours> {
    let now = context.now();
    let list = view::pbx::hours(&context.state.read(), now);
    one(list, "hours", &name, |hours| &hours.name)
}

/// Returns the business hours for a past or future date, according to the active site configuration.
#[utoipa::path(get, path = "/v1/hours/{name}/days/{date}",
    params(("name" = String, Path), ("date" = String, Path)),
    responses((status = 200, body = api::HoursDay), (status = 400, body = api::ErrorBody),
        (status = 404, body = api::ErrorBody)))]
pub async fn hours_day(
    State(context): Shared,
    Path((name, date)): Path<(String, String)>,
) -> One<api::HoursDay> {
    let day = date.parse::<jiff::civil::Date>().map_err(|_| {
        let what = format!("invalid date \"{date}\"");
        Refused::bad_request(what, "use a date such as 2027-01-01")
    })?;
    let site = {
        let state = context.state.read();
        strowger_service::tenant(&state).and_then(|tenant| state.site(&tenant).cloned())
    };
    let spec = site.as_ref().and_then(|site| {
        let found = site.hours.iter().find(|(own, _)| own.as_str() == name);
        found.map(|(_, spec)| spec)
    });
    let spec = spec.ok_or_else(|| {
        let known = site.iter().flat_map(|site| site.hours.keys());
        Refused::unknown("hours", &name, known.map(HoursName::as_str))
    })?;
    Ok(Json(view::pbx::hours_day(&name, spec, day)))
}
