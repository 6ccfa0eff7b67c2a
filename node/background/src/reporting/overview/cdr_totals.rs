//! Report totals that the stored statistics do not provide, computed in one pass over the period's calls.
//!
//! The calls come from the reporting database or, while that is incomplete, from the CDRs. Both sources give the same
//! totals.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::error::Error;
use std::ops::{ControlFlow, Range};

use strowger_analytics::cdr_summary::{self, CallDigest};
use strowger_analytics::query::RowFilter;
use strowger_analytics::statistics::{StatsInterval, period_bounds};
use strowger_model::call::cdr::read_cdr;
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::merge::canonical_id;
use strowger_model::ids::{CallId, CustomerId, QueueName};
use strowger_model::ports::RowsRead;
use strowger_model::statistics::counters::StatsCounters;
use strowger_model::statistics::statement::BillingTerms;
use strowger_model::time::TimeMs;
use strowger_service::call::cdr_search::{CdrScan, CdrSearchFilter, Order, facets};
use strowger_service::clients::billing::terms;

use super::dial_totals::DialTotals;
use super::{Report, Span, days};
use crate::reporting::limits;

/// Calls by outcome.
pub(super) type Outcomes = BTreeMap<String, u64>;

#[derive(Default)]
pub(super) struct CdrTotals {
    pub dials: DialTotals,
    pub outbound: StatsCounters,
    pub campaigns: BTreeMap<String, StatsCounters>,
    pub outcomes: Outcomes,
    pub segments: BTreeMap<String, Outcomes>,
    pub products: BTreeMap<String, Outcomes>,
    pub trunks: BTreeMap<String, TrunkUsage>,
}

#[derive(Default)]
pub(super) struct TrunkUsage {
    pub calls: u64,
    pub inbound_ms: u64,
    pub outbound_ms: u64,
    pub billed_minutes: u64,
    /// Costs are in millionths of a currency unit.
    pub outbound_cost: u64,
    pub inbound_cost: u64,
    pub rental: u64,
    /// When each leg occupied a channel.
    pub legs: Vec<Span>,
}

struct Pass<'r> {
    report: &'r Report<'r>,
    rows: &'r dyn RowsRead,
    scope: Option<RowFilter>,
    tariffs: Vec<BillingTerms>,
    calls: usize,
    /// Calls and customers by outcome category. Their products and segments are looked up after the pass.
    categories: BTreeMap<String, Category>,
    totals: CdrTotals,
}

#[derive(Default)]
struct Category {
    calls: Vec<CallId>,
    customers: BTreeMap<CustomerId, u64>,
}

impl Report<'_> {
    /// `None` if the period has too many calls.
    pub(super) fn cdr_totals(&self) -> Option<CdrTotals> {
        let rows = self.context.cluster.rows();
        let pass = Pass::new(self, &*rows).read_reporting_db().unwrap_or_else(|error| {
            tracing::debug!(%error, "the report reads CDRs instead of the reporting database");
            Pass::new(self, &*rows).read_cdrs()
        });
        (pass.calls <= limits::OVERVIEW_CDRS_MAX).then_some(pass.totals)
    }

    /// True if the selection or the scope limits the report to some queues.
    pub(super) fn is_queue_filtered(&self) -> bool {
        let scope = &self.request.scope;
        self.request.queue.is_some() || !(scope.is_unrestricted() || scope.is_client_scope())
    }

    /// Adds monthly trunk rentals, prorated by day up to today. Daily amounts are whole cents, rounded so that a full
    /// month sums to the rental.
    fn add_rentals(&self, totals: &mut CdrTotals, tariffs: &[BillingTerms]) {
        const CENT: u64 = 10_000;
        let (mut start, to) = self.request.period;
        while start < to.min(self.now) {
            let (end, month) = (
                period_bounds(start, StatsInterval::Day, &self.zone).1,
                period_bounds(start, StatsInterval::Month, &self.zone),
            );
            let terms = tariffs.iter().rfind(|terms| terms.from < end);
            for (name, rental) in terms.into_iter().flat_map(BillingTerms::rentals) {
                let accrued = |at: TimeMs| rental / CENT * days((month.0, at)) / days(month) * CENT;
                entry(&mut totals.trunks, name.as_str()).rental += accrued(end) - accrued(start);
            }
            start = end;
        }
    }
}

