//! Totals that stored statistics lack, from one pass over the period's CDRs.

use std::collections::BTreeMap;

use strowger_core::call::LegRole;
use strowger_core::call::cdr::CdrRow;
use strowger_core::ids::TrunkName;
use strowger_core::ports::RowsRead;
use strowger_core::site::PricedUnit;
use strowger_core::statistics::counted::CountedOutcome;
use strowger_core::statistics::statement::BillingTerms;
use strowger_core::statistics::tally::{Fact, StatsCounters};
use strowger_core::time::TimeMs;
use strowger_service::call::cdr_search::{CdrScan, CdrSearchFilter, Order, facets};
use strowger_service::clients::billing::terms;
use strowger_statistics::{StatsInterval, period_bounds};

use super::dial_totals::DialTotals;
use super::{Report, Span, days};
use crate::limits;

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
    pub trunks: BTreeMap<TrunkName, TrunkUse>,
}

#[derive(Default)]
pub(super) struct TrunkUse {
    pub calls: u64,
    pub inbound_ms: u64,
    pub outbound_ms: u64,
    pub billed_minutes: u64,
    /// Costs are in millionths of the currency.
    pub outbound_cost: u64,
    pub inbound_cost: u64,
    pub rental: u64,
    /// When each leg occupied a channel.
    pub legs: Vec<Span>,
}

impl Report<'_> {
    /// `None` if the period has too many calls.
    pub(super) fn cdr_totals(&self) -> Option<CdrTotals> {
        let (rows, (from, to)) = (self.context.cluster.rows(), self.request.period);
        let tariffs = terms::tariffs(&*rows, (&self.site.tenant, self.site_version), (from, to));
        let filter = CdrSearchFilter {
            scope: self.request.scope.clone(),
            // Outcomes count when a call ends, which may be the day after it started.
            from: Some(from.before(strowger_core::limits::DAY_MS)),
            to: Some(to),
            client: self.request.client.clone(),
            ..CdrSearchFilter::default()
        };
        let mut search = CdrScan::begin(filter, Order::OldestFirst(None), &*rows);
        let (mut totals, mut left) = (CdrTotals::default(), limits::OVERVIEW_CDRS_MAX);
        self.add_rentals(&mut totals, &tariffs);
        loop {
            for (_, row) in search.next_batch(&*rows, limits::PAGE_MAX) {
                left = left.checked_sub(1)?;
                if (from..to).contains(&row.ended_at) {
                    let queue = row.attribution().campaign_queue;
                    if !self.is_by_queue() || queue.is_some_and(|queue| self.queues.contains(queue))
                    {
                        totals.add_outbound(&row);
                        self.add_dials(&mut totals.dials, &*rows, &row);
                    }
                    self.add_outcomes(&mut totals, &*rows, &row);
                }
                if self.is_whole_site() && row.ended_at >= from {
                    totals.add_trunks(
                        &row,
                        row.started_at >= from,
                        BillingTerms::effective_at(&tariffs, row.ended_at),
                    );
                }
            }
            if search.next_cursor().is_none() {
                return Some(totals);
            }
        }
    }

    /// True if the selection or the scope limits the report to some queues.
    pub(super) fn is_by_queue(&self) -> bool {
        let scope = &self.request.scope;
        self.request.queue.is_some() || !(scope.is_unrestricted() || scope.is_client_scope())
    }

    /// Prorates rentals by day, up to today, in cents that add up to the rental over a month.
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
                totals.trunks.entry(name.clone()).or_default().rental +=
                    accrued(end) - accrued(start);
            }
            start = end;
        }
    }

    fn add_outcomes(&self, totals: &mut CdrTotals, rows: &dyn RowsRead, row: &CdrRow) {
        let is_for_client = self.request.client.is_some() || self.request.scope.is_client_scope();
        let is_selected = |outcome: &&CountedOutcome| match &outcome.queue {
            _ if is_for_client && !self.is_by_queue() && outcome.client.is_some() => true,
            Some(queue) => self.queues.contains(queue),
            None => self.request.queue.is_none() && self.request.client.is_none(),
        };
        for outcome in row.counted_outcomes().iter().filter(is_selected) {
            let group = outcome.name.split('/').next().unwrap_or_default();
            let count = |outcomes: &mut Outcomes, name: &str| {
                *outcomes.entry(name.to_owned()).or_default() += 1
            };
            count(&mut totals.outcomes, &outcome.name);
            for product in facets::products(rows, &self.site, row) {
                count(totals.products.entry(product).or_default(), group);
            }
            if self.request.sees_segments {
                for segment in facets::segments(rows, row) {
                    count(totals.segments.entry(segment).or_default(), group);
                }
            }
        }
    }
}

impl CdrTotals {
    fn add_outbound(&mut self, row: &CdrRow) {
        let facts = row.counted.iter().map(|one| one.fact);
        for fact in
            facts.filter(|fact| matches!(fact, Fact::Outbound { .. } | Fact::OutboundWrapped(_)))
        {
            self.outbound.record(fact);
            if let Some(campaign) = row.attribution().campaign {
                self.campaigns
                    .entry(campaign.to_string())
                    .or_default()
                    .record(fact);
            }
        }
    }

    /// A call that started before the period occupies channels, but is not counted.
    fn add_trunks(&mut self, row: &CdrRow, is_counted: bool, terms: Option<&BillingTerms>) {
        let mut seen = Vec::new();
        for leg in &row.legs {
            let name = match (leg.transport_role(), &row.trunk) {
                (LegRole::Trunk(name, _), _) | (LegRole::Caller, Some(name)) => name,
                _ => continue,
            };
            let trunk = self.trunks.entry(name.clone()).or_default();
            trunk.calls += u64::from(is_counted && !seen.contains(&name));
            seen.push(name);
            // A leg that moved to another call is measured there.
            if row.joined.is_some() {
                continue;
            }
            let ended_at = leg.ended_at.unwrap_or(row.ended_at);
            trunk.legs.push((leg.started_at, ended_at));
            let Some(answered_at) = leg.connected_at().filter(|_| is_counted) else {
                continue;
            };
            match leg.target {
                Some(_) => trunk.outbound_ms += ended_at.since(answered_at),
                None => trunk.inbound_ms += ended_at.since(answered_at),
            }
            if let Some(charge) = terms.and_then(|terms| terms.trunk_charge(row, leg)) {
                trunk.billed_minutes += charge.units;
                let cost = if charge.per == PricedUnit::InboundMinute {
                    &mut trunk.inbound_cost
                } else {
                    &mut trunk.outbound_cost
                };
                *cost = cost.saturating_add(charge.sum());
            }
        }
    }
}

/// The highest number of concurrent legs in each of these consecutive intervals.
pub(super) fn peaks<'l>(legs: impl IntoIterator<Item = &'l Span>, intervals: &[Span]) -> Vec<i64> {
    let changes = legs
        .into_iter()
        .flat_map(|(from, to)| [(*from, 1), (*to, -1)]);
    let mut changes: Vec<(TimeMs, i64)> = changes.collect();
    changes.sort_unstable();
    let (mut changes, mut level) = (changes.into_iter().peekable(), 0_i64);
    let peak = |(from, to): &Span| {
        let mut peak = level;
        while let Some((at, change)) = changes.next_if(|(at, _)| at < to) {
            level += change;
            peak = if at <= *from { level } else { peak.max(level) };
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
