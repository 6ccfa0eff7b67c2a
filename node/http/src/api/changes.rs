//! Commands and invitations: proposed, then answered with what was committed.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::{Path, State};
use serde::Deserialize;
use strowger_api as api;
use strowger_cluster::MemberError;
use strowger_core::acd::agent::Activity;
use strowger_core::call::CallRow;
use strowger_core::ids::{
    AgentId, CallId, CustomerId, Extension, HoursName, NodeId, TenantId, TrunkName,
};
use strowger_core::state::command::{Action, Command, Refusal};
use strowger_core::time::TimeMs;
use strowger_platform::fault::{Fault, code};
use strowger_service::access_scope::AccessScope;
use strowger_service::commit::{WORDS_MAX, applied, commit, note};
use strowger_service::error::{Body, Refused};
use strowger_service::principal::scope;
use strowger_service::{NodeContext, tenant};

use super::board::permit_callback;
use super::{at_hand, dial, forwarding, listening, tasks, workplace};
use crate::limits;

type Shared = State<Arc<NodeContext>>;

/// Executes a command.
#[utoipa::path(post, path = "/v1/commands", request_body = api::Command,
    responses((status = 200, body = api::CommandOutcome), (status = 404, body = api::ErrorBody),
        (status = 409, body = api::ErrorBody), (status = 503, body = api::ErrorBody)))]
pub async fn command(
    State(context): Shared,
    Body(command): Body<api::Command>,
) -> Result<Json<api::CommandOutcome>, Refused> {
    let api::Command { id, action } = command;
    if id.is_empty() || id.chars().count() > WORDS_MAX {
        return Err(Refused::bad_request(
            "the command id is empty or too long",
            "use 1 to 128 characters",
        ));
    }
    context.permit_command(&action)?;
    context.count_command(&action)?;
    super::call_data::validate(&context, &action)?;
    let tenant = tenant(&context.state.read()).unwrap_or_else(|| TenantId::from(""));
    if let api::Action::CallCustomer { call, customer } = action {
        let with = (call_named(call)?, customer.map(CustomerId::from));
        workplace::attach(&context, (id.clone(), tenant), with).await?;
        return Ok(done(id));
    }
    if let api::Action::CallDial {
        extension,
        to,
        auto_answer,
        data,
    } = action
    {
        return dial::dial(&context, (id, tenant), (extension, to), auto_answer, data).await;
    }
    if workplace::writes(&action) {
        workplace::write(&context, (id.clone(), tenant), action).await?;
        return Ok(done(id));
    }
    if tasks::works_off(&action) || at_hand::serves(&action) {
        let given = (id.clone(), tenant);
        let begun = match tasks::works_off(&action) {
            true => tasks::work_off(&context, given, action).await?,
            false => at_hand::serve(&context, given, action).await?,
        };
        let mut answer = done(id);
        answer.0.call = begun.map(|call| call.to_string());
        return Ok(answer);
    }
    permit_answer(&context, &action)?;
    permit_callback(&context, &action)?;
    let later = begins_later(&context, &action);
    listening::note(&context, &action);
    let action = forwarding::dialled(&context, action).await;
    let action = passed_on(&context, action).await?;
    let action = wanted(action, context.now())?;
    if let Action::Forget { node } = action {
        // The group is changed before the command below could refuse a revoked token.
        note(&context).await?;
        remove(&context, node).await?;
    }
    let parked = match &action {
        Action::Park { call, .. } => Some(*call),
        _ => None,
    };
    let act = Command::Act {
        id: id.clone(),
        tenant,
        action,
    };
    commit(&context, &act, limits::COMMIT_DEADLINE).await?;
    if let Some(call) = parked {
        // The next question is where.
        let is_there = |row: &CallRow| row.parked_at().is_some();
        applied(&context, |state| {
            state.calls.get(&call).is_none_or(is_there)
        })
        .await;
    }
    let mut answer = done(id);
    answer.0.later = later;
    Ok(answer)
}

