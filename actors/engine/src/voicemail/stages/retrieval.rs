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
use strowger_model::security::tenure::NameKind;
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

    fn with_record_phase(self, speaking: VoiceCapture, hears: Option<MailboxAudio>) -> Self {
        Self { step: RetrievalStep::Speaks(speaking), hears, ..self }
    }
}

impl Engine {
    /// Starts retrieval for the caller's own mailbox, or for that of `owner`, which needs a PIN.
    pub(crate) fn start_voicemail_retrieval(&mut self, id: CallId, at: &TenantKey<Extension>, of: Option<Extension>) {
        let now = self.state.meta.now;
        let mut shared = self.site(&at.0).map(|site| site.mailboxes.shared_with(&at.1)).unwrap_or_default();
        let of = of.filter(|of| *of != at.1);
        let mailbox = match shared.first() {
            Some(first) if of.is_none() && !self.has_mailbox(at) => first.clone(),
            _ => MailboxName::from(of.as_ref().unwrap_or(&at.1).as_str()),
        };
        let is_member = shared.contains(&mailbox);
        // Shared mailboxes are included only when callers open their own mailbox.
        shared.retain(|name| of.is_none() && *name != mailbox);
        let is_own = of.is_none() || is_member;
        let key = (at.0.clone(), mailbox);
        let is_extensions = self.has_mailbox(&(at.0.clone(), key.1.as_str().into()));
        let spec = self.mailbox_spec(&key).filter(|_| is_extensions || is_member);
        let has_changed_pin = self.changed_voicemail_pin(&key).is_some();
        let spec = spec.map(|spec| (spec.language, spec.pin.is_some() || has_changed_pin));
        let answered = self.state.calls.get_mut(&id).and_then(|call| {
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
        if let Some(call) = self.state.calls.get_mut(&id) {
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

    /// False once a site change has removed or reassigned one of the mailboxes, or ended the caller's membership.
    fn has_retrieval_access(&self, id: CallId, retrieval: &VoicemailRetrieval) -> bool {
        let Some(call) = self.state.calls.get(&id) else {
            return false;
        };
        let tenures = self.tenures(&call.tenant);
        retrieval.boxes().all(|name| {
            let needs_membership = retrieval.is_member || *name != retrieval.mailbox;
            let spec = self.mailbox_spec(&(call.tenant.clone(), name.clone()));
            let caller = call.from.extension.as_ref();
            tenures.has_custody_of(NameKind::Extension, name.as_str(), id.0)
                && spec.is_some_and(|spec| !needs_membership || caller.is_some_and(|own| spec.members.contains(own)))
        })
    }

    fn temporary_greeting(&self, id: CallId, retrieval: &VoicemailRetrieval) -> Option<&VoicemailRow> {
        let key = (self.state.calls.get(&id)?.tenant.clone(), retrieval.mailbox.clone());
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
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        // An automated caller could otherwise keep the call in the menus forever.
        if call.prompts >= limits::MAILBOX_PROMPTS {
            return self.clear_call(id, ANSWERED);
        }
        call.set_mailbox_stage(Stage::VoicemailRetrieval(collecting));
    }

    /// Announces the message counts, and orders unheard messages first.
    fn count_messages(&mut self, id: CallId, collecting: VoicemailRetrieval) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let keys: Vec<_> = collecting.boxes().map(|name| (call.tenant.clone(), name.clone())).collect();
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
        let words = VoicemailPrompt::Count { new: count(new.len()), heard: count(heard.len()) };
        let reminder = self.temporary_greeting(id, &collecting).map(|_| VoicemailPrompt::TemporaryActive);
        let words = reminder.into_iter().chain([words]).collect();
        let messages = new.into_iter().chain(heard).map(|message| message.id);
        let collecting = VoicemailRetrieval { messages: messages.collect(), place: 0, failed: 0, ..collecting };
        self.set_retrieval_stage(id, collecting.with_prompts(RetrievalStep::Counted, words));
    }

    /// The extensions against which a wrong PIN counts: the caller's and the mailbox owner's.
    fn pin_counts_for(&self, id: CallId, mailbox: &MailboxName) -> Vec<TenantKey<Extension>> {
        let Some(call) = self.state.calls.get(&id) else {
            return Vec::new();
        };
        let owner = Extension::from(mailbox.as_str());
        let both = call.from.extension.iter().cloned().chain([owner]);
        let both = both.map(|extension| (call.tenant.clone(), extension));
        both.collect()
    }

    /// Whether any of these extensions is locked out by too many wrong PINs.
    fn is_pin_barred(&self, extensions: &[TenantKey<Extension>]) -> bool {
        let now = self.state.meta.now;
        let rows = extensions.iter().filter_map(|key| self.state.usage.get(key));
        let mut wrong = rows.map(|row| row.recent_wrong_pins(now));
        wrong.any(|wrong| wrong >= limits::MAILBOX_PINS)
    }
}
