//! `POST /v1/commands`: translates an API command for the state machine, and responds after its commit.

use axum::Json;
use strowger_api as api;
use strowger_model::acd::agent::AgentActivity;
use strowger_model::acd::monitoring::MonitorMode;
use strowger_model::call::CallRow;
use strowger_model::command::{Action, Command, LegAction};
use strowger_model::ids::{AgentId, CallId, CustomerId, Extension, HoursName, TenantId, TrunkName};
use strowger_model::pbx::follow_me::FollowMeChange;
use strowger_service::commit::LABEL_CHARS_MAX;
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency;
use strowger_service::name_lookup::parse_id;
use strowger_service::reader::{Reader, Unscoped};

use super::acd::membership;
use super::acd::supervisor_dashboard::permit_callback;
use super::call::dial;
use super::call::transfer::{normalise_transfer, permit_consult_action};
use super::cluster::nodes::remove;
use super::desktop::{current_customer, session};
use super::outbound::tasks;
use super::pbx::number_normalisation;

routes! {
    command => command,
}

pub async fn command(reader: Reader, Body(command): Body<api::Command>) -> Result<Json<api::CommandOutcome>, ApiError> {
    let api::Command { id, action } = command;
    if id.is_empty() || id.chars().count() > LABEL_CHARS_MAX {
        return Err(ApiError::bad_request("the command id is empty or too long", "use 1 to 128 characters"));
    }
    idempotency::prepare_response(&outcome(id.clone(), None, is_deferred_action(&reader, &action)).0);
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
    let origin = (id.clone(), reader.tenant());
    let call = match action {
        api::Action::CallCustomer { call, customer } => {
            let attachment = (parse_call_id(call)?, customer.map(CustomerId::from));
            session::attach_customer(&reader, origin, attachment).await?;
            None
        }
        api::Action::CallDial { extension, to, auto_answer, data, caller_id, customer_first, timeout_ms } => {
            let request =
                api::NewCall { from: extension, to, auto_answer, data, caller_id, customer_first, timeout_ms };
            let (call, warning) = dial::dial(&reader, origin, request).await?;
            return Ok(Json(api::CommandOutcome { warning, ..outcome(id, Some(call), false).0 }));
        }
        api::Action::Note { .. }
        | api::Action::Outcome { .. }
        | api::Action::Offer { .. }
        | api::Action::Script { .. }
        | api::Action::SubmitWrapUp { .. } => {
            session::annotate_call(&reader, origin, action).await?;
            None
        }
        api::Action::TaskNext { .. } | api::Action::TaskFollowUp { .. } | api::Action::OptOut { .. } => {
            tasks::run_task_command(&reader, origin, action).await?
        }
        api::Action::KeyField { .. }
        | api::Action::CaseCall { .. }
        | api::Action::Confirm { .. }
        | api::Action::Lead { .. }
        | api::Action::LeadCall { .. }
        | api::Action::FaqOpened { .. } => current_customer::execute(&reader, origin, action).await?,
        _ => return act(reader, origin, action).await,
    };
    Ok(outcome(id, call, false))
}

/// Executes the actions that become a [`Command::Act`] and need no handler of their own.
async fn act(
    reader: Reader,
    (id, tenant): (String, TenantId),
    action: api::Action,
) -> Result<Json<api::CommandOutcome>, ApiError> {
    reader.permit_leg(&action)?;
    reader.permit_call_control(&action)?;
    permit_consult_action(&reader, &action)?;
    permit_callback(&reader, &action)?;
    let is_deferred = is_deferred_action(&reader, &action);
    reader.describe_monitoring(&action);
    let action = number_normalisation::normalise_action(&reader, action).await;
    reader.permit_forward(&action)?;
    let action = normalise_transfer(&reader, action).await?;
    let force = matches!(action, api::Action::NodeRemove { force: true, .. });
    let action = match membership::to_core_action(&reader, &action)? {
        Some(action) => action,
        None => translate_action(&reader, action)?,
    };
    if let Action::ForgetNode { node } = action {
        // Write the audit entry first, which rejects a revoked token. The command below would only reject it after the
        // Raft membership had changed.
        reader.audit().await?;
        remove(&*Unscoped::from_reader(&reader)?, node, force).await?;
    }
    let parked = match &action {
        Action::Park { call, .. } => Some(*call),
        _ => None,
    };
    let command = Command::Act { id: id.clone(), tenant, action };
    reader.commit(&command).await?;
    if let Some(call) = parked {
        // Wait until the parking slot is visible on this node, since clients read it next.
        let is_parked = |row: &CallRow| row.parked_slot().is_some();
        reader.wait_applied(&call, |row| row.is_none_or(is_parked)).await;
    }
    Ok(outcome(id, None, is_deferred))
}

