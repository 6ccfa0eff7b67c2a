//! The owner of a mailbox hears its messages at a phone, new ones first. Keys play a message again, delete it,
//! call back, or pass it on to another extension; another one lets the owner speak a greeting.
//!
//! Invariants: at the phone of another extension nobody hears anything before the right PIN; nobody can try
//! more than a few PINs in an hour, however many calls that takes.

mod dtmf;

use super::common::{MailboxStage, mailbox_audio};
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{RetrievalStep, Stage, VoiceCapture, VoicemailRetrieval};
use crate::call::stages::playback::{ANSWERED, PlaybackStage};
use crate::call::stages::unanswered_ending;
use crate::call::{CallRow, Cause, DesiredLegState, Disposition};
use crate::ids::{CallId, Extension, MailboxName};
use crate::ivr::flow::ExpectedInput;
use crate::limits;
use crate::site::Script;
use crate::state::{State, TenantKey};
use crate::voicemail::mailbox::MailboxAudio;
use crate::voicemail::prompts::VoicemailPrompt;

impl PlaybackStage for VoicemailRetrieval {
    fn playback_audio(&self, call: &CallRow, observed: &CallObserved) -> Audio {
        mailbox_audio(call, observed, self.hears.as_ref())
    }

    fn ending(&self, cause: Cause) -> (Disposition, Cause) {
        match self.step {
            RetrievalStep::Pin => unanswered_ending(cause),
            _ => ANSWERED,
        }
    }

    fn ends_call(&self) -> bool {
        false
    }
}

impl MailboxStage for VoicemailRetrieval {
    const IS_GREETING: bool = true;

    fn mailbox(&self) -> &MailboxName {
        &self.mailbox
    }

    fn with_record_phase(self, speaking: VoiceCapture, hears: Option<MailboxAudio>) -> Self {
        Self {
            step: RetrievalStep::Speaks(speaking),
            hears,
            ..self
        }
    }
}

impl VoicemailRetrieval {
    pub(crate) fn record_phase(&self) -> Option<&VoiceCapture> {
        match &self.step {
            RetrievalStep::Speaks(speaking) => Some(speaking),
            _ => None,
        }
    }

    /// How long the exchange waits for a key behind what the owner hears, ms.
    pub(crate) fn input_timeout_ms(&self) -> u64 {
        match self.step {
            RetrievalStep::Pin
            | RetrievalStep::Choices
            | RetrievalStep::Dials
            | RetrievalStep::NoMore => limits::ANSWER_WAIT_MS,
            RetrievalStep::Counted
            | RetrievalStep::Announced
            | RetrievalStep::Played
            | RetrievalStep::Asked => 0,
            RetrievalStep::Speaks(_) => limits::GREETING_MS_MAX,
        }
    }

    /// The same messages, with another step and these words.
    pub(crate) fn with_prompts(self, step: RetrievalStep, words: Vec<VoicemailPrompt>) -> Self {
        let hears = Some(MailboxAudio::Words(self.language, words));
        Self {
            step,
            hears,
            ..self
        }
    }
}

impl State {
    /// Somebody wants to hear the messages of an extension: at its own phone, or at another one, where a PIN
    /// is needed.
    pub(crate) fn start_voicemail_retrieval(
        &mut self,
        id: CallId,
        at: &TenantKey<Extension>,
        of: Option<Extension>,
    ) {
        let now = self.meta.now;
        let is_own = of.as_ref().is_none_or(|of| *of == at.1);
        let of = of.unwrap_or_else(|| at.1.clone());
        let key = (at.0.clone(), MailboxName::from(of.as_str()));
        let is_extensions = self.has_mailbox(&(at.0.clone(), of));
        let spec = self.mailbox_spec(&key).filter(|_| is_extensions);
        let spec = spec.map(|spec| (spec.language, spec.pin.is_some()));
        let answered = self.calls.get_mut(&id).and_then(|call| {
            let first = call.legs.first_mut()?;
            first.want = DesiredLegState::Answer;
            Some(())
        });
        let fits = spec.filter(|(_, has_pin)| answered.is_some() && (is_own || *has_pin));
        let Some((language, _)) = fits else {
            return self.reject_with_tone(id);
        };
        if !is_own && self.is_pin_barred(&self.pin_counts_for(id, &key.1)) {
            return self.reject_with_tone(id);
        }
        let collecting = VoicemailRetrieval {
            mailbox: key.1.clone(),
            language,
            messages: Vec::new(),
            place: 0,
            step: RetrievalStep::Counted,
            hears: None,
            failed: 0,
        };
        if let Some(call) = self.calls.get_mut(&id) {
            call.track_menu_visit(Some(&Script::Mailbox(key.1)), now);
            if let Some(visit) = call.menus.last_mut() {
                visit.collects = true;
            }
        }
        if is_own {
            self.count_messages(id, collecting);
        } else {
            let asked = collecting.with_prompts(RetrievalStep::Pin, vec![VoicemailPrompt::Pin]);
            self.set_retrieval_stage(id, asked);
        }
    }

