//! Computes the threshold of a percentile segment, such as the top fifth.
//!
//! Values are counted in a log-linear histogram, so nothing is stored per customer. With 64 buckets per power of two,
//! the threshold's relative error is below two percent.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::crm::formula::Number;

/// The significant bits of a value that select its bucket.
const BITS: u32 = 7;
/// Hysteresis: a threshold is kept while the fraction that it selects is within 1/N of the target fraction.
const STABLE: u64 = 10;

/// The threshold of a percentile segment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Threshold {
    /// The source text of the ranked value's formula.
    pub formula: String,
    /// The lowest value in the segment.
    pub least: Number,
}

/// Thresholds by segment name.
pub type Thresholds = BTreeMap<String, Threshold>;

/// A histogram bucket.
#[derive(Clone, Copy, Debug)]
struct Class {
    customers: u64,
    least: Number,
}

/// The values of the candidates for one segment.
#[derive(Clone, Debug, Default)]
struct Spread {
    customers: u64,
    classes: BTreeMap<i64, Class>,
}

/// A histogram per segment name.
#[derive(Clone, Debug, Default)]
pub struct ValueDistributions(BTreeMap<String, Spread>);

/// A value's bucket index, which is monotonic in the value.
fn class_of(value: Number) -> i64 {
    let size = value.0.unsigned_abs();
    let shift = (u64::BITS - size.leading_zeros()).saturating_sub(BITS);
    let class = (u64::from(shift) << BITS) + (size >> shift);
    i64::try_from(class).unwrap_or(i64::MAX) * value.0.signum()
}

impl Spread {
    fn add(&mut self, value: Option<Number>) {
        self.customers += 1;
        let Some(value) = value else {
            return;
        };
        let class = self.classes.entry(class_of(value)).or_insert(Class { customers: 0, least: value });
        class.customers += 1;
        class.least = class.least.min(value);
    }

    /// The distance of a customer count from the target share, in hundredths of a customer.
    fn distance(&self, customers: u64, percent: u64) -> u128 {
        let wanted = u128::from(self.customers) * u128::from(percent);
        (u128::from(customers) * 100).abs_diff(wanted)
    }

    /// The threshold that selects about `percent` % of the candidates. Equal values are never split.
    fn least(&self, percent: u64, before: Option<Number>) -> Option<Number> {
        if let Some(before) = before {
            let first = class_of(before);
            let above = self.classes.range(first..).map(|(_, class)| class.customers);
            let wanted = u128::from(self.customers) * u128::from(percent);
            if self.distance(above.sum(), percent) * u128::from(STABLE) <= wanted {
                return Some(before);
            }
        }
        let (mut taken, mut least) = (0, None);
        for class in self.classes.values().rev() {
            let with = taken + class.customers;
            if self.distance(with, percent) > self.distance(taken, percent) {
                break;
            }
            (taken, least) = (with, Some(class.least));
        }
        least
    }
}

impl ValueDistributions {
    /// Records a candidate's value for a segment; `None` if the candidate has no value.
    pub fn add(&mut self, segment: &str, value: Option<Number>) {
        if let Some(spread) = self.0.get_mut(segment) {
            return spread.add(value);
        }
        let mut spread = Spread::default();
        spread.add(value);
        self.0.insert(segment.to_owned(), spread);
    }

    /// The threshold that selects `percent` % of a segment's candidates. `before` is kept if it is still close enough.
    /// `None` if no candidate qualifies.
    pub fn cutoff(&self, segment: &str, percent: u64, before: Option<Number>) -> Option<Number> {
        self.0.get(segment)?.least(percent, before)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spreads(values: impl Iterator<Item = i64>) -> ValueDistributions {
        let mut spreads = ValueDistributions::default();
        for value in values {
            let value = Some(value).filter(|value| *value >= 0);
            spreads.add("best", value.map(Number::from_int));
        }
        spreads
    }

    #[test]
    fn greater_values_have_greater_classes() {
        let sizes = (0..63).map(|bit| 1_i64 << bit);
        let sizes = sizes.flat_map(|size| [size - 1, size, size + size / 3]);
        let mut values: Vec<i64> = sizes.flat_map(|size| [size, -size]).collect();
        values.sort_unstable();
        let classes: Vec<i64> = values.iter().map(|value| class_of(Number(*value))).collect();
        assert!(classes.is_sorted(), "{classes:?}");
        assert_ne!(class_of(Number(64)), class_of(Number(65)));
    }

    #[test]
    fn the_best_fifth_is_a_fifth() {
        for (what, values, wanted) in [
            ("distinct values", (1..=1_000).collect::<Vec<i64>>(), 790..=810),
            ("mostly zero", [vec![0; 900], vec![5; 100]].concat(), 5..=5),
            ("mostly missing", [vec![-1; 80], vec![7; 20]].concat(), 7..=7),
        ] {
            let least = spreads(values.into_iter()).cutoff("best", 20, None);
            let least = least.expect(what);
            let is_wanted = Number::from_int(*wanted.start()) <= least && least <= Number::from_int(*wanted.end());
            assert!(is_wanted, "{what}: {least}");
        }
        let alike = spreads([3; 100].into_iter());
        assert_eq!(alike.cutoff("best", 20, None), None, "equal values have no top fifth");
    }

    #[test]
    fn the_bound_stays_while_it_does_well() {
        let before = Some(Number::from_int(800));
        let grown = spreads(1..=1_010);
        assert_eq!(grown.cutoff("best", 20, before), before);
        let other = spreads(1..=2_000).cutoff("best", 20, before);
        assert!(other > Some(Number::from_int(1_500)), "{other:?}");
    }
}
