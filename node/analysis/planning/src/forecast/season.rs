//! Yearly seasonality and annual events.
//!
//! The seasonal curve is the cumulative sum of each date's day-to-day change, averaged over the years, so the years may
//! have different overall volumes. Its smoothness and strength are chosen by cross-validation, predicting each year
//! from the others.

use std::collections::BTreeMap;

use jiff::civil::Date;

use super::{gaussian, median, weighted_mean};
use crate::local_time::{add_days, days_between};

/// The minimum history that distinguishes a season from noise: about two years.
pub const SPAN_DAYS_MIN: usize = 660;
const YEAR: usize = 365;
/// Recent days are excluded, so that a level shift in them is not mistaken for the season.
const RECENT_DAYS: usize = 42;
/// The candidate kernel widths in days, and strengths.
const WIDTHS: [f64; 5] = [0.6, 1.5, 3.0, 6.0, 12.0];
const STRENGTHS: [f64; 3] = [0.5, 0.75, 1.0];
/// Candidate curves are scored on the change in volume over `LAG` open days. One is accepted only if it reduces the
/// error below `ERROR_RATIO_MAX` of the error without seasonality.
const LAG: usize = 20;
const ERROR_RATIO_MAX: f64 = 0.97;
/// Standard deviations by which an annual event differs from a normal day.
const EVENT_DEVIATIONS: f64 = 2.5;

/// The effect on log(calls) of each day of the year.
pub struct Season(Vec<f64>);

impl Season {
    /// Fits the season to log(calls), given oldest first with weekly and monthly effects removed. `None` if the history
    /// is too short or the years show no consistent pattern.
    pub fn fit(values: &[(Date, f64)]) -> Option<Self> {
        let first = values.first()?.0;
        let values: Vec<(usize, f64)> =
            values.iter().map(|(date, value)| (days_between(first, *date) as usize, *value)).collect();
        let span = values.last()?.0;
        if span < SPAN_DAYS_MIN {
            return None;
        }
        let dates: Vec<usize> = (0..=span).map(|day| day_of_year(add_days(first, day as i64))).collect();
        let error = |path: &[f64], strength: f64| -> f64 {
            let residual = |(day, value): &(usize, f64)| value - strength * path[*day];
            values
                .iter()
                .zip(values.iter().skip(LAG))
                .map(|(earlier, later)| (residual(later) - residual(earlier)).abs())
                .sum()
        };
        let mut best = (ERROR_RATIO_MAX * error(&vec![0.0; span + 1], 0.0), None);
        for width in WIDTHS {
            let changes = daily_changes(&values, span - RECENT_DAYS, width);
            let mut by_date = vec![Vec::new(); YEAR];
            for (day, change) in changes.into_iter().enumerate() {
                by_date[dates[day + 1]].push((day + 1, change));
            }
            let mean = |date: usize, except: usize| {
                weighted_mean(by_date[date].iter().map(|(day, change)| (f64::from(*day != except), *change)), 0.0)
            };
            let from_others = running_sum((0..=span).map(|day| mean(dates[day], day)));
            let drift = weighted_mean((0..YEAR).map(|date| (1.0, mean(date, 0))), 0.0);
            for strength in STRENGTHS {
                let error = error(&from_others, strength);
                if error < best.0 {
                    // The mean of all years is more reliable than that of the others (Spearman-Brown).
                    let years = span as f64 / YEAR as f64;
                    let strength = years * strength / (years - 1.0 + strength);
                    let effects = running_sum((0..YEAR).map(|date| strength * (mean(date, 0) - drift)));
                    best = (error, Some(Self(effects)));
                }
            }
        }
        best.1
    }

    pub fn effect(&self, date: Date) -> f64 {
        self.0[day_of_year(date)]
    }
}

/// The volume factor for a date whose anniversary was unusually busy or quiet in every past year. An anniversary is the
/// same date, or the same nth or last weekday of the month. `ratios` has each past day's calls relative to a normal
/// day.
pub fn annual_event(ratios: &BTreeMap<Date, f64>, noise: f64, date: Date) -> Option<f64> {
    let weekday = date.weekday();
    let anniversaries: [&dyn Fn(Date) -> Option<Date>; 3] = [
        &|month| month.with().day(date.day()).build().ok(),
        &|month| month.nth_weekday_of_month((date.day() + 6) / 7, weekday).ok(),
        &|month| month.nth_weekday_of_month(-1, weekday).ok().filter(|_| date.days_in_month() - date.day() < 7),
    ];
    let limit = (EVENT_DEVIATIONS * noise).exp();
    anniversaries.into_iter().find_map(|anniversary| {
        let months = (1..=4).filter_map(|years| Date::new(date.year() - years, date.month(), 1).ok());
        let past: Vec<f64> = months.filter_map(|month| ratios.get(&anniversary(month)?).copied()).collect();
        let stands_out = past.iter().all(|ratio| *ratio > limit) || past.iter().all(|ratio| *ratio < 1.0 / limit);
        median(past.iter().copied()).filter(|_| past.len() >= 2 && stands_out)
    })
}

/// The changes from day to day of the smoothed values. A running median first removes single outliers.
fn daily_changes(values: &[(usize, f64)], days: usize, width: f64) -> Vec<f64> {
    let cleaned = values
        .windows(3)
        .filter(|window| window[1].0 < days)
        .filter_map(|window| Some((window[1].0, median(window.iter().map(|point| point.1))?)));
    let cleaned: Vec<(usize, f64)> = cleaned.collect();
    let radius = (3.0 * width) as usize + 1;
    let smoothed = (0..days).map(|day| {
        let at = cleaned.partition_point(|point| point.0 < day);
        let near = &cleaned[at.saturating_sub(radius)..cleaned.len().min(at + radius)];
        // The minimum weight keeps the mean defined during a long closure, when all samples are so distant that their
        // Gaussian weights vanish.
        weighted_mean(
            near.iter().map(|(other, value)| (gaussian(day.abs_diff(*other) as f64, width).max(1e-9), *value)),
            0.0,
        )
    });
    let smoothed: Vec<f64> = smoothed.collect();
    smoothed.windows(2).map(|pair| pair[1] - pair[0]).collect()
}

fn running_sum(changes: impl Iterator<Item = f64>) -> Vec<f64> {
    let sums = changes.scan(0.0, |sum, change| {
        *sum += change;
        Some(*sum)
    });
    sums.collect()
}

/// From 0; 29 February counts as the 28th.
fn day_of_year(date: Date) -> usize {
    usize::from(date.day_of_year_no_leap().unwrap_or(59).unsigned_abs()) - 1
}
