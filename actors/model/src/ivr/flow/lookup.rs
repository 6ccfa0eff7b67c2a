//! Lookups (data dips) that a flow performs while the caller waits.
//!
//! The call's owner sends the request and proposes the response; only the response is committed. The request is derived
//! from the call row, so another node repeats it if the owner fails.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{IvrInput, Position, ScriptRun};
use crate::ids::LookupName;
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
    #[serde(rename = "look_up")]
    pub lookup: LookupName,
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
    expand(text, values).filter(|expanded| expanded.len() <= limits::LOOKUP_KEY_BYTES)
}

/// Like [`expand_bounded`], without a length limit.
pub(super) fn expand(text: &str, values: &BTreeMap<String, String>) -> Option<String> {
    let mut pieces = text.split('{');
    let mut expanded = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let (name, rest) = piece.split_once('}')?;
        expanded.push_str(values.get(name).filter(|value| !value.is_empty())?);
        expanded.push_str(rest);
    }
    Some(expanded)
}

impl ScriptRun {
    pub fn pending_lookup(&self, site: &Site) -> Option<LookupRequest> {
        match self.position(site)? {
            Position::Step(FlowStep::Lookup(step)) => self.lookup_request(step),
            Position::Step(_) | Position::Menu(_) => None,
        }
    }

    /// The request of this step; `None` if a variable in its key is unset.
    pub(super) fn lookup_request(&self, step: &LookupStep) -> Option<LookupRequest> {
        Some(LookupRequest {
            lookup: step.lookup.clone(),
            key: expand_bounded(&step.key, &self.values)?,
            timeout_ms: step.timeout_ms,
        })
    }

    /// Applies a lookup's result. Returns the target to jump to, or `None` to continue with the next step.
    pub(super) fn apply_lookup_result<'s>(
        &mut self,
        site: &Site,
        step: &'s LookupStep,
        answer: &IvrInput,
    ) -> Option<&'s IvrTarget> {
        self.clear_lookup_values(site, &step.lookup);
        let found = match answer {
            IvrInput::Found(found) => found,
            IvrInput::NotFound => return Some(step.not_found_target()),
            IvrInput::NoInput
            | IvrInput::Digit(_)
            | IvrInput::Digits(_)
            | IvrInput::Code { .. }
            | IvrInput::Unchecked => return Some(&step.otherwise),
        };
        if let Some(spec) = site.lookups.get(&step.lookup) {
            self.values.extend(spec.values(found));
        }
        None
    }

    /// Stores the values returned by a secure DTMF lookup.
    pub(super) fn apply_secure_dtmf_lookup(
        &mut self,
        site: &Site,
        check: &SecureDtmfCheck,
        found: &BTreeMap<String, String>,
    ) {
        let lookup = check.lookup.as_ref().map(|lookup| &lookup.lookup);
        let spec = lookup.and_then(|lookup| site.lookups.get(lookup));
        if let Some((lookup, spec)) = lookup.zip(spec) {
            self.clear_lookup_values(site, lookup);
            self.values.extend(spec.values(found));
        }
    }

    /// Clears a lookup's previous values, so that those of an earlier key are never mistaken for the new key's,
    /// whatever its result.
    pub(super) fn clear_lookup_values(&mut self, site: &Site, lookup: &LookupName) {
        if let Some(spec) = site.lookups.get(lookup) {
            self.values.retain(|name, _| !spec.fields.contains(name));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_template_expands_flow_variables() {
        let values = [("order", "471100"), ("year", "2026"), ("none", "")];
        let values = values.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let values = BTreeMap::from(values);
        let long = format!("{{order}}{}", "x".repeat(limits::LOOKUP_KEY_BYTES));
        for (text, expected) in [
            ("{order}", Some("471100")),
            ("{year}-{order}", Some("2026-471100")),
            ("fixed", Some("fixed")),
            ("{none}", None),
            ("{customer}", None),
            ("{order", None),
            (long.as_str(), None),
        ] {
            assert_eq!(expand_bounded(text, &values).as_deref(), expected, "{text}");
        }
        let names: Vec<_> = placeholders("{year}-{order").collect();
        assert_eq!(names, [Some("year"), None]);
    }
}
