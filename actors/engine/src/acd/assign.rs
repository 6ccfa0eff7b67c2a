//! Call assignment: after every change to an agent or caller, waiting callers are offered to ready agents in precedence
//! order. Only the queues that a command affects are scanned.
//!
//! Invariant: after each command, no caller is still waiting while an eligible agent is ready. The exception is guests
//! who have sent no media; see `silent_guests`.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::acd::assignment::Precedence;
use strowger_model::acd::dispatch::{AgentPool, AgentSearch, PoolCursor, PoolScan, RoutingRequest};
use strowger_model::call::CallRow;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId, TenantKey};
use strowger_model::limits;
use strowger_model::site::Strategy;

use crate::Engine;

impl Engine {
    pub(crate) fn assign_calls(&mut self) {
        self.assign_within(limits::ASSIGN_ROUNDS);
    }

    /// Runs at most `rounds` assignment rounds, and defers the rest.
    fn assign_within(&mut self, rounds: usize) {
        for round in 0.. {
            self.reindex_changed();
            let searches = self.state.dispatch.take_dirty();
            if searches.is_empty() {
                return;
            }
            // Bounded, so that a faulty rule cannot hang every node on the same log entry.
            if round == rounds {
                return self.defer_searches(&searches);
            }
            self.match_callers(searches);
        }
    }

    /// Defers these searches to a later tick. The deadlines are persisted, so a node that restarts in the meantime
    /// makes the same decisions as its peers.
    fn defer_searches(&mut self, searches: &[AgentSearch]) {
        let now = self.state.meta.now;
        for search in searches {
            let next = self.state.dispatch.next_caller(search, PoolCursor::Start, self.pool_scan());
            let Some((_, caller, _)) = next else { continue };
            let deadline = if self.queued_callback(caller).is_some() {
                Deadline::Callback(caller)
            } else {
                Deadline::Call(caller)
            };
            self.state.set_deadline(now.plus(limits::ASSIGN_RETRY_MS), deadline);
        }
    }

    fn reindex_changed(&mut self) {
        // Agents first: when an agent stops working, callers reserved for that agent are released to others.
        for key in self.state.agents.take_pending() {
            self.advance_manual_wrap_up(&key);
            self.reindex_agent(&key);
            self.state.batch.dirty_agents.insert(key);
        }
        let mut work_items = self.state.calls.take_pending();
        for call in &work_items {
            self.update_segments(*call);
            self.update_recording(*call);
            self.track_room_notices(*call);
            self.update_monitors(*call);
        }
        work_items.extend(self.state.callbacks.take_pending());
        for work_item in work_items {
            self.reindex_call(work_item);
        }
    }

    fn reindex_agent(&mut self, key: &TenantKey<AgentId>) {
        let presence = self.presence_of(key);
        let working = presence.as_ref().is_some_and(|presence| presence.working);
        let serves_all = presence.as_ref().is_some_and(|presence| presence.overrides.excluded.is_empty());
        self.state.dispatch.update_agent(key, presence);
        self.update_agent_channel_pools(key);
        if working && serves_all {
            return;
        }
        // This agent can no longer take the callers reserved for them, so release those to any eligible agent.
        let reserved: Vec<CallId> = self.state.dispatch.reserved_for(key).collect();
        for call in reserved {
            if working {
                self.drop_ineligible_preference(call);
            } else if let Some(queue_entry) = self.queue_entry_mut(call) {
                queue_entry.reserved_until = None;
            }
        }
    }

    fn reindex_call(&mut self, call: CallId) {
        let callback = self.state.callbacks.get(&call);
        let request = callback.and_then(|row| self.callback_routing_request(row, &self.state.dispatch));
        let caller = || self.state.calls.get(&call).and_then(|row| self.routing_request_of(row));
        // A caller who requested a callback has left the queue; the id then refers to the callback.
        let request = request.or_else(caller);
        self.state.dispatch.update_request(call, request);
    }

    /// Rebuilds the pools after a site change, and marks them all dirty.
    pub(crate) fn rebuild_dispatch(&mut self) {
        let waiting: Vec<CallId> = self.state.waiting.values().flat_map(BTreeMap::values).copied().collect();
        for call in &waiting {
            self.advance_skill_relaxation(*call);
        }
        self.state.dispatch = self.derived_dispatch();
        for call in waiting {
            self.drop_ineligible_preference(call);
        }
        self.state.dispatch.mark_all_dirty();
        self.rebuild_channel_pools();
    }

    /// A cheaper `rebuild_dispatch` for a site change that leaves the pools intact, so that only routing requests can
    /// differ.
    pub(crate) fn refresh_routing_requests(&mut self) {
        let calls = self.state.waiting.values().flat_map(BTreeMap::values);
        let waiting: Vec<CallId> = calls.chain(self.state.callbacks.keys()).copied().collect();
        for call in waiting {
            self.reindex_call(call);
        }
        self.state.dispatch.mark_all_dirty();
        self.refresh_channel_requests();
    }

