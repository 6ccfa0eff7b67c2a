//! Emergency call routing and preemption.
//!
//! Emergency calls bypass the normal limits. They try the trunks of the dialled route first, then all others. A failed
//! attempt moves on to the next destination, and each new round starts after an exponential backoff. If every trunk is
//! full, the newest ordinary call on one of them is preempted. The emergency call waits for that channel to be
//! released, so that the far end does not reject it for lack of one, but at most [`limits::EMERGENCY_WAIT_MS`]. If a
//! service address has run out of RTP ports, its newest ordinary call is preempted in the same way.
//!
//! No emergency call is rejected here, but one stolen password must not be able to drop every call on the site. So only
//! an extension's first few live emergency calls may preempt, and preemptions are rate-limited. Further calls use free
//! channels only, and on a trunk that carries nothing but emergency calls, the unanswered ones among them can be
//! preempted. A fixed device is identified by a source address that can be spoofed, so all of a tenant's devices share
//! one budget, as do all callers on one trunk.
//!
//! Nor may a stolen password tie up all of the service's call takers: beyond [`limits::EMERGENCY_CALLS_OUT`], an
//! extension's calls are dialled one at a time.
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
const PORTS_OF_CALL: usize = 2;

struct Way {
    trunk: TrunkName,
    /// The destination as configured in the site.
    host: String,
    uri: String,
    /// Attempts made by this call.
    tries: usize,
    is_tried_now: bool,
}