/// Refuses an agent who would connect the party on hold, take it back or join it, for somebody else.
fn permit_answer(context: &NodeContext, action: &api::Action) -> Result<(), Refused> {
    let (api::Action::CallComplete { call }
    | api::Action::CallReconnect { call }
    | api::Action::CallJoin { call, to: None, .. }) = action
    else {
        return Ok(());
    };
    let state = context.state.read();
    let row = call.parse().ok();
    let row = row.and_then(|id: CallId| state.calls.get(&id));
    if row.is_none_or(|row| scope().asks_in(&state, row)) {
        return Ok(());
    }
    let what = format!("another party started the consult in {call}");
    Err(Refused::by_state(&Refusal::Conflict(what)))
}

/// A transfer with its number as the site writes it, and with the extension that passes the other
/// party on: an agent cannot do that for somebody else.
async fn passed_on(context: &NodeContext, mut action: api::Action) -> Result<api::Action, Refused> {
    let (to, by) = match &mut action {
        api::Action::CallTransfer { to, by, .. } => (Some(to), by),
        api::Action::CallPark { by, .. } => (None, by),
        api::Action::CallJoin { to, by, .. } => (to.as_mut(), by),
        _ => return Ok(action),
    };
    if let AccessScope::Agent(own) = scope() {
        let state = context.state.read();
        let mut agents = state.agents.values().filter(|agent| agent.id == own);
        let extension = agents.next().and_then(|agent| agent.extension.as_ref());
        *by = extension.map(ToString::to_string);
    }
    let Some(to) = to else {
        return Ok(action);
    };
    if !(1..=limits::USER_BYTES_MAX).contains(&to.len()) {
        let next = "use a number such as 1003 or 701";
        return Err(Refused::bad_request(
            "the number is missing or too long",
            next,
        ));
    }
    let found = forwarding::as_written(context, vec![std::mem::take(to)]).await;
    *to = found.into_iter().next().unwrap_or_default();
    Ok(action)
}

fn done(id: String) -> Json<api::CommandOutcome> {
    Json(api::CommandOutcome {
        id,
        outcome: "done".to_owned(),
        error: None,
        call: None,
        later: false,
    })
}

/// True for a pause or sign-out that waits until the agent's call is over.
fn begins_later(context: &NodeContext, action: &api::Action) -> bool {
    let (name, is_pause) = match action {
        api::Action::AgentPause { agent, .. } => (agent, true),
        api::Action::AgentSignOut { agent } => (agent, false),
        _ => return false,
    };
    let state = context.state.read();
    let mut rows = state.agents.values();
    let row = rows.find(|row| row.id.as_str() == name.as_str());
    row.is_some_and(|row| match row.activity {
        Activity::Offered(_) | Activity::Talking(_) => true,
        Activity::WrapUp(_) => is_pause,
        Activity::Idle => false,
    })
}

pub(super) fn call_named(call: String) -> Result<CallId, Refused> {
    call.parse()
        .map_err(|_| Refused::not_found(format!("live call {call}")))
}

fn callback_named(id: &str) -> Result<CallId, Refused> {
    id.parse()
        .map_err(|_| Refused::not_found(format!("callback {id}")))
}

/// Cancels a callback, including any attempt in progress.
#[utoipa::path(delete, path = "/v1/callbacks/{id}", params(("id" = String, Path)),
    responses((status = 200), (status = 404, body = api::ErrorBody),
        (status = 503, body = api::ErrorBody)))]
pub async fn withdraw(
    State(context): Shared,
    Path(id): Path<String>,
) -> Result<Json<serde_json::Value>, Refused> {
    let callback = callback_named(&id)?;
    let act = Command::Act {
        id: String::new(),
        tenant: tenant(&context.state.read()).unwrap_or_else(|| TenantId::from("")),
        action: Action::Withdraw { callback },
    };
    commit(&context, &act, limits::COMMIT_DEADLINE).await?;
    Ok(Json(serde_json::json!({ "id": id })))
}

