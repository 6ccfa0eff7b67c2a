//! Prepares a series for fitting: distinguishes missing data from zero-call intervals, and closures from normal days.

use jiff::civil::{Date, DateTime};
use strowger_formats::table::Error;

use super::{Holidays, hours, median, sorted, weekday, weighted_mean, window};
use crate::limits::{HISTORY_DAYS_MAX, HISTORY_DAYS_MIN, OPEN_DAYS_MIN};
use crate::local_time::{add_days, days_between};
use crate::series::Series;

/// Below this fraction of its weekday's volume, a day is a closure or an outage.
pub const CLOSED_RATIO: f64 = 0.25;
/// Minimum daily calls for a weekday to be modelled. Below this, noise hides all effects and the mean is used.
const REGULAR_CALLS: f64 = 20.0;
/// Exports often omit intervals with zero calls, so a run of missing intervals counts as a data gap only if it would
/// typically have this many calls.
pub const GAP_CALLS: f64 = 10.0;
/// Older days contribute only to the yearly season.
pub const YEAR_DAYS: f64 = 364.0;
/// Low volume that persists for most of this many open days is a level shift rather than a closure. A day below
/// `STRAY_RATIO` of typical volume has only stray calls, and does not count as open.
const SUSTAINED_DAYS: usize = 11;
const STRAY_RATIO: f64 = 0.04;
/// The recent weeks that define what is typical.
const TYPICAL_WEEKS: usize = 7;
const WEEKDAYS: [&str; 7] = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

pub struct Day {
    pub date: Date,
    /// The number of days before the last day of the history.
    pub age: f64,
    /// Calls per interval, with gaps filled; all zero if most of the day is missing.
    pub calls: Vec<f64>,
    pub total: f64,
    pub is_holiday: bool,
    /// A closure or an outage.
    pub is_low: bool,
}

/// The typical call volume of one weekday in recent weeks.
pub struct TypicalDay {
    /// The median of each interval.
    calls: Vec<f64>,
    /// The median daily total, or the mean if the weekday is not regular.
    pub total: f64,
    pub is_regular: bool,
    /// The date from which this weekday's volume has clearly changed, as when it opened or closed; `None` without a
    /// recent change.
    since: Option<Date>,
}

pub struct History {
    /// Consecutive days.
    pub days: Vec<Day>,
    pub typical: [TypicalDay; 7],
    /// The start of the last interval.
    pub end: DateTime,
    /// The last day ends with a gap.
    pub ends_midday: bool,
    filled_days: usize,
    /// The last day before the opening hours changed.
    old_hours: Option<Date>,
}

pub type RawDay = (Date, Vec<Option<f64>>);

impl History {
    pub fn new(series: &Series, holidays: &Holidays, before: Date) -> Result<Self, Error> {
        let too_short = |what: String| {
            let next = format!(
                "a forecast needs at least {HISTORY_DAYS_MIN} days, {OPEN_DAYS_MIN} of them with calls; 12 weeks or more are best"
            );
            Error::new(format!("too little history: {what}"), next)
        };
        let (start, end) =
            series.extent(before).ok_or_else(|| too_short("no calls before the first forecast day".to_owned()))?;
        let span = (days_between(start.date(), end.date()) + 1).min(HISTORY_DAYS_MAX);
        let dates = (1 - span..=0).map(|offset| add_days(end.date(), offset));
        let mut raw: Vec<RawDay> = dates.map(|date| (date, series.day(date))).collect();
        let has_calls =
            |day: &&RawDay| !holidays.contains_key(&day.0) && day.1.iter().flatten().any(|calls| *calls > 0.0);
        let open = raw.iter().filter(has_calls).count();
        if span < HISTORY_DAYS_MIN || open < OPEN_DAYS_MIN {
            return Err(too_short(format!("{span} day(s) up to {}, {open} with calls", end.date())));
        }
        let old_hours = hours::restate(&mut raw, holidays);
        let typical = std::array::from_fn(|index| TypicalDay::new(&raw, holidays, index));
        let mut history = Self { days: Vec::new(), typical, end, ends_midday: false, filled_days: 0, old_hours };
        for (date, values) in raw {
            let is_holiday = holidays.contains_key(&date);
            let mut calls: Vec<f64> = values.iter().map(|value| value.unwrap_or(0.0)).collect();
            let typical = &history.typical[weekday(date)];
            let gaps = if is_holiday { Vec::new() } else { typical.gaps(&values) };
            history.ends_midday = gaps.last() == Some(&(calls.len() - 1));
            if !gaps.is_empty() && typical.fill(&mut calls, &gaps) {
                history.filled_days += 1;
            }
            let age = days_between(date, end.date()) as f64;
            history.days.push(Day { date, age, total: calls.iter().sum(), calls, is_holiday, is_low: false });
        }
        history.mark_closures();
        Ok(history)
    }

