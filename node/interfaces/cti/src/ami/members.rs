//! Queue members and their events. A member is a signed-in agent who has not left the queue.

use std::sync::Arc;

use strowger_model::acd::agent::AgentState;
use strowger_model::acd::membership::MemberLabels;
use strowger_model::ids::QueueName;
use strowger_model::time::TimeMs;

use super::channel::parse_endpoint;
use super::events::Events;
use super::filter::Class;
use super::message::Message;
use crate::view::{Agent, Change};

/// An agent's membership of one queue. Times are Unix seconds; 0 means unset.
pub(super) struct Member<'a> {
    pub(super) agent: &'a Agent,
    queue: &'a QueueName,
    pub(super) name: String,
    pub(super) interface: String,
    state_interface: Option<&'a str>,
    pub(super) penalty: u32,
    pub(super) calls: u64,
    pub(super) paused: Option<&'a str>,
    pub(super) is_in_call: bool,
    pub(super) device_state: (u8, &'static str),
    pub(super) last_call_s: u64,
    pub(super) last_pause_s: u64,
    pub(super) login_s: u64,
}

impl<'a> Member<'a> {
    pub(super) fn new(agent: &'a Agent, queue: &'a QueueName) -> Option<Self> {
        if !agent.signed_in || !agent.queues.contains(queue) {
            return None;
        }
        let membership = agent.memberships.get(queue);
        let endpoint = agent.extension.as_ref().map_or(agent.id.as_str(), |number| number.as_str());
        let unlabelled = MemberLabels::default();
        let (name, interface) =
            member_names(membership.map_or(&unlabelled, |membership| &membership.labels), &agent.name, endpoint);
        let unix_s = |at: Option<TimeMs>| at.map_or(0, |at| at.0 / 1_000);
        let calls = membership.map_or(0, |membership| membership.calls);
        Some(Self {
            agent,
            queue,
            name,
            interface,
            state_interface: membership.and_then(|membership| membership.labels.state_interface.as_deref()),
            penalty: membership.map_or(0, |membership| membership.penalty),
            calls,
            paused: membership.and_then(|membership| membership.paused.as_deref()).or(agent.paused.as_deref()),
            is_in_call: matches!(agent.state, AgentState::Talking | AgentState::Held),
            device_state: device_state(agent),
            last_call_s: unix_s(agent.last_call_at.filter(|_| calls > 0)),
            last_pause_s: unix_s(membership.and_then(|membership| membership.paused_at).max(agent.paused_at)),
            login_s: unix_s(agent.signed_in_at),
        })
    }

    /// Adds the member's headers. The caller supplies the header names for the member name and interface, which differ
    /// between list items and events.
    pub(super) fn put(&self, message: &mut Message<'_>, [name, interface]: [&str; 2]) {
        message
            .put("Queue", self.queue)
            .put(name, &self.name)
            .put(interface, &self.interface)
            .put("StateInterface", self.state_interface.unwrap_or(&self.interface))
            .put("Membership", "dynamic")
            .put("Penalty", self.penalty)
            .put("CallsTaken", self.calls)
            .put("LastCall", self.last_call_s)
            .put("LastPause", self.last_pause_s)
            .put("LoginTime", self.login_s)
            .put("InCall", u8::from(self.is_in_call))
            .put("Status", self.device_state.0)
            .put("Paused", u8::from(self.paused.is_some()))
            .put("PausedReason", self.paused.unwrap_or_default())
            .put("Ringinuse", 0)
            .put("Wrapuptime", self.agent.wrap_ms / 1_000);
    }

    fn event(&self, name: &str, events: &mut Events) {
        let mut event = events.add(Class::Agent, name);
        self.put(&mut event, ["MemberName", "Interface"]);
    }

    /// This member in another snapshot of the agent. Clients identify a member by its interface.
    fn counterpart(&self, agent: Option<&'a Agent>) -> Option<Self> {
        Self::new(agent?, self.queue).filter(|other| other.interface == self.interface)
    }
}

pub(super) fn members<'a>(agents: &'a [Arc<Agent>], queue: &'a QueueName) -> Vec<Member<'a>> {
    agents.iter().filter_map(|agent| Member::new(agent, queue)).collect()
}

pub(super) fn membership_events(change: &Change<Agent>, events: &mut Events) {
    let before = change.before.as_deref();
    for old in before.into_iter().flat_map(memberships) {
        if old.counterpart(Some(&*change.after)).is_none() {
            old.event("QueueMemberRemoved", events);
        }
    }
    for new in memberships(&change.after) {
        let Some(old) = new.counterpart(before) else {
            new.event("QueueMemberAdded", events);
            continue;
        };
        if old.paused != new.paused {
            new.event("QueueMemberPause", events);
        }
        if old.penalty != new.penalty {
            new.event("QueueMemberPenalty", events);
        }
    }
}

pub(super) fn status_events(change: &Change<Agent>, events: &mut Events) {
    for new in memberships(&change.after) {
        let old = new.counterpart(change.before.as_deref());
        if old.is_some_and(|old| old.device_state != new.device_state || old.calls < new.calls) {
            new.event("QueueMemberStatus", events);
        }
    }
}

/// The values of the `MemberName` and `Interface` headers.
pub(super) fn member_names(labels: &MemberLabels, name: &str, endpoint: &str) -> (String, String) {
    let interface = labels.interface.clone().unwrap_or_else(|| format!("PJSIP/{endpoint}"));
    let default = if name.is_empty() { interface.as_str() } else { name };
    (labels.name.as_deref().unwrap_or(default).to_owned(), interface)
}

/// True if the interface or hint names the agent's id or extension.
pub(super) fn matches_interface(agent: &Agent, interface: &str) -> bool {
    let endpoint = parse_endpoint(interface.trim_start_matches("hint:"));
    agent.id.as_str() == endpoint || agent.extension.as_ref().is_some_and(|number| number.as_str() == endpoint)
}

pub(super) fn memberships(agent: &Agent) -> impl Iterator<Item = Member<'_>> {
    agent.queues.iter().filter_map(move |queue| Member::new(agent, queue))
}

fn device_state(agent: &Agent) -> (u8, &'static str) {
    match agent.state {
        AgentState::Ready | AgentState::WrapUp | AgentState::Paused | AgentState::SignedOut => (1, "Not in use"),
        AgentState::Talking => (2, "In use"),
        AgentState::NoPhone => (5, "Unavailable"),
        AgentState::Offered => (6, "Ringing"),
        AgentState::Held => (8, "On Hold"),
    }
}
