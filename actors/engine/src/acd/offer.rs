//! Offers queued calls to agents, handles answers, misses and cancellations, and records an explanation of each routing
//! decision.
//!
//! Invariants: an offer and its agent reference each other. A caller has several offers at once only with ring-all. The
//! explanation is committed together with the offer.

use strowger_model::acd::agent::{AgentActivity, AgentState};
use strowger_model::acd::assignment::PriorityFactors;
use strowger_model::acd::callback::CallbackRow;
use strowger_model::acd::dispatch::{AgentPool, AgentSearch};
use strowger_model::acd::explanation::{CandidateAgent, CandidateCounts, Exclusion, RoutingExplanation};
use strowger_model::call::{
    CallRow, Cause, DesiredLegState, Disposition, LegRole, LegRow, LegTarget, ObservedLegState, Offer, SkippedAgent,
};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, BlobId, CallId, LegId, QueueName, TenantKey};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::statistics::counters::StatsEvent;
use strowger_state::acd::callback::callback_priority_factors;
use strowger_state::acd::queues::priority_factors;

use crate::Engine;

/// Maximum candidate agents collected for a routing explanation, before it is truncated to its size limit.
const CANDIDATES: usize = 32;

/// The call, callback or conversation being routed, as input to a routing explanation.
pub(crate) struct OfferSubject {
    pub(crate) work_item: CallId,
    pub(crate) queue: TenantKey<QueueName>,
    pub(crate) factors: PriorityFactors,
    /// Number of the queue's skill relaxation steps reached.
    pub(crate) step: usize,
    pub(crate) priority: i64,
}

impl Engine {
    /// Offers `call` to `agents` by ringing all their phones.
    pub(crate) fn offer_call(&mut self, call: CallId, search: &AgentSearch, agents: &[AgentId]) {
        let Some(mut explanation) = self.explain_call(call, search, agents) else {
            return;
        };
        let tenant = explanation.tenant.clone();
        let queue = (tenant.clone(), explanation.queue.clone());
        let ring_ms = self.queue_spec(&queue).map_or(limits::EXTENSION_RING_MS, |queue| queue.ring_ms);
        let until = self.state.meta.now.plus(ring_ms);
        let mut first: Option<LegId> = None;
        for agent in agents {
            let key = (tenant.clone(), agent.clone());
            let Some(leg) = self.ring_agent(call, &key) else {
                if self.is_undiallable(&key) {
                    continue;
                }
                break;
            };
            first.get_or_insert(leg);
            if let Some(queue_entry) = self.queue_entry_mut(call) {
                let agent = agent.clone();
                queue_entry.offers.push(Offer { agent, until });
            }
            let fields = [("agent", Value::from(agent.as_str()))];
            self.event("call.offered", call, fields);
        }
        let Some(first) = first else {
            if agents.iter().all(|agent| self.is_undiallable(&(tenant.clone(), agent.clone()))) && !agents.is_empty() {
                return;
            }
            // The call has reached its leg limit, and too few of its legs have ended to make room.
            self.announce_failure(call, (Disposition::Failed, Cause::CONGESTION));
            return;
        };
        if let Some(queue_entry) = self.queue_entry_mut(call) {
            queue_entry.reserved_until = None;
        }
        self.state.set_deadline(until, Deadline::Call(call));
        explanation.leg = first;
        self.state.batch.explanations.push(explanation);
    }

    /// Adds a leg for each of an agent's phones and returns the first. `None` if the leg limit is reached or nothing
    /// can be dialled.
    fn ring_agent(&mut self, call: CallId, key: &TenantKey<AgentId>) -> Option<LegId> {
        let targets = self.agent_targets(key);
        let needed = targets.len() + usize::from(self.has_external_phone(key));
        if needed == 0 || !self.reserve_legs(call, needed) {
            return None;
        }
        let first = self.add_agent_legs(call, key, targets)?;
        let queue = self.state.calls.get(&call)?.queue_entry.as_ref()?.queue.clone();
        self.record_offer(call, key, &queue, first);
        Some(first)
    }

    /// Rings an agent's phones and external number, and returns the first leg. If there is none, the agent is
    /// temporarily skipped.
    pub(crate) fn add_agent_legs(
        &mut self,
        call: CallId,
        key: &TenantKey<AgentId>,
        targets: Vec<LegTarget>,
    ) -> Option<LegId> {
        let mut first = None;
        for target in targets {
            first.get_or_insert(self.add_leg(call, LegRole::Agent(key.1.clone()), target));
        }
        let external = self.ring_external_agent(call, key);
        let first = first.or(external);
        if first.is_none() {
            self.phone_failed(key, Cause::CONGESTION);
        }
        first
    }

