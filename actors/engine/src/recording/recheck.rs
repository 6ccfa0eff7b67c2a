//! Schedules recording policy checks after a change outside the calls' rows. They run later in the same commit.

use strowger_model::call::{CallRow, LegRole};
use strowger_model::ids::{AgentId, CallId, TenantKey};

use crate::Engine;

impl Engine {
    /// Schedules a policy check of the `affected` calls.
    pub(crate) fn recheck_recordings(&mut self, affected: impl Fn(&CallRow) -> bool) {
        if !self.has_level(3) {
            return;
        }
        let calls = self.state.calls.values().filter(|call| affected(call));
        let ids: Vec<CallId> = calls.map(|call| call.id).collect();
        for id in &ids {
            self.state.calls.mark_pending(id);
        }
    }

    /// The same for the calls at an agent's station, whose rule depends on who is signed in.
    pub(crate) fn recheck_station_recordings(&mut self, key: &TenantKey<AgentId>) {
        let Some(station) = self
            .state
            .agents
            .get(key)
            .and_then(|row| row.extension.clone())
        else {
            return;
        };
        self.recheck_recordings(|call| {
            call.connected_legs().any(|leg| match &leg.role {
                LegRole::Caller => call.from.extension.as_ref() == Some(&station),
                LegRole::Extension(own) | LegRole::Supervisor(own) => *own == station,
                LegRole::Agent(_) | LegRole::Trunk(..) => false,
            })
        });
    }
}
