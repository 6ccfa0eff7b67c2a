//! Views of trunks.

pub(crate) mod failure;

use strowger_api as api;
use strowger_model::trunk::TrunkRow;
use strowger_state::State;

use super::count;

/// Trunks, with the channels occupied by live calls and by orphaned legs.
pub fn trunks(state: &State) -> Vec<api::Trunk> {
    let sites = state.sites.iter();
    sites
        .flat_map(|(tenant, row)| row.site.trunks.iter().map(move |trunk| (tenant, trunk)))
        .map(|(tenant, (name, spec))| {
            let key = (tenant.clone(), name.clone());
            let row = state.trunks.get(&key);
            let total = |count: fn(&TrunkRow) -> u64| row.map_or(0, count);
            let registration = row.and_then(|row| row.registration.as_ref());
            let address = state.registration_address(&key);
            let address = address.filter(|_| registration.is_some_and(|registration| registration.is_up));
            api::Trunk {
                name: name.to_string(),
                channels: u64::from(spec.channels),
                in_use: count(state.channels_in_use(&key)),
                peak: total(|row| u64::from(row.peak)),
                state: state.trunk_state(&key).as_str().to_owned(),
                registrar_response: registration.map(|registration| registration.answer.clone()),
                registered: address.map(|address| address.to_string()),
                disabled: row.is_some_and(|row| row.is_disabled),
                destinations: spec
                    .destinations
                    .iter()
                    .map(|to| api::Destination {
                        uri: to.value.clone(),
                        state: state.destination_reachability(&key, &to.value).as_str().to_owned(),
                        // The caller fills in the resolved addresses, since they are not in the replicated state.
                        addresses: Vec::new(),
                    })
                    .collect(),
                peak_at: row.and_then(|row| row.peak_at).map(Into::into),
                releasing: count(state.channels_releasing(&key)),
                cps: u64::from(spec.cps),
                cps_out: u64::from(spec.cps_out),
                breaker: state.trunk_outage(&key).map(|open| open.reason.clone()),
                unreachable: None,
                seized: total(|row| row.seized),
                refused: total(|row| row.refused),
                unconfirmed_releases: total(|row| row.unconfirmed_releases),
            }
        })
        .collect()
}
