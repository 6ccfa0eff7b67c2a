//! Delays queue entry for a caller who is identified only by source address. Over UDP such a call can be spoofed. It
//! would then take a queue position and an agent's time, and cancel the callback of the customer whose number it
//! presents.
//!
//! The call is therefore answered first, and enters the queue only when the ACK arrives. A spoofer never sees our
//! answer, while a real carrier sends the ACK one round trip later.

use strowger_model::call::stage::AwaitingAck;
use strowger_model::call::{AckProof, Cause, Disposition};
use strowger_model::deadline::Deadline;
use strowger_model::ids::CallId;
use strowger_model::limits;

use super::{StageHandler, unanswered_ending};
use crate::Engine;

impl StageHandler for AwaitingAck {
    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)> {
        Some(unanswered_ending(cause))
    }

    /// A leg that has stayed up this long has received its ACK, even if that was never reported.
    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        let now = engine.state.meta.now;
        let caller = engine.state.calls.caller(call);
        let answered_at = caller.and_then(|caller| caller.answered_at);
        let until = answered_at.unwrap_or(now).plus(limits::ACK_ASSUMED_MS);
        if until > now {
            return engine.state.set_deadline(until, Deadline::Call(call));
        }
        engine.enter_with_ack(call, self);
    }

    fn on_caller_confirmed(&self, engine: &mut Engine, call: CallId) {
        engine.enter_with_ack(call, self);
    }
}

impl Engine {
    fn enter_with_ack(&mut self, id: CallId, stage: &AwaitingAck) {
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.ack = AckProof::NotRequired;
        self.continue_to_queue(id, stage);
    }

    /// Resumes a caller's entry into a queue, if the queue still exists.
    pub(crate) fn continue_to_queue(&mut self, id: CallId, stage: &AwaitingAck) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let queue = (call.tenant.clone(), stage.queue.clone());
        if self.queue_spec(&queue).is_none() {
            return self.fail_call(id, (Disposition::Rejected, Cause::REMOVED));
        }
        self.arrive_in_queue(id, queue.1, stage.greeting, stage.music);
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.set_forwarders(stage.forwarded_by.clone());
        }
    }
}
