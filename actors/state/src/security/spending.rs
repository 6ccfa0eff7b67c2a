//! Who pays for a call, and which spending limit it would exceed.

use strowger_model::call::{CallRow, Caller, LegRole, LegRow};
use strowger_model::ids::{CallId, ClientName, Extension, TenantId, TenantKey, TrunkName};
use strowger_model::security::spending::{BillRow, Limit, Payer, PeriodSpend};
use strowger_model::site::{LimitSpec, Site};

use crate::State;

#[derive(Clone, Debug)]
pub struct BillableCall {
    pub tenant: TenantId,
    pub call: CallId,
    /// The number, normalised for matching rules and rates.
    pub to: String,
    /// The per-minute price; `None` if no rate matches.
    pub price: Option<u64>,
    /// The payers other than the trunk.
    pub payers: Vec<Payer>,
    /// A callback, to which the site's number restrictions apply instead of those of the agent's extension.
    pub is_callback: bool,
    /// An emergency call, exempt from all limits.
    pub is_exempt: bool,
    /// The bill of the dial attempt that this one replaces. One bill covers both attempts.
    pub replaces: Option<BillRow>,
}

impl BillableCall {
    /// Exempts an internal caller, whose limits must not prevent an agent from being reached.
    pub fn exempt_caller(&mut self) {
        self.payers.retain(|payer| !matches!(payer, Payer::Extension(_)));
    }

    pub fn new(site: &Site, call: CallId, number: &str, payers: Vec<Payer>) -> Self {
        let to = site.normalize_number(number);
        Self {
            tenant: site.tenant.clone(),
            call,
            price: site.tariff.price(&to),
            to,
            payers,
            is_callback: false,
            is_exempt: false,
            replaces: None,
        }
    }
}

impl State {
    /// A payer's configured limits; `None` if the site has no such payer.
    pub fn limits_of(&self, (tenant, payer): &TenantKey<Payer>) -> Option<&LimitSpec> {
        let site = self.site(tenant)?;
        match payer {
            Payer::Extension(name) => site.extensions.get(name).map(|spec| &spec.limits),
            Payer::Client(name) => site.clients.get(name).map(|spec| &spec.limits),
            Payer::Trunk(name) => site.trunks.get(name).map(|spec| &spec.limits),
        }
    }

    /// The limit that would block a call to this external number now, and its payer. `number` is the number as sent to
    /// the trunk.
    pub fn predict_limit(&self, tenant: &TenantId, from: &Caller, number: &str) -> Option<(Payer, Limit)> {
        self.predict_limit_for(tenant, (from.extension.as_ref(), None), number)
    }

    /// Like [`Self::predict_limit`], for a call made on behalf of a client.
    pub fn predict_limit_for(
        &self,
        tenant: &TenantId,
        (extension, client): (Option<&Extension>, Option<&ClientName>),
        number: &str,
    ) -> Option<(Payer, Limit)> {
        let site = self.site(tenant)?;
        let payers = payers(site, extension, client);
        self.payer_limit_hit(&BillableCall::new(site, CallId::default(), number, payers))
    }

    /// The limit that currently blocks calls to this number on this trunk, from any extension.
    pub fn trunk_limit(&self, trunk: &TenantKey<TrunkName>, number: &str) -> Option<Limit> {
        let site = self.site(&trunk.0)?;
        let outgoing = BillableCall::new(site, CallId::default(), number, Vec::new());
        self.trunk_limit_hit(&outgoing, &trunk.1)
    }

    pub fn can_call_back(site: &Site, number: &str) -> bool {
        let number = site.normalize_number(number);
        LimitSpec::default().allows_number(&site.tariff.numbers, &number, true)
    }

    pub fn trunk_limit_hit(&self, outgoing: &BillableCall, trunk: &TrunkName) -> Option<Limit> {
        self.limit_reached(&Payer::Trunk(trunk.clone()), outgoing)
    }

    pub fn payer_limit_hit(&self, outgoing: &BillableCall) -> Option<(Payer, Limit)> {
        let payers = outgoing.payers.iter();
        let mut limits = payers.map(|payer| (payer, self.limit_reached(payer, outgoing)));
        limits.find_map(|(payer, limit)| Some((payer.clone(), limit?)))
    }

    pub fn limit_reached(&self, payer: &Payer, outgoing: &BillableCall) -> Option<Limit> {
        let replaced = outgoing.replaces.as_ref();
        if outgoing.is_exempt || replaced.is_some_and(|bill| bill.payers.contains(payer)) {
            return None;
        }
        let key = (outgoing.tenant.clone(), payer.clone());
        let spec = self.limits_of(&key)?;
        let row = self.spending.get(&key);
        let calls = row.map_or(0, |row| row.calls);
        let started = row.map_or(0, |row| row.calls_last_hour(self.meta.now));
        if let Some(restriction) = self.dialling_restriction(&key, spec, outgoing) {
            Some(restriction)
        } else if spec.calls.is_some_and(|max| calls >= max) {
            Some(Limit::Calls)
        } else if spec.calls_per_hour.is_some_and(|max| started >= max) {
            Some(Limit::CallsPerHour)
        } else {
            self.next_minute_limit(&key, outgoing.price)
        }
    }