    /// Whether the agent is skipped because no trunk accepted the call to their external number.
    pub(crate) fn is_undiallable(&self, key: &TenantKey<AgentId>) -> bool {
        self.has_external_phone(key)
            && self.state.agents.get(key).is_some_and(|agent| agent.unreachable_until.is_some())
    }

    pub(crate) fn record_offer(&mut self, call: CallId, key: &TenantKey<AgentId>, queue: &QueueName, first: LegId) {
        self.count_agent_time(key);
        self.count_queue(&key.0, queue, StatsEvent::Offered);
        self.count_agent(key, StatsEvent::Offered);
        if let Some(agent) = self.state.agents.get_mut(key) {
            agent.activity = AgentActivity::Offered(call);
            agent.serving = Some(queue.clone());
            agent.last_offer = first.0;
        }
    }

    /// Evicts the oldest ended agent legs to fit `needed` more within the leg limit. Returns false if that is not
    /// enough.
    fn reserve_legs(&mut self, call: CallId, needed: usize) -> bool {
        let Some(row) = self.state.calls.get_mut(&call) else {
            return false;
        };
        let mut excess = (row.legs.len() + needed).saturating_sub(limits::LEGS_PER_CALL);
        row.legs.retain(|leg| {
            let evict = excess > 0
                && matches!(leg.role, LegRole::Agent(_))
                && leg.observed == ObservedLegState::Ended
                && !leg.answered_late;
            excess -= usize::from(evict);
            !evict
        });
        excess == 0
    }

    /// An agent's ring targets: the station's phones, or else the static contact, plus any additional devices.
    pub(crate) fn agent_targets(&self, key: &TenantKey<AgentId>) -> Vec<LegTarget> {
        let station = self.state.agent_extension_key(key);
        let station = station.filter(|station| !self.is_station_unreachable(station));
        let registered = station.map(|station| self.extension_targets(&station));
        let mut targets = registered.unwrap_or_default();
        let spec = self.agent_spec(key);
        let contact = spec.and_then(|spec| spec.contact.as_ref());
        let contact = contact.filter(|_| targets.is_empty()).into_iter();
        let devices = spec.into_iter().flat_map(|spec| &spec.devices);
        targets.extend(contact.chain(devices).map(|uri| LegTarget { uri: uri.clone(), flow: None }));
        targets.truncate(limits::FORKS_PER_CALL);
        targets
    }

    fn explain_call(&self, call: CallId, search: &AgentSearch, agents: &[AgentId]) -> Option<RoutingExplanation> {
        let row = self.state.calls.get(&call)?;
        let queue_entry = row.queue_entry.as_ref()?;
        let queue = (row.tenant.clone(), queue_entry.queue.clone());
        let subject = OfferSubject {
            work_item: call,
            factors: priority_factors(queue_entry, self.queue_spec(&queue)?),
            queue,
            step: queue_entry.step,
            priority: queue_entry.priority,
        };
        self.explain(call, &subject, search, agents)
    }

    pub(crate) fn explain_callback(
        &self,
        row: &CallbackRow,
        call: CallId,
        search: &AgentSearch,
        agent: &AgentId,
    ) -> Option<RoutingExplanation> {
        let queue = (row.tenant.clone(), row.queue.clone());
        let subject = OfferSubject {
            work_item: row.id,
            factors: callback_priority_factors(row, self.queue_spec(&queue)?),
            queue,
            step: row.step,
            priority: row.priority,
        };
        self.explain(call, &subject, search, std::slice::from_ref(agent))
    }

    fn explain(
        &self,
        call: CallId,
        subject: &OfferSubject,
        search: &AgentSearch,
        agents: &[AgentId],
    ) -> Option<RoutingExplanation> {
        let pool = self.pool_at(&subject.queue, subject.step)?;
        self.explain_assignment(pool, call, subject, search, agents)
    }