impl<'r> Pass<'r> {
    fn new(report: &'r Report<'r>, rows: &'r dyn RowsRead) -> Self {
        let tariffs = terms::tariffs(rows, (&report.site.tenant, report.site_version), report.request.period);
        let mut totals = CdrTotals::default();
        report.add_rentals(&mut totals, &tariffs);
        let scope = report.request.scope.row_filter(&report.context.state.read());
        Self { report, rows, scope, tariffs, calls: 0, categories: BTreeMap::new(), totals }
    }

    /// The range of call start times to scan. It begins a day before the period, because outcomes count when a call
    /// ends.
    fn start_range(&self) -> Range<TimeMs> {
        let (from, to) = self.report.request.period;
        from.before(strowger_model::limits::DAY_MS)..to
    }

    fn read_reporting_db(mut self) -> Result<Self, Box<dyn Error>> {
        let analytics = &self.report.context.analytics;
        // The report does not wait for a backfill.
        if !analytics.progress().pending.is_empty() {
            return Err("a backfill is pending".into());
        }
        analytics.catch_up(limits::OVERVIEW_CATCH_UP)?.require_complete()?;
        let db = analytics.read()?;
        cdr_summary::scan(&db, self.start_range(), |call| self.add_call(&call))?;
        let calls = self.categories.values().flat_map(|category| &category.calls);
        if let Some((&first, &last)) = calls.clone().min().zip(calls.max()) {
            let candidates = cdr_summary::calls_with_records(&db, first, last)?;
            self.add_products(|call| candidates.contains(call));
        }
        self.add_segments(|id| cdr_summary::segments(&db, id))?;
        Ok(self)
    }

    fn read_cdrs(mut self) -> Self {
        let (rows, tenant, starts) = (self.rows, &self.report.site.tenant, self.start_range());
        let filter = CdrSearchFilter { from: Some(starts.start), to: Some(starts.end), ..CdrSearchFilter::default() };
        let mut scan = CdrScan::begin(filter, Order::OldestFirst(None), rows);
        loop {
            let flow = scan.next_batch(rows, limits::PAGE_MAX).iter().try_for_each(|(_, cdr)| {
                self.add_call(&CallDigest::new(cdr, || Some(canonical_id(rows, tenant, cdr.customer.clone()?))))
            });
            if flow.is_break() || scan.next_cursor().is_none() {
                break;
            }
        }
        self.add_products(|_| true);
        let Ok(()) = self.add_segments::<Infallible>(|id| {
            Ok(read_customer(rows, tenant, id).map(|customer| customer.derived.segments).unwrap_or_default())
        });
        self
    }

    fn add_call(&mut self, call: &CallDigest<'_>) -> ControlFlow<()> {
        let (report, (from, to)) = (self.report, self.report.request.period);
        let is_in_scope =
            |scope: &RowFilter| scope.has_contact(call.call, call.client, &call.routed_queues, call.campaign_queue);
        let client = report.request.client.as_deref();
        if !self.scope.iter().all(is_in_scope) || client.is_some() && client != call.client {
            return ControlFlow::Continue(());
        }
        self.calls += 1;
        if self.calls > limits::OVERVIEW_CDRS_MAX {
            self.categories.clear();
            return ControlFlow::Break(());
        }
        if (from..to).contains(&call.ended_at) {
            if !report.is_queue_filtered()
                || call.campaign_queue.is_some_and(|queue| report.queues.contains(&QueueName::from(queue)))
            {
                self.add_outbound(call);
            }
            self.add_outcomes(call);
        }
        if report.is_whole_site() && call.ended_at >= from {
            self.add_trunks(call, call.started_at >= from);
        }
        ControlFlow::Continue(())
    }

    fn add_outbound(&mut self, call: &CallDigest<'_>) {
        for event in &call.outbound {
            self.totals.outbound.record(*event);
            if let Some(campaign) = call.campaign {
                entry(&mut self.totals.campaigns, campaign).record(*event);
            }
        }
        if call.dials > 0
            && let Some(cdr) = read_cdr(self.rows, CallId(call.call))
        {
            self.report.add_dials(&mut self.totals.dials, self.rows, &cdr);
        }
    }

