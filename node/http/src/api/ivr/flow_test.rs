//! Simulates a call through an IVR menu or flow.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Query, State};
use serde::Deserialize;
use strowger_api as api;
use strowger_core::ids::{FlowName, HoursName, MenuName};
use strowger_core::ivr::flow::bot::BotReport;
use strowger_service::NodeContext;
use strowger_service::error::Refused;
use strowger_service::view::pbx::route::HoursAt;
use strowger_site::walk::Walker;

use super::lookups;
use crate::api::pbx::route_test::{site_in_force, time_asked};

type Shared = State<Arc<NodeContext>>;
type One<T> = Result<Json<T>, Refused>;

/// IVR test parameters.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
pub struct Walk {
    /// The IVR menu or flow: `main`, or `menu:main` if a flow has the same name.
    name: String,
    /// All DTMF digits that the caller enters, with a comma for each pause.
    keys: Option<String>,
    /// Call time: RFC 3339, or a date or time in the tenant's time zone. Defaults to now.
    at: Option<String>,
    /// Caller ID for the flow's lookups. Unknown by default.
    from: Option<String>,
    /// Simulates a caller who stays silent at recording steps.
    #[serde(default)]
    silent: bool,
    /// Mock result of bot steps: `completed` (default), `failed` or a handover destination.
    bot: Option<String>,
    /// Mock variables of bot steps, such as `intent=billing,order=4711`.
    bot_data: Option<String>,
}

impl Walk {
    fn bot_report(&self) -> Result<BotReport, Refused> {
        let result = self.bot.as_deref().unwrap_or("completed");
        let status = strowger_site::walk::bot_result(result).ok_or_else(|| {
            Refused::bad_request(
                format!("invalid bot result \"{result}\""),
                strowger_site::walk::BOT_RESULTS,
            )
        })?;
        let mut report = BotReport {
            status,
            ..BotReport::default()
        };
        for pair in self
            .bot_data
            .iter()
            .flat_map(|text| text.split_terminator(','))
        {
            let (name, value) = pair.split_once('=').ok_or_else(|| {
                Refused::bad_request(format!("invalid bot variable \"{pair}\""), "use NAME=VALUE")
            })?;
            report.data.insert(name.to_owned(), value.to_owned());
        }
        Ok(report)
    }
}

/// Simulates a call through an IVR menu or flow. No call is placed, but lookups are executed.
#[utoipa::path(get, path = "/v1/flow", params(Walk),
    responses((status = 200, body = api::FlowTest), (status = 400, body = api::ErrorBody),
        (status = 404, body = api::ErrorBody)))]
pub async fn flow(State(context): Shared, Query(walk): Query<Walk>) -> One<api::FlowTest> {
    let (site, zone) = site_in_force(&context)?;
    let at = time_asked(&context, walk.at.as_ref(), &zone)?;
    let script = strowger_site::walk::named(&site, &walk.name).ok_or_else(|| {
        let menus = site.menus.keys().map(MenuName::as_str);
        let known = menus.chain(site.flows.keys().map(FlowName::as_str));
        Refused::unknown("IVR menu or flow", &walk.name, known)
    })?;
    let bot = walk.bot_report()?;
    let keys = walk.keys.unwrap_or_default();
    if !strowger_site::walk::are_keys(&keys) {
        let what = format!("invalid DTMF digits \"{keys}\"");
        return Err(Refused::bad_request(what, "for example, keys=1,2"));
    }
    let own = Arc::clone(&site);
    let hours = tokio::task::spawn_blocking(move || HoursAt::new(&own, at));
    let hours = hours
        .await
        .map_err(|error| strowger_service::commit::defect(&error))?;
    let open: BTreeSet<HoursName> = {
        let state = context.state.read();
        let names = site.hours.keys();
        let open = names.filter(|name| hours.is_open(&state, &site, name));
        open.cloned().collect()
    };
    let walker = Walker {
        data: Default::default(),
        number: walk.from,
        keys,
        is_silent: walk.silent,
        bot,
    };
    let look_up = lookups::for_walker(&context, &site.tenant);
    let walking = tokio::task::spawn_blocking(move || {
        let is_open = |name: &HoursName| open.contains(name);
        strowger_site::walk::walk(&site, script, walker, (&is_open, &look_up))
    });
    let walked = walking.await;
    Ok(Json(walked.map_err(|error| {
        strowger_service::commit::defect(&error)
    })?))
}
