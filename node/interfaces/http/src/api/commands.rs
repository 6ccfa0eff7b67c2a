//! `POST /v1/commands`: translates an API command for the state machine, and responds after its commit.

use axum::Json;
use strowger_api as api;
use strowger_model::acd::agent::AgentActivity;
use strowger_model::acd::monitoring::MonitorMode;
use strowger_model::call::CallRow;
use strowger_model::command::{Action, Command};
use strowger_model::ids::{
    AgentId, CallId, CustomerId, Extension, HoursName, LegId, NodeId, TrunkName,
};
use strowger_model::pbx::follow_me::FollowMeChange;
use strowger_model::time::TimeMs;
use strowger_service::commit::WORDS_MAX;
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency;
use strowger_service::reader::{Reader, Unscoped};

use super::acd::board::permit_callback;
use super::acd::callbacks::parse_callback_id;
use super::acd::membership;
use super::call::dial;
use super::call::transfer::{normalise_transfer, permit_consult_action};
use super::cluster::nodes::remove;
use super::desktop::{current_customer, session};
use super::outbound::tasks;
use super::pbx::forwarding;

routes! {
    command => command,
}

pub async fn command(
    reader: Reader,
    Body(command): Body<api::Command>,
) -> Result<Json<api::CommandOutcome>, ApiError> {
    let api::Command { id, action } = command;
    if id.is_empty() || id.chars().count() > WORDS_MAX {
        return Err(ApiError::bad_request(
            "the command id is empty or too long",
            "use 1 to 128 characters",
        ));
    }
    idempotency::prepare_response(&api::CommandOutcome {
        later: begins_later(&reader, &action),
        ..done(id.clone()).0
    });
    execute(reader, id, action).await
}

