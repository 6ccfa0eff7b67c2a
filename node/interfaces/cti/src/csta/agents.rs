//! Agent state: `GetAgentState`, `SetAgentState` and the agent events.

use std::sync::Arc;

use strowger_api::{Action, ops};
use strowger_model::acd::agent::AgentState;

use super::events::{Event, Kind};
use super::failure::{Failure, Response, reject_unsupported, required};
use super::model::{QUEUE, private_data, subject};
use super::services::Services;
use super::xml::Element;
use crate::view::{Agent, Change};

const BUSY: Kind = Kind("AgentBusyEvent", "agentBusy");
const LOGGED_OFF: Kind = Kind("AgentLoggedOffEvent", "agentLoggedOff");
const LOGGED_ON: Kind = Kind("AgentLoggedOnEvent", "agentLoggedOn");
const NOT_READY: Kind = Kind("AgentNotReadyEvent", "agentNotReady");
const READY: Kind = Kind("AgentReadyEvent", "agentReady");
const WRAP_UP: Kind = Kind("AgentWorkingAfterCallEvent", "agentWorkingAfterCall");

/// All agent events, in the schema's order.
pub(super) const KINDS: [Kind; 6] = [BUSY, LOGGED_OFF, LOGGED_ON, NOT_READY, READY, WRAP_UP];

impl Services {
    pub fn agent_state(&self, request: &Element) -> Response {
        self.session.authorize(ops::agent_list::OPERATION)?;
        let agent = self.agent_at(self.device(request, "device")?);
        let state = agent.as_deref().and_then(state);
        let entry = Element::new("agentStateEntry")
            .with_all(agent.as_ref().map(|agent| Element::leaf("agentID", &agent.id)))
            .with_text("loggedOnState", state.is_some())
            .with(
                Element::leaf("agentState", state.map_or("agentNull", |kind| kind.1))
                    .wrap_in(&["agentInfo", "agentInfoItem"]),
            );
        let response = entry.wrap_in(&["GetAgentStateResponse", "agentStateList"]);
        Ok(response.with_all(agent.as_deref().and_then(reason)))
    }

    pub async fn set_agent_state(&self, request: &Element) -> Response {
        reject_unsupported(request, &[("password", "agentPasswordNotSupported"), ("group", "agentGroupNotSupported")])?;
        let device = self.device(request, "device")?;
        let requested = required(request, "requestedAgentState")?;
        let current_agent = self.agent_at(device).map(|agent| agent.id.to_string());
        let agent = match request.value("agentID") {
            Some(id) if requested == "loggedOn" => Some(id.to_owned()),
            id => current_agent.filter(|current_agent| id.is_none_or(|id| id == current_agent)),
        };
        let agent = agent.ok_or_else(|| {
            Failure::operation("invalidAgentIdentifier", format!("no such agent at {device}: log on with an agentID"))
        })?;
        let action = match requested {
            "loggedOn" => Action::AgentSignIn { agent, extension: Some(device.to_owned()) },
            "loggedOff" => Action::AgentSignOut { agent },
            "ready" => Action::AgentReady { agent },
            "workingAfterCall" => Action::AgentWrapUp { agent },
            "notReady" => {
                Action::AgentPause { agent, reason: request.value("reasonCode").unwrap_or_default().to_owned() }
            }
            _ => {
                return Err(Failure::operation(
                    "agentStateNotSupported",
                    "use loggedOn, loggedOff, ready, notReady or workingAfterCall",
                ));
            }
        };
        let outcome = self.session.command(action).await?;
        let current = self.agent_at(device).as_deref().and_then(state);
        let pending = match (requested, current) {
            ("loggedOff", _) if outcome.deferred => Some("agentNull"),
            ("notReady", Some(BUSY | WRAP_UP)) => Some(NOT_READY.1),
            ("workingAfterCall", Some(BUSY)) => Some(WRAP_UP.1),
            _ => None,
        };
        Ok(Element::new("SetAgentStateResponse")
            .with_all(pending.map(|state| Element::leaf("pendingAgentState", state))))
    }

    /// The agent signed in at an extension, or else one assigned to it.
    pub fn agent_at(&self, extension: &str) -> Option<Arc<Agent>> {
        let agents = self.session.agents().into_iter();
        agents.filter(|agent| device(agent) == extension).min_by_key(|agent| state(agent).is_none())
    }
}

/// The events for one agent change. Moving to another phone is reported as a logoff and a logon.
pub(super) fn events(change: &Change<Agent>) -> Vec<Event> {
    let after = &*change.after;
    let mut before = change.before.as_deref().filter(|before| state(before).is_some());
    let left = before.take_if(|before| state(after).is_none() || before.extension != after.extension);
    let mut events = Vec::from_iter(left.map(|before| event(LOGGED_OFF, before)));
    let Some(kind) = state(after) else {
        return events;
    };
    if before.is_none() {
        events.push(event(LOGGED_ON, after));
    }
    if before.is_none_or(|before| state(before) != Some(kind) || kind == NOT_READY && before.paused != after.paused) {
        events.push(event(kind, after));
    }
    events
}

fn event(kind: Kind, agent: &Agent) -> Event {
    let queues = agent.queues.iter().map(|queue| format!("{QUEUE}{queue}"));
    Event {
        kind,
        call: None,
        head: vec![subject("agentDevice", device(agent)), Element::leaf("agentID", &agent.id)],
        tail: Vec::from_iter(reason(agent).filter(|_| kind == NOT_READY)),
        observers: queues.chain([device(agent).to_owned()]).map(|device| (device, None)).collect(),
    }
}

/// The event kind for an agent's state; `None` while signed out. The kind's filter name is also the CSTA name of the
/// state.
fn state(agent: &Agent) -> Option<Kind> {
    match agent.state {
        AgentState::SignedOut => None,
        AgentState::Ready => Some(READY),
        AgentState::Offered | AgentState::Talking | AgentState::Held => Some(BUSY),
        AgentState::WrapUp => Some(WRAP_UP),
        AgentState::Paused | AgentState::NoPhone => Some(NOT_READY),
    }
}

fn device(agent: &Agent) -> &str {
    agent.extension.as_ref().map_or("", |extension| extension.as_str())
}

fn reason(agent: &Agent) -> Option<Element> {
    agent.paused.as_ref().and_then(|reason| private_data([Element::leaf("reasonCode", reason)]))
}
