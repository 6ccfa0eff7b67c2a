//! Queue actions and member events. A member is a signed-in agent who serves the queue.

use std::sync::Arc;

use strowger_api as api;
use strowger_api::{Action, ops};
use strowger_core::acd::agent::AgentState;
use strowger_core::ids::QueueName;
use strowger_core::time::TimeMs;
use strowger_service::crm::customers::tenant_and_site;
use strowger_service::view;
use strowger_statistics::StatsGrouping;

use super::Manager;
use super::channel::{channels, endpoint_in, or_unknown};
use super::events::Events;
use super::filter::Class;
use super::message::{Message, Request, boolean};
use super::response::{Failure, Outcome, Response};
use crate::view::{Agent, Call, Change};

/// The length of a loan by QueueAdd: longer than any shift.
const LOAN_S: u64 = 24 * 3_600;

impl Manager {
    pub(super) async fn queue_add(&self, request: &Request, response: &mut Response) -> Outcome {
        let queue = QueueName::from(request.get("Queue").ok_or("'Queue' not specified.")?);
        let agent = self
            .member(request)?
            .ok_or("Unable to add interface: no agent has this extension or id")?;
        if !self.knows_queue(&queue, &agent)? {
            return Err("Unable to add interface to queue: No such queue".into());
        }
        if memberships(&agent).contains(&queue) {
            return Err("Unable to add interface: Already there".into());
        }
        let id = agent.id.to_string();
        if !agent.queues.contains(&queue) {
            self.session
                .start_loan(api::NewLoan {
                    queue: queue.to_string(),
                    agent: id.clone(),
                    for_s: LOAN_S,
                })
                .await?;
        }
        if !agent.signed_in {
            self.session
                .command(Action::AgentSignIn {
                    agent: id,
                    extension: None,
                })
                .await?;
        }
        if request.get("Paused").and_then(boolean) == Some(true) {
            self.session.command(pause(&agent, request)).await?;
        }
        response.done("Added interface to queue")
    }

    pub(super) async fn queue_remove(&self, request: &Request, response: &mut Response) -> Outcome {
        let queue = QueueName::from(
            request
                .get("Queue")
                .ok_or("Need 'Queue' and 'Interface' parameters.")?,
        );
        let agent = self.member(request)?.ok_or(NOT_THERE)?;
        if !self.knows_queue(&queue, &agent)? {
            return Err("Unable to remove interface from queue: No such queue".into());
        }
        let (_, site) = tenant_and_site(&self.cti.context)?;
        let is_permanent = site
            .agents
            .get(&agent.id)
            .is_some_and(|spec| spec.queues.contains(&queue));
        if is_permanent && agent.signed_in {
            self.session
                .command(Action::AgentSignOut {
                    agent: agent.id.to_string(),
                })
                .await?;
        } else if !is_permanent && agent.queues.contains(&queue) {
            self.session
                .end_loan(queue.to_string(), agent.id.to_string())
                .await?;
        } else {
            return Err(NOT_THERE.into());
        }
        response.done("Removed interface from queue")
    }

    pub(super) async fn queue_pause(&self, request: &Request, response: &mut Response) -> Outcome {
        let is_paused = request
            .get("Paused")
            .and_then(boolean)
            .ok_or("Need 'Interface' and 'Paused' parameters.")?;
        let agent = self.member(request)?.filter(|agent| {
            memberships(agent)
                .iter()
                .any(|queue| is_selected(request, queue.as_str()))
        });
        let agent = agent.ok_or("Interface not found")?;
        let (action, message) = match is_paused {
            true => (pause(&agent, request), "Interface paused successfully"),
            false => (
                Action::AgentReady {
                    agent: agent.id.to_string(),
                },
                "Interface unpaused successfully",
            ),
        };
        self.session.command(action).await?;
        response.done(message)
    }

    pub(super) fn queue_status(&self, request: &Request, response: &mut Response) -> Outcome {
        let (queues, (_, site)) = (self.queues(request)?, tenant_and_site(&self.cti.context)?);
        let (agents, calls) = (self.session.agents(), self.session.calls());
        response.start_list("Queue status will follow");
        for (queue, figures) in queues {
            let name = QueueName::from(queue.name.as_str());
            let Some(spec) = site.queues.get(&name) else {
                continue;
            };
            let percent = |permille: Option<u64>| {
                format!(
                    "{}.{}",
                    permille.unwrap_or(0) / 10,
                    permille.unwrap_or(0) % 10
                )
            };
            response
                .item("QueueParams")
                .put("Queue", &name)
                .put(
                    "Max",
                    spec.treatment
                        .max_length
                        .as_ref()
                        .map_or(0, |(length, _)| *length),
                )
                .put("Strategy", strategy(&queue.strategy))
                .put("Calls", queue.waiting)
                .put("Holdtime", figures.asa_ms.unwrap_or(0) / 1_000)
                .put("TalkTime", talk_s(&figures))
                .put("Completed", figures.answered)
                .put("Abandoned", figures.abandoned)
                .put("ServiceLevel", spec.sl_ms / 1_000)
                .put("ServicelevelPerf", percent(figures.sl_a_permille))
                .put("ServicelevelPerf2", percent(figures.sl_b_permille))
                .put("Weight", spec.weight);
            for agent in agents
                .iter()
                .filter(|agent| memberships(agent).contains(&name))
            {
                if request
                    .get("Member")
                    .is_none_or(|member| member == agent.name || is_at(agent, endpoint_in(member)))
                {
                    put_member(
                        &mut response.item("QueueMember"),
                        ["Name", "Location"],
                        agent,
                        &name,
                    );
                }
            }
            self.list_callers(&calls, &name, response);
        }
        response.end_list("QueueStatusComplete")
    }

