//! Customer segmentation. The site's rules derive each customer's missing key fields, computed values and segments, and
//! from these a tier and an offer.
//!
//! | module | purpose |
//! |---|---|
//! | `resegment` | re-segments all customers in batches, outside `apply` |
//! | `distribution` | finds the thresholds of percentile segments |
//! | `counts` | aggregate customer counts |
//! | `names` | exposes the derived data to formulas |
//!
//! Values are computed first, then segments in configuration order, so a segment's rule may use all values and all
//! earlier segments. `apply` and the re-segmentation job share [`SegmentationRules`], so they agree.

mod counts;
mod distribution;
mod names;
mod resegment;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

pub use self::counts::{ProfileCounts, client_counts, counts_key, total_counts};
use self::distribution::ValueDistributions;
pub use self::distribution::{Threshold, Thresholds};
pub use self::names::{BaseSchema, SEGMENTS};
pub(in crate::crm) use self::names::{add_derived_names, derived_value};
pub use self::resegment::{
    SegmentationBatch, SegmentationRound, SegmentationRow, SegmentationStep, SegmentedCustomer, ThresholdScan,
    applied_index, customers_in_segment, read_segmentation, segment_key, segmentation_key,
};
use super::facts::{CustomerFacts, RequiredFacts};
use super::formula::{Date, Formula, Number, Value, ZonedClock};
use super::{Customer, FieldSpec};
use crate::limits;
use crate::ports::RowsRead;
use crate::site::{SegmentSpec, Site, ValueSpec};
use crate::time::TimeMs;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[serde(rename = "CustomerStanding")]
pub struct DerivedProfile {
    /// Missing key fields, in configuration order.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub missing: Vec<String>,
    /// Populated key fields that still need confirmation, in configuration order.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub unconfirmed: Vec<String>,
    /// Computed values, by name. Those that evaluate to missing are omitted.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub values: BTreeMap<String, DerivedValue>,
    /// The names of the customer's segments.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub segments: BTreeSet<String>,
    /// The tier derived from the segments. A manually set tier takes precedence.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub tier: Option<String>,
    /// The segment whose offer is shown in the screen pop.
    #[serde(rename = "strategy", skip_serializing_if = "crate::encoding::is_default")]
    pub offer_segment: Option<String>,
}

impl DerivedProfile {
    /// True if all key fields are populated, and confirmed where required.
    pub fn is_complete(&self) -> bool {
        self.missing.is_empty() && self.unconfirmed.is_empty()
    }
}

/// A computed value in its stored form.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Worth")]
pub enum DerivedValue {
    Number(Number),
    Text(String),
    /// Days since 1970-01-01.
    Day(i32),
    #[serde(rename = "Yes")]
    Bool(bool),
}

impl DerivedValue {
    /// Converts a formula's result; `None` if it is missing or of a type that is not stored.
    fn from_value(value: &Value<'_>, clock: &ZonedClock<'_>) -> Option<Self> {
        Some(match value {
            Value::Number(number) => Self::Number(*number),
            Value::Text(text) => Self::Text(text.chars().take(limits::DERIVED_VALUE_CHARS).collect()),
            Value::Date(date) => Self::Day(clock.day(*date)),
            Value::Bool(flag) => Self::Bool(*flag),
            Value::Missing | Value::List(_) | Value::Span(_) => return None,
        })
    }

    /// Converts it back to a formula value.
    pub fn value(&self) -> Value<'_> {
        match self {
            Self::Number(number) => Value::Number(*number),
            Self::Text(text) => Value::Text(text.as_str().into()),
            Self::Day(day) => Value::Date(Date::Day(*day)),
            Self::Bool(flag) => Value::Bool(*flag),
        }
    }

    /// False for 0 and `no`; true for any other value.
    pub fn is_truthy(&self) -> bool {
        match self {
            Self::Number(number) => *number != Number::default(),
            Self::Bool(flag) => *flag,
            Self::Text(_) | Self::Day(_) => true,
        }
    }

    pub fn display(&self) -> String {
        match self {
            Self::Text(text) => text.clone(),
            // A calendar day does not depend on the time zone.
            Self::Number(_) | Self::Day(_) | Self::Bool(_) => self.value().display(&ZonedClock::utc(TimeMs(0))),
        }
    }
}