fn outcome(id: String, call: Option<CallId>, deferred: bool) -> Json<api::CommandOutcome> {
    Json(api::CommandOutcome {
        id,
        outcome: "done".to_owned(),
        error: None,
        call: call.map(Into::into),
        deferred,
        warning: None,
    })
}

/// True for a pause, wrap-up or sign-out that is deferred until the agent's call ends.
fn is_deferred_action(reader: &Reader, action: &api::Action) -> bool {
    let (name, is_pause) = match action {
        api::Action::AgentPause { agent, .. } => (agent, true),
        api::Action::AgentSignOut { agent } | api::Action::AgentWrapUp { agent } => (agent, false),
        _ => return false,
    };
    reader.agent_row(name).is_some_and(|row| match row.activity {
        AgentActivity::Offered(_) | AgentActivity::Talking(_) => true,
        AgentActivity::WrapUp(_) => {
            is_pause && (row.manual_wrap_up.is_none() || row.awaits_outcome() || !row.missing_fields().is_empty())
        }
        AgentActivity::Idle => false,
    })
}

pub(super) fn parse_call_id(call: String) -> Result<CallId, ApiError> {
    parse_id("live call", &call)
}

fn translate_action(reader: &Reader, action: api::Action) -> Result<Action, ApiError> {
    let now = reader.now();
    Ok(match action {
        api::Action::AgentSignIn { agent, extension } => {
            Action::SignIn { agent: AgentId::from(agent), extension: extension.map(Extension::from) }
        }
        api::Action::AgentSignOut { agent } => Action::SignOut { agent: AgentId::from(agent) },
        api::Action::AgentPause { agent, reason } => {
            Action::Pause { agent: AgentId::from(agent), reason: reason.chars().take(LABEL_CHARS_MAX).collect() }
        }
        api::Action::UserEvent { name, headers } => user_event(name, &headers)?,
        api::Action::AgentReady { agent } => Action::Ready { agent: AgentId::from(agent) },
        api::Action::CallTransfer { call, to, by, consult } => {
            let (call, by) = (parse_call_id(call)?, by.map(Extension::from));
            if consult { Action::Consult { call, to, by } } else { Action::Transfer { call, to, by } }
        }
        api::Action::CallConnect { call, consult, extension } => Action::Connect {
            call: parse_call_id(call)?,
            consult: parse_call_id(consult)?,
            by: Extension::from(extension),
        },
        api::Action::CallRedirect { call, to } => Action::Redirect { call: parse_call_id(call)?, to },
        api::Action::CallDtmf { call, digits, leg, duration_ms, receive } => Action::SendDtmf {
            call: parse_call_id(call)?,
            leg: leg.map(|leg| parse_id("leg", &leg)).transpose()?,
            sequence: reader.seal_dtmf(super::call::dtmf::sequence(digits, duration_ms, receive)?),
            agent: reader.agent(),
        },
        api::Action::CallComplete { call } => Action::CompleteTransfer { call: parse_call_id(call)? },
        api::Action::CallReconnect { call } => Action::Reconnect { call: parse_call_id(call)? },
        api::Action::CallMonitor { call, at, mode, whisper_to } => Action::Monitor {
            call: parse_call_id(call)?,
            extension: Extension::from(at),
            mode: monitoring_mode(mode.as_deref())?,
            whisper_to: whisper_to.map(|leg| parse_id("leg", &leg)).transpose()?,
        },
        api::Action::CallJoin { call, to, by } => {
            Action::Conference { call: parse_call_id(call)?, to, by: by.map(Extension::from) }
        }
        api::Action::CallRecord { call, on } => Action::Record { call: parse_call_id(call)?, on },
        api::Action::CallPark { call, slot, by } => {
            Action::Park { call: parse_call_id(call)?, slot, by: by.map(Extension::from) }
        }
        api::Action::AgentWrapUp { agent } => Action::StartWrapUp { agent: AgentId::from(agent) },
        api::Action::CallDistribute { call, scores } if scores.is_empty() => {
            Action::Distribute { call: parse_call_id(call)? }
        }
        api::Action::CallDistribute { call, scores } => {
            Action::RankAgents { call: parse_call_id(call)?, agents: ranked(scores)? }
        }
        api::Action::AgentExtendWrapUp { agent, by_s } => {
            Action::ExtendWrapUp { agent: AgentId::from(agent), by_ms: by_s.saturating_mul(1_000) }
        }
        api::Action::CallPrioritize { call, weight } => Action::Prioritize { call: parse_call_id(call)?, weight },
        api::Action::CallData { call, data } => Action::SetData { call: parse_call_id(call)?, data },
        api::Action::CallPrefer { call, agent } => {
            Action::Prefer { call: parse_call_id(call)?, agent: AgentId::from(agent) }
        }
        api::Action::NodeDrain { node } => Action::Drain { node: parse_id("node", &node)?, on: true },
        api::Action::NodeUndrain { node } => Action::Drain { node: parse_id("node", &node)?, on: false },
        api::Action::NodeRemove { node, .. } => Action::ForgetNode { node: parse_id("node", &node)? },
        api::Action::HoursOverride { open: Some(_), for_s: None, .. } => {
            return Err(ApiError::bad_request("a business hours override needs a duration", "set for_s, in seconds"));
        }
        api::Action::HoursOverride { hours, open, for_s } => Action::OverrideHours {
            hours: HoursName::from(hours),
            open,
            until: now.plus(for_s.unwrap_or(0).saturating_mul(1_000)),
        },
        api::Action::CallbackCancel { callback } => {
            Action::CancelCallback { callback: parse_id("callback", &callback)? }
        }
        api::Action::CallbackSchedule { caller } => Action::CallBack { caller: parse_id("caller", &caller)? },
        api::Action::TrunkEnable { trunk, on } => Action::EnableTrunk { trunk: TrunkName::from(trunk), on },
        api::Action::ExtensionForward { extension, replace, always, busy, no_answer, unreachable, no_answer_s } => {
            super::unknown_inputs::refuse_erasure([("forwarding", replace)])?;
            Action::Forward {
                extension: Extension::from(extension),
                request: number_normalisation::forward_request(
                    replace,
                    [always, busy, no_answer, unreachable],
                    no_answer_s,
                ),
            }
        }
        api::Action::ExtensionFollowMe { extension, enabled, numbers, delay_s, ring_s, confirm } => Action::FollowMe {
            extension: Extension::from(extension),
            change: FollowMeChange {
                enabled,
                numbers,
                delay_ms: delay_s.map(|s| s.saturating_mul(1_000)),
                ring_ms: ring_s.map(|s| s.saturating_mul(1_000)),
                confirm,
            },
        },
        api::Action::ExtensionDnd { extension, on } => {
            Action::DoNotDisturb { extension: Extension::from(extension), on }
        }
        api::Action::CallHangup { call } => {
            let call = parse_call_id(call)?;
            // An agent's token hangs up only the agent's phone, not the whole call.
            match reader.agent() {
                Some(agent) => Action::Leave { call, agent },
                None => Action::Hangup { call },
            }
        }
        api::Action::Answer { call } => Action::Answer { call: parse_call_id(call)?, agent: reader.agent() },
        api::Action::Decline { call } => Action::Decline { call: parse_call_id(call)?, agent: reader.agent() },
        api::Action::Hold { call } => Action::Hold { call: parse_call_id(call)?, on: true, agent: reader.agent() },
        api::Action::Resume { call } => Action::Hold { call: parse_call_id(call)?, on: false, agent: reader.agent() },
        api::Action::CallLeg { call, leg, action } => Action::Leg {
            call: parse_call_id(call)?,
            leg: parse_id("leg", &leg)?,
            action: match action {
                api::LegAction::Answer => LegAction::Answer,
                api::LegAction::Hold => LegAction::Hold,
                api::LegAction::Resume => LegAction::Resume,
                api::LegAction::Hangup => LegAction::Hangup,
            },
            agent: reader.agent(),
        },
        api::Action::CallSecureDtmf { call, secret } => {
            Action::CaptureSecureDtmf { call: parse_call_id(call)?, secret, agent: reader.agent() }
        }
        api::Action::WrapUpExtend { agent, ms } => Action::ExtendWrapUp { agent: AgentId::from(agent), by_ms: ms },
        api::Action::WrapUpDone { agent } => Action::EndWrapUp { agent: AgentId::from(agent) },
        api::Action::Help { agent, text } => {
            Action::Help { agent: AgentId::from(agent), text: text.unwrap_or_default().replace('\r', "") }
        }
        api::Action::HelpAcknowledge { agent } => Action::AcknowledgeHelp { agent: AgentId::from(agent) },
        api::Action::Message { agent, text } => {
            Action::Message { agent: AgentId::from(agent), text: text.replace('\r', "") }
        }
        // `execute` and `act` have already handled these actions.
        api::Action::CallCustomer { .. }
        | api::Action::CallDial { .. }
        | api::Action::Note { .. }
        | api::Action::Outcome { .. }
        | api::Action::Offer { .. }
        | api::Action::Script { .. }
        | api::Action::SubmitWrapUp { .. }
        | api::Action::TaskNext { .. }
        | api::Action::TaskFollowUp { .. }
        | api::Action::OptOut { .. }
        | api::Action::KeyField { .. }
        | api::Action::CaseCall { .. }
        | api::Action::Confirm { .. }
        | api::Action::Lead { .. }
        | api::Action::LeadCall { .. }
        | api::Action::FaqOpened { .. }
        | api::Action::QueueJoin { .. }
        | api::Action::QueueLeave { .. }
        | api::Action::QueuePause { .. }
        | api::Action::QueuePenalty { .. }
        | api::Action::QueueReset { .. } => {
            return Err(ApiError::bad_request("this command is not supported here", "see /v1/openapi.json"));
        }
    })
}