    fn routing_request_of(&self, row: &CallRow) -> Option<RoutingRequest> {
        let queue_entry = row.queue_entry.as_ref()?;
        let queue = (row.tenant.clone(), queue_entry.queue.clone());
        self.call_routing_request(row, &queue, &self.state.dispatch)
    }

    /// Matches callers to agents in precedence order across all `searches`.
    fn match_callers(&mut self, searches: Vec<AgentSearch>) {
        let mut heads: BTreeMap<(Precedence, CallId), (AgentSearch, PoolCursor)> = BTreeMap::new();
        for search in searches {
            self.push_head(&mut heads, search, PoolCursor::Start);
        }
        while let Some(((precedence, call), (search, cursor))) = heads.pop_last() {
            let agents = self.select_agents(&search, call);
            if let Some(first) = agents.first() {
                let callback = self.queued_callback(call).map(|row| row.tenant.clone());
                let tenant = callback.clone().or_else(|| {
                    let row = self.state.calls.get(&call);
                    row.map(|row| row.tenant.clone())
                });
                if callback.is_some() {
                    self.start_callback(call, &search, first);
                } else {
                    self.offer_call(call, &search, &agents);
                }
                let all_undiallable = tenant.as_ref().is_some_and(|tenant| {
                    agents.iter().all(|agent| self.is_undiallable(&(tenant.clone(), agent.clone())))
                });
                // Reindex immediately, or the next caller in this pass would be offered to the same agents.
                for agent in agents {
                    if let Some(tenant) = tenant.clone() {
                        self.reindex_agent(&(tenant, agent));
                    }
                }
                self.reindex_call(call);
                if all_undiallable && matches!(search, AgentSearch::Pool(_)) {
                    // These agents have left the pool; the caller keeps their position.
                    heads.insert((precedence, call), (search, cursor));
                    continue;
                }
            }
            let more = match &search {
                AgentSearch::Pool(id) => self.state.dispatch.pool(*id).is_some_and(|pool| !pool.ready.is_empty()),
                // The agent is now busy or unreachable, so other callers reserved for them keep waiting.
                AgentSearch::Agent(_) => false,
            };
            if more {
                self.push_head(&mut heads, search, cursor);
            }
        }
    }

    pub(crate) fn pool_scan(&self) -> PoolScan {
        PoolScan { now: self.state.meta.now, ranks_late_aged: self.has_level(3) }
    }

    fn push_head(
        &self,
        heads: &mut BTreeMap<(Precedence, CallId), (AgentSearch, PoolCursor)>,
        search: AgentSearch,
        cursor: PoolCursor,
    ) {
        let next = self.state.dispatch.next_caller(&search, cursor, self.pool_scan());
        if let Some((precedence, call, cursor)) = next {
            heads.insert((precedence, call), (search, cursor));
        }
    }

    /// The eligible agent whom a routing application has scored highest for this call.
    fn best_scored_agent(&self, pool: &AgentPool, call: CallId) -> Option<&AgentId> {
        let ranked = &self.state.calls.queue_entry(call).filter(|entry| !entry.ranked_agents.is_empty())?.ranked_agents;
        let eligible: BTreeSet<&AgentId> = self.eligible_agents(pool, call).collect();
        ranked.iter().find(|agent| eligible.contains(agent))
    }

