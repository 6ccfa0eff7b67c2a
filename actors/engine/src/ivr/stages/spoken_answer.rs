//! Spoken answers, recorded by a flow's `record` step.
//!
//! Invariants: a recording has a row from the start, so that another node can continue it; all spoken answers share a
//! total duration quota, of which unauthenticated callers may use only part; a mailbox receives the message only once
//! the caller has left the step.

use strowger_model::call::stage::{SpokenAnswer, Stage, VoiceCapture};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, HoursName, RecordingId};
use strowger_model::ivr::flow::record::{RecordPhase, RecordResult};
use strowger_model::ivr::flow::{IvrAction, ScriptRun};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::site::{RecordStep, RecordingOwner};
use strowger_model::voicemail::mailbox::{CallerRecording, VoicemailRow};

use crate::Engine;

impl Engine {
    /// Starts or stops a step's recording as the flow advances. Returns the next action, which changes if nothing can
    /// be recorded.
    pub(crate) fn sync_record_step(
        &mut self,
        id: CallId,
        mut run: ScriptRun,
        next: IvrAction,
    ) -> (ScriptRun, IvrAction, Option<SpokenAnswer>) {
        let before = self.take_spoken_answer(id);
        let stays = matches!(next, IvrAction::Hears | IvrAction::Speaks);
        let take = if stays { run.take } else { RecordPhase::Asked };
        let taken = match (take, before) {
            (RecordPhase::Asked, before) => {
                if let Some(spoken) = before {
                    self.keep_words(id, spoken);
                }
                return (run, next, None);
            }
            // A digit other than # was pressed.
            (RecordPhase::Speaks, Some(spoken)) if !spoken.speaking.is_done => {
                return (run, next, Some(spoken));
            }
            (RecordPhase::Speaks, before) => {
                if let Some(spoken) = before {
                    self.discard_spoken_answer(&spoken);
                    run.values.remove(&spoken.into);
                }
                match self.begin_words(id, &run) {
                    Some(spoken) => return (run, next, Some(spoken)),
                    None => RecordResult::NoRoom,
                }
            }
            (RecordPhase::Saves, before) => match before.and_then(|spoken| self.finish_words(id, spoken)) {
                Some(spoken) => return (run, next, Some(spoken)),
                None => RecordResult::Nothing,
            },
            (RecordPhase::Chooses | RecordPhase::Hears, before) => return (run, next, before),
        };
        let next = self.finish_record_step(id, &mut run, taken);
        (run, next, None)
    }

    pub(crate) fn finish_record_step(&self, id: CallId, run: &mut ScriptRun, taken: RecordResult) -> IvrAction {
        let tenant = self.state.calls.get(&id).map(|call| call.tenant.clone());
        let found = tenant.and_then(|tenant| Some((self.site(&tenant)?, tenant)));
        let Some((site, tenant)) = found else {
            return IvrAction::Gone;
        };
        let is_open = |hours: &HoursName| self.is_open(&tenant, hours);
        if run.canaries.is_empty() {
            run.canaries = self.canary_choices(id);
        }
        run.finish_recording(site, &is_open, taken).next
    }

    /// Takes the spoken answer out of the call row.
    pub(crate) fn take_spoken_answer(&mut self, id: CallId) -> Option<SpokenAnswer> {
        self.state.calls.get(&id)?.ivr()?.spoken.as_ref()?;
        match &mut self.state.calls.get_mut(&id)?.stage {
            Stage::Ivr(guided) => guided.spoken.take(),
            _ => None,
        }
    }

    fn takes_words_of(&self, id: CallId, step: &RecordStep) -> bool {
        let call = self.state.calls.get(&id);
        let is_proven = call.is_some_and(|call| self.served_party(call).is_authenticated());
        let percent = if is_proven { 100 } else { limits::MESSAGES_OF_STRANGERS_PERCENT };
        let has_room = self.state.meta.spoken_ms.saturating_mul(100) / limits::SPOKEN_MS < percent;
        has_room
            && self.can_store_audio()
            && match &step.owner {
                Some(RecordingOwner::Mailbox(mailbox)) => self.accepts_voicemail_from(id, mailbox),
                Some(RecordingOwner::Queue(_)) | None => true,
            }
    }