fn user_event(name: String, lines: &[String]) -> Result<Action, ApiError> {
    // These headers would make clients mistake the event for another event or a response.
    const RESERVED: [&str; 4] = ["event", "response", "privilege", "userevent"];
    let mut headers = vec![("UserEvent".to_owned(), name)];
    for line in lines {
        let (name, value) = line.split_once(':').unwrap_or_default();
        if name.is_empty()
            || !name.bytes().all(|byte| byte.is_ascii_graphic())
            || RESERVED.contains(&name.to_ascii_lowercase().as_str())
        {
            let next = "use `Name: value`, with a name other than Event, Response, Privilege and UserEvent";
            return Err(ApiError::bad_request(format!("invalid header \"{line:.80}\""), next));
        }
        headers.push((name.to_owned(), value.trim().to_owned()));
    }
    Ok(Action::UserEvent(headers))
}

fn monitoring_mode(name: Option<&str>) -> Result<MonitorMode, ApiError> {
    let name = name.unwrap_or(MonitorMode::Listen.as_str());
    MonitorMode::from_name(name).ok_or_else(|| {
        let what = format!("invalid monitoring mode \"{name}\"");
        ApiError::invalid_choice(what, &MonitorMode::ALL.map(MonitorMode::as_str))
    })
}

/// The agents by descending score.
fn ranked(scores: std::collections::BTreeMap<String, f64>) -> Result<Vec<AgentId>, ApiError> {
    const SCORES_MAX: usize = 200;
    const ID_BYTES_MAX: usize = 256;
    if scores.len() > SCORES_MAX || scores.keys().any(|agent| agent.len() > ID_BYTES_MAX) {
        return Err(ApiError::bad_request(
            "`scores` is too long",
            &format!("send the ids of at most {SCORES_MAX} agents"),
        ));
    }
    let mut scores = Vec::from_iter(scores);
    scores.sort_by(|(_, left), (_, right)| right.total_cmp(left));
    Ok(scores.into_iter().map(|(agent, _)| agent.into()).collect())
}
