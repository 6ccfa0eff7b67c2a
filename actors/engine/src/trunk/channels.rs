//! Trunk selection for outbound calls, and channel accounting in both directions. Channels are seized and released by
//! commit.
//!
//! A leg holds a channel from the commit that creates it to the commit that ends it. A leg orphaned by a node failure
//! holds it until the far end has answered our BYE or CANCEL, or for `limits::ORPHANED_LEG_MS`. Each failover attempt
//! holds its own channel, so that the far end never counts more channels than we do.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use strowger_model::call::{CallRow, Cause, DesiredLegState, Disposition, ForwardInfo, LegRole, LegRow, LegTarget};
use strowger_model::collections::remove_member;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, LegId, TenantKey, TrunkName};
use strowger_model::number::E164;
use strowger_model::operations::event::Value;
use strowger_model::pbx::dial_plan::{hairpin_trunk, outbound_route_for};
use strowger_model::security::spending::{Limit, Payer};
use strowger_model::site::{RouteSpec, Site, uri_at};
use strowger_model::trunk::dial::ExternalDial;
use strowger_model::trunk::{TrunkRow, is_carrier_rejection, is_failover_status, weighted_order};
use strowger_state::State;

use crate::Engine;

pub(crate) enum DialOutError {
    /// Every eligible trunk is full, rate-limited, or has an open breaker.
    Full,
    /// Every destination has been tried, or there is none.
    Exhausted,
    Limited(Limit),
}

impl DialOutError {
    pub(crate) fn cause(self) -> Cause {
        match self {
            Self::Limited(limit) => limit.cause(),
            Self::Full | Self::Exhausted => Cause::CONGESTION,
        }
    }
}

impl Engine {
    /// Creates rows for a site's new trunks. Existing counters are preserved.
    pub(crate) fn reconcile_trunks(&mut self, site: &Site) {
        for name in site.trunks.keys() {
            let key = (site.tenant.clone(), name.clone());
            if !self.state.trunks.contains_key(&key) {
                self.state.trunks.insert(TrunkRow::new(key.0, key.1));
            }
        }
        self.reconcile_destinations(site);
    }

    /// True if this call has trunks to `to`, and each is down, disabled or full.
    pub(crate) fn is_route_unavailable(&self, id: CallId, to: &str) -> bool {
        let call = self.state.calls.get(&id);
        let Some((call, site)) = call.and_then(|call| Some((call, self.site(&call.tenant)?))) else {
            return false;
        };
        let Some(route) = site.route_for(routed_extension(call, None), to) else {
            return false;
        };
        let is_available = |name: &TrunkName| {
            let trunk = (call.tenant.clone(), name.clone());
            let mut hosts = site.trunks.get(name).into_iter().flat_map(|spec| &spec.destinations);
            self.state.trunks.get(&trunk).is_none_or(|row| !row.is_disabled)
                && self.has_trunk_capacity(site, &trunk)
                && hosts.any(|host| !self.is_destination_avoided(site, &trunk, &host.value))
        };
        let trunks = usable_trunks(site, route, call, to);
        !trunks.is_empty() && !trunks.into_iter().any(is_available)
    }

    pub(crate) fn seize_channel(&mut self, site: &Site, trunk: &TenantKey<TrunkName>, leg: LegId) {
        let now = self.state.meta.now;
        let held = self.state.channels.entry(trunk.clone()).or_default();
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
        if let Some(row) = self.state.trunks.get_mut(trunk) {
            row.refused += 1;
        }
    }

    /// Releases a channel, unless an orphaned leg still holds it.
    pub(crate) fn free_channel(&mut self, trunk: &TenantKey<TrunkName>, leg: LegId) {
        if self.state.orphaned_legs.contains_key(&leg) {
            return;
        }
        remove_member(&mut self.state.channels, trunk, &leg);
    }

    /// Releases the channel of a leg that ended with `cause`.
    pub(crate) fn release_leg_channel(
        &mut self,
        trunk: &TenantKey<TrunkName>,
        (call, leg): (CallId, LegId),
        cause: Cause,
    ) {
        self.free_channel(trunk, leg);
        // The far end did not answer our BYE, CANCEL or INVITE.
        if cause == Cause::NO_RESPONSE {
            self.warn_unconfirmed_release(trunk, leg, call);
        }
    }