    fn mark_closures(&mut self) {
        let regular = self.days.iter().enumerate().filter(|(_, day)| self.is_regular(day.date));
        let ratios: Vec<(usize, f64)> =
            regular.map(|(index, day)| (index, day.total / self.typical[weekday(day.date)].total)).collect();
        let open: Vec<&(usize, f64)> =
            ratios.iter().filter(|(index, ratio)| *ratio > STRAY_RATIO && !self.days[*index].is_holiday).collect();
        for (index, ratio) in &ratios {
            let near = window(&open, open.partition_point(|day| day.0 < *index), SUSTAINED_DAYS);
            let level = median(near.iter().map(|day| day.1)).unwrap_or(1.0);
            self.days[*index].is_low = *ratio < CLOSED_RATIO * level.min(1.0);
        }
    }

    /// Whether the model learns from this day.
    pub fn is_normal(&self, day: &Day) -> bool {
        !day.is_holiday && day.total > 0.0 && !day.is_low && self.typical[weekday(day.date)].since <= Some(day.date)
    }

    /// Whether the date's weekday is open and busy enough to be modelled, and already was on that date.
    pub fn is_regular(&self, date: Date) -> bool {
        let typical = &self.typical[weekday(date)];
        typical.is_regular && typical.since <= Some(date)
    }

    /// The normal days of regular weekdays.
    pub fn modelled_days(&self) -> impl Iterator<Item = &Day> {
        self.days.iter().filter(|day| self.is_normal(day) && self.is_regular(day.date))
    }

    /// The approximate date on which the opening hours or days last changed.
    pub fn hours_changed(&self) -> Option<Date> {
        let weekdays = self.typical.iter().filter_map(|typical| typical.since);
        weekdays.chain(self.old_hours.map(|date| add_days(date, 1))).max()
    }

    /// Whether the history shows a closure on a day that is normally open.
    pub fn was_closed(&self, date: Date) -> bool {
        let found = self.days.binary_search_by_key(&date, |day| day.date);
        found.is_ok_and(|index| self.days[index].is_low) && !(self.ends_midday && date == self.end.date())
    }

    /// The last earlier day that is normally open.
    pub fn previous_regular(&self, date: Date) -> Option<Date> {
        (1..=7).map(|days| add_days(date, -days)).find(|date| self.is_regular(*date))
    }

    pub fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if self.days.len() < 28 {
            notes.push(format!(
                "only {} days of history; expect large errors until there are four weeks",
                self.days.len()
            ));
        }
        let closed = WEEKDAYS.into_iter().zip(&self.typical).filter(|(_, typical)| typical.total <= 0.0);
        let closed: Vec<&str> = closed.map(|(name, _)| name).collect();
        if !closed.is_empty() {
            notes.push(format!("assumed closed on {}", closed.join(", ")));
        }
        let ignored: Vec<&Day> =
            self.days.iter().filter(|day| !day.is_holiday && day.is_low && day.age < YEAR_DAYS).collect();
        if let Some(latest) = ignored.last() {
            notes.push(format!("ignored {} closed or missing day(s), most recently {}", ignored.len(), latest.date));
        }
        if self.filled_days > 0 {
            notes.push(format!("estimated missing intervals on {} day(s)", self.filled_days));
        }
        notes
    }
}