fn wanted(action: api::Action, now: TimeMs) -> Result<Action, Refused> {
    let node = |text: String| {
        text.parse::<NodeId>()
            .map_err(|_| Refused::not_found(format!("node {text}")))
    };
    Ok(match action {
        api::Action::AgentSignIn { agent, extension } => Action::SignIn {
            agent: AgentId::from(agent),
            extension: extension.map(Extension::from),
        },
        api::Action::AgentSignOut { agent } => Action::SignOut {
            agent: AgentId::from(agent),
        },
        api::Action::AgentPause { agent, reason } => Action::Pause {
            agent: AgentId::from(agent),
            reason: reason.chars().take(WORDS_MAX).collect(),
        },
        api::Action::AgentReady { agent } => Action::Ready {
            agent: AgentId::from(agent),
        },
        api::Action::CallTransfer {
            call,
            to,
            by,
            consult,
        } => {
            let (call, by) = (call_named(call)?, by.map(Extension::from));
            if consult {
                Action::Consult { call, to, by }
            } else {
                Action::Transfer { call, to, by }
            }
        }
        api::Action::CallConnect {
            call,
            consult,
            extension,
        } => Action::Connect {
            call: call_named(call)?,
            consult: call_named(consult)?,
            by: Extension::from(extension),
        },
        api::Action::CallComplete { call } => Action::Complete {
            call: call_named(call)?,
        },
        api::Action::CallReconnect { call } => Action::Reconnect {
            call: call_named(call)?,
        },
        api::Action::CallListen { call, at, mode } => Action::Listen {
            call: call_named(call)?,
            at: Extension::from(at),
            mode: listening::mode(mode.as_deref())?,
        },
        api::Action::CallJoin { call, to, by } => Action::Join {
            call: call_named(call)?,
            to,
            by: by.map(Extension::from),
        },
        api::Action::CallRecord { call, on } => Action::Record {
            call: call_named(call)?,
            on,
        },
        api::Action::CallPark { call, place, by } => Action::Park {
            call: call_named(call)?,
            place,
            by: by.map(Extension::from),
        },
        api::Action::CallCustomer { .. }
        | api::Action::CallDial { .. }
        | api::Action::TaskNext { .. }
        | api::Action::TaskAgain { .. }
        | api::Action::OptOut { .. }
        | api::Action::KeyField { .. }
        | api::Action::Confirm { .. }
        | api::Action::Lead { .. }
        | api::Action::LeadCall { .. }
        | api::Action::FaqOpened { .. }
        | api::Action::CaseCall { .. } => {
            return Err(Refused::bad_request(
                "this command is not supported here",
                "see /v1/openapi.json",
            ));
        }
        api::Action::AgentExtendWrapUp { agent, by_s } => Action::ExtendWrapUp {
            agent: AgentId::from(agent),
            by_ms: by_s.saturating_mul(1_000),
        },
        api::Action::CallPrioritize { call, weight } => Action::Prioritize {
            call: call_named(call)?,
            weight,
        },
        api::Action::CallData { call, data } => Action::SetData {
            call: call_named(call)?,
            data,
        },
        api::Action::CallPrefer { call, agent } => Action::Prefer {
            call: call_named(call)?,
            agent: AgentId::from(agent),
        },
        api::Action::NodeDrain { node: id } => Action::Drain {
            node: node(id)?,
            on: true,
        },
        api::Action::NodeUndrain { node: id } => Action::Drain {
            node: node(id)?,
            on: false,
        },
        api::Action::NodeRemove { node: id } => Action::Forget { node: node(id)? },
        api::Action::HoursOverride {
            open: Some(_),
            for_s: None,
            ..
        } => {
            return Err(Refused::bad_request(
                "a business hours override needs a duration",
                "set for_s, in seconds",
            ));
        }
        api::Action::HoursOverride { hours, open, for_s } => Action::Override {
            hours: HoursName::from(hours),
            open,
            until: now.plus(for_s.unwrap_or(0).saturating_mul(1_000)),
        },
        api::Action::CallbackCancel { callback } => Action::Withdraw {
            callback: callback_named(&callback)?,
        },
        api::Action::CallbackTake { caller } => Action::CallBack {
            caller: caller
                .parse()
                .map_err(|_| Refused::not_found(format!("caller {caller}")))?,
        },
        api::Action::TrunkUse { trunk, on } => Action::UseTrunk {
            trunk: TrunkName::from(trunk),
            on,
        },
        api::Action::ExtensionForward {
            extension,
            anew,
            always,
            busy,
            no_answer,
            unreachable,
            no_answer_s,
        } => Action::Forward {
            extension: Extension::from(extension),
            wish: forwarding::wish(anew, [always, busy, no_answer, unreachable], no_answer_s),
        },
        api::Action::ExtensionDnd { extension, on } => Action::DoNotDisturb {
            extension: Extension::from(extension),
            on,
        },
        api::Action::CallHangup { .. }
        | api::Action::Answer { .. }
        | api::Action::Decline { .. }
        | api::Action::Hold { .. }
        | api::Action::Resume { .. }
        | api::Action::CallLeg { .. }
        | api::Action::CallSecret { .. }
        | api::Action::Outcome { .. }
        | api::Action::Note { .. }
        | api::Action::Offer { .. }
        | api::Action::Script { .. }
        | api::Action::EndTalk { .. }
        | api::Action::WrapUpMore { .. }
        | api::Action::WrapUpDone { .. }
        | api::Action::Help { .. }
        | api::Action::HelpSeen { .. }
        | api::Action::Message { .. } => workplace::wanted(action)?,
    })
}

