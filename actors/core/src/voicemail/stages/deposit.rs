//! Somebody leaves a message in a mailbox: hears its greeting and a tone, and speaks until # or the end of the
//! call.

use super::common::{InMailbox, Spoke, mailbox_audio};
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{DepositStep, Speaking, Stage, VoicemailDeposit};
use crate::call::stages::playback::{ANSWERED, Announces};
use crate::call::stages::unanswered;
use crate::call::{CallRow, Cause, Desired, Disposition};
use crate::ids::{CallId, MailboxName};
use crate::ivr::flow::{Expects, MenuAnswer};
use crate::limits;
use crate::site::Script;
use crate::state::State;
use crate::voicemail::mailbox::MailSound;
use crate::voicemail::prompts::MailWords;

impl Announces for VoicemailDeposit {
    fn sound(&self, call: &CallRow, observed: &CallObserved) -> Audio {
        mailbox_audio(call, observed, self.hears.as_ref())
    }

    fn ending(&self, cause: Cause) -> (Disposition, Cause) {
        match self.step {
            DepositStep::Greeted => unanswered(cause),
            DepositStep::Speaks(_) | DepositStep::Told => ANSWERED,
        }
    }

    fn is_last(&self) -> bool {
        false
    }
}

impl InMailbox for VoicemailDeposit {
    const IS_GREETING: bool = false;

    fn mailbox(&self) -> &MailboxName {
        &self.mailbox
    }

    fn with(self, speaking: Speaking, hears: Option<MailSound>) -> Self {
        Self {
            step: DepositStep::Speaks(speaking),
            hears,
            ..self
        }
    }
}

impl VoicemailDeposit {
    pub(crate) fn speaking(&self) -> Option<&Speaking> {
        match &self.step {
            DepositStep::Speaks(speaking) => Some(speaking),
            DepositStep::Greeted | DepositStep::Told => None,
        }
    }

    /// How long the exchange waits for a key behind what the caller hears, ms.
    pub(crate) fn wait_ms(&self) -> u64 {
        match self.step {
            DepositStep::Speaks(_) => limits::MESSAGE_MS_MAX,
            DepositStep::Greeted | DepositStep::Told => 0,
        }
    }

    /// The keys that change something now.
    pub(crate) fn expects(&self) -> Expects {
        match &self.step {
            DepositStep::Greeted => Expects::Key,
            DepositStep::Speaks(speaking) => speaking.expects(),
            // Many press # twice, and should hear all the same what has become of the message.
            DepositStep::Told => Expects::Only(None),
        }
    }
}

impl State {
    /// The first party of a call comes to a mailbox. Returns how the call ends if there is none.
    pub(crate) fn come_to_mailbox(
        &mut self,
        id: CallId,
        mailbox: &MailboxName,
    ) -> Option<(Disposition, Cause)> {
        let now = self.meta.now;
        let key = (self.calls.get(&id)?.tenant.clone(), mailbox.clone());
        let Some(language) = self.mailbox_spec(&key).map(|spec| spec.language) else {
            return Some((Disposition::Failed, Cause::UNKNOWN_NUMBER));
        };
        let words = |what| MailSound::Words(language, vec![what]);
        let (step, hears) = if self.takes_message_of(id, mailbox) {
            let greeting = self.greeting_of(&key);
            let hears = greeting.unwrap_or_else(|| words(MailWords::Greeting));
            (DepositStep::Greeted, hears)
        } else {
            (DepositStep::Told, words(MailWords::Full))
        };
        self.transfer_taken(id);
        let call = self.calls.get_mut(&id)?;
        call.note_menu(Some(&Script::Mailbox(key.1.clone())), now);
        call.goes_on_in_mailbox(Stage::VoicemailDeposit(VoicemailDeposit {
            mailbox: key.1,
            language,
            step,
            hears: Some(hears),
        }));
        if let Some(first) = call.legs.first_mut() {
            first.want = Desired::Answer;
        }
        None
    }

    /// The caller has pressed a key there, or has heard all of a prompt.
    pub(crate) fn leaving_answered(
        &mut self,
        id: CallId,
        leaving: VoicemailDeposit,
        answer: &MenuAnswer,
    ) {
        match leaving.step {
            // Others may have filled the mailbox meanwhile.
            DepositStep::Greeted if !self.takes_message_of(id, &leaving.mailbox) => {
                self.last_words(id, leaving, MailWords::Full);
            }
            DepositStep::Greeted => {
                if let Some(leaving) = self.speak_into(id, leaving) {
                    self.leaves(id, leaving);
                }
            }
            DepositStep::Speaks(speaking) => {
                match self.speaking_answered(id, (leaving, speaking), answer) {
                    Spoke::Waits => {}
                    Spoke::GoesOn(leaving) => self.leaves(id, leaving),
                    Spoke::TooLittle(leaving) => self.message_kept(id, leaving, false),
                }
            }
            DepositStep::Told => self.clear_call(id, ANSWERED),
        }
    }

    fn leaves(&mut self, id: CallId, leaving: VoicemailDeposit) {
        if let Some(call) = self.calls.get_mut(&id) {
            call.goes_on_in_mailbox(Stage::VoicemailDeposit(leaving));
        }
    }

    /// The caller is told whether the message is saved.
    pub(crate) fn message_kept(&mut self, id: CallId, leaving: VoicemailDeposit, is_safe: bool) {
        let what = if is_safe {
            MailWords::Saved
        } else {
            MailWords::Unsaved
        };
        self.last_words(id, leaving, what);
    }

    /// The caller hears these words. Then the call ends.
    fn last_words(&mut self, id: CallId, leaving: VoicemailDeposit, what: MailWords) {
        let hears = Some(MailSound::Words(leaving.language, vec![what]));
        self.leaves(
            id,
            VoicemailDeposit {
                step: DepositStep::Told,
                hears,
                ..leaving
            },
        );
    }
}
