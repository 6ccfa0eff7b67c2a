//! Skipping required customer fields at wrap-up.

use axum::Json;
use axum::extract::Path;
use serde_json::{Value, json};
use strowger_api as api;
use strowger_model::acd::agent::AgentRow;
use strowger_model::command::CrmChange;
use strowger_model::desktop::notes::FieldSkipReason;
use strowger_platform::operator_error::code;
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency::prepare_response;
use strowger_service::reader::Reader;

use crate::api::commands::parse_call_id;

pub async fn skip(
    reader: Reader,
    Path(id): Path<String>,
    Body(request): Body<api::FieldSkipRequest>,
) -> Result<Json<Value>, ApiError> {
    reader.require_level(3, "skipping required fields")?;
    reader.check_rate_limit()?;
    let reason = FieldSkipReason::from_name(&request.reason)
        .filter(|reason| *reason != FieldSkipReason::NoneGiven)
        .ok_or_else(|| {
            let what = format!("invalid skip reason \"{:.40}\"", request.reason);
            ApiError::bad_request(what, "use refused, unknown, disconnected or not_applicable")
        })?;
    let agent = reader.agent_row(&id).ok_or_else(|| ApiError::not_found(format!("agent {id:.80}")))?;
    let call = match (request.call, &agent.desktop.last) {
        (Some(call), _) => parse_call_id(call)?,
        (None, Some(last)) if !last.missing_fields.is_empty() => last.call,
        (None, _) => {
            let what = format!("agent {id} has no required fields to skip");
            return Err(ApiError::new(code::REFUSED, what, "skip them during wrap-up"));
        }
    };
    reader.permit_call_write(call)?;
    let response = json!({ "call": call.to_string() });
    prepare_response(&response);
    let key = (agent.tenant, agent.id);
    reader.propose(None, CrmChange::SkipFields(key.1.clone(), call, reason)).await?;
    reader.wait_applied::<AgentRow>(&key, |row| row.is_none_or(|row| row.missing_fields().is_empty())).await;
    Ok(Json(response))
}
