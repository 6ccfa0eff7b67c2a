//! Estimates with 95 % confidence intervals, from the values of a metric in each run.

use serde::Serialize;

/// The 97.5 % quantiles of Student's t distribution with 1 to 10 degrees of freedom.
const T_QUANTILES: [f64; 10] = [12.706, 4.303, 3.182, 2.776, 2.571, 2.447, 2.365, 2.306, 2.262, 2.228];

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Estimate {
    pub value: f64,
    /// Half the width of the interval; `None` with too few runs.
    pub margin: Option<f64>,
}

impl Estimate {
    /// The mean of independent runs.
    pub fn from_runs(values: &[Option<f64>]) -> Option<Self> {
        let values: Vec<f64> = values.iter().flatten().copied().collect();
        let margin = t_scaled_deviation(&values).map(|spread| spread / (values.len() as f64).sqrt());
        (!values.is_empty()).then(|| Self::rounded(mean(&values), margin))
    }

    /// The value of the first run, an exact replay, with a margin from the bootstrap samples in the remaining runs.
    pub fn from_replay(values: &[Option<f64>]) -> Option<Self> {
        let (replay, samples) = values.split_first()?;
        let samples: Vec<f64> = samples.iter().flatten().copied().collect();
        Some(Self::rounded((*replay)?, t_scaled_deviation(&samples)))
    }

    /// The mean of replays with different random breaks. The margin is the 95 % range of a single replay.
    pub fn from_replays(values: &[Option<f64>]) -> Option<Self> {
        let values: Vec<f64> = values.iter().flatten().copied().collect();
        (!values.is_empty()).then(|| Self::rounded(mean(&values), t_scaled_deviation(&values)))
    }

    pub fn excludes_zero(self) -> bool {
        self.margin.is_some_and(|margin| self.value.abs() > margin)
    }

    fn rounded(value: f64, margin: Option<f64>) -> Self {
        let round = |number: f64| (number * 1e6).round() / 1e6;
        Self { value: round(value), margin: margin.map(round) }
    }
}

fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len() as f64
}

/// The sample standard deviation times the t quantile.
fn t_scaled_deviation(values: &[f64]) -> Option<f64> {
    let tabulated = T_QUANTILES.get(values.len().checked_sub(2)?).copied();
    let (degrees_of_freedom, mean) = (values.len() as f64 - 1.0, mean(values));
    // The Cornish-Fisher expansion is within 0.1 % beyond the table.
    let quantile = tabulated.unwrap_or(1.96 + (2.372 + 2.823 / degrees_of_freedom) / degrees_of_freedom);
    let squares: f64 = values.iter().map(|value| (value - mean) * (value - mean)).sum();
    Some(quantile * (squares / degrees_of_freedom).sqrt())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn intervals_follow_the_t_distribution() {
        let mean = Estimate::from_runs(&[Some(1.0), None, Some(3.0)]);
        assert_eq!(mean, Some(Estimate { value: 2.0, margin: Some(12.706) }));
        let replay = Estimate::from_replay(&[7.0, 1.0, 2.0, 3.0].map(Some));
        assert_eq!(replay, Some(Estimate { value: 7.0, margin: Some(4.303) }));
    }
}
