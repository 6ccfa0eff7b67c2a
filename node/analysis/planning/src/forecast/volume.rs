//! The model of daily totals: log(calls) = [`Structure`] + level + weekday + day of the month + rebound after a
//! closure.
//!
//! The terms are backfitted with Huber weights, so that an outage or a surge has little influence.

use jiff::civil::Date;

use super::history::{History, YEAR_DAYS};
use super::structural_effects::Structure;
use super::{decay, gaussian, median, robust_deviation, weekday, weighted_mean};
use crate::local_time::days_between;

const ROUNDS: usize = 4;
/// Residuals beyond this many standard deviations lose weight.
const HUBER: f64 = 1.5;
/// Half-lives in days for smoothing the historical level, and for weighting the weekday effects.
const SMOOTHING_DAYS: f64 = 14.0;
const WEEKDAY_DAYS: f64 = 120.0;
/// Half-lives in days: for estimating the long-run level, for estimating the latest deviation from it, and for damping
/// that deviation in the forecast.
const LONG_DAYS: f64 = 42.0;
const SHORT_DAYS: f64 = 4.0;
const DAMPING_DAYS: f64 = 7.0;
/// If the median of the last three weeks is this many standard deviations off the long-run level, the level has shifted.
const SHIFT_DEVIATIONS: f64 = 1.25;
const SHIFT_DAYS: f64 = 21.0;
/// Days until a sudden shift gets full weight.
const CONFIRMED_DAYS: f64 = 12.0;
/// The kernel width of the monthly cycle (paydays, billing runs), and its prior weight, both in days.
const MONTH_WIDTH: f64 = 1.5;
const MONTH_PRIOR: f64 = 2.0;

/// Indexes of [`Point::terms`].
const LEVEL: usize = 0;
const WEEKDAY: usize = 1;
const MONTH: usize = 2;
const REBOUND: usize = 3;

/// A normal day of a regular weekday.
struct Point {
    date: Date,
    age: f64,
    phase: f64,
    /// The number of level shifts before this day. The level is never smoothed across a shift.
    segment: usize,
    follows_closure: bool,
    log_calls: f64,
    terms: [f64; 4],
    /// The weekday's typical volume relative to the busiest weekday. It serves as a weight, since quiet days are
    /// noisier.
    size: f64,
    huber: f64,
}

impl Point {
    fn residual(&self) -> f64 {
        self.log_calls - self.terms.iter().sum::<f64>()
    }
}

pub struct Volume {
    pub structure: Structure,
    points: Vec<Point>,
    last: Date,
    /// The typical daily totals, used for weekdays that have no points.
    fallback: [f64; 7],
    level: f64,
    deviation: f64,
}

impl Volume {
    pub fn fit(history: &History) -> Self {
        let fallback = history.typical.each_ref().map(|typical| typical.total);
        let busiest = fallback.into_iter().fold(0.0, f64::max);
        let structure = Structure::fit(history);
        let days = history.modelled_days().filter(|day| day.age < YEAR_DAYS);
        let points = days.map(|day| Point {
            date: day.date,
            age: day.age,
            phase: phase(day.date),
            follows_closure: history.previous_regular(day.date).is_some_and(|date| history.was_closed(date)),
            segment: structure.segment(day.date),
            log_calls: day.total.ln() - structure.recurring(day.date),
            terms: [0.0, fallback[weekday(day.date)].ln(), 0.0, 0.0],
            size: fallback[weekday(day.date)] / busiest,
            huber: 1.0,
        });
        let mut volume = Self {
            points: points.collect(),
            structure,
            last: history.end.date(),
            fallback,
            level: 0.0,
            deviation: 0.0,
        };
        volume.refit(LEVEL, |volume, point| volume.level_at(point.segment, point.age, LONG_DAYS));
        let mut noise = 0.0;
        for _ in 0..ROUNDS {
            noise = robust_deviation(volume.points.iter().map(Point::residual)).max(0.01);
            for point in &mut volume.points {
                point.huber = (HUBER * noise / point.residual().abs()).min(1.0);
            }
            volume.refit(LEVEL, |volume, point| volume.level_at(point.segment, point.age, SMOOTHING_DAYS));
            let weekdays: [f64; 7] = std::array::from_fn(|index| volume.weekday_effect(index));
            volume.refit(WEEKDAY, |_, point| weekdays[weekday(point.date)]);
            volume.refit(MONTH, |volume, point| volume.month_effect(point.phase));
            volume.refit(REBOUND, |volume, point| volume.rebound(point.follows_closure));
        }
        volume.project(noise);
        volume
    }

