//! The caller is in a menu or flow: hears a prompt, and answers it with keys. The site says what comes
//! next ([`script`](crate::ivr::flow)).
//!
//! Invariants: the row says which prompt the caller hears, and what was typed so far, so that another node
//! puts the same question again and goes on from there; secret digits are never committed. The same holds for
//! what is looked up while the caller waits.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Ivr, SpokenAnswer, Stage, VoiceCapture};
use crate::call::stages::{StageHandler, unanswered_ending};
use crate::call::{CallRow, Cause, Disposition, LegRow};
use crate::call_state::CallState;
use crate::ids::{BlobId, CallId, HoursName, LegId, RecordingId};
use crate::ivr::flow::record::{RecordPhase, RecordResult};
use crate::ivr::flow::{ExpectedInput, IvrAction, IvrTransition, MenuAnswer, MenuVisit, ScriptRun};
use crate::limits;
use crate::operations::event::Value;
use crate::site::{Script, Site};
use crate::state::State;
use crate::time::TimeMs;
use crate::voicemail::mailbox::MailboxAudio;
use crate::voicemail::prompts::VoicemailPrompt;

/// The `sound` of a step without a prompt from the site.
const NO_AUDIO: BlobId = BlobId([0; 32]);

impl StageHandler for Ivr {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Menu
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        // The first key ends the prompt.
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
            (RecordPhase::Hears, Some(spoken), _) => {
                Audio::Mailbox(MailboxAudio::Spoken(spoken.recording()), prompt)
            }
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

    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)> {
        Some(self.run.failure.unwrap_or(unanswered_ending(cause)))
    }

    fn on_deadline(&self, _state: &mut State, _call: CallId) {}
}

impl Ivr {
    /// The stay of a caller at the step that the run has reached; `None` if the caller does not stay.
    pub(crate) fn from_run(
        run: &ScriptRun,
        next: &IvrAction,
        spoken: Option<SpokenAnswer>,
        site: &Site,
    ) -> Option<Self> {
        let (prompt, wait_ms, asks) = match next {
            IvrAction::Hears => match run.current_prompt(site) {
                Some((prompt, wait_ms)) => (Some(prompt), wait_ms, None),
                None => (None, run.directory_step(site)?.wait_ms, None),
            },
            IvrAction::LooksUp => (None, 0, Some(run.pending_lookup(site)?)),
            IvrAction::Speaks if run.take == RecordPhase::Speaks => {
                (None, run.record_step(site)?.longest_ms, None)
            }
            IvrAction::Speaks | IvrAction::Bot => (None, 0, None),
            IvrAction::Leaves(_) | IvrAction::Ends | IvrAction::Gone => return None,
        };
        Some(Self {
            run: run.clone(),
            sound: prompt.map_or(NO_AUDIO, |prompt| prompt.sound),
            wait_ms,
            text: run
                .composed_prompt(site)
                .filter(|_| *next == IvrAction::Hears),
            asks,
            typed: String::new(),
            spoken,
            bot: run.bot_step(site).map(|step| step.bot.clone()),
        })
    }

