//! Trunks: which one a call goes out over, and the channels that calls hold on them, in both
//! directions. Channels are seized and given back by commit.
//!
//! A leg holds a channel from the commit that makes it to the commit of its end; a leg
//! of a call that was lost with its node holds it until its far end has answered our
//! BYE or CANCEL, or for [`limits::ORPHANED_LEG_MS`]. Every attempt of a failover holds a
//! channel of its own, so that the far end never counts more than we do.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use crate::call::external::ExternalLeg;
use crate::call::{
    CallRow, Cause, DesiredLegState, Disposition, ForwardInfo, LegRole, LegRow, LegTarget,
};
use crate::cluster::orphaned_leg::OrphanedLegRow;
use crate::ids::{AgentId, CallId, Extension, LegId, TrunkName};
use crate::limits;
use crate::number::E164;
use crate::operations::event::Value;
use crate::pbx::dial_plan::{hairpin_trunk, outbound_route_for};
use crate::security::spending::{Limit, Payer};
use crate::site::{RouteSpec, Site, uri_at};
use crate::state::{Deadline, State, TenantKey};
use crate::trunk::{
    TrunkReachability, TrunkRow, is_carrier_rejection, is_failover_status, weighted_order,
};

/// How long a destination of a trunk may send nothing at all, not even 100 Trying.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TrunkTimeout {
    /// Then the next destination is tried, if there is one, ms.
    pub next_ms: u64,
    /// Then the leg ends, ms; `None` if it goes on for as long as SIP repeats the INVITE.
    pub end_ms: Option<u64>,
}

/// Why no further way out was taken.
pub(crate) enum DialOutError {
    /// Every trunk that could take the call is full, too busy, or has an open breaker.
    Full,
    /// Every destination has been tried, or there is none.
    Tried,
    /// A limit refuses the call.
    Limited(Limit),
}

/// An attempt to reach the outside number of Follow Me, a ring group member or an agent.
pub(crate) struct ExternalDial {
    pub(crate) leg: ExternalLeg,
    pub(crate) agent: Option<AgentId>,
}

impl ExternalDial {
    /// Another attempt for an external leg, which skips the destinations tried since `first`.
    pub(crate) fn repeating(row: &LegRow, first: Option<LegId>) -> Option<Self> {
        let leg = ExternalLeg {
            first,
            ..row.external.as_deref()?.clone()
        };
        let agent = if let LegRole::Agent(agent) = &row.role {
            Some(agent.clone())
        } else {
            None
        };
        Some(Self { leg, agent })
    }

    fn mark(mut self, row: &mut LegRow) {
        self.leg.trunk_role = self
            .agent
            .map(|agent| std::mem::replace(&mut row.role, LegRole::Agent(agent)));
        row.external = Some(Box::new(self.leg));
    }
}

impl CallRow {
    /// The addresses of a leg's host that have not taken the call since this host had its last turn.
    pub fn addresses_tried(&self, leg: LegId) -> Vec<SocketAddr> {
        let Some(own) = self.leg(leg) else {
            return Vec::new();
        };
        let to_host = |one: &&LegRow| one.role == own.role && one.target == own.target;
        let earlier = self.legs.iter().rev().filter(|one| one.id < own.id);
        let tried = earlier.filter(to_host).map_while(|one| one.other_than);
        tried.collect()
    }

    /// The destinations of trunks that have not taken the call since it rings; `None` if it may try no
    /// further one. Each external number has its own attempts.
    fn ways_tried(&self, external: Option<&ExternalDial>) -> Option<BTreeSet<(TrunkName, String)>> {
        let since = self.ringing_since();
        let is_attempt = |leg: &&LegRow| match external {
            Some(dial) => leg.external.is_some() && leg.first_attempt() == dial.leg.first,
            None => leg.started_at >= since && leg.is_outside_party(),
        };
        let attempts = || self.legs.iter().filter(is_attempt);
        if attempts().count() >= limits::TRUNK_ATTEMPTS {
            return None;
        }
        // A host with further addresses is called again, at the next of them.
        let tried = attempts().filter(|leg| leg.other_than.is_none());
        let tried = tried.filter_map(|leg| match (leg.transport_role(), &leg.target) {
            (LegRole::Trunk(name, _), Some(to)) => Some((name.clone(), to.uri.clone())),
            _ => None,
        });
        Some(tried.collect())
    }
}

