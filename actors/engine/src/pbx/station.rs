//! Maintains the index of calls per extension, so that an agent's state is known without a scan.

use strowger_model::call::LegRole;
use strowger_model::ids::{AgentId, CallId, Extension, TenantId, TenantKey};
use strowger_model::ivr::announcement::Language;
use strowger_model::time::TimeMs;
use strowger_state::{State, Wake};

use crate::Engine;

impl Engine {
    pub(crate) fn occupy_station(&mut self, station: &TenantKey<Extension>, call: CallId) {
        let calls = self.state.extension_calls.entry(station.clone()).or_default();
        let was_free = calls.is_empty();
        calls.insert(call);
        if was_free {
            self.touch_station(station);
        }
    }

    /// Frees the extension of an ended leg, unless it has another live leg in the call.
    pub(crate) fn free_leg_extension(&mut self, id: CallId, role: &LegRole) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let Some(station) = State::station_of(call, role) else {
            return;
        };
        let has_live_leg =
            call.legs.iter().any(|leg| leg.is_live() && State::station_of(call, &leg.role).as_ref() == Some(&station));
        if has_live_leg {
            return;
        }
        self.wake_watchers(&station);
        let Some(calls) = self.state.extension_calls.get_mut(&station) else {
            return;
        };
        calls.remove(&id);
        if calls.is_empty() {
            self.state.extension_calls.remove(&station);
            if let Some(agents) = self.state.stations.get(&station).cloned() {
                let now: TimeMs = self.state.meta.now;
                for agent in agents {
                    if let Some(row) = self.state.agents.get_mut(&(station.0.clone(), agent)) {
                        row.idle_since = row.idle_since.max(now);
                    }
                }
            }
            self.touch_station(&station);
        }
    }

    pub(crate) fn touch_station(&mut self, station: &TenantKey<Extension>) {
        for agent in self.state.stations.get(station).into_iter().flatten() {
            self.state.agents.mark_pending(&(station.0.clone(), agent.clone()));
        }
    }

    /// The prompt language of an agent's first queue, or else of the site.
    pub(crate) fn agent_language(&self, tenant: &TenantId, agent: Option<&TenantKey<AgentId>>) -> Language {
        let Some(site) = self.site(tenant) else {
            return Language::default();
        };
        let spec = agent.and_then(|(_, agent)| site.agents.get(agent));
        let agent_queue = spec.and_then(|spec| spec.queues.iter().find_map(|name| site.queues.get(name)));
        let queue = agent_queue.or_else(|| site.queues.values().next());
        queue.map_or_else(Language::default, |queue| queue.treatment.language)
    }

    pub(crate) fn station_language(&self, station: &TenantKey<Extension>) -> Language {
        self.agent_language(&station.0, self.agent_at(station).as_ref())
    }

    /// Wakes the nodes that notify an extension's watchers, if it has any.
    pub(crate) fn wake_watchers(&mut self, extension: &TenantKey<Extension>) {
        if self.state.watchers.contains_key(extension) {
            let (tenant, extension) = extension.clone();
            self.state.batch.wakes.push(Wake::Presence(tenant, extension));
        }
    }
}
