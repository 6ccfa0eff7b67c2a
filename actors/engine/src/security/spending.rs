//! Outbound call limits: count, duration, cost, destination numbers and hours.
//!
//! They apply to the extension that causes a call, the client it is made for, and the trunk it uses. Every trunk call
//! passes through here, whether dialled, forwarded, transferred, added to a conference or called back. Only emergency
//! calls are exempt.
//!
//! Each trunk leg subject to limits has a bill, which tracks the minutes reserved for it. Invariants: no limit is ever
//! exceeded, since a call is counted and its first minute reserved in the commit that dials it; a deadline reserves
//! each further minute before it starts; a bill is closed with its leg, whatever happens to the call.

use strowger_model::call::{CallRow, Cause, DesiredLegState, ForwardInfo, LegRole, LegRow};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, LegId, TenantKey, TrunkName};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::security::spending::{BillRow, Limit, LimitHit, Payer, SpendingRow};
use strowger_model::site::{LimitSpec, Site};
use strowger_model::time::TimeMs;
use strowger_state::State;
use strowger_state::security::spending::{BillableCall, payers};

use crate::Engine;

/// When to reserve the next minute, given that the current one ends at `until`.
fn renewal_at(until: TimeMs) -> TimeMs {
    let at = until.before(limits::MINUTE_LEAD_MS);
    TimeMs(at.0 / limits::MINUTE_GRID_MS * limits::MINUTE_GRID_MS)
}

impl Engine {
    /// Describes an outbound call to `number`, with its payers.
    pub(crate) fn billable_call(
        &self,
        site: &Site,
        call: &CallRow,
        (number, forwarded): (&str, Option<&ForwardInfo>),
    ) -> BillableCall {
        let is_callback = call.callback.is_some() && forwarded.is_none();
        let extension = match forwarded {
            Some(forwarded) => Some(forwarded.by.clone()),
            None if is_callback => self.callback_agent_extension(call),
            None => call.from.extension.clone(),
        };
        let has_failed = |leg: &&LegRow| {
            let is_same_number = matches!(leg.transport_role(), LegRole::Trunk(_, to) if to == number);
            let is_over = !leg.is_live() || matches!(leg.desired, DesiredLegState::End(_));
            is_same_number && is_over && leg.connected_at().is_none()
        };
        let mut failed_legs = call.legs.iter().rev().filter(has_failed);
        let payers = payers(site, extension.as_ref(), call.client.as_ref());
        BillableCall {
            is_callback,
            is_exempt: call.emergency.is_some(),
            replaces: failed_legs.find_map(|leg| self.state.bills.get(&leg.id)).cloned(),
            ..BillableCall::new(site, call.id, number, payers)
        }
    }

    /// The extension of the agent who handles a callback.
    fn callback_agent_extension(&self, call: &CallRow) -> Option<Extension> {
        let row = self.state.callbacks.get(&call.callback?)?;
        let agent = (call.tenant.clone(), row.state.agent()?.clone());
        self.state.agents.get(&agent)?.extension.clone()
    }

    /// Checks the limits that apply regardless of the trunk.
    ///
    /// # Errors
    /// The limit that rejects the call. The hit is recorded.
    pub(crate) fn enforce_spending_limits(&mut self, outgoing: &BillableCall) -> Result<(), Limit> {
        let Some((payer, limit)) = self.payer_limit_hit(outgoing) else {
            return Ok(());
        };
        self.record_limit_hit(payer, outgoing, limit);
        Err(limit)
    }

    /// Like `Self::enforce_spending_limits`, but checks only barring, for an alternative form of the number.
    pub(crate) fn enforce_barring(&mut self, site: &Site, call: &BillableCall, number: &str) -> Result<(), Limit> {
        let outgoing = &BillableCall {
            is_callback: call.is_callback,
            is_exempt: call.is_exempt,
            ..BillableCall::new(site, call.call, number, call.payers.clone())
        };
        let is_barred = |payer| self.limit_reached(payer, outgoing) == Some(Limit::Numbers);
        if outgoing.payers.iter().any(is_barred) {
            return self.enforce_spending_limits(outgoing);
        }
        Ok(())
    }

    pub(crate) fn record_limit_hit(&mut self, payer: Payer, outgoing: &BillableCall, limit: Limit) {
        let hit = LimitHit {
            at: self.state.meta.now,
            call: outgoing.call,
            to: outgoing.to.clone(),
            limit,
            was_cut_off: false,
        };
        self.report_limit_hit((outgoing.tenant.clone(), payer), hit);
    }

    /// Records a limit hit and emits an event.
    fn report_limit_hit(&mut self, key: TenantKey<Payer>, hit: LimitHit) {
        let outcome = if hit.was_cut_off { "ended" } else { "refused" };
        let fields = [
            ("limit", Value::from(hit.limit.as_str())),
            ("call", hit.call.to_string().into()),
            ("to", hit.to.as_str().into()),
            ("outcome", outcome.into()),
        ];
        self.event("limit.reached", &key.1, fields);
        self.spending_row(&key).record_hit(hit);
    }

