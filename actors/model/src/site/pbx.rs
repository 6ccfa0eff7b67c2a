//! Site settings for paging, night mode, parking and the emergency caller ID.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::Site;
use crate::ids::{Extension, HoursName};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PageSpec {
    pub members: BTreeSet<Extension>,
    /// The extensions that may page; empty = all but static devices.
    pub callers: BTreeSet<Extension>,
}

impl Site {
    pub fn is_parking_lot(&self, number: &str) -> bool {
        self.parking.values().any(|slot| slot.lot.as_deref() == Some(number))
    }

    /// True for the number of a parking slot or lot.
    pub fn is_parking(&self, number: &str) -> bool {
        self.parking.contains_key(number) || self.is_parking_lot(number)
    }

    /// The business hours that this feature code toggles.
    pub fn night_mode_hours(&self, code: &str) -> Option<&HoursName> {
        let mut hours = self.hours.iter().filter(|_| !code.is_empty());
        hours.find_map(|(name, spec)| (spec.night.code == code).then_some(name))
    }

    pub fn emergency_caller_id(&self, extension: &Extension) -> Option<&String> {
        self.extensions.get(extension)?.emergency_caller_id.as_ref()
    }

    /// The name of a configured PBX setting that requires feature level 2, if any.
    pub(crate) fn level_2_pbx_key(&self) -> Option<&'static str> {
        let extensions = || self.extensions.values();
        [
            (!self.pages.is_empty(), "[[page]]"),
            (self.max_call_ms > 0, "`max_call_s`"),
            (!self.codes.intercom.is_empty() || extensions().any(|spec| spec.no_intercom), "`intercom`"),
            (extensions().any(|spec| spec.emergency_caller_id.is_some()), "`emergency_caller_id`"),
        ]
        .into_iter()
        .find_map(|(is_set, key)| is_set.then_some(key))
    }
}
