//! Decides whether an automatically dialled call may start, before it rings an agent or uses up an attempt.
//!
//! An *item* is the campaign task, callback or fax being dialled. A *refund* gives an item its attempt back after a
//! failure that was not its fault.

use strowger_model::acd::callback::CallbackRow;
use strowger_model::breaker::dial::{AutoDial, DialHold, HoldCause, Refunds};
use strowger_model::breaker::{CallProvider, next_slot, take_slot};
use strowger_model::ids::{CallId, ListId, TenantKey, TrunkName};
use strowger_model::limits;
use strowger_model::pbx::dial_plan::outbound_route;
use strowger_model::site::Site;
use strowger_model::trunk::weighted_order;
use strowger_state::breaker::trunk_key;

use crate::Engine;

/// Each refund makes an item wait this much longer before it may probe an open breaker, so that different items take
/// turns at probing.
const ROTATION_MS: u64 = 600;
/// Refunds beyond this count add no further delay.
const ROTATION_STEPS: u32 = 50;

#[derive(Clone, Copy)]
pub(crate) struct DialTarget<'a> {
    /// The dial string.
    pub(crate) to: &'a str,
    /// Restricts the call to this trunk.
    pub(crate) trunk: Option<&'a TrunkName>,
    pub(crate) refunds: Refunds,
    pub(crate) list: Option<ListId>,
}

impl Engine {
    pub(crate) fn dial_hold(&self, site: &Site, target: DialTarget<'_>) -> Option<DialHold> {
        let trunks = self.candidate_trunks(site, target, 0);
        let holds = trunks.iter().map(|trunk| self.trunk_hold(site, trunk, target));
        // One trunk without a hold is enough to dial, so any `None` short-circuits.
        let holds: Vec<DialHold> = holds.collect::<Option<_>>()?;
        holds.into_iter().min_by_key(|hold| (hold.cause != HoldCause::Paced, hold.until))
    }

    /// Marks a new call as automatically dialled. It reserves a pacing slot on the trunk and, if the breaker is open,
    /// becomes its probe.
    pub(crate) fn begin_auto_dial(&mut self, id: CallId, item: u64, target: DialTarget<'_>) -> Option<()> {
        let now = self.state.meta.now;
        let site = self.site(&self.state.calls.get(&id)?.tenant).filter(|_| self.has_level(3))?.clone();
        self.state.calls.get_mut(&id)?.auto_dial =
            Some(Box::new(AutoDial { item, refunds: target.refunds, list: target.list, ..AutoDial::default() }));
        let mut trunks = self.candidate_trunks(&site, target, id.0).into_iter();
        let trunk = trunks.find(|trunk| self.trunk_hold(&site, trunk, target).is_none())?;
        let (key, cps_out) = (trunk_key(&trunk), self.cps_out(&trunk));
        if self.state.breakers.get(&key).map_or(cps_out, |row| row.automatic_rate(cps_out, now)).is_some() {
            // Reserve the slot on admission, because the call may ring its agent before it dials.
            take_slot(&mut self.breaker_mut(&key).admitted, now, now);
        }
        self.claim_probe(id, &trunk)
    }

    /// The trunks that `dial_out` would consider, in its order.
    fn candidate_trunks(&self, site: &Site, target: DialTarget<'_>, seed: u64) -> Vec<TenantKey<TrunkName>> {
        let Some((route, number)) = outbound_route(site, target.to).filter(|_| self.has_level(3)) else {
            return Vec::new();
        };
        weighted_order(&route.trunks, seed)
            .into_iter()
            .filter(|name| target.trunk.is_none_or(|only| only == *name))
            .map(|name| (site.tenant.clone(), name.clone()))
            .filter(|trunk| self.trunk_limit(trunk, &number).is_none())
            .collect()
    }

    fn trunk_hold(&self, site: &Site, trunk: &TenantKey<TrunkName>, target: DialTarget<'_>) -> Option<DialHold> {
        let now = self.state.meta.now;
        let recheck = now.plus(limits::DIAL_RECHECK_MS);
        let rotation = ROTATION_MS * u64::from(target.refunds.count.min(ROTATION_STEPS));
        let (cause, until) = if self.state.trunks.get(trunk).is_some_and(|row| row.is_disabled) {
            (HoldCause::Disabled, recheck)
        } else if let Some(open) = self.outage_for(trunk, target.list)
            && open.probe_at.plus(rotation) > now
        {
            let cause = if open.list.is_some() { HoldCause::InvalidNumbers } else { HoldCause::Open };
            (cause(open.reason.clone()), open.probe_at.plus(rotation))
        } else if !self.has_trunk_capacity(site, trunk) {
            (HoldCause::Full, now.plus(limits::CPS_OUT_WINDOW_MS))
        } else {
            let row = self.state.breakers.get(&trunk_key(trunk))?;
            let rate = row.automatic_rate(self.cps_out(trunk), now);
            // Check both rate windows: `dialled` misses admitted calls that have not dialled yet, and `admitted` misses
            // manual calls.
            let slot = next_slot(&row.admitted, rate, now).max(next_slot(&row.dialled, rate, now));
            (HoldCause::Paced, slot?)
        };
        Some(DialHold { provider: CallProvider::Trunk(trunk.1.clone()), cause, until: until.min(recheck) })
    }

    /// Defers a callback while no trunk can carry it. `None` if it may start.
    pub(crate) fn hold_callback(&mut self, origin: CallId) -> Option<()> {
        let row = self.state.callbacks.get(&origin).filter(|row| row.from.extension.is_none())?;
        let site = self.site(&row.tenant)?;
        let to = self.callback_number(site, row, &row.from);
        let hold = self.dial_hold(site, DialTarget { to: &to, trunk: None, refunds: row.refunds, list: None })?;
        self.retry_callback_at(origin, hold.until);
        Some(())
    }

    pub(crate) fn admit_callback_call(&mut self, id: CallId, row: &CallbackRow) -> Option<()> {
        let site = self.site(&row.tenant).filter(|_| row.from.extension.is_none())?;
        let to = self.callback_number(site, row, &row.from);
        self.begin_auto_dial(id, row.id.0, DialTarget { to: &to, trunk: None, refunds: row.refunds, list: None })
    }
}
