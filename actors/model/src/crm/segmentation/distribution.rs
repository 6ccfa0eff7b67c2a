//! Computes the threshold of a percentile segment, such as the top fifth.
//!
//! Values are counted in a log-linear histogram, so nothing is stored per customer. With 64 buckets per power of two,
//! the threshold's relative error is below two percent.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::crm::formula::Number;

/// The significant bits of a value that select its bucket.
const PRECISION_BITS: u32 = 7;
/// Hysteresis: a threshold is kept while the fraction that it selects is within 1/N of the target fraction.
const HYSTERESIS_DIVISOR: u64 = 10;

/// The threshold of a percentile segment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Threshold {
    /// The source text of the ranked value's formula.
    pub formula: String,
    /// The lowest value in the segment.
    #[serde(rename = "least")]
    pub min: Number,
}

/// Thresholds by segment name.
pub type Thresholds = BTreeMap<String, Threshold>;

/// A histogram bucket.
#[derive(Clone, Copy, Debug)]
struct Bucket {
    customers: u64,
    min: Number,
}

/// The values of the candidates for one segment.
#[derive(Clone, Debug, Default)]
struct Histogram {
    customers: u64,
    buckets: BTreeMap<i64, Bucket>,
}

/// A histogram per segment name.
#[derive(Clone, Debug, Default)]
pub struct ValueDistributions(BTreeMap<String, Histogram>);

/// A value's bucket index, which is monotonic in the value.
fn bucket_of(value: Number) -> i64 {
    let magnitude = value.0.unsigned_abs();
    let shift = (u64::BITS - magnitude.leading_zeros()).saturating_sub(PRECISION_BITS);
    let bucket = (u64::from(shift) << PRECISION_BITS) + (magnitude >> shift);
    i64::try_from(bucket).unwrap_or(i64::MAX) * value.0.signum()
}

impl Histogram {
    fn add(&mut self, value: Option<Number>) {
        self.customers += 1;
        let Some(value) = value else {
            return;
        };
        let bucket = self.buckets.entry(bucket_of(value)).or_insert(Bucket { customers: 0, min: value });
        bucket.customers += 1;
        bucket.min = bucket.min.min(value);
    }

    /// The distance of a customer count from the target share, in hundredths of a customer.
    fn distance(&self, customers: u64, percent: u64) -> u128 {
        let target = u128::from(self.customers) * u128::from(percent);
        (u128::from(customers) * 100).abs_diff(target)
    }

    /// The threshold that selects about `percent` % of the candidates. Equal values are never split.
    fn cutoff(&self, percent: u64, before: Option<Number>) -> Option<Number> {
        if let Some(before) = before {
            let first = bucket_of(before);
            let above = self.buckets.range(first..).map(|(_, bucket)| bucket.customers);
            let target = u128::from(self.customers) * u128::from(percent);
            if self.distance(above.sum(), percent) * u128::from(HYSTERESIS_DIVISOR) <= target {
                return Some(before);
            }
        }
        let (mut selected, mut min) = (0, None);
        for bucket in self.buckets.values().rev() {
            let with_bucket = selected + bucket.customers;
            if self.distance(with_bucket, percent) > self.distance(selected, percent) {
                break;
            }
            (selected, min) = (with_bucket, Some(bucket.min));
        }
        min
    }
}

impl ValueDistributions {
    /// Records a candidate's value for a segment; `None` if the candidate has no value.
    pub fn add(&mut self, segment: &str, value: Option<Number>) {
        if let Some(histogram) = self.0.get_mut(segment) {
            return histogram.add(value);
        }
        let mut histogram = Histogram::default();
        histogram.add(value);
        self.0.insert(segment.to_owned(), histogram);
    }

    /// The threshold that selects `percent` % of a segment's candidates. `before` is kept if it is still close enough.
    /// `None` if no candidate qualifies.
    pub fn cutoff(&self, segment: &str, percent: u64, before: Option<Number>) -> Option<Number> {
        self.0.get(segment)?.cutoff(percent, before)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn distributions_of(values: impl Iterator<Item = i64>) -> ValueDistributions {
        let mut distributions = ValueDistributions::default();
        for value in values {
            let value = Some(value).filter(|value| *value >= 0);
            distributions.add("best", value.map(Number::from_int));
        }
        distributions
    }

    #[test]
    fn bucket_index_is_monotonic() {
        let magnitudes = (0..63).map(|bit| 1_i64 << bit);
        let magnitudes = magnitudes.flat_map(|magnitude| [magnitude - 1, magnitude, magnitude + magnitude / 3]);
        let mut values: Vec<i64> = magnitudes.flat_map(|magnitude| [magnitude, -magnitude]).collect();
        values.sort_unstable();
        let buckets: Vec<i64> = values.iter().map(|value| bucket_of(Number(*value))).collect();
        assert!(buckets.is_sorted(), "{buckets:?}");
        assert_ne!(bucket_of(Number(64)), bucket_of(Number(65)));
    }

    #[test]
    fn cutoff_selects_the_top_fifth() {
        for (label, values, expected) in [
            ("distinct values", (1..=1_000).collect::<Vec<i64>>(), 790..=810),
            ("mostly zero", [vec![0; 900], vec![5; 100]].concat(), 5..=5),
            ("mostly missing", [vec![-1; 80], vec![7; 20]].concat(), 7..=7),
        ] {
            let min = distributions_of(values.into_iter()).cutoff("best", 20, None);
            let min = min.expect(label);
            let is_in_range = Number::from_int(*expected.start()) <= min && min <= Number::from_int(*expected.end());
            assert!(is_in_range, "{label}: {min}");
        }
        let uniform = distributions_of([3; 100].into_iter());
        assert_eq!(uniform.cutoff("best", 20, None), None, "equal values have no top fifth");
    }

    #[test]
    fn cutoff_is_stable_under_small_changes() {
        let before = Some(Number::from_int(800));
        let grown = distributions_of(1..=1_010);
        assert_eq!(grown.cutoff("best", 20, before), before);
        let other = distributions_of(1..=2_000).cutoff("best", 20, before);
        assert!(other > Some(Number::from_int(1_500)), "{other:?}");
    }
}