impl State {
    /// Channels of a trunk in use over the whole cluster.
    pub fn channels_in_use(&self, trunk: &TenantKey<TrunkName>) -> usize {
        self.channels.get(trunk).map_or(0, BTreeSet::len)
    }

    /// Channels of a trunk that only orphaned legs hold.
    pub fn channels_releasing(&self, trunk: &TenantKey<TrunkName>) -> usize {
        let held = self.channels.get(trunk).into_iter().flatten();
        held.filter(|leg| self.orphaned_legs.contains_key(leg))
            .count()
    }

    /// How long the far end of this leg over a trunk may send nothing at all. `None` for other
    /// legs.
    pub fn trunk_timeout(&self, call: &CallRow, leg: &LegRow) -> Option<TrunkTimeout> {
        let LegRole::Trunk(name, _) = leg.transport_role() else {
            return None;
        };
        let spec = self.site(&call.tenant)?.trunks.get(name)?;
        let trunk = (call.tenant.clone(), name.clone());
        let target = leg.target.as_ref();
        let destination = target.and_then(|target| self.destination_of(&trunk, &target.uri));
        let reach =
            destination.map(|destination| self.destination_reachability(&trunk, &destination));
        let (next_ms, end_ms) = if reach == Some(TrunkReachability::Down) {
            let next_ms = spec.failover_ms.min(limits::TRUNK_DOWN_MS);
            (next_ms, limits::TRUNK_DOWN_MS)
        } else {
            (spec.failover_ms, limits::TRUNK_SILENT_MS)
        };
        let least = leg
            .continued_epoch()
            .map_or(0, |_| limits::CONTINUED_INVITE_MS);
        let (next_ms, end_ms) = (next_ms.max(least), end_ms.max(least));
        Some(TrunkTimeout {
            next_ms,
            // An emergency call is never given up for want of another way.
            end_ms: call.emergency.is_none().then_some(end_ms),
        })
    }

    /// The trunk whose channel this leg holds while it lives.
    pub fn trunk_of(call: &CallRow, leg: &LegRow) -> Option<TenantKey<TrunkName>> {
        let name = match leg.transport_role() {
            LegRole::Caller => call.from.trunk.clone()?,
            LegRole::Trunk(name, _) => name.clone(),
            LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Supervisor(_) => return None,
        };
        Some((call.tenant.clone(), name))
    }

    /// Rows for the trunks of a site; counters of known ones stay.
    pub(crate) fn reconcile_trunks(&mut self, site: &Site) {
        for name in site.trunks.keys() {
            let key = (site.tenant.clone(), name.clone());
            if !self.trunks.contains_key(&key) {
                self.trunks.insert(TrunkRow::new(key.0, key.1));
            }
        }
        self.reconcile_destinations(site);
    }

    /// True when the trunk has a channel free and may begin another call now.
    pub(crate) fn has_trunk_capacity(&self, site: &Site, trunk: &TenantKey<TrunkName>) -> bool {
        let Some(spec) = site.trunks.get(&trunk.1) else {
            return false;
        };
        let free = self.has_free_channel(trunk, spec.channels);
        let row = self.trunks.get(trunk);
        free && row.is_none_or(|row| row.is_within_cps(spec.cps, self.meta.now))
    }

    /// True if this call has trunks to `to`, and each is down, disabled or full.
    pub(crate) fn is_route_unavailable(&self, id: CallId, to: &str) -> bool {
        let call = self.calls.get(&id);
        let Some((call, site)) = call.and_then(|call| Some((call, self.site(&call.tenant)?)))
        else {
            return false;
        };
        let Some(route) = site.route_for(routed_extension(call, None), to) else {
            return false;
        };
        let is_available = |name: &TrunkName| {
            let trunk = (call.tenant.clone(), name.clone());
            let mut hosts = site
                .trunks
                .get(name)
                .into_iter()
                .flat_map(|spec| &spec.destinations);
            self.trunks.get(&trunk).is_none_or(|row| !row.is_off)
                && self.has_trunk_capacity(site, &trunk)
                && hosts.any(|host| !self.is_destination_avoided(site, &trunk, &host.what))
        };
        let trunks = usable_trunks(site, route, call, to);
        !trunks.is_empty() && !trunks.into_iter().any(is_available)
    }