    /// Reports a channel that is released without confirmation from the far end.
    pub(crate) fn warn_unconfirmed_release(&mut self, trunk: &TenantKey<TrunkName>, leg: LegId, call: CallId) {
        if let Some(row) = self.state.trunks.get_mut(trunk) {
            row.unconfirmed_releases += 1;
        }
        let fields = [("leg", Value::from(leg.to_string())), ("call", call.to_string().into())];
        self.event("trunk.doubtful", &trunk.1, fields);
    }

    /// Reports the channels of a call whose owner never reported the end of its legs.
    pub(crate) fn warn_unreleased_channels(&mut self, id: CallId) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let live = call.legs.iter().filter(|leg| leg.is_live());
        let held: Vec<_> = live.filter_map(|leg| Some((State::trunk_of(call, leg)?, leg.id))).collect();
        for (trunk, leg) in held {
            self.warn_unconfirmed_release(&trunk, leg, id);
        }
    }

    /// Seizes a channel for an inbound call. An emergency call gets one even if we count the trunk as full, since the
    /// far end evidently had a free channel.
    pub(crate) fn seize_incoming(&mut self, id: CallId, is_emergency: bool) -> Result<(), Cause> {
        let Some(call) = self.state.calls.get(&id) else {
            return Ok(());
        };
        let Some(trunk) = call.legs.first().and_then(|leg| State::trunk_of(call, leg)) else {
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
        self.flag_spoofed_calls(&trunk, ack);
        if !is_emergency && !self.has_trunk_capacity(&site, &trunk) {
            self.count_trunk_rejection(&trunk);
            return Err(Cause::CONGESTION);
        }
        self.seize_channel(&site, &trunk, leg);
        Ok(())
    }

    /// Dials the next untried trunk and destination. A forwarded call goes to its forward target.
    pub(crate) fn dial_out(&mut self, id: CallId, forwarded: Option<ForwardInfo>) -> Result<(), DialOutError> {
        self.dial_trunks(id, forwarded, None)
    }

    /// Replaces a failed or unresponsive trunk leg with the next attempt. Returns false if there is none.
    pub(crate) fn dial_next_trunk(&mut self, id: CallId, leg: &LegRow) -> bool {
        let external = ExternalDial::retry(leg, leg.first_attempt());
        self.dial_trunks(id, leg.forwarded.clone(), external).is_ok()
    }

    /// Like `Self::dial_out`, but also for an external leg. An external leg is never an automatic call, even within a
    /// callback, so breakers and pacing do not apply to it.
    pub(crate) fn dial_trunks(
        &mut self,
        id: CallId,
        forwarded: Option<ForwardInfo>,
        external: Option<ExternalDial>,
    ) -> Result<(), DialOutError> {
        let Some(call) = self.state.calls.get(&id) else {
            return Err(DialOutError::Exhausted);
        };
        let Some(site) = self.site(&call.tenant).cloned() else {
            return Err(DialOutError::Exhausted);
        };
        let to = match (&external, &forwarded) {
            (Some(dial), _) => dial.leg.to.clone(),
            (None, Some(forwarded)) => forwarded.to.clone(),
            (None, None) => self.dialled_number(&site, call),
        };
        // The route to an external agent or group member does not depend on the caller.
        let extension =
            routed_extension(call, forwarded.as_ref()).filter(|_| external.is_none() || forwarded.is_some());
        let Some((rule, number)) = outbound_route_for(&site, extension, &to) else {
            return Err(DialOutError::Exhausted);
        };
        let tenant = call.tenant.clone();
        let trunks = usable_trunks(&site, rule, call, &to);
        let is_emergency = call.emergency.is_some();
        let tried = call.destinations_tried(external.as_ref()).ok_or(DialOutError::Exhausted)?;
        let mut outgoing = self.billable_call(&site, call, (number.as_str(), forwarded.as_ref()));
        if forwarded.is_none() && external.as_ref().is_some_and(|dial| dial.agent.is_some()) {
            outgoing.exempt_caller();
        }
        if let Some(embedded) = rule.embedded_number(&site, &number) {
            self.enforce_barring(&site, &outgoing, embedded).map_err(DialOutError::Limited)?;
        }
        self.enforce_spending_limits(&outgoing).map_err(DialOutError::Limited)?;
        let mut limited = BTreeMap::new();
        let mut full = BTreeSet::new();
        let (mut is_barred, mut slots) = (false, BTreeSet::new());
        // Destinations that are down are tried only in a second pass.
        let passes = [false, true].into_iter();
        for (avoided, name) in passes.flat_map(|avoided| trunks.iter().map(move |name| (avoided, *name))) {
            let Some(spec) = site.trunks.get(name) else {
                continue;
            };
            let trunk = (tenant.clone(), name.clone());
            let is_disabled = self.state.trunks.get(&trunk).is_some_and(|row| row.is_disabled);
            if is_disabled && !is_emergency {
                continue;
            }
            let hosts = weighted_order(&spec.destinations, id.0).into_iter();
            let mut uris = hosts
                .filter(|host| self.is_destination_avoided(&site, &trunk, host) == avoided)
                .map(|host| uri_at(host, &number));
            let Some(uri) = uris.find(|uri| !tried.contains(&(name.clone(), uri.clone()))) else {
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
            if let Some(slot) = self.next_dial_slot(id, &trunk).filter(|_| forwarded.is_none() && external.is_none()) {
                slots.insert((slot, trunk));
                continue;
            }
            let target = LegTarget { uri, flow: None };
            let leg = self.add_leg(id, LegRole::Trunk(name.clone(), number), target);
            if let Some(forwarded) = forwarded {
                self.mark_forwarded(id, leg, forwarded);
            }
            if let Some(dial) = external
                && let Some(row) = self.state.calls.leg_mut(id, leg)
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
            None => DialOutError::Exhausted,
        })
    }

    /// Whether a failure may be specific to this destination, so that another is worth trying.
    pub(crate) fn is_failover_cause(cause: Cause) -> bool {
        is_failover_status(cause.status)
    }

    /// Records that one address of a destination's host has failed while others remain.
    pub(crate) fn record_failed_address(&mut self, id: CallId, leg: LegId, address: Option<SocketAddr>) {
        let leg = self.state.calls.leg_mut(id, leg);
        if let Some(leg) = leg.filter(|leg| matches!(leg.transport_role(), LegRole::Trunk(..))) {
            leg.failed_address = address.or(leg.failed_address);
        }
    }

    /// Orphans the live legs of a call whose node failed. The new holder of their service address ends them.
    pub(crate) fn orphan_legs(&mut self, id: CallId) {
        let Some(call) = self.state.calls.get(&id).cloned() else {
            return;
        };
        for leg in call.legs.iter().filter(|leg| leg.is_live()) {
            self.orphan_leg(&call, leg, Cause::NODE_LOST);
        }
    }

    /// Orphans one leg. It is released with `cause`, unless it was already ending with another.
    pub(crate) fn orphan_leg(&mut self, call: &CallRow, leg: &LegRow, cause: Cause) {
        let row = self.orphaned_leg_row(call, leg, cause);
        let until = row.until;
        self.state.orphaned_legs.insert(row);
        self.state.set_deadline(until, Deadline::OrphanedLeg(leg.id));
    }

    /// Rebuilds the channel index from live and orphaned legs.
    pub(crate) fn index_channels(&mut self) {
        let calls = self.state.calls.values();
        let live = calls.flat_map(|call| {
            let legs = call.legs.iter().filter(|leg| leg.is_live());
            legs.filter_map(|leg| Some((State::trunk_of(call, leg)?, leg.id)))
        });
        let orphaned = self.state.orphaned_legs.values().filter_map(|row| {
            let trunk = (row.tenant.clone(), row.trunk.clone()?);
            Some((trunk, row.leg))
        });
        let held: Vec<_> = live.chain(orphaned).collect();
        for (trunk, leg) in held {
            self.state.channels.entry(trunk).or_default().insert(leg);
        }
    }

    /// Whether a failed leg is retried at another destination or address of the same trunk. If so, only the retry's
    /// result counts towards the trunk's health.
    fn fails_over_within_trunk(&self, id: CallId, leg: LegId, cause: Cause) -> Option<bool> {
        let call = self.state.calls.get(&id).filter(|_| Self::is_failover_cause(cause))?;
        let failed = call.leg(leg)?;
        let LegRole::Trunk(name, number) = &failed.role else {
            return None;
        };
        let tried = call.destinations_tried(None)?;
        let mut destinations = self.site(&call.tenant)?.trunks.get(name)?.destinations.iter();
        Some(
            call.legs.iter().any(|next| next.id > leg && next.role == failed.role)
                || destinations.any(|to| !tried.contains(&(name.clone(), uri_at(&to.value, number)))),
        )
    }

    /// Updates a destination's health from a leg's answer (`None`) or end, and counts carrier rejections.
    pub(crate) fn update_trunk_health(&mut self, call: CallId, leg: LegId, cause: Option<Cause>) {
        if self.has_level(3) && cause.is_none_or(|cause| self.fails_over_within_trunk(call, leg, cause) != Some(true)) {
            self.evaluate_trunk_leg(call, leg, cause);
        }
        let Some(call) = self.state.calls.get(&call) else {
            return;
        };
        let Some(leg) = call.leg(leg) else {
            return;
        };
        let (LegRole::Trunk(name, _), Some(target)) = (leg.transport_role(), &leg.target) else {
            return;
        };
        if cause.is_some() && leg.failed_address.is_some() {
            // Another address of the same host may still answer.
            return;
        }
        // An end after our own CANCEL, or after the answer, is no evidence about the destination.
        let was_alerting = leg.desired == DesiredLegState::Alert && leg.connected_at().is_none();
        let trunk = (call.tenant.clone(), name.clone());
        let destination = self.destination_of(&trunk, &target.uri);
        if was_alerting && cause.is_some_and(|cause| is_carrier_rejection(cause.status)) {
            self.count_trunk_rejection(&trunk);
        }
        let is_up = match cause {
            None => true,
            Some(Cause::NO_RESPONSE) if was_alerting => false,
            // 408, 503 and 504 are inconclusive: they may refer to the called party or to a congested carrier.
            Some(cause) if was_alerting && !matches!(cause.status, 408 | 503 | 504) => true,
            Some(_) => return,
        };
        let Some(destination) = destination else {
            return;
        };
        if is_up {
            self.mark_destination_up(&trunk, &destination, false);
        } else {
            self.mark_destination_down(&trunk, &destination, (408, 1), false);
        }
    }

    /// Dials out over a trunk. Returns the call's ending if no trunk accepts it, or if the charged extension has
    /// reached its outbound limit.
    pub(crate) fn ring_trunk(
        &mut self,
        id: CallId,
        to: Option<E164>,
        forwarded: Option<ForwardInfo>,
    ) -> Option<(Disposition, Cause)> {
        let call = self.state.calls.get(&id)?;
        let payer = forwarded.as_ref().map(|forwarded| forwarded.by.clone());
        let payer = payer.or_else(|| call.from.extension.clone());
        let payer = payer.map(|extension| (call.tenant.clone(), extension));
        if payer.is_some_and(|payer| !self.admit_outbound_call(&payer, to)) {
            return Some((Disposition::Rejected, Cause::OUTBOUND_CALL_LIMIT));
        }
        match self.dial_out(id, forwarded) {
            Ok(()) => {
                self.start_ring_timeout(id);
                None
            }
            Err(DialOutError::Full) => Some((Disposition::Failed, Cause::CONGESTION)),
            Err(DialOutError::Exhausted) => Some((Disposition::Failed, Cause::UNKNOWN_NUMBER)),
            Err(DialOutError::Limited(limit)) => Some((Disposition::Rejected, limit.cause())),
        }
    }
}

