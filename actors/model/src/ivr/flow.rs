//! Runs a caller through a site's IVR menus and flows, as a pure state machine. Live calls (`ivr`) and `strowger flow
//! test` both use it.
//!
//! Invariants: each prompt gets one answer, and a stale answer is ignored; an answer runs a bounded number of steps;
//! secure digits never reach this module, only their verdict.
//!
//! To add a step type, add a variant of [`FlowStep`] and handle it in `run_until_input` if it is instantaneous, or else
//! in [`ScriptRun::handle_input`] and [`ScriptRun::expected_input`].

pub mod bot;
pub mod direct_dial;
pub mod directory;
pub mod dtmf;
pub mod lookup;
pub mod record;
pub mod secure_dtmf;
mod variable_target;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use self::record::RecordPhase;
use self::secure_dtmf::SecureDtmfPrompt;
use crate::call::data::Variables;
use crate::call::{Cause, Disposition, LegRole};
use crate::collections::push_bounded;
use crate::ids::{ClientName, HoursName};
use crate::ivr::announcement::{Announcement, CallFailure, DtmfDigit, Language};
use crate::ivr::tts_template::{SpokenPart, SpokenText};
use crate::limits;
use crate::site::{Attribute, DigitRule, FlowStep, IvrTarget, MenuSpec, Prompt, Script, Site, Target};
use crate::targets::canary::{CanaryChoice, version_of};
use crate::time::TimeMs;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScriptRun {
    /// The menu or flow.
    pub script: Script,
    /// The 0-based step of the flow; always 0 in a menu.
    pub step: usize,
    /// The sequence number of the current prompt, from 1 in each call. Answers refer to it.
    pub prompt: u32,
    /// Failed input attempts at this step.
    #[serde(rename = "failed")]
    pub failed_attempts: u32,
    /// Flow variables: digits that the caller has entered, and values set by steps.
    pub values: BTreeMap<String, String>,
    /// The stack of menus and flows that the caller can go back to.
    #[serde(rename = "before")]
    pub back_stack: Vec<Script>,
    /// The caller's progress in a `record` step.
    #[serde(rename = "take", default, skip_serializing_if = "crate::encoding::is_default")]
    pub record_phase: RecordPhase,
    /// Attributes that steps have set, until they are moved to the call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub assigned: Vec<Attribute>,
    /// The client whose extensions the caller may select.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    /// Played before the current prompt, or before the call ends.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub notice: Option<Announcement>,
    /// Why the caller's last choice failed: the call's result, unless another choice follows.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub failure: Option<(Disposition, Cause)>,
    /// The current match of dial-by-name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub offered: Option<directory::DirectoryMatch>,
    /// How often this flow's variable target selected nothing.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub invalid_targets: u32,
    /// The canary versions assigned to this caller. Empty between commands.
    #[serde(skip)]
    pub canaries: Vec<CanaryChoice>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "MenuAnswer")]
pub enum IvrInput {
    /// No input: the prompt ended, and the DTMF or lookup timeout expired.
    #[serde(rename = "Silence")]
    NoInput,
    #[serde(rename = "Key")]
    Digit(DtmfDigit),
    Digits(String),
    /// The verdict on a secret code, without its digits.
    Code {
        #[serde(rename = "is_right")]
        is_valid: bool,
    },
    /// The values returned by a lookup, by name.
    Found(BTreeMap<String, String>),
    /// The lookup found no match.
    #[serde(rename = "Unknown")]
    NotFound,
    /// Secure digits that could not be verified.
    Unchecked,
}

