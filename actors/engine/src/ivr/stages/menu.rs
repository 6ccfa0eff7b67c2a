//! The IVR stage: the caller is played a prompt and responds with DTMF. The site's [`flow`](strowger_model::ivr::flow)
//! determines the next step.
//!
//! Invariants: the row holds the current prompt and the digits collected so far, so that after a failover another node
//! replays the prompt and continues; the same applies to a lookup in progress. Secure digits are never committed.

use strowger_model::call::stage::{Ivr, Stage, VoiceCapture};
use strowger_model::call::{Cause, Disposition};
use strowger_model::ids::{CallId, HoursName, LegId, RecordingId};
use strowger_model::ivr::flow::record::{RecordPhase, RecordResult};
use strowger_model::ivr::flow::{IvrTransition, MenuAnswer};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::voicemail::prompts::VoicemailPrompt;

use crate::Engine;
use crate::call::stages::{StageHandler, unanswered_ending};

impl StageHandler for Ivr {
    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)> {
        Some(self.run.failure.unwrap_or(unanswered_ending(cause)))
    }

    fn on_deadline(&self, _engine: &mut Engine, _call: CallId) {}
}

impl Engine {
    pub(crate) fn handle_menu_input(&mut self, id: CallId, (leg, prompt): (LegId, u32), answer: &MenuAnswer) {
        let is_elsewhere = self.handle_secure_dtmf_input(id, (leg, prompt), answer)
            || self.mailbox_answered(id, (leg, prompt), answer);
        if is_elsewhere {
            return;
        }
        let call = self.state.calls.get(&id);
        let call = call.filter(|call| call.caller().is_some_and(|first| first.id == leg));
        let Some((call, guided)) = call.and_then(|call| Some((call, call.ivr()?))) else {
            return;
        };
        // Input for an earlier prompt may be a duplicate. DTMF is ignored while a recording is being replicated.
        if guided.run.prompt != prompt || guided.run.take == RecordPhase::Saves {
            return;
        }
        let (tenant, mut run) = (call.tenant.clone(), guided.run.clone());
        run.canaries = self.canary_choices(id);
        let asked = guided.asks.as_ref().map(|asks| asks.look_up.to_string());
        let Some(site) = self.site(&tenant).cloned() else {
            return;
        };
        let is_open = |hours: &HoursName| self.is_open(&tenant, hours);
        let IvrTransition { chosen, next } = if guided.is_present(&site) {
            run.handle_input(&site, &is_open, answer)
        } else {
            run.restart(&site, &is_open)
        };
        if let Some(keys) = chosen {
            self.record_menu_choice(id, keys);
            self.remember_menu(id, &run);
        }
        if let Some(look_up) = asked {
            let outcome = match answer {
                MenuAnswer::Found(_) => "found",
                MenuAnswer::Unknown => "unknown",
                MenuAnswer::Silence
                | MenuAnswer::Key(_)
                | MenuAnswer::Digits(_)
                | MenuAnswer::Code { .. }
                | MenuAnswer::Unchecked => "no_answer",
            };
            let fields = [("look_up", Value::from(look_up)), ("outcome", outcome.into())];
            self.event("call.looked_up", id, fields);
        }
        self.continue_ivr(id, run, next);
    }

    /// Saves partially entered digits, so that they survive a failover.
    pub(crate) fn save_partial_digits(&mut self, id: CallId, (leg, prompt): (LegId, u32), digits: String) {
        let Some(call) = self.state.calls.get_mut_quietly(&id) else {
            return;
        };
        let is_callers = call.caller().is_some_and(|first| first.id == leg);
        if let Stage::Ivr(guided) = &mut call.stage
            && is_callers
            && guided.run.prompt == prompt
            && digits.len() <= limits::ANSWER_DIGITS
        {
            guided.typed = digits;
        }
    }

    /// Handles input or a timeout at a voicemail prompt. Returns false if the call is not in voicemail.
    fn mailbox_answered(&mut self, id: CallId, (leg, prompt): (LegId, u32), answer: &MenuAnswer) -> bool {
        let call = self.state.calls.get(&id);
        let Some(call) = call.filter(|call| call.mailbox().is_some()) else {
            return false;
        };
        let is_callers = call.caller().is_some_and(|first| first.id == leg);
        // Input for an earlier prompt may be a duplicate.
        if is_callers && call.prompts == prompt {
            match call.stage.clone() {
                Stage::VoicemailDeposit(leaving) => {
                    let has_left = self.zero_out(id, &leaving, answer);
                    if !has_left {
                        self.handle_deposit_input(id, leaving, answer);
                    }
                }
                Stage::VoicemailRetrieval(collecting) => self.handle_retrieval_input(id, collecting, answer),
                _ => {}
            }
        }
        true
    }

    /// The caller's recording has been replicated to two nodes, or replication timed out. `is_silent` means that it
    /// contains no speech.
    pub(crate) fn audio_replicated(&mut self, id: CallId, recording: RecordingId, (is_safe, is_silent): (bool, bool)) {
        let call = self.state.calls.get(&id).filter(|call| {
            let saves = call.replicating_recording();
            saves.is_some_and(|spoken| spoken.recording == recording)
        });
        let discards = is_silent && self.has_level(3);
        match call.map(|call| call.stage.clone()) {
            Some(Stage::VoicemailDeposit(leaving)) => {
                self.finish_screening(recording, discards);
                if discards {
                    return self.last_words(id, leaving, VoicemailPrompt::Silent);
                }
                self.announce_deposit_result(id, leaving, is_safe)
            }
            Some(Stage::VoicemailRetrieval(collecting)) if discards => {
                self.finish_greeting(id, false);
                self.offer_mailbox_options(id, collecting, vec![VoicemailPrompt::Silent]);
            }
            Some(Stage::VoicemailRetrieval(collecting)) => self.announce_greeting_result(id, collecting, is_safe),
            Some(Stage::Ivr(guided)) => self.words_kept(id, *guided, is_silent),
            _ => {}
        }
    }

    pub(crate) fn voice_capture_due(&mut self, id: CallId, speaking: Option<VoiceCapture>) {
        let due = speaking.filter(|speaking| speaking.until <= self.state.meta.now);
        let call = self.state.calls.get(&id);
        let at = call.and_then(|call| Some((call.caller()?.id, call.prompts)));
        match due.zip(at) {
            Some((speaking, _)) if speaking.is_done => {
                self.audio_replicated(id, speaking.spoken.recording, (false, false));
            }
            Some((_, at)) => self.handle_menu_input(id, at, &MenuAnswer::Silence),
            None => {}
        }
    }

    /// A spoken answer has been replicated, or replication timed out. A silent recording is discarded and counts as no
    /// input.
    fn words_kept(&mut self, id: CallId, guided: Ivr, is_silent: bool) {
        let Some(spoken) = &guided.spoken else {
            return;
        };
        let taken = if is_silent { RecordResult::Nothing } else { RecordResult::Kept(spoken.recording()) };
        if is_silent && let Some(spoken) = self.take_spoken_answer(id) {
            self.discard_spoken_answer(&spoken);
        }
        let mut run = guided.run;
        let next = self.finish_record_step(id, &mut run, taken);
        self.continue_ivr(id, run, next);
    }
}
