//! The mailbox options menu: greetings and the PIN. Options that Asterisk also has use the same digits.

use strowger_model::call::stage::{RetrievalStep, Stage, VoicemailRetrieval};
use strowger_model::ids::CallId;
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::ivr::flow::IvrInput;
use strowger_model::operations::event::Value;
use strowger_model::security::user::PinHash;
use strowger_model::voicemail::mailbox::{GreetingKind, VoicemailRow};
use strowger_model::voicemail::pin::VoicemailPinRow;
use strowger_model::voicemail::prompts::VoicemailPrompt;

use crate::Engine;

impl Engine {
    /// Plays `prompts`, then the menu.
    pub(crate) fn offer_mailbox_options(
        &mut self,
        id: CallId,
        retrieval: VoicemailRetrieval,
        mut prompts: Vec<VoicemailPrompt>,
    ) {
        if self.temporary_greeting(id, &retrieval).is_some() {
            prompts.push(VoicemailPrompt::TemporaryChoice);
        }
        prompts.push(VoicemailPrompt::Options);
        self.set_retrieval_stage(id, retrieval.with_prompts(RetrievalStep::Options, prompts));
    }

    pub(super) fn handle_option_input(&mut self, id: CallId, retrieval: VoicemailRetrieval, digit: Option<DtmfDigit>) {
        let temporary = self.temporary_greeting(id, &retrieval).map(VoicemailRow::key);
        match (digit.map(DtmfDigit::as_char), temporary) {
            (Some('1'), _) => self.prompt_for_greeting(id, retrieval, GreetingKind::Unavailable),
            (Some('2'), _) => self.prompt_for_greeting(id, retrieval, GreetingKind::Busy),
            (Some('4'), _) => self.prompt_for_greeting(id, retrieval, GreetingKind::Temporary),
            // A member may not set a PIN, since it would outlast their membership.
            (Some('5'), _) if !retrieval.is_member => {
                self.prompt_for_new_pin(id, retrieval, vec![VoicemailPrompt::NewPin])
            }
            (Some('6'), Some(greeting)) => {
                self.delete_voicemail(&greeting);
                self.offer_mailbox_options(id, retrieval, vec![VoicemailPrompt::Deleted]);
            }
            (Some('*') | None, _) => self.announce_message_count(id, retrieval),
            _ => self.offer_mailbox_options(id, retrieval, vec![VoicemailPrompt::Refused]),
        }
    }

    pub(super) fn prompt_for_greeting(&mut self, id: CallId, mut retrieval: VoicemailRetrieval, kind: GreetingKind) {
        retrieval.greeting = kind;
        let prompts = vec![VoicemailPrompt::RecordGreeting];
        self.set_retrieval_stage(id, retrieval.with_prompts(RetrievalStep::GreetingPrompt, prompts));
    }

    /// Stores the first entry of a new PIN, and prompts for confirmation.
    pub(crate) fn new_pin_entered(&mut self, id: CallId, prompt: u32, hash: PinHash) {
        // A late or repeated observation must not answer a later prompt.
        let call = self.state.calls.get(&id).filter(|call| call.prompts == prompt);
        if let Some(Stage::VoicemailRetrieval(mut retrieval)) = call.map(|call| call.stage.clone())
            && retrieval.step == RetrievalStep::NewPin
        {
            retrieval.new_pin = Some(Box::new(hash));
            self.prompt_for_new_pin(id, retrieval, vec![VoicemailPrompt::RepeatPin]);
        }
    }

    /// Handles the confirmation, an invalid entry or a timeout.
    pub(super) fn handle_new_pin_input(&mut self, id: CallId, mut retrieval: VoicemailRetrieval, input: &IvrInput) {
        let tenant = self.state.calls.get(&id).map(|call| call.tenant.clone());
        match (input, retrieval.new_pin.take().zip(tenant)) {
            (IvrInput::Code { is_valid: true }, Some((hash, tenant))) => {
                self.state.voicemail_pins.insert(VoicemailPinRow {
                    tenant,
                    extension: retrieval.mailbox.as_str().into(),
                    hash: *hash,
                });
                let fields = [("call", Value::from(id.to_string()))];
                self.event("mailbox.pin_changed", &retrieval.mailbox, fields);
                self.audit_without_token(format!("mailbox {}", retrieval.mailbox), "mailbox pin", id.to_string(), None);
                self.offer_mailbox_options(id, retrieval, vec![VoicemailPrompt::PinChanged]);
            }
            // Prompt again rather than return to the menu: the caller may still be entering the PIN, and the menu would
            // commit those digits to the log.
            (IvrInput::Code { .. }, _) => {
                let prompts = vec![VoicemailPrompt::PinUnchanged, VoicemailPrompt::NewPin];
                self.prompt_for_new_pin(id, retrieval, prompts);
            }
            _ => self.offer_mailbox_options(id, retrieval, vec![VoicemailPrompt::PinUnchanged]),
        }
    }

    fn prompt_for_new_pin(&mut self, id: CallId, retrieval: VoicemailRetrieval, prompts: Vec<VoicemailPrompt>) {
        self.set_retrieval_stage(id, retrieval.with_prompts(RetrievalStep::NewPin, prompts));
    }
}
