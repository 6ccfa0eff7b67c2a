//! The tiers of customers, beside their weight: a greeting, the own agent first, and a goal for the wait.
//!
//! No tier keeps others waiting for ever: a caller who has waited as long as the queue lets others go first
//! (`QueueSpec::age_max_ms`) is served before everybody who came later, whatever the tier
//! ([`Claim`](strowger_model::acd::assignment::PriorityFactors)).

use strowger_model::call::CallRow;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, BlobId, CallId, QueueName};
use strowger_model::site::TierSpec;
use strowger_model::statistics::tally::{Fact, Subject};

use crate::Engine;

impl Engine {
    /// How the customer of a call is served; `None` if there is nothing beside the weight of the tier.
    fn tier_of(&self, call: &CallRow) -> Option<&TierSpec> {
        self.site(&call.tenant)?.tier_spec(call.tier.as_deref())
    }

    /// The client's greeting, for a caller who reaches its queue through an IVR or a ring group.
    pub(crate) fn client_greeting(&self, id: CallId, queue: &QueueName) -> Option<BlobId> {
        let call = self.state.calls.get(&id).filter(|call| call.transfers.is_empty() && call.exits.is_empty())?;
        let site = self.site(&call.tenant).filter(|_| self.has_level(2))?;
        site.clients.get(site.client_of_queue(queue)?)?.greeting
    }

    /// The greeting of the customer's tier. Somebody who was passed on has heard one.
    pub(crate) fn tier_greeting(&self, id: CallId) -> Option<BlobId> {
        let call = self.state.calls.get(&id);
        let call = call.filter(|call| call.transfers.is_empty())?;
        self.tier_of(call)?.greeting
    }

    /// So long a customer waits for the own agent before others may serve, ms, if the tier says so.
    pub(crate) fn preferred_agent_wait_ms(&self, call: &CallRow) -> Option<u64> {
        self.tier_of(call)?.own_agent_ms
    }

    /// Counts for the customer's tier how a caller has left a queue. The goal of the tier counts in the place of the
    /// queue's target. The figures of a tier have a caller when the wait is over.
    pub(crate) fn count_tier(&mut self, id: CallId, wait_ms: u64, fact: Fact) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let goal = self.tier_of(call).and_then(|tier| tier.goal_ms);
        let (Some(goal), Some(tier)) = (goal, &call.tier) else {
            return;
        };
        let in_target = wait_ms <= goal;
        let fact = match fact {
            Fact::Answered { wait_ms, .. } => Fact::Answered { wait_ms, in_target },
            Fact::Abandoned { short, .. } => Fact::Abandoned { in_target, short },
            other => other,
        };
        let subject = (call.tenant.clone(), Subject::Tier(tier.clone()));
        let now = self.state.meta.now;
        self.count(subject.clone(), now, Fact::Entered);
        self.count(subject, now, fact);
    }

    /// Keeps a caller for an agent for a while, if the queue grants that and the agent is at work
    /// and may serve; false if not.
    pub(crate) fn reserve_for_agent(&mut self, call: CallId, agent: &AgentId) -> bool {
        let now = self.state.meta.now;
        let Some(row) = self.state.calls.get(&call) else {
            return false;
        };
        let Some(visit) = &row.visit else {
            return false;
        };
        let queue = (row.tenant.clone(), visit.queue.clone());
        let of_queue = || self.queue_spec(&queue).map_or(0, |spec| spec.sticky_ms);
        let sticky_ms = self.preferred_agent_wait_ms(row).unwrap_or_else(of_queue);
        let serves = self
            .pool_at(&queue, visit.step)
            .is_some_and(|pool| pool.working.contains(agent) && self.skill_filter(pool, call)(agent));
        if sticky_ms == 0 || !serves || visit.missed_by(agent).is_some() {
            return false;
        }
        let until = now.plus(sticky_ms);
        if let Some(visit) = self.queue_entry_mut(call) {
            visit.meant_until = Some(until);
        }
        self.state.set_deadline(until, Deadline::Call(call));
        true
    }
}