    /// True if one of so many channels of a trunk is free. Most of those that forged calls hold count as free.
    pub(crate) fn has_free_channel(&self, trunk: &TenantKey<TrunkName>, channels: u32) -> bool {
        let channels = usize::try_from(channels).unwrap_or(usize::MAX);
        let in_use = self.channels_in_use(trunk);
        let real = || in_use.saturating_sub(self.exempt_channels(trunk, channels));
        in_use < channels || real() < channels
    }

    pub(crate) fn seize_channel(&mut self, site: &Site, trunk: &TenantKey<TrunkName>, leg: LegId) {
        let now = self.meta.now;
        let held = self.channels.entry(trunk.clone()).or_default();
        if !held.insert(leg) {
            return;
        }
        let in_use = u32::try_from(held.len()).unwrap_or(u32::MAX);
        let cps = site.trunks.get(&trunk.1).map_or(0, |spec| spec.cps);
        let row = self.trunk_row_mut(trunk);
        row.record_call_start(cps, now);
        if in_use > row.peak {
            row.peak = in_use;
            row.peak_at = Some(now);
        }
    }

    pub(crate) fn count_trunk_rejection(&mut self, trunk: &TenantKey<TrunkName>) {
        if let Some(row) = self.trunks.get_mut(trunk) {
            row.refused += 1;
        }
    }

    /// Gives a channel back, unless an orphaned leg still holds it.
    pub(crate) fn free_channel(&mut self, trunk: &TenantKey<TrunkName>, leg: LegId) {
        if self.orphaned_legs.contains_key(&leg) {
            return;
        }
        let Some(held) = self.channels.get_mut(trunk) else {
            return;
        };
        held.remove(&leg);
        if held.is_empty() {
            self.channels.remove(trunk);
        }
    }

    /// Gives back the channel of a leg that ended with `cause`.
    pub(crate) fn release_leg_channel(
        &mut self,
        trunk: &TenantKey<TrunkName>,
        (call, leg): (CallId, LegId),
        cause: Cause,
    ) {
        self.free_channel(trunk, leg);
        // The far end did not answer our BYE, CANCEL or INVITE.
        if cause == Cause::SILENCE {
            self.warn_unconfirmed_release(trunk, leg, call);
        }
    }

    /// Reports a channel that is given back although the far end has not said that it is free
    /// there.
    pub(crate) fn warn_unconfirmed_release(
        &mut self,
        trunk: &TenantKey<TrunkName>,
        leg: LegId,
        call: CallId,
    ) {
        if let Some(row) = self.trunks.get_mut(trunk) {
            row.doubtful += 1;
        }
        let fields = [
            ("leg", Value::from(leg.to_string())),
            ("call", call.to_string().into()),
        ];
        self.event("trunk.doubtful", &trunk.1, fields);
    }

    /// Reports the channels of a call whose owner never said that its legs have ended.
    pub(crate) fn warn_unreleased_channels(&mut self, id: CallId) {
        let Some(call) = self.calls.get(&id) else {
            return;
        };
        let live = call.legs.iter().filter(|leg| leg.is_live());
        let held: Vec<_> = live
            .filter_map(|leg| Some((Self::trunk_of(call, leg)?, leg.id)))
            .collect();
        for (trunk, leg) in held {
            self.warn_unconfirmed_release(&trunk, leg, id);
        }
    }

