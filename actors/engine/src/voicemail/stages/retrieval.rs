//! Voicemail retrieval: plays a mailbox's messages to its owner, new ones first. DTMF options replay, delete, call back
//! or forward a message, or record a greeting.
//!
//! Invariants: from another extension, only members get access without the correct PIN; PIN attempts are limited to a
//! few per hour, across all calls.

mod dtmf;
mod options;

use strowger_model::call::stage::{RetrievalStep, Stage, VoiceCapture, VoicemailRetrieval};
use strowger_model::call::{Cause, DesiredLegState, Disposition};
use strowger_model::ids::{CallId, Extension, MailboxName, TenantKey};
use strowger_model::limits;
use strowger_model::security::ownership::NameKind;
use strowger_model::site::Script;
use strowger_model::voicemail::mailbox::{GreetingKind, MailboxAudio, VoicemailRow};
use strowger_model::voicemail::prompts::VoicemailPrompt;

use super::common::MailboxStage;
use crate::Engine;
use crate::call::stages::playback::{ANSWERED, PlaybackStage};
use crate::call::stages::unanswered_ending;

impl PlaybackStage for VoicemailRetrieval {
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

    fn with_record_phase(self, capture: VoiceCapture, audio: Option<MailboxAudio>) -> Self {
        Self { step: RetrievalStep::Recording(capture), audio, ..self }
    }
}

