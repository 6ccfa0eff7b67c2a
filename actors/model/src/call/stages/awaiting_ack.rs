//! The stage in which an answered inbound call waits for its ACK before entering a queue.

use crate::call::CallRow;
use crate::call::stage::{AwaitingAck, OutageNotice, Stage};
use crate::call::stages::StageView;
use crate::call_state::CallState;
use crate::ids::{Extension, LegId};

impl StageView for AwaitingAck {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Queued
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }
}

impl CallRow {
    /// The leg of a caller who enters a queue when the ACK arrives.
    pub fn leg_awaiting_ack(&self) -> Option<LegId> {
        let caller = self.caller();
        let caller = caller.filter(|_| matches!(self.stage, Stage::AwaitingAck(_)));
        caller.map(|caller| caller.id)
    }

    /// Answers the caller, who enters the queue in `next` when the ACK arrives.
    pub fn await_ack(&mut self, next: AwaitingAck) {
        self.stage = Stage::AwaitingAck(next);
        self.answer_first_leg();
    }

    pub fn set_forwarders(&mut self, forwarders: Vec<Extension>) {
        if let Stage::AwaitingAck(awaiting) = &mut self.stage {
            awaiting.forwarded_by = forwarders;
        } else if let Stage::Outage(OutageNotice { next: Some(next), .. }) = &mut self.stage {
            next.forwarded_by = forwarders;
        } else if let Some(entry) = &mut self.queue_entry {
            entry.forwarded_by = forwarders;
        }
    }
}
