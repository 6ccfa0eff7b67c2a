//! Finds from which value on customers are among the best, such as the best fifth.
//!
//! Nothing is kept for each customer: values that are nearly alike are counted together. A class has 64 parts of
//! each doubling, so the bound is right to less than two percent of the value.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::crm::formula::Number;

/// Bits of a value that tell its class from the others of the same size.
const BITS: u32 = 7;
/// The bound stays as it was while it takes in a share of customers that differs by no more than this part of the
/// wanted one.
const STABLE: u64 = 10;

/// From which value on customers belong to a segment that takes only the best.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Threshold {
    /// The formula of the value, as text.
    pub formula: String,
    /// The least value of those who belong to it.
    pub least: Number,
}

/// Such bounds by the names of their segments.
pub type Thresholds = BTreeMap<String, Threshold>;

/// Values that are nearly alike.
#[derive(Clone, Copy, Debug)]
struct Class {
    customers: u64,
    least: Number,
}

/// The values of the customers who come into question for one segment.
#[derive(Clone, Debug, Default)]
struct Spread {
    customers: u64,
    classes: BTreeMap<i64, Class>,
}

/// The values of customers for several segments, by their names.
#[derive(Clone, Debug, Default)]
pub struct ValueDistributions(BTreeMap<String, Spread>);

/// The class of a value. Greater values have greater classes.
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

    /// How far so many customers are from the wanted share, in hundredths of a customer.
    fn distance(&self, customers: u64, percent: u64) -> u128 {
        let wanted = u128::from(self.customers) * u128::from(percent);
        (u128::from(customers) * 100).abs_diff(wanted)
    }

    /// The value from which on about so many in a hundred are. Those with equal values stay together.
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
    /// Notes the value of a customer who comes into question for a segment; `None` if the customer has none.
    pub fn add(&mut self, segment: &str, value: Option<Number>) {
        if let Some(spread) = self.0.get_mut(segment) {
            return spread.add(value);
        }
        let mut spread = Spread::default();
        spread.add(value);
        self.0.insert(segment.to_owned(), spread);
    }

    /// The value from which on so many in a hundred of the customers are that come into question for a segment.
    /// `before` stays if it still does well. `None` if nobody is among the best.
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
            ("all differ", (1..=1_000).collect::<Vec<i64>>(), 790..=810),
            ("most have nothing", [vec![0; 900], vec![5; 100]].concat(), 5..=5),
            ("some are not known", [vec![-1; 80], vec![7; 20]].concat(), 7..=7),
        ] {
            let least = spreads(values.into_iter()).cutoff("best", 20, None);
            let least = least.expect(what);
            let is_wanted = Number::from_int(*wanted.start()) <= least && least <= Number::from_int(*wanted.end());
            assert!(is_wanted, "{what}: {least}");
        }
        let alike = spreads([3; 100].into_iter());
        assert_eq!(alike.cutoff("best", 20, None), None, "nobody is better");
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
