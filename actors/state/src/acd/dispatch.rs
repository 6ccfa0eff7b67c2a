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
        for (queue, places) in &self.waiting {
            for call in places.values() {
                let row = self.calls.get(call);
                let seeker = row.and_then(|row| self.seeker_in(row, queue, &dispatch));
                dispatch.update_request(*call, seeker);
            }
        }
        for row in self.callbacks.values() {
            let seeker = self.callback_routing_request(row, &dispatch);
            if seeker.is_some() {
                dispatch.update_request(row.id, seeker);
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
        let at_work = agent.signed_in && agent.paused.is_none();
        Some(PoolPresence {
            working: at_work && state != AgentState::NoPhone,
            ready: (state == AgentState::Ready && !agent.inbox.blocks_calls()).then(|| turn_factors(agent, spec.place)),
            overrides: agent.queue_overrides(self.site(&key.0)?, spec),
        })
    }

    /// The routing request of a call that currently needs an agent.
    pub fn seeker_in(
        &self,
        row: &CallRow,
        queue: &TenantKey<QueueName>,
        dispatch: &Dispatch,
    ) -> Option<RoutingRequest> {
        let visit = row.visit.as_ref()?;
        let seeks = row.is_waiting()
            && visit.route_until.is_none()
            && !row.awaits_screen_pop()
            && row.silent_guest_leg().is_none()
            && visit.offers.is_empty()
            && row.caller().is_some_and(|leg| leg.is_live());
        seeks.then(|| self.routing_request_for(visit, queue, dispatch)).flatten()
    }

    /// The number of agents who could take a call from this queue now, at the furthest routing step that any waiting
    /// caller has reached.
    pub fn free_agents(&self, queue: &TenantKey<QueueName>) -> usize {
        let steps = self.waiting_calls(queue).filter_map(|call| call.visit.as_ref());
        let steps = steps.map(|visit| visit.step).max();
        let pool = self.dispatch.pool_of(queue, steps.unwrap_or(0));
        pool.and_then(|id| self.dispatch.pool(id)).map_or(0, |pool| pool.ready.len())
    }
}

fn turn_factors(agent: &AgentRow, place: u32) -> AgentRankFactors {
    AgentRankFactors {
        idle_since: agent.idle_since,
        last_offer: agent.last_offer,
        calls: agent.calls,
        talk_ms: agent.talk_ms,
        place,
    }
}
