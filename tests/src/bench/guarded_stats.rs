//! Percentiles and ratios that are suppressed where they would mislead.

use std::fmt;

/// The minimum number of samples above a percentile for it to be reported.
pub(super) const TAIL_SAMPLES: usize = 10;
/// The CPU utilisation from which a server counts as saturated.
pub(super) const SATURATED: f64 = 0.7;

/// A result, or why there is none. It formats like a number, or as `n/a` with the reason.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum MetricValue {
    /// A finite number.
    Value(f64),
    /// A percentile of only this many samples.
    TooFewSamples(usize),
    /// A ratio against a saturated peer.
    Saturated,
    /// Not measured, or divided by zero.
    Undefined,
}

impl MetricValue {
    /// The number, unless it was suppressed.
    pub fn value(self) -> Option<f64> {
        match self {
            Self::Value(value) => Some(value),
            _ => None,
        }
    }

    /// Combines two results; if either is suppressed, so is the combination.
    pub fn zip_with(self, other: Self, combine: impl FnOnce(f64, f64) -> f64) -> Self {
        match (self, other) {
            (Self::Value(left), Self::Value(right)) => combine(left, right).into(),
            (Self::Value(_), suppressed) | (suppressed, _) => suppressed,
        }
    }
}

impl From<f64> for MetricValue {
    fn from(value: f64) -> Self {
        if value.is_finite() { Self::Value(value) } else { Self::Undefined }
    }
}

impl fmt::Display for MetricValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Value(value) => fmt::Display::fmt(value, f),
            Self::TooFewSamples(count) => write!(f, "n/a ({count} samples)"),
            Self::Saturated => f.write_str("n/a (saturated)"),
            Self::Undefined => f.write_str("n/a"),
        }
    }
}

/// The nearest-rank percentile. p50 needs 20 samples, p90 100 and p99 1,000.
pub fn percentile(samples: &[f64], percent: usize) -> MetricValue {
    assert!((50..100).contains(&percent), "p{percent} is unsupported");
    let rank = (samples.len() * percent).div_ceil(100);
    if samples.len() - rank < TAIL_SAMPLES {
        return MetricValue::TooFewSamples(samples.len());
    }
    let mut sorted = samples.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted[rank - 1].into()
}

/// The load on the comparison server (the peer) during a measurement.
#[derive(Clone, Copy, Debug)]
pub enum Load {
    /// The workload saturates every server on purpose.
    Saturation,
    /// The offered load is fixed.
    Fixed {
        /// Utilisation of the cores available to the peer, from 0 to 1, including load generators on them.
        busy: f64,
        /// Whether it failed calls, or dropped packets or recorded audio.
        dropped: bool,
    },
}

impl Load {
    /// Whether the peer was saturated by a load that it was meant to sustain.
    pub fn is_overloaded(self) -> bool {
        match self {
            Self::Saturation => false,
            Self::Fixed { busy, dropped } => dropped || !(0.0..SATURATED).contains(&busy),
        }
    }
}

/// `ours` divided by `peer`, unless the peer was overloaded.
pub fn ratio(ours: impl Into<MetricValue>, peer: impl Into<MetricValue>, peer_load: Load) -> MetricValue {
    if peer_load.is_overloaded() {
        return MetricValue::Saturated;
    }
    ours.into().zip_with(peer.into(), |ours, peer| ours / peer)
}

/// The median of repeated runs, or NaN without any. For samples of a distribution, use [`percentile`].
pub fn median(runs: &[f64]) -> f64 {
    let mut sorted = runs.to_vec();
    sorted.sort_by(f64::total_cmp);
    match sorted.len() {
        0 => f64::NAN,
        count => f64::midpoint(sorted[(count - 1) / 2], sorted[count / 2]),
    }
}

/// The largest sample, or NaN without any.
pub fn maximum(samples: &[f64]) -> f64 {
    samples.iter().copied().fold(f64::NAN, f64::max)
}

/// The number of rounds that [`effect`] needs. With five, noise alone makes all rounds agree on the direction in only
/// one run out of 16.
pub const EFFECT_ROUNDS: usize = 5;

/// Formats the effect of a change as the ratio of the medians with and without it, followed by the range of the
/// per-round ratios. If that range includes 1, the effect is reported as within noise, with only the range.
pub fn effect(with: &[f64], without: &[f64]) -> String {
    assert_eq!(with.len(), without.len(), "rounds are paired");
    let ratios = with.iter().zip(without).map(|(a, b)| a / b);
    let ratios: Vec<f64> = ratios.filter(|ratio| ratio.is_finite()).collect();
    if ratios.len() < EFFECT_ROUNDS.max(with.len()) {
        return format!("n/a ({} valid rounds)", ratios.len());
    }
    let (low, high) = (ratios.iter().copied().fold(f64::NAN, f64::min), maximum(&ratios));
    if (low..=high).contains(&1.0) {
        return format!("within noise ({low:.2}–{high:.2})");
    }
    format!("{:.2} ({low:.2}–{high:.2})", median(with) / median(without))
}

/// The median of each round's percentile, unless one of them is suppressed.
pub fn median_percentile(rounds: &[Vec<f64>], percent: usize) -> MetricValue {
    percentiles(rounds, percent).map_or_else(|suppressed| suppressed, |values| median(&values).into())
}

/// The [`effect`] of a change on p99, computed from each round's p99.
pub fn p99_effect(with: &[Vec<f64>], without: &[Vec<f64>]) -> String {
    match (percentiles(with, 99), percentiles(without, 99)) {
        (Ok(with), Ok(without)) => effect(&with, &without),
        (Err(suppressed), _) | (_, Err(suppressed)) => suppressed.to_string(),
    }
}

fn percentiles(rounds: &[Vec<f64>], percent: usize) -> Result<Vec<f64>, MetricValue> {
    let results = rounds.iter().map(|samples| percentile(samples, percent));
    results.map(|result| result.value().ok_or(result)).collect()
}
