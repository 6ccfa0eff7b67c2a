//! Indexes derived from live calls.

use strowger_model::call::CallRow;

use crate::State;

impl State {
    /// Reports call and agent indexes that differ from a rebuild, which would make a restarted node diverge.
    pub(crate) fn check_indexes(&self, violations: &mut Vec<String>) {
        let rebuilt = self.rebuild_indexes();
        for (is_equal, name) in [
            (rebuilt.moved == self.moved, "moved calls"),
            (rebuilt.joined == self.joined, "joined legs"),
            (rebuilt.emergencies == self.emergencies, "emergency calls"),
            (rebuilt.undialled == self.undialled, "undialled emergency calls"),
            (rebuilt.waiting == self.waiting, "waiting calls"),
            (rebuilt.priority_indexes == self.priority_indexes, "queue positions"),
            (rebuilt.extension_calls == self.extension_calls, "calls by extension"),
            (rebuilt.stations == self.stations, "agents by extension"),
        ] {
            if !is_equal {
                violations.push(format!("the index of {name} differs from the rows"));
            }
        }
    }

    /// Rebuilds the call and agent indexes in an otherwise empty state.
    pub fn rebuild_indexes(&self) -> Self {
        let mut rebuilt = Self::default();
        for call in self.calls.values() {
            rebuilt.index_call(call);
        }
        for ((tenant, id), agent) in &self.agents {
            if let Some(extension) = &agent.extension {
                let station = (tenant.clone(), extension.clone());
                rebuilt.stations.entry(station).or_default().insert(id.clone());
            }
        }
        rebuilt
    }

    fn index_call(&mut self, call: &CallRow) {
        let id = call.id;
        if call.moved {
            self.moved.insert(id);
        }
        if call.emergency.is_some() {
            self.emergencies.insert(id);
        }
        if call.needs_emergency_dial() {
            self.undialled.insert(id);
        }
        if let Some(queue_entry) = call.queue_entry.as_ref().filter(|_| call.has_queue_position()) {
            let key = (call.tenant.clone(), queue_entry.queue.clone());
            let priority_index = self.priority_indexes.entry(key.clone()).or_default();
            priority_index.insert(queue_entry.priority, queue_entry.since, queue_entry.order);
            self.waiting.entry(key).or_default().insert(queue_entry.order, id);
        }
        for leg in call.legs.iter().filter(|leg| leg.is_live()) {
            if let Some(station) = Self::station_of(call, &leg.role) {
                self.extension_calls.entry(station).or_default().insert(id);
            }
            if leg.epoch_offset > 0 {
                self.joined.insert(leg.id, id);
            }
        }
    }
}
