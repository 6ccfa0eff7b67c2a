//! Queries about queues: positions, priorities and eligible agents.

use strowger_model::acd::agent::AgentState;
use strowger_model::acd::assignment::{AgentRank, PriorityFactors, random_start};
use strowger_model::acd::callback::CallbackRow;
use strowger_model::acd::dispatch::{AgentPool, AgentSearch, Dispatch, RoutingRequest};
use strowger_model::acd::skill::SkillRule;
use strowger_model::acd::waiting_line::QueuePriorityIndex;
use strowger_model::call::{CallRow, QueueEntry, SkippedAgent};
use strowger_model::ids::{AgentId, CallId, InteractionId, QueueName, TenantKey};
use strowger_model::site::{QueueSpec, Strategy};

use crate::State;

impl State {
    /// The 1-based queue position of a waiting call, counting the callers and callbacks currently ahead of it.
    pub fn queue_position(&self, call: &CallRow) -> Option<u64> {
        let queue_entry = call.queue_entry.as_ref().filter(|_| call.is_waiting())?;
        let queue = (call.tenant.clone(), queue_entry.queue.clone());
        let factors = priority_factors(queue_entry, self.queue_spec(&queue)?);
        let ahead = |priority_index: &QueuePriorityIndex| {
            priority_index.count_ahead(queue_entry.priority, &factors, self.meta.now)
        };
        let callers = ahead(self.priority_indexes.get(&queue)?);
        // Callbacks do not count outside their hours.
        let priority_index = self.callback_index.waiting_line(&queue);
        let callbacks = priority_index.filter(|_| self.is_callback_window_open(&queue)).map_or(0, ahead);
        u64::try_from(callers + callbacks).ok().map(|count| count + 1)
    }

    pub fn queue_spec(&self, queue: &TenantKey<QueueName>) -> Option<&QueueSpec> {
        self.site(&queue.0)?.queues.get(&queue.1)
    }

    /// The routing request of a queued call or conversation.
    pub(crate) fn routing_request_for(
        &self,
        queue_entry: &QueueEntry,
        queue: &TenantKey<QueueName>,
        dispatch: &Dispatch,
    ) -> Option<RoutingRequest> {
        let spec = self.queue_spec(queue)?;
        let search = match (&queue_entry.preferred, queue_entry.reserved_until) {
            (Some(agent), Some(_)) => AgentSearch::Agent((queue.0.clone(), agent.clone())),
            _ => AgentSearch::Pool(dispatch.pool_of(queue, queue_entry.step)?),
        };
        Some(RoutingRequest { search, factors: priority_factors(queue_entry, spec) })
    }

    /// The queued callback with this id; `None` if the id is a caller's.
    pub fn queued_callback(&self, work_item: CallId) -> Option<&CallbackRow> {
        self.callbacks.get(&work_item).filter(|row| !row.is_dormant())
    }

    /// The agents who missed this caller or callback.
    pub fn skipped_agents(&self, work_item: CallId) -> &[SkippedAgent] {
        if let Some(row) = self.queued_callback(work_item) {
            return &row.skipped_agents;
        }
        let queue_entry = self.calls.get(&work_item).and_then(|row| row.queue_entry.as_ref());
        let queue_entry = queue_entry.or_else(|| self.conversations.get(&InteractionId(work_item.0))?.queue_entry());
        queue_entry.map_or(&[], |queue_entry| &queue_entry.skipped_agents)
    }

    /// Returns a predicate that tests an agent for the skill that an IVR flow set on this call or callback. So that no
    /// caller is stranded, the skill is waived once the queue's first relax step applies, and while no working agent
    /// has it.
    pub fn skill_filter<'s>(&'s self, pool: &'s AgentPool, work_item: CallId) -> impl Fn(&AgentId) -> bool + 's {
        let callback = self.queued_callback(work_item).map(|row| &row.data);
        let data = callback.or_else(|| Some(&self.calls.get(&work_item)?.data));
        let has_skill = move |rule: &SkillRule, agent: &AgentId| {
            let spec = self.site(&pool.queue.0).and_then(|site| site.agents.get(agent));
            spec.is_some_and(|spec| rule.matches(&spec.skills))
        };
        let rule = data.map(|data| &data.skill).filter(|rule| {
            **rule != SkillRule::Always && pool.step == 0 && pool.working.iter().any(|agent| has_skill(rule, agent))
        });
        move |agent: &AgentId| rule.is_none_or(|rule| has_skill(rule, agent))
    }

