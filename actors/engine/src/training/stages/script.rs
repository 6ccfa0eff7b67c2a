//! The trainee and the scripted caller take turns, beginning with the trainee's greeting.
//!
//! The trainee's turn ends with `#` or a timeout. As in voicemail, the node that owns the call reports silence as `#`.

use strowger_model::call::stage::{Stage, TrainingTurn};
use strowger_model::call::{Cause, Disposition};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, RecordingId};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::recording::RecordingRow;

use crate::Engine;
use crate::call::stages::StageHandler;
use crate::call::stages::playback::ANSWERED;

impl StageHandler for TrainingTurn {
    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        Some(ANSWERED)
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        let now = engine.state.meta.now;
        if engine.state.calls.get(&call).is_some_and(|row| now.since(row.started_at) >= limits::TRAINING_CALL_MS) {
            engine.clear_call(call, ANSWERED);
        } else if self.prompt.is_none() && self.until <= now {
            engine.start_training_turn(call, self.played, Turn::Caller);
        }
    }

    fn on_playback_finished(&self, engine: &mut Engine, call: CallId) {
        if self.prompt.is_some() {
            engine.start_training_turn(call, self.played + 1, Turn::Trainee);
        }
    }

    fn on_dtmf(&self, engine: &mut Engine, call: CallId, digit: DtmfDigit) {
        if engine.state.calls.get(&call).is_some_and(|row| row.ends_training_reply(digit)) {
            engine.start_training_turn(call, self.played, Turn::Caller);
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Turn {
    Caller,
    Trainee,
}

impl Engine {
    /// Starts the recording and the script once the trainee has answered.
    pub(crate) fn begin_training_script(&mut self, id: CallId) {
        let (recording, now) = (RecordingId(self.mint_id()), self.state.meta.now);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        (call.recording.id, call.recording.started_at) = (Some(recording), now);
        self.state.batch.recordings.extend(RecordingRow::for_call(call, None));
        let fields = [
            ("agent", Value::from(call.placed_by.as_ref().map(ToString::to_string))),
            ("recording", recording.to_string().into()),
        ];
        self.event("training.answered", id, fields);
        self.state.set_deadline(now.plus(limits::TRAINING_CALL_MS), Deadline::Call(id));
        self.start_training_turn(id, 0, Turn::Trainee);
    }

    /// Starts the next turn. The call ends when the script is finished or has been removed from the site.
    fn start_training_turn(&mut self, id: CallId, played: usize, turn: Turn) {
        let next = self.state.calls.get(&id).and_then(|call| {
            let spec = self.site(&call.tenant)?.training.get(&call.training.as_ref()?.scenario)?;
            let prompt = match turn {
                Turn::Caller => Some(*spec.turns.get(played)?),
                Turn::Trainee => None,
            };
            Some(TrainingTurn {
                played,
                prompt,
                silence_ms: spec.silence_ms,
                until: self.state.meta.now.plus(spec.reply_ms),
            })
        });
        let Some(next) = next else {
            return self.clear_call(id, ANSWERED);
        };
        if turn == Turn::Trainee {
            self.state.set_deadline(next.until, Deadline::Call(id));
        }
        self.set_stage(id, Stage::Training(next));
    }
}