named_enum! {
    /// A customer's response to an offer.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum OfferResult {
        #[serde(rename = "Taken")]
        Accepted = "taken",
        Declined = "declined",
    }
}

/// The last offer that a customer responded to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Offered")]
pub struct LastOffer {
    pub segment: String,
    pub result: OfferResult,
    /// When the response was recorded.
    pub at: TimeMs,
}

impl Customer {
    /// The manually set tier, or else the one derived from the segments.
    pub fn tier(&self) -> Option<&str> {
        let manual = self.profile.tier.as_deref();
        manual.or(self.derived.tier.as_deref())
    }
}

#[derive(Clone, Debug)]
pub struct SegmentationRules<'s> {
    site: &'s Site,
    values: Vec<&'s ValueSpec>,
    required: RequiredFacts,
    /// The minimum value for each percentile segment, by segment name.
    cutoffs: BTreeMap<&'s str, Number>,
}

impl<'s> SegmentationRules<'s> {
    /// A site's rules, with the thresholds from the last full scan.
    pub fn new(site: &'s Site, thresholds: &Thresholds) -> Self {
        let (values, segments) = (site.computed_values(), &site.segmentation.segments);
        let rules = segments.iter().filter_map(|segment| segment.when.as_ref());
        let formulas = values.iter().map(|value| &value.formula);
        let required = RequiredFacts::for_formulas(site, formulas.chain(rules));
        let cutoffs = segments.iter().filter_map(|segment| {
            let threshold = thresholds.get(&segment.name)?;
            // The value's formula may have changed since the threshold was computed.
            let value_spec = values.iter().find(|value| value.name == segment.by)?;
            (threshold.formula == value_spec.formula.text()).then_some((segment.name.as_str(), threshold.min))
        });
        Self { site, required, cutoffs: cutoffs.collect(), values }
    }

    /// Skips loading records, contacts, cases and tasks, which a new customer cannot have yet.
    #[must_use]
    pub fn for_new_customers(self) -> Self {
        let required = RequiredFacts { links: self.required.links, ..RequiredFacts::default() };
        Self { required, ..self }
    }

    /// Also loads the facts that `formula` requires.
    #[must_use]
    pub fn with_formula(mut self, formula: &Formula) -> Self {
        let RequiredFacts { kinds, contacts, cases, tasks, links } = RequiredFacts::for_formulas(self.site, [formula]);
        self.required.kinds.extend(kinds);
        self.required.contacts |= contacts;
        self.required.cases |= cases;
        self.required.tasks |= tasks;
        self.required.links |= links;
        self
    }

