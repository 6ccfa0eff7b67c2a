//! Customer tier features other than weight: a greeting, preferred-agent routing, and a service level threshold.
//!
//! No tier can starve the others: a caller who has waited `QueueSpec::age_max_ms` is served before all later arrivals,
//! whatever their tier (see [`PriorityFactors`](strowger_model::acd::assignment::PriorityFactors)).

use strowger_model::call::CallRow;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, BlobId, CallId, QueueName};
use strowger_model::site::TierSpec;
use strowger_model::statistics::counters::{StatsEvent, Subject};

use crate::Engine;

impl Engine {
    /// The tier settings for a call's customer; `None` if the tier has only a weight.
    fn tier_of(&self, call: &CallRow) -> Option<&TierSpec> {
        self.site(&call.tenant)?.tier_spec(call.tier.as_deref())
    }

    /// The client's greeting, for a caller who reaches its queue through an IVR or a ring group.
    pub(crate) fn client_greeting(&self, id: CallId, queue: &QueueName) -> Option<BlobId> {
        let call = self.state.calls.get(&id).filter(|call| call.transfers.is_empty() && call.exits.is_empty())?;
        let site = self.site(&call.tenant).filter(|_| self.has_level(2))?;
        site.clients.get(site.client_of_queue(queue)?)?.greeting
    }

    /// The greeting of the customer's tier. A transferred caller has already been greeted.
    pub(crate) fn tier_greeting(&self, id: CallId) -> Option<BlobId> {
        let call = self.state.calls.get(&id);
        let call = call.filter(|call| call.transfers.is_empty())?;
        self.tier_of(call)?.greeting
    }

    /// How long the tier reserves a customer for their preferred agent, in ms, if configured.
    pub(crate) fn preferred_agent_wait_ms(&self, call: &CallRow) -> Option<u64> {
        self.tier_of(call)?.own_agent_ms
    }

    /// Records a queue departure in the tier's statistics, using the tier's service level threshold instead of the
    /// queue's. A caller is counted as entered only when the wait ends.
    pub(crate) fn count_tier(&mut self, id: CallId, wait_ms: u64, event: StatsEvent) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let threshold_ms = self.tier_of(call).and_then(|tier| tier.goal_ms);
        let (Some(threshold_ms), Some(tier)) = (threshold_ms, &call.tier) else {
            return;
        };
        let in_target = wait_ms <= threshold_ms;
        let event = match event {
            StatsEvent::Answered { wait_ms, .. } => StatsEvent::Answered { wait_ms, in_target },
            StatsEvent::Abandoned { short, .. } => StatsEvent::Abandoned { in_target, short },
            other => other,
        };
        let subject = (call.tenant.clone(), Subject::Tier(tier.clone()));
        let now = self.state.meta.now;
        self.count(subject.clone(), now, StatsEvent::Entered);
        self.count(subject, now, event);
    }

    /// Temporarily reserves a caller for an agent. Returns false unless the queue allows it and the agent is working
    /// and eligible.
    pub(crate) fn reserve_for_agent(&mut self, call: CallId, agent: &AgentId) -> bool {
        let now = self.state.meta.now;
        let Some(row) = self.state.calls.get(&call) else {
            return false;
        };
        let Some(queue_entry) = &row.queue_entry else {
            return false;
        };
        let queue = (row.tenant.clone(), queue_entry.queue.clone());
        let queue_default = || self.queue_spec(&queue).map_or(0, |spec| spec.sticky_ms);
        let sticky_ms = self.preferred_agent_wait_ms(row).unwrap_or_else(queue_default);
        let is_eligible = self
            .pool_at(&queue, queue_entry.step)
            .is_some_and(|pool| pool.working.contains(agent) && self.skill_filter(pool, call)(agent));
        if sticky_ms == 0 || !is_eligible || queue_entry.missed_by(agent).is_some() {
            return false;
        }
        let until = now.plus(sticky_ms);
        if let Some(queue_entry) = self.queue_entry_mut(call) {
            queue_entry.reserved_until = Some(until);
        }
        self.state.set_deadline(until, Deadline::Call(call));
        true
    }
}