    pub(crate) fn spending_row(&mut self, key: &TenantKey<Payer>) -> &mut SpendingRow {
        let new = || SpendingRow::new(key.0.clone(), key.1.clone());
        self.state.spending.get_or_insert_with(key, new)
    }

    /// The payers whose limits require accounting for a call over this trunk.
    fn accounted_payers(&self, outgoing: &BillableCall, trunk: &TrunkName) -> Vec<TenantKey<Payer>> {
        let payers = outgoing.payers.iter().cloned();
        let payers = payers.chain([Payer::Trunk(trunk.clone())]);
        let keys = payers.map(|payer| (outgoing.tenant.clone(), payer));
        let keys = keys.filter(|key| self.limits_of(key).is_some_and(LimitSpec::needs_accounting));
        keys.collect()
    }

    /// Opens the bill of a new trunk leg, for all payers that have limits.
    pub(crate) fn open_bill(&mut self, leg: LegId, outgoing: BillableCall, trunk: &TrunkName) {
        if let Some(replaced) = &outgoing.replaces {
            self.withdraw_bill(replaced.leg);
        }
        let now = self.state.meta.now;
        let keys = self.accounted_payers(&outgoing, trunk);
        let site = self.site(&outgoing.tenant);
        let Some(site) = site.filter(|_| !outgoing.is_exempt && !keys.is_empty()) else {
            return;
        };
        let periods = site.tariff.periods(now);
        let price = outgoing.price.unwrap_or(0);
        for key in &keys {
            let row = self.spending_row(key);
            row.count_call(now);
            row.spend(periods, 1, price);
        }
        self.state.bills.insert(BillRow {
            leg,
            call: outgoing.call,
            tenant: outgoing.tenant,
            payers: keys.into_iter().map(|(_, payer)| payer).collect(),
            to: outgoing.to,
            price,
            started_at: now,
            answered_at: None,
            minutes: 1,
            reserved_at: now,
            is_last: false,
        });
    }

    pub(crate) fn start_billing(&mut self, leg: LegId) {
        let now = self.state.meta.now;
        if let Some(bill) = self.state.bills.get_mut(&leg) {
            bill.answered_at = Some(now);
            self.schedule_minute_renewal(leg);
        }
    }

    /// Schedules the reservation of the next minute if any payer has a duration limit.
    fn schedule_minute_renewal(&mut self, leg: LegId) {
        let bill = self.state.bills.get(&leg).filter(|bill| !bill.is_last);
        let Some((bill, until)) = bill.and_then(|bill| Some((bill, bill.paid_until()?))) else {
            return;
        };
        if self.has_duration_limit(bill) {
            self.state.set_deadline(renewal_at(until), Deadline::BilledMinute(leg));
        }
    }

    fn has_duration_limit(&self, bill: &BillRow) -> bool {
        let is_limited = |key| self.limits_of(&key).is_some_and(LimitSpec::limits_duration);
        bill.payer_keys().any(is_limited)
    }

    /// Closes the bill of an ended leg, and refunds the reserved minutes that were not started.
    pub(crate) fn close_bill(&mut self, leg: LegId, ended_at: TimeMs) {
        let Some(bill) = self.state.bills.remove(&leg) else {
            return;
        };
        let site = self.site(&bill.tenant);
        let periods = |at| site.map(|site| site.tariff.periods(at)).unwrap_or_default();
        let (reserved, now) = (periods(bill.reserved_at), periods(self.state.meta.now));
        let started = bill.minutes_by(ended_at);
        for key in bill.payer_keys() {
            let row = self.spending_row(&key);
            row.calls = row.calls.saturating_sub(1);
            row.refund(reserved, bill.minutes.saturating_sub(started), bill.price);
            // Further minutes are not reserved in advance if only the number of calls is limited.
            row.spend(now, started.saturating_sub(bill.minutes), bill.price);
        }
    }

    /// Closes the bill of an attempt that was lost with its node. The far end may have answered and will then charge
    /// for it, so it counts as a one-minute call, and the next attempt counts as another call.
    pub(crate) fn close_lost_bill(&mut self, leg: LegId) {
        let now = self.state.meta.now;
        if let Some(bill) = self.state.bills.get_mut(&leg) {
            bill.answered_at = Some(now);
        }
        self.close_bill(leg, now);
    }

    /// Withdraws the bill of a leg whose call is retried over another route and counted there.
    fn withdraw_bill(&mut self, leg: LegId) {
        let Some(bill) = self.state.bills.get(&leg).cloned() else {
            return;
        };
        for key in bill.payer_keys() {
            self.spending_row(&key).decrement_calls(bill.started_at);
        }
        self.close_bill(leg, self.state.meta.now);
    }

