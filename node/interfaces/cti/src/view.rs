//! Calls, agents and extensions as CTI clients see them. Everything is derived from replicated rows, so all nodes
//! report the same ids.

use std::collections::BTreeMap;
use std::sync::Arc;

use strowger_model::acd::agent::{AgentRow, AgentState};
use strowger_model::acd::membership::{MemberLabels, QueueMembership};
use strowger_model::call::data::Variables;
use strowger_model::call::dtmf_report::DtmfReport;
use strowger_model::call::{CallRow, Cause, LegRole, LegRow};
use strowger_model::ids::{AgentId, CallId, Extension, LegId, QueueName, TenantKey, TrunkName};
use strowger_model::pbx::blf::BlfToggle;
use strowger_model::time::TimeMs;
use strowger_platform::masking::{HIDDEN, Mask};
use strowger_service::security::access_scope::{ANONYMOUS, AccessScope};
use strowger_service::view::acd::agent_name;
use strowger_state::State;

use crate::ami::CHANNEL_ID;
use crate::quality::Reports;

/// The updates since the last batch. Empty if only tokens changed.
#[derive(Default)]
pub struct Batch {
    /// In log order.
    pub updates: Vec<Update>,
    /// The number of sessions on this node.
    pub(crate) sessions: usize,
    pub(crate) ami: crate::ami::Rendered,
}

/// The changes of one log entry, as seen by an audience.
#[derive(Default)]
pub struct Update {
    pub at: TimeMs,
    /// A leg that moves between calls ends in one and is live in the other, with the same id.
    pub calls: Vec<Change<Call>>,
    pub agents: Vec<Change<Agent>>,
    pub extensions: Vec<(Extension, Presence)>,
    /// The headers of AMI user events.
    pub(crate) user_events: Vec<Vec<(String, String)>>,
    /// Calls in which a party dialled by an Originate has stopped ringing. They are neither scoped nor masked, so only
    /// the originating session may see them.
    pub(crate) originated: Vec<Arc<Call>>,
    /// RTCP reports. They arrive in a separate update, without a log entry or timestamp.
    pub(crate) rtcp: Vec<(Arc<Call>, LegId, Reports)>,
    /// A digit, also in a separate update.
    pub(crate) dtmf: Option<(Arc<Call>, DtmfReport)>,
}

/// A call or agent before and after a log entry.
pub struct Change<T> {
    /// `None` if it is new, or has come into scope.
    pub before: Option<Arc<T>>,
    pub after: Arc<T>,
}

#[derive(Clone)]
pub struct Call {
    pub id: CallId,
    /// The underlying row. Use it for structure only: its numbers and variables are not masked.
    pub row: Arc<CallRow>,
    /// All legs, including ended ones but excluding monitoring supervisors.
    pub legs: Vec<Leg>,
    pub dialled: String,
    /// The target of the last transfer.
    pub transferred_to: String,
    pub variables: Variables,
    /// The queue the call is waiting in.
    pub queue: Option<QueueName>,
    /// The position in its most recent queue, as of the last row change.
    pub position: u64,
    /// The call's queue position when this node first saw it.
    pub first_position: u64,
    pub queue_length: u64,
    /// The call has ended or left the scope; no further change follows.
    pub is_over: bool,
}

#[derive(Clone)]
pub struct Leg {
    pub id: LegId,
    /// The id that an AMI client chose for the first leg of its call.
    pub assigned_id: Option<String>,
    pub number: String,
    pub name: String,
    pub extension: Option<Extension>,
    pub trunk: Option<TrunkName>,
    /// The agent to whom a queue offered the call.
    pub agent: Option<AgentId>,
    /// That agent's member labels in the queue.
    pub member: MemberLabels,
    /// The switch dialled this party.
    pub is_outgoing: bool,
    pub started_at: TimeMs,
    pub is_answered: bool,
    /// This party has put the call on hold.
    pub is_held: bool,
    pub ended: Option<Cause>,
}

