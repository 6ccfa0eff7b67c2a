//! Views of extensions, registrations and the dial plan.

pub mod blocklist;
pub(crate) mod destination;
pub(crate) mod hours;
pub mod route;

pub use self::hours::{hours, hours_day};

use std::collections::BTreeMap;

use strowger_api as api;
use strowger_model::pbx::follow_me::FollowMe;
use strowger_model::pbx::forwarding::ForwardWhen;
use strowger_state::State;

use super::count;

pub(crate) fn follow_me(settings: &FollowMe) -> api::FollowMe {
    api::FollowMe {
        enabled: settings.enabled,
        numbers: settings.numbers.clone(),
        delay_s: settings.delay_ms / 1_000,
        ring_s: settings.ring_ms / 1_000,
        confirm: settings.confirm,
    }
}

pub fn registrations_count(state: &State) -> u64 {
    count(state.registrations.values().map(|row| row.bindings.len()).sum())
}

/// Extensions of all sites.
pub fn extensions(state: &State) -> Vec<api::ExtensionInfo> {
    let mut agents: BTreeMap<(&str, &str), Vec<String>> = BTreeMap::new();
    for agent in state.agents.values() {
        if let Some(extension) = &agent.extension {
            let station = (agent.tenant.as_str(), extension.as_str());
            agents.entry(station).or_default().push(agent.id.to_string());
        }
    }
    let sites = state.sites.iter();
    sites
        .flat_map(|(tenant, row)| {
            let extensions = row.site.extensions.iter();
            extensions.map(move |entry| (tenant, row, entry))
        })
        .map(|(tenant, row, (extension, spec))| {
            let key = (tenant.clone(), extension.clone());
            let forwarding = state.forwarding.get(&key);
            let forwards = ForwardWhen::ALL.into_iter().filter_map(|when| {
                let to = forwarding?.target_for(when)?;
                Some((when.as_str().to_owned(), to.to_owned()))
            });
            let unanswered = forwarding.filter(|row| row.no_answer.is_some());
            api::ExtensionInfo {
                forwards: forwards.collect(),
                follow_me: forwarding
                    .filter(|row| row.follow_me != FollowMe::default())
                    .map(|row| follow_me(&row.follow_me)),
                no_answer_ms: unanswered.map(|row| row.no_answer_ms),
                do_not_disturb: forwarding.is_some_and(|row| row.do_not_disturb),
                // This comes from events, not from the state.
                last_rejection: None,
                extension: extension.to_string(),
                name: spec.name.clone(),
                imported: row.site.imported.contains(extension),
                contact: spec.contact.clone(),
                registrations: state.registrations.get(&key).map_or(0, |row| count(row.bindings.len())),
                agents: agents.remove(&(tenant.as_str(), extension.as_str())).unwrap_or_default(),
            }
        })
        .collect()
}

pub fn registrations(state: &State) -> Vec<api::Registration> {
    let rows = state.registrations.values();
    rows.flat_map(|row| row.bindings.iter().map(move |binding| (row, binding)))
        .map(|(row, binding)| api::Registration {
            extension: row.extension.to_string(),
            contact: binding.contact.clone(),
            transport: binding.flow.transport.as_str().to_owned(),
            node: state.holder(binding.flow.local.ip()).map(Into::into),
            expires_at: binding.expires_at.into(),
        })
        .collect()
}