    fn list_callers(&self, calls: &[Arc<Call>], queue: &QueueName, response: &mut Response) {
        let now = self.cti.context.now();
        let mut waiting: Vec<(u64, &Arc<Call>)> = {
            let state = self.cti.context.state.read();
            let own = calls
                .iter()
                .filter(|call| call.queue.as_ref() == Some(queue));
            own.map(|call| {
                (
                    state.queue_position(&call.row).unwrap_or(call.position),
                    call,
                )
            })
            .collect()
        };
        waiting.sort_by_key(|(position, _)| *position);
        for (position, call) in waiting {
            let Some((caller, visit)) = channels(call).next().zip(call.row.visit.as_ref()) else {
                continue;
            };
            response
                .item("QueueEntry")
                .put("Queue", queue)
                .put("Position", position)
                .put("Channel", caller.name())
                .put("Uniqueid", caller.unique_id())
                .put("CallerIDNum", or_unknown(&caller.leg.number))
                .put("CallerIDName", or_unknown(&caller.leg.name))
                .put("ConnectedLineNum", "unknown")
                .put("ConnectedLineName", "unknown")
                .put("Wait", now.since(visit.entered_at) / 1_000)
                .put("Priority", visit.own_priority());
        }
    }

    pub(super) fn queue_summary(&self, request: &Request, response: &mut Response) -> Outcome {
        let queues = self.queues(request)?;
        response.start_list("Queue summary will follow");
        for (queue, figures) in queues {
            response
                .item("QueueSummary")
                .put("Queue", &queue.name)
                .put("LoggedIn", queue.agents_signed_in)
                .put("Available", queue.agents_ready)
                .put("Callers", queue.waiting)
                .put("HoldTime", figures.asa_ms.unwrap_or(0) / 1_000)
                .put("TalkTime", talk_s(&figures))
                .put("LongestHoldTime", queue.longest_wait_ms / 1_000);
        }
        response.end_list("QueueSummaryComplete")
    }

    /// The requested queues in scope, with their statistics.
    fn queues(&self, request: &Request) -> Outcome<Vec<(api::Queue, api::CallStats)>> {
        let (scope, now) = (
            self.session.authorize(ops::queue_list::OPERATION)?.scope,
            self.cti.context.now(),
        );
        let state = self.cti.context.state.read();
        let figures = strowger_statistics::live_for(&state, StatsGrouping::Queue, now, &scope);
        let mut queues = view::acd::queues(&state, now);
        queues.retain(|queue| {
            is_selected(request, &queue.name)
                && scope.has_queue(&QueueName::from(queue.name.as_str()))
        });
        let paired = queues.into_iter().filter_map(|queue| {
            let own = figures
                .iter()
                .find(|figures| figures.name == queue.name)?
                .clone();
            Some((queue, own))
        });
        Ok(paired.collect())
    }

    fn knows_queue(&self, queue: &QueueName, agent: &Agent) -> Outcome<bool> {
        let (_, site) = tenant_and_site(&self.cti.context)?;
        Ok(agent.queues.contains(queue)
            || site.queues.contains_key(queue) && self.session.principal()?.scope.has_queue(queue))
    }

    /// The agent behind `Interface`. Of several who share a phone, it is the one signed in, or else the `MemberName`.
    fn member(&self, request: &Request) -> Outcome<Option<Arc<Agent>>> {
        let endpoint = endpoint_in(
            request
                .get("Interface")
                .ok_or("'Interface' not specified.")?,
        );
        let mut agents = self.session.agents();
        agents.retain(|agent| is_at(agent, endpoint));
        if agents.len() < 2 {
            return Ok(agents.pop());
        }
        let is_named = |agent: &Agent| {
            request
                .get("MemberName")
                .is_some_and(|name| name == agent.name || name == agent.id.as_str())
        };
        let found = agents
            .iter()
            .find(|agent| agent.signed_in)
            .or_else(|| agents.iter().find(|agent| is_named(agent)));
        found.cloned().map(Some).ok_or_else(|| {
            Failure(format!(
                "Several agents share {endpoint}: use the interface Agent/ID"
            ))
        })
    }
}

