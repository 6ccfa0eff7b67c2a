//! Calls that begin by command.

use axum::Json;
use strowger_api::CommandOutcome;
use strowger_core::call::Caller;
use strowger_core::call::data::Variables;
use strowger_core::ids::{Extension, TenantId};
use strowger_core::pbx::dial_plan::FeatureCode;
use strowger_core::security::access::Role;
use strowger_core::state::command::{Command, Dial, Reply};
use strowger_dialplan::directory::called;
use strowger_platform::fault::{Fault, code};
use strowger_platform::masking::HIDDEN;
use strowger_service::NodeContext;
use strowger_service::commit::{commit, unexpected};
use strowger_service::error::Refused;
use strowger_service::security::access_scope::AccessScope;
use strowger_service::security::principal::Bearer;

use crate::api::pbx::forwarding;
use crate::limits;

/// True for somebody who may open the microphone of a phone: the agent who sits there, or an
/// administrator.
fn may_open(context: &NodeContext, bearer: &Bearer, extension: &str) -> bool {
    let AccessScope::Agent(agent, _) = &bearer.scope else {
        return bearer.role == Role::Admin;
    };
    let state = context.state.read();
    let mut agents = state.agents.values();
    agents.any(|row| {
        let station = row.extension.as_ref().filter(|_| row.signed_in);
        row.id == *agent && station.is_some_and(|station| station.as_str() == extension)
    })
}

/// Rings a phone at which the exchange plays or speaks something, and answers with the call.
pub(crate) async fn ring(
    context: &NodeContext,
    tenant: TenantId,
    wish: Dial,
) -> Result<Json<serde_json::Value>, Refused> {
    let command = Command::Dial {
        id: String::new(),
        tenant,
        wish,
    };
    match commit(context, &command, limits::COMMIT_DEADLINE).await? {
        Reply::Call { call, .. } => Ok(Json(serde_json::json!({ "call": call.to_string() }))),
        other => Err(unexpected(&other)),
    }
}

/// The number that is meant. The last caller of an agent can be called again by the code for that, and also
/// by somebody who is shown only the end of the number.
fn called_again(
    context: &NodeContext,
    (bearer, tenant, extension): (&Bearer, &TenantId, &str),
    to: String,
) -> Result<String, Refused> {
    let is_hidden = to.contains(HIDDEN) && !bearer.mask.is_open();
    let state = context.state.read();
    let code = state
        .site(tenant)
        .and_then(|site| FeatureCode::of(site, &to));
    if code != Some(FeatureCode::CallAgain) && !is_hidden {
        return Ok(to);
    }
    let station = (tenant.clone(), Extension::from(extension));
    let last = state.last_caller(&station);
    // Agents see no other numbers that end like this one. Supervisors may mean somebody else.
    let is_agent = matches!(bearer.scope, AccessScope::Agent(..));
    let last = last.filter(|last| !is_hidden || is_agent && bearer.mask.text(last) == to.as_str());
    last.map(str::to_owned).ok_or_else(|| {
        let next = match is_hidden {
            true => "the number is masked: schedule a callback instead",
            false => "dial the full number",
        };
        Refused::bad_request(format!("cannot resolve {to} to a number"), next)
    })
}

/// Begins a call from an extension to a number, and answers with the call.
pub async fn dial(
    context: &NodeContext,
    (id, tenant): (String, TenantId),
    (extension, to): (String, String),
    auto_answer: bool,
    data: Variables,
) -> Result<Json<CommandOutcome>, Refused> {
    let bearer = Bearer::present()?;
    if auto_answer && !may_open(context, &bearer, &extension) {
        let what = format!(
            "token {} may not auto-answer another user's phone",
            bearer.name
        );
        let next = "omit auto_answer, or use the agent's token";
        return Err(Refused(Fault::new(code::FORBIDDEN, what, next)));
    }
    if to.len() > limits::USER_BYTES_MAX {
        let what = "the number is too long";
        return Err(Refused::bad_request(what, "enter the number as dialled"));
    }
    let to = called_again(context, (&bearer, &tenant, &extension), to)?;
    let to = forwarding::as_written(context, vec![to]).await;
    let to = to.into_iter().next().unwrap_or_default();
    let extension = Extension::from(extension);
    let site = context.state.read().site(&tenant).cloned();
    let from = Caller::at_extension(extension.clone());
    let wish = Dial {
        extension,
        called: site.and_then(|site| called(&site, &from, &to)),
        to,
        auto_answer,
        plays: None,
        says: None,
        data,
    };
    let command = Command::Dial {
        id: id.clone(),
        tenant,
        wish,
    };
    match commit(context, &command, limits::COMMIT_DEADLINE).await? {
        Reply::Call { call, .. } => Ok(Json(CommandOutcome {
            id,
            outcome: "done".to_owned(),
            error: None,
            call: Some(call.to_string()),
            later: false,
        })),
        other => Err(unexpected(&other)),
    }
}