impl TypicalDay {
    fn new(raw: &[RawDay], holidays: &Holidays, index: usize) -> Self {
        let total = |day: &RawDay| day.1.iter().flatten().sum::<f64>();
        let weeks: Vec<(&[RawDay], f64)> = raw.rchunks(7).map(|week| (week, week.iter().map(total).sum())).collect();
        let typical = median(weeks.iter().take(52).map(|week| week.1)).unwrap_or(0.0);
        let open = weeks.iter().filter(|week| week.1 > STRAY_RATIO * typical);
        let weekly = median(open.clone().filter(|week| week.0.len() == 7).take(TYPICAL_WEEKS).map(|week| week.1))
            .unwrap_or(typical);
        // Normalise each day's total to a week of typical volume, so that a level shift scales all weekdays alike.
        let days = open.filter_map(|(week, sum)| {
            let day = week.iter().find(|day| weekday(day.0) == index && !holidays.contains_key(&day.0))?;
            Some((day, total(day) * if week.len() == 7 { weekly / sum } else { 1.0 }))
        });
        let mut days: Vec<(&RawDay, f64)> = days.take(2 * TYPICAL_WEEKS).collect();
        let changed = weeks_since_change(&days);
        let since = changed.map(|weeks| days[weeks - 1].0.0);
        days.truncate(changed.unwrap_or(TYPICAL_WEEKS).min(TYPICAL_WEEKS));
        let (days, scaled): (Vec<&RawDay>, Vec<f64>) = days.into_iter().unzip();
        // The upper median, so that one closure in two weeks does not count.
        let middle = |values: Vec<f64>| values.get(values.len() / 2).copied().unwrap_or(0.0);
        let slots = 0..raw.first().map_or(0, |(_, values)| values.len());
        let calls = slots.map(|slot| middle(sorted(days.iter().map(|(_, values)| values[slot].unwrap_or(0.0)))));
        let totals: Vec<f64> = days.iter().map(|day| total(day)).collect();
        let median = middle(sorted(scaled.into_iter()));
        let is_regular = median >= REGULAR_CALLS;
        // A busy day on a quiet weekday was a special opening.
        let quiet = totals.iter().filter(|total| **total < REGULAR_CALLS + 2.0 * median);
        let total = if is_regular { median } else { weighted_mean(quiet.map(|total| (1.0, *total)), 0.0) };
        Self { calls: calls.collect(), total, is_regular, since }
    }

    /// The missing intervals that cannot plausibly have been without calls.
    fn gaps(&self, values: &[Option<f64>]) -> Vec<usize> {
        let missing: Vec<usize> = (0..values.len()).filter(|slot| values[*slot].is_none()).collect();
        let runs = missing.chunk_by(|slot, next| slot + 1 == *next);
        runs.filter(|run| self.calls_in(run) >= GAP_CALLS).flatten().copied().collect()
    }

    fn calls_in(&self, slots: &[usize]) -> f64 {
        slots.iter().map(|slot| self.calls[*slot]).sum()
    }

    /// Fills gaps in proportion to the rest of the day. If most is missing, clears the day and returns false.
    fn fill(&self, calls: &mut [f64], gaps: &[usize]) -> bool {
        let missing = self.calls_in(gaps);
        let present = self.calls.iter().sum::<f64>() - missing;
        if present < missing {
            calls.fill(0.0);
            return false;
        }
        let scale = calls.iter().sum::<f64>() / present;
        for slot in gaps {
            calls[*slot] = scale * self.calls[*slot];
        }
        true
    }
}

/// The number of weeks since a weekday's share of the weekly volume clearly changed, if it did. `days` is newest first.
fn weeks_since_change(days: &[(&RawDay, f64)]) -> Option<usize> {
    (2..days.len().saturating_sub(2)).find(|weeks| {
        let (new, old) = (&days[..*weeks], &days[*weeks..days.len().min(weeks + 4)]);
        // The fewer the weeks, the larger the step must be.
        let step = [4.0, 1.4].get(weeks - 2).unwrap_or(&1.15);
        let exceeds = |high: &[(&RawDay, f64)], low: &[(&RawDay, f64)]| {
            let floor = low.iter().map(|day| step * day.1).fold(0.0, f64::max) + GAP_CALLS;
            high.iter().all(|day| day.1 > floor)
        };
        // Public holidays can close a weekday twice in a row, as at Christmas and New Year.
        let latest = new[0].0.0;
        let may_be_holidays = *weeks == 2 && (weekday(latest) < 5 || !(3..365).contains(&latest.day_of_year()));
        exceeds(new, old) || exceeds(old, new) && !may_be_holidays
    })
}