impl Engine {
    /// Starts retrieval for the caller's own mailbox, or for that of `owner`, which needs a PIN.
    pub(crate) fn start_voicemail_retrieval(
        &mut self,
        id: CallId,
        station: &TenantKey<Extension>,
        owner: Option<Extension>,
    ) {
        let now = self.state.meta.now;
        let mut shared = self.site(&station.0).map(|site| site.mailboxes.shared_with(&station.1)).unwrap_or_default();
        let owner = owner.filter(|owner| *owner != station.1);
        let mailbox = match shared.first() {
            Some(first) if owner.is_none() && !self.has_mailbox(station) => first.clone(),
            _ => MailboxName::from(owner.as_ref().unwrap_or(&station.1).as_str()),
        };
        let is_member = shared.contains(&mailbox);
        // Shared mailboxes are included only when callers open their own mailbox.
        shared.retain(|name| owner.is_none() && *name != mailbox);
        let is_trusted = owner.is_none() || is_member;
        let key = (station.0.clone(), mailbox);
        let is_extension_mailbox = self.has_mailbox(&(station.0.clone(), key.1.as_str().into()));
        let spec = self.mailbox_spec(&key).filter(|_| is_extension_mailbox || is_member);
        let has_changed_pin = self.changed_voicemail_pin(&key).is_some();
        let spec = spec.map(|spec| (spec.language, spec.pin.is_some() || has_changed_pin));
        let answered = self.state.calls.get_mut(&id).and_then(|call| {
            let first = call.legs.first_mut()?;
            first.desired = DesiredLegState::Answer;
            Some(())
        });
        let usable = spec.filter(|(_, has_pin)| answered.is_some() && (is_trusted || *has_pin));
        let Some((language, _)) = usable else {
            return self.reject_with_tone(id);
        };
        if !is_trusted && self.is_pin_locked_out(&self.pin_lockout_extensions(id, &key.1)) {
            return self.reject_with_tone(id);
        }
        let retrieval = VoicemailRetrieval {
            mailbox: key.1.clone(),
            language,
            messages: Vec::new(),
            position: 0,
            step: RetrievalStep::MessageCount,
            audio: None,
            failures: 0,
            greeting: GreetingKind::default(),
            new_pin: None,
            shared,
            is_member,
        };
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.track_ivr_session(Some(&Script::Mailbox(key.1)), now);
            if let Some(session) = call.menus.last_mut() {
                session.is_retrieval = true;
            }
        }
        if is_trusted {
            self.announce_message_count(id, retrieval);
        } else {
            let pin_stage = retrieval.with_prompts(RetrievalStep::Pin, vec![VoicemailPrompt::Pin]);
            self.set_retrieval_stage(id, pin_stage);
        }
    }

    /// False once a site change has removed or reassigned one of the mailboxes, or ended the caller's membership.
    fn has_retrieval_access(&self, id: CallId, retrieval: &VoicemailRetrieval) -> bool {
        let Some(call) = self.state.calls.get(&id) else {
            return false;
        };
        let ownership_history = self.ownership_history(&call.tenant);
        retrieval.mailboxes().all(|name| {
            let needs_membership = retrieval.is_member || *name != retrieval.mailbox;
            let spec = self.mailbox_spec(&(call.tenant.clone(), name.clone()));
            let caller = call.from.extension.as_ref();
            ownership_history.is_same_generation(NameKind::Extension, name.as_str(), id.0)
                && spec.is_some_and(|spec| {
                    !needs_membership || caller.is_some_and(|extension| spec.members.contains(extension))
                })
        })
    }

    fn temporary_greeting(&self, id: CallId, retrieval: &VoicemailRetrieval) -> Option<&VoicemailRow> {
        let key = (self.state.calls.get(&id)?.tenant.clone(), retrieval.mailbox.clone());
        self.personal_greeting(&key, GreetingKind::Temporary)
    }

    pub(crate) fn set_retrieval_stage(&mut self, id: CallId, mut retrieval: VoicemailRetrieval) {
        if self.has_level(3)
            && let Some(MailboxAudio::Prompts(_, prompts)) = &mut retrieval.audio
        {
            match prompts.last() {
                Some(VoicemailPrompt::Choices) => prompts.push(VoicemailPrompt::KeepChoice),
                Some(VoicemailPrompt::NoMore) => prompts.push(VoicemailPrompt::OptionsChoice),
                _ => {}
            }
        }
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        // An automated caller could otherwise keep the call in the menus forever.
        if call.prompts >= limits::MAILBOX_PROMPTS {
            return self.clear_call(id, ANSWERED);
        }
        call.set_mailbox_stage(Stage::VoicemailRetrieval(retrieval));
    }

    /// Announces the message counts, and orders unheard messages first.
    fn announce_message_count(&mut self, id: CallId, retrieval: VoicemailRetrieval) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let keys: Vec<_> = retrieval.mailboxes().map(|name| (call.tenant.clone(), name.clone())).collect();
        let first_visible_id = self
            .first_visible_voicemail_id(&(call.tenant.clone(), retrieval.mailbox.clone()))
            .filter(|_| !retrieval.is_member)
            .unwrap_or(0);
        let (new, old): (Vec<_>, Vec<_>) = keys
            .iter()
            .flat_map(|key| self.voicemails_in(key))
            .filter(|message| message.mailbox != retrieval.mailbox || message.id.0 >= first_visible_id)
            .partition(|message| message.played_at.is_none());
        let count = |messages: usize| u16::try_from(messages).unwrap_or(u16::MAX);
        let count_prompt = VoicemailPrompt::Count { new: count(new.len()), old: count(old.len()) };
        let reminder = self.temporary_greeting(id, &retrieval).map(|_| VoicemailPrompt::TemporaryActive);
        let prompts = reminder.into_iter().chain([count_prompt]).collect();
        let messages = new.into_iter().chain(old).map(|message| message.id);
        let retrieval = VoicemailRetrieval { messages: messages.collect(), position: 0, failures: 0, ..retrieval };
        self.set_retrieval_stage(id, retrieval.with_prompts(RetrievalStep::MessageCount, prompts));
    }

    /// The extensions against which a wrong PIN counts: the caller's and the mailbox owner's.
    fn pin_lockout_extensions(&self, id: CallId, mailbox: &MailboxName) -> Vec<TenantKey<Extension>> {
        let Some(call) = self.state.calls.get(&id) else {
            return Vec::new();
        };
        let owner = Extension::from(mailbox.as_str());
        let extensions = call.from.extension.iter().cloned().chain([owner]);
        let extensions = extensions.map(|extension| (call.tenant.clone(), extension));
        extensions.collect()
    }

    /// Whether any of these extensions is locked out by too many wrong PINs.
    fn is_pin_locked_out(&self, extensions: &[TenantKey<Extension>]) -> bool {
        let now = self.state.meta.now;
        let rows = extensions.iter().filter_map(|key| self.state.usage.get(key));
        let mut failures = rows.map(|row| row.recent_wrong_pins(now));
        failures.any(|failures| failures >= limits::MAILBOX_PIN_FAILURES)
    }
}