    /// The ready members of a pool who may be offered this caller or callback, in offer order.
    pub fn eligible_agents<'s>(&'s self, pool: &'s AgentPool, work_item: CallId) -> impl Iterator<Item = &'s AgentId> {
        let start = match pool.strategy {
            Strategy::Random => random_start(self.meta.index, work_item.0),
            _ => AgentRank(0, 0, 0),
        };
        let skipped = self.skipped_agents(work_item);
        let missed_by = move |agent: &AgentId| skipped.iter().find(|skipped_agent| skipped_agent.agent == *agent);
        let is_skilled = self.skill_filter(pool, work_item);
        // Agents who missed the caller get another offer only once every working agent has missed it.
        let may_reoffer =
            !skipped.is_empty() && pool.working.iter().all(|agent| !is_skilled(agent) || missed_by(agent).is_some());
        // Conversations need no phone, so they skip the check for a registration that has just expired.
        let is_conversation = self.conversations.contains_key(&InteractionId(work_item.0));
        let bound = |rank: AgentRank| (rank, AgentId::from(""));
        let next_penalty = move |min: u32| {
            let mut rest = pool.ready.range(bound(AgentRank(min, 0, 0))..);
            rest.next().map(|(rank, _)| rank.0)
        };
        let penalties = std::iter::successors(next_penalty(0), move |last| next_penalty(last.checked_add(1)?));
        let ranked = penalties.flat_map(move |penalty| {
            let from = bound(start.with_penalty(penalty));
            let wrapped = pool.ready.range(bound(AgentRank(penalty, 0, 0))..from.clone());
            pool.ready.range(from..).take_while(move |(rank, _)| rank.0 == penalty).chain(wrapped)
        });
        ranked.map(|(_, agent)| agent).filter(move |agent| {
            missed_by(agent).is_none_or(|skip| may_reoffer && skip.until.is_none())
                && is_skilled(agent)
                && (is_conversation || self.is_ready_now(&(pool.queue.0.clone(), (*agent).clone())))
        })
    }

    /// True if an agent is ready right now; a binding may have expired since the pools were updated.
    pub fn is_ready_now(&self, key: &TenantKey<AgentId>) -> bool {
        self.agents.get(key).is_some_and(|agent| self.agent_state(agent) == AgentState::Ready)
    }

    /// True if a queue's callbacks may be dialled now, according to the recorded state of its hours.
    pub fn is_callback_window_open(&self, queue: &TenantKey<QueueName>) -> bool {
        let rule = self.queue_spec(queue);
        if rule.is_some_and(|spec| spec.treatment.callback.is_none()) {
            // A queue without callback settings can still hold callbacks requested in outage mode, which are dialled
            // from feature level 2. Its other callbacks are suspended.
            return self.has_level(2);
        }
        let rule = rule.and_then(|spec| spec.treatment.callback.as_ref());
        rule.is_some_and(|rule| match &rule.hours {
            None => true,
            Some(hours) => {
                let row = self.hours.get(&(queue.0.clone(), hours.clone()));
                row.is_some_and(|row| row.was_open)
            }
        })
    }
}

pub fn priority_factors(queue_entry: &QueueEntry, spec: &QueueSpec) -> PriorityFactors {
    PriorityFactors {
        order: queue_entry.order,
        entered_at: queue_entry.since,
        weight: spec.weight.saturating_add(queue_entry.priority),
        slope: spec.slope,
        age_max_ms: spec.age_max_ms,
    }
}
