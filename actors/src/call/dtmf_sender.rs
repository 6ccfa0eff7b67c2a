//! Plays the DTMF that commands have queued in the row. Digits are paced here, because SIP INFO has no timing of its own.

use std::collections::VecDeque;
use std::time::Duration;

use ractor::ActorRef;
use strowger_model::call::CallRow;
use strowger_model::ids::LegId;
use strowger_model::ivr::announcement::DtmfDigit;
use tokio::time::Instant;

use super::{CallMessage, CallState};

#[derive(Default)]
pub(super) struct DtmfSender {
    /// The last sequence taken from the row.
    serial: u64,
    pending: VecDeque<Step>,
    busy_until: Option<Instant>,
}

struct Step {
    leg: LegId,
    /// `None` for a pause.
    digit: Option<DtmfDigit>,
    duration_ms: u32,
    is_received: bool,
    interval: Duration,
}

impl CallState {
    pub(super) fn send_queued_dtmf(&mut self, row: &CallRow, myself: &ActorRef<CallMessage>) {
        let sender = &mut self.dtmf_sender;
        for queued in &row.dtmf {
            if queued.serial > sender.serial && queued.epoch == row.epoch {
                sender.serial = queued.serial;
                let mut sequence = queued.sequence.clone();
                if let Some(digits) = self.context.legs.open_dtmf(&sequence.sealed) {
                    sequence.digits = digits;
                }
                sender.pending.extend(sequence.steps().map(|(digit, ms)| Step {
                    leg: queued.leg,
                    digit: DtmfDigit::parse(digit),
                    duration_ms: queued.sequence.duration_ms,
                    is_received: queued.sequence.is_received,
                    interval: Duration::from_millis(ms),
                }));
            }
        }
        if sender.busy_until.is_some_and(|until| Instant::now() < until) {
            return;
        }
        let Some(step) = sender.pending.pop_front() else {
            return;
        };
        sender.busy_until = Some(Instant::now() + step.interval);
        myself.send_after(step.interval, || CallMessage::Reconcile);
        let can_send = row.secure_dtmf_requester().is_none() && self.observed.legs.contains_key(&step.leg);
        let legs = &self.context.legs;
        match step.digit.filter(|_| can_send) {
            // These digits stand in for the party's own, so they take the inbound DTMF path.
            Some(digit) if step.is_received => legs.inject_dtmf(step.leg, digit, step.duration_ms),
            Some(digit) => legs.send_dtmf(step.leg, digit, step.duration_ms),
            None => {}
        }
    }
}
