//! Indexes derived from live calls.

use strowger_model::call::CallRow;

use crate::State;

impl State {
    /// Reports call and agent indexes that differ from a rebuild, which would make a restarted node diverge.
    pub(crate) fn check_indexes(&self, broken: &mut Vec<String>) {
        let anew = self.indexes();
        for (is_equal, what) in [
            (anew.moved == self.moved, "moved calls"),
            (anew.joined == self.joined, "legs that joined other calls"),
            (anew.emergencies == self.emergencies, "emergency calls"),
            (anew.undialled == self.undialled, "emergency calls to dial"),
            (anew.waiting == self.waiting, "waiting calls"),
            (anew.lines == self.lines, "places in queues"),
            (anew.occupied == self.occupied, "phones in calls"),
            (anew.stations == self.stations, "agents at extensions"),
        ] {
            if !is_equal {
                broken.push(format!("the {what} differ from the rows"));
            }
        }
    }

    /// Rebuilds the call and agent indexes in an otherwise empty state.
    pub fn indexes(&self) -> Self {
        let mut anew = Self::default();
        for call in self.calls.values() {
            anew.index_call(call);
        }
        for ((tenant, id), agent) in &self.agents {
            if let Some(extension) = &agent.extension {
                let station = (tenant.clone(), extension.clone());
                anew.stations.entry(station).or_default().insert(id.clone());
            }
        }
        anew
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
        if let Some(visit) = call.visit.as_ref().filter(|_| call.has_queue_position()) {
            let key = (call.tenant.clone(), visit.queue.clone());
            let line = self.lines.entry(key.clone()).or_default();
            line.insert(visit.priority, visit.since, visit.order);
            self.waiting.entry(key).or_default().insert(visit.order, id);
        }
        for leg in call.legs.iter().filter(|leg| leg.is_live()) {
            if let Some(station) = Self::station_of(call, &leg.role) {
                self.occupied.entry(station).or_default().insert(id);
            }
            if leg.epochs > 0 {
                self.joined.insert(leg.id, id);
            }
        }
    }
}