    /// Selects the agents to offer this caller to: at most one, or several with ring-all.
    pub(crate) fn select_agents(&self, search: &AgentSearch, call: CallId) -> Vec<AgentId> {
        let callback = self.queued_callback(call).is_some();
        if !callback && !self.state.calls.contains_key(&call) {
            return Vec::new();
        }
        match search {
            AgentSearch::Agent(key) => {
                let ready = self.state.dispatch.presence(key).is_some_and(|presence| presence.ready.is_some());
                let is_available = ready && self.is_ready_now(key);
                is_available.then(|| key.1.clone()).into_iter().collect()
            }
            AgentSearch::Pool(id) => {
                let Some(pool) = self.state.dispatch.pool(*id) else {
                    return Vec::new();
                };
                if let Some(agent) = self.best_scored_agent(pool, call) {
                    return vec![agent.clone()];
                }
                let max = match pool.strategy {
                    Strategy::RingAll if !callback => limits::RING_ALL_AGENTS,
                    _ => 1,
                };
                let mut agents: Vec<AgentId> = self.eligible_agents(pool, call).take(max).cloned().collect();
                if agents.len() > 1 {
                    let penalty = |agent: &AgentId| {
                        let presence = self.state.dispatch.presence(&(pool.queue.0.clone(), agent.clone()));
                        presence.map(|presence| presence.penalty_in(pool))
                    };
                    let lowest = agents.first().and_then(penalty);
                    agents.retain(|agent| penalty(agent) == lowest);
                }
                agents
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;
    use std::sync::Arc;

    use super::*;
    use strowger_model::call::Caller;
    use strowger_model::command::{CallArrived, Command, Reply, SiteApply};
    use strowger_model::ids::QueueName;
    use strowger_model::ids::{Extension, NodeId, TenantId};
    use strowger_model::ports::FEATURE_LEVEL;
    use strowger_model::ports::{Row, Rows, RowsRead, Table};
    use strowger_model::site::{AgentSpec, ExtensionSpec, NumberSpec, QueueSpec, Site, Target};

    const ADDRESS: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(127, 0, 1, 1));

    struct NullStore;

    impl RowsRead for NullStore {
        fn get(&self, _: Table, _: &[u8]) -> Option<Vec<u8>> {
            None
        }

        fn scan(&self, _: Table, _: &[u8], _: Option<&[u8]>, _: usize) -> Vec<Row> {
            Vec::new()
        }
    }

    impl Rows for NullStore {
        fn put(&mut self, _: Table, _: &[u8], _: Vec<u8>) {}

        fn delete(&mut self, _: Table, _: &[u8]) {}
    }

    /// Executes a command without the rules that normally run afterwards, such as call assignment.
    fn execute_only(state: &mut Engine, command: Command) -> Reply {
        state.meta.index += 1;
        state.execute(&mut NullStore, command)
    }

    /// A queue with one agent, who is ready as soon as the site is applied.
    fn site() -> Site {
        let queue = QueueName::from("support");
        let agent = AgentSpec {
            contact: Some("sip:amy@127.0.0.91".to_owned()),
            queues: BTreeSet::from([queue.clone()]),
            signed_in: true,
            qualify_s: 0,
            ..AgentSpec::default()
        };
        let number = NumberSpec {
            target: Target::Queue(queue.clone()),
            public: true,
            greeting: None,
            hours: None,
            record: None,
            alerting: Default::default(),
        };
        let spec = QueueSpec::basic(Strategy::LongestIdle, 15_000, 0, 0);
        let caller = (Extension::from("1001"), ExtensionSpec::default());
        Site {
            tenant: TenantId::from("acme"),
            service_addresses: vec![ADDRESS],
            extensions: BTreeMap::from([caller]),
            numbers: BTreeMap::from([("4008".to_owned(), number)]),
            queues: BTreeMap::from([(queue, spec)]),
            agents: BTreeMap::from([(AgentId::from("amy"), agent)]),
            ..Site::default()
        }
    }

    /// A single-node engine with [`site`] applied.
    fn engine() -> Engine {
        let mut state = Engine::default();
        let node = Command::NodeUp {
            node: NodeId(1),
            incarnation: 1,
            address: IpAddr::from([127, 0, 2, 1]),
            version: String::new(),
            level: FEATURE_LEVEL,
            witness: false,
        };
        assert_eq!(execute_only(&mut state, node), Reply::Done);
        let site = Command::SiteApply(SiteApply {
            site: Arc::new(site()),
            text: String::new(),
            base: 0,
            secrets: Vec::new(),
            times: Vec::new(),
        });
        assert_eq!(execute_only(&mut state, site), Reply::Site { version: 1 });
        state.assign_calls();
        state
    }

    /// 1001 calls the queue.
    fn call(state: &mut Engine) -> CallId {
        let arrived = CallArrived {
            tenant: TenantId::from("acme"),
            address: ADDRESS,
            node: NodeId(1),
            epoch: state.addresses[&ADDRESS].epoch,
            from: Caller {
                number: "1001".to_owned(),
                display: String::new(),
                extension: Some(Extension::from("1001")),
                trunk: None,
                e164: None,
                hidden: false,
            },
            to: "4008".to_owned(),
            sip_call_id: "a".to_owned(),
            remote: None,
            called: None,
            checkpoint: None,
            replaces: None,
            external_numbers: Vec::new(),
            data: Default::default(),
            is_guest: false,
            received_at: None,
            source: None,
            ack: Default::default(),
        };
        match execute_only(state, Command::CallArrived(arrived)) {
            Reply::Call { call, .. } => call,
            refused => panic!("the call was not admitted: {refused:?}"),
        }
    }

    #[test]
    fn deferred_callers_are_offered_on_a_later_tick() {
        let mut state = engine();
        let call = call(&mut state);
        let offers = |state: &Engine| {
            let queue_entry = state.calls[&call].queue_entry.as_ref();
            queue_entry.map_or(0, |queue_entry| queue_entry.offers.len())
        };
        state.assign_within(0);
        assert_eq!(offers(&state), 0);
        assert_eq!(state.dispatch, state.derived_dispatch(), "dispatch differs from its rebuild after a restart");

        state.flush(&mut NullStore);
        state.meta.now = state.meta.now.plus(limits::ASSIGN_RETRY_MS);
        assert_eq!(execute_only(&mut state, Command::Tick), Reply::Done);
        state.assign_calls();
        assert_eq!(offers(&state), 1);
    }
}
