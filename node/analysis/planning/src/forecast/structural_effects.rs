//! The large effects on daily totals: monthly peaks, the yearly season and level shifts.
//!
//! They are found first, with medians, so that the finer fit does not discard them as outliers.

use std::collections::BTreeMap;

use jiff::civil::Date;

use super::history::{History, YEAR_DAYS};
use super::peaks::Peaks;
use super::season::{self, Season};
use super::{median, robust_deviation, weekday, window};

/// Open days in the running median that estimates the level.
const LEVEL_DAYS: usize = 25;
/// Open days compared on each side of a shift, and the minimum required after it.
const SIDE_DAYS: usize = 12;
const SHIFT_DAYS_MIN: usize = 5;
/// The minimum shift, in standard deviations and in log(calls).
const SHIFT_DEVIATIONS: f64 = 3.0;
const SHIFT_MIN: f64 = 0.12;

type Values = Vec<(Date, f64)>;

pub struct Structure {
    peaks: Peaks,
    pub season: Option<Season>,
    /// The first day and the size in log(calls) of each level shift, oldest first.
    pub shifts: Values,
    /// Each day's calls relative to a normal day, if there are enough years.
    ratios: BTreeMap<Date, f64>,
    noise: f64,
}

impl Structure {
    pub fn fit(history: &History) -> Self {
        let totals = history.typical.each_ref().map(|typical| typical.total);
        let values = history.modelled_days().map(|day| (day.date, (day.total / totals[weekday(day.date)]).ln()));
        let mut values: Values = values.collect();
        let last_year = history.modelled_days().filter(|day| day.age >= YEAR_DAYS).count()..;
        let detrended = residuals(&values[last_year.clone()]);
        let weekdays: [f64; 7] = std::array::from_fn(|index| {
            median(detrended.iter().filter(|day| weekday(day.0) == index).map(|day| day.1)).unwrap_or(0.0)
        });
        subtract(&mut values, |date| weekdays[weekday(date)]);

        let detrended = residuals(&values[last_year.clone()]);
        let peaks = Peaks::fit(&detrended, noise(&detrended), business_days(totals));
        subtract(&mut values, |date| peaks.effect(date));
        let season = Season::fit(&values);
        if let Some(season) = &season {
            subtract(&mut values, |date| season.effect(date));
        }
        let noise = noise(&residuals(&values[last_year.clone()]));
        let mut shifts = shifts(&values[last_year], noise);
        shifts.extend(shifts.last().and_then(|shift| reversal(&values, *shift)));
        let mut structure = Self { peaks, season, shifts, ratios: BTreeMap::new(), noise };
        if history.days.len() >= season::SPAN_DAYS_MIN {
            for day in history.days.iter().filter(|day| history.is_regular(day.date)) {
                let (at, index) = (values.partition_point(|point| point.0 < day.date), weekday(day.date));
                let log = level(window(&values, at, LEVEL_DAYS)) + weekdays[index] + structure.recurring(day.date);
                structure.ratios.insert(day.date, day.total / totals[index] / log.exp());
            }
        }
        structure
    }

    /// The monthly and yearly effects on log(calls).
    pub fn recurring(&self, date: Date) -> f64 {
        self.peaks.effect(date) + self.season.as_ref().map_or(0.0, |season| season.effect(date))
    }

    /// See [`season::annual_event`].
    pub fn annual_event(&self, date: Date) -> Option<f64> {
        season::annual_event(&self.ratios, self.noise, date)
    }

    /// The number of level shifts up to a day.
    pub fn segment(&self, date: Date) -> usize {
        self.shifts.partition_point(|shift| shift.0 <= date)
    }
}

/// The five busiest weekdays, if they are open.
fn business_days(totals: [f64; 7]) -> [bool; 7] {
    totals.map(|total| total > 0.0 && totals.iter().filter(|other| **other > total).count() < 5)
}

fn subtract(values: &mut Values, effect: impl Fn(Date) -> f64) {
    for (date, value) in values {
        *value -= effect(*date);
    }
}

fn level(values: &[(Date, f64)]) -> f64 {
    median(values.iter().map(|day| day.1)).unwrap_or(0.0)
}

fn residuals(values: &[(Date, f64)]) -> Values {
    let days = values.iter().enumerate();
    days.map(|(at, (date, value))| (*date, value - level(window(values, at, LEVEL_DAYS)))).collect()
}

fn noise(residuals: &[(Date, f64)]) -> f64 {
    robust_deviation(residuals.iter().map(|day| day.1)).max(0.01)
}

/// Binary segmentation: splits where two levels reduce the absolute error most.
fn shifts(values: &[(Date, f64)], noise: f64) -> Values {
    let cost = |side: &[(Date, f64)]| -> f64 {
        let level = level(side);
        side.iter().map(|day| (day.1 - level).abs()).sum()
    };
    let splits = (SHIFT_DAYS_MIN..=values.len().saturating_sub(SHIFT_DAYS_MIN)).filter_map(|at| {
        let (from, to) = (at.saturating_sub(SIDE_DAYS), values.len().min(at + SIDE_DAYS));
        let (before, after) = (&values[from..at], &values[at..to]);
        let old = level(before);
        let size = level(after) - old;
        let agreeing = after.iter().filter(|day| (day.1 - old) / size > 0.5).count();
        (size.abs() > SHIFT_MIN.max(SHIFT_DEVIATIONS * noise) && 6 * agreeing >= 5 * after.len())
            .then(|| (cost(&values[from..to]) - cost(before) - cost(after), at, size))
    });
    let Some((_, at, size)) = splits.max_by(|left, right| left.0.total_cmp(&right.0)) else {
        return Vec::new();
    };
    [shifts(&values[..at], noise), vec![(values[at].0, size)], shifts(&values[at..], noise)].concat()
}

/// Detects the end of a short surge or lull, as a shift that reverses the last one. Two days back at the earlier level
/// are enough.
fn reversal(values: &[(Date, f64)], (since, size): (Date, f64)) -> Option<(Date, f64)> {
    let after = &values[values.partition_point(|day| day.0 < since)..];
    let shifted = level(after);
    let back = after.iter().rev().take_while(|day| (0.7..1.3).contains(&((shifted - day.1) / size))).count();
    (back >= 2 && after.len() <= 2 * LEVEL_DAYS).then(|| (after[after.len() - back].0, -size))
}
