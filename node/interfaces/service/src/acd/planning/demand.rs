//! The demand on queues, from their statistics: call history, holidays, handling time and patience.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::{Date, DateTime};
use strowger_api as api;
use strowger_dialplan::business_hours::spans_of;
use strowger_formats::table::Error;
use strowger_model::ids::QueueName;
use strowger_model::limits::SL_PERCENT;
use strowger_model::site::{NumberSpec, Script, Target};
use strowger_model::statistics::counters::{STATS_INTERVAL_MS, StatsCounters, Subject};
use strowger_model::time::TimeMs;
use strowger_planning::erlang::Load;
use strowger_planning::forecast::{self, Holidays, Model, Request};
use strowger_planning::limits::HISTORY_DAYS_MAX;
use strowger_planning::local_time::{DAY_MIN, add_days, at_minute, minute_of};
use strowger_planning::series::Series;
use strowger_platform::operator_error::code;

use super::{Period, Planner, to_api_error};
use crate::error::ApiError;

/// The staffing interval in minutes. The Erlang models assume a steady state, which shorter intervals do not reach.
const INTERVAL_MIN: u16 = 30;
pub(super) const INTERVAL_MS: u64 = 2 * STATS_INTERVAL_MS;
/// Days of history for a quick forecast. Handling time and patience are estimated from the last `RECENT_DAYS`.
const QUICK_DAYS: i64 = 182;
const RECENT_DAYS: i64 = 28;
/// Minimum number of abandoned calls for estimating patience.
const ABANDONED_MIN: u64 = 30;
/// An interval with a lower forecast needs no agent; otherwise one stray call would staff the night shift for months.
const CALLS_MIN: f64 = 0.25;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ForecastMode {
    /// For the hourly refresh of every queue: no yearly season and no backtest.
    Quick,
    Full,
}

/// The forecast demand on a pool of queues.
pub(super) struct Demand {
    /// Calls by the start of their interval.
    pub calls: BTreeMap<TimeMs, f64>,
    /// The parameters, without an arrival rate.
    pub load: Load,
    pub goal: f64,
}

impl Demand {
    /// The load of an interval with this call volume; `None` if it is negligible.
    pub fn load_for(&self, calls: f64) -> Option<Load> {
        (calls >= CALLS_MIN).then(|| Load { calls_per_s: calls / f64::from(INTERVAL_MIN * 60), ..self.load })
    }

    pub fn required_agents(&self, calls: f64) -> Option<u32> {
        self.load_for(calls).map_or(Some(0), |load| Some(load.required_service(self.goal)?.agents))
    }
}