    /// Checks a payer's number and time-of-day restrictions.
    fn dialling_restriction(
        &self,
        (tenant, payer): &TenantKey<Payer>,
        spec: &LimitSpec,
        outgoing: &BillableCall,
    ) -> Option<Limit> {
        let is_extension = matches!(payer, Payer::Extension(_));
        if is_extension && outgoing.is_callback {
            // The number was checked when the customer requested the callback.
            return None;
        }
        let site_rules = &self.site(tenant)?.tariff.numbers;
        if !spec.allows_number(site_rules, &outgoing.to, is_extension) {
            return Some(Limit::Numbers);
        }
        let hours = spec.hours.as_ref();
        let is_closed = hours.is_some_and(|hours| !self.is_open(tenant, hours));
        is_closed.then_some(Limit::Hours)
    }

    /// The limit that one more minute at this price would exceed.
    pub fn next_minute_limit(&self, key: &TenantKey<Payer>, price: Option<u64>) -> Option<Limit> {
        let (site, spec) = (self.site(&key.0)?, self.limits_of(key)?);
        if spec.limits_cost() && price.is_none() {
            return Some(Limit::Price);
        }
        let now = site.tariff.periods(self.meta.now);
        let row = self.spending.get(key);
        let day = row.map_or(PeriodSpend::default(), |row| row.day.in_period(now.day));
        let month = row.map_or(PeriodSpend::default(), |row| row.month.in_period(now.month));
        let price = price.unwrap_or(0);
        let budgets = [
            (Limit::MinutesPerDay, spec.minutes_per_day, day.minutes, 1),
            (Limit::MinutesPerMonth, spec.minutes_per_month, month.minutes, 1),
            (Limit::CostPerDay, spec.cost_per_day, day.cost, price),
            (Limit::CostPerMonth, spec.cost_per_month, month.cost, price),
        ];
        let mut exceeded = budgets
            .into_iter()
            .filter(|(_, cap, spent, increment)| cap.is_some_and(|max| spent.saturating_add(*increment) > max));
        exceeded.next().map(|(limit, ..)| limit)
    }

    /// The call that the billed leg currently belongs to.
    pub fn billed_call(&self, bill: &BillRow) -> Option<CallId> {
        let id = self.joined_call(bill.leg).unwrap_or(bill.call);
        self.calls.get(&id).map(|call| call.id)
    }

    /// Checks that every bill belongs to a live leg, and that each payer's call count matches its bills.
    pub(crate) fn check_bills(&self, violations: &mut Vec<String>) {
        let mut calls = std::collections::BTreeMap::<TenantKey<Payer>, u32>::new();
        for bill in self.bills.values() {
            let call = self.billed_call(bill).and_then(|id| self.calls.get(&id));
            let leg = call.and_then(|call| call.leg(bill.leg));
            if !leg.is_some_and(LegRow::is_live) {
                violations.push(format!("{} has a bill but is not live", bill.leg));
            }
            for key in bill.payer_keys() {
                *calls.entry(key).or_default() += 1;
            }
        }
        for (key, row) in &self.spending {
            if row.calls != calls.get(key).copied().unwrap_or_default() {
                violations.push(format!("the call count of {} differs from its number of bills", key.1));
            }
        }
    }

    /// The extension that this trunk leg is billed to, if any.
    pub fn payer(call: &CallRow, leg: &LegRow) -> Option<TenantKey<Extension>> {
        let is_live_trunk_leg = matches!(leg.transport_role(), LegRole::Trunk(..)) && leg.is_live();
        let forwarder = leg.forwarded.as_ref().map(|forwarded| &forwarded.by);
        let is_callback = call.callback.is_some() && forwarder.is_none();
        if !is_live_trunk_leg || call.emergency.is_some() || is_callback {
            return None;
        }
        // A leg that was moved from another call was not dialled by this caller.
        let caller =
            call.from.extension.as_ref().filter(|_| leg.epoch_offset == 0 && !matches!(leg.role, LegRole::Agent(_)));
        let payer = forwarder.or(caller)?;
        Some((call.tenant.clone(), payer.clone()))
    }
}

/// A call's payers other than the trunk: the extension, and the call's client or else the extension's.
pub fn payers(site: &Site, extension: Option<&Extension>, client: Option<&ClientName>) -> Vec<Payer> {
    let spec = extension.and_then(|extension| site.extensions.get(extension));
    let client = client.or(spec.and_then(|spec| spec.client.as_ref()));
    let extension = extension.cloned().map(Payer::Extension);
    let client = client.cloned().map(Payer::Client);
    extension.into_iter().chain(client).collect()
}
