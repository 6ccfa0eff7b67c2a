//! The preferred zones of service addresses.

use std::net::IpAddr;

use strowger_model::cluster::zone;
use strowger_model::site::{FailoverMode, Site};
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::Section;
use strowger_state::State;

use super::display;
use super::read::{invalid_value, value_error};

/// Reads `preferred_zones`, after `service_addresses` and `takeover`.
pub(super) fn read(site: &mut Site, section: &mut Section<'_, '_>) -> Result<(), OperatorError> {
    for (address, name) in section.named_texts("preferred_zones")? {
        if site.failover == FailoverMode::Reinvite {
            let what = "addresses do not move with takeover = \"reinvite\"";
            return Err(value_error(what, "remove `preferred_zones`", address.location));
        }
        let parsed = address.value.parse::<IpAddr>().ok();
        let Some(parsed) = parsed.filter(|address| site.service_addresses.contains(address)) else {
            return Err(invalid_value(&address, "a service address", "use one of `service_addresses`"));
        };
        if !zone::is_valid_name(&name.value) {
            return Err(invalid_value(&name, "a valid zone", zone::NAME_RULE));
        }
        site.preferred_zones.insert(parsed, name.value);
    }
    Ok(())
}

/// The zone preferences that have no effect in this cluster, each with the reason. They are not errors, because a
/// zone's nodes may join later.
pub fn ineffective(state: &State, site: &Site) -> Vec<(IpAddr, String)> {
    let serving = state.serving_zones();
    let problem = |(address, name): (&IpAddr, &String)| {
        let primary = state.primary_address(*address);
        let mut group = site.preferred_zones.iter().filter(|(address, _)| state.primary_address(**address) == primary);
        let (governing_address, effective) = site.preferred_zones.get_key_value(&primary).or_else(|| group.next())?;
        let reason = if serving.is_empty() {
            "no call-carrying node has a zone".to_owned()
        } else if !serving.contains(name.as_str()) {
            format!("the call-carrying nodes are in {}", display::list(serving.iter()))
        } else if effective != name {
            format!("it fails over together with {governing_address}, which prefers \"{effective}\"")
        } else {
            return None;
        };
        Some((*address, format!("{address} prefers zone \"{name}\", but {reason}")))
    };
    site.preferred_zones.iter().filter_map(problem).collect()
}

/// The messages of [`ineffective`], for `site check` and `site apply`.
pub fn warnings(state: &State, site: &Site) -> Vec<String> {
    ineffective(state, site).into_iter().map(|(_, what)| what).collect()
}
