//! The caller is known by an address alone, and has come to a queue. Over UDP anybody can forge such a call: it would
//! take a place there, an agent's time, and the callback of the customer whose number it shows.
//!
//! So the caller is answered first, and enters the queue with the ACK of that answer, which a forger never gets. A
//! carrier sends it a round trip later.

use super::{StageHandler, unanswered_ending};
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{AwaitingAck, OutageNotice, Stage};
use crate::call::{AckProof, CallRow, Cause, DesiredLegState, Disposition, LegRow};
use crate::call_state::CallState;
use crate::ids::{CallId, Extension, LegId};
use crate::limits;
use crate::state::{Deadline, State};

impl StageHandler for AwaitingAck {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Queued
    }

    fn audio(&self, _call: &CallRow, _leg: &LegRow, _observed: &CallObserved) -> Audio {
        Audio::Silence
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }

    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)> {
        Some(unanswered_ending(cause))
    }

    /// A leg that is up for so long has its ACK, even if nobody has said so.
    fn on_deadline(&self, state: &mut State, call: CallId) {
        let now = state.meta.now;
        let first = state.calls.get(&call).and_then(CallRow::caller);
        let answered_at = first.and_then(|first| first.answered_at);
        let until = answered_at.unwrap_or(now).plus(limits::ACK_MS);
        if until > now {
            return state.set_deadline(until, Deadline::Call(call));
        }
        state.enter_with_ack(call, self);
    }

    fn on_caller_confirmed(&self, state: &mut State, call: CallId) {
        state.enter_with_ack(call, self);
    }
}

impl CallRow {
    /// The leg of a caller who enters a queue as soon as the ACK has come.
    pub fn leg_awaiting_ack(&self) -> Option<LegId> {
        let first = self.caller();
        let first = first.filter(|_| matches!(self.stage, Stage::Arriving(_)));
        first.map(|first| first.id)
    }

    /// Answers a caller, who then goes `to` a queue with the ACK.
    pub(crate) fn await_ack(&mut self, to: AwaitingAck) {
        self.stage = Stage::Arriving(to);
        if let Some(first) = self.legs.first_mut() {
            first.want = DesiredLegState::Answer;
        }
    }

    /// Notes which extensions have forwarded the call to its queue.
    pub(crate) fn set_forwarders(&mut self, by: Vec<Extension>) {
        if let Stage::Arriving(arriving) = &mut self.stage {
            arriving.forwarded_by = by;
        } else if let Stage::Outage(OutageNotice {
            next: Some(next), ..
        }) = &mut self.stage
        {
            next.forwarded_by = by;
        } else if let Some(visit) = &mut self.visit {
            visit.forwarded_by = by;
        }
    }
}

impl State {
    /// The ACK has come: the caller enters the queue.
    fn enter_with_ack(&mut self, id: CallId, to: &AwaitingAck) {
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        call.ack = AckProof::Unneeded;
        self.continue_to_queue(id, to);
    }

    /// Resumes a caller's way into a queue, if the site still has it.
    pub(crate) fn continue_to_queue(&mut self, id: CallId, to: &AwaitingAck) {
        let Some(call) = self.calls.get(&id) else {
            return;
        };
        let queue = (call.tenant.clone(), to.queue.clone());
        if self.queue_spec(&queue).is_none() {
            return self.fail_call(id, (Disposition::Rejected, Cause::REMOVED));
        }
        self.arrive_in_queue(id, queue.1, to.greeting, to.music);
        if let Some(call) = self.calls.get_mut(&id) {
            call.set_forwarders(to.forwarded_by.clone());
        }
    }
}