    /// Takes a channel for a call that comes in over a trunk. An emergency call gets one though all
    /// are in use: the far end has found one free.
    pub(crate) fn seize_incoming(&mut self, id: CallId, is_emergency: bool) -> Result<(), Cause> {
        let Some(call) = self.calls.get(&id) else {
            return Ok(());
        };
        let Some(trunk) = call.legs.first().and_then(|leg| Self::trunk_of(call, leg)) else {
            return Ok(());
        };
        let leg = call.legs.first().map(|leg| leg.id).unwrap_or_default();
        let ack = call.ack;
        let Some(site) = self.site(&trunk.0).cloned() else {
            return Ok(());
        };
        if !site.trunks.contains_key(&trunk.1) {
            return Err(Cause::FORBIDDEN);
        }
        self.flag_forged_calls(&trunk, ack);
        if !is_emergency && !self.has_trunk_capacity(&site, &trunk) {
            self.count_trunk_rejection(&trunk);
            return Err(Cause::CONGESTION);
        }
        self.seize_channel(&site, &trunk, leg);
        Ok(())
    }

    /// Sends a call out over the next trunk and destination that were not tried yet. A forwarded
    /// call goes to the number that the phone named.
    pub(crate) fn dial_out(
        &mut self,
        id: CallId,
        forwarded: Option<ForwardInfo>,
    ) -> Result<(), DialOutError> {
        self.dial_trunks(id, forwarded, None)
    }

    /// Replaces a failed or silent trunk leg with the next attempt. False if there is none.
    pub(crate) fn dial_next_trunk(&mut self, id: CallId, leg: &LegRow) -> bool {
        let external = ExternalDial::repeating(leg, leg.first_attempt());
        self.dial_trunks(id, leg.forwarded.clone(), external)
            .is_ok()
    }

    /// As [`State::dial_out`], also for an external leg. That is never an automatic call, even within a callback, so
    /// breakers and pacing do not hold it.
    pub(crate) fn dial_trunks(
        &mut self,
        id: CallId,
        forwarded: Option<ForwardInfo>,
        external: Option<ExternalDial>,
    ) -> Result<(), DialOutError> {
        let Some(call) = self.calls.get(&id) else {
            return Err(DialOutError::Tried);
        };
        let Some(site) = self.site(&call.tenant).cloned() else {
            return Err(DialOutError::Tried);
        };
        let to = match (&external, &forwarded) {
            (Some(dial), _) => dial.leg.to.clone(),
            (None, Some(forwarded)) => forwarded.to.clone(),
            (None, None) => self.dialled_number(&site, call),
        };
        // An outside agent or group member is reached the same way whoever calls.
        let by = routed_extension(call, forwarded.as_ref())
            .filter(|_| external.is_none() || forwarded.is_some());
        let Some((rule, number)) = outbound_route_for(&site, by, &to) else {
            return Err(DialOutError::Tried);
        };
        let tenant = call.tenant.clone();
        let trunks = usable_trunks(&site, rule, call, &to);
        let is_emergency = call.emergency.is_some();
        let tried = call
            .ways_tried(external.as_ref())
            .ok_or(DialOutError::Tried)?;
        let mut outgoing = self.billable_call(&site, call, (number.as_str(), forwarded.as_ref()));
        if forwarded.is_none() && external.as_ref().is_some_and(|dial| dial.agent.is_some()) {
            outgoing.exempt_caller();
        }
        if let Some(embedded) = rule.embedded_number(&site, &number) {
            self.enforce_barring(&site, &outgoing, embedded)
                .map_err(DialOutError::Limited)?;
        }
        self.enforce_spending_limits(&outgoing)
            .map_err(DialOutError::Limited)?;
        let mut limited = BTreeMap::new();
        let mut full = BTreeSet::new();
        let (mut is_barred, mut slots) = (false, BTreeSet::new());
        // Destinations that are down are tried when no other is left.
        let twice = [false, true].into_iter();
        for (avoided, name) in
            twice.flat_map(|avoided| trunks.iter().map(move |name| (avoided, *name)))
        {
            let Some(spec) = site.trunks.get(name) else {
                continue;
            };
            let trunk = (tenant.clone(), name.clone());
            let is_off = self.trunks.get(&trunk).is_some_and(|row| row.is_off);
            if is_off && !is_emergency {
                continue;
            }
            let ways = weighted_order(&spec.destinations, id.0).into_iter();
            let mut ways = ways
                .filter(|way| self.is_destination_avoided(&site, &trunk, way) == avoided)
                .map(|host| uri_at(host, &number));
            let Some(uri) = ways.find(|uri| !tried.contains(&(name.clone(), uri.clone()))) else {
                continue;
            };
            if !self.has_trunk_capacity(&site, &trunk) {
                full.insert(trunk);
                continue;
            }
            if let Some(limit) = self.trunk_limit_hit(&outgoing, name) {
                limited.insert(name.clone(), limit);
                continue;
            }
            if external.is_none() && self.is_barred_by_breaker(id, &trunk) {
                is_barred = true;
                continue;
            }
            if let Some(slot) = self
                .next_dial_slot(id, &trunk)
                .filter(|_| forwarded.is_none() && external.is_none())
            {
                slots.insert((slot, trunk));
                continue;
            }
            let target = LegTarget { uri, flow: None };
            let leg = self.add_leg(id, LegRole::Trunk(name.clone(), number), target);
            if let Some(forwarded) = forwarded {
                self.mark_forwarded(id, leg, forwarded);
            }
            if let Some(dial) = external
                && let Some(row) = self.calls.get_mut(&id).and_then(|call| call.leg_mut(leg))
            {
                dial.mark(row);
            }
            self.add_leg_record_rule(id, leg, rule.record);
            self.seize_channel(&site, &trunk, leg);
            self.record_trunk_dial(id, &trunk, leg);
            self.start_campaign_ring_timeout(id);
            self.track_outbound_call(id);
            self.open_bill(leg, outgoing, name);
            return Ok(());
        }
        if let Some((slot, trunk)) = slots.first()
            && self.wait_for_slot(id, trunk, *slot)
        {
            return Ok(());
        }
        let is_unavailable = is_barred || !slots.is_empty() || !full.is_empty();
        if is_unavailable && external.is_none() {
            self.refund_undialled(id);
        }
        for trunk in &full {
            self.count_trunk_rejection(trunk);
        }
        for (trunk, limit) in &limited {
            self.record_limit_hit(Payer::Trunk(trunk.clone()), &outgoing, *limit);
        }
        Err(match limited.into_values().next() {
            _ if is_unavailable => DialOutError::Full,
            Some(limit) => DialOutError::Limited(limit),
            None => DialOutError::Tried,
        })
    }