#[derive(Clone, PartialEq, Eq)]
pub struct Agent {
    /// The id in the site file.
    pub id: AgentId,
    /// The display name, or empty.
    pub name: String,
    pub extension: Option<Extension>,
    pub signed_in: bool,
    pub state: AgentState,
    /// The not-ready reason, which may be pending until the current call ends.
    pub paused: Option<String>,
    /// The queues served, including temporary assignments and excluding those the agent has left.
    pub queues: Vec<QueueName>,
    /// Per-queue state. It is not filtered by scope, so read only the entries for the queues listed in `queues`.
    pub memberships: BTreeMap<QueueName, QueueMembership>,
    /// The agent's own wrap-up time, or 0.
    pub wrap_ms: u64,
    /// Calls answered since sign-in.
    pub calls: u64,
    pub signed_in_at: Option<TimeMs>,
    /// The end of the last call.
    pub last_call_at: Option<TimeMs>,
    pub paused_at: Option<TimeMs>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Presence {
    /// No phone is registered.
    Unavailable,
    Idle,
    /// No call, and DND is on.
    Dnd,
    Ringing,
    InUse,
    InUseRinging,
}

impl Call {
    pub(crate) fn from_row(state: &State, row: &CallRow, is_over: bool) -> Self {
        let is_waiting = row.is_waiting() && !is_over;
        let (position, queue_length) = row.queue_entry.as_ref().map_or((0, 0), |queue_entry| {
            let queue = (row.tenant.clone(), queue_entry.queue.clone());
            let is_earlier =
                |other: &&CallRow| other.queue_entry.as_ref().is_some_and(|other| other.order < queue_entry.order);
            let by_arrival = || state.waiting_calls(&queue).take_while(is_earlier).count() as u64 + 1;
            let position = is_waiting.then(|| state.queue_position(row)).flatten();
            (position.unwrap_or_else(by_arrival), state.waiting_count(&queue))
        });
        let parties = row.legs.iter().filter(|leg| !leg.is_monitor());
        Self {
            id: row.id,
            row: Arc::new(row.clone()),
            legs: parties.map(|leg| Leg::from_row(state, row, leg)).collect(),
            dialled: row.to.clone(),
            transferred_to: row.transfers.last().map(|last| last.to.clone()).unwrap_or_default(),
            variables: row.data.variables.clone(),
            queue: row.queue_entry.as_ref().filter(|_| is_waiting).map(|queue_entry| queue_entry.queue.clone()),
            position,
            first_position: position,
            queue_length,
            is_over,
        }
    }

    /// Counts the parties ringing for an Originate: the first party and any monitoring supervisors.
    pub(crate) fn originating_parties(&self) -> usize {
        if self.is_over {
            return 0;
        }
        let monitors = self.row.legs.iter().filter(|leg| {
            leg.is_monitor() && leg.is_live() && leg.desired == strowger_model::call::DesiredLegState::Alert
        });
        monitors.count() + usize::from(self.row.is_ringing_first_party())
    }

    /// The leg with this id. A leg that left the call and returned appears twice; the live one wins.
    pub fn leg(&self, id: LegId) -> Option<&Leg> {
        self.legs.iter().filter(|leg| leg.id == id).max_by_key(|leg| leg.is_live())
    }

    /// Synthesises the final state of a call that has left the scope, or whose end this node did not observe.
    pub(crate) fn ended(&self) -> Self {
        let mut call = Self { is_over: true, queue: None, ..self.clone() };
        for leg in &mut call.legs {
            leg.ended.get_or_insert(Cause::NORMAL);
        }
        call
    }