    pub(crate) fn on_minute_deadline(&mut self, leg: LegId) {
        let now = self.state.meta.now;
        let Some(bill) = self.state.bills.get(&leg).cloned() else {
            return;
        };
        let Some(until) = bill.paid_until() else {
            return;
        };
        if bill.is_last {
            return self.on_last_minute_deadline(&bill, until);
        }
        if renewal_at(until) > now {
            return self.state.set_deadline(renewal_at(until), Deadline::BilledMinute(leg));
        }
        let price = bill.price;
        let limit_hit = bill.payer_keys().find_map(|key| {
            let limit = self.next_minute_limit(&key, Some(price))?;
            Some((key, limit))
        });
        if let Some((key, limit)) = limit_hit {
            return self.begin_last_minute(&bill, key, limit);
        }
        let site = self.site(&bill.tenant);
        let periods = site.map(|site| site.tariff.periods(now));
        // More than one if the deadline fired late, for example without quorum.
        let horizon = now.plus(limits::MINUTE_LEAD_MS);
        let extra_minutes = bill.minutes_by(horizon).saturating_sub(bill.minutes).max(1);
        for key in bill.payer_keys() {
            let row = self.spending_row(&key);
            row.spend(periods.unwrap_or_default(), extra_minutes, price);
        }
        if let Some(bill) = self.state.bills.get_mut(&leg) {
            bill.minutes = bill.minutes.saturating_add(extra_minutes);
            bill.reserved_at = now;
        }
        self.schedule_minute_renewal(leg);
    }

    /// Starts the call's last permitted minute with a warning tone.
    fn begin_last_minute(&mut self, bill: &BillRow, key: TenantKey<Payer>, limit: Limit) {
        let now = self.state.meta.now;
        if let Some(bill) = self.state.bills.get_mut(&bill.leg) {
            bill.is_last = true;
        }
        let call = self.billed_call(bill);
        let hit = LimitHit { at: now, call: call.unwrap_or(bill.call), to: bill.to.clone(), limit, was_cut_off: true };
        self.report_limit_hit(key, hit);
        if let Some(id) = call
            && let Some(row) = self.state.calls.get_mut(&id)
        {
            row.warned_leg = Some(bill.leg);
        }
        self.state.set_deadline(now.plus(limits::LAST_MINUTE_TONE_MS), Deadline::BilledMinute(bill.leg));
    }

    /// Handles the end of the warning tone or of the last minute.
    fn on_last_minute_deadline(&mut self, bill: &BillRow, until: TimeMs) {
        let ends_at = until.before(limits::LAST_MINUTE_CUT_MS);
        let Some(call) = self.billed_call(bill) else {
            return;
        };
        self.end_last_minute_tone(call, bill.leg);
        if ends_at > self.state.meta.now {
            return self.state.set_deadline(ends_at, Deadline::BilledMinute(bill.leg));
        }
        let fields = [("leg", Value::from(bill.leg.to_string()))];
        self.event("call.limited", call, fields);
        self.mark_ending(call, bill.leg, Cause::BUDGET_EXHAUSTED);
    }

    /// Stops the warning tone and restores the parties' audio.
    pub(crate) fn end_last_minute_tone(&mut self, id: CallId, leg: LegId) {
        let call = self.state.calls.get(&id);
        if call.is_some_and(|call| call.warned_leg == Some(leg))
            && let Some(call) = self.state.calls.get_mut(&id)
        {
            call.warned_leg = None;
        }
    }

    /// Applies the limits of a new site version. Calls in progress are subject to them from now on.
    pub(crate) fn reconcile_spending(&mut self, site: &Site) {
        let obsolete = self
            .state
            .spending
            .keys_if(|key, row| key.0 == site.tenant && row.calls == 0 && self.limits_of(key).is_none());
        for key in obsolete {
            self.state.spending.remove(&key);
        }
        let calls = self
            .state
            .calls
            .values()
            .filter(|call| call.tenant == site.tenant && !call.is_over() && call.emergency.is_none());
        let legs = calls.flat_map(|call| call.legs.iter().map(move |leg| (call, leg)));
        // A leg without a target is inbound.
        let legs = legs.filter(|(_, leg)| {
            leg.is_live() && leg.target.is_some() && !matches!(leg.desired, DesiredLegState::End(_))
        });
        let outbound = legs.filter_map(|(call, leg)| {
            let LegRole::Trunk(trunk, number) = leg.transport_role() else {
                return None;
            };
            let extension = State::payer(call, leg).map(|(_, extension)| extension);
            let payers = payers(site, extension.as_ref(), call.client.as_ref());
            let outgoing = BillableCall::new(site, call.id, number, payers);
            Some((leg.id, leg.connected_at().is_some(), outgoing, trunk.clone()))
        });
        let outbound: Vec<_> = outbound.collect();
        for (leg, is_connected, outgoing, trunk) in outbound {
            if let Some(bill) = self.state.bills.get(&leg) {
                let mut keys = self.accounted_payers(&outgoing, &trunk).into_iter();
                let has_all_payers = keys.all(|(_, payer)| bill.payers.contains(&payer));
                let until = bill.paid_until().filter(|_| self.has_duration_limit(bill));
                if has_all_payers && until.is_none_or(|until| until > self.state.meta.now) {
                    self.schedule_minute_renewal(leg);
                    continue;
                }
                // The bill lacks a new payer, or its minutes have not been reserved so far.
                self.withdraw_bill(leg);
                self.end_last_minute_tone(outgoing.call, leg);
            }
            self.open_bill(leg, outgoing, &trunk);
            if is_connected {
                self.start_billing(leg);
            }
        }
    }
}
