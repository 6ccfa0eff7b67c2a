//! The worth of customers as a site sees it: values and segments, and how each tier is served.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::{Deserialize, Serialize};

use super::Site;
use crate::crm::formula::{Formula, Type};
use crate::ids::BlobId;

/// The part of a site about the worth of customers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[serde(rename = "StandingSpec")]
pub struct ProfileSpec {
    /// Segments of customers, in the order written.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub segments: Vec<SegmentSpec>,
    /// Values that the site names, in the order written. [`Site::computed_values`] also has those that are built in.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub values: Vec<ValueSpec>,
    /// How the customers of tiers are served, beside their weight; by the name of the tier.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub tiers: BTreeMap<String, TierSpec>,
}

/// Customers who have something in common. A customer may belong to several segments.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SegmentSpec {
    /// Its name in commands and formulas.
    pub name: String,
    pub title: String,
    /// True for the customers who belong to it; `None` = for all.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub when: Option<Formula>,
    /// Of these, only so many in a hundred belong to it: the best by the value in `by`.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub top_percent: Option<u64>,
    /// The value by which customers are compared for `top_percent`; may be empty otherwise.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub by: String,
    /// The tier of its customers. Of several segments the first one with a tier counts.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub tier: Option<String>,
    /// The line that agents read: what to offer its customers, or how to serve them. May be empty. Of several
    /// segments the first one with such a line counts.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub offer: String,
    /// The script that agents see with the offer, in the place of the one of the queue.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub guide: Option<String>,
}

/// A value that is worked out for each customer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValueSpec {
    /// Its name in formulas.
    pub name: String,
    pub title: String,
    pub formula: Formula,
    /// The form of what the formula gives.
    pub form: ValueForm,
    /// An example that says what it means.
    pub example: String,
}

/// The form of a value that is worked out.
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
    /// The form for what a formula of this type gives. `None` for several texts, and for lengths of time: these
    /// change every day.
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

/// How the customers of a tier are served.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TierSpec {
    /// So long a customer waits for the own agent before others may serve, ms; `None` = as the queue says.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub own_agent_ms: Option<u64>,
    /// A customer is to be answered within this, ms. Without it the tier has no figures.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub goal_ms: Option<u64>,
    /// Played to its customers when they come to a queue, in the place of any other greeting.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub greeting: Option<BlobId>,
}

/// The values that every site has, unless it names one of them with another formula.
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
    /// All values that are worked out for customers: those that are built in, and those of the site.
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

    /// How the customers of a tier are served; `None` if there is nothing beside its weight.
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
            assert!(!formula.text().is_empty(), "{} can be read", value.name);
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