/// Removes a node that is down from the Raft group, before the state deletes it.
async fn remove(context: &NodeContext, node: NodeId) -> Result<(), Refused> {
    let up = context
        .state
        .read()
        .nodes
        .get(&node)
        .is_some_and(|row| row.up);
    if up {
        let what = format!("{node} is up");
        let next = "drain it and stop its daemon before removing it";
        return Err(Refused(Fault::new(code::REFUSED, what, next)));
    }
    match context.cluster.remove(node.0).await {
        // It was removed from the group earlier; the state may still have it.
        Ok(()) | Err(MemberError::Unknown(_)) => Ok(()),
        Err(MemberError::NoQuorum) => Err(Refused::no_quorum()),
        Err(error) => {
            let next = "check the cluster members with `strowger node list`";
            Err(Refused(Fault::of(code::REFUSED, &error, next)))
        }
    }
}

/// Join token parameters.
#[derive(Debug, Deserialize, utoipa::ToSchema)]
pub struct Invite {
    /// Lifetime in seconds.
    ttl_s: u64,
    /// Id of the new node. Defaults to the next unused id.
    node: Option<u64>,
}

/// Creates a one-time join token.
#[utoipa::path(post, path = "/v1/nodes/invite", request_body = Invite,
    responses((status = 200, body = api::Invitation), (status = 409, body = api::ErrorBody),
        (status = 503, body = api::ErrorBody)))]
pub async fn invite(
    State(context): Shared,
    Body(wish): Body<Invite>,
) -> Result<Json<api::Invitation>, Refused> {
    context.majority().await?;
    let ttl = wish.ttl_s.clamp(1, 7 * 24 * 3_600);
    match context
        .cluster
        .invite(wish.node, Duration::from_secs(ttl))
        .await
    {
        Ok(token) => {
            note(&context).await?;
            Ok(Json(api::Invitation {
                token: token.to_string(),
                expires_at: TimeMs(token.expires_ms).rfc3339(),
            }))
        }
        Err(MemberError::NoQuorum) => Err(Refused::no_quorum()),
        Err(error) => {
            let next = "check the cluster members with `strowger node list`";
            Err(Refused(Fault::of(code::REFUSED, &error, next)))
        }
    }
}
