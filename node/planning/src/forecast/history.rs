//! Prepares a series for fitting: tells gaps from intervals without calls, and closures from normal days.

use jiff::civil::{Date, DateTime};
use strowger_table::Error;

use super::{Holidays, sorted, weekday, weighted_mean};
use crate::limits::{HISTORY_DAYS_MAX, HISTORY_DAYS_MIN, OPEN_DAYS_MIN};
use crate::local_time::{add_days, days_between};
use crate::series::Series;

/// Below this share of its weekday's volume, a day is a closure or an outage.
pub const CLOSED_SHARE: f64 = 0.25;
/// Daily calls from which a weekday is modelled. Below, noise hides all effects and the mean is used.
const REGULAR_CALLS: f64 = 20.0;
/// Exports often omit zeros, so missing intervals are a gap only where this many calls are typical.
const GAP_CALLS: f64 = 10.0;
/// The recent weeks that define what is typical.
const TYPICAL_WEEKS: usize = 7;
const WEEKDAYS: [&str; 7] = [
    "Monday",
    "Tuesday",
    "Wednesday",
    "Thursday",
    "Friday",
    "Saturday",
    "Sunday",
];

pub struct Day {
    pub date: Date,
    /// Days before the last one.
    pub age: f64,
    /// With gaps filled; all zero if most of the day is missing.
    pub calls: Vec<f64>,
    pub total: f64,
    pub is_holiday: bool,
}

/// A weekday in recent weeks.
pub struct TypicalDay {
    /// The median of each interval.
    calls: Vec<f64>,
    /// The median daily total, or the mean if the weekday is not regular.
    pub total: f64,
    pub is_regular: bool,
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
}

type RawDay = (Date, Vec<Option<f64>>);

impl History {
    pub fn new(series: &Series, holidays: &Holidays, before: Date) -> Result<Self, Error> {
        let too_short = |what: String| {
            let next = format!(
                "a forecast needs at least {HISTORY_DAYS_MIN} days, {OPEN_DAYS_MIN} of them with calls; 12 weeks or more are best"
            );
            Error::new(format!("too little history: {what}"), next)
        };
        let (start, end) = series
            .extent(before)
            .ok_or_else(|| too_short("no calls before the first forecast day".to_owned()))?;
        let span = (days_between(start.date(), end.date()) + 1).min(HISTORY_DAYS_MAX);
        let dates = (1 - span..=0).map(|offset| add_days(end.date(), offset));
        let raw: Vec<RawDay> = dates.map(|date| (date, series.day(date))).collect();
        let has_calls = |day: &&RawDay| {
            !holidays.contains_key(&day.0) && day.1.iter().flatten().any(|calls| *calls > 0.0)
        };
        let open = raw.iter().filter(has_calls).count();
        if span < HISTORY_DAYS_MIN || open < OPEN_DAYS_MIN {
            return Err(too_short(format!(
                "{span} day(s) up to {}, {open} with calls",
                end.date()
            )));
        }
        let typical = std::array::from_fn(|index| TypicalDay::new(&raw, holidays, index));
        let mut history = Self {
            days: Vec::new(),
            typical,
            end,
            ends_midday: false,
            filled_days: 0,
        };
        for (date, values) in raw {
            let is_holiday = holidays.contains_key(&date);
            let mut calls: Vec<f64> = values.iter().map(|value| value.unwrap_or(0.0)).collect();
            let typical = &history.typical[weekday(date)];
            let gaps = if is_holiday {
                Vec::new()
            } else {
                typical.gaps(&values)
            };
            history.ends_midday = gaps.last() == Some(&(calls.len() - 1));
            if !gaps.is_empty() && typical.fill(&mut calls, &gaps) {
                history.filled_days += 1;
            }
            let age = days_between(date, end.date()) as f64;
            history.days.push(Day {
                date,
                age,
                total: calls.iter().sum(),
                calls,
                is_holiday,
            });
        }
        Ok(history)
    }

