//! Lookups (data dips) that a flow performs while the caller waits.
//!
//! The call's owner sends the request and proposes the response; only the response is committed. The request is derived
//! from the call row, so another node repeats it if the owner fails.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{MenuAnswer, Present, ScriptRun};
use crate::ids::LookUpName;
use crate::limits;
use crate::site::{FlowStep, IvrTarget, LookupStep, SecureDtmfCheck, Site};

/// The variable that holds the caller's number, if it is authenticated.
pub const CALLER: &str = "caller";

/// The variable that holds the call's customer in a secure DTMF lookup during a connected call.
pub const CUSTOMER: &str = "customer";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Question")]
pub struct LookupRequest {
    /// The lookup's name in the site.
    pub look_up: LookUpName,
    /// The key, such as an order number.
    pub key: String,
    /// The maximum time that the caller waits for the response, ms.
    pub timeout_ms: u64,
}

/// The variable names in a template such as `{order}`; `None` for an unclosed brace.
pub fn placeholders(text: &str) -> impl Iterator<Item = Option<&str>> {
    let opened = text.split('{').skip(1);
    opened.map(|rest| rest.split_once('}').map(|(name, _)| name))
}

/// Expands a template; `None` if a variable is unset or the result is too long.
pub(super) fn expand_bounded(text: &str, values: &BTreeMap<String, String>) -> Option<String> {
    expand(text, values).filter(|full| full.len() <= limits::LOOK_UP_KEY_BYTES)
}

/// Like [`expand_bounded`], without a length limit.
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

    /// The request of this step; `None` if a variable in its key is unset.
    pub(super) fn lookup_request(&self, step: &LookupStep) -> Option<LookupRequest> {
        Some(LookupRequest {
            look_up: step.look_up.clone(),
            key: expand_bounded(&step.key, &self.values)?,
            timeout_ms: step.timeout_ms,
        })
    }

    /// Applies a lookup's result. Returns the target to jump to, or `None` to continue with the next step.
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

    /// Stores the values returned by a secure DTMF lookup.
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

    /// Clears a lookup's previous values, so that those of an earlier key are never mistaken for the new key's,
    /// whatever its result.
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