    /// The keys that answer the present prompt.
    pub(crate) fn retrieval_expected_digits(
        &self,
        call: &CallRow,
        collecting: &VoicemailRetrieval,
    ) -> ExpectedInput {
        match collecting.step {
            RetrievalStep::Pin => {
                let key = (call.tenant.clone(), collecting.mailbox.clone());
                let pin = self.mailbox_spec(&key).and_then(|spec| spec.pin.clone());
                pin.map_or(ExpectedInput::Outdated, ExpectedInput::Code)
            }
            RetrievalStep::Dials => ExpectedInput::Digits(limits::MAILBOX_DIGITS),
            RetrievalStep::Speaks(speaking) => speaking.expected_digits(),
            _ => ExpectedInput::Key,
        }
    }

    pub(crate) fn set_retrieval_stage(&mut self, id: CallId, collecting: VoicemailRetrieval) {
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        if call.prompts >= limits::MAILBOX_PROMPTS {
            return self.clear_call(id, ANSWERED);
        }
        call.set_mailbox_stage(Stage::VoicemailRetrieval(collecting));
    }

    /// Tells the owner how many messages there are. Those that nobody has heard come first.
    fn count_messages(&mut self, id: CallId, collecting: VoicemailRetrieval) {
        let Some(call) = self.calls.get(&id) else {
            return;
        };
        let key = (call.tenant.clone(), collecting.mailbox.clone());
        let (new, heard): (Vec<_>, Vec<_>) = self
            .voicemails_in(&key)
            .partition(|message| message.heard_at.is_none());
        let count = |messages: usize| u16::try_from(messages).unwrap_or(u16::MAX);
        let words = VoicemailPrompt::Count {
            new: count(new.len()),
            heard: count(heard.len()),
        };
        let messages = new.into_iter().chain(heard).map(|message| message.id);
        let collecting = VoicemailRetrieval {
            messages: messages.collect(),
            place: 0,
            failed: 0,
            ..collecting
        };
        self.set_retrieval_stage(
            id,
            collecting.with_prompts(RetrievalStep::Counted, vec![words]),
        );
    }

    /// The extensions for which a wrong PIN counts: the one at whose phone it is typed, and the one that has
    /// the mailbox.
    fn pin_counts_for(&self, id: CallId, mailbox: &MailboxName) -> Vec<TenantKey<Extension>> {
        let Some(call) = self.calls.get(&id) else {
            return Vec::new();
        };
        let owner = Extension::from(mailbox.as_str());
        let both = call.from.extension.iter().cloned().chain([owner]);
        let both = both.map(|extension| (call.tenant.clone(), extension));
        both.collect()
    }

    /// True after so many wrong PINs for one of these extensions that none is taken.
    fn is_pin_barred(&self, extensions: &[TenantKey<Extension>]) -> bool {
        let now = self.meta.now;
        let rows = extensions.iter().filter_map(|key| self.usage.get(key));
        let mut wrong = rows.map(|row| row.recent_wrong_pins(now));
        wrong.any(|wrong| wrong >= limits::MAILBOX_PINS)
    }
}
