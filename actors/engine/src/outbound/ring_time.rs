//! A campaign's ring time on calls with a reserved agent. Other campaign calls have it in their stage.

use strowger_model::deadline::Deadline;
use strowger_model::ids::CallId;

use crate::Engine;

impl Engine {
    /// Runs with each trunk leg, so neither a wait for `cps_out` nor a trunk failover shortens the callee's ringing.
    pub(crate) fn start_campaign_ring_timeout(&mut self, id: CallId) -> Option<()> {
        let call = self
            .state
            .calls
            .get(&id)
            .filter(|call| self.has_level(3) && call.is_dialling_task())?;
        let ring_ms = self
            .site(&call.tenant)?
            .campaign(&call.task.as_ref()?.campaign)?
            .dialer
            .ring_ms;
        let until = self.state.meta.now.plus(ring_ms);
        self.state.calls.get_mut(&id)?.ringing_mut()?.until = until;
        self.state.set_deadline(until, Deadline::Call(id));
        Some(())
    }
}
