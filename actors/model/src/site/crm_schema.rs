//! A site's CRM schema: customer fields, record kinds and campaigns.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{CampaignSpec, Site};
use crate::crm::case::CaseSpec;
use crate::crm::case::appointment::StationSpec;
use crate::crm::field::FieldSpec;
use crate::crm::record::{KindSpec, built_in_kinds};
use crate::ids::{CampaignName, KindName};

/// The site's customer and record configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RecordsSpec {
    /// Customer fields in configuration order. Undeclared fields are plain text.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub customer_fields: Vec<FieldSpec>,
    /// The site's record kinds. [`Site::kind`] also resolves built-in ones.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub kinds: BTreeMap<KindName, KindSpec>,
    /// The site's case kinds. [`Site::case_kind`] also resolves built-in ones.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub cases: BTreeMap<KindName, CaseSpec>,
    /// The service stations at which appointments can be booked, by name.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub stations: BTreeMap<String, StationSpec>,
    /// Outbound campaigns, by name.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub campaigns: BTreeMap<CampaignName, CampaignSpec>,
    /// The maximum attempts per person in any seven days, across all campaigns.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub attempts_per_week: Option<u32>,
    /// The time zones of number prefixes; empty unless a campaign has local hours.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub callee_zones: crate::outbound::calling_hours::CalleeZones,
}

impl Site {
    /// Looks up a record kind; the site's definition overrides a built-in one.
    pub fn kind(&self, name: &KindName) -> Option<&KindSpec> {
        let custom = self.records.kinds.get(name);
        custom.or_else(|| built_in_kinds().get(name))
    }

    pub fn kinds(&self) -> BTreeMap<&KindName, &KindSpec> {
        built_in_kinds().iter().chain(&self.records.kinds).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn site_kind_overrides_built_in_kind() {
        let mut site = Site::default();
        let custom = KindSpec { title: "Ware".to_owned(), fields: Vec::new() };
        site.records.kinds.insert("product".into(), custom);
        let station = KindSpec::default();
        site.records.kinds.insert("station".into(), station);
        let names: Vec<&str> = site.kinds().into_keys().map(KindName::as_str).collect();
        assert_eq!(names, ["lead", "product", "purchase", "station"]);
        let product = site.kind(&"product".into());
        assert_eq!(product.expect("the kind exists").title, "Ware");
    }
}