    /// True when a trunk's failure is one that another destination may not have.
    pub(crate) fn is_failover_cause(cause: Cause) -> bool {
        is_failover_status(cause.status)
    }

    /// Notes that one address of a destination's host has not taken a call, while others are left.
    pub(crate) fn record_failed_address(
        &mut self,
        id: CallId,
        leg: LegId,
        other_than: Option<SocketAddr>,
    ) {
        let leg = self.calls.get_mut(&id).and_then(|call| call.leg_mut(leg));
        if let Some(leg) = leg.filter(|leg| matches!(leg.transport_role(), LegRole::Trunk(..))) {
            leg.other_than = other_than.or(leg.other_than);
        }
    }

    /// Keeps the live legs of a call whose node died as orphaned legs. The node that holds their
    /// service address now ends them.
    pub(crate) fn orphan_legs(&mut self, id: CallId) {
        let Some(call) = self.calls.get(&id).cloned() else {
            return;
        };
        for leg in call.legs.iter().filter(|leg| leg.is_live()) {
            self.orphan_leg(&call, leg, Cause::NODE_LOST);
        }
    }

    /// Keeps one leg as an orphaned leg. Its far end is told `cause`, unless the leg was to end
    /// with another one already.
    pub(crate) fn orphan_leg(&mut self, call: &CallRow, leg: &LegRow, cause: Cause) {
        let row = self.orphaned_leg_row(call, leg, cause);
        let until = row.until;
        self.orphaned_legs.insert(row);
        self.set_deadline(until, Deadline::Leftover(leg.id));
    }

