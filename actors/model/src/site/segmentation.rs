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
pub struct ProfileSpec {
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
    /// The membership condition; `None` matches all customers.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub when: Option<Formula>,
    /// Keeps only this top percentage of the matching customers, ranked by `by`.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub top_percent: Option<u64>,
    /// The value that ranks customers for `top_percent`; otherwise it may be empty.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub by: String,
    /// The tier of its customers. The first matching segment with a tier wins.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub tier: Option<String>,
    /// The offer or handling hint shown to agents; may be empty. The first matching segment with an offer wins.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub offer: String,
    /// The agent script shown with the offer, overriding the queue's.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub guide: Option<String>,
}

/// A value computed for each customer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValueSpec {
    /// Its name in formulas.
    pub name: String,
    pub title: String,
    pub formula: Formula,
    /// The formula's result type.
    pub form: ValueForm,
    /// An illustrative example.
    pub example: String,
}

/// The type of a computed value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ValueForm {
    /// A number, or an amount of money.
    #[default]
    Number,
    Text,
    Date,
    Yes,
}

impl ValueForm {
    /// The value type for a formula's result type. `None` for text lists, and for durations, which change every day.
    pub fn from_type(is: &Type) -> Option<Self> {
        match is {
            Type::Number => Some(Self::Number),
            Type::Text | Type::Choice(_) => Some(Self::Text),
            Type::Date => Some(Self::Date),
            Type::YesNo => Some(Self::Yes),
            Type::Texts | Type::Span => None,
        }
    }

    pub fn formula_type(self) -> Type {
        match self {
            Self::Number => Type::Number,
            Self::Text => Type::Text,
            Self::Date => Type::Date,
            Self::Yes => Type::YesNo,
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
            value("recency", "Last purchase", ValueForm::Date, ("last_purchase", "the date of the latest purchase")),
            value("frequency", "Purchases", ValueForm::Number, ("count(purchase)", "3 after three purchases")),
            value(
                "money",
                "Money spent",
                ValueForm::Number,
                ("sum(purchase.price)", "519 after purchases of 499 and 20"),
            ),
        ]
    });
    VALUES.as_slice()
}

impl Site {
    /// All computed values: the built-in ones, then the site's.
    pub fn computed_values(&self) -> Vec<&ValueSpec> {
        let own = &self.standing.values;
        let is_own = |name: &str| own.iter().any(|one| one.name == name);
        let others = built_in().iter().filter(|one| !is_own(&one.name));
        others.chain(own).collect()
    }

    pub fn has_computed_value(&self, name: &str) -> bool {
        let mut all = self.standing.values.iter().chain(built_in());
        all.any(|one| one.name == name)
    }

    pub fn segment(&self, name: &str) -> Option<&SegmentSpec> {
        self.standing.segments.iter().find(|one| one.name == name)
    }

    /// A tier's service settings; `None` if it only has a weight.
    pub fn tier_spec(&self, tier: Option<&str>) -> Option<&TierSpec> {
        self.standing.tiers.get(tier?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::crm::segmentation::BaseSchema;

    #[test]
    fn values_built_in_are_right_and_can_be_replaced() {
        let mut site = Site::default();
        let names: Vec<&str> = site.computed_values().iter().map(|one| one.name.as_str()).collect();
        assert_eq!(names, ["recency", "frequency", "money"]);
        for value in site.computed_values() {
            let formula = &value.formula;
            assert!(!formula.text().is_empty(), "{} must parse", value.name);
            assert_eq!(formula.check(&BaseSchema(&site)), [], "{}", value.name);
            let form = formula.result_type(&BaseSchema(&site)).and_then(|is| ValueForm::from_type(&is));
            assert_eq!(form, Some(value.form), "{}", value.name);
        }
        site.standing.values.push(ValueSpec {
            name: "money".to_owned(),
            title: "Turnover".to_owned(),
            ..ValueSpec::default()
        });
        let titles: Vec<&str> = site.computed_values().iter().map(|one| one.title.as_str()).collect();
        assert_eq!(titles, ["Last purchase", "Purchases", "Turnover"]);
    }
}
