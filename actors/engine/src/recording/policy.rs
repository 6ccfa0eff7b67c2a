//! The recording policy, which is a single function of a call's parties, queue, numbers, ring group, route, room,
//! campaign and client.
//!
//! It is evaluated whenever the call's row changes, so the code that starts or moves calls needs no recording logic.
//! Site changes, storage quota changes, sign-in and sign-out also trigger a re-evaluation.

use strowger_model::call::{CallRow, LegRole};
use strowger_model::ids::{AgentId, CallId, TenantKey};
use strowger_model::site::RecordRule;

use crate::Engine;

impl Engine {
    /// Carries a party's recording rule, opt-out and pause into the call that it moves to.
    pub(crate) fn inherit_recording(&mut self, from: CallId, to: CallId) {
        let Some(source) = self.state.calls.get(&from) else {
            return;
        };
        let (before, rule) = (source.recording.clone(), self.recording_rule_without_agents(source));
        let inherits = self.has_level(2);
        let Some(recording) = self.state.calls.get_mut(&to).map(|call| &mut call.recording) else {
            return;
        };
        recording.is_refused |= before.is_refused || before.is_ended || rule == Some(RecordRule::Never);
        if inherits {
            let started = before.id.map(|_| RecordRule::Always);
            recording.inherited = recording.inherited.max(rule).max(started);
            recording.is_paused |= before.is_paused && recording.id.is_none();
        }
    }

    /// Whether the call's first party has opted out, or arrived by a route that is never recorded.
    pub(crate) fn forbids_recording(&self, call: &CallRow) -> bool {
        call.recording.is_refused || self.recording_rule_without_agents(call) == Some(RecordRule::Never)
    }

    /// Schedules a policy check of the `affected` calls for later in this commit, after a change outside their rows.
    pub(crate) fn recheck_recordings(&mut self, affected: impl Fn(&CallRow) -> bool) {
        if !self.has_level(3) {
            return;
        }
        for id in self.state.calls.keys_if(|_, call| affected(call)) {
            self.state.calls.mark_pending(&id);
        }
    }

    /// Rechecks the calls at an agent's station, whose rule depends on who is signed in.
    pub(crate) fn recheck_station_recordings(&mut self, key: &TenantKey<AgentId>) {
        let Some(station) = self.state.agents.get(key).and_then(|row| row.extension.clone()) else {
            return;
        };
        self.recheck_recordings(|call| {
            call.connected_legs().any(|leg| match &leg.role {
                LegRole::Caller => call.from.extension.as_ref() == Some(&station),
                LegRole::Extension(extension) | LegRole::Supervisor(extension) => *extension == station,
                LegRole::Agent(_) | LegRole::Trunk(..) => false,
            })
        });
    }
}
