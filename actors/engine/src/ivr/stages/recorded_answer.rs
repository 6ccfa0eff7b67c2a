//! Recorded answers: the caller's audio, captured by a flow's `record` step.
//!
//! Invariants: a recording has a row from the start, so that another node can continue it; all recorded answers share a
//! total duration quota, of which unauthenticated callers may use only part; a mailbox receives the message only once
//! the caller has left the step.

use strowger_model::call::stage::{RecordedAnswer, Stage, VoiceCapture};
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
    ) -> (ScriptRun, IvrAction, Option<RecordedAnswer>) {
        let previous = self.take_recorded_answer(id);
        let stays_in_step = matches!(next, IvrAction::Play | IvrAction::Record);
        let phase = if stays_in_step { run.record_phase } else { RecordPhase::Prompting };
        let result = match (phase, previous) {
            (RecordPhase::Prompting, previous) => {
                if let Some(recorded) = previous {
                    self.commit_recorded_answer(id, recorded);
                }
                return (run, next, None);
            }
            // A digit other than # was pressed.
            (RecordPhase::Recording, Some(recorded)) if !recorded.capture.is_done => {
                return (run, next, Some(recorded));
            }
            (RecordPhase::Recording, previous) => {
                if let Some(recorded) = previous {
                    self.discard_recorded_answer(&recorded);
                    run.values.remove(&recorded.into);
                }
                match self.start_recorded_answer(id, &run) {
                    Some(recorded) => return (run, next, Some(recorded)),
                    None => RecordResult::StorageFull,
                }
            }
            (RecordPhase::Saving, previous) => {
                match previous.and_then(|recorded| self.finish_recorded_answer(id, recorded)) {
                    Some(recorded) => return (run, next, Some(recorded)),
                    None => RecordResult::Empty,
                }
            }
            (RecordPhase::ReviewMenu | RecordPhase::Playback, previous) => return (run, next, previous),
        };
        let next = self.finish_record_step(id, &mut run, result);
        (run, next, None)
    }

    pub(crate) fn finish_record_step(&self, id: CallId, run: &mut ScriptRun, result: RecordResult) -> IvrAction {
        let tenant = self.state.calls.get(&id).map(|call| call.tenant.clone());
        let found = tenant.and_then(|tenant| Some((self.site(&tenant)?, tenant)));
        let Some((site, tenant)) = found else {
            return IvrAction::Removed;
        };
        let is_open = |hours: &HoursName| self.is_open(&tenant, hours);
        if run.canaries.is_empty() {
            run.canaries = self.canary_choices(id);
        }
        run.finish_recording(site, &is_open, result).next
    }

    /// Takes the recorded answer out of the call row.
    pub(crate) fn take_recorded_answer(&mut self, id: CallId) -> Option<RecordedAnswer> {
        self.state.calls.get(&id)?.ivr()?.recording.as_ref()?;
        match &mut self.state.calls.get_mut(&id)?.stage {
            Stage::Ivr(ivr) => ivr.recording.take(),
            _ => None,
        }
    }

    fn can_record_answer(&self, id: CallId, step: &RecordStep) -> bool {
        let call = self.state.calls.get(&id);
        let is_authenticated = call.is_some_and(|call| self.served_party(call).is_authenticated());
        let percent = if is_authenticated { 100 } else { limits::GUEST_MESSAGES_PERCENT };
        let has_quota =
            self.state.meta.ivr_recording_ms.saturating_mul(100) / limits::RECORDED_ANSWERS_TOTAL_MS < percent;
        has_quota
            && self.can_store_audio()
            && match &step.owner {
                Some(RecordingOwner::Mailbox(mailbox)) => self.accepts_voicemail_from(id, mailbox),
                Some(RecordingOwner::Queue(_)) | None => true,
            }
    }

    /// Starts recording. Returns `None` if the quota or storage is exhausted.
    fn start_recorded_answer(&mut self, id: CallId, run: &ScriptRun) -> Option<RecordedAnswer> {
        let tenant = self.state.calls.get(&id)?.tenant.clone();
        let site = self.site(&tenant).cloned()?;
        let step = run.record_step(&site)?;
        if !self.can_record_answer(id, step) {
            return None;
        }
        let (now, recording) = (self.state.meta.now, RecordingId(self.mint_id()));
        let until = now.plus(step.max_duration_ms);
        let recorded = RecordedAnswer {
            into: step.into.clone(),
            owner: step.owner.clone(),
            capture: VoiceCapture { recording: CallerRecording { recording, since: now }, is_done: false, until },
            silence_ms: step.wait_ms,
            quota_ms: step.max_duration_ms,
        };
        self.state.meta.ivr_recording_ms = self.state.meta.ivr_recording_ms.saturating_add(recorded.quota_ms);
        let row = recorded.row(self.state.calls.get(&id)?, None);
        self.state.batch.recordings.push(row);
        self.state.set_deadline(until, Deadline::Call(id));
        Some(recorded)
    }

    /// Stops recording; the caller then waits for replication. Returns `None` if the recording is too short to keep.
    fn finish_recorded_answer(&mut self, id: CallId, recorded: RecordedAnswer) -> Option<RecordedAnswer> {
        if recorded.capture.is_done {
            return Some(recorded);
        }
        let now = self.state.meta.now;
        let duration_ms = now.since(recorded.capture.recording.since);
        if duration_ms < limits::RECORDED_ANSWER_MS_MIN {
            self.discard_recorded_answer(&recorded);
            return None;
        }
        self.release_flow_recording_quota(recorded.quota_ms);
        self.state.meta.ivr_recording_ms = self.state.meta.ivr_recording_ms.saturating_add(duration_ms);
        let until = now.plus(limits::MESSAGE_SAVE_TIMEOUT_MS);
        self.state.set_deadline(until, Deadline::Call(id));
        let recorded = RecordedAnswer {
            capture: VoiceCapture { is_done: true, until, ..recorded.capture },
            quota_ms: duration_ms,
            ..recorded
        };
        let row = recorded.row(self.state.calls.get(&id)?, Some(now));
        self.state.batch.recordings.push(row);
        Some(recorded)
    }

    pub(crate) fn discard_recorded_answer(&mut self, recorded: &RecordedAnswer) {
        self.state.batch.discarded_recordings.push(recorded.recording());
        self.release_flow_recording_quota(recorded.quota_ms);
    }

    /// Saves the partial recording when a call ends during a `record` step.
    pub(crate) fn stop_recorded_answer(&mut self, id: CallId) {
        if let Some(recorded) = self.take_recorded_answer(id) {
            self.commit_recorded_answer(id, recorded);
        }
    }

    /// Commits the recording when the caller leaves the step: the CDR references it, and its mailbox, if any, receives
    /// a message. If the mailbox has filled up, the recording stays with the call only.
    fn commit_recorded_answer(&mut self, id: CallId, recorded: RecordedAnswer) {
        // If the caller finished the recording, its step has already checked it for silence.
        let awaits_silence_check = !recorded.capture.is_done && self.has_level(3);
        let Some(recorded) = self.finish_recorded_answer(id, recorded) else {
            return;
        };
        let recording = recorded.recording();
        let survey = self.state.calls.get_mut(&id).and_then(|call| call.survey.as_mut());
        if let Some(survey) = survey.filter(|survey| !survey.is_over) {
            let answers = &mut survey.answers;
            answers.insert(recorded.into.clone(), recording.to_string());
        }
        self.store_recorded_response(id, &recorded.into, recording.to_string());
        self.record_menu_choice(id, recording.to_string());
        let (Some(RecordingOwner::Mailbox(mailbox)), Some(call)) = (&recorded.owner, self.state.calls.get(&id)) else {
            return;
        };
        let since = recorded.capture.recording.since;
        let message = VoicemailRow {
            ended_at: Some(since.plus(recorded.quota_ms)),
            awaits_silence_check,
            ..self.new_voicemail(call, recording, mailbox, since)
        };
        if self.store_voicemail(message) {
            self.release_flow_recording_quota(recorded.quota_ms);
        }
    }

    /// Adds the caller's DTMF choice or recorded answer to the CDR and emits an event.
    pub(crate) fn record_menu_choice(&mut self, id: CallId, choice: String) {
        let call = self.state.calls.get_mut(&id);
        let Some(last) = call.and_then(|call| call.menus.last_mut()) else {
            return;
        };
        let fields = [("menu", Value::from(last.script.to_string())), ("keys", choice.as_str().into())];
        if last.inputs.len() < limits::ANSWERS_PER_MENU {
            last.inputs.push(choice);
        }
        self.event("call.menu_answered", id, fields);
    }
}
