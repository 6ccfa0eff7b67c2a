//! A training call: its audio and call state.

use std::collections::BTreeSet;

use crate::call::reconcile::{Audio, CallObserved, LegPhase};
use crate::call::stage::{Stage, TrainingTurn};
use crate::call::stages::StageView;
use crate::call::{CallRow, LegRow};
use crate::call_state::CallState;
use crate::ivr::announcement::DtmfDigit;
use crate::recording::RecordedLegs;

impl StageView for TrainingTurn {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Announcing
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, _observed: &CallObserved) -> Audio {
        match self.prompt {
            _ if !call.is_caller_leg(leg) || leg.held => Audio::Silence,
            Some(prompt) => Audio::MenuPrompt(prompt, 0),
            // An empty mix keeps RTP flowing during a long reply.
            None => Audio::Mix(BTreeSet::new()),
        }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }
}

impl CallRow {
    pub fn ends_training_reply(&self, digit: DtmfDigit) -> bool {
        digit.as_char() == '#' && matches!(&self.stage, Stage::Training(turn) if turn.prompt.is_none())
    }

    /// The script is recorded on the customer's channel, and the trainee on the other.
    pub(crate) fn training_recorded_legs(&self, observed: &CallObserved) -> Option<RecordedLegs> {
        let Stage::Training(turn) = &self.stage else {
            return None;
        };
        let trainee = self.caller().filter(|leg| leg.is_live() && !leg.held)?;
        (observed.legs.get(&trainee.id)?.phase == LegPhase::Up).then_some(RecordedLegs {
            recording: self.recording.id?,
            epoch: self.epoch,
            started_at: self.recording.started_at,
            customers: BTreeSet::new(),
            others: BTreeSet::from([trainee.id]),
            silence_ms: turn.prompt.is_none().then_some(turn.silence_ms),
            prompt: turn.prompt,
        })
    }
}
