//! Customer segmentation: computed values, segments and per-tier service settings.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::{Deserialize, Serialize};

use super::Site;
use crate::crm::formula::{Formula, Type};
use crate::ids::BlobId;

/// The site's segmentation settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[serde(rename = "StandingSpec")]
pub struct SegmentationSpec {
    /// In configuration order.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub segments: Vec<SegmentSpec>,
    /// The site's computed values, in configuration order. [`Site::computed_values`] adds the built-in ones.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub values: Vec<ValueSpec>,
    /// Service settings other than the weight, by tier name.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub tiers: BTreeMap<String, TierSpec>,
}

/// A customer segment. A customer may belong to several.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SegmentSpec {
    /// Its name in commands and formulas.
    pub name: String,
    pub title: String,
    /// The condition for belonging to the segment; `None` matches all customers.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub when: Option<Formula>,
    /// Keeps only this top percentage of the matching customers, ranked by `by`.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub top_percent: Option<u64>,
    /// The computed value by which `top_percent` ranks customers; may be empty without `top_percent`.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub by: String,
    /// The tier of its customers. The first matching segment with a tier wins.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub tier: Option<String>,
    /// The offer or handling hint shown to agents; may be empty. The first matching segment with an offer wins.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub offer: String,
    /// The agent script shown with the offer, overriding the queue's.
    #[serde(rename = "guide", skip_serializing_if = "crate::encoding::is_default")]
    pub agent_script: Option<String>,
}

/// A value computed for each customer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValueSpec {
    /// Its name in formulas.
    pub name: String,
    pub title: String,
    pub formula: Formula,
    /// The formula's result type.
    pub form: ValueType,
    /// An illustrative example.
    pub example: String,
}

/// The type of a computed value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "ValueForm")]
pub enum ValueType {
    /// A number, or an amount of money.
    #[default]
    Number,
    Text,
    Date,
    #[serde(rename = "Yes")]
    YesNo,
}

impl ValueType {
    /// The value type for a formula's result type. `None` for text lists, and for durations, which change every day.
    pub fn from_type(ty: &Type) -> Option<Self> {
        match ty {
            Type::Number => Some(Self::Number),
            Type::Text | Type::Choice(_) => Some(Self::Text),
            Type::Date => Some(Self::Date),
            Type::Bool => Some(Self::YesNo),
            Type::List | Type::Span => None,
        }
    }

    pub fn formula_type(self) -> Type {
        match self {
            Self::Number => Type::Number,
            Self::Text => Type::Text,
            Self::Date => Type::Date,
            Self::YesNo => Type::Bool,
        }
    }
}

/// The service settings of a customer tier.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TierSpec {
    /// How long a customer waits for their assigned agent before others may answer, in ms; `None` uses the queue's
    /// setting.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub own_agent_ms: Option<u64>,
    /// The answer-time target, in ms. Without it, the tier has no statistics.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub goal_ms: Option<u64>,
    /// Played on entering a queue, overriding any other greeting.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub greeting: Option<BlobId>,
}

/// The built-in RFM values, which a site can override by name.
fn built_in() -> &'static [ValueSpec] {
    static VALUES: LazyLock<[ValueSpec; 3]> = LazyLock::new(|| {
        let value = |name: &str, title: &str, form, (formula, example): (&str, &str)| ValueSpec {
            name: name.to_owned(),
            title: title.to_owned(),
            formula: Formula::parse(formula).unwrap_or_default(),
            form,
            example: example.to_owned(),
        };
        [
            value("recency", "Last purchase", ValueType::Date, ("last_purchase", "the date of the latest purchase")),
            value("frequency", "Purchases", ValueType::Number, ("count(purchase)", "3 after three purchases")),
            value(
                "money",
                "Money spent",
                ValueType::Number,
                ("sum(purchase.price)", "519 after purchases of 499 and 20"),
            ),
        ]
    });
    VALUES.as_slice()
}

impl Site {
    /// All computed values: the built-in ones, then the site's.
    pub fn computed_values(&self) -> Vec<&ValueSpec> {
        let custom = &self.segmentation.values;
        let is_overridden = |name: &str| custom.iter().any(|value| value.name == name);
        let defaults = built_in().iter().filter(|value| !is_overridden(&value.name));
        defaults.chain(custom).collect()
    }

    pub fn has_computed_value(&self, name: &str) -> bool {
        let mut values = self.segmentation.values.iter().chain(built_in());
        values.any(|value| value.name == name)
    }

    pub fn segment(&self, name: &str) -> Option<&SegmentSpec> {
        self.segmentation.segments.iter().find(|segment| segment.name == name)
    }

    /// A tier's service settings; `None` if it only has a weight.
    pub fn tier_spec(&self, tier: Option<&str>) -> Option<&TierSpec> {
        self.segmentation.tiers.get(tier?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::crm::segmentation::BaseSchema;

    #[test]
    fn built_in_values_are_valid_and_overridable() {
        let mut site = Site::default();
        let names: Vec<&str> = site.computed_values().iter().map(|value| value.name.as_str()).collect();
        assert_eq!(names, ["recency", "frequency", "money"]);
        for value in site.computed_values() {
            let formula = &value.formula;
            assert!(!formula.text().is_empty(), "{} must parse", value.name);
            assert_eq!(formula.check(&BaseSchema(&site)), [], "{}", value.name);
            let form = formula.result_type(&BaseSchema(&site)).and_then(|ty| ValueType::from_type(&ty));
            assert_eq!(form, Some(value.form), "{}", value.name);
        }
        site.segmentation.values.push(ValueSpec {
            name: "money".to_owned(),
            title: "Turnover".to_owned(),
            ..ValueSpec::default()
        });
        let titles: Vec<&str> = site.computed_values().iter().map(|value| value.title.as_str()).collect();
        assert_eq!(titles, ["Last purchase", "Purchases", "Turnover"]);
    }
}