    /// What it takes to end a leg without its owner.
    pub fn orphaned_leg_row(&self, call: &CallRow, leg: &LegRow, cause: Cause) -> OrphanedLegRow {
        let until = self.meta.now.plus(limits::ORPHANED_LEG_MS);
        // A CANCEL has to match the INVITE, which another call may have sent.
        let (address, epoch) = if leg.rings_from_other_call() {
            (leg.address.unwrap_or(call.address), leg.epochs)
        } else {
            (call.address, call.epoch.saturating_add(leg.epochs))
        };
        OrphanedLegRow {
            leg: leg.id,
            call: call.id,
            tenant: call.tenant.clone(),
            address,
            epoch: leg.continued_epoch().unwrap_or(epoch),
            trunk: Self::trunk_of(call, leg).map(|(_, name)| name),
            from: self.presented_caller_id(call, leg.transport_role()),
            target: leg.target.clone(),
            checkpoint: leg.checkpoint.clone(),
            cause: match leg.want {
                DesiredLegState::End(cause) => cause,
                DesiredLegState::Alert | DesiredLegState::Answer => cause,
            },
            until,
        }
    }

    /// Says what is broken about channels: those held must be those of live legs and orphaned legs,
    /// no more and no fewer.
    pub(crate) fn check_channels(&self, broken: &mut Vec<String>) {
        let mut held: std::collections::BTreeMap<TenantKey<TrunkName>, BTreeSet<LegId>> =
            std::collections::BTreeMap::new();
        for call in self.calls.values() {
            for leg in call.legs.iter().filter(|leg| leg.is_live()) {
                if let Some(trunk) = Self::trunk_of(call, leg) {
                    held.entry(trunk).or_default().insert(leg.id);
                }
            }
        }
        for row in self.orphaned_legs.values() {
            if let Some(name) = &row.trunk {
                let trunk = (row.tenant.clone(), name.clone());
                held.entry(trunk).or_default().insert(row.leg);
            }
        }
        if held != self.channels {
            broken.push(String::from("channels held differ from live legs"));
        }
        for (trunk, legs) in &self.channels {
            let peak = self.trunks.get(trunk).map_or(0, |row| row.peak);
            if usize::try_from(peak).unwrap_or(0) < legs.len() {
                broken.push(format!("trunk {}: more channels than its peak", trunk.1));
            }
        }
    }

    /// Rebuilds the channels a call's legs hold.
    pub(crate) fn index_channels(&mut self) {
        let calls = self.calls.values();
        let live = calls.flat_map(|call| {
            let legs = call.legs.iter().filter(|leg| leg.is_live());
            legs.filter_map(|leg| Some((Self::trunk_of(call, leg)?, leg.id)))
        });
        let left = self.orphaned_legs.values().filter_map(|row| {
            let trunk = (row.tenant.clone(), row.trunk.clone()?);
            Some((trunk, row.leg))
        });
        let all: Vec<_> = live.chain(left).collect();
        for (trunk, leg) in all {
            self.channels.entry(trunk).or_default().insert(leg);
        }
    }

    /// True if another destination or address of the same trunk follows a failed leg, and speaks for the trunk.
    fn fails_over_within_trunk(&self, id: CallId, leg: LegId, cause: Cause) -> Option<bool> {
        let call = self
            .calls
            .get(&id)
            .filter(|_| Self::is_failover_cause(cause))?;
        let own = call.leg(leg)?;
        let LegRole::Trunk(name, number) = &own.role else {
            return None;
        };
        let tried = call.ways_tried(None)?;
        let mut destinations = self
            .site(&call.tenant)?
            .trunks
            .get(name)?
            .destinations
            .iter();
        Some(
            call.legs
                .iter()
                .any(|next| next.id > leg && next.role == own.role)
                || destinations
                    .any(|to| !tried.contains(&(name.clone(), uri_at(&to.what, number)))),
        )
    }

