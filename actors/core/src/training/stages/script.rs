//! The trainee and the scripted caller take turns, beginning with the trainee's greeting.
//!
//! A reply ends with `#` or at its timeout. The call's node reports silence as `#`, as it does in voicemail.

use std::collections::BTreeSet;

use crate::call::reconcile::{Audio, CallObserved, LegPhase};
use crate::call::stage::{Stage, TrainingTurn};
use crate::call::stages::StageHandler;
use crate::call::stages::playback::ANSWERED;
use crate::call::{CallRow, Cause, Disposition, LegRow};
use crate::call_state::CallState;
use crate::ids::{CallId, RecordingId};
use crate::ivr::speech::DtmfDigit;
use crate::limits;
use crate::operations::event::Value;
use crate::recording::{RecordedLegs, RecordingRow};
use crate::state::{Deadline, State};

impl StageHandler for TrainingTurn {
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

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        Some(ANSWERED)
    }

    fn on_deadline(&self, state: &mut State, call: CallId) {
        let now = state.meta.now;
        if state
            .calls
            .get(&call)
            .is_some_and(|row| now.since(row.started_at) >= limits::TRAINING_CALL_MS)
        {
            state.clear_call(call, ANSWERED);
        } else if self.prompt.is_none() && self.until <= now {
            state.training_turn(call, self.played, Turn::Caller);
        }
    }

    fn on_playback_finished(&self, state: &mut State, call: CallId) {
        if self.prompt.is_some() {
            state.training_turn(call, self.played + 1, Turn::Trainee);
        }
    }

    fn on_dtmf(&self, state: &mut State, call: CallId, key: DtmfDigit) {
        if state
            .calls
            .get(&call)
            .is_some_and(|row| row.ends_training_reply(key))
        {
            state.training_turn(call, self.played, Turn::Caller);
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Turn {
    Caller,
    Trainee,
}

impl CallRow {
    pub(crate) fn ends_training_reply(&self, key: DtmfDigit) -> bool {
        key.as_char() == '#'
            && matches!(&self.stage, Stage::Training(turn) if turn.prompt.is_none())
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
            began_at: self.recording.began_at,
            customers: BTreeSet::new(),
            others: BTreeSet::from([trainee.id]),
            silence_ms: turn.prompt.is_none().then_some(turn.silence_ms),
            prompt: turn.prompt,
        })
    }
}

impl State {
    /// The trainee has answered.
    pub(crate) fn begin_training_script(&mut self, id: CallId) {
        let (recording, now) = (RecordingId(self.mint_id()), self.meta.now);
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        (call.recording.id, call.recording.began_at) = (Some(recording), now);
        self.batch
            .recordings
            .extend(RecordingRow::for_call(call, None));
        let fields = [
            (
                "agent",
                Value::from(call.placed_by.as_ref().map(ToString::to_string)),
            ),
            ("recording", recording.to_string().into()),
        ];
        self.event("training.answered", id, fields);
        self.set_deadline(now.plus(limits::TRAINING_CALL_MS), Deadline::Call(id));
        self.training_turn(id, 0, Turn::Trainee);
    }

    /// The call ends when the script has run out, or has been removed from the site.
    fn training_turn(&mut self, id: CallId, played: usize, turn: Turn) {
        let next = self.calls.get(&id).and_then(|call| {
            let spec = self
                .site(&call.tenant)?
                .training
                .get(&call.training.as_ref()?.scenario)?;
            let prompt = match turn {
                Turn::Caller => Some(*spec.turns.get(played)?),
                Turn::Trainee => None,
            };
            Some(TrainingTurn {
                played,
                prompt,
                silence_ms: spec.silence_ms,
                until: self.meta.now.plus(spec.reply_ms),
            })
        });
        let Some(next) = next else {
            return self.clear_call(id, ANSWERED);
        };
        if turn == Turn::Trainee {
            self.set_deadline(next.until, Deadline::Call(id));
        }
        if let Some(call) = self.calls.get_mut(&id) {
            call.stage = Stage::Training(next);
        }
    }
}
