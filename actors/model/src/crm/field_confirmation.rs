//! Confirmation of customers' key fields, whose stored values may be wrong or stale.
//!
//! An agent confirms a value explicitly or by entering it. A changed value must be confirmed again. The site configures
//! which fields need confirmation and how long it stays valid.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::field::FieldSpec;
use super::{Customer, Profile};
use crate::limits::DAY_MS;
use crate::time::TimeMs;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Confirmation")]
pub struct FieldConfirmation {
    pub at: TimeMs,
    /// The name of the confirming token.
    pub by: String,
}

/// Confirmations by field name.
pub type FieldConfirmations = BTreeMap<String, FieldConfirmation>;

impl Profile {
    /// The value of a custom field, or of a built-in one such as `name`. Empty if unset.
    pub fn field_text(&self, name: &str) -> String {
        let mut built_in = self.built_in_fields().into_iter();
        let field_value = built_in.find(|(field_value, _)| *field_value == name).map(|(_, text)| text);
        let text = field_value.or_else(|| self.fields.get(name).cloned());
        text.unwrap_or_default()
    }
}

/// A customer's confirmations after a profile update. `existing` is the customer before the update, and `by` the user
/// who entered the new values; it is `None` for imports and API clients, whose values are unconfirmed.
pub fn updated_confirmations(
    existing: Option<&Customer>,
    profile: &Profile,
    (fields, by): (&[FieldSpec], Option<&FieldConfirmation>),
) -> FieldConfirmations {
    let mut confirmed = existing.map_or_else(FieldConfirmations::new, |existing| existing.confirmations.clone());
    if confirmed.is_empty() && by.is_none() {
        return confirmed;
    }
    let is_same = |name: &str, text: &str| {
        let before = existing.map(|existing| existing.profile.field_text(name));
        before.unwrap_or_default() == text
    };
    // Keep the confirmations of former key fields too, since they may become key fields again.
    confirmed.retain(|name, _| is_same(name, &profile.field_text(name)));
    for field in fields.iter().filter(|field| field.key) {
        let text = profile.field_text(&field.name);
        let is_new = !text.is_empty() && !is_same(&field.name, &text);
        if let Some(by) = by.filter(|_| is_new) {
            confirmed.insert(field.name.clone(), by.clone());
        }
    }
    confirmed
}

impl Customer {
    /// The populated key fields that still need confirmation, in configuration order.
    pub fn unconfirmed_fields<'f>(&self, fields: &'f [FieldSpec], now: TimeMs) -> Vec<&'f FieldSpec> {
        let needs_confirmation = |field: &&FieldSpec| {
            let Some(days) = field.confirm_days.filter(|_| field.key) else {
                return false;
            };
            let last = self.confirmations.get(&field.name);
            let is_valid =
                last.is_some_and(|last| days == 0 || now.since(last.at) < u64::from(days).saturating_mul(DAY_MS));
            !is_valid && self.profile.has_field(field)
        };
        fields.iter().filter(needs_confirmation).collect()
    }
}
