//! Restates past days under the current opening hours, so that a change of hours is not mistaken for outliers.

use std::ops::Range;

use jiff::civil::Date;

use super::history::{GAP_CALLS, RawDay};
use super::{Holidays, median, weekday};

/// An interval counts as closed below this fraction of business-hours volume. The threshold is above zero because some
/// callers always try out of hours.
const CLOSED_RATIO: f64 = 0.15;
/// A span of intervals with less than this fraction of the day's calls is ignored as noise.
const SPAN_RATIO: f64 = 0.015;
/// A change of hours needs three weeks of evidence, since holidays can shorten a weekday twice in a row. `FEWER_WEEKS`
/// lists the exceptions: one week suffices if four weekdays show the change, and two weeks if two do.
const WEEKS: usize = 3;
const FEWER_WEEKS: [(usize, usize); 2] = [(1, 4), (2, 2)];

/// Rewrites the days in `raw` that had different opening hours. Returns the last day before the hours changed, if they
/// did.
pub fn restate(raw: &mut [RawDay], holidays: &Holidays) -> Option<Date> {
    let weekdays: [Vec<usize>; 7] = std::array::from_fn(|index| open_days(raw, holidays, index));
    let is_widespread = |(weeks, min): &(usize, usize)| {
        let mut counts = vec![0; raw.first().map_or(0, |day| day.1.len())];
        for days in weekdays.iter().filter(|days| days.len() > weeks + 1) {
            let latest: Vec<Vec<f64>> = days[..*weeks].iter().map(|day| calls(&raw[*day])).collect();
            let newer: Vec<f64> = (0..counts.len()).map(|slot| latest.iter().map(|day| day[slot]).sum()).collect();
            if restated_intervals(&calls(&raw[days[weeks + 1]]), &newer, &latest).is_empty() {
                continue;
            }
            let old = calls(&raw[days[*weeks]]);
            for (slot, value) in restated_intervals(&old, &newer, &latest) {
                counts[slot] += usize::from((value - old[slot]).abs() >= 1.0);
            }
        }
        counts.iter().any(|count| count >= min)
    };
    let weeks = FEWER_WEEKS.into_iter().find(is_widespread).map_or(WEEKS, |(weeks, _)| weeks);
    weekdays.iter().filter_map(|days| restate_weekday(raw, days, weeks)).max()
}

/// The indexes of a weekday's complete days with calls, newest first.
fn open_days(raw: &[RawDay], holidays: &Holidays, index: usize) -> Vec<usize> {
    let is_open =
        |day: &RawDay| weekday(day.0) == index && !holidays.contains_key(&day.0) && sum(&calls(day)) >= 2.0 * GAP_CALLS;
    let mut days: Vec<usize> = (0..raw.len()).rev().filter(|day| is_open(&raw[*day])).collect();
    if let [last, previous, ..] = days[..]
        && last + 1 == raw.len()
    {
        let end = raw[last].1.iter().rposition(Option::is_some).map_or(0, |slot| slot + 1);
        if sum(&calls(&raw[previous])[end..]) >= GAP_CALLS {
            days.remove(0);
        }
    }
    days
}

fn restate_weekday(raw: &mut [RawDay], days: &[usize], weeks: usize) -> Option<Date> {
    let latest: Vec<Vec<f64>> = days.iter().take(weeks).map(|day| calls(&raw[*day])).collect();
    let mut newer = vec![0.0; latest.first()?.len()];
    let mut last_old_day = None;
    for (week, index) in days.iter().enumerate() {
        let changes_of = |index: &usize| restated_intervals(&calls(&raw[*index]), &newer, &latest);
        // A single short day was a holiday or an outage.
        let had_other_hours =
            || days.len() > week + 1 && days[week..].iter().take(WEEKS).all(|index| !changes_of(index).is_empty());
        if week >= weeks && (last_old_day.is_some() || had_other_hours()) {
            last_old_day.get_or_insert(raw[*index].0);
            for (slot, value) in changes_of(index) {
                raw[*index].1[slot] = Some(value);
            }
        }
        for (total, value) in newer.iter_mut().zip(calls(&raw[*index])) {
            *total += value;
        }
    }
    last_old_day
}

/// Replacement values for the intervals of an `old` day whose open or closed state differs in the `latest` days. The
/// values follow the shape of `newer`, scaled to the old day's volume.
fn restated_intervals(old: &[f64], newer: &[f64], latest: &[Vec<f64>]) -> Vec<(usize, f64)> {
    let busy = |day: &[f64]| CLOSED_RATIO * day.iter().copied().fold(0.0, f64::max);
    let (old_busy, newer_busy) = (busy(old), busy(newer));
    let shared = old.iter().zip(newer).filter(|(old, new)| **old > old_busy && **new > newer_busy);
    let Some(scale) = median(shared.map(|(old, new)| old / new)) else {
        return Vec::new();
    };
    let expected: Vec<f64> = newer.iter().map(|calls| scale * calls).collect();
    let fraction = |day: &[f64], span: &Range<usize>| sum(&day[span.clone()]) / sum(day);
    let opened = closed_spans(old, &expected)
        .into_iter()
        .filter(|span| latest.iter().all(|day| fraction(day, span) > fraction(newer, span) / 3.0));
    let spans = opened.chain(closed_spans(&expected, old));
    spans.flatten().map(|slot| (slot, expected[slot])).collect()
}

/// The spans in which `day` is closed and `other` is open.
fn closed_spans(day: &[f64], other: &[f64]) -> Vec<Range<usize>> {
    let min = GAP_CALLS.max(SPAN_RATIO * sum(other));
    let closed: Vec<usize> = (0..day.len()).filter(|slot| day[*slot] <= CLOSED_RATIO * other[*slot]).collect();
    closed
        .chunk_by(|slot, next| slot + 1 == *next)
        .map(|run| run[0]..run[0] + run.len())
        .filter(|span| sum(&other[span.clone()]) >= min)
        .collect()
}

fn calls(day: &RawDay) -> Vec<f64> {
    day.1.iter().map(|value| value.unwrap_or(0.0)).collect()
}

fn sum(values: &[f64]) -> f64 {
    values.iter().sum()
}