impl Planner<'_> {
    /// Forecasts the sum of the selected queues. `extra` adds to the site's holidays.
    ///
    /// # Errors
    /// There is too little history.
    pub fn forecast(
        &self,
        interval_min: u16,
        mut extra: Holidays,
        request: Request,
    ) -> Result<api::Forecast, ApiError> {
        let from = request.from.unwrap_or(self.local(self.now).date());
        let (series, _) = self.history(&self.queues, interval_min, from, ForecastMode::Full)?;
        extra.extend(self.holidays(&self.queues));
        let request = Request { zone: Some(self.zone.clone()), ..request };
        forecast::forecast(&series, &extra, &request).map_err(|error| to_api_error(code::SHORT_HISTORY, error))
    }

    /// The demand in a period, under the pool's strictest threshold and goal.
    pub(super) fn demand(
        &self,
        pool: &BTreeSet<QueueName>,
        period: Period,
        mode: ForecastMode,
    ) -> Result<Demand, ApiError> {
        let from = self.local(period.0).date();
        let (series, recent) = self.history(pool, INTERVAL_MIN, from, mode)?;
        let mut model = Model::fit(&series, &self.holidays(pool), from)
            .map_err(|error| to_api_error(code::SHORT_HISTORY, error))?;
        if mode == ForecastMode::Full {
            model.validate(&series);
        }
        if recent.answered == 0 || recent.handling_ms() == 0 {
            let what = format!("no calls were handled in the last {RECENT_DAYS} days, so the AHT is unknown");
            return Err(to_api_error(
                code::SHORT_HISTORY,
                Error::new(what, "use `strowger staffing` with an estimate"),
            ));
        }
        let mut days = BTreeMap::new();
        let calls = interval_starts(period).map(|start| {
            let local = self.local(start);
            let day = days.entry(local.date()).or_insert_with(|| model.day(local.date()));
            (start, day[usize::from(minute_of(local.time()) / INTERVAL_MIN)])
        });
        let calls = calls.collect();
        let mean_s = |ms: u64| ms as f64 / 1_000.0 / recent.answered as f64;
        // In Erlang A, abandon rate = mean wait / patience. The ASA stands in for the mean wait of all callers.
        let patience_s = (recent.abandoned >= ABANDONED_MIN).then(|| {
            (mean_s(recent.answered_wait_ms) * recent.entered as f64 / recent.abandoned as f64).clamp(10.0, 3_600.0)
        });
        let specs = || pool.iter().filter_map(|name| self.site.queues.get(name));
        let target_s = specs().map(|spec| spec.sl_ms).min().unwrap_or(0) as f64 / 1_000.0;
        let percent = specs().map(|spec| spec.sl_percent.unwrap_or(SL_PERCENT)).max().unwrap_or(SL_PERCENT);
        Ok(Demand {
            calls,
            load: Load { calls_per_s: 0.0, handling_s: mean_s(recent.handling_ms()), target_s, patience_s },
            // No number of agents guarantees 100 %.
            goal: (percent as f64 / 100.0).min(0.999),
        })
    }

    /// The offered calls for whole days before `before`, and the totals of the last `RECENT_DAYS`.
    fn history(
        &self,
        queues: &BTreeSet<QueueName>,
        interval_min: u16,
        before: Date,
        mode: ForecastMode,
    ) -> Result<(Series, StatsCounters), ApiError> {
        let before = before.min(self.local(self.now).date());
        let days = match mode {
            ForecastMode::Quick => QUICK_DAYS,
            ForecastMode::Full => HISTORY_DAYS_MAX,
        };
        let [from, recent_from, to] = [days, RECENT_DAYS, 0].map(|days| self.instant(add_days(before, -days).into()));
        let (mut offered, mut recent) = (BTreeMap::<TimeMs, u64>::new(), StatsCounters::default());
        for queue in queues {
            self.scan_intervals(&Subject::Queue(queue.clone()), (from, to), |at, counters| {
                *offered.entry(at).or_default() += counters.entered;
                if at >= recent_from {
                    recent.add(&counters);
                }
            })?;
        }
        // An interval without a row had no calls. If DST repeats an hour, the second occurrence is used.
        let first = offered.keys().next().map_or(to, |at| strowger_analytics::statistics::day_start(*at, &self.zone));
        let intervals = (first.0..to.0).step_by(STATS_INTERVAL_MS as usize).map(TimeMs);
        let intervals: BTreeMap<DateTime, u64> =
            intervals.map(|at| (self.local(at), offered.get(&at).copied().unwrap_or(0))).collect();
        let mut calls = BTreeMap::<DateTime, f64>::new();
        for (start, count) in intervals {
            let minute = minute_of(start.time()) / interval_min * interval_min;
            *calls.entry(at_minute(start.date(), minute)).or_default() += count as f64;
        }
        Ok((Series::new(interval_min, calls), recent))
    }

    /// The holidays of the numbers that lead to these queues, with the times at which any of them is open.
    fn holidays(&self, queues: &BTreeSet<QueueName>) -> Holidays {
        let mut numbers: Vec<&NumberSpec> = Vec::new();
        let mut has_ivr = false;
        for queue in queues {
            let (target, count) = (Target::Queue(queue.clone()), numbers.len());
            numbers.extend(self.site.numbers.values().filter(|number| number.target == target));
            has_ivr |= numbers.len() == count;
        }
        let clients: BTreeSet<_> = queues.iter().map(|queue| self.site.client_of_queue(queue)).collect();
        let client_numbers =
            self.site.numbers.iter().filter(|(number, _)| clients.contains(&self.site.client_of_number(number)));
        let client_numbers: Vec<&NumberSpec> = client_numbers.map(|(_, spec)| spec).collect();
        // A queue without a number may be behind any IVR of its client.
        numbers.extend(
            client_numbers
                .iter()
                .copied()
                .filter(|number| has_ivr && matches!(number.target, Target::Script(Script::Menu(_) | Script::Flow(_)))),
        );
        let is_always_open = numbers.is_empty() || numbers.iter().any(|number| number.hours.is_none());
        // Holidays affect the call volume even for a queue that is always open.
        if is_always_open {
            numbers.extend(client_numbers);
        }
        let names: BTreeSet<_> =
            numbers.iter().filter_map(|number| number.hours.as_ref()).map(|(name, _)| name).collect();
        let uses_all = is_always_open && self.site.clients.is_empty();
        let hours = self.site.hours.iter().filter(|(name, _)| uses_all || names.contains(name));
        let hours: Vec<_> = hours.map(|(_, spec)| spec).collect();
        let days = hours.iter().flat_map(|spec| spec.holidays.keys());
        let dates: BTreeSet<Date> = days.filter_map(|day| Date::new(day.year, day.month, day.day).ok()).collect();
        let open = |date: Date| {
            let spans = hours.iter().flat_map(|spec| spans_of(spec, date).0).map(|span| span.from..span.to);
            (date, Some(spans.chain(is_always_open.then_some(0..DAY_MIN)).collect::<Vec<_>>()))
        };
        dates.into_iter().map(open).collect()
    }
}

pub(super) fn interval_starts((from, to): Period) -> impl Iterator<Item = TimeMs> {
    (from.0..to.0).step_by(INTERVAL_MS as usize).map(TimeMs)
}
