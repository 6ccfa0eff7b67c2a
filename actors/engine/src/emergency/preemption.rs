//! Emergency call routing and preemption.
//!
//! Emergency calls bypass the normal limits. They try the trunks of the dialled route first, then all others. A failed
//! attempt moves on to the next destination, and each new round starts after an exponential backoff. If every trunk is
//! full, the newest ordinary call on one of them is preempted. The emergency call then waits up to
//! [`limits::EMERGENCY_WAIT_MS`] for that channel to be released, so that the far end does not reject it for lack of
//! channels. If a service address has run out of RTP ports, its newest ordinary call is preempted in the same way.
//!
//! No emergency call is rejected here, but an attacker with one stolen password must not be able to drop every call on
//! the site. So only an extension's first few live emergency calls may preempt, and preemptions are rate-limited. Its
//! further emergency calls use free channels only; until they are answered, they can themselves be preempted if the
//! trunk carries no ordinary call. A fixed device is identified by a source address that can be spoofed, so all of a
//! tenant's fixed devices share one preemption budget, as do all callers on one trunk.
//!
//! An attacker must not be able to tie up all of the emergency service's call takers either: beyond
//! [`limits::EMERGENCY_CALLS_OUT`], an extension's calls are dialled one at a time.
//!
//! Undialled emergency calls are reconciled after every command, so the next step is decided in one place, whatever
//! happened to their legs.

use strowger_model::call::{CallRow, Cause, Disposition, LegRole, LegRow, LegTarget, ObservedLegState};
use strowger_model::deadline::Deadline;
use strowger_model::emergency::trunk_rank::TrunkRank;
use strowger_model::ids::{CallId, Extension, TenantKey, TrunkName};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::site::{Site, uri_at};
use strowger_model::time::TimeMs;
use strowger_model::trunk::weighted_order;
use strowger_state::State;

use crate::Engine;

/// Pairs of RTP ports that a call needs, one for each leg.
const PORT_PAIRS_PER_CALL: usize = 2;

struct Candidate {
    trunk: TrunkName,
    /// The destination as configured in the site.
    host: String,
    uri: String,
    /// Attempts made by this call.
    tries: usize,
    is_in_progress: bool,
}

impl Engine {
    pub(crate) fn dial_pending_emergencies(&mut self) {
        if self.state.undialled.is_empty() {
            return;
        }
        let now = self.state.meta.now;
        for id in self.state.undialled.clone() {
            let needs_dial = |engine: &Self| engine.state.calls.get(&id).is_some_and(CallRow::needs_emergency_dial);
            let call = self.state.calls.get(&id);
            let retry_at = call.and_then(|call| call.emergency.as_ref().map(|emergency| emergency.retry_at));
            if needs_dial(self) && retry_at.is_some_and(|at| at <= now) {
                self.dial_emergency(id);
            }
            if !needs_dial(self) {
                self.state.undialled.remove(&id);
            }
        }
    }