    pub(crate) fn masked(self: &Arc<Self>, scope: &AccessScope, mask: &Mask) -> Arc<Self> {
        let withheld = scope.withheld_in_call(&self.row);
        if mask.shows_numbers() && withheld.is_empty() && (!mask.redacts_content() || self.variables.is_empty()) {
            return Arc::clone(self);
        }
        let redact = |text: &mut String| *text = mask.redact_text(&withheld.redact(text.clone())).into_owned();
        let mut call = Self::clone(self);
        redact(&mut call.dialled);
        redact(&mut call.transferred_to);
        for leg in &mut call.legs {
            redact(&mut leg.number);
            redact(&mut leg.name);
            if leg.number == ANONYMOUS {
                leg.extension = None;
            }
            if leg.number == ANONYMOUS || mask.redacts_names() && leg.extension.is_none() && leg.agent.is_none() {
                leg.name.clear();
            }
        }
        for value in call.variables.values_mut() {
            match mask.redacts_content() || mask.redacts_names() {
                true => HIDDEN.clone_into(value),
                false => redact(value),
            }
        }
        Arc::new(call)
    }
}

impl Leg {
    fn from_row(state: &State, call: &CallRow, leg: &LegRow) -> Self {
        let party = state.party_at(call, leg);
        let agent = match &leg.role {
            LegRole::Agent(agent) => Some(agent.clone()),
            LegRole::Caller | LegRole::Extension(_) | LegRole::Trunk(..) | LegRole::Supervisor(_) => None,
        };
        let configured = state.site(&call.tenant).and_then(|site| match &agent {
            Some(agent) => agent_name(site, agent),
            None => site.extensions.get(party.extension.as_ref()?)?.name.clone(),
        });
        // A callback inherits the original call's data, but must not inherit its client-assigned channel id.
        let assigned_id = call.data.variables.get(CHANNEL_ID).filter(|_| {
            let native_legs = call.legs.iter().filter(|other| other.epoch_offset == 0);
            leg.target.is_some() && call.callback.is_none() && native_legs.map(|other| other.id).min() == Some(leg.id)
        });
        let member = agent.as_ref().and_then(|agent| {
            let row = state.agents.get(&(call.tenant.clone(), agent.clone()))?;
            Some(row.memberships.get(&call.queue_entry.as_ref()?.queue)?.labels.clone())
        });
        Self {
            id: leg.id,
            member: member.unwrap_or_default(),
            assigned_id: assigned_id.cloned(),
            number: party.number,
            name: configured.unwrap_or(party.display),
            extension: party.extension,
            trunk: party.trunk.filter(|_| agent.is_none()),
            agent,
            is_outgoing: leg.target.is_some(),
            started_at: leg.started_at,
            is_answered: leg.answered_at.is_some(),
            is_held: leg.held,
            ended: (!leg.is_live()).then_some(leg.cause.unwrap_or(Cause::NORMAL)),
        }
    }

    pub fn is_live(&self) -> bool {
        self.ended.is_none()
    }
}

impl Agent {
    pub(crate) fn from_row(state: &State, row: &AgentRow) -> Self {
        let site = state.site(&row.tenant);
        let spec = site.and_then(|site| site.agents.get(&row.id));
        let mut memberships = row.memberships.clone();
        if !state.has_level(3) {
            for queue in row.queues(spec) {
                memberships.entry(queue.clone()).or_default().calls = row.calls;
            }
        }
        Self {
            id: row.id.clone(),
            name: site.and_then(|site| agent_name(site, &row.id)).unwrap_or_default(),
            extension: row.extension.clone(),
            signed_in: row.signed_in,
            state: row.reported_state,
            paused: match row.reported_state == AgentState::Paused {
                true => state.not_ready_reason(row),
                false => row.paused.clone(),
            },
            queues: row.joined_queues(spec).cloned().collect(),
            memberships,
            wrap_ms: spec.and_then(|spec| spec.wrap_ms).unwrap_or(0),
            calls: row.calls,
            signed_in_at: row.signed_in_since,
            last_call_at: row.desktop.last.as_ref().map(|last| last.ended_at),
            paused_at: (row.reported_state == AgentState::Paused).then_some(row.since),
        }
    }

    /// The last state of an agent who was removed, or has left the scope.
    pub(crate) fn signed_out(&self) -> Self {
        Self { signed_in: false, state: AgentState::SignedOut, ..self.clone() }
    }
}

impl Presence {
    pub(crate) fn for_extension(state: &State, extension: &TenantKey<Extension>) -> Self {
        let activity = state.activity_of(extension);
        match (activity.active.is_some(), activity.ringing.is_some()) {
            (true, true) => Self::InUseRinging,
            (true, false) => Self::InUse,
            (false, true) => Self::Ringing,
            (false, false) if !state.is_reachable(extension) => Self::Unavailable,
            (false, false) if state.is_toggled(BlfToggle::Dnd, extension) => Self::Dnd,
            (false, false) => Self::Idle,
        }
    }
}
