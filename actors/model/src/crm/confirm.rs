//! Key fields of customers that somebody has confirmed: a value that is there may still be wrong, or old.
//!
//! An agent confirms a value with a key, or by writing it down. Another value has to be confirmed anew, and the site says
//! for which fields that counts, and for how long.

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
    /// The name of the token with which it was confirmed.
    pub by: String,
}

/// Confirmations by the names of their fields.
pub type FieldConfirmations = BTreeMap<String, FieldConfirmation>;

impl Profile {
    /// The text of a field, or of something that each customer has, such as `name`. Empty if it is not filled in.
    pub fn field_text(&self, name: &str) -> String {
        let mut own = self.built_in_fields().into_iter();
        let own = own.find(|(own, _)| *own == name).map(|(_, text)| text);
        let text = own.or_else(|| self.fields.get(name).cloned());
        text.unwrap_or_default()
    }
}

/// The confirmations of a customer who gets another profile. `known` is the customer before, and `by` the person who
/// writes the new texts down; `None` for files and programs, whose texts nobody has confirmed yet.
pub fn updated_confirmations(
    known: Option<&Customer>,
    profile: &Profile,
    (fields, by): (&[FieldSpec], Option<&FieldConfirmation>),
) -> FieldConfirmations {
    let mut confirmed = known.map_or_else(FieldConfirmations::new, |known| known.confirmed.clone());
    if confirmed.is_empty() && by.is_none() {
        return confirmed;
    }
    let is_same = |name: &str, text: &str| {
        let before = known.map(|known| known.profile.field_text(name));
        before.unwrap_or_default() == text
    };
    // Also those of fields that are no key fields now: they may be again.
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
    /// The key fields that are filled in and still have to be confirmed, in the order of the site.
    pub fn unconfirmed_fields<'f>(&self, fields: &'f [FieldSpec], now: TimeMs) -> Vec<&'f FieldSpec> {
        let is_open = |field: &&FieldSpec| {
            let Some(days) = field.confirm_days.filter(|_| field.key) else {
                return false;
            };
            let last = self.confirmed.get(&field.name);
            let holds =
                last.is_some_and(|last| days == 0 || now.since(last.at) < u64::from(days).saturating_mul(DAY_MS));
            !holds && self.profile.has_field(field)
        };
        fields.iter().filter(is_open).collect()
    }
}
