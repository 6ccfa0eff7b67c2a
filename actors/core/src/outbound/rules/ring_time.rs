//! A campaign's ring time on calls with a reserved agent. Other campaign calls have it in their stage.

use crate::ids::CallId;
use crate::state::{Deadline, State};

impl State {
    /// Runs with each trunk leg, so neither a wait for `cps_out` nor a trunk failover shortens the callee's ringing.
    pub(crate) fn start_campaign_ring_timeout(&mut self, id: CallId) -> Option<()> {
        let call = self
            .calls
            .get(&id)
            .filter(|call| self.has_level(3) && call.is_dialling_task())?;
        let ring_ms = self
            .site(&call.tenant)?
            .campaign(&call.task.as_ref()?.campaign)?
            .dialer
            .ring_ms;
        let until = self.meta.now.plus(ring_ms);
        self.calls.get_mut(&id)?.ringing_mut()?.until = until;
        self.set_deadline(until, Deadline::Call(id));
        Some(())
    }
}
