//! Intraday profiles: each interval's fraction of a weekday's calls.
//!
//! The fine structure is pooled over weekdays of a similar shape; each keeps its own smoothed deviation from that.

use super::history::{Day, History, YEAR_DAYS};
use super::volume::Volume;
use super::{decay, gaussian, median, robust_deviation, weekday, weighted_mean};

const HALF_LIFE_DAYS: f64 = 42.0;
/// Fractions are winsorised at this many standard deviations from their median.
const CLIP: f64 = 1.5;
/// The kernel width within a day.
const SMOOTHING_MIN: f64 = 20.0;
/// The kernel width between profiles, as their L1 distance.
const SIMILARITY: f64 = 0.14;
/// The prior weight of the pooled profile: in days, and in calls for small queues.
const PRIOR_DAYS: f64 = 0.5;
const PRIOR_CALLS: f64 = 300.0;
/// An interval is closed on a weekday if it had no calls where the pooled profile expects this many.
const CLOSED_CALLS: f64 = 3.0;
/// The shape has changed if weeks differ by this multiple of the median week-to-week distance.
const CHANGE_DISTANCES: f64 = 2.2;

/// One weekday's observed profile, before pooling.
struct Observed {
    shares: Vec<f64>,
    smoothed: Vec<f64>,
    /// The sum of its days' weights.
    days: f64,
    daily_calls: f64,
}

/// The profiles from Monday on. Each sums to 1, or to 0 if the weekday has no calls.
pub fn fit(history: &History, volume: &Volume, interval_min: u16) -> [Vec<f64>; 7] {
    let age_max = shape_age(history, interval_min).unwrap_or(YEAR_DAYS);
    let all: [Observed; 7] = std::array::from_fn(|index| observe(history, volume, index, interval_min, age_max));
    all.each_ref().map(|own| {
        if own.days <= 0.0 {
            return own.shares.clone();
        }
        let weights =
            all.each_ref().map(|other| other.days * gaussian(distance(&own.smoothed, &other.smoothed), SIMILARITY));
        let pool = |slot: usize| {
            let share = weighted_mean(weights.into_iter().zip(all.iter().map(|other| other.shares[slot])), 0.0);
            let is_closed = own.shares[slot] <= 0.0 && share * own.days * own.daily_calls > CLOSED_CALLS;
            if is_closed { 0.0 } else { share }
        };
        let pooled: Vec<f64> = (0..own.shares.len()).map(pool).collect();
        let trust = own.days / (own.days + PRIOR_DAYS + PRIOR_CALLS / own.daily_calls);
        let ratios =
            own.smoothed.iter().zip(smooth(&pooled, interval_min)).map(|(own, pooled)| own / pooled.max(1e-12));
        normalised(pooled.iter().zip(ratios).map(|(share, ratio)| share * (1.0 + trust * (ratio - 1.0))).collect())
    })
}

/// Days since the intraday shape last changed, if it did.
fn shape_age(history: &History, interval_min: u16) -> Option<f64> {
    let shape = |week: &[Day]| {
        let days: Vec<&Day> = week.iter().filter(|day| history.is_normal(day)).collect();
        let sums = (0..days.first()?.calls.len()).map(|slot| days.iter().map(|day| day.calls[slot]).sum());
        Some((week[0].age + 1.0, smooth(&normalised(sums.collect()), interval_min)))
    };
    let weeks: Vec<(f64, Vec<f64>)> = history.days.rchunks_exact(7).take(26).filter_map(shape).collect();
    let usual = median(weeks.windows(2).map(|pair| distance(&pair[0].1, &pair[1].1)))?;
    // The middle week may contain the change.
    let changed = weeks.windows(5).find(|five| {
        let least = CHANGE_DISTANCES * usual.max(distance(&five[0].1, &five[1].1)).max(0.01);
        five[..2].iter().all(|new| five[3..].iter().all(|old| distance(&new.1, &old.1) > least))
    })?;
    let is_new = 4.0 * distance(&changed[2].1, &changed[1].1) < distance(&changed[2].1, &changed[3].1);
    Some(changed[1 + usize::from(is_new)].0)
}

fn distance(one: &[f64], other: &[f64]) -> f64 {
    one.iter().zip(other).map(|(one, other)| (one - other).abs()).sum()
}

fn observe(history: &History, volume: &Volume, index: usize, interval_min: u16, age_max: f64) -> Observed {
    let days = history.days.iter().filter(|day| weekday(day.date) == index && history.is_normal(day));
    let mut days: Vec<&Day> = days.collect();
    days.drain(..days.partition_point(|day| day.age >= age_max).min(days.len().saturating_sub(1)));
    let weights: Vec<f64> = days.iter().map(|day| volume.weight(day.date) * decay(day.age, HALF_LIFE_DAYS)).collect();
    let daily_calls = history.typical[index].total.max(1.0);
    let share = |slot: usize| {
        let shares = || days.iter().map(move |day| day.calls[slot] / day.total);
        let recent = || shares().rev().take(12);
        let centre = median(recent()).unwrap_or(0.0);
        let poisson = (centre * daily_calls + 1.0).sqrt() / daily_calls;
        let reach = CLIP * robust_deviation(recent().map(|share| share - centre)).max(poisson);
        let clipped = shares().map(|share| share.clamp(centre - reach, centre + reach));
        weighted_mean(weights.iter().copied().zip(clipped), 0.0)
    };
    let slots = history.days.first().map_or(0, |day| day.calls.len());
    let shares = normalised((0..slots).map(share).collect());
    Observed { smoothed: smooth(&shares, interval_min), shares, days: weights.iter().sum(), daily_calls }
}

fn smooth(shares: &[f64], interval_min: u16) -> Vec<f64> {
    let width = SMOOTHING_MIN / f64::from(interval_min);
    let reach = (4.0 * width) as usize;
    let around = |slot: usize| {
        let near = slot.saturating_sub(reach)..shares.len().min(slot + reach + 1);
        weighted_mean(near.map(|other| (gaussian(slot.abs_diff(other) as f64, width), shares[other])), 0.0)
    };
    (0..shares.len()).map(around).collect()
}

fn normalised(shares: Vec<f64>) -> Vec<f64> {
    let sum = shares.iter().sum::<f64>().max(f64::MIN_POSITIVE);
    shares.into_iter().map(|share| share / sum).collect()
}
