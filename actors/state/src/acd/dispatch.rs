//! The inputs of ACD matching: available agents and waiting callers.

use strowger_model::acd::agent::{AgentRow, AgentState};
use strowger_model::acd::assignment::AgentRankFactors;
use strowger_model::acd::dispatch::{Dispatch, PoolPresence, RoutingRequest};
use strowger_model::call::CallRow;
use strowger_model::ids::{AgentId, QueueName, TenantKey};

use crate::State;

impl State {
    /// Rebuilds the agent pools from the rows.
    pub fn derived_dispatch(&self) -> Dispatch {
        let mut dispatch = Dispatch::new(self.sites.values().map(|row| &*row.site), &self.agents);
        // Requests refer to pools by id, so they must be built against the new pools.
        for key in self.agents.keys() {
            dispatch.update_agent(key, self.presence_of(key));
        }
        for (queue, positions) in &self.waiting {
            for call in positions.values() {
                let row = self.calls.get(call);
                let request = row.and_then(|row| self.call_routing_request(row, queue, &dispatch));
                dispatch.update_request(*call, request);
            }
        }
        for row in self.callbacks.values() {
            let request = self.callback_routing_request(row, &dispatch);
            if request.is_some() {
                dispatch.update_request(row.id, request);
            }
        }
        dispatch.take_dirty();
        dispatch
    }

    /// An agent's presence in the pools; `None` if the agent is not in the site.
    pub fn presence_of(&self, key: &TenantKey<AgentId>) -> Option<PoolPresence> {
        let agent = self.agents.get(key)?;
        let spec = self.agent_spec(key)?;
        let state = agent.voice_state(self.stored_phone_state(agent));
        let is_working = agent.signed_in && agent.paused.is_none();
        Some(PoolPresence {
            working: is_working && state != AgentState::NoPhone,
            ready: (state == AgentState::Ready && !agent.inbox.blocks_calls())
                .then(|| rank_factors(agent, spec.position)),
            overrides: agent.queue_overrides(self.site(&key.0)?, spec),
        })
    }

    /// The routing request of a call that currently needs an agent.
    pub fn call_routing_request(
        &self,
        row: &CallRow,
        queue: &TenantKey<QueueName>,
        dispatch: &Dispatch,
    ) -> Option<RoutingRequest> {
        let queue_entry = row.queue_entry.as_ref()?;
        let needs_agent = row.is_waiting()
            && queue_entry.route_until.is_none()
            && !row.awaits_screen_pop()
            && row.silent_guest_leg().is_none()
            && queue_entry.offers.is_empty()
            && row.caller().is_some_and(|leg| leg.is_live());
        needs_agent.then(|| self.routing_request_for(queue_entry, queue, dispatch)).flatten()
    }

    /// The number of agents who could take a call from this queue now, at the furthest routing step that any waiting
    /// caller has reached.
    pub fn free_agents(&self, queue: &TenantKey<QueueName>) -> usize {
        let steps = self.waiting_calls(queue).filter_map(|call| call.queue_entry.as_ref());
        let steps = steps.map(|queue_entry| queue_entry.step).max();
        let pool = self.dispatch.pool_of(queue, steps.unwrap_or(0));
        pool.and_then(|id| self.dispatch.pool(id)).map_or(0, |pool| pool.ready.len())
    }
}

fn rank_factors(agent: &AgentRow, position: u32) -> AgentRankFactors {
    AgentRankFactors {
        idle_since: agent.idle_since,
        last_offer: agent.last_offer,
        calls: agent.calls,
        talk_ms: agent.talk_ms,
        position,
    }
}