/// The extension whose outbound routes apply. `None` for callbacks and campaign calls, which use only the routes that
/// are not restricted to particular extensions.
fn routed_extension<'c>(call: &'c CallRow, forwarded: Option<&'c ForwardInfo>) -> Option<&'c Extension> {
    let caller = call.from.extension.as_ref().filter(|_| call.callback.is_none() && call.task.is_none());
    forwarded.map(|forwarded| &forwarded.by).or(caller)
}

/// The trunks of a route that a call may use, in the order in which it tries them.
fn usable_trunks<'r>(site: &Site, rule: &'r RouteSpec, call: &CallRow, to: &str) -> Vec<&'r TrunkName> {
    // A callback's customer dialled nothing in this call, so hairpin prevention does not apply.
    let hairpin = hairpin_trunk(&call.from, &call.to, to).filter(|_| call.callback.is_none());
    let task = call.task.as_ref().filter(|_| call.is_dialling_task());
    let campaign = task.and_then(|task| site.campaign(&task.campaign));
    let pinned_trunk = campaign.and_then(|spec| spec.trunk.as_ref());
    let mut trunks = weighted_order(&rule.trunks, call.id.0);
    trunks.retain(|name| Some(*name) != hairpin && pinned_trunk.is_none_or(|pinned_trunk| pinned_trunk == *name));
    trunks
}