    /// Starts recording. Returns `None` if the quota or storage is exhausted.
    fn begin_words(&mut self, id: CallId, run: &ScriptRun) -> Option<SpokenAnswer> {
        let tenant = self.state.calls.get(&id)?.tenant.clone();
        let site = self.site(&tenant).cloned()?;
        let step = run.record_step(&site)?;
        if !self.takes_words_of(id, step) {
            return None;
        }
        let (now, recording) = (self.state.meta.now, RecordingId(self.mint_id()));
        let until = now.plus(step.longest_ms);
        let spoken = SpokenAnswer {
            into: step.into.clone(),
            owner: step.owner.clone(),
            speaking: VoiceCapture { spoken: CallerRecording { recording, since: now }, is_done: false, until },
            silence_ms: step.wait_ms,
            room_ms: step.longest_ms,
        };
        self.state.meta.spoken_ms = self.state.meta.spoken_ms.saturating_add(spoken.room_ms);
        let row = spoken.row(self.state.calls.get(&id)?, None);
        self.state.batch.recordings.push(row);
        self.state.set_deadline(until, Deadline::Call(id));
        Some(spoken)
    }

    /// Stops recording; the caller then waits for replication. Returns `None` if the recording is too short to keep.
    fn finish_words(&mut self, id: CallId, spoken: SpokenAnswer) -> Option<SpokenAnswer> {
        if spoken.speaking.is_done {
            return Some(spoken);
        }
        let now = self.state.meta.now;
        let lasts_ms = now.since(spoken.speaking.spoken.since);
        if lasts_ms < limits::SPOKEN_MS_MIN {
            self.discard_spoken_answer(&spoken);
            return None;
        }
        self.release_flow_recording_quota(spoken.room_ms);
        self.state.meta.spoken_ms = self.state.meta.spoken_ms.saturating_add(lasts_ms);
        let until = now.plus(limits::MESSAGE_SAVED_MS);
        self.state.set_deadline(until, Deadline::Call(id));
        let spoken = SpokenAnswer {
            speaking: VoiceCapture { is_done: true, until, ..spoken.speaking },
            room_ms: lasts_ms,
            ..spoken
        };
        let row = spoken.row(self.state.calls.get(&id)?, Some(now));
        self.state.batch.recordings.push(row);
        Some(spoken)
    }

    pub(crate) fn discard_spoken_answer(&mut self, spoken: &SpokenAnswer) {
        self.state.batch.unrecorded.push(spoken.recording());
        self.release_flow_recording_quota(spoken.room_ms);
    }

    /// Saves the partial recording when a call ends during a `record` step.
    pub(crate) fn stop_spoken_answer(&mut self, id: CallId) {
        if let Some(spoken) = self.take_spoken_answer(id) {
            self.keep_words(id, spoken);
        }
    }

    /// Commits the recording when the caller leaves the step: the CDR references it, and its mailbox, if any, receives
    /// a message. If the mailbox has filled up, the recording stays with the call only.
    fn keep_words(&mut self, id: CallId, spoken: SpokenAnswer) {
        // If the caller finished the recording, its step has already checked it for silence.
        let is_unscreened = !spoken.speaking.is_done && self.has_level(3);
        let Some(spoken) = self.finish_words(id, spoken) else {
            return;
        };
        let recording = spoken.recording();
        let survey = self.state.calls.get_mut(&id).and_then(|call| call.survey.as_mut());
        if let Some(survey) = survey.filter(|survey| !survey.is_over) {
            let answers = &mut survey.answers;
            answers.insert(spoken.into.clone(), recording.to_string());
        }
        self.store_spoken_response(id, &spoken.into, recording.to_string());
        self.record_menu_choice(id, recording.to_string());
        let (Some(RecordingOwner::Mailbox(mailbox)), Some(call)) = (&spoken.owner, self.state.calls.get(&id)) else {
            return;
        };
        let since = spoken.speaking.spoken.since;
        let message = VoicemailRow {
            ended_at: Some(since.plus(spoken.room_ms)),
            is_unscreened,
            ..self.new_voicemail(call, recording, mailbox, since)
        };
        if self.store_voicemail(message) {
            self.release_flow_recording_quota(spoken.room_ms);
        }
    }

    /// Records the caller's DTMF choice or spoken answer in the CDR and emits an event.
    pub(crate) fn record_menu_choice(&mut self, id: CallId, keys: String) {
        let call = self.state.calls.get_mut(&id);
        let Some(last) = call.and_then(|call| call.menus.last_mut()) else {
            return;
        };
        let fields = [("menu", Value::from(last.script.to_string())), ("keys", keys.as_str().into())];
        if last.keys.len() < limits::ANSWERS_PER_MENU {
            last.keys.push(keys);
        }
        self.event("call.menu_answered", id, fields);
    }
}