/// Authorises, validates and commits an action.
pub(super) async fn execute(
    reader: Reader,
    id: String,
    action: api::Action,
) -> Result<Json<api::CommandOutcome>, ApiError> {
    reader.permit_command(&action)?;
    reader.count_command(&action)?;
    super::call::data::validate(&reader, &action)?;
    let tenant = reader.tenant();
    if let api::Action::CallCustomer { call, customer } = action {
        let with = (parse_call_id(call)?, customer.map(CustomerId::from));
        session::attach_customer(&reader, (id.clone(), tenant), with).await?;
        return Ok(done(id));
    }
    if let api::Action::CallDial {
        extension,
        to,
        auto_answer,
        data,
        caller_id,
        customer_first,
        timeout_ms,
    } = action
    {
        let request = api::NewCall {
            from: extension,
            to,
            auto_answer,
            data,
            caller_id,
            customer_first,
            timeout_ms,
        };
        return dial::dial(&reader, (id, tenant), request).await;
    }
    if session::is_call_annotation(&action) {
        session::annotate_call(&reader, (id.clone(), tenant), action).await?;
        return Ok(done(id));
    }
    if tasks::is_task_command(&action) || current_customer::handles(&action) {
        let given = (id.clone(), tenant);
        let begun = match tasks::is_task_command(&action) {
            true => tasks::run_task_command(&reader, given, action).await?,
            false => current_customer::execute(&reader, given, action).await?,
        };
        let mut answer = done(id);
        answer.0.call = begun.map(Into::into);
        return Ok(answer);
    }
    reader.permit_leg(&action)?;
    reader.permit_call_control(&action)?;
    permit_consult_action(&reader, &action)?;
    permit_callback(&reader, &action)?;
    let later = begins_later(&reader, &action);
    reader.describe_monitoring(&action);
    let action = forwarding::normalise_action(&reader, action).await;
    reader.permit_forward(&action)?;
    let action = normalise_transfer(&reader, action).await?;
    let force = matches!(action, api::Action::NodeRemove { force: true, .. });
    let action = match membership::to_core_action(&reader, &action)? {
        Some(action) => action,
        None => wanted(action, reader.now())?,
    };
    if let Action::Forget { node } = action {
        // The group is changed before the command below could refuse a revoked token.
        reader.audit().await?;
        remove(&*Unscoped::from_reader(&reader)?, node, force).await?;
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
    reader.commit(&act).await?;
    if let Some(call) = parked {
        // The next question is where.
        let is_there = |row: &CallRow| row.parked_slot().is_some();
        reader
            .wait_applied(&call, |row| row.is_none_or(is_there))
            .await;
    }
    let mut answer = done(id);
    answer.0.later = later;
    Ok(answer)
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

/// True for a pause, wrap-up or sign-out that waits until the agent's call is over.
fn begins_later(reader: &Reader, action: &api::Action) -> bool {
    let (name, is_pause) = match action {
        api::Action::AgentPause { agent, .. } => (agent, true),
        api::Action::AgentSignOut { agent } | api::Action::AgentWrapUp { agent } => (agent, false),
        _ => return false,
    };
    reader
        .agent_row(name)
        .is_some_and(|row| match row.activity {
            AgentActivity::Offered(_) | AgentActivity::Talking(_) => true,
            AgentActivity::WrapUp(_) => {
                is_pause
                    && (row.manual_wrap_up.is_none()
                        || row.awaits_outcome()
                        || !row.missing_fields().is_empty())
            }
            AgentActivity::Idle => false,
        })
}

pub(super) fn parse_call_id(call: String) -> Result<CallId, ApiError> {
    call.parse()
        .map_err(|_| ApiError::not_found(format!("live call {call}")))
}

fn parse_leg_id(leg: &str) -> Result<LegId, ApiError> {
    leg.parse()
        .map_err(|_| ApiError::not_found(format!("leg {leg}")))
}

fn wanted(action: api::Action, now: TimeMs) -> Result<Action, ApiError> {
    let node = |text: String| {
        text.parse::<NodeId>()
            .map_err(|_| ApiError::not_found(format!("node {text}")))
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
        api::Action::UserEvent { name, headers } => user_event(name, &headers)?,
        api::Action::AgentReady { agent } => Action::Ready {
            agent: AgentId::from(agent),
        },
        api::Action::CallTransfer {
            call,
            to,
            by,
            consult,
        } => {
            let (call, by) = (parse_call_id(call)?, by.map(Extension::from));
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
            call: parse_call_id(call)?,
            consult: parse_call_id(consult)?,
            by: Extension::from(extension),
        },
        api::Action::CallRedirect { call, to } => Action::Redirect {
            call: parse_call_id(call)?,
            to,
        },
        api::Action::CallDtmf {
            call,
            digits,
            leg,
            duration_ms,
            receive,
        } => Action::SendDtmf {
            call: parse_call_id(call)?,
            leg: leg.as_deref().map(parse_leg_id).transpose()?,
            sequence: super::call::dtmf::sequence(digits, duration_ms, receive)?,
            agent: session::own_agent(),
        },
        api::Action::CallComplete { call } => Action::Complete {
            call: parse_call_id(call)?,
        },
        api::Action::CallReconnect { call } => Action::Reconnect {
            call: parse_call_id(call)?,
        },
        api::Action::CallListen {
            call,
            at,
            mode,
            whisper_to,
        } => Action::Listen {
            call: parse_call_id(call)?,
            at: Extension::from(at),
            mode: monitoring_mode(mode.as_deref())?,
            whisper_to: whisper_to.as_deref().map(parse_leg_id).transpose()?,
        },
        api::Action::CallJoin { call, to, by } => Action::Join {
            call: parse_call_id(call)?,
            to,
            by: by.map(Extension::from),
        },
        api::Action::CallRecord { call, on } => Action::Record {
            call: parse_call_id(call)?,
            on,
        },
        api::Action::CallPark { call, place, by } => Action::Park {
            call: parse_call_id(call)?,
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
        | api::Action::QueueJoin { .. }
        | api::Action::QueueLeave { .. }
        | api::Action::QueuePause { .. }
        | api::Action::QueuePenalty { .. }
        | api::Action::QueueReset { .. }
        | api::Action::CaseCall { .. } => {
            return Err(ApiError::bad_request(
                "this command is not supported here",
                "see /v1/openapi.json",
            ));
        }
        api::Action::AgentWrapUp { agent } => Action::StartWrapUp {
            agent: AgentId::from(agent),
        },
        api::Action::CallDistribute { call } => Action::Distribute {
            call: parse_call_id(call)?,
        },
        api::Action::AgentExtendWrapUp { agent, by_s } => Action::ExtendWrapUp {
            agent: AgentId::from(agent),
            by_ms: by_s.saturating_mul(1_000),
        },
        api::Action::CallPrioritize { call, weight } => Action::Prioritize {
            call: parse_call_id(call)?,
            weight,
        },
        api::Action::CallData { call, data } => Action::SetData {
            call: parse_call_id(call)?,
            data,
        },
        api::Action::CallPrefer { call, agent } => Action::Prefer {
            call: parse_call_id(call)?,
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
        api::Action::NodeRemove { node: id, .. } => Action::Forget { node: node(id)? },
        api::Action::HoursOverride {
            open: Some(_),
            for_s: None,
            ..
        } => {
            return Err(ApiError::bad_request(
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
            callback: parse_callback_id(&callback)?,
        },
        api::Action::CallbackTake { caller } => Action::CallBack {
            caller: caller
                .parse()
                .map_err(|_| ApiError::not_found(format!("caller {caller}")))?,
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
            wish: forwarding::forward_request(
                anew,
                [always, busy, no_answer, unreachable],
                no_answer_s,
            ),
        },
        api::Action::ExtensionFollowMe {
            extension,
            enabled,
            numbers,
            delay_s,
            ring_s,
            confirm,
        } => Action::FollowMe {
            extension: Extension::from(extension),
            change: FollowMeChange {
                enabled,
                numbers,
                delay_ms: delay_s.map(|s| s.saturating_mul(1_000)),
                ring_ms: ring_s.map(|s| s.saturating_mul(1_000)),
                confirm,
            },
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
        | api::Action::Message { .. } => session::to_core_action(action)?,
    })
}

fn user_event(name: String, lines: &[String]) -> Result<Action, ApiError> {
    // Clients would take the event for another one, or for a response.
    const RESERVED: [&str; 4] = ["event", "response", "privilege", "userevent"];
    let mut headers = vec![("UserEvent".to_owned(), name)];
    for line in lines {
        let (name, value) = line.split_once(':').unwrap_or_default();
        if name.is_empty()
            || !name.bytes().all(|byte| byte.is_ascii_graphic())
            || RESERVED.contains(&name.to_ascii_lowercase().as_str())
        {
            let next = "use `Name: value`, with a name other than Event, Response, Privilege and UserEvent";
            return Err(ApiError::bad_request(
                format!("invalid header \"{line:.80}\""),
                next,
            ));
        }
        headers.push((name.to_owned(), value.trim().to_owned()));
    }
    Ok(Action::UserEvent(headers))
}

fn monitoring_mode(word: Option<&str>) -> Result<MonitorMode, ApiError> {
    let word = word.unwrap_or(MonitorMode::Hears.as_str());
    MonitorMode::from_name(word).ok_or_else(|| {
        let words = MonitorMode::ALL.map(MonitorMode::as_str).join(", ");
        let what = format!("invalid monitoring mode \"{word}\"");
        ApiError::bad_request(what, &format!("use one of {words}"))
    })
}
