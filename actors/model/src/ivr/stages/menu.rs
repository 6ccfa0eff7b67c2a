//! The audio and call state of a caller in an IVR menu or flow.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Ivr, RecordedAnswer, Stage};
use crate::call::stages::StageView;
use crate::call::{CallRow, LegRow};
use crate::call_state::CallState;
use crate::collections::push_bounded;
use crate::ids::BlobId;
use crate::ivr::flow::record::RecordPhase;
use crate::ivr::flow::{IvrAction, IvrSession, ScriptRun};
use crate::limits;
use crate::site::{Script, Site};
use crate::time::TimeMs;
use crate::voicemail::mailbox::MailboxAudio;

/// Placeholder audio for a step without a site prompt.
const NO_AUDIO: BlobId = BlobId([0; 32]);

impl StageView for Ivr {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Menu
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        // The first digit interrupts the prompt.
        let prompt = self.run.prompt;
        let is_answered = observed.interrupted_prompt == Some(prompt);
        if !call.is_caller_leg(leg) || is_answered || self.lookup.is_some() {
            return Audio::Silence;
        }
        if self.bot.is_some() {
            return Audio::Bot(prompt);
        }
        match (self.run.record_phase, &self.recording, &self.text) {
            (RecordPhase::Recording, ..) => Audio::Mailbox(MailboxAudio::Tone, prompt),
            (RecordPhase::Saving, ..) => Audio::Silence,
            (RecordPhase::Playback, Some(recorded), _) => {
                Audio::Mailbox(MailboxAudio::Recorded(recorded.recording()), prompt)
            }
            (RecordPhase::Prompting | RecordPhase::ReviewMenu | RecordPhase::Playback, _, Some(text)) => {
                Audio::Text(text.clone(), prompt)
            }
            (RecordPhase::Prompting | RecordPhase::ReviewMenu | RecordPhase::Playback, _, None) => {
                Audio::MenuPrompt(self.prompt, prompt)
            }
        }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }
}

impl Ivr {
    /// The stage for the step that the run has reached; `None` if the caller leaves the IVR.
    pub fn from_run(run: &ScriptRun, next: &IvrAction, recording: Option<RecordedAnswer>, site: &Site) -> Option<Self> {
        let (prompt, wait_ms, lookup) = match next {
            IvrAction::Play => match run.current_prompt(site) {
                Some((prompt, wait_ms)) => (Some(prompt), wait_ms, None),
                None => (None, run.directory_step(site)?.wait_ms, None),
            },
            IvrAction::Lookup => (None, 0, Some(run.pending_lookup(site)?)),
            IvrAction::Record if run.record_phase == RecordPhase::Recording => {
                (None, run.record_step(site)?.max_duration_ms, None)
            }
            IvrAction::Record | IvrAction::Bot => (None, 0, None),
            IvrAction::Exit(_) | IvrAction::HangUp | IvrAction::Removed => return None,
        };
        Some(Self {
            run: run.clone(),
            prompt: prompt.map_or(NO_AUDIO, |prompt| prompt.audio),
            wait_ms,
            text: run.composed_prompt(site).filter(|_| *next == IvrAction::Play),
            lookup,
            digits: String::new(),
            recording,
            bot: run.bot_step(site).map(|step| step.bot.clone()),
        })
    }

    /// True while the site still has the same prompt or lookup at this step.
    pub fn matches_site(&self, site: &Site) -> bool {
        if self.lookup.is_some() {
            return self.run.pending_lookup(site) == self.lookup;
        }
        if let Some(recorded) = &self.recording {
            let step = self.run.record_step(site);
            return step.is_some_and(|step| recorded.is_for_step(step));
        }
        if self.run.directory_step(site).is_some() {
            return self.prompt == NO_AUDIO;
        }
        let current = self.run.current_prompt(site);
        current.is_some_and(|(prompt, _)| prompt.audio == self.prompt)
    }
}

impl CallRow {
    pub fn ivr(&self) -> Option<&Ivr> {
        match &self.stage {
            Stage::Ivr(ivr) => Some(ivr),
            _ => None,
        }
    }

    /// True where the caller's DTMF is input, and so may be secret: in a menu, flow or mailbox, at a conference PIN
    /// prompt, and during secure DTMF entry.
    pub fn is_collecting_digits(&self) -> bool {
        let is_prompting = matches!(self.stage, Stage::Ivr(_) | Stage::ConferencePin(_) | Stage::SecureDtmf(_));
        is_prompting || self.mailbox().is_some()
    }

    /// Number of queue overflows since the caller's last input in a menu or flow. Input resets the count, so callers
    /// may re-enter a queue any number of times by choice.
    pub fn consecutive_overflows(&self) -> usize {
        let chosen = self.menus.iter().rev().find(|session| session.has_input());
        let since = chosen.and_then(|session| session.to).unwrap_or_default();
        let since_redirect = self.exits.iter().rev().take_while(|exit| exit.cause != crate::call::ExitCause::Redirect);
        since_redirect.filter(|exit| exit.at >= since).count()
    }

    /// Records that the caller is in a menu, flow or mailbox, or has left it (`None`). Returns true if this starts a
    /// new session.
    pub fn track_ivr_session(&mut self, script: Option<&Script>, now: TimeMs) -> bool {
        let last = self.menus.last_mut().filter(|last| last.to.is_none());
        if let Some(last) = last {
            if Some(&last.script) == script {
                return false;
            }
            last.to = Some(now);
        }
        let party = self.caller().map(|leg| leg.role.clone());
        let Some((script, party)) = script.zip(party) else {
            return false;
        };
        let session = IvrSession {
            script: script.clone(),
            party,
            from: now,
            to: None,
            inputs: Vec::new(),
            is_retrieval: false,
            bots: Vec::new(),
            codes_accepted: None,
        };
        push_bounded(&mut self.menus, limits::MENUS_PER_CALL, session);
        true
    }
}
