//! Training calls: ringing a trainee, the list of calls, and totals by agent.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Query, State};
use strowger_api as api;
use strowger_api::ops::TrainingQuery;
use strowger_core::ids::AgentId;
use strowger_core::limits::DAY_MS;
use strowger_core::state::command::{Command, Reply};
use strowger_core::time::TimeMs;
use strowger_core::training::Training;
use strowger_reporting::training;
use strowger_service::NodeContext;
use strowger_service::commit::{commit, unexpected};
use strowger_service::crm::customers::reading;
use strowger_service::error::{Body, Refused};
use strowger_service::security::access_scope::Thing;
use strowger_service::security::principal::{about, scope};
use strowger_statistics::Of;

use super::call::cdrs::{moment, site, zone};
use crate::limits;

routes! {
    training_call => start,
    training_list => list,
    training_report => report,
}

type Shared = State<Arc<NodeContext>>;

const DEFAULT_PERIOD_MS: u64 = 30 * DAY_MS;

pub async fn start(
    State(context): Shared,
    Body(new): Body<api::NewTrainingCall>,
) -> Result<Json<serde_json::Value>, Refused> {
    let agent = context.named(Of::Agent, Some(new.agent.as_str()))?;
    let agent = agent.filter(|agent| scope().sees(&context.state.read(), Thing::Agent(agent)));
    let (agent, site) = agent
        .zip(site(&context))
        .ok_or_else(|| Refused::not_found(format!("agent {}", new.agent)))?;
    if !site.training.contains_key(&new.scenario) {
        let known: Vec<&str> = site.training.keys().map(String::as_str).collect();
        let next = match known.is_empty() {
            true => "add a [[training]] section to the site file".to_owned(),
            false => format!("use one of: {}", known.join(", ")),
        };
        return Err(Refused::bad_request(
            format!("unknown training scenario \"{:.64}\"", new.scenario),
            next.as_str(),
        ));
    }
    about(&format!("{agent} {}", new.scenario));
    let command = Command::TrainingCall(site.tenant.clone(), AgentId::from(agent), new.scenario);
    match commit(&context, &command, limits::COMMIT_DEADLINE).await? {
        Reply::Call { call, .. } => Ok(Json(serde_json::json!({ "call": call.to_string() }))),
        other => Err(unexpected(&other)),
    }
}

pub async fn list(
    State(context): Shared,
    Query(query): Query<TrainingQuery>,
) -> Result<Json<Vec<api::TrainingCall>>, Refused> {
    let (agent, zone, scope) = (
        context.named(Of::Agent, query.agent.as_deref())?,
        zone(&context),
        scope(),
    );
    let to = moment(query.to.as_deref(), &zone)?;
    let from = moment(query.from.as_deref(), &zone)?
        .unwrap_or(to.unwrap_or(context.now()).before(DEFAULT_PERIOD_MS));
    let is_wanted = move |call, one: &Training| {
        scope.sees_training(call, one)
            && agent
                .as_deref()
                .is_none_or(|agent| one.agent.as_str() == agent)
    };
    let period = from..to.unwrap_or(TimeMs(u64::MAX));
    reading(&context, move |rows| {
        training::calls(rows, period, is_wanted)
    })
    .await
    .map(Json)
}

pub async fn report(
    context: Shared,
    query: Query<TrainingQuery>,
) -> Result<Json<Vec<api::TrainingTotals>>, Refused> {
    let Json(calls) = list(context, query).await?;
    Ok(Json(training::totals(&calls)))
}