    pub(crate) fn explain_assignment(
        &self,
        pool: &AgentPool,
        call: CallId,
        subject: &OfferSubject,
        search: &AgentSearch,
        agents: &[AgentId],
    ) -> Option<RoutingExplanation> {
        let spec = self.queue_spec(&subject.queue)?;
        let now = self.state.meta.now;
        let factors = &subject.factors;
        let is_reserved = matches!(search, AgentSearch::Agent(_));
        let eligible: Vec<&AgentId> = if is_reserved || self.state.batch.is_dry_run {
            agents.iter().collect()
        } else {
            self.eligible_agents(pool, subject.work_item).take(CANDIDATES).collect()
        };
        let considered = eligible.iter().filter_map(|id| {
            let agent = self.state.agents.get(&(subject.queue.0.clone(), (*id).clone()))?;
            Some(CandidateAgent {
                agent: (*id).clone(),
                idle_ms: now.since(agent.idle_since),
                calls: agent.calls,
                talk_ms: agent.talk_ms,
                last_offer: agent.last_offer,
            })
        });
        let skipped = self.skipped_agents(subject.work_item);
        let missed = |agent: &AgentId| skipped.iter().any(|skipped_agent| skipped_agent.agent == *agent);
        let ready = pool.ready.iter().map(|(_, agent)| agent);
        let skipped_count = ready.filter(|agent| missed(agent)).take(skipped.len()).count();
        // Once every eligible agent has missed the caller, the skipped agents are candidates again.
        let skipped_count = if eligible.iter().any(|agent| missed(agent)) { 0 } else { skipped_count };
        let candidates = if is_reserved { 1 } else { pool.ready.len() - skipped_count };
        let ranked = self.state.calls.queue_entry(subject.work_item).map(|entry| &entry.ranked_agents);
        let mut explanation = RoutingExplanation {
            index: self.state.meta.index,
            at: now,
            call,
            leg: LegId::default(),
            tenant: subject.queue.0.clone(),
            queue: subject.queue.1.clone(),
            step: u32::try_from(subject.step).unwrap_or(u32::MAX),
            strategy: pool.strategy,
            score: factors.score(now),
            weight: spec.weight,
            priority: subject.priority,
            waited_ms: now.since(factors.entered_at),
            aged: factors.is_aged(now),
            is_reserved,
            is_scored: !is_reserved && ranked.is_some_and(|ranked| agents.iter().any(|agent| ranked.contains(agent))),
            winners: agents.to_vec(),
            candidates: considered.collect(),
            excluded: self.excluded_agents(skipped, pool, &eligible, is_reserved),
            counts: CandidateCounts {
                candidates: saturating_u32(candidates),
                members: saturating_u32(pool.members.len()),
                working: saturating_u32(pool.working.len()),
                unskilled: saturating_u32(pool.unskilled.len()),
            },
        };
        explanation.truncate();
        Some(explanation)
    }

    /// Excluded agents with their reasons: first those who missed this caller, then a bounded number of other queue
    /// members.
    fn excluded_agents(
        &self,
        skipped: &[SkippedAgent],
        pool: &AgentPool,
        eligible: &[&AgentId],
        is_reserved: bool,
    ) -> Vec<(AgentId, Exclusion)> {
        if self.state.batch.is_dry_run {
            return Vec::new();
        }
        let missed = skipped
            .iter()
            .map(|entry| &entry.agent)
            .filter(|agent| !eligible.contains(agent))
            .map(|agent| (agent.clone(), Exclusion::Missed));
        let members = pool.members.iter().take(limits::EXPLAINED_AGENTS);
        let others = members.filter_map(|id| {
            let is_missed = skipped.iter().any(|entry| entry.agent == *id);
            if eligible.contains(&id) || is_missed {
                return None;
            }
            let key = (pool.queue.0.clone(), id.clone());
            let agent = self.state.agents.get(&key)?;
            let state = if agent.has_left(&pool.queue.1) {
                AgentState::SignedOut
            } else if agent.queue_pause(&pool.queue.1).is_some() {
                AgentState::Paused
            } else {
                self.agent_state(agent)
            };
            match state {
                AgentState::Ready => is_reserved.then(|| (id.clone(), Exclusion::ReservedForOther)),
                state => Some((id.clone(), Exclusion::State(state))),
            }
        });
        let unskilled = pool.unskilled.iter().take(limits::EXPLAINED_AGENTS);
        let unskilled = unskilled.map(|id| (id.clone(), Exclusion::Skills));
        missed.chain(others).chain(unskilled).collect()
    }

    /// Releases the agent once their last leg in the call has ended.
    pub(crate) fn agent_leg_ended(&mut self, id: CallId, agent: &AgentId) {
        let call = self.state.calls.get(&id);
        let released = call.filter(|call| !Self::has_live_agent_leg(call, agent));
        if let Some(call) = released.cloned() {
            self.release_agent(&(call.tenant.clone(), agent.clone()), &call);
        }
    }

    pub(crate) fn is_ringing_agent(call: &CallRow, agent: &AgentId) -> bool {
        let role = LegRole::Agent(agent.clone());
        let mut legs = call.legs.iter().filter(|leg| leg.is_live());
        legs.any(|leg| leg.desired == DesiredLegState::Alert && leg.role == role)
    }

    /// Handles an offer that all of an agent's phones rejected, through device failure or because the agent declined.
    pub(crate) fn offer_rejected(&mut self, call: &CallRow, key: &TenantKey<AgentId>, cause: Cause) {
        if is_device_failure(cause) {
            self.phone_failed(key, cause);
        } else {
            self.offer_missed(call, key);
        }
    }

