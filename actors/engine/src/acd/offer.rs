//! Call offers: making them, handling answers, misses and cancellation, and recording routing explanations.
//!
//! Invariants: an offer and its agent reference each other; a caller has several offers only with ring-all; the
//! explanation is committed with the offer.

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
use strowger_model::statistics::tally::Fact;
use strowger_state::acd::callback::callback_priority_factors;
use strowger_state::acd::queues::priority_factors;

use crate::Engine;

/// Candidates initially collected for an explanation, which is then truncated to fit.
const CANDIDATES: usize = 32;

/// The call, callback or conversation being routed, as input to a routing explanation.
pub(crate) struct OfferSubject {
    pub(crate) seeker: CallId,
    pub(crate) queue: TenantKey<QueueName>,
    pub(crate) claim: PriorityFactors,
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
            if let Some(visit) = self.queue_entry_mut(call) {
                let agent = agent.clone();
                visit.offers.push(Offer { agent, until });
            }
            let fields = [("agent", Value::from(agent.as_str()))];
            self.event("call.offered", call, fields);
        }
        let Some(first) = first else {
            if agents.iter().all(|agent| self.is_undiallable(&(tenant.clone(), agent.clone()))) && !agents.is_empty() {
                return;
            }
            // The call is at its leg limit, with legs that have yet to end.
            self.announce_failure(call, (Disposition::Failed, Cause::CONGESTION));
            return;
        };
        if let Some(visit) = self.queue_entry_mut(call) {
            visit.meant_until = None;
        }
        self.state.set_deadline(until, Deadline::Call(call));
        explanation.leg = first;
        self.state.batch.explanations.push(explanation);
    }

    /// Adds a leg for each of an agent's phones and returns the first. `None` if the leg limit is reached or nothing
    /// can be dialled.
    fn ring_agent(&mut self, call: CallId, key: &TenantKey<AgentId>) -> Option<LegId> {
        let targets = self.agent_targets(key);
        let wanted = targets.len() + usize::from(self.has_outside_phone(key));
        if wanted == 0 || !self.make_leg_room(call, wanted) {
            return None;
        }
        let first = self.add_agent_legs(call, key, targets)?;
        let queue = self.state.calls.get(&call)?.visit.as_ref()?.queue.clone();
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
        let outside = self.ring_outside_agent(call, key);
        let first = first.or(outside);
        if first.is_none() {
            self.phone_failed(key, Cause::CONGESTION);
        }
        first
    }

    /// Whether the agent is skipped because no trunk accepted the call to their external number.
    pub(crate) fn is_undiallable(&self, key: &TenantKey<AgentId>) -> bool {
        self.has_outside_phone(key) && self.state.agents.get(key).is_some_and(|agent| agent.unreachable_until.is_some())
    }

    pub(crate) fn record_offer(&mut self, call: CallId, key: &TenantKey<AgentId>, queue: &QueueName, first: LegId) {
        self.count_agent_time(key);
        self.count_queue(&key.0, queue, Fact::Offered);
        self.count_agent(key, Fact::Offered);
        if let Some(agent) = self.state.agents.get_mut(key) {
            agent.activity = AgentActivity::Offered(call);
            agent.serving = Some(queue.clone());
            agent.last_offer = first.0;
        }
    }

    /// Evicts the oldest ended agent legs to fit `needed` more within the leg limit. Returns false if that is not
    /// enough.
    fn make_leg_room(&mut self, call: CallId, wanted: usize) -> bool {
        let Some(row) = self.state.calls.get_mut(&call) else {
            return false;
        };
        let mut excess = (row.legs.len() + wanted).saturating_sub(limits::LEGS_PER_CALL);
        row.legs.retain(|leg| {
            let in_vain =
                excess > 0 && matches!(leg.role, LegRole::Agent(_)) && leg.seen == ObservedLegState::Ended && !leg.late;
            excess -= usize::from(in_vain);
            !in_vain
        });
        excess == 0
    }

    /// An agent's ring targets: the station's phones, or else the static contact, plus any additional devices.
    pub(crate) fn agent_targets(&self, key: &TenantKey<AgentId>) -> Vec<LegTarget> {
        let station = self.state.agent_station(key);
        let station = station.filter(|station| !self.is_station_unreachable(station));
        let seated = station.map(|station| self.extension_targets(&station));
        let mut targets = seated.unwrap_or_default();
        let spec = self.agent_spec(key);
        let fixed = spec.and_then(|spec| spec.contact.as_ref());
        let fixed = fixed.filter(|_| targets.is_empty()).into_iter();
        let further = spec.into_iter().flat_map(|spec| &spec.devices);
        targets.extend(fixed.chain(further).map(|uri| LegTarget { uri: uri.clone(), flow: None }));
        targets.truncate(limits::FORKS_PER_CALL);
        targets
    }

    fn explain_call(&self, call: CallId, search: &AgentSearch, agents: &[AgentId]) -> Option<RoutingExplanation> {
        let row = self.state.calls.get(&call)?;
        let visit = row.visit.as_ref()?;
        let queue = (row.tenant.clone(), visit.queue.clone());
        let wish = OfferSubject {
            seeker: call,
            claim: priority_factors(visit, self.queue_spec(&queue)?),
            queue,
            step: visit.step,
            priority: visit.priority,
        };
        self.explain(call, &wish, search, agents)
    }

    pub(crate) fn explain_callback(
        &self,
        row: &CallbackRow,
        call: CallId,
        search: &AgentSearch,
        agent: &AgentId,
    ) -> Option<RoutingExplanation> {
        let queue = (row.tenant.clone(), row.queue.clone());
        let wish = OfferSubject {
            seeker: row.id,
            claim: callback_priority_factors(row, self.queue_spec(&queue)?),
            queue,
            step: row.step,
            priority: row.priority,
        };
        self.explain(call, &wish, search, std::slice::from_ref(agent))
    }

    fn explain(
        &self,
        call: CallId,
        wish: &OfferSubject,
        search: &AgentSearch,
        agents: &[AgentId],
    ) -> Option<RoutingExplanation> {
        let pool = self.pool_at(&wish.queue, wish.step)?;
        self.explain_assignment(pool, call, wish, search, agents)
    }

    pub(crate) fn explain_assignment(
        &self,
        pool: &AgentPool,
        call: CallId,
        wish: &OfferSubject,
        search: &AgentSearch,
        agents: &[AgentId],
    ) -> Option<RoutingExplanation> {
        let spec = self.queue_spec(&wish.queue)?;
        let now = self.state.meta.now;
        let claim = &wish.claim;
        let meant = matches!(search, AgentSearch::Agent(_));
        let suitable: Vec<&AgentId> = if meant || self.state.batch.is_dry_run {
            agents.iter().collect()
        } else {
            self.eligible_agents(pool, wish.seeker).take(CANDIDATES).collect()
        };
        let considered = suitable.iter().filter_map(|id| {
            let agent = self.state.agents.get(&(wish.queue.0.clone(), (*id).clone()))?;
            Some(CandidateAgent {
                agent: (*id).clone(),
                idle_ms: now.since(agent.idle_since),
                calls: agent.calls,
                talk_ms: agent.talk_ms,
                last_offer: agent.last_offer,
            })
        });
        let passed_over = self.skipped_agents(wish.seeker);
        let missed = |agent: &AgentId| passed_over.iter().any(|one| one.agent == *agent);
        let ready = pool.ready.iter().map(|(_, agent)| agent);
        let passed = ready.filter(|agent| missed(agent)).take(passed_over.len()).count();
        // Once every eligible agent has missed the caller, the skipped agents are candidates again.
        let passed = if suitable.iter().any(|agent| missed(agent)) { 0 } else { passed };
        let candidates = if meant { 1 } else { pool.ready.len() - passed };
        let mut explanation = RoutingExplanation {
            index: self.state.meta.index,
            at: now,
            call,
            leg: LegId::default(),
            tenant: wish.queue.0.clone(),
            queue: wish.queue.1.clone(),
            step: u32::try_from(wish.step).unwrap_or(u32::MAX),
            strategy: pool.strategy,
            score: claim.score(now),
            weight: spec.weight,
            priority: wish.priority,
            waited_ms: now.since(claim.entered_at),
            aged: claim.is_aged(now),
            meant,
            winners: agents.to_vec(),
            candidates: considered.collect(),
            excluded: self.excluded(passed_over, pool, &suitable, meant),
            counts: CandidateCounts {
                candidates: count(candidates),
                members: count(pool.members.len()),
                working: count(pool.working.len()),
                unfit: count(pool.unfit.len()),
            },
        };
        explanation.truncate();
        Some(explanation)
    }

    /// Excluded agents with their reasons: first those who missed this caller, then a bounded number of other queue
    /// members.
    fn excluded(
        &self,
        passed_over: &[SkippedAgent],
        pool: &AgentPool,
        suitable: &[&AgentId],
        meant: bool,
    ) -> Vec<(AgentId, Exclusion)> {
        if self.state.batch.is_dry_run {
            return Vec::new();
        }
        let missed = passed_over
            .iter()
            .map(|passed| &passed.agent)
            .filter(|agent| !suitable.contains(agent))
            .map(|agent| (agent.clone(), Exclusion::Missed));
        let members = pool.members.iter().take(limits::EXPLAINED_AGENTS);
        let others = members.filter_map(|id| {
            let is_missed = passed_over.iter().any(|passed| passed.agent == *id);
            if suitable.contains(&id) || is_missed {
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
                AgentState::Ready => meant.then(|| (id.clone(), Exclusion::Meant)),
                state => Some((id.clone(), Exclusion::State(state))),
            }
        });
        let unfit = pool.unfit.iter().take(limits::EXPLAINED_AGENTS);
        let unfit = unfit.map(|id| (id.clone(), Exclusion::Skills));
        missed.chain(others).chain(unfit).collect()
    }

    /// Releases the agent once their last leg in the call has ended.
    pub(crate) fn agent_leg_ended(&mut self, id: CallId, agent: &AgentId) {
        let call = self.state.calls.get(&id);
        let left = call.filter(|call| !Self::has_live_agent_leg(call, agent));
        if let Some(call) = left.cloned() {
            self.release_agent(&(call.tenant.clone(), agent.clone()), &call);
        }
    }

    pub(crate) fn is_ringing_agent(call: &CallRow, agent: &AgentId) -> bool {
        let role = LegRole::Agent(agent.clone());
        let mut legs = call.legs.iter().filter(|leg| leg.is_live());
        legs.any(|leg| leg.want == DesiredLegState::Alert && leg.role == role)
    }

    /// Handles an offer that all of an agent's phones rejected, through device failure or because the agent declined.
    pub(crate) fn offer_rejected(&mut self, call: &CallRow, key: &TenantKey<AgentId>, cause: Cause) {
        if is_device_failure(cause) {
            self.phone_failed(key, cause);
        } else {
            self.miss(call, key);
        }
    }

    pub(crate) fn offers_due(&mut self, id: CallId) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get(&id).cloned() else {
            return;
        };
        let offers = call.visit.iter().flat_map(|visit| &visit.offers);
        for offer in offers.filter(|offer| offer.until <= now) {
            let key = (call.tenant.clone(), offer.agent.clone());
            self.end_offer(id, &offer.agent);
            self.miss(&call, &key);
        }
    }

    /// Cancels an offer and stops the agent's phones ringing. The caller keeps their queue position. A leg that the
    /// agent has answered is unaffected.
    pub(crate) fn end_offer(&mut self, id: CallId, agent: &AgentId) {
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let Some(visit) = call.visit.as_mut() else {
            return;
        };
        visit.offers.retain(|offer| offer.agent != *agent);
        let role = LegRole::Agent(agent.clone());
        let rings = |leg: &&mut LegRow| leg.role == role && leg.is_live() && leg.want == DesiredLegState::Alert;
        for leg in call.legs.iter_mut().filter(rings) {
            leg.want = DesiredLegState::End(Cause::NO_ANSWER);
        }
    }

    /// Counts a missed offer and skips the agent for this caller.
    fn miss(&mut self, call: &CallRow, key: &TenantKey<AgentId>) {
        let until = self.state.meta.now.plus(limits::MISSED_SKIP_MS);
        if let Some(visit) = self.queue_entry_mut(call.id) {
            visit.passed_over.retain(|passed| passed.agent != key.1);
            visit.passed_over.push(SkippedAgent { agent: key.1.clone(), until: Some(until) });
        }
        self.state.set_deadline(until, Deadline::Call(call.id));
        let queue = call.visit.as_ref().map(|visit| (key.0.clone(), visit.queue.clone()));
        let max = queue.and_then(|queue| self.queue_spec(&queue)).map_or(0, |queue| queue.missed_max);
        if let Some(visit) = &call.visit {
            self.count_queue(&key.0, &visit.queue, Fact::Missed);
        }
        self.count_agent(key, Fact::Missed);
        let queue = call.visit.as_ref().map(|visit| &visit.queue);
        self.attach_fact(call.id, queue, Some(&key.1), Fact::Missed);
        let fields = [("agent", Value::from(key.1.as_str()))];
        self.event("call.missed", call.id, fields);
        self.count_missed(key, max);
    }

    /// The whisper announcement played to an agent before the caller is connected.
    pub(crate) fn whisper_announcement(&self, queue: &TenantKey<QueueName>) -> Option<BlobId> {
        self.queue_spec(queue)?.agent_announcement
    }

    pub(crate) fn queue_and_position(&self, id: CallId) -> Option<(TenantKey<QueueName>, u64)> {
        let call = self.state.calls.get(&id)?;
        let place = self.queue_position(call)?;
        let queue = call.visit.as_ref()?.queue.clone();
        Some(((call.tenant.clone(), queue), place))
    }

    pub(crate) fn cancel_offers(&mut self, id: CallId) {
        let visit = self.state.calls.visit(id);
        let offers = visit.into_iter().flat_map(|visit| &visit.offers);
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
    let is_own = |leg: &&LegRow| leg.role == role;
    let legs = || call.legs.iter().filter(is_own);
    // All legs of an offer are created in one commit, so they share a start time.
    let began = legs().map(|leg| leg.started_at).max();
    let own = legs().filter(|leg| Some(leg.started_at) == began && leg.want == DesiredLegState::Alert);
    let mut causes = own.filter_map(|leg| leg.cause);
    causes.find(|cause| !is_device_failure(*cause)).unwrap_or(last)
}

fn count(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}
