//! An inbound call that awaits its ACK: its audio and call state.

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
        let first = self.caller();
        let first = first.filter(|_| matches!(self.stage, Stage::Arriving(_)));
        first.map(|first| first.id)
    }

    /// Answers the caller, who enters the queue in `next` when the ACK arrives.
    pub fn await_ack(&mut self, to: AwaitingAck) {
        self.stage = Stage::Arriving(to);
        self.answer_first_leg();
    }

    pub fn set_forwarders(&mut self, by: Vec<Extension>) {
        if let Stage::Arriving(arriving) = &mut self.stage {
            arriving.forwarded_by = by;
        } else if let Stage::Outage(OutageNotice { next: Some(next), .. }) = &mut self.stage {
            next.forwarded_by = by;
        } else if let Some(visit) = &mut self.visit {
            visit.forwarded_by = by;
        }
    }
}
