//! Simulates a call through an IVR menu or flow.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::Query;
use strowger_api as api;
use strowger_api::ops::FlowTestQuery;
use strowger_model::ids::{FlowName, HoursName, MenuName};
use strowger_model::ivr::flow::bot::BotReport;
use strowger_service::error::ApiError;
use strowger_service::name_lookup::JsonResult;
use strowger_service::reader::Unscoped;
use strowger_service::view::pbx::route::HoursAt;
use strowger_site::simulation::SimulatedCaller;

use super::lookups;
use crate::api::pbx::route_test::requested_time;

fn bot_report(query: &FlowTestQuery) -> Result<BotReport, ApiError> {
    let result = query.bot.as_deref().unwrap_or("completed");
    let status = strowger_site::simulation::parse_bot_result(result).ok_or_else(|| {
        ApiError::bad_request(format!("invalid bot result \"{result}\""), strowger_site::simulation::BOT_RESULTS_HINT)
    })?;
    let mut report = BotReport { status, ..BotReport::default() };
    for pair in query.bot_data.iter().flat_map(|text| text.split_terminator(',')) {
        let (name, value) = pair
            .split_once('=')
            .ok_or_else(|| ApiError::bad_request(format!("invalid bot variable \"{pair}\""), "use NAME=VALUE"))?;
        report.data.insert(name.to_owned(), value.to_owned());
    }
    Ok(report)
}

pub async fn flow(Unscoped(context): Unscoped, Query(query): Query<FlowTestQuery>) -> JsonResult<api::FlowTest> {
    let (site, zone) = (context.site()?, context.zone());
    let at = requested_time(&context, query.at.as_ref(), &zone)?;
    let script = strowger_site::simulation::find_script(&site, &query.name).ok_or_else(|| {
        let menus = site.menus.keys().map(MenuName::as_str);
        let known = menus.chain(site.flows.keys().map(FlowName::as_str));
        ApiError::unknown_name("IVR menu or flow", &query.name, known)
    })?;
    let bot = bot_report(&query)?;
    let digits = query.digits.unwrap_or_default();
    if !strowger_site::simulation::is_dtmf_sequence(&digits) {
        let what = format!("invalid DTMF digits \"{digits}\"");
        return Err(ApiError::bad_request(what, "for example, keys=1,2"));
    }
    let task_site = Arc::clone(&site);
    let hours = tokio::task::spawn_blocking(move || HoursAt::new(&task_site, at)).await?;
    let open: BTreeSet<HoursName> = {
        let state = context.state.read();
        let names = site.hours.keys();
        let open = names.filter(|name| hours.is_open(&state, &site, name));
        open.cloned().collect()
    };
    let caller =
        SimulatedCaller { data: Default::default(), number: query.from, keys: digits, is_silent: query.silent, bot };
    let resolver = lookups::dry_run_resolver(&context, &site.tenant);
    let simulation = tokio::task::spawn_blocking(move || {
        let is_open = |name: &HoursName| open.contains(name);
        strowger_site::simulation::simulate(&site, script, caller, (&is_open, &resolver))
    });
    Ok(Json(simulation.await?))
}
