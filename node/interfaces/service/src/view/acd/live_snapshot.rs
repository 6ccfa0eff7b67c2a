//! A snapshot of all agents and calls, computed once and shared, so that building a scope's dashboard costs time only
//! in proportion to that scope.

use std::collections::{BTreeMap, HashMap};

use strowger_analytics::statistics::rolling::{ActiveCallStarts, TenantQueue};
use strowger_model::acd::agent::{AgentActivity, AgentRow, AgentState};
use strowger_model::call::quality::LiveQuality;
use strowger_model::ids::{AgentId, CallId, LegId, QueueName, TenantKey};
use strowger_model::site::AgentSpec;
use strowger_model::time::TimeMs;
use strowger_state::State;

use super::{agent_activity, dashboard};

/// The agents and calls of all scopes at one time.
#[derive(Default)]
pub struct LiveSnapshot {
    /// The audio quality of live legs.
    pub quality: HashMap<LegId, LiveQuality>,
    /// Calls that look stuck.
    pub stuck: Vec<CallId>,
    pub(super) agents: Vec<AgentSnapshot>,
    /// Each queue's agents, as indexes into `agents`.
    pub(super) members: BTreeMap<TenantQueue, Vec<usize>>,
    pub(super) talk_starts: ActiveCallStarts,
}

pub(super) struct AgentSnapshot {
    pub key: TenantKey<AgentId>,
    pub state: AgentState,
    pub signed_in: bool,
    /// The sort key of an agent who needs attention.
    pub attention: Option<(u8, TimeMs)>,
}

impl LiveSnapshot {
    /// Counts everything in the state.
    pub fn take(state: &State, now: TimeMs, quality: HashMap<LegId, LiveQuality>) -> Self {
        let mut snapshot = Self::default();
        let mut members: HashMap<&QueueName, (TenantQueue, Vec<usize>)> = HashMap::new();
        for (index, (agent, spec)) in agents_with_specs(state).enumerate() {
            let agent_state = committed_state(state, agent);
            for queue in agent.staffed_queues(spec) {
                let entry = members.entry(queue).or_insert_with(|| ((agent.tenant.clone(), queue.clone()), Vec::new()));
                entry.1.push(index);
            }
            if let Some((queue, since)) = dashboard::queue_talk_start(state, agent) {
                snapshot.talk_starts.entry(queue).or_default().push(since);
            }
            snapshot.agents.push(AgentSnapshot {
                key: (agent.tenant.clone(), agent.id.clone()),
                state: agent_state,
                signed_in: agent.signed_in,
                attention: dashboard::attention(state, now, agent, agent_state).map(|(rank, ..)| (rank, agent.since)),
            });
        }
        let stuck = state
            .calls
            .values()
            .filter(|call| !call.is_training() && dashboard::stuck_call(state, now, &quality, call).is_some());
        snapshot.stuck = stuck.map(|call| call.id).collect();
        snapshot.members = members.into_values().collect();
        snapshot.quality = quality;
        snapshot
    }
}

/// All agents with their configuration. Both maps are sorted by ID, so they are merged in one pass without lookups.
pub(crate) fn agents_with_specs(state: &State) -> impl Iterator<Item = (&AgentRow, Option<&AgentSpec>)> {
    let specs =
        state.sites.iter().flat_map(|(tenant, row)| row.site.agents.iter().map(move |(id, spec)| ((tenant, id), spec)));
    let mut specs = specs.peekable();
    state.agents.iter().map(move |((tenant, id), agent)| {
        while specs.next_if(|(key, _)| *key < (tenant, id)).is_some() {}
        (agent, specs.next_if(|(key, _)| *key == (tenant, id)).map(|(_, spec)| spec))
    })
}

/// The agent's state as of the last `agent.state` event. It is recomputed only for a direct (non-queue) call, which may
/// still be ringing.
pub(super) fn committed_state(state: &State, agent: &AgentRow) -> AgentState {
    if agent.reported_state == AgentState::Talking && agent.activity == AgentActivity::Idle {
        agent_activity::display_state(state, agent)
    } else {
        agent.reported_state
    }
}
