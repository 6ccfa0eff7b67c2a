//! An IVR menu or flow: its audio and call state.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Ivr, SpokenAnswer, Stage};
use crate::call::stages::StageView;
use crate::call::{CallRow, LegRow};
use crate::call_state::CallState;
use crate::collections::push_bounded;
use crate::ids::BlobId;
use crate::ivr::flow::record::RecordPhase;
use crate::ivr::flow::{IvrAction, MenuVisit, ScriptRun};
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
        let is_answered = observed.answering == Some(prompt);
        if !call.is_caller_leg(leg) || is_answered || self.asks.is_some() {
            return Audio::Silence;
        }
        if self.bot.is_some() {
            return Audio::Bot(prompt);
        }
        match (self.run.take, &self.spoken, &self.text) {
            (RecordPhase::Speaks, ..) => Audio::Mailbox(MailboxAudio::Tone, prompt),
            (RecordPhase::Saves, ..) => Audio::Silence,
            (RecordPhase::Hears, Some(spoken), _) => Audio::Mailbox(MailboxAudio::Spoken(spoken.recording()), prompt),
            (RecordPhase::Asked | RecordPhase::Chooses | RecordPhase::Hears, _, Some(text)) => {
                Audio::Text(text.clone(), prompt)
            }
            (RecordPhase::Asked | RecordPhase::Chooses | RecordPhase::Hears, _, None) => {
                Audio::MenuPrompt(self.sound, prompt)
            }
        }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }
}

impl Ivr {
    /// The stage for the step that the run has reached; `None` if the caller leaves the IVR.
    pub fn from_run(run: &ScriptRun, next: &IvrAction, spoken: Option<SpokenAnswer>, site: &Site) -> Option<Self> {
        let (prompt, wait_ms, asks) = match next {
            IvrAction::Hears => match run.current_prompt(site) {
                Some((prompt, wait_ms)) => (Some(prompt), wait_ms, None),
                None => (None, run.directory_step(site)?.wait_ms, None),
            },
            IvrAction::LooksUp => (None, 0, Some(run.pending_lookup(site)?)),
            IvrAction::Speaks if run.take == RecordPhase::Speaks => (None, run.record_step(site)?.longest_ms, None),
            IvrAction::Speaks | IvrAction::Bot => (None, 0, None),
            IvrAction::Leaves(_) | IvrAction::Ends | IvrAction::Gone => return None,
        };
        Some(Self {
            run: run.clone(),
            sound: prompt.map_or(NO_AUDIO, |prompt| prompt.sound),
            wait_ms,
            text: run.composed_prompt(site).filter(|_| *next == IvrAction::Hears),
            asks,
            typed: String::new(),
            spoken,
            bot: run.bot_step(site).map(|step| step.bot.clone()),
        })
    }

    /// True while the site still has the same prompt or lookup at this step.
    pub fn is_present(&self, site: &Site) -> bool {
        if self.asks.is_some() {
            return self.run.pending_lookup(site) == self.asks;
        }
        if let Some(spoken) = &self.spoken {
            let step = self.run.record_step(site);
            return step.is_some_and(|step| spoken.is_for_step(step));
        }
        if self.run.directory_step(site).is_some() {
            return self.sound == NO_AUDIO;
        }
        let heard = self.run.current_prompt(site);
        heard.is_some_and(|(prompt, _)| prompt.sound == self.sound)
    }
}

impl CallRow {
    pub fn ivr(&self) -> Option<&Ivr> {
        match &self.stage {
            Stage::Ivr(guided) => Some(guided),
            _ => None,
        }
    }

    /// True where the caller's DTMF is input, and so may be secret: in a menu, flow or mailbox, at a conference PIN
    /// prompt, and during secure DTMF entry.
    pub fn is_collecting_digits(&self) -> bool {
        let is_asked = matches!(self.stage, Stage::Ivr(_) | Stage::ConferencePin(_) | Stage::SecureDtmf(_));
        is_asked || self.mailbox().is_some()
    }

    /// Number of queue overflows since the caller's last input in a menu or flow. Input resets the count, so callers
    /// may re-enter a queue any number of times by choice.
    pub fn consecutive_overflows(&self) -> usize {
        let chosen = self.menus.iter().rev().find(|visit| visit.has_input());
        let since = chosen.and_then(|visit| visit.to).unwrap_or_default();
        let since_redirect = self.exits.iter().rev().take_while(|exit| exit.cause != crate::call::ExitCause::Redirect);
        since_redirect.filter(|exit| exit.at >= since).count()
    }

    /// Records that the caller is in a menu, flow or mailbox, or has left it (`None`). Returns true if this starts a
    /// new session.
    pub fn track_menu_visit(&mut self, script: Option<&Script>, now: TimeMs) -> bool {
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
        let visit = MenuVisit {
            script: script.clone(),
            party,
            from: now,
            to: None,
            keys: Vec::new(),
            collects: false,
            bots: Vec::new(),
        };
        push_bounded(&mut self.menus, limits::MENUS_PER_CALL, visit);
        true
    }
}