const NOT_THERE: &str = "Unable to remove interface: Not there";

pub(super) fn membership_events(change: &Change<Agent>, events: &mut Events) {
    let (before, after) = (change.before.as_deref(), &*change.after);
    if let Some(before) = before {
        for queue in memberships(before)
            .iter()
            .filter(|queue| !stays(change, queue))
        {
            member_event("QueueMemberRemoved", before, queue, events);
        }
    }
    for queue in memberships(after) {
        if !stays(change, queue) {
            member_event("QueueMemberAdded", after, queue, events);
        } else if before.is_some_and(|before| before.paused != after.paused) {
            member_event("QueueMemberPause", after, queue, events);
        }
    }
}

pub(super) fn status_events(change: &Change<Agent>, events: &mut Events) {
    let after = &*change.after;
    if change.before.as_deref().is_some_and(|before| {
        (device_state(before), before.calls) != (device_state(after), after.calls)
    }) {
        for queue in memberships(after)
            .iter()
            .filter(|queue| stays(change, queue))
        {
            member_event("QueueMemberStatus", after, queue, events);
        }
    }
}

/// True if the agent was and is a member, with the same interface.
fn stays(change: &Change<Agent>, queue: &QueueName) -> bool {
    memberships(&change.after).contains(queue)
        && change.before.as_deref().is_some_and(|before| {
            before.extension == change.after.extension && memberships(before).contains(queue)
        })
}

fn member_event(name: &str, agent: &Agent, queue: &QueueName, events: &mut Events) {
    put_member(
        &mut events.add(Class::Agent, name),
        ["MemberName", "Interface"],
        agent,
        queue,
    );
}

fn put_member(
    message: &mut Message<'_>,
    [name_header, interface_header]: [&str; 2],
    agent: &Agent,
    queue: &QueueName,
) {
    let interface = format!(
        "PJSIP/{}",
        agent
            .extension
            .as_ref()
            .map_or(agent.id.as_str(), |extension| extension.as_str())
    );
    let epoch = |at: Option<TimeMs>| at.map_or(0, |at| at.0 / 1_000);
    message
        .put("Queue", queue)
        .put(name_header, member_name(&agent.name, &interface))
        .put(interface_header, &interface)
        .put("StateInterface", &interface)
        .put("Membership", "dynamic")
        .put("Penalty", 0)
        .put("CallsTaken", agent.calls)
        .put("LastCall", epoch(agent.last_call_at))
        .put("LastPause", epoch(agent.paused_at))
        .put("LoginTime", epoch(agent.signed_in_at))
        .put(
            "InCall",
            u8::from(matches!(
                agent.state,
                AgentState::Talking | AgentState::Held
            )),
        )
        .put("Status", device_state(agent))
        .put("Paused", u8::from(agent.paused.is_some()))
        .put("PausedReason", agent.paused.as_deref().unwrap_or_default())
        .put("Ringinuse", 0);
}

pub(super) fn member_name<'a>(name: &'a str, interface: &'a str) -> &'a str {
    if name.is_empty() { interface } else { name }
}

fn memberships(agent: &Agent) -> &[QueueName] {
    if agent.signed_in {
        agent.queues.as_slice()
    } else {
        &[]
    }
}

fn is_at(agent: &Agent, endpoint: &str) -> bool {
    agent.id.as_str() == endpoint
        || agent
            .extension
            .as_ref()
            .is_some_and(|extension| extension.as_str() == endpoint)
}

fn is_selected(request: &Request, queue: &str) -> bool {
    request
        .get("Queue")
        .is_none_or(|name| name.eq_ignore_ascii_case(queue))
}

fn pause(agent: &Agent, request: &Request) -> Action {
    Action::AgentPause {
        agent: agent.id.to_string(),
        reason: request.get("Reason").unwrap_or_default().to_owned(),
    }
}

fn device_state(agent: &Agent) -> u8 {
    match agent.state {
        AgentState::Ready | AgentState::WrapUp | AgentState::Paused | AgentState::SignedOut => 1,
        AgentState::Talking => 2,
        AgentState::NoPhone => 5,
        AgentState::Offered => 6,
        AgentState::Held => 8,
    }
}

fn strategy(name: &str) -> String {
    match name {
        "longest-idle" => "leastrecent".to_owned(),
        "round-robin" => "rrmemory".to_owned(),
        _ => name.replace('-', ""),
    }
}

fn talk_s(figures: &api::CallStats) -> u64 {
    (figures.talk_ms + figures.hold_ms) / figures.answered.max(1) / 1_000
}