    /// True while the site still has at this place what the caller hears, or what is looked up.
    fn is_present(&self, site: &Site) -> bool {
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
    /// The menu or flow in which the caller is now.
    pub fn ivr(&self) -> Option<&Ivr> {
        match &self.stage {
            Stage::Ivr(guided) => Some(guided),
            _ => None,
        }
    }

    /// True where the keys of the caller are answers, which may be secret: in a menu, flow or mailbox, at the door
    /// of a conference room, and while a party of a talk types secret digits.
    pub(crate) fn is_collecting_digits(&self) -> bool {
        let is_asked = matches!(
            self.stage,
            Stage::Ivr(_) | Stage::ConferencePin(_) | Stage::SecureDtmf(_)
        );
        is_asked || self.mailbox().is_some()
    }

    /// How many queues the caller has left by rule since the last choice in a menu or flow. With a
    /// choice each time, callers may come back as often as they like.
    pub(crate) fn consecutive_overflows(&self) -> usize {
        let chosen = self.menus.iter().rev().find(|visit| visit.has_input());
        let since = chosen.and_then(|visit| visit.to).unwrap_or_default();
        let since_redirect = self
            .exits
            .iter()
            .rev()
            .take_while(|exit| exit.cause != crate::call::ExitCause::Redirect);
        since_redirect.filter(|exit| exit.at >= since).count()
    }

    /// The caller hears a prompt of a menu, flow or mailbox, or has left (`None`). True if the caller has
    /// just come there.
    pub(crate) fn track_menu_visit(&mut self, script: Option<&Script>, now: TimeMs) -> bool {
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
        if self.menus.len() >= limits::MENUS_PER_CALL {
            self.menus.remove(0);
        }
        self.menus.push(MenuVisit {
            script: script.clone(),
            party,
            from: now,
            to: None,
            keys: Vec::new(),
            collects: false,
            bots: Vec::new(),
        });
        true
    }
}

impl State {
    /// The keys that the caller can press now in a menu, flow or mailbox, or a party that types secret digits.
    pub fn expected_input(&self, call: &CallRow) -> Option<ExpectedInput> {
        let Some(guided) = call.ivr() else {
            let secret = self.expected_secure_dtmf(call);
            return secret.or_else(|| self.mailbox_expects(call));
        };
        // DTMF goes to the bot, even if the flow has changed.
        if guided.bot.is_some() {
            return Some(ExpectedInput::Only(None));
        }
        let site = self.site(&call.tenant)?;
        Some(if guided.is_present(site) {
            guided.run.expected_input(site)
        } else {
            ExpectedInput::Outdated
        })
    }

    /// The caller has answered a prompt, or has let it pass; or something was looked up.
    pub(crate) fn handle_menu_input(
        &mut self,
        id: CallId,
        (leg, prompt): (LegId, u32),
        answer: &MenuAnswer,
    ) {
        let is_elsewhere = self.handle_secure_dtmf_input(id, (leg, prompt), answer)
            || self.mailbox_answered(id, (leg, prompt), answer);
        if is_elsewhere {
            return;
        }
        let call = self.calls.get(&id);
        let call = call.filter(|call| call.caller().is_some_and(|first| first.id == leg));
        let Some((call, guided)) = call.and_then(|call| Some((call, call.ivr()?))) else {
            return;
        };
        // An answer to an earlier prompt may come twice. While the second copy of a recording is awaited, no
        // key changes that.
        if guided.run.prompt != prompt || guided.run.take == RecordPhase::Saves {
            return;
        }
        let (tenant, mut run) = (call.tenant.clone(), guided.run.clone());
        run.canaries = self.canary_choices(id);
        let asked = guided.asks.as_ref().map(|asks| asks.look_up.to_string());
        let Some(site) = self.site(&tenant).cloned() else {
            return;
        };
        let is_open = |hours: &HoursName| self.is_open(&tenant, hours);
        let IvrTransition { chosen, next } = if guided.is_present(&site) {
            run.handle_input(&site, &is_open, answer)
        } else {
            run.restart(&site, &is_open)
        };
        if let Some(keys) = chosen {
            self.record_menu_choice(id, keys);
            self.remember_menu(id, &run);
        }
        if let Some(look_up) = asked {
            let outcome = match answer {
                MenuAnswer::Found(_) => "found",
                MenuAnswer::Unknown => "unknown",
                MenuAnswer::Silence
                | MenuAnswer::Key(_)
                | MenuAnswer::Digits(_)
                | MenuAnswer::Code { .. }
                | MenuAnswer::Unchecked => "no_answer",
            };
            let fields = [
                ("look_up", Value::from(look_up)),
                ("outcome", outcome.into()),
            ];
            self.event("call.looked_up", id, fields);
        }
        if let Some(ending) = self.advance_ivr(id, run, next) {
            self.fail_call(id, ending);
        }
    }

    /// The caller has typed a part of an answer. Another node goes on with it if this one dies.
    pub(crate) fn save_partial_digits(
        &mut self,
        id: CallId,
        (leg, prompt): (LegId, u32),
        digits: String,
    ) {
        let Some(call) = self.calls.get_mut_quietly(&id) else {
            return;
        };
        let is_callers = call.caller().is_some_and(|first| first.id == leg);
        if let Stage::Ivr(guided) = &mut call.stage
            && is_callers
            && guided.run.prompt == prompt
            && digits.len() <= limits::ANSWER_DIGITS
        {
            guided.typed = digits;
        }
    }

