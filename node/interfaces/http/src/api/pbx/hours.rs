//! Business hours.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_model::ids::HoursName;
use strowger_service::error::ApiError;
use strowger_service::name_lookup::{JsonResult, find_by_name};
use strowger_service::reader::Unscoped;
use strowger_service::view;

pub async fn all_hours(Unscoped(context): Unscoped) -> Json<Vec<api::Hours>> {
    let now = context.now();
    Json(view::pbx::hours(&context.state.read(), now))
}

pub async fn hours(Unscoped(context): Unscoped, Path(name): Path<String>) -> JsonResult<api::Hours> {
    let now = context.now();
    let list = view::pbx::hours(&context.state.read(), now);
    find_by_name(list, "hours", &name, |hours| &hours.name)
}

pub async fn hours_day(
    Unscoped(context): Unscoped,
    Path((name, date)): Path<(String, String)>,
) -> JsonResult<api::HoursDay> {
    let day = date.parse::<jiff::civil::Date>().map_err(|_| {
        let what = format!("invalid date \"{date}\"");
        ApiError::bad_request(what, "use a date such as 2027-01-01")
    })?;
    let site = context.site().ok();
    let spec = site.as_ref().and_then(|site| site.hours.get(&HoursName::from(name.as_str())));
    let spec = spec.ok_or_else(|| {
        let known = site.iter().flat_map(|site| site.hours.keys());
        ApiError::unknown_name("hours", &name, known.map(HoursName::as_str))
    })?;
    Ok(Json(view::pbx::hours_day(&name, spec, day)))
}