    /// Dials the least-tried destination of an emergency call, preempting another call if necessary.
    pub(crate) fn dial_emergency(&mut self, id: CallId) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        if self.is_emergency_throttled(call) {
            return self.schedule_emergency_retry(id, now.plus(limits::EMERGENCY_RETRY_MS));
        }
        let (Some(emergency), Some(site)) = (&call.emergency, self.site(&call.tenant).cloned()) else {
            return;
        };
        let (number, preempted_at) = (emergency.number.clone(), emergency.preempted_at);
        let tenant = call.tenant.clone();
        if lacks_ports(call) {
            match preempted_at {
                None if self.try_preempt(id, |engine| engine.preempt_for_ports(id)) => return,
                Some(at) if at.plus(limits::EMERGENCY_WAIT_MS) > now => return,
                _ => {}
            }
        }
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let mut candidates = emergency_candidates(&site, call, &number);
        let last = call.legs.iter().map(|leg| leg.started_at).max();
        let Some(min_tries) = candidates.iter().map(|candidate| candidate.tries).min() else {
            return self.callee_legs_failed(id);
        };
        // After a preemption, dial without backoff.
        let is_new_round =
            min_tries > 0 && preempted_at.is_none() && candidates.iter().all(|candidate| candidate.tries == min_tries);
        let retry_at = last.map(|last| last.plus(retry_backoff_ms(min_tries)));
        if let Some(retry_at) = retry_at.filter(|retry_at| is_new_round && *retry_at > now) {
            // Every destination has failed, so back off before the next round.
            return self.schedule_emergency_retry(id, retry_at);
        }
        // Skip destinations with an attempt in progress.
        candidates.retain(|candidate| candidate.tries == min_tries && !candidate.is_in_progress);
        self.rank_candidates(&site, call, &number, &mut candidates);
        let is_free = |candidate: &&Candidate| {
            let channels = site.trunks.get(&candidate.trunk).map_or(0, |spec| spec.channels);
            self.has_free_channel(&(tenant.clone(), candidate.trunk.clone()), channels)
        };
        let Some(candidate) = candidates.iter().find(is_free).or(candidates.first()) else {
            return;
        };
        let trunk: TenantKey<TrunkName> = (tenant.clone(), candidate.trunk.clone());
        if !is_free(&candidate) {
            match preempted_at {
                None if self.try_preempt(id, |engine| engine.preempt_on_trunk(id, &trunk)) => return,
                Some(at) if at.plus(limits::EMERGENCY_WAIT_MS) > now => return,
                // Still no free channel: dial anyway and let the far end decide.
                _ => {}
            }
        }
        let target = LegTarget { uri: candidate.uri.clone(), flow: None };
        self.prune_failed_attempts(id);
        let leg = self.add_leg(id, LegRole::Trunk(trunk.1.clone(), number), target);
        let call = self.state.calls.get_mut(&id);
        if let Some(emergency) = call.and_then(|call| call.emergency.as_mut()) {
            // If this attempt fails, the next one may need a preemption of its own.
            emergency.preempted_at = None;
        }
        self.seize_channel(&site, &trunk, leg);
        self.record_trunk_dial(id, &trunk, leg);
    }

    /// Sorts the candidates for the next attempt. Destinations known to be down come last.
    fn rank_candidates(&self, site: &Site, call: &CallRow, number: &str, candidates: &mut Vec<Candidate>) {
        let is_down = |candidate: &Candidate| {
            let trunk = (call.tenant.clone(), candidate.trunk.clone());
            self.is_destination_avoided(site, &trunk, &candidate.host)
        };
        if self.has_level(3) {
            let extension = call.from.extension.as_ref();
            let rank = |candidate: &Candidate| site.emergency_rank(&candidate.trunk, extension, &call.to, number);
            candidates.sort_by_cached_key(rank);
            // Prefer a carrier trunk, even one that needs a preemption, to a free channel on a tie trunk to another
            // site.
            if candidates.iter().any(|candidate| rank(candidate) != TrunkRank::Tie && !is_down(candidate)) {
                candidates.retain(|candidate| rank(candidate) != TrunkRank::Tie);
            }
        }
        // The sort is stable, so the preference order holds within each group.
        candidates.sort_by_key(is_down);
    }

    /// Defers the next attempt of an emergency call until `at`.
    fn schedule_emergency_retry(&mut self, id: CallId, at: TimeMs) {
        let call = self.state.calls.get_mut(&id);
        if let Some(emergency) = call.and_then(|call| call.emergency.as_mut()) {
            emergency.retry_at = at;
        }
        self.state.set_deadline(at, Deadline::Call(id));
    }

    /// Whether the call must wait because its extension has too many emergency calls in progress.
    fn is_emergency_throttled(&self, call: &CallRow) -> bool {
        let Some(extension) = call.from.extension.clone() else {
            return false;
        };
        let key = (call.tenant.clone(), extension);
        let is_dialled = |other: &&CallRow| {
            let mut legs = other.legs.iter();
            let has_leg = legs.any(|leg| matches!(leg.role, LegRole::Trunk(..)) && leg.is_live());
            other.id != call.id && has_leg
        };
        let dialled = self.emergency_calls_of(&key).filter(is_dialled).count();
        dialled >= limits::EMERGENCY_CALLS_OUT && !self.has_emergency_precedence(call)
    }

    /// Drops the oldest failed attempts, so that the call's row stays bounded however long the caller waits.
    fn prune_failed_attempts(&mut self, id: CallId) {
        let legs = self.state.calls.get(&id).map_or(0, |call| call.legs.len());
        let mut excess = (legs + 1).saturating_sub(limits::LEGS_PER_CALL);
        if excess == 0 {
            return;
        }
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.legs.retain(|leg| {
                let is_attempt = matches!(leg.role, LegRole::Trunk(..));
                let should_drop = excess > 0 && is_attempt && leg.observed == ObservedLegState::Ended;
                excess -= usize::from(should_drop);
                !should_drop
            });
        }
    }

    /// Runs `preempt` if the call has precedence and preemption budget left. Returns true if a call was preempted.
    fn try_preempt(&mut self, id: CallId, preempt: impl FnOnce(&mut Self) -> bool) -> bool {
        let call = self.state.calls.get(&id);
        let call = call.filter(|call| self.has_emergency_precedence(call));
        let Some((tenant, from)) = call.map(|call| (call.tenant.clone(), call.from.clone())) else {
            return false;
        };
        let now = self.state.meta.now;
        if let Some(extension) = from.extension {
            let key = (tenant, extension);
            if self.preemption_count(&key) >= limits::EMERGENCY_PREEMPTIONS || !preempt(self) {
                return false;
            }
            self.usage_row(&key).record_preemption(now);
            return true;
        }
        let Some(trunk) = from.trunk.map(|trunk| (tenant, trunk)) else {
            return false;
        };
        let row = self.state.trunks.get(&trunk);
        let preemptions = row.map_or(0, |row| row.recent_preemptions(now));
        if preemptions >= limits::EMERGENCY_PREEMPTIONS || !preempt(self) {
            return false;
        }
        self.trunk_row_mut(&trunk).record_preemption(now);
        true
    }

    /// An extension's preemptions in the last hour. Fixed devices share one count per tenant.
    fn preemption_count(&self, key: &TenantKey<Extension>) -> u32 {
        let is_device = self.is_fixed_device(key);
        let shares_budget = |other: &TenantKey<Extension>| {
            other == key || (is_device && other.0 == key.0 && self.is_fixed_device(other))
        };
        let sharing = self.state.usage.iter().filter(|(other, _)| shares_budget(other));
        let counts = sharing.map(|(_, row)| row.recent_preemptions(self.state.meta.now));
        counts.sum()
    }

    /// Preempts the newest calls on an emergency call's service address until ports are free for both its legs. Returns
    /// false if there was none to preempt.
    fn preempt_for_ports(&mut self, id: CallId) -> bool {
        let Some(address) = self.state.calls.get(&id).map(|call| call.address) else {
            return false;
        };
        // An unanswered leg may not hold any ports.
        let ports = |call: &CallRow| {
            let legs = call.legs.iter().filter(|leg| leg.observed == ObservedLegState::Answered);
            legs.count()
        };
        let mut freed = 0;
        while freed < PORT_PAIRS_PER_CALL {
            let has_ports = |call: &CallRow| call.address == address && ports(call) > 0;
            let Some(preempted) = self.preempt_newest(id, ("address", address.to_string()), has_ports) else {
                break;
            };
            freed += self.state.calls.get(&preempted).map_or(PORT_PAIRS_PER_CALL, ports);
        }
        freed > 0
    }

    /// Preempts the newest eligible call on a trunk. Returns false if there is none.
    fn preempt_on_trunk(&mut self, id: CallId, trunk: &TenantKey<TrunkName>) -> bool {
        let is_on_trunk = |call: &CallRow| {
            let mut legs = call.legs.iter().filter(|leg| leg.is_live());
            legs.any(|leg| State::trunk_of(call, leg).as_ref() == Some(trunk))
        };
        let preempted = self.preempt_newest(id, ("trunk", trunk.1.to_string()), is_on_trunk);
        preempted.is_some()
    }

    /// Preempts the newest matching ordinary call, or else the newest emergency call without precedence, since a stolen
    /// password could otherwise fill a trunk with those. Answered emergency calls are never preempted. The event names
    /// the freed trunk or address. Returns `None` if no call is eligible.
    fn preempt_newest(
        &mut self,
        id: CallId,
        (resource, name): (&'static str, String),
        predicate: impl Fn(&CallRow) -> bool,
    ) -> Option<CallId> {
        let now = self.state.meta.now;
        let predicate = &predicate;
        // Call IDs increase with the log index, so the newest call comes first.
        let others = || {
            let calls = self.state.calls.values().rev();
            calls.filter(move |call| call.id != id && !call.is_over() && predicate(call))
        };
        let ordinary = others().find(|call| call.emergency.is_none());
        let is_preemptible = |call: &&CallRow| call.answered_at.is_none() && !self.has_emergency_precedence(call);
        let newest = ordinary.or_else(|| others().find(is_preemptible));
        let newest = newest.map(|call| (call.id, call.answered_at))?;
        let ending = match newest.1 {
            Some(_) => (Disposition::Answered, Cause { status: 200, ..Cause::PREEMPTED }),
            None => (Disposition::Failed, Cause::PREEMPTED),
        };
        let fields = [(resource, Value::from(name)), ("by", id.to_string().into())];
        self.event("call.preempted", newest.0, fields);
        self.clear_call(newest.0, ending);
        let call = self.state.calls.get_mut(&id);
        if let Some(emergency) = call.and_then(|call| call.emergency.as_mut()) {
            emergency.preempted_at = Some(now);
        }
        self.state.undialled.insert(id);
        self.state.set_deadline(now.plus(limits::EMERGENCY_WAIT_MS), Deadline::Call(id));
        Some(newest.0)
    }
}