    /// The keys that answer the present prompt of a mailbox.
    fn mailbox_expects(&self, call: &CallRow) -> Option<ExpectedInput> {
        match &call.stage {
            Stage::VoicemailDeposit(leaving) => Some(self.deposit_expected_digits(call, leaving)),
            Stage::VoicemailRetrieval(collecting) => {
                Some(self.retrieval_expected_digits(call, collecting))
            }
            _ => None,
        }
    }

    /// The caller has answered a prompt of a mailbox, or has let it pass. False if the caller is in none.
    fn mailbox_answered(
        &mut self,
        id: CallId,
        (leg, prompt): (LegId, u32),
        answer: &MenuAnswer,
    ) -> bool {
        let call = self.calls.get(&id);
        let Some(call) = call.filter(|call| call.mailbox().is_some()) else {
            return false;
        };
        let is_callers = call.caller().is_some_and(|first| first.id == leg);
        // An answer to an earlier prompt may come twice.
        if is_callers && call.prompts == prompt {
            match call.stage.clone() {
                Stage::VoicemailDeposit(leaving) => {
                    let has_left = self.zero_out(id, &leaving, answer);
                    if !has_left {
                        self.handle_deposit_input(id, leaving, answer);
                    }
                }
                Stage::VoicemailRetrieval(collecting) => {
                    self.handle_retrieval_input(id, collecting, answer)
                }
                _ => {}
            }
        }
        true
    }

    /// Two nodes have what the caller has spoken, or that could not be reached in time. `is_silent` says that
    /// the recording has no speech.
    pub(crate) fn audio_replicated(
        &mut self,
        id: CallId,
        recording: RecordingId,
        (is_safe, is_silent): (bool, bool),
    ) {
        let call = self.calls.get(&id).filter(|call| {
            let saves = call.replicating_recording();
            saves.is_some_and(|spoken| spoken.recording == recording)
        });
        let discards = is_silent && self.has_level(3);
        match call.map(|call| call.stage.clone()) {
            Some(Stage::VoicemailDeposit(leaving)) => {
                self.finish_screening(recording, discards);
                if discards {
                    return self.last_words(id, leaving, VoicemailPrompt::Silent);
                }
                self.announce_deposit_result(id, leaving, is_safe)
            }
            Some(Stage::VoicemailRetrieval(collecting)) if discards => {
                self.finish_greeting(id, false);
                self.offer_mailbox_options(id, collecting, vec![VoicemailPrompt::Silent]);
            }
            Some(Stage::VoicemailRetrieval(collecting)) => {
                self.announce_greeting_result(id, collecting, is_safe)
            }
            Some(Stage::Ivr(guided)) => self.words_kept(id, *guided, is_silent),
            _ => {}
        }
    }

    /// A deadline of a caller who speaks may have passed.
    pub(crate) fn voice_capture_due(&mut self, id: CallId, speaking: Option<VoiceCapture>) {
        let due = speaking.filter(|speaking| speaking.until <= self.meta.now);
        let call = self.calls.get(&id);
        let at = call.and_then(|call| Some((call.caller()?.id, call.prompts)));
        match due.zip(at) {
            Some((speaking, _)) if speaking.is_done => {
                self.audio_replicated(id, speaking.spoken.recording, (false, false));
            }
            Some((_, at)) => self.handle_menu_input(id, at, &MenuAnswer::Silence),
            None => {}
        }
    }

    /// The sound of a caller's words is safe, or could not be saved in time. If there is nothing but
    /// silence in it, it is dropped, and the caller has said nothing.
    fn words_kept(&mut self, id: CallId, guided: Ivr, is_silent: bool) {
        let Some(spoken) = &guided.spoken else {
            return;
        };
        let taken = if is_silent {
            RecordResult::Nothing
        } else {
            RecordResult::Kept(spoken.recording())
        };
        if is_silent && let Some(spoken) = self.take_spoken_answer(id) {
            self.discard_spoken_answer(&spoken);
        }
        let mut run = guided.run;
        let next = self.finish_record_step(id, &mut run, taken);
        if let Some(ending) = self.advance_ivr(id, run, next) {
            self.fail_call(id, ending);
        }
    }
}