    pub fn site(&self) -> &'s Site {
        self.site
    }

    /// True if any segment is limited to a top percentile.
    pub fn has_percentile_segments(&self) -> bool {
        let mut segments = self.site.segmentation.segments.iter();
        segments.any(|segment| segment.top_percent.is_some())
    }

    /// Loads a customer's facts, and recomputes the values and segments from scratch.
    pub fn facts(&self, rows: &(impl RowsRead + ?Sized), mut customer: Customer, now: TimeMs) -> CustomerFacts<'s> {
        let fields = &self.site.records.customer_fields;
        customer.derived = DerivedProfile {
            missing: names_of(customer.profile.missing_fields(fields)),
            unconfirmed: names_of(customer.unconfirmed_fields(fields, now)),
            ..DerivedProfile::default()
        };
        let clock = self.site.clock(now);
        let mut facts = CustomerFacts::load(rows, self.site, customer, &self.required);
        let mut values = BTreeMap::new();
        for spec in &self.values {
            let computed = DerivedValue::from_value(&spec.formula.eval(&facts, &clock), &clock);
            values.extend(computed.map(|computed| (spec.name.clone(), computed)));
        }
        facts.customer.derived.values = values;
        for spec in &self.site.segmentation.segments {
            if meets_condition(spec, &facts, &clock) && self.meets_threshold(spec, &facts) {
                let segments = &mut facts.customer.derived.segments;
                segments.insert(spec.name.clone());
            }
        }
        facts
    }

    pub fn derive_profile(&self, rows: &(impl RowsRead + ?Sized), customer: Customer, now: TimeMs) -> DerivedProfile {
        self.segmented(rows, customer, now).derived
    }

    /// Returns the customer with a recomputed derived profile.
    pub fn segmented(&self, rows: &(impl RowsRead + ?Sized), customer: Customer, now: TimeMs) -> Customer {
        let mut customer = self.facts(rows, customer, now).customer;
        let derived = &mut customer.derived;
        let segments = self.site.segmentation.segments.iter();
        let segments: Vec<&SegmentSpec> = segments.filter(|segment| derived.segments.contains(&segment.name)).collect();
        derived.tier = segments.iter().find_map(|segment| segment.tier.clone());
        let offer = segments.iter().find(|segment| !segment.offer.is_empty());
        derived.offer_segment = offer.map(|segment| segment.name.clone());
        customer
    }

    /// True unless this is a percentile segment and the customer is below its threshold.
    fn meets_threshold(&self, spec: &SegmentSpec, facts: &CustomerFacts<'_>) -> bool {
        if spec.top_percent.is_none() {
            return true;
        }
        let min = self.cutoffs.get(spec.name.as_str());
        numeric_value(facts, &spec.by).zip(min.copied()).is_some_and(|(value, min)| value >= min)
    }

    /// Adds a customer's value to the distribution of each percentile segment whose condition the customer meets.
    fn sample(
        &self,
        rows: &(impl RowsRead + ?Sized),
        customer: Customer,
        now: TimeMs,
        distributions: &mut ValueDistributions,
    ) {
        let facts = self.facts(rows, customer, now);
        let clock = self.site.clock(now);
        let segments = self.site.segmentation.segments.iter();
        for spec in segments.filter(|segment| segment.top_percent.is_some()) {
            if meets_condition(spec, &facts, &clock) {
                distributions.add(&spec.name, numeric_value(&facts, &spec.by));
            }
        }
    }

    /// Computes thresholds from the distributions. A threshold from `before` that is still close enough is kept, so
    /// that customers do not flap between segments from day to day.
    fn thresholds(&self, distributions: &ValueDistributions, before: &Thresholds) -> Thresholds {
        let segments = self.site.segmentation.segments.iter();
        let thresholds = segments.filter_map(|segment| {
            let percent = segment.top_percent?;
            let value = self.values.iter().find(|value| value.name == segment.by)?;
            let formula = value.formula.text().to_owned();
            let before = before.get(&segment.name);
            let before = before.filter(|before| before.formula == formula);
            let cutoff = distributions.cutoff(&segment.name, percent, before.map(|before| before.min))?;
            Some((segment.name.clone(), Threshold { formula, min: cutoff }))
        });
        thresholds.collect()
    }
}

/// True if a customer meets a segment's condition.
fn meets_condition(spec: &SegmentSpec, facts: &CustomerFacts<'_>, clock: &ZonedClock<'_>) -> bool {
    let condition = spec.when.as_ref();
    condition.is_none_or(|condition| condition.matches(facts, clock))
}

/// A customer's computed value, if it is numeric.
fn numeric_value(facts: &CustomerFacts<'_>, name: &str) -> Option<Number> {
    match facts.customer.derived.values.get(name)? {
        DerivedValue::Number(number) => Some(*number),
        DerivedValue::Text(_) | DerivedValue::Day(_) | DerivedValue::Bool(_) => None,
    }
}

fn names_of(fields: Vec<&FieldSpec>) -> Vec<String> {
    let names = fields.into_iter().map(|field| field.name.clone());
    names.collect()
}