impl Engine {
    pub(crate) fn dial_pending_emergencies(&mut self) {
        if self.state.undialled.is_empty() {
            return;
        }
        let now = self.state.meta.now;
        for id in self.state.undialled.clone() {
            let undialled = |engine: &Self| engine.state.calls.get(&id).is_some_and(CallRow::needs_emergency_dial);
            let call = self.state.calls.get(&id);
            let again_at = call.and_then(|call| call.emergency.as_ref().map(|one| one.again_at));
            if undialled(self) && again_at.is_some_and(|at| at <= now) {
                self.dial_emergency(id);
            }
            if !undialled(self) {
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
        if self.waits_for_own(call) {
            return self.dial_again(id, now.plus(limits::EMERGENCY_AGAIN_MS));
        }
        let (Some(emergency), Some(site)) = (&call.emergency, self.site(&call.tenant).cloned()) else {
            return;
        };
        let (number, cleared_at) = (emergency.number.clone(), emergency.cleared_at);
        let tenant = call.tenant.clone();
        if lacks_ports(call) {
            match cleared_at {
                None if self.end_others(id, |engine| engine.free_ports(id)) => return,
                Some(cleared) if cleared.plus(limits::EMERGENCY_WAIT_MS) > now => return,
                _ => {}
            }
        }
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let mut ways = ways_out(&site, call, &number);
        let last = call.legs.iter().map(|leg| leg.started_at).max();
        let Some(least) = ways.iter().map(|way| way.tries).min() else {
            return self.callee_legs_failed(id);
        };
        // After a preemption, dial without backoff.
        let begins_again = least > 0 && cleared_at.is_none() && ways.iter().all(|way| way.tries == least);
        let again = last.map(|last| last.plus(pause_after(least)));
        if let Some(again) = again.filter(|again| begins_again && *again > now) {
            // Every destination has failed, so back off before the next round.
            return self.dial_again(id, again);
        }
        // Skip destinations with an attempt in progress.
        ways.retain(|way| way.tries == least && !way.is_tried_now);
        self.rank_ways(&site, call, &number, &mut ways);
        let is_free = |way: &&Way| {
            let channels = site.trunks.get(&way.trunk).map_or(0, |spec| spec.channels);
            self.has_free_channel(&(tenant.clone(), way.trunk.clone()), channels)
        };
        let Some(way) = ways.iter().find(is_free).or(ways.first()) else {
            return;
        };
        let trunk: TenantKey<TrunkName> = (tenant.clone(), way.trunk.clone());
        if !is_free(&way) {
            match cleared_at {
                None if self.end_others(id, |engine| engine.end_youngest_on(id, &trunk)) => return,
                Some(cleared) if cleared.plus(limits::EMERGENCY_WAIT_MS) > now => return,
                // Still no free channel: dial anyway and let the far end decide.
                _ => {}
            }
        }
        let target = LegTarget { uri: way.uri.clone(), flow: None };
        self.forget_attempts(id);
        let leg = self.add_leg(id, LegRole::Trunk(trunk.1.clone(), number), target);
        let call = self.state.calls.get_mut(&id);
        if let Some(emergency) = call.and_then(|call| call.emergency.as_mut()) {
            // If this attempt fails, the next one may need a preemption of its own.
            emergency.cleared_at = None;
        }
        self.seize_channel(&site, &trunk, leg);
        self.record_trunk_dial(id, &trunk, leg);
    }

    /// Sorts the candidates for the next attempt. Destinations known to be down come last.
    fn rank_ways(&self, site: &Site, call: &CallRow, number: &str, ways: &mut Vec<Way>) {
        let is_down = |way: &Way| {
            let trunk = (call.tenant.clone(), way.trunk.clone());
            self.is_destination_avoided(site, &trunk, &way.host)
        };
        if self.has_level(3) {
            let by = call.from.extension.as_ref();
            let rank = |way: &Way| site.emergency_rank(&way.trunk, by, &call.to, number);
            ways.sort_by_cached_key(rank);
            // Preempting on a full carrier is better than a free channel to another site.
            if ways.iter().any(|way| rank(way) != TrunkRank::Tie && !is_down(way)) {
                ways.retain(|way| rank(way) != TrunkRank::Tie);
            }
        }
        // The sort is stable, so the preference order holds within each group.
        ways.sort_by_key(is_down);
    }

    /// Defers the next attempt of an emergency call until `at`.
    fn dial_again(&mut self, id: CallId, at: TimeMs) {
        let call = self.state.calls.get_mut(&id);
        if let Some(emergency) = call.and_then(|call| call.emergency.as_mut()) {
            emergency.again_at = at;
        }
        self.state.set_deadline(at, Deadline::Call(id));
    }

    /// Whether the call must wait because its extension has too many emergency calls in progress.
    fn waits_for_own(&self, call: &CallRow) -> bool {
        let Some(extension) = call.from.extension.clone() else {
            return false;
        };
        let key = (call.tenant.clone(), extension);
        let is_out = |other: &&CallRow| {
            let mut legs = other.legs.iter();
            let has_leg = legs.any(|leg| matches!(leg.role, LegRole::Trunk(..)) && leg.is_live());
            other.id != call.id && has_leg
        };
        let out = self.emergency_calls_of(&key).filter(is_out).count();
        out >= limits::EMERGENCY_CALLS_OUT && !self.has_emergency_precedence(call)
    }

    /// Drops the oldest failed attempts, so that the call's row stays bounded however long the caller waits.
    fn forget_attempts(&mut self, id: CallId) {
        let legs = self.state.calls.get(&id).map_or(0, |call| call.legs.len());
        let mut excess = (legs + 1).saturating_sub(limits::LEGS_PER_CALL);
        if excess == 0 {
            return;
        }
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.legs.retain(|leg| {
                let is_attempt = matches!(leg.role, LegRole::Trunk(..));
                let goes = excess > 0 && is_attempt && leg.seen == ObservedLegState::Ended;
                excess -= usize::from(goes);
                !goes
            });
        }
    }

    /// Runs `preempt` if the call has precedence and preemption budget left. Returns true if a call was preempted.
    fn end_others(&mut self, id: CallId, end: impl FnOnce(&mut Self) -> bool) -> bool {
        let call = self.state.calls.get(&id);
        let call = call.filter(|call| self.has_emergency_precedence(call));
        let Some((tenant, from)) = call.map(|call| (call.tenant.clone(), call.from.clone())) else {
            return false;
        };
        let now = self.state.meta.now;
        if let Some(extension) = from.extension {
            let key = (tenant, extension);
            if self.cleared_for(&key) >= limits::EMERGENCY_ROOM || !end(self) {
                return false;
            }
            self.usage_row(&key).record_preemption(now);
            return true;
        }
        let Some(trunk) = from.trunk.map(|trunk| (tenant, trunk)) else {
            return false;
        };
        let row = self.state.trunks.get(&trunk);
        let cleared = row.map_or(0, |row| row.recent_preemptions(now));
        if cleared >= limits::EMERGENCY_ROOM || !end(self) {
            return false;
        }
        self.trunk_row_mut(&trunk).record_preemption(now);
        true
    }

    /// An extension's preemptions in the last hour. Fixed devices share one count per tenant.
    fn cleared_for(&self, key: &TenantKey<Extension>) -> u32 {
        let is_device = self.is_fixed_device(key);
        let shares = |other: &TenantKey<Extension>| {
            other == key || (is_device && other.0 == key.0 && self.is_fixed_device(other))
        };
        let sharing = self.state.usage.iter().filter(|(other, _)| shares(other));
        let cleared = sharing.map(|(_, row)| row.recent_preemptions(self.state.meta.now));
        cleared.sum()
    }

    /// Preempts the newest calls on an emergency call's service address until ports are free for both its legs. Returns
    /// false if there was none to preempt.
    fn free_ports(&mut self, id: CallId) -> bool {
        let Some(address) = self.state.calls.get(&id).map(|call| call.address) else {
            return false;
        };
        // An unanswered leg may not hold any ports.
        let ports = |call: &CallRow| {
            let legs = call.legs.iter().filter(|leg| leg.seen == ObservedLegState::Answered);
            legs.count()
        };
        let mut freed = 0;
        while freed < PORTS_OF_CALL {
            let has_ports = |call: &CallRow| call.address == address && ports(call) > 0;
            let Some(ended) = self.end_youngest(id, ("address", address.to_string()), has_ports) else {
                break;
            };
            freed += self.state.calls.get(&ended).map_or(PORTS_OF_CALL, ports);
        }
        freed > 0
    }

    /// Preempts the newest eligible call on a trunk. Returns false if there is none.
    fn end_youngest_on(&mut self, id: CallId, trunk: &TenantKey<TrunkName>) -> bool {
        let is_on_trunk = |call: &CallRow| {
            let mut legs = call.legs.iter().filter(|leg| leg.is_live());
            legs.any(|leg| State::trunk_of(call, leg).as_ref() == Some(trunk))
        };
        let ended = self.end_youngest(id, ("trunk", trunk.1.to_string()), is_on_trunk);
        ended.is_some()
    }

    /// Preempts the newest matching ordinary call, or else the newest emergency call without precedence, since a stolen
    /// password could otherwise fill a trunk with those. Answered emergency calls are never preempted. The event names
    /// the freed trunk or address. Returns `None` if no call is eligible.
    fn end_youngest(
        &mut self,
        id: CallId,
        (what, name): (&'static str, String),
        is_meant: impl Fn(&CallRow) -> bool,
    ) -> Option<CallId> {
        let now = self.state.meta.now;
        let is_meant = &is_meant;
        // Call IDs increase with the log index, so the newest call comes first.
        let others = || {
            let calls = self.state.calls.values().rev();
            calls.filter(move |call| call.id != id && !call.is_over() && is_meant(call))
        };
        let ordinary = others().find(|call| call.emergency.is_none());
        let may_end = |call: &&CallRow| call.answered_at.is_none() && !self.has_emergency_precedence(call);
        let youngest = ordinary.or_else(|| others().find(may_end));
        let youngest = youngest.map(|call| (call.id, call.answered_at))?;
        let ending = match youngest.1 {
            Some(_) => (Disposition::Answered, Cause { status: 200, ..Cause::PREEMPTED }),
            None => (Disposition::Failed, Cause::PREEMPTED),
        };
        let fields = [(what, Value::from(name)), ("by", id.to_string().into())];
        self.event("call.preempted", youngest.0, fields);
        self.clear_call(youngest.0, ending);
        let call = self.state.calls.get_mut(&id);
        if let Some(emergency) = call.and_then(|call| call.emergency.as_mut()) {
            emergency.cleared_at = Some(now);
        }
        self.state.undialled.insert(id);
        self.state.set_deadline(now.plus(limits::EMERGENCY_WAIT_MS), Deadline::Call(id));
        Some(youngest.0)
    }
}

/// Backoff in ms after `rounds` full rounds of attempts.
fn pause_after(rounds: usize) -> u64 {
    let doublings = u32::try_from(rounds.saturating_sub(1)).unwrap_or(u32::MAX);
    let factor = 2_u64.saturating_pow(doublings);
    let pause = limits::EMERGENCY_AGAIN_MS.saturating_mul(factor);
    pause.min(limits::EMERGENCY_AGAIN_MAX_MS)
}

/// Whether the last attempt was never sent because its node had no free RTP port.
fn lacks_ports(call: &CallRow) -> bool {
    let attempts = call.legs.iter().filter(|leg| leg.target.is_some());
    let last = attempts.max_by_key(|leg| leg.id);
    last.is_some_and(|leg| leg.cause == Some(Cause::CONGESTION) && leg.sip_call_id.is_empty())
}

/// All destinations for an emergency call: the trunks of the dialled route first, then the others.
fn ways_out(site: &Site, call: &CallRow, number: &str) -> Vec<Way> {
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
    let mut ways = Vec::new();
    for name in trunks {
        let Some(spec) = site.trunks.get(name) else {
            continue;
        };
        for host in weighted_order(&spec.destinations, call.id.0) {
            let uri = uri_at(host, number);
            // An attempt does not count while the host has more addresses to try.
            let tried = |leg: &&LegRow| {
                let target = leg.target.as_ref();
                leg.other_than.is_none()
                    && matches!(&leg.role, LegRole::Trunk(trunk, _) if trunk == name)
                    && target.is_some_and(|target| target.uri == uri)
            };
            ways.push(Way {
                trunk: name.clone(),
                host: host.clone(),
                tries: call.legs.iter().filter(tried).count(),
                is_tried_now: call.legs.iter().filter(tried).any(LegRow::is_live),
                uri,
            });
        }
    }
    ways
}