    /// Sets the level from which the forecast continues.
    fn project(&mut self, noise: f64) {
        let segment = self.structure.shifts.len();
        let long = self.level_at(segment, 0.0, LONG_DAYS);
        let newest = self.points.last().map_or(0.0, |point| point.age);
        let recent = self.points.iter().filter(|point| point.segment == segment && point.age < newest + SHIFT_DAYS);
        let shift = median(recent.map(|point| point.residual() + point.terms[LEVEL] - long)).unwrap_or(0.0);
        let evidence = (shift / (SHIFT_DEVIATIONS * noise)).powi(4);
        self.level = long + shift * evidence / (1.0 + evidence);
        // About half of the latest deviation is noise.
        self.deviation = (self.level_at(segment, 0.0, SHORT_DAYS) - self.level) / 2.0;
        if let Some((since, size)) = self.structure.shifts.last() {
            // A return to the level before the previous shift needs no confirmation.
            let previous = self.structure.shifts.iter().rev().nth(1);
            let is_return = previous.is_some_and(|(_, other)| (other + size).abs() < size.abs() / 2.0);
            let credibility = ((days_between(*since, self.last) + 1) as f64 / CONFIRMED_DAYS).powi(2);
            if !is_return && credibility < 1.0 {
                let discount = (credibility + (1.0 - credibility) * (-size).exp()).ln();
                self.level += discount;
                self.deviation -= discount / 2.0;
            }
        }
    }

    /// The calls of a normal day, past or future.
    pub fn total(&self, date: Date, follows_closure: bool) -> f64 {
        let Some(same_weekday) = self.points.iter().find(|point| weekday(point.date) == weekday(date)) else {
            return self.fallback[weekday(date)];
        };
        let ahead = days_between(self.last, date) as f64;
        let level = if ahead > 0.0 {
            self.level + self.deviation * decay(ahead - 1.0, DAMPING_DAYS)
        } else {
            self.level_at(self.structure.segment(date), -ahead, SMOOTHING_DAYS)
        };
        (level
            + self.structure.recurring(date)
            + same_weekday.terms[WEEKDAY]
            + self.month_effect(phase(date))
            + self.rebound(follows_closure))
        .exp()
    }

    /// A past day's weight: below 1 if its total is an outlier.
    pub fn weight(&self, date: Date) -> f64 {
        let found = self.points.binary_search_by_key(&date, |point| point.date);
        found.map_or(1.0, |index| self.points[index].huber)
    }

    fn refit(&mut self, term: usize, estimate: impl Fn(&Self, &Point) -> f64) {
        let values: Vec<f64> = self.points.iter().map(|point| estimate(self, point)).collect();
        for (point, value) in self.points.iter_mut().zip(values) {
            point.terms[term] = value;
        }
    }

    fn level_at(&self, segment: usize, age: f64, half_life: f64) -> f64 {
        self.smooth(LEVEL, 0.0, |point| f64::from(point.segment == segment) * decay(point.age - age, half_life))
    }

    fn weekday_effect(&self, index: usize) -> f64 {
        self.smooth(WEEKDAY, 0.0, |point| f64::from(weekday(point.date) == index) * decay(point.age, WEEKDAY_DAYS))
    }

    fn month_effect(&self, phase: f64) -> f64 {
        self.smooth(MONTH, MONTH_PRIOR, |point| {
            let distance = (point.phase - phase).abs();
            gaussian(distance.min(30.0 - distance), MONTH_WIDTH)
        })
    }

    fn rebound(&self, follows_closure: bool) -> f64 {
        if follows_closure { self.smooth(REBOUND, 1.0, |point| f64::from(point.follows_closure)) } else { 0.0 }
    }

    /// The kernel-weighted mean of what the other terms leave unexplained.
    fn smooth(&self, term: usize, prior: f64, kernel: impl Fn(&Point) -> f64) -> f64 {
        let pair = |point: &Point| (kernel(point) * point.size * point.huber, point.residual() + point.terms[term]);
        weighted_mean(self.points.iter().map(pair), prior)
    }
}

/// The day of the month, scaled to 30 days so that month ends line up.
fn phase(date: Date) -> f64 {
    30.0 * f64::from(date.day() - 1) / f64::from(date.days_in_month())
}
