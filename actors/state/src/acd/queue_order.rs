//! Waiting callers as shown to supervisors: the service order, and each caller's wait reason, which CDRs also store.
//!
//! This module makes no decisions: it derives both from the same inputs as `assign`.

use strowger_model::acd::agent::AgentState;
use strowger_model::acd::dispatch::{AgentPool, PoolId};
use strowger_model::call::CallRow;
use strowger_model::ids::{AgentId, CallId, QueueName, TenantKey};
use strowger_model::limits;
use strowger_model::time::TimeMs;

use crate::State;
use crate::acd::queues::priority_factors;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LiveWaitReason<'s> {
    Ringing(&'s AgentId),
    /// The caller is reserved for this agent, who is in this state.
    Reserved(&'s AgentId, AgentState),
    /// No eligible agent is logged in and unpaused.
    Unstaffed,
    /// All eligible agents are busy.
    AllBusy,
    /// Agents are free, but none has the required skills.
    Skills,
    /// Every free agent has missed this caller before.
    Missed,
    /// An agent is free, and will take this caller or one ahead of it.
    Turn,
    /// The caller is unauthenticated, and no media has been received yet.
    SilentGuest,
}

impl LiveWaitReason<'_> {
    /// The value in the API.
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Ringing(_) => "rings",
            Self::Reserved(..) => "kept",
            Self::Unstaffed => "nobody_at_work",
            Self::AllBusy => "nobody_free",
            Self::Skills => "skills",
            Self::Missed => "missed",
            Self::Turn => "turn",
            Self::SilentGuest => "unheard",
        }
    }
}

impl State {
    /// The arrival order, wait start time and priority that this caller needs in order to be first in the queue.
    pub fn head_position(&self, id: CallId, queue: &QueueName) -> Option<(u64, TimeMs, i64)> {
        let call = self.calls.get(&id)?;
        let key = (call.tenant.clone(), queue.clone());
        let (mut since, mut priority) = (call.started_at, call.priority);
        for entry in self.waiting_calls(&key).filter_map(|other| other.queue_entry.as_ref()) {
            since = since.min(entry.since);
            // Equal priorities are served in arrival order, so overtaking an earlier call takes one more point.
            let tie_break = i64::from(!entry.is_failover_requeue && entry.order < id.0);
            priority = priority.max(entry.priority.saturating_add(tie_break));
        }
        Some((id.0, since, priority))
    }

    /// A queue's waiting callers in the order in which they will be served, unless a higher-priority caller arrives.
    pub fn callers_in_order(&self, queue: &TenantKey<QueueName>) -> Vec<&CallRow> {
        let Some(spec) = self.queue_spec(queue) else {
            return Vec::new();
        };
        let waiting = self.waiting_calls(queue).filter_map(|call| {
            let factors = priority_factors(call.queue_entry.as_ref()?, spec);
            Some((factors.precedence(self.meta.now), call))
        });
        let mut waiting: Vec<_> = waiting.collect();
        // The greatest precedence is served first.
        waiting.sort_by(|(precedence, _), (other, _)| other.cmp(precedence));
        waiting.into_iter().map(|(_, call)| call).collect()
    }

    pub fn live_wait_reason<'s>(&'s self, call: &'s CallRow) -> Option<LiveWaitReason<'s>> {
        let queue_entry = call.queue_entry.as_ref().filter(|_| call.is_waiting())?;
        if let Some(offer) = queue_entry.offers.first() {
            return Some(LiveWaitReason::Ringing(&offer.agent));
        }
        if call.silent_guest_leg().is_some() {
            return Some(LiveWaitReason::SilentGuest);
        }
        if let (Some(agent), Some(_)) = (&queue_entry.preferred, queue_entry.reserved_until) {
            let row = self.agents.get(&(call.tenant.clone(), agent.clone()));
            let state = row.map_or(AgentState::SignedOut, |row| self.agent_state(row));
            return Some(LiveWaitReason::Reserved(agent, state));
        }
        let queue = (call.tenant.clone(), queue_entry.queue.clone());
        let pool = self.dispatch.pool_of(&queue, queue_entry.step);
        let pool = pool.and_then(|id: PoolId| self.dispatch.pool(id));
        let Some(pool) = pool else {
            return Some(LiveWaitReason::Unstaffed);
        };
        if self.eligible_agents(pool, call.id).next().is_some() {
            return Some(LiveWaitReason::Turn);
        }
        if !pool.ready.is_empty() {
            let is_skilled = self.skill_filter(pool, call.id);
            let has_skilled = pool.ready.iter().any(|(_, agent)| is_skilled(agent));
            return Some(if has_skilled { LiveWaitReason::Missed } else { LiveWaitReason::Skills });
        }
        Some(if self.has_free_unqualified_agent(pool) {
            LiveWaitReason::Skills
        } else if pool.working.is_empty() {
            LiveWaitReason::Unstaffed
        } else {
            LiveWaitReason::AllBusy
        })
    }

    /// True if a free agent of the queue lacks the required skills.
    fn has_free_unqualified_agent(&self, pool: &AgentPool) -> bool {
        let mut unqualified = pool.unskilled.iter().take(limits::EXPLAINED_AGENTS);
        unqualified.any(|agent| {
            let key = (pool.queue.0.clone(), agent.clone());
            let presence = self.dispatch.presence(&key);
            presence.is_some_and(|presence| presence.ready.is_some())
        })
    }
}
