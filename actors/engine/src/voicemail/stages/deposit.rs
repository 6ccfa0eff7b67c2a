//! Leaving a message: the greeting and a beep are played, then the caller is recorded until # or hangup.

use strowger_model::call::stage::{DepositStep, Stage, VoiceCapture, VoicemailDeposit};
use strowger_model::call::{Cause, Disposition};
use strowger_model::ids::{CallId, MailboxName};
use strowger_model::ivr::flow::IvrInput;
use strowger_model::site::Script;
use strowger_model::voicemail::mailbox::{GreetingKind, MailboxAudio};
use strowger_model::voicemail::prompts::VoicemailPrompt;

use super::common::{MailboxStage, RecordTransition};
use crate::Engine;
use crate::call::stages::playback::{ANSWERED, PlaybackStage};
use crate::call::stages::unanswered_ending;

impl PlaybackStage for VoicemailDeposit {
    fn ending(&self, cause: Cause) -> (Disposition, Cause) {
        match self.step {
            DepositStep::Greeting => unanswered_ending(cause),
            DepositStep::Recording(_) | DepositStep::Confirmation => ANSWERED,
        }
    }

    fn ends_call(&self) -> bool {
        false
    }
}

impl MailboxStage for VoicemailDeposit {
    fn recorded_greeting(&self) -> Option<GreetingKind> {
        None
    }

    fn mailbox(&self) -> &MailboxName {
        &self.mailbox
    }

    fn with_record_phase(self, capture: VoiceCapture, audio: Option<MailboxAudio>) -> Self {
        Self { step: DepositStep::Recording(capture), audio, ..self }
    }
}

impl Engine {
    /// Routes a call to a mailbox. Returns the call's ending if the mailbox does not exist.
    pub(crate) fn route_to_mailbox(&mut self, id: CallId, mailbox: &MailboxName) -> Option<(Disposition, Cause)> {
        let now = self.state.meta.now;
        let key = (self.state.calls.get(&id)?.tenant.clone(), mailbox.clone());
        let Some(language) = self.mailbox_spec(&key).map(|spec| spec.language) else {
            return Some((Disposition::Failed, Cause::UNKNOWN_NUMBER));
        };
        let prompt_audio = |prompt| MailboxAudio::Prompts(language, vec![prompt]);
        let (step, audio) = if self.accepts_voicemail_from(id, mailbox) {
            let greeting = self.greeting_of(&key, GreetingKind::Unavailable);
            let audio = greeting.unwrap_or_else(|| {
                let operator = self.site(&key.0).and_then(|site| site.voicemail_operator(mailbox));
                let hint = operator.map(|_| VoicemailPrompt::Operator);
                MailboxAudio::Prompts(language, [VoicemailPrompt::Greeting].into_iter().chain(hint).collect())
            });
            (DepositStep::Greeting, audio)
        } else {
            (DepositStep::Confirmation, prompt_audio(VoicemailPrompt::Full))
        };
        self.transfer_succeeded(id);
        let call = self.state.calls.get_mut(&id)?;
        call.track_ivr_session(Some(&Script::Mailbox(key.1.clone())), now);
        call.set_mailbox_stage(Stage::VoicemailDeposit(VoicemailDeposit {
            mailbox: key.1,
            language,
            step,
            audio: Some(audio),
        }));
        call.answer_first_leg();
        None
    }

    /// Switches a caller who has just reached voicemail to the busy greeting, if there is one.
    pub(crate) fn play_busy_greeting(&mut self, id: CallId) {
        let call = self.state.calls.get(&id);
        let key = call.and_then(|call| Some((call.tenant.clone(), call.mailbox()?.clone())));
        if let Some(greeting) = key.and_then(|key| self.greeting_of(&key, GreetingKind::Busy))
            && let Some(call) = self.state.calls.get_mut(&id)
            && let Stage::VoicemailDeposit(deposit) = &mut call.stage
            && deposit.step == DepositStep::Greeting
        {
            deposit.audio = Some(greeting);
        }
    }

    pub(crate) fn handle_deposit_input(&mut self, id: CallId, deposit: VoicemailDeposit, input: &IvrInput) {
        match deposit.step {
            // The mailbox may have filled up during the greeting.
            DepositStep::Greeting if !self.accepts_voicemail_from(id, &deposit.mailbox) => {
                self.play_final_prompt(id, deposit, VoicemailPrompt::Full);
            }
            DepositStep::Greeting => {
                if let Some(deposit) = self.start_mailbox_recording(id, deposit) {
                    self.set_deposit_stage(id, deposit);
                }
            }
            DepositStep::Recording(capture) => match self.handle_record_input(id, (deposit, capture), input) {
                RecordTransition::Replicating => {}
                RecordTransition::Continue(deposit) => self.set_deposit_stage(id, deposit),
                RecordTransition::TooShort(deposit) => self.announce_deposit_result(id, deposit, false),
            },
            DepositStep::Confirmation => self.clear_call(id, ANSWERED),
        }
    }

    fn set_deposit_stage(&mut self, id: CallId, deposit: VoicemailDeposit) {
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.set_mailbox_stage(Stage::VoicemailDeposit(deposit));
        }
    }

    pub(crate) fn announce_deposit_result(&mut self, id: CallId, deposit: VoicemailDeposit, is_saved: bool) {
        let prompt = if is_saved { VoicemailPrompt::Saved } else { VoicemailPrompt::Unsaved };
        self.play_final_prompt(id, deposit, prompt);
    }

    /// Plays a final prompt, after which the call ends.
    pub(crate) fn play_final_prompt(&mut self, id: CallId, deposit: VoicemailDeposit, prompt: VoicemailPrompt) {
        let audio = Some(MailboxAudio::Prompts(deposit.language, vec![prompt]));
        self.set_deposit_stage(id, VoicemailDeposit { step: DepositStep::Confirmation, audio, ..deposit });
    }
}
