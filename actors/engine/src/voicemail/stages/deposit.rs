//! Leaving a message: the greeting and a beep are played, then the caller is recorded until # or hangup.

use strowger_model::call::stage::{DepositStep, Stage, VoiceCapture, VoicemailDeposit};
use strowger_model::call::{Cause, Disposition};
use strowger_model::ids::{CallId, MailboxName};
use strowger_model::ivr::flow::MenuAnswer;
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
            DepositStep::Greeted => unanswered_ending(cause),
            DepositStep::Speaks(_) | DepositStep::Told => ANSWERED,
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

    fn with_record_phase(self, speaking: VoiceCapture, hears: Option<MailboxAudio>) -> Self {
        Self { step: DepositStep::Speaks(speaking), hears, ..self }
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
        let words = |what| MailboxAudio::Words(language, vec![what]);
        let (step, hears) = if self.accepts_voicemail_from(id, mailbox) {
            let greeting = self.greeting_of(&key, GreetingKind::Unavailable);
            let hears = greeting.unwrap_or_else(|| {
                let operator = self.site(&key.0).and_then(|site| site.voicemail_operator(mailbox));
                let hint = operator.map(|_| VoicemailPrompt::Operator);
                MailboxAudio::Words(language, [VoicemailPrompt::Greeting].into_iter().chain(hint).collect())
            });
            (DepositStep::Greeted, hears)
        } else {
            (DepositStep::Told, words(VoicemailPrompt::Full))
        };
        self.transfer_succeeded(id);
        let call = self.state.calls.get_mut(&id)?;
        call.track_menu_visit(Some(&Script::Mailbox(key.1.clone())), now);
        call.set_mailbox_stage(Stage::VoicemailDeposit(VoicemailDeposit {
            mailbox: key.1,
            language,
            step,
            hears: Some(hears),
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
            && deposit.step == DepositStep::Greeted
        {
            deposit.hears = Some(greeting);
        }
    }

    pub(crate) fn handle_deposit_input(&mut self, id: CallId, leaving: VoicemailDeposit, answer: &MenuAnswer) {
        match leaving.step {
            // The mailbox may have filled up during the greeting.
            DepositStep::Greeted if !self.accepts_voicemail_from(id, &leaving.mailbox) => {
                self.last_words(id, leaving, VoicemailPrompt::Full);
            }
            DepositStep::Greeted => {
                if let Some(leaving) = self.start_mailbox_recording(id, leaving) {
                    self.leaves(id, leaving);
                }
            }
            DepositStep::Speaks(speaking) => match self.handle_record_input(id, (leaving, speaking), answer) {
                RecordTransition::Waits => {}
                RecordTransition::GoesOn(leaving) => self.leaves(id, leaving),
                RecordTransition::TooLittle(leaving) => self.announce_deposit_result(id, leaving, false),
            },
            DepositStep::Told => self.clear_call(id, ANSWERED),
        }
    }

    fn leaves(&mut self, id: CallId, leaving: VoicemailDeposit) {
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.set_mailbox_stage(Stage::VoicemailDeposit(leaving));
        }
    }

    pub(crate) fn announce_deposit_result(&mut self, id: CallId, leaving: VoicemailDeposit, is_safe: bool) {
        let what = if is_safe { VoicemailPrompt::Saved } else { VoicemailPrompt::Unsaved };
        self.last_words(id, leaving, what);
    }

    /// Plays a final prompt, after which the call ends.
    pub(crate) fn last_words(&mut self, id: CallId, leaving: VoicemailDeposit, what: VoicemailPrompt) {
        let hears = Some(MailboxAudio::Words(leaving.language, vec![what]));
        self.leaves(id, VoicemailDeposit { step: DepositStep::Told, hears, ..leaving });
    }
}