    pub(crate) fn on_offer_deadline(&mut self, id: CallId) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get(&id).cloned() else {
            return;
        };
        let offers = call.queue_entry.iter().flat_map(|queue_entry| &queue_entry.offers);
        for offer in offers.filter(|offer| offer.until <= now) {
            let key = (call.tenant.clone(), offer.agent.clone());
            self.end_offer(id, &offer.agent);
            self.offer_missed(&call, &key);
        }
    }

    /// Cancels an offer and stops the agent's phones ringing. The caller keeps their queue position. A leg that the
    /// agent has answered is unaffected.
    pub(crate) fn end_offer(&mut self, id: CallId, agent: &AgentId) {
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let Some(queue_entry) = call.queue_entry.as_mut() else {
            return;
        };
        queue_entry.offers.retain(|offer| offer.agent != *agent);
        let role = LegRole::Agent(agent.clone());
        let is_ringing = |leg: &&mut LegRow| leg.role == role && leg.is_live() && leg.desired == DesiredLegState::Alert;
        for leg in call.legs.iter_mut().filter(is_ringing) {
            leg.desired = DesiredLegState::End(Cause::NO_ANSWER);
        }
    }

    /// Counts a missed offer and skips the agent for this caller.
    fn offer_missed(&mut self, call: &CallRow, key: &TenantKey<AgentId>) {
        let until = self.state.meta.now.plus(limits::MISSED_SKIP_MS);
        if let Some(queue_entry) = self.queue_entry_mut(call.id) {
            queue_entry.skipped_agents.retain(|skipped| skipped.agent != key.1);
            queue_entry.skipped_agents.push(SkippedAgent { agent: key.1.clone(), until: Some(until) });
        }
        self.state.set_deadline(until, Deadline::Call(call.id));
        let queue = call.queue_entry.as_ref().map(|queue_entry| (key.0.clone(), queue_entry.queue.clone()));
        let missed_max = queue.and_then(|queue| self.queue_spec(&queue)).map_or(0, |queue| queue.missed_max);
        if let Some(queue_entry) = &call.queue_entry {
            self.count_queue(&key.0, &queue_entry.queue, StatsEvent::Missed);
        }
        self.count_agent(key, StatsEvent::Missed);
        let queue = call.queue_entry.as_ref().map(|queue_entry| &queue_entry.queue);
        self.attach_stats_event(call.id, queue, Some(&key.1), StatsEvent::Missed);
        let fields = [("agent", Value::from(key.1.as_str()))];
        self.event("call.missed", call.id, fields);
        self.count_missed(key, missed_max);
    }

    /// The whisper announcement played to an agent before the caller is connected.
    pub(crate) fn whisper_announcement(&self, queue: &TenantKey<QueueName>) -> Option<BlobId> {
        self.queue_spec(queue)?.agent_announcement
    }

    pub(crate) fn queue_and_position(&self, id: CallId) -> Option<(TenantKey<QueueName>, u64)> {
        let call = self.state.calls.get(&id)?;
        let position = self.queue_position(call)?;
        let queue = call.queue_entry.as_ref()?.queue.clone();
        Some(((call.tenant.clone(), queue), position))
    }

    pub(crate) fn cancel_offers(&mut self, id: CallId) {
        let queue_entry = self.state.calls.queue_entry(id);
        let offers = queue_entry.into_iter().flat_map(|queue_entry| &queue_entry.offers);
        let offered: Vec<AgentId> = offers.map(|offer| offer.agent.clone()).collect();
        for agent in &offered {
            self.end_offer(id, agent);
        }
    }
}

/// Whether the phone could not be rung. Any other response is a rejection by or on behalf of the user.
pub(crate) fn is_device_failure(cause: Cause) -> bool {
    matches!(cause.status, 404 | 408 | 410 | 500..=599)
}

/// The cause for an offer that none of an agent's phones accepted. A manual rejection takes precedence, whichever phone
/// ended last.
pub(crate) fn rejection_cause(call: &CallRow, agent: &AgentId, last: Cause) -> Cause {
    let role = LegRole::Agent(agent.clone());
    let is_agent_leg = |leg: &&LegRow| leg.role == role;
    let legs = || call.legs.iter().filter(is_agent_leg);
    // All legs of an offer are created in one commit, so they share a start time.
    let started = legs().map(|leg| leg.started_at).max();
    let offered = legs().filter(|leg| Some(leg.started_at) == started && leg.desired == DesiredLegState::Alert);
    let mut causes = offered.filter_map(|leg| leg.cause);
    causes.find(|cause| !is_device_failure(*cause)).unwrap_or(last)
}

fn saturating_u32(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}