/// Backoff in ms after `rounds` full rounds of attempts.
fn retry_backoff_ms(rounds: usize) -> u64 {
    let doublings = u32::try_from(rounds.saturating_sub(1)).unwrap_or(u32::MAX);
    let factor = 2_u64.saturating_pow(doublings);
    let backoff = limits::EMERGENCY_RETRY_MS.saturating_mul(factor);
    backoff.min(limits::EMERGENCY_RETRY_MAX_MS)
}

/// Whether the last attempt was never sent because its node had no free RTP port.
fn lacks_ports(call: &CallRow) -> bool {
    let attempts = call.legs.iter().filter(|leg| leg.target.is_some());
    let last = attempts.max_by_key(|leg| leg.id);
    last.is_some_and(|leg| leg.cause == Some(Cause::CONGESTION) && leg.sip_call_id.is_empty())
}

/// All destinations for an emergency call: the trunks of the dialled route first, then the others.
fn emergency_candidates(site: &Site, call: &CallRow, number: &str) -> Vec<Candidate> {
    let route = site.emergency_route(call.from.extension.as_ref(), &call.to, number);
    let first = route.map(|route| weighted_order(&route.trunks, call.id.0));
    let mut trunks: Vec<&TrunkName> = first.unwrap_or_default();
    for name in site.trunks.keys() {
        if !trunks.contains(&name) {
            trunks.push(name);
        }
    }
    // Never route the call back over the trunk it arrived on.
    trunks.retain(|name| Some(*name) != call.from.trunk.as_ref());
    let mut candidates = Vec::new();
    for name in trunks {
        let Some(spec) = site.trunks.get(name) else {
            continue;
        };
        for host in weighted_order(&spec.destinations, call.id.0) {
            let uri = uri_at(host, number);
            // An attempt does not count while the host has more addresses to try.
            let is_attempt = |leg: &&LegRow| {
                let target = leg.target.as_ref();
                leg.failed_address.is_none()
                    && matches!(&leg.role, LegRole::Trunk(trunk, _) if trunk == name)
                    && target.is_some_and(|target| target.uri == uri)
            };
            candidates.push(Candidate {
                trunk: name.clone(),
                host: host.clone(),
                tries: call.legs.iter().filter(is_attempt).count(),
                is_in_progress: call.legs.iter().filter(is_attempt).any(LegRow::is_live),
                uri,
            });
        }
    }
    candidates
}
