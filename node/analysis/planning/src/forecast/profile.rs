//! Intraday profiles: each interval's fraction of a weekday's calls.
//!
//! Weekdays with a similar shape are pooled to estimate the fine detail. Each weekday then applies its own smoothed
//! deviation from the pooled profile.

use super::history::{Day, History, YEAR_DAYS};
use super::volume::Volume;
use super::{decay, gaussian, median, robust_deviation, weekday, weighted_mean};

const HALF_LIFE_DAYS: f64 = 42.0;
/// Fractions are winsorised at this many standard deviations from their median.
const CLIP: f64 = 1.5;
/// The width of the smoothing kernel within a day, in minutes.
const SMOOTHING_MINUTES: f64 = 20.0;
/// The width of the kernel that weights other weekdays by similarity, as an L1 distance between profiles.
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
    fractions: Vec<f64>,
    smoothed: Vec<f64>,
    /// The sum of its days' weights.
    days: f64,
    daily_calls: f64,
}

/// Fits a profile for each weekday, Monday first. Each sums to 1, or to 0 if the weekday has no calls.
pub fn fit(history: &History, volume: &Volume, interval_min: u16) -> [Vec<f64>; 7] {
    let age_max = days_since_shape_change(history, interval_min).unwrap_or(YEAR_DAYS);
    let all: [Observed; 7] = std::array::from_fn(|index| observe(history, volume, index, interval_min, age_max));
    all.each_ref().map(|observed| {
        if observed.days <= 0.0 {
            return observed.fractions.clone();
        }
        let weights = all
            .each_ref()
            .map(|other| other.days * gaussian(distance(&observed.smoothed, &other.smoothed), SIMILARITY));
        let pool = |slot: usize| {
            let fraction = weighted_mean(weights.into_iter().zip(all.iter().map(|other| other.fractions[slot])), 0.0);
            let is_closed =
                observed.fractions[slot] <= 0.0 && fraction * observed.days * observed.daily_calls > CLOSED_CALLS;
            if is_closed { 0.0 } else { fraction }
        };
        let pooled: Vec<f64> = (0..observed.fractions.len()).map(pool).collect();
        let credibility = observed.days / (observed.days + PRIOR_DAYS + PRIOR_CALLS / observed.daily_calls);
        let ratios = observed
            .smoothed
            .iter()
            .zip(smooth(&pooled, interval_min))
            .map(|(observed, pooled)| observed / pooled.max(1e-12));
        normalised(
            pooled.iter().zip(ratios).map(|(fraction, ratio)| fraction * (1.0 + credibility * (ratio - 1.0))).collect(),
        )
    })
}

/// Days since the intraday shape last changed, if it did.
fn days_since_shape_change(history: &History, interval_min: u16) -> Option<f64> {
    let shape = |week: &[Day]| {
        let days: Vec<&Day> = week.iter().filter(|day| history.is_normal(day)).collect();
        let sums = (0..days.first()?.calls.len()).map(|slot| days.iter().map(|day| day.calls[slot]).sum());
        Some((week[0].age + 1.0, smooth(&normalised(sums.collect()), interval_min)))
    };
    let weeks: Vec<(f64, Vec<f64>)> = history.days.rchunks_exact(7).take(26).filter_map(shape).collect();
    let typical = median(weeks.windows(2).map(|pair| distance(&pair[0].1, &pair[1].1)))?;
    // The middle week may contain the change.
    let changed = weeks.windows(5).find(|window| {
        let min = CHANGE_DISTANCES * typical.max(distance(&window[0].1, &window[1].1)).max(0.01);
        window[..2].iter().all(|new| window[3..].iter().all(|old| distance(&new.1, &old.1) > min))
    })?;
    let is_new = 4.0 * distance(&changed[2].1, &changed[1].1) < distance(&changed[2].1, &changed[3].1);
    Some(changed[1 + usize::from(is_new)].0)
}

fn distance(left: &[f64], right: &[f64]) -> f64 {
    left.iter().zip(right).map(|(a, b)| (a - b).abs()).sum()
}

fn observe(history: &History, volume: &Volume, index: usize, interval_min: u16, age_max: f64) -> Observed {
    let days = history.days.iter().filter(|day| weekday(day.date) == index && history.is_normal(day));
    let mut days: Vec<&Day> = days.collect();
    days.drain(..days.partition_point(|day| day.age >= age_max).min(days.len().saturating_sub(1)));
    let weights: Vec<f64> = days.iter().map(|day| volume.weight(day.date) * decay(day.age, HALF_LIFE_DAYS)).collect();
    let daily_calls = history.typical[index].total.max(1.0);
    let fraction = |slot: usize| {
        let fractions = || days.iter().map(move |day| day.calls[slot] / day.total);
        let recent = || fractions().rev().take(12);
        let centre = median(recent()).unwrap_or(0.0);
        let poisson = (centre * daily_calls + 1.0).sqrt() / daily_calls;
        let radius = CLIP * robust_deviation(recent().map(|value| value - centre)).max(poisson);
        let clipped = fractions().map(|value| value.clamp(centre - radius, centre + radius));
        weighted_mean(weights.iter().copied().zip(clipped), 0.0)
    };
    let slots = history.days.first().map_or(0, |day| day.calls.len());
    let fractions = normalised((0..slots).map(fraction).collect());
    Observed { smoothed: smooth(&fractions, interval_min), fractions, days: weights.iter().sum(), daily_calls }
}

fn smooth(fractions: &[f64], interval_min: u16) -> Vec<f64> {
    let width = SMOOTHING_MINUTES / f64::from(interval_min);
    let radius = (4.0 * width) as usize;
    let around = |slot: usize| {
        let near = slot.saturating_sub(radius)..fractions.len().min(slot + radius + 1);
        weighted_mean(near.map(|other| (gaussian(slot.abs_diff(other) as f64, width), fractions[other])), 0.0)
    };
    (0..fractions.len()).map(around).collect()
}

fn normalised(fractions: Vec<f64>) -> Vec<f64> {
    let sum = fractions.iter().sum::<f64>().max(f64::MIN_POSITIVE);
    fractions.into_iter().map(|fraction| fraction / sum).collect()
}
