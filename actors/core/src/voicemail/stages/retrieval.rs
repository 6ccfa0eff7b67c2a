//! The owner of a mailbox hears its messages at a phone, new ones first. Keys play a message again, delete it,
//! call back, or pass it on to another extension; another one lets the owner speak a greeting.
//!
//! Invariants: at the phone of another extension only members hear anything before the right PIN; nobody can try
//! more than a few PINs in an hour, however many calls that takes.

mod dtmf;
mod options;

use super::common::{MailboxStage, mailbox_audio};
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{RetrievalStep, Stage, VoiceCapture, VoicemailRetrieval};
use crate::call::stages::playback::{ANSWERED, PlaybackStage};
use crate::call::stages::unanswered_ending;
use crate::call::{CallRow, Cause, DesiredLegState, Disposition};
use crate::ids::{CallId, Extension, MailboxName};
use crate::ivr::flow::ExpectedInput;
use crate::limits;
use crate::security::tenure::NameKind;
use crate::site::Script;
use crate::state::{State, TenantKey};
use crate::voicemail::mailbox::{GreetingKind, MailboxAudio, VoicemailRow};
use crate::voicemail::pin::PinEntry;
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
    fn recorded_greeting(&self) -> Option<GreetingKind> {
        Some(self.greeting)
    }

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
    /// The boxes whose messages are played.
    fn boxes(&self) -> impl Iterator<Item = &MailboxName> {
        std::iter::once(&self.mailbox).chain(&self.shared)
    }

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
            | RetrievalStep::Options
            | RetrievalStep::NewPin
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
        let mut shared = self
            .site(&at.0)
            .map(|site| site.mailboxes.shared_with(&at.1))
            .unwrap_or_default();
        let of = of.filter(|of| *of != at.1);
        let mailbox = match shared.first() {
            Some(first) if of.is_none() && !self.has_mailbox(at) => first.clone(),
            _ => MailboxName::from(of.as_ref().unwrap_or(&at.1).as_str()),
        };
        let is_member = shared.contains(&mailbox);
        shared.retain(|name| of.is_none() && *name != mailbox);
        let is_own = of.is_none() || is_member;
        let key = (at.0.clone(), mailbox);
        let is_extensions = self.has_mailbox(&(at.0.clone(), key.1.as_str().into()));
        let spec = self
            .mailbox_spec(&key)
            .filter(|_| is_extensions || is_member);
        let has_changed_pin = self.changed_voicemail_pin(&key).is_some();
        let spec = spec.map(|spec| (spec.language, spec.pin.is_some() || has_changed_pin));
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
            greeting: GreetingKind::default(),
            new_pin: None,
            shared,
            is_member,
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
                if let Some(hash) = self.changed_voicemail_pin(&key) {
                    return ExpectedInput::Pin(PinEntry::Verify(hash.clone()));
                }
                let pin = self.mailbox_spec(&key).and_then(|spec| spec.pin.clone());
                pin.map_or(ExpectedInput::Outdated, ExpectedInput::Code)
            }
            RetrievalStep::NewPin => ExpectedInput::Pin(match collecting.new_pin.as_deref() {
                Some(first) => PinEntry::Verify(first.clone()),
                None => PinEntry::New(pin_salt(call)),
            }),
            RetrievalStep::Dials => ExpectedInput::Digits(limits::MAILBOX_DIGITS),
            RetrievalStep::Speaks(speaking) => speaking.expected_digits(),
            _ => ExpectedInput::Key,
        }
    }

    /// False once a site change has removed one of the boxes, handed it over, or ended the caller's membership.
    fn has_retrieval_access(&self, id: CallId, retrieval: &VoicemailRetrieval) -> bool {
        let Some(call) = self.calls.get(&id) else {
            return false;
        };
        let tenures = self.tenures(&call.tenant);
        retrieval.boxes().all(|name| {
            let needs_membership = retrieval.is_member || *name != retrieval.mailbox;
            let spec = self.mailbox_spec(&(call.tenant.clone(), name.clone()));
            let caller = call.from.extension.as_ref();
            tenures.has_custody_of(NameKind::Extension, name.as_str(), id.0)
                && spec.is_some_and(|spec| {
                    !needs_membership || caller.is_some_and(|own| spec.members.contains(own))
                })
        })
    }

    fn temporary_greeting(
        &self,
        id: CallId,
        retrieval: &VoicemailRetrieval,
    ) -> Option<&VoicemailRow> {
        let key = (
            self.calls.get(&id)?.tenant.clone(),
            retrieval.mailbox.clone(),
        );
        self.personal_greeting(&key, GreetingKind::Temporary)
    }

    pub(crate) fn set_retrieval_stage(&mut self, id: CallId, mut collecting: VoicemailRetrieval) {
        if self.has_level(3)
            && let Some(MailboxAudio::Words(_, prompts)) = &mut collecting.hears
        {
            match prompts.last() {
                Some(VoicemailPrompt::Choices) => prompts.push(VoicemailPrompt::KeepChoice),
                Some(VoicemailPrompt::NoMore) => prompts.push(VoicemailPrompt::OptionsChoice),
                _ => {}
            }
        }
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
        let keys: Vec<_> = collecting
            .boxes()
            .map(|name| (call.tenant.clone(), name.clone()))
            .collect();
        let first = self
            .first_own_voicemail(&(call.tenant.clone(), collecting.mailbox.clone()))
            .filter(|_| !collecting.is_member)
            .unwrap_or(0);
        let (new, heard): (Vec<_>, Vec<_>) = keys
            .iter()
            .flat_map(|key| self.voicemails_in(key))
            .filter(|message| message.mailbox != collecting.mailbox || message.id.0 >= first)
            .partition(|message| message.heard_at.is_none());
        let count = |messages: usize| u16::try_from(messages).unwrap_or(u16::MAX);
        let words = VoicemailPrompt::Count {
            new: count(new.len()),
            heard: count(heard.len()),
        };
        let reminder = self
            .temporary_greeting(id, &collecting)
            .map(|_| VoicemailPrompt::TemporaryActive);
        let words = reminder.into_iter().chain([words]).collect();
        let messages = new.into_iter().chain(heard).map(|message| message.id);
        let collecting = VoicemailRetrieval {
            messages: messages.collect(),
            place: 0,
            failed: 0,
            ..collecting
        };
        self.set_retrieval_stage(id, collecting.with_prompts(RetrievalStep::Counted, words));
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

/// A salt has to be unique, not secret.
fn pin_salt(call: &CallRow) -> [u8; 32] {
    let unique = [call.id.0, call.started_at.0, call.prompts.into()].map(u64::to_be_bytes);
    blake3::derive_key("strowger voicemail PIN salt", unique.as_flattened())
}
