//! The `queue_log` export.

use std::sync::Arc;

use axum::extract::{Query, State};
use strowger_api::ops::LogPeriod;
use strowger_core::time::TimeMs;
use strowger_service::NodeContext;
use strowger_service::crm::customers::{desk, reading};
use strowger_service::error::Refused;
use strowger_service::security::access_scope::Thing;
use strowger_service::security::principal::Bearer;
use strowger_service::statistics::queue_log::Export;
use strowger_statistics::{relative_moment, zone_of};

pub async fn export_queue_log(
    State(context): State<Arc<NodeContext>>,
    Query(period): Query<LogPeriod>,
) -> Result<String, Refused> {
    let (tenant, site) = desk(&context)?;
    let (now, bearer) = (context.now(), Bearer::present()?);
    let (zone, agents) = {
        let state = context.state.read();
        let visible = site
            .agents
            .keys()
            .filter(|id| bearer.scope.sees(&state, Thing::Agent(id.as_str())));
        (zone_of(&state, &tenant), visible.cloned().collect())
    };
    let parse = |text: &str| -> Result<TimeMs, Refused> {
        let next = "use a date such as 2026-03-01, an RFC 3339 time, \"today\" or \"yesterday\"";
        relative_moment(text, now, &zone)
            .ok_or_else(|| Refused::bad_request(format!("invalid time {text:?}"), next))
    };
    let from = parse(period.from.as_deref().unwrap_or("today"))?;
    let to = period.to.as_deref().map_or(Ok(now.plus(1)), parse)?;
    if to <= from {
        return Err(Refused::bad_request(
            "the period is empty",
            "set `from` to a time before `to`",
        ));
    }
    let export = Export {
        period: from..to,
        bearer,
        site,
        agents,
    };
    reading(&context, move |rows| export.write(rows)).await?
}
