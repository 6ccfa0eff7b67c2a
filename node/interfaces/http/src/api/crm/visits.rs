//! On-site visits.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_model::crm::Direction;
use strowger_model::crm::interaction::OnSiteVisit;
use strowger_model::ids::AgentId;
use strowger_model::limits::DAY_MS;
use strowger_platform::secrets::generate_token_secret;
use strowger_service::crm::customers::non_blank;
use strowger_service::desktop::notes;
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency::pinned;
use strowger_service::reader::Reader;

use crate::api::call::cdrs::parse_time;

/// The sender's clock may be this far ahead.
const CLOCK_SKEW_MS: u64 = 60_000;

pub async fn record(
    reader: Reader,
    Path(id): Path<String>,
    Body(request): Body<api::NewVisit>,
) -> Result<Json<api::Interaction>, ApiError> {
    reader.require_level(3, "recording visits")?;
    reader.check_rate_limit()?;
    let customer = reader.customer(&id).ok_or_else(|| ApiError::not_found(format!("customer {id:.80}")))?.profile;
    let reference = non_blank(request.reference);
    if reference.is_some() && reader.agent().is_some() {
        return Err(reader.forbid("may not replace visits by `reference`"));
    }
    let at = parse_time(request.at.as_deref(), &reader.zone())?.unwrap_or_else(|| reader.now());
    if at > reader.now().plus(CLOCK_SKEW_MS) {
        return Err(ApiError::bad_request("the visit is in the future", "book an appointment instead"));
    }
    let duration_ms = u64::from(request.minutes.unwrap_or(0)) * 60_000;
    if duration_ms > DAY_MS {
        return Err(ApiError::bad_request("the visit is longer than a day", "use at most 1440 minutes"));
    }
    let direction = Direction::from_name(request.direction.as_deref().unwrap_or("in"))
        .ok_or_else(|| ApiError::bad_request("invalid direction", "use in or out"))?;
    let (site, outcome) = (reader.site()?, non_blank(request.outcome));
    let known: Vec<&str> = site.outcomes_for(customer.client.as_ref()).map(String::as_str).collect();
    if let Some(name) = outcome.as_deref().filter(|name| !known.contains(name)) {
        return Err(ApiError::unknown_name("outcome", name, known.iter().copied()));
    }
    let visit = OnSiteVisit {
        customer: customer.id.clone(),
        reference: pinned("reference", reference.unwrap_or_else(generate_token_secret)),
        at: pinned("at", at),
        duration_ms,
        direction,
        agent: reader.agent().or(non_blank(request.agent).map(AgentId::from)),
        outcome,
        note: notes::sanitise(&request.note.unwrap_or_default())?,
    };
    reader.write_visit(visit).await.map(Json)
}
