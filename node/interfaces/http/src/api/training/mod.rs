//! Training calls: ringing a trainee, the list of calls, and totals by agent.

use axum::Json;
use axum::extract::Query;
use strowger_analytics::statistics::StatsGrouping;
use strowger_api as api;
use strowger_api::ops::TrainingQuery;
use strowger_background::reporting::training;
use strowger_model::command::Command;
use strowger_model::ids::AgentId;
use strowger_model::limits::DAY_MS;
use strowger_model::time::TimeMs;
use strowger_model::training::TrainingRow;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::Reader;
use strowger_service::security::access_scope::ScopedResource;
use strowger_service::security::principal::set_audit_target;

use super::call::cdrs::parse_time;
use super::call::dial::originate;

routes! {
    training_call => start,
    training_list => list,
    training_report => report,
}

const DEFAULT_PERIOD_MS: u64 = 30 * DAY_MS;

pub async fn start(reader: Reader, Body(new): Body<api::NewTrainingCall>) -> Result<Json<serde_json::Value>, ApiError> {
    let agent = reader.resolve_filter(StatsGrouping::Agent, Some(new.agent.as_str()))?;
    let agent = agent.filter(|agent| reader.can_view(ScopedResource::Agent(agent)));
    let (agent, site) =
        agent.zip(reader.site().ok()).ok_or_else(|| ApiError::not_found(format!("agent {}", new.agent)))?;
    if !site.training.contains_key(&new.scenario) {
        let known: Vec<&str> = site.training.keys().map(String::as_str).collect();
        let next = match known.is_empty() {
            true => "add a [[training]] section to the site file".to_owned(),
            false => format!("use one of: {}", known.join(", ")),
        };
        return Err(ApiError::bad_request(
            format!("unknown training scenario \"{:.64}\"", new.scenario),
            next.as_str(),
        ));
    }
    set_audit_target(&format!("{agent} {}", new.scenario));
    let command = Command::TrainingCall(site.tenant.clone(), AgentId::from(agent), new.scenario);
    let call = originate(&reader, &command).await?;
    Ok(Json(serde_json::json!({ "call": call.to_string() })))
}

pub async fn list(
    reader: Reader,
    Query(query): Query<TrainingQuery>,
) -> Result<Json<Vec<api::TrainingCall>>, ApiError> {
    let agent = reader.resolve_filter(StatsGrouping::Agent, query.agent.as_deref())?;
    let zone = reader.zone();
    let to = parse_time(query.to.as_deref(), &zone)?;
    let from =
        parse_time(query.from.as_deref(), &zone)?.unwrap_or(to.unwrap_or(reader.now()).before(DEFAULT_PERIOD_MS));
    let period = from..to.unwrap_or(TimeMs(u64::MAX));
    reader
        .blocking(move |reader| {
            let mut calls: Vec<_> = reader
                .scan::<TrainingRow>(Vec::new(), None)
                .filter(|row| period.contains(&row.started_at))
                .filter(|row| agent.iter().all(|id| row.training.agent.as_str() == id))
                .map(|row| reader.training_call(row))
                .collect();
            calls.reverse();
            calls
        })
        .await
        .map(Json)
}

pub async fn report(reader: Reader, query: Query<TrainingQuery>) -> Result<Json<Vec<api::TrainingTotals>>, ApiError> {
    let Json(calls) = list(reader, query).await?;
    Ok(Json(training::totals(&calls)))
}