    fn add_outcomes(&mut self, call: &CallDigest<'_>) {
        let (report, request) = (self.report, &self.report.request);
        let is_for_client = request.client.is_some() || request.scope.is_client_scope();
        let selected = call.outcomes.iter().filter(|outcome| match &outcome.queue {
            _ if is_for_client && !report.is_queue_filtered() && outcome.is_direct => true,
            Some(queue) => report.queues.contains(queue),
            None => request.queue.is_none() && request.client.is_none(),
        });
        for outcome in selected {
            *entry(&mut self.totals.outcomes, &outcome.name) += 1;
            let category = entry(&mut self.categories, outcome.name.split('/').next().unwrap_or_default());
            category.calls.push(CallId(call.call));
            if let Some(customer) = call.customer.as_ref().filter(|_| request.include_segments) {
                *category.customers.entry(customer.clone()).or_default() += 1;
            }
        }
    }

    fn add_products(&mut self, may_have_products: impl Fn(&CallId) -> bool) {
        for (name, category) in &self.categories {
            for call in category.calls.iter().copied().filter(&may_have_products) {
                for product in facets::products(self.rows, &self.report.site, call) {
                    *entry(self.totals.products.entry(product).or_default(), name) += 1;
                }
            }
        }
    }

    fn add_segments<E>(&mut self, segments: impl Fn(&CustomerId) -> Result<BTreeSet<String>, E>) -> Result<(), E> {
        for (name, category) in &self.categories {
            for (customer, count) in &category.customers {
                for segment in segments(customer)? {
                    *entry(self.totals.segments.entry(segment).or_default(), name) += count;
                }
            }
        }
        Ok(())
    }

    /// Adds a call's trunk usage. `is_counted` is false for a call that started before the period, which contributes
    /// only to peak channel usage.
    fn add_trunks(&mut self, call: &CallDigest<'_>, is_counted: bool) {
        let terms = BillingTerms::effective_at(&self.tariffs, call.ended_at);
        for (index, leg) in call.legs.iter().enumerate() {
            let trunk = entry(&mut self.totals.trunks, leg.trunk);
            let is_first = call.legs[..index].iter().all(|earlier| earlier.trunk != leg.trunk);
            trunk.calls += u64::from(is_counted && is_first);
            trunk.legs.extend(leg.span);
            let Some(ms) = leg.span.and(leg.connected_ms).filter(|_| is_counted) else {
                continue;
            };
            let (time, cost) = match leg.is_outbound {
                true => (&mut trunk.outbound_ms, &mut trunk.outbound_cost),
                false => (&mut trunk.inbound_ms, &mut trunk.inbound_cost),
            };
            *time += ms;
            if let Some(charge) = terms.and_then(|terms| terms.minute_charge(&leg.rated_number, leg.is_outbound, ms)) {
                trunk.billed_minutes += charge.units;
                *cost = cost.saturating_add(charge.amount());
            }
        }
    }
}

/// Like `entry().or_default()`, but allocates only for a new key.
fn entry<'m, V: Default>(map: &'m mut BTreeMap<String, V>, key: &str) -> &'m mut V {
    if !map.contains_key(key) {
        map.insert(key.to_owned(), V::default());
    }
    map.get_mut(key).expect("inserted above")
}

/// The highest number of concurrent legs in each of these consecutive intervals.
pub(super) fn peaks<'l>(legs: impl IntoIterator<Item = &'l Span>, intervals: &[Span]) -> Vec<i64> {
    let changes = legs.into_iter().flat_map(|(from, to)| [(*from, 1), (*to, -1)]);
    let mut changes: Vec<(TimeMs, i64)> = changes.collect();
    changes.sort_unstable();
    let (mut changes, mut concurrent) = (changes.into_iter().peekable(), 0_i64);
    let peak = |(from, to): &Span| {
        let mut peak = concurrent;
        while let Some((at, change)) = changes.next_if(|(at, _)| at < to) {
            concurrent += change;
            peak = if at <= *from { concurrent } else { peak.max(concurrent) };
        }
        peak
    };
    intervals.iter().map(peak).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peak_counts_overlapping_legs_only() {
        let span = |(from, to)| (TimeMs(from), TimeMs(to));
        let legs = [(1, 5), (2, 6), (3, 40), (12, 15), (15, 20)].map(span);
        let intervals = [(10, 20), (20, 30), (30, 40), (40, 50)].map(span);
        assert_eq!(peaks(&legs, &intervals), [2, 1, 1, 0]);
    }
}
