//! The commands for per-queue login, pause, penalty and counter reset.

use strowger_api as api;
use strowger_model::acd::membership::{MemberLabels, MembershipChange, QueueLogin};
use strowger_model::command::Action;
use strowger_model::ids::QueueName;
use strowger_service::commit::LABEL_CHARS_MAX;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;
use strowger_service::security::principal::set_audit_target;

use super::temporary_assignments::may_assign;

/// Authorises a membership command and translates it to a core action; `None` for any other command.
pub(crate) fn to_core_action(reader: &Reader, action: &api::Action) -> Result<Option<Action>, ApiError> {
    let (agent, change) = match action {
        api::Action::QueueJoin { agent, queue, penalty, paused, reason, interface, state_interface, member_name } => {
            let is_agent = reader.agent().is_some();
            if is_agent && *penalty > 0 {
                return Err(reader.forbid("may not set a penalty"));
            }
            let login = QueueLogin {
                paused: paused.then_some(checked_label(reason.as_deref())?.unwrap_or_default()),
                penalty: *penalty,
                labels: MemberLabels {
                    interface: checked_label(interface.as_deref())?,
                    state_interface: checked_label(state_interface.as_deref())?,
                    name: checked_label(member_name.as_deref())?,
                },
                may_assign: !is_agent && may_assign(reader, agent),
            };
            (agent, MembershipChange::Join(permit_queue(reader, agent, queue)?, Box::new(login)))
        }
        api::Action::QueueLeave { agent, queue } => {
            (agent, MembershipChange::Leave(permit_queue(reader, agent, queue)?))
        }
        api::Action::QueuePause { agent, queue, paused, reason } => {
            let reason = checked_label(reason.as_deref())?.unwrap_or_default();
            (agent, pause_change(reader, agent, queue.as_deref(), paused.then_some(reason))?)
        }
        api::Action::QueuePenalty { agent, queue, penalty } => {
            (agent, penalty_change(reader, agent, queue.as_deref(), *penalty)?)
        }
        api::Action::QueueReset { queue } => {
            return Ok(Some(Action::ResetQueue(permit_queue(reader, "", queue)?)));
        }
        _ => return Ok(None),
    };
    Ok(Some(Action::Membership(agent.as_str().into(), change)))
}

/// Builds a pause, or an unpause if `reason` is `None`. If `queue` is `None`, the change applies to all of the agent's
/// queues that are in scope.
fn pause_change(
    reader: &Reader,
    agent: &str,
    queue: Option<&str>,
    reason: Option<String>,
) -> Result<MembershipChange, ApiError> {
    if queue.is_none()
        && let Some(row) = reader.agent_row(agent)
    {
        let site = reader.site()?;
        let (in_scope, out_of_scope): (Vec<QueueName>, Vec<QueueName>) =
            row.joined_queues(site.agents.get(&row.id)).cloned().partition(|queue| reader.serves_queue(&site, queue));
        if !out_of_scope.is_empty() {
            if in_scope.is_empty() {
                return Err(reader.forbid("may pause an agent only in its own queues"));
            }
            return Ok(MembershipChange::SetPauses(in_scope, reason));
        }
    }
    let queue = queue.map(|queue| permit_queue(reader, agent, queue)).transpose()?;
    Ok(match reason {
        Some(reason) => MembershipChange::Pause(queue, reason),
        None => MembershipChange::Unpause(queue),
    })
}

fn penalty_change(
    reader: &Reader,
    agent: &str,
    queue: Option<&str>,
    penalty: u32,
) -> Result<MembershipChange, ApiError> {
    if queue.is_none()
        && let Some(row) = reader.agent_row(agent)
    {
        let site = reader.site()?;
        let mut joined = row.joined_queues(site.agents.get(&row.id));
        if joined.any(|queue| !reader.scope.has_queue(queue)) {
            return Err(reader.forbid("may set a penalty only in its own queues"));
        }
    }
    let queue = queue.map(|queue| permit_queue(reader, agent, queue)).transpose()?;
    Ok(MembershipChange::Penalty(queue, penalty))
}

fn permit_queue(reader: &Reader, agent: &str, name: &str) -> Result<QueueName, ApiError> {
    let (queue, site) = (QueueName::from(name), reader.site()?);
    if !reader.serves_queue(&site, &queue) {
        return Err(reader.forbid(&format!("has no access to {name:.80}")));
    }
    set_audit_target(format!("{agent} {name}").trim_start());
    Ok(queue)
}

fn checked_label(text: Option<&str>) -> Result<Option<String>, ApiError> {
    if text.is_some_and(|text| text.chars().count() > LABEL_CHARS_MAX) {
        let what = format!("a reason, interface or member name exceeds {LABEL_CHARS_MAX} characters");
        return Err(ApiError::bad_request(what, "shorten it"));
    }
    Ok(text.map(str::to_owned))
}