    /// Whether the model learns from this day.
    pub fn is_normal(&self, day: &Day) -> bool {
        !day.is_holiday && day.total > 0.0 && !self.is_low(day)
    }

    fn is_low(&self, day: &Day) -> bool {
        let typical = &self.typical[weekday(day.date)];
        typical.is_regular && day.total < CLOSED_SHARE * typical.total
    }

    /// Whether the history shows a closure on a day that is normally open.
    pub fn was_closed(&self, date: Date) -> bool {
        let found = self.days.binary_search_by_key(&date, |day| day.date);
        found.is_ok_and(|index| self.is_low(&self.days[index]))
            && !(self.ends_midday && date == self.end.date())
    }

    /// The last earlier day that is normally open.
    pub fn previous_regular(&self, date: Date) -> Option<Date> {
        (1..=7)
            .map(|days| add_days(date, -days))
            .find(|date| self.typical[weekday(*date)].is_regular)
    }

    pub fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if self.days.len() < 28 {
            notes.push(format!(
                "only {} days of history; expect large errors until there are four weeks",
                self.days.len()
            ));
        }
        let closed = WEEKDAYS
            .into_iter()
            .zip(&self.typical)
            .filter(|(_, typical)| typical.total <= 0.0);
        let closed: Vec<&str> = closed.map(|(name, _)| name).collect();
        if !closed.is_empty() {
            notes.push(format!("assumed closed on {}", closed.join(", ")));
        }
        let ignored: Vec<&Day> = self
            .days
            .iter()
            .filter(|day| !day.is_holiday && self.is_low(day))
            .collect();
        if let Some(latest) = ignored.last() {
            notes.push(format!(
                "ignored {} closed or missing day(s), most recently {}",
                ignored.len(),
                latest.date
            ));
        }
        if self.filled_days > 0 {
            notes.push(format!(
                "estimated missing intervals on {} day(s)",
                self.filled_days
            ));
        }
        notes
    }
}

impl TypicalDay {
    fn new(raw: &[RawDay], holidays: &Holidays, index: usize) -> Self {
        let weeks = raw.rchunks(7).filter(|week| {
            week.iter()
                .any(|(_, values)| values.iter().any(Option::is_some))
        });
        let days = weeks
            .flatten()
            .filter(|(date, _)| weekday(*date) == index && !holidays.contains_key(date));
        let days: Vec<&RawDay> = days.take(TYPICAL_WEEKS).collect();
        // The upper median, so that one closure in two weeks does not count.
        let middle = |values: Vec<f64>| values.get(values.len() / 2).copied().unwrap_or(0.0);
        let slots = 0..raw.first().map_or(0, |(_, values)| values.len());
        let calls = slots.map(|slot| {
            middle(sorted(
                days.iter().map(|(_, values)| values[slot].unwrap_or(0.0)),
            ))
        });
        let totals: Vec<f64> = days
            .iter()
            .map(|(_, values)| values.iter().flatten().sum())
            .collect();
        let median = middle(sorted(totals.iter().copied()));
        let is_regular = median >= REGULAR_CALLS;
        // A busy day on a quiet weekday was a special opening.
        let quiet = totals
            .iter()
            .filter(|total| **total < REGULAR_CALLS + 2.0 * median);
        let total = if is_regular {
            median
        } else {
            weighted_mean(quiet.map(|total| (1.0, *total)), 0.0)
        };
        Self {
            calls: calls.collect(),
            total,
            is_regular,
        }
    }

    /// The missing intervals that cannot plausibly have been without calls.
    fn gaps(&self, values: &[Option<f64>]) -> Vec<usize> {
        let missing: Vec<usize> = (0..values.len())
            .filter(|slot| values[*slot].is_none())
            .collect();
        let runs = missing.chunk_by(|one, next| one + 1 == *next);
        runs.filter(|run| self.calls_in(run) >= GAP_CALLS)
            .flatten()
            .copied()
            .collect()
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
