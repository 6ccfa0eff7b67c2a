//! The IVR stage: the caller is played a prompt and responds with DTMF. The site's [`flow`](strowger_model::ivr::flow)
//! determines the next step.
//!
//! Invariants: the row holds the current prompt and the digits collected so far, so that after a failover another node
//! replays the prompt and continues; the same applies to a lookup in progress. Secure digits are never committed.

use strowger_model::call::stage::{Ivr, Stage, VoiceCapture};
use strowger_model::call::{Cause, Disposition};
use strowger_model::ids::{CallId, HoursName, LegId, RecordingId};
use strowger_model::ivr::flow::record::{RecordPhase, RecordResult};
use strowger_model::ivr::flow::{IvrInput, IvrTransition};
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
    pub(crate) fn handle_menu_input(&mut self, id: CallId, (leg, prompt): (LegId, u32), input: &IvrInput) {
        let is_handled = self.handle_secure_dtmf_input(id, (leg, prompt), input)
            || self.handle_voicemail_input(id, (leg, prompt), input);
        if is_handled {
            return;
        }
        let call = self.state.calls.get(&id);
        let call = call.filter(|call| call.caller().is_some_and(|caller| caller.id == leg));
        let Some((call, ivr)) = call.and_then(|call| Some((call, call.ivr()?))) else {
            return;
        };
        // Input for an earlier prompt may be a duplicate. DTMF is ignored while a recording is being replicated.
        if ivr.run.prompt != prompt || ivr.run.record_phase == RecordPhase::Saving {
            return;
        }
        let (tenant, mut run) = (call.tenant.clone(), ivr.run.clone());
        run.canaries = self.canary_choices(id);
        let pending_lookup = ivr.lookup.as_ref().map(|pending| pending.lookup.to_string());
        let Some(site) = self.site(&tenant).cloned() else {
            return;
        };
        let is_code_accepted =
            matches!(input, IvrInput::Code { is_valid: true } | IvrInput::Found(_)) && run.asks_for_secret(&site);
        let is_open = |hours: &HoursName| self.is_open(&tenant, hours);
        let IvrTransition { chosen, next } = if ivr.matches_site(&site) {
            run.handle_input(&site, &is_open, input)
        } else {
            run.restart(&site, &is_open)
        };
        let session = self.state.calls.get_mut_untracked(&id).and_then(|call| call.menus.last_mut());
        if let Some(count) = session.and_then(|session| session.codes_accepted.as_mut()) {
            *count = count.saturating_add(is_code_accepted.into());
        }
        if let Some(digits) = chosen {
            self.record_menu_choice(id, digits);
            self.remember_menu(id, &run);
        }
        if let Some(lookup) = pending_lookup {
            let outcome = match input {
                IvrInput::Found(_) => "found",
                IvrInput::NotFound => "unknown",
                IvrInput::NoInput
                | IvrInput::Digit(_)
                | IvrInput::Digits(_)
                | IvrInput::Code { .. }
                | IvrInput::Unchecked => "no_answer",
            };
            let fields = [("look_up", Value::from(lookup)), ("outcome", outcome.into())];
            self.event("call.looked_up", id, fields);
        }
        self.continue_ivr(id, run, next);
    }

    /// Saves partially entered digits, so that they survive a failover.
    pub(crate) fn save_partial_digits(&mut self, id: CallId, (leg, prompt): (LegId, u32), digits: String) {
        let Some(call) = self.state.calls.get_mut_untracked(&id) else {
            return;
        };
        let is_caller_leg = call.caller().is_some_and(|caller| caller.id == leg);
        if let Stage::Ivr(ivr) = &mut call.stage
            && is_caller_leg
            && ivr.run.prompt == prompt
            && digits.len() <= limits::INPUT_DIGITS
        {
            ivr.digits = digits;
        }
    }

    /// Handles input or a timeout at a voicemail prompt. Returns false if the call is not in voicemail.
    fn handle_voicemail_input(&mut self, id: CallId, (leg, prompt): (LegId, u32), input: &IvrInput) -> bool {
        let call = self.state.calls.get(&id);
        let Some(call) = call.filter(|call| call.mailbox().is_some()) else {
            return false;
        };
        let is_caller_leg = call.caller().is_some_and(|caller| caller.id == leg);
        // Input for an earlier prompt may be a duplicate.
        if is_caller_leg && call.prompts == prompt {
            match call.stage.clone() {
                Stage::VoicemailDeposit(deposit) => {
                    let zeroed_out = self.zero_out(id, &deposit, input);
                    if !zeroed_out {
                        self.handle_deposit_input(id, deposit, input);
                    }
                }
                Stage::VoicemailRetrieval(retrieval) => self.handle_retrieval_input(id, retrieval, input),
                _ => {}
            }
        }
        true
    }

    /// The caller's recording has been replicated to two nodes, or replication timed out. `is_silent` means that it
    /// contains no speech.
    pub(crate) fn audio_replicated(
        &mut self,
        id: CallId,
        recording: RecordingId,
        (is_replicated, is_silent): (bool, bool),
    ) {
        let call = self.state.calls.get(&id).filter(|call| {
            let replicating = call.replicating_recording();
            replicating.is_some_and(|pending| pending.recording == recording)
        });
        let should_discard = is_silent && self.has_level(3);
        match call.map(|call| call.stage.clone()) {
            Some(Stage::VoicemailDeposit(deposit)) => {
                self.finish_silence_check(recording, should_discard);
                if should_discard {
                    return self.play_final_prompt(id, deposit, VoicemailPrompt::Silent);
                }
                self.announce_deposit_result(id, deposit, is_replicated)
            }
            Some(Stage::VoicemailRetrieval(retrieval)) if should_discard => {
                self.finish_greeting(id, false);
                self.offer_mailbox_options(id, retrieval, vec![VoicemailPrompt::Silent]);
            }
            Some(Stage::VoicemailRetrieval(retrieval)) => self.announce_greeting_result(id, retrieval, is_replicated),
            Some(Stage::Ivr(ivr)) => self.recorded_answer_replicated(id, *ivr, is_silent),
            _ => {}
        }
    }

    pub(crate) fn on_voice_capture_deadline(&mut self, id: CallId, capture: Option<VoiceCapture>) {
        let due = capture.filter(|capture| capture.until <= self.state.meta.now);
        let call = self.state.calls.get(&id);
        let prompt = call.and_then(|call| Some((call.caller()?.id, call.prompts)));
        match due.zip(prompt) {
            Some((capture, _)) if capture.is_done => {
                self.audio_replicated(id, capture.recording.recording, (false, false));
            }
            Some((_, prompt)) => self.handle_menu_input(id, prompt, &IvrInput::NoInput),
            None => {}
        }
    }

    /// A recorded answer has been replicated, or replication timed out. A silent recording is discarded and counts as
    /// no input.
    fn recorded_answer_replicated(&mut self, id: CallId, ivr: Ivr, is_silent: bool) {
        let Some(recorded) = &ivr.recording else {
            return;
        };
        let result = if is_silent { RecordResult::Empty } else { RecordResult::Saved(recorded.recording()) };
        if is_silent && let Some(recorded) = self.take_recorded_answer(id) {
            self.discard_recorded_answer(&recorded);
        }
        let mut run = ivr.run;
        let next = self.finish_record_step(id, &mut run, result);
        self.continue_ivr(id, run, next);
    }
}