    /// Learns from the answer (`None`) or the end of a leg whether its destination answers, and
    /// counts a call that the carrier refuses.
    pub(crate) fn update_trunk_health(&mut self, call: CallId, leg: LegId, cause: Option<Cause>) {
        if self.has_level(3)
            && cause
                .is_none_or(|cause| self.fails_over_within_trunk(call, leg, cause) != Some(true))
        {
            self.judge_trunk_leg(call, leg, cause);
        }
        let Some(call) = self.calls.get(&call) else {
            return;
        };
        let Some(leg) = call.leg(leg) else {
            return;
        };
        let (LegRole::Trunk(name, _), Some(target)) = (leg.transport_role(), &leg.target) else {
            return;
        };
        if cause.is_some() && leg.other_than.is_some() {
            // Another address of the same host may still answer.
            return;
        }
        // An end after our own CANCEL, or after the answer, says nothing about the destination.
        let asked = leg.want == DesiredLegState::Alert && leg.connected_at().is_none();
        let trunk = (call.tenant.clone(), name.clone());
        let destination = self.destination_of(&trunk, &target.uri);
        if asked && cause.is_some_and(|cause| is_carrier_rejection(cause.status)) {
            self.count_trunk_rejection(&trunk);
        }
        let answers = match cause {
            None => true,
            Some(Cause::SILENCE) if asked => false,
            // "Unavailable" may be said of the called party, or of a full carrier.
            Some(cause) if asked && !matches!(cause.status, 408 | 503 | 504) => true,
            Some(_) => return,
        };
        let Some(destination) = destination else {
            return;
        };
        if answers {
            self.mark_destination_up(&trunk, &destination, false);
        } else {
            self.mark_destination_down(&trunk, &destination, (408, 1), false);
        }
    }

    /// Sends the call out over a trunk. Returns how it ends if no trunk takes it, or if the extension
    /// that pays for it has too many calls over trunks.
    pub(crate) fn ring_trunk(
        &mut self,
        id: CallId,
        to: Option<E164>,
        forwarded: Option<ForwardInfo>,
    ) -> Option<(Disposition, Cause)> {
        let call = self.calls.get(&id)?;
        let payer = forwarded.as_ref().map(|forwarded| forwarded.by.clone());
        let payer = payer.or_else(|| call.from.extension.clone());
        let payer = payer.map(|extension| (call.tenant.clone(), extension));
        if payer.is_some_and(|payer| !self.admit_outbound_call(&payer, to)) {
            return Some((Disposition::Rejected, Cause::CALLS_OUT));
        }
        match self.dial_out(id, forwarded) {
            Ok(()) => {
                self.start_ring_timeout(id);
                None
            }
            Err(DialOutError::Full) => Some((Disposition::Failed, Cause::CONGESTION)),
            Err(DialOutError::Tried) => Some((Disposition::Failed, Cause::UNKNOWN_NUMBER)),
            Err(DialOutError::Limited(limit)) => Some((Disposition::Rejected, limit.cause())),
        }
    }
}

/// The extension whose routes apply. Callbacks and campaign calls are admitted for the unrestricted ones.
fn routed_extension<'c>(
    call: &'c CallRow,
    forwarded: Option<&'c ForwardInfo>,
) -> Option<&'c Extension> {
    let caller = call
        .from
        .extension
        .as_ref()
        .filter(|_| call.callback.is_none() && call.task.is_none());
    forwarded.map(|forwarded| &forwarded.by).or(caller)
}

/// The trunks of a route that a call may use, in the order in which it tries them.
fn usable_trunks<'r>(
    site: &Site,
    rule: &'r RouteSpec,
    call: &CallRow,
    to: &str,
) -> Vec<&'r TrunkName> {
    // The customer of a callback has dialled nothing in this call, and is called over any trunk.
    let back = hairpin_trunk(&call.from, &call.to, to).filter(|_| call.callback.is_none());
    let task = call.task.as_ref().filter(|_| call.is_dialling_task());
    let campaign = task.and_then(|task| site.campaign(&task.campaign));
    let only = campaign.and_then(|spec| spec.trunk.as_ref());
    let mut trunks = weighted_order(&rule.trunks, call.id.0);
    trunks.retain(|name| Some(*name) != back && only.is_none_or(|only| only == *name));
    trunks
}
