//! Evaluates performance targets by day. The daily check, the API and reports all use this module.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::tz::TimeZone;
use strowger_model::ids::QueueName;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::quality::score::{ScoreSum, scores};
use strowger_model::site::Site;
use strowger_model::statistics::counters::{StatsCounters, Subject};
use strowger_model::targets::metric::{Measurement, Metric, Sample};
use strowger_model::targets::{Goal, TargetCheck};
use strowger_model::time::TimeMs;
use strowger_state::State;

use crate::statistics::visibility::{HiddenStatistics, Visibility};
use crate::statistics::{
    StatsGrouping, StatsInterval, format_time, limits, period_bounds, scan, subjects, tenant_zone,
};

type Span = (TimeMs, TimeMs);

#[derive(Debug)]
pub struct TargetMeasurement {
    /// The window and the value.
    pub check: TargetCheck,
    /// The calls, surveys or reviews that counted against the target.
    pub misses: u64,
    /// The statistics of its queues.
    pub counters: StatsCounters,
}

/// Evaluates targets. It caches each queue's daily counters, so that overlapping windows and targets read them only
/// once.
pub struct TargetMeter {
    pub site: Arc<Site>,
    pub zone: TimeZone,
    now: TimeMs,
    /// All queues with statistics, including removed ones.
    queues: Vec<QueueName>,
    hidden: BTreeMap<QueueName, HiddenStatistics>,
    days: BTreeMap<(QueueName, TimeMs), StatsCounters>,
}

impl TargetMeter {
    /// `None` without a site.
    pub fn new(state: &State, now: TimeMs) -> Option<Self> {
        let site = Arc::clone(&state.first_site()?.site);
        let queues = subjects(state, StatsGrouping::Queue).into_iter();
        Some(Self {
            zone: tenant_zone(state, &site.tenant),
            site,
            now,
            queues: queues.map(|(_, name)| QueueName::from(name.as_str())).collect(),
            hidden: BTreeMap::new(),
            days: BTreeMap::new(),
        })
    }

    /// Excludes the statistics of other owners of the same queue names, where hidden from `reader`.
    #[must_use]
    pub fn restricted(mut self, reader: &dyn Visibility) -> Self {
        for queue in &self.queues {
            let hidden = reader.hidden_statistics(&Subject::Queue(queue.clone()));
            self.hidden.extend(hidden.map(|hidden| (queue.clone(), hidden)));
        }
        self
    }

    /// The result for each day of a period, oldest first. Future days are omitted.
    pub fn daily(&mut self, rows: &dyn RowsRead, goal: &Goal, (mut at, to): Span) -> Vec<TargetMeasurement> {
        let mut all = Vec::new();
        while at < to && at <= self.now {
            let day = self.window(rows, goal, at, goal.days);
            at = day.check.to;
            all.push(day);
        }
        all
    }

    /// The result over `days` days, of which the last contains `at`.
    pub fn window(&mut self, rows: &dyn RowsRead, goal: &Goal, at: TimeMs, days: u32) -> TargetMeasurement {
        let to = period_bounds(at, StatsInterval::Day, &self.zone).1;
        let (mut from, mut stats, mut sample) = (to, StatsCounters::default(), Sample::default());
        for _ in 0..days {
            let day = period_bounds(from.before(1), StatsInterval::Day, &self.zone);
            for queue in self.queues.iter().filter(|queue| goal.covers(Some(queue))) {
                let cached = self.days.entry((queue.clone(), day.0));
                let counters = cached.or_insert_with(|| read_day(rows, &self.site, queue, day, self.hidden.get(queue)));
                // Today, exclude callers who are still waiting, since they have not missed the target yet.
                let offered = if day.1 > self.now { counters.departures() } else { counters.entered };
                sample = sample.plus(goal.metric.sample(counters, self.site.sl_formula(queue), offered));
                stats.add(counters);
            }
            from = day.0;
        }
        let (measured, misses) = match goal.metric {
            Metric::Quality => measure_quality(rows, goal, (from, to), &self.hidden),
            metric => (metric.measure(sample), sample.misses),
        };
        let day = format_time(at, &self.zone, "%Y-%m-%d");
        TargetMeasurement { check: TargetCheck { day, from, to, measured }, misses, counters: stats }
    }
}

fn read_day(
    rows: &dyn RowsRead,
    site: &Site,
    queue: &QueueName,
    day: Span,
    hidden: Option<&HiddenStatistics>,
) -> StatsCounters {
    let (mut sum, mut budget) = (StatsCounters::default(), limits::INTERVALS_READ_MAX);
    let key = (Table::Interval, &site.tenant, &Subject::Queue(queue.clone()));
    // One day cannot reach the limit.
    let _ = scan(rows, key, day, &mut budget, |interval, counters: StatsCounters| {
        if !hidden.is_some_and(|hidden| hidden.is_quarter_hidden(interval)) {
            sum.add(&counters);
        }
    });
    sum
}

fn measure_quality(
    rows: &dyn RowsRead,
    goal: &Goal,
    (from, to): Span,
    hidden: &BTreeMap<QueueName, HiddenStatistics>,
) -> (Measurement, u64) {
    let mut misses = 0;
    let matching = scores(rows, from, to).filter(|row| {
        let hidden = row.queue.as_ref().and_then(|queue| hidden.get(queue));
        goal.covers(row.queue.as_ref()) && !hidden.is_some_and(|hidden| hidden.is_score_hidden(rows, row))
    });
    let sum: ScoreSum = matching.inspect(|row| misses += u64::from(row.grade.permille < goal.permille)).collect();
    (Measurement { permille: sum.mean(), sample: sum.reviews }, misses)
}