impl IvrInput {
    pub fn digit(&self) -> Option<DtmfDigit> {
        match self {
            Self::Digit(digit) => Some(*digit),
            Self::NoInput | Self::Digits(_) | Self::Code { .. } | Self::Found(_) | Self::NotFound | Self::Unchecked => {
                None
            }
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExpectedInput {
    /// No input; the prompt is only played.
    Nothing,
    /// A single digit.
    Digit,
    /// Only this digit, or none. Others are discarded rather than buffered as type-ahead.
    Only(Option<DtmfDigit>),
    /// One of these digits; others are ignored.
    AnyOf(&'static str),
    /// A voicemail PIN, ended by # or a timeout.
    Pin(crate::voicemail::pin::PinEntry),
    /// Up to this many digits.
    Digits(usize),
    /// This secret code.
    Code(String),
    /// Digits that are verified before anything is committed.
    SecureDtmf(SecureDtmfPrompt),
    /// The site has changed and no longer has this prompt. Any digits are treated as secure DTMF.
    Outdated,
    /// An option or an extension.
    DirectDial(direct_dial::DirectDial),
    /// A lookup is in progress. Digits are buffered for the next prompt.
    Lookup,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IvrAction {
    /// Play [`ScriptRun::current_prompt`].
    Play,
    /// Perform [`ScriptRun::pending_lookup`].
    Lookup,
    /// Connect the voice bot of [`ScriptRun::bot_step`].
    Bot,
    /// Record the caller; [`ScriptRun::record_phase`] has the progress.
    Record,
    /// Leave the IVR for this destination.
    Exit(Target),
    HangUp,
    /// The site has changed and no longer has this menu, flow or step.
    Removed,
}

/// The effect of an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IvrTransition {
    /// The input as logged in the CDR; `None` if it selected nothing or is secret.
    pub chosen: Option<String>,
    pub next: IvrAction,
}

/// A caller's session in a menu or flow, for the CDR.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "MenuVisit")]
pub struct IvrSession {
    pub script: Script,
    pub party: LegRole,
    pub from: TimeMs,
    /// When the party left; `None` while still in it.
    pub to: Option<TimeMs>,
    /// The party's inputs in order, excluding secret ones.
    #[serde(rename = "keys")]
    pub inputs: Vec<String>,
    /// The party retrieved voicemail rather than leaving a message.
    #[serde(rename = "collects", default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_retrieval: bool,
    /// The party's voice bot sessions, in order.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub bots: Vec<bot::BotSession>,
    /// How many secret inputs were accepted; `None` if none was asked for.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub codes_accepted: Option<u8>,
}

/// Returns whether the named business hours are open now.
pub type IsOpen<'a> = &'a dyn Fn(&HoursName) -> bool;

/// The menu or flow step that a caller is at.
enum Position<'s> {
    Menu(&'s MenuSpec),
    Step(&'s FlowStep),
}

/// What triggered a jump.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Trigger {
    /// The caller's DTMF input.
    Dtmf,
    /// The menu's or flow's own logic.
    Automatic,
}

impl ScriptRun {
    pub fn asks_for_secret(&self, site: &Site) -> bool {
        matches!(self.position(site), Some(Position::Step(step)) if step.secret_rule().is_some())
    }

    /// Starts a menu or flow. `prompts_played` is the number of prompts so far in this call, `caller` the caller's
    /// number if it is authenticated, and `data` the call's existing variables.
    pub fn begin(
        script: Script,
        (prompts_played, caller, client): (u32, Option<String>, Option<ClientName>),
        data: Variables,
        mut canaries: Vec<CanaryChoice>,
        site: &Site,
        is_open: IsOpen<'_>,
    ) -> (Self, IvrAction) {
        let caller = caller.map(|number| (lookup::CALLER.to_owned(), number));
        let mut run = Self {
            script: version_of(&mut canaries, None, script),
            canaries,
            step: 0,
            prompt: prompts_played,
            failed_attempts: 0,
            values: data.into_iter().chain(caller).collect(),
            assigned: Vec::new(),
            back_stack: Vec::new(),
            client,
            notice: None,
            failure: None,
            offered: None,
            invalid_targets: 0,
            record_phase: RecordPhase::default(),
        };
        let next = run.run_until_input(site, is_open);
        (run, next)
    }

    /// Restarts the menu or flow after a site change has affected the current prompt.
    pub fn restart(&mut self, site: &Site, is_open: IsOpen<'_>) -> IvrTransition {
        self.notice = None;
        self.enter_step(0);
        let next = self.run_until_input(site, is_open);
        IvrTransition { chosen: None, next }
    }

    /// The current prompt, and the DTMF timeout after it, ms.
    pub fn current_prompt<'s>(&self, site: &'s Site) -> Option<(&'s Prompt, u64)> {
        match self.position(site)? {
            Position::Menu(menu) => Some((&menu.prompt, menu.wait_ms)),
            Position::Step(FlowStep::Play(prompt)) => Some((prompt, self.direct_dial_wait_ms(site))),
            Position::Step(FlowStep::Collect(collect)) => Some((&collect.prompt, collect.wait_ms)),
            Position::Step(FlowStep::Record(step)) => self.record_phase.current_prompt(step),
            Position::Step(
                FlowStep::When { .. }
                | FlowStep::During { .. }
                | FlowStep::Set { .. }
                | FlowStep::Assign(_)
                | FlowStep::Go(_)
                | FlowStep::Directory(_)
                | FlowStep::GoVariable(_)
                | FlowStep::Bot(_)
                | FlowStep::Lookup(_),
            ) => None,
        }
    }

    /// The current prompt with its notice and variables; `None` if it is a single audio file.
    pub fn composed_prompt(&self, site: &Site) -> Option<SpokenText> {
        let language = site.ivr_language(Some(&self.script));
        let is_pack = matches!(language, Language::Pack(_));
        let compose = |parts| SpokenText {
            voice: site.voice.clone(),
            language: Some(if is_pack { Language::En } else { language }),
            prompt_set: is_pack.then(|| language.code()),
            parts,
        };
        let mut text = if let Some(step) = self.directory_step(site) {
            compose(self.directory_prompt(site, step))
        } else {
            let (prompt, _) = self.current_prompt(site)?;
            let file = self.notice.map(|_| compose(vec![SpokenPart::Audio(prompt.audio)]));
            prompt.tts_text(&self.values).or(file)?
        };
        if let Some(notice) = self.notice {
            text.parts.insert(0, SpokenPart::Announcement(language, notice));
        }
        Some(text)
    }

    /// The menus and flows that led to the caller's last menu, including it.
    pub fn menu_path(&self) -> Vec<Script> {
        let mut path = self.back_stack.clone();
        path.push(self.script.clone());
        let menu = path.iter().rposition(|script| matches!(script, Script::Menu(_)));
        path.truncate(menu.map_or(0, |index| index + 1));
        path
    }

    pub fn expected_input(&self, site: &Site) -> ExpectedInput {
        if let Some(dial) = self.direct_dial(site) {
            return ExpectedInput::DirectDial(dial);
        }
        match self.position(site) {
            Some(Position::Menu(_)) => ExpectedInput::Digit,
            Some(Position::Step(FlowStep::Collect(collect))) => match &collect.digits {
                DigitRule::Any { max, .. } => ExpectedInput::Digits(*max),
                DigitRule::Code(code) => ExpectedInput::Code(code.clone()),
                DigitRule::Checked(check) => ExpectedInput::SecureDtmf(SecureDtmfPrompt {
                    check: check.clone(),
                    values: self.values.clone(),
                    needs_values: true,
                }),
            },
            Some(Position::Step(FlowStep::Lookup(_))) => ExpectedInput::Lookup,
            Some(Position::Step(FlowStep::Directory(_))) => self.directory_input(),
            Some(Position::Step(FlowStep::Bot(_))) => ExpectedInput::Only(None),
            Some(Position::Step(FlowStep::Record(_))) => self.record_phase.expected_input(),
            Some(Position::Step(
                FlowStep::Play(_)
                | FlowStep::When { .. }
                | FlowStep::During { .. }
                | FlowStep::Set { .. }
                | FlowStep::Assign(_)
                | FlowStep::GoVariable(_)
                | FlowStep::Go(_),
            ))
            | None => ExpectedInput::Nothing,
        }
    }

    pub fn handle_input(&mut self, site: &Site, is_open: IsOpen<'_>, answer: &IvrInput) -> IvrTransition {
        self.notice = None;
        let failure = self.failure.take();
        let transition =
            self.handle_direct_dial(answer, (site, is_open)).unwrap_or_else(|| self.answer_step(site, is_open, answer));
        if transition.chosen.is_none() {
            self.failure = self.failure.or(failure);
        }
        transition
    }

    fn answer_step(&mut self, site: &Site, is_open: IsOpen<'_>, answer: &IvrInput) -> IvrTransition {
        let mut chosen = None;
        let next = match self.position(site) {
            None => IvrAction::Removed,
            Some(Position::Menu(menu)) => {
                let choice = answer.digit().and_then(|digit| menu.keys.get_key_value(&digit));
                match choice {
                    Some((digit, target)) => {
                        chosen = Some(digit.as_char().to_string());
                        self.go_to(target, Trigger::Dtmf, site, is_open)
                    }
                    None => self.retry_or_fall_back(menu.tries, &menu.otherwise, site, is_open),
                }
            }
            // Do not retry: the check would keep failing for a while.
            Some(Position::Step(FlowStep::Collect(collect))) if *answer == IvrInput::Unchecked => {
                self.go_to(&collect.otherwise, Trigger::Automatic, site, is_open)
            }
            Some(Position::Step(FlowStep::Collect(collect))) => {
                let is_accepted = match (&collect.digits, answer) {
                    (DigitRule::Any { into, .. }, IvrInput::Digits(digits)) => {
                        chosen = collect.accepted_value(digits);
                        if let Some(value) = &chosen {
                            self.values.insert(into.clone(), value.clone());
                        }
                        chosen.is_some()
                    }
                    (DigitRule::Code(_) | DigitRule::Checked(_), IvrInput::Code { is_valid }) => *is_valid,
                    (DigitRule::Checked(check), IvrInput::Found(found)) => {
                        self.apply_secure_dtmf_lookup(site, check, found);
                        true
                    }
                    _ => false,
                };
                if is_accepted {
                    self.advance(site, is_open)
                } else {
                    self.retry_or_fall_back(collect.tries, &collect.otherwise, site, is_open)
                }
            }
            Some(Position::Step(FlowStep::Lookup(step))) => match self.apply_lookup_result(site, step, answer) {
                Some(target) => self.go_to(target, Trigger::Automatic, site, is_open),
                None => self.advance(site, is_open),
            },
            Some(Position::Step(FlowStep::Record(_))) => self.handle_record_input(site, is_open, answer),
            Some(Position::Step(FlowStep::Directory(step))) => {
                return self.handle_directory_input(step, answer, (site, is_open));
            }
            // Playback has finished, or the site has changed meanwhile.
            Some(Position::Step(_)) => self.advance(site, is_open),
        };
        IvrTransition { chosen, next }
    }

    /// The values that the caller has entered or recorded, excluding those set by steps or lookups.
    pub fn collected_values(&self, site: &Site) -> BTreeMap<String, String> {
        let steps = site.flows.values().flat_map(|flow| &flow.steps);
        let names = steps.filter_map(|step| match step {
            FlowStep::Collect(collect) => match &collect.digits {
                DigitRule::Any { into, .. } => Some(into),
                DigitRule::Code(_) | DigitRule::Checked(_) => None,
            },
            FlowStep::Record(step) => Some(&step.into),
            FlowStep::Play(_)
            | FlowStep::When { .. }
            | FlowStep::During { .. }
            | FlowStep::Set { .. }
            | FlowStep::Assign(_)
            | FlowStep::Go(_)
            | FlowStep::Directory(_)
            | FlowStep::GoVariable(_)
            | FlowStep::Bot(_)
            | FlowStep::Lookup(_) => None,
        });
        let collected = names.filter_map(|name| {
            let value = self.values.get(name)?;
            Some((name.clone(), value.clone()))
        });
        collected.collect()
    }

    fn position<'s>(&self, site: &'s Site) -> Option<Position<'s>> {
        match &self.script {
            Script::Menu(name) => site.menus.get(name).map(Position::Menu),
            Script::Flow(name) => {
                let flow = site.flows.get(name)?;
                flow.steps.get(self.step).map(Position::Step)
            }
            // These run outside the IVR.
            Script::Mailbox(_) | Script::Fax(_) => None,
        }
    }

    fn flow_steps<'s>(&self, site: &'s Site) -> &'s [FlowStep] {
        let Script::Flow(name) = &self.script else {
            return &[];
        };
        site.flows.get(name).map(|flow| flow.steps.as_slice()).unwrap_or_default()
    }

    /// Resets the per-step state, at a flow step or a menu.
    fn enter_step(&mut self, step: usize) {
        (self.step, self.failed_attempts, self.record_phase) = (step, 0, RecordPhase::default());
        self.offered = None;
    }

    /// Continues with the flow's next step.
    fn advance(&mut self, site: &Site, is_open: IsOpen<'_>) -> IvrAction {
        self.enter_step(self.step + 1);
        self.run_until_input(site, is_open)
    }

    /// Handles invalid or missing input: repeats the prompt, or goes to `otherwise` after `tries` attempts.
    fn retry_or_fall_back(&mut self, tries: u32, otherwise: &IvrTarget, site: &Site, is_open: IsOpen<'_>) -> IvrAction {
        self.failed_attempts += 1;
        self.record_phase = RecordPhase::default();
        if self.failed_attempts >= tries {
            return self.go_to(otherwise, Trigger::Automatic, site, is_open);
        }
        self.run_until_input(site, is_open)
    }

    fn go_to(&mut self, target: &IvrTarget, trigger: Trigger, site: &Site, is_open: IsOpen<'_>) -> IvrAction {
        match self.jump(target, trigger) {
            Some(next) => next,
            None => self.run_until_input(site, is_open),
        }
    }

    /// Moves to `target`. Returns the resulting action if that leaves the IVR.
    fn jump(&mut self, target: &IvrTarget, trigger: Trigger) -> Option<IvrAction> {
        let script = match target {
            IvrTarget::To(Target::Script(script)) if script.is_ivr() => {
                let script = version_of(&mut self.canaries, Some(&self.script), script.clone());
                let from = std::mem::replace(&mut self.script, script);
                push_bounded(&mut self.back_stack, limits::SCRIPT_STACK_DEPTH, from);
                None
            }
            IvrTarget::To(target) => return Some(IvrAction::Exit(target.clone())),
            IvrTarget::HangUp => return Some(IvrAction::HangUp),
            IvrTarget::Repeat => None,
            IvrTarget::Back => match self.back_stack.pop() {
                // With nowhere to go back to, an automatic jump would loop forever.
                None if trigger == Trigger::Automatic => return Some(IvrAction::HangUp),
                previous => previous,
            },
        };
        if let Some(script) = script {
            self.script = script;
        }
        self.invalid_targets = 0;
        self.enter_step(0);
        None
    }

    /// Runs instantaneous steps up to the next one that waits for input.
    fn run_until_input(&mut self, site: &Site, is_open: IsOpen<'_>) -> IvrAction {
        for _ in 0..limits::SCRIPT_STEPS {
            let step = match self.position(site) {
                None => return IvrAction::Removed,
                Some(Position::Menu(_)) => return self.await_input(IvrAction::Play),
                Some(Position::Step(step)) => step,
            };
            let target = match step {
                FlowStep::Play(_) | FlowStep::Collect(_) | FlowStep::Record(_) | FlowStep::Directory(_) => {
                    return self.await_input(IvrAction::Play);
                }
                FlowStep::Bot(_) => return self.await_input(IvrAction::Bot),
                FlowStep::Lookup(step) if self.lookup_request(step).is_some() => {
                    return self.await_input(IvrAction::Lookup);
                }
                // A variable in the key is unset, such as the number of an anonymous caller.
                FlowStep::Lookup(step) => {
                    self.clear_lookup_values(site, &step.lookup);
                    Some(step.not_found_target())
                }
                FlowStep::Assign(Attribute::Customer(id)) => {
                    self.assigned.extend(lookup::expand_bounded(id, &self.values).map(Attribute::Customer));
                    None
                }
                FlowStep::Assign(Attribute::Sms(account, text)) => {
                    let text = lookup::expand(text, &self.values);
                    self.assigned.extend(text.map(|text| Attribute::Sms(account.clone(), text)));
                    None
                }
                FlowStep::Assign(attribute) => {
                    self.assigned.push(attribute.clone());
                    None
                }
                FlowStep::Set { name, to } => {
                    self.values.insert(name.clone(), to.clone());
                    None
                }
                FlowStep::When { name, is: value, go } => {
                    let matches = self.values.get(name) == Some(value);
                    matches.then_some(go)
                }
                FlowStep::During { hours, go } => is_open(hours).then_some(go),
                FlowStep::Go(go) => Some(go),
                FlowStep::GoVariable(step) => match self.go_to_variable_target(site, step) {
                    Some(next) => return next,
                    None => continue,
                },
            };
            match target {
                None => self.step += 1,
                Some(target) => {
                    if let Some(next) = self.jump(target, Trigger::Automatic) {
                        return next;
                    }
                }
            }
        }
        self.end_at_limit()
    }

    fn end_at_limit(&mut self) -> IvrAction {
        self.notice = Some(Announcement::CallFailed(CallFailure::Other));
        IvrAction::HangUp
    }

    /// Waits at this step for an answer.
    fn await_input(&mut self, next: IvrAction) -> IvrAction {
        self.prompt = self.prompt.saturating_add(1);
        if self.prompt > limits::PROMPTS_PER_CALL {
            return self.end_at_limit();
        }
        if next != IvrAction::Play {
            self.notice = None;
        }
        next
    }
}
