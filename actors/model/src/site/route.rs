//! Outbound routes: which numbers and extensions they match, and how they rewrite the number.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{RecordRule, Site, WeightedEntry};
use crate::ids::{Extension, TrunkName};
use crate::number::E164;
use crate::pbx::dial_pattern::DialPattern;

/// The minimum length of a complete phone number. Anything shorter is treated as partial, even if it begins with a
/// dialling prefix.
const COMPLETE_DIGITS_MIN: usize = 9;

/// An outbound route. A `[[route]]` section with several patterns is expanded to one `RouteSpec` per pattern.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RouteSpec {
    /// Leading digits it matches.
    pub prefix: String,
    /// Leading digits removed before dialling.
    pub strip: usize,
    /// Trunks used, in order.
    pub trunks: Vec<WeightedEntry<TrunkName>>,
    /// The name of its `[[route]]` section in the site file.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub name: Option<String>,
    /// The pattern that the digits after the prefix must match.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub pattern: Option<DialPattern>,
    /// Digits prepended after stripping.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub prepend: String,
    /// The only extensions that use it; empty = unrestricted.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub extensions: BTreeSet<Extension>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub record: Option<RecordRule>,
}

impl RouteSpec {
    /// True if it neither has a pattern nor prepends digits.
    pub fn is_plain(&self) -> bool {
        self.pattern.is_none() && self.prepend.is_empty()
    }

    /// True if its prefix is only the code for an outside line, which any number can follow.
    pub fn strips_access_code(&self) -> bool {
        self.is_plain() && self.strip >= self.prefix.chars().count()
    }

    pub fn matches(&self, dialled: &str) -> bool {
        dialled
            .strip_prefix(&self.prefix)
            .is_some_and(|rest| self.pattern.as_ref().is_none_or(|pattern| pattern.matches(rest)))
    }

    /// True if this extension may use the route; `None` stands for calls from the system or a trunk.
    pub fn permits(&self, extension: Option<&Extension>) -> bool {
        self.extensions.is_empty() || extension.is_some_and(|extension| self.extensions.contains(extension))
    }

    /// The number to send to the trunk; `None` if it is empty, or so ambiguous that a carrier might dial a different
    /// number.
    pub fn rewrite(&self, dialled: &str) -> Option<String> {
        let number: String = self.prepend.chars().chain(dialled.chars().skip(self.strip)).collect();
        (!number.is_empty() && super::is_unambiguous(&number)).then_some(number)
    }

    /// The match pattern, in FreePBX notation.
    pub fn label(&self) -> String {
        match &self.pattern {
            None => self.prefix.clone(),
            Some(pattern) if self.prefix.is_empty() => pattern.to_string(),
            Some(pattern) => format!("{}|{pattern}", self.prefix),
        }
    }

    /// The part of `sent` after the prepended digits, if that part is a complete number in itself. The prepended digits
    /// may be an access code that the far end strips, so call barring has to check the remainder too.
    pub fn embedded_number<'n>(&self, site: &Site, sent: &'n str) -> Option<&'n str> {
        let international = &site.numbering.international_prefix;
        let is_international =
            self.prepend.starts_with('+') || !international.is_empty() && self.prepend.starts_with(international);
        let rest = sent.strip_prefix(&self.prepend)?;
        (!self.prepend.is_empty() && !is_international && rest.len() >= COMPLETE_DIGITS_MIN).then_some(rest)
    }
}

impl Site {
    /// The first route that matches a number and permits the extension.
    pub fn route_for(&self, extension: Option<&Extension>, dialled: &str) -> Option<&RouteSpec> {
        self.routes.iter().find(|route| route.permits(extension) && route.matches(dialled))
    }

    /// True if any route matches the number, ignoring extension restrictions.
    pub fn has_route(&self, dialled: &str) -> bool {
        self.routes.iter().any(|route| route.matches(dialled))
    }

    /// The route whose trunks an emergency call tries first: one that matches the number, or else one whose prefix was
    /// dialled.
    pub fn emergency_route(&self, extension: Option<&Extension>, dialled: &str, number: &str) -> Option<&RouteSpec> {
        let routes = || self.routes.iter().filter(|route| route.permits(extension));
        let matching = routes().find(|route| route.matches(dialled) || route.matches(number));
        matching.or_else(|| routes().find(|route| !route.prefix.is_empty() && dialled.starts_with(&route.prefix)))
    }

    /// The dial string that makes this route send exactly this number.
    pub fn dial_string_via(&self, route: &RouteSpec, number: E164) -> Option<String> {
        let (numbering, complete) = (&self.numbering, number.to_string());
        let digits = complete.trim_start_matches('+');
        let national = digits.strip_prefix(&numbering.country).unwrap_or(digits);
        let mut forms = vec![
            complete.clone(),
            format!("{}{national}", numbering.trunk_prefix),
            format!("{}{digits}", numbering.international_prefix),
        ];
        // Try the forms without a dialling prefix only if the route prepends digits or has a fixed length. An
        // open-ended route would send them as local numbers.
        if !route.prepend.is_empty() || route.pattern.as_ref().is_some_and(DialPattern::has_fixed_length) {
            forms.extend([national, digits].map(str::to_owned));
        }
        let stripped: String = route.prefix.chars().take(route.strip).collect();
        forms.iter().filter(|form| self.normalize_number(form) == complete).find_map(|form| {
            let dialled = format!("{stripped}{}", form.strip_prefix(&route.prepend)?);
            // An earlier route may match it too.
            let sent = self.route_for(route.extensions.first(), &dialled)?.rewrite(&dialled)?;
            (self.normalize_number(&sent) == complete).then_some(dialled)
        })
    }
}
