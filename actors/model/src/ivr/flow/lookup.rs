//! Things that a flow looks up while the caller waits.
//!
//! The owner of the call asks, and proposes the answer; only that is committed. The row of the call has
//! the question, so that another node asks again if the owner dies.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{MenuAnswer, Present, ScriptRun};
use crate::ids::LookUpName;
use crate::limits;
use crate::site::{FlowStep, IvrTarget, LookupStep, SecureDtmfCheck, Site};

/// The value that each caller who has proved a number brings along: this number.
pub const CALLER: &str = "caller";

/// The value that stands for the customer of a call where secret digits are looked up in a talk.
pub const CUSTOMER: &str = "customer";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Question")]
pub struct LookupRequest {
    /// Where, by its name in the site.
    pub look_up: LookUpName,
    /// The key, such as an order number.
    pub key: String,
    /// How long the caller waits for the answer at most, ms.
    pub timeout_ms: u64,
}

/// The names of the values in a text such as `{order}`, and `None` for a bracket that does not close.
pub fn placeholders(text: &str) -> impl Iterator<Item = Option<&str>> {
    let opened = text.split('{').skip(1);
    opened.map(|rest| rest.split_once('}').map(|(name, _)| name))
}

/// The text with these values in it; `None` if one of them is not set, or the text would be too long.
pub(super) fn expand_bounded(text: &str, values: &BTreeMap<String, String>) -> Option<String> {
    expand(text, values).filter(|full| full.len() <= limits::LOOK_UP_KEY_BYTES)
}

/// The same without a length limit.
pub(super) fn expand(text: &str, values: &BTreeMap<String, String>) -> Option<String> {
    let mut pieces = text.split('{');
    let mut full = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let (name, rest) = piece.split_once('}')?;
        full.push_str(values.get(name).filter(|value| !value.is_empty())?);
        full.push_str(rest);
    }
    Some(full)
}

impl ScriptRun {
    pub fn pending_lookup(&self, site: &Site) -> Option<LookupRequest> {
        match self.present(site)? {
            Present::Step(FlowStep::LookUp(step)) => self.lookup_request(step),
            Present::Step(_) | Present::Menu(_) => None,
        }
    }

    /// The question of this step; `None` if a value in its key is missing.
    pub(super) fn lookup_request(&self, step: &LookupStep) -> Option<LookupRequest> {
        Some(LookupRequest {
            look_up: step.look_up.clone(),
            key: expand_bounded(&step.key, &self.values)?,
            timeout_ms: step.timeout_ms,
        })
    }

    /// Takes in the answer to the question of a step. Returns where it leads, if that is not the next
    /// step.
    pub(super) fn apply_lookup_result<'s>(
        &mut self,
        site: &Site,
        step: &'s LookupStep,
        answer: &MenuAnswer,
    ) -> Option<&'s IvrTarget> {
        self.clear_lookup_values(site, &step.look_up);
        let found = match answer {
            MenuAnswer::Found(found) => found,
            MenuAnswer::Unknown => return Some(step.not_found_target()),
            MenuAnswer::Silence
            | MenuAnswer::Key(_)
            | MenuAnswer::Digits(_)
            | MenuAnswer::Code { .. }
            | MenuAnswer::Unchecked => return Some(&step.otherwise),
        };
        if let Some(spec) = site.look_ups.get(&step.look_up) {
            self.values.extend(spec.values(found));
        }
        None
    }

    /// Takes in the values that were found with secret digits.
    pub(super) fn apply_secret_check(
        &mut self,
        site: &Site,
        check: &SecureDtmfCheck,
        found: &BTreeMap<String, String>,
    ) {
        let place = check.look_up.as_ref().map(|place| &place.look_up);
        let spec = place.and_then(|place| site.look_ups.get(place));
        if let Some((place, spec)) = place.zip(spec) {
            self.clear_lookup_values(site, place);
            self.values.extend(spec.values(found));
        }
    }

    /// Forgets what was found at this place before: values of an earlier key must not be taken for those of
    /// another one, whatever comes of that.
    pub(super) fn clear_lookup_values(&mut self, site: &Site, place: &LookUpName) {
        if let Some(spec) = site.look_ups.get(place) {
            self.values.retain(|name, _| !spec.fields.contains(name));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_has_the_values_of_the_caller() {
        let values = [("order", "471100"), ("year", "2026"), ("none", "")];
        let values = values.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let values = BTreeMap::from(values);
        let long = format!("{{order}}{}", "x".repeat(limits::LOOK_UP_KEY_BYTES));
        for (text, wanted) in [
            ("{order}", Some("471100")),
            ("{year}-{order}", Some("2026-471100")),
            ("fixed", Some("fixed")),
            ("{none}", None),
            ("{customer}", None),
            ("{order", None),
            (long.as_str(), None),
        ] {
            assert_eq!(expand_bounded(text, &values).as_deref(), wanted, "{text}");
        }
        let names: Vec<_> = placeholders("{year}-{order").collect();
        assert_eq!(names, [Some("year"), None]);
    }
}
