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
use crate::ivr::speech::{Announcement, CallFailure, DtmfDigit, Language};
use crate::ivr::text::{SpokenPart, SpokenText};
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
    pub failed: u32,
    /// Flow variables: digits that the caller has entered, and values set by steps.
    pub values: BTreeMap<String, String>,
    /// The stack of menus and flows that the caller can go back to.
    pub before: Vec<Script>,
    /// The caller's progress in a `record` step.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub take: RecordPhase,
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
pub enum MenuAnswer {
    /// No input: the prompt ended, and the DTMF or lookup timeout expired.
    Silence,
    Key(DtmfDigit),
    Digits(String),
    /// The verdict on a secret code, without its digits.
    Code {
        is_right: bool,
    },
    /// The values returned by a lookup, by name.
    Found(BTreeMap<String, String>),
    /// The lookup found no match.
    Unknown,
    /// Secure digits that could not be verified.
    Unchecked,
}

impl MenuAnswer {
    pub fn key(&self) -> Option<DtmfDigit> {
        match self {
            Self::Key(key) => Some(*key),
            Self::Silence | Self::Digits(_) | Self::Code { .. } | Self::Found(_) | Self::Unknown | Self::Unchecked => {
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
    Key,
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
    Secret(SecureDtmfPrompt),
    /// The site has changed and no longer has this prompt. Any digits are treated as secure DTMF.
    Outdated,
    /// An option or an extension.
    DirectDial(direct_dial::DirectDial),
    /// A lookup is in progress. Digits are buffered for the next prompt.
    LookUp,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IvrAction {
    /// Play [`ScriptRun::current_prompt`].
    Hears,
    /// Perform [`ScriptRun::pending_lookup`].
    LooksUp,
    /// Connect the voice bot of [`ScriptRun::bot_step`].
    Bot,
    /// Record the caller; [`ScriptRun::record_phase`] has the progress.
    Speaks,
    /// Leave the IVR for this destination.
    Leaves(Target),
    Ends,
    /// The site has changed and no longer has this menu, flow or step.
    Gone,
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
pub struct MenuVisit {
    pub script: Script,
    pub party: LegRole,
    pub from: TimeMs,
    /// When the party left; `None` while still in it.
    pub to: Option<TimeMs>,
    /// The party's inputs in order, excluding secret ones.
    pub keys: Vec<String>,
    /// The party retrieved voicemail rather than leaving a message.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub collects: bool,
    /// The party's voice bot sessions, in order.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub bots: Vec<bot::BotSession>,
}

/// Returns whether the named business hours are open now.
pub type IsOpen<'a> = &'a dyn Fn(&HoursName) -> bool;

/// The menu or flow step that a caller is at.
enum Present<'s> {
    Menu(&'s MenuSpec),
    Step(&'s FlowStep),
}

/// What triggered a jump.
#[derive(Clone, Copy, PartialEq, Eq)]
enum By {
    /// The caller's DTMF input.
    Key,
    /// The menu's or flow's own logic.
    Rule,
}

impl ScriptRun {
    /// Starts a menu or flow. `prompts_played` is the number of prompts so far in this call, `caller` the caller's
    /// number if it is authenticated, and `data` the call's existing variables.
    pub fn begin(
        script: Script,
        (heard, caller, client): (u32, Option<String>, Option<ClientName>),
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
            prompt: heard,
            failed: 0,
            values: data.into_iter().chain(caller).collect(),
            assigned: Vec::new(),
            before: Vec::new(),
            client,
            notice: None,
            failure: None,
            offered: None,
            invalid_targets: 0,
            take: RecordPhase::default(),
        };
        let next = run.follow(site, is_open);
        (run, next)
    }

    /// Restarts the menu or flow after a site change has affected the current prompt.
    pub fn restart(&mut self, site: &Site, is_open: IsOpen<'_>) -> IvrTransition {
        self.notice = None;
        self.begins_at(0);
        let next = self.follow(site, is_open);
        IvrTransition { chosen: None, next }
    }

    /// The current prompt, and the DTMF timeout after it, ms.
    pub fn current_prompt<'s>(&self, site: &'s Site) -> Option<(&'s Prompt, u64)> {
        match self.present(site)? {
            Present::Menu(menu) => Some((&menu.prompt, menu.wait_ms)),
            Present::Step(FlowStep::Play(prompt)) => Some((prompt, self.direct_dial_wait_ms(site))),
            Present::Step(FlowStep::Ask(ask)) => Some((&ask.prompt, ask.wait_ms)),
            Present::Step(FlowStep::Record(step)) => self.take.current_prompt(step),
            Present::Step(
                FlowStep::When { .. }
                | FlowStep::During { .. }
                | FlowStep::Set { .. }
                | FlowStep::Assign(_)
                | FlowStep::Go(_)
                | FlowStep::Directory(_)
                | FlowStep::GoVariable(_)
                | FlowStep::Bot(_)
                | FlowStep::LookUp(_),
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
            own_words: is_pack.then(|| language.code()),
            parts,
        };
        let mut text = if let Some(step) = self.directory_step(site) {
            compose(self.directory_prompt(site, step))
        } else {
            let (prompt, _) = self.current_prompt(site)?;
            let file = self.notice.map(|_| compose(vec![SpokenPart::Sound(prompt.sound)]));
            prompt.tts_text(&self.values).or(file)?
        };
        if let Some(notice) = self.notice {
            text.parts.insert(0, SpokenPart::Announcement(language, notice));
        }
        Some(text)
    }

    /// The menus and flows that led to the caller's last menu, including it.
    pub fn menu_path(&self) -> Vec<Script> {
        let mut path = self.before.clone();
        path.push(self.script.clone());
        let menu = path.iter().rposition(|script| matches!(script, Script::Menu(_)));
        path.truncate(menu.map_or(0, |index| index + 1));
        path
    }

    pub fn expected_input(&self, site: &Site) -> ExpectedInput {
        if let Some(dial) = self.direct_dial(site) {
            return ExpectedInput::DirectDial(dial);
        }
        match self.present(site) {
            Some(Present::Menu(_)) => ExpectedInput::Key,
            Some(Present::Step(FlowStep::Ask(ask))) => match &ask.digits {
                DigitRule::Any { most, .. } => ExpectedInput::Digits(*most),
                DigitRule::Code(code) => ExpectedInput::Code(code.clone()),
                DigitRule::Checked(check) => ExpectedInput::Secret(SecureDtmfPrompt {
                    check: check.clone(),
                    values: self.values.clone(),
                    wants_values: true,
                }),
            },
            Some(Present::Step(FlowStep::LookUp(_))) => ExpectedInput::LookUp,
            Some(Present::Step(FlowStep::Directory(_))) => self.directory_input(),
            Some(Present::Step(FlowStep::Bot(_))) => ExpectedInput::Only(None),
            Some(Present::Step(FlowStep::Record(_))) => self.take.expected_input(),
            Some(Present::Step(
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

    pub fn handle_input(&mut self, site: &Site, is_open: IsOpen<'_>, answer: &MenuAnswer) -> IvrTransition {
        self.notice = None;
        let failure = self.failure.take();
        let transition =
            self.handle_direct_dial(answer, (site, is_open)).unwrap_or_else(|| self.answer_step(site, is_open, answer));
        if transition.chosen.is_none() {
            self.failure = self.failure.or(failure);
        }
        transition
    }

    fn answer_step(&mut self, site: &Site, is_open: IsOpen<'_>, answer: &MenuAnswer) -> IvrTransition {
        let mut chosen = None;
        let next = match self.present(site) {
            None => IvrAction::Gone,
            Some(Present::Menu(menu)) => {
                let choice = answer.key().and_then(|key| menu.keys.get_key_value(&key));
                match choice {
                    Some((key, way)) => {
                        chosen = Some(key.as_char().to_string());
                        self.lead(way, By::Key, site, is_open)
                    }
                    None => self.fail(menu.tries, &menu.otherwise, site, is_open),
                }
            }
            // Do not retry: the check would keep failing for a while.
            Some(Present::Step(FlowStep::Ask(ask))) if *answer == MenuAnswer::Unchecked => {
                self.lead(&ask.otherwise, By::Rule, site, is_open)
            }
            Some(Present::Step(FlowStep::Ask(ask))) => {
                let is_taken = match (&ask.digits, answer) {
                    (DigitRule::Any { into, .. }, MenuAnswer::Digits(digits)) => {
                        chosen = ask.accepted_value(digits);
                        if let Some(value) = &chosen {
                            self.values.insert(into.clone(), value.clone());
                        }
                        chosen.is_some()
                    }
                    (DigitRule::Code(_) | DigitRule::Checked(_), MenuAnswer::Code { is_right }) => *is_right,
                    (DigitRule::Checked(check), MenuAnswer::Found(found)) => {
                        self.apply_secret_check(site, check, found);
                        true
                    }
                    _ => false,
                };
                if is_taken { self.pass(site, is_open) } else { self.fail(ask.tries, &ask.otherwise, site, is_open) }
            }
            Some(Present::Step(FlowStep::LookUp(step))) => match self.apply_lookup_result(site, step, answer) {
                Some(way) => self.lead(way, By::Rule, site, is_open),
                None => self.pass(site, is_open),
            },
            Some(Present::Step(FlowStep::Record(_))) => self.handle_record_input(site, is_open, answer),
            Some(Present::Step(FlowStep::Directory(step))) => {
                return self.handle_directory_input(step, answer, (site, is_open));
            }
            // Playback has finished, or the site has changed meanwhile.
            Some(Present::Step(_)) => self.pass(site, is_open),
        };
        IvrTransition { chosen, next }
    }

    /// The values that the caller has entered or recorded, excluding those set by steps or lookups.
    pub fn collected_values(&self, site: &Site) -> BTreeMap<String, String> {
        let steps = site.flows.values().flat_map(|flow| &flow.steps);
        let names = steps.filter_map(|step| match step {
            FlowStep::Ask(ask) => match &ask.digits {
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
            | FlowStep::LookUp(_) => None,
        });
        let typed = names.filter_map(|name| {
            let value = self.values.get(name)?;
            Some((name.clone(), value.clone()))
        });
        typed.collect()
    }

    fn present<'s>(&self, site: &'s Site) -> Option<Present<'s>> {
        match &self.script {
            Script::Menu(name) => site.menus.get(name).map(Present::Menu),
            Script::Flow(name) => {
                let flow = site.flows.get(name)?;
                flow.steps.get(self.step).map(Present::Step)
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
    fn begins_at(&mut self, step: usize) {
        (self.step, self.failed, self.take) = (step, 0, RecordPhase::default());
        self.offered = None;
    }

    /// Continues with the flow's next step.
    fn pass(&mut self, site: &Site, is_open: IsOpen<'_>) -> IvrAction {
        self.begins_at(self.step + 1);
        self.follow(site, is_open)
    }

    /// Handles invalid or missing input: repeats the prompt, or goes to `otherwise` after `tries` attempts.
    fn fail(&mut self, tries: u32, otherwise: &IvrTarget, site: &Site, is_open: IsOpen<'_>) -> IvrAction {
        self.failed += 1;
        self.take = RecordPhase::default();
        if self.failed >= tries {
            return self.lead(otherwise, By::Rule, site, is_open);
        }
        self.follow(site, is_open)
    }

    fn lead(&mut self, way: &IvrTarget, by: By, site: &Site, is_open: IsOpen<'_>) -> IvrAction {
        match self.leaves(way, by) {
            Some(next) => next,
            None => self.follow(site, is_open),
        }
    }

    /// Moves to `target`. Returns the resulting action if that leaves the IVR.
    fn leaves(&mut self, way: &IvrTarget, by: By) -> Option<IvrAction> {
        let script = match way {
            IvrTarget::To(Target::Script(script)) if script.is_ivr() => {
                let script = version_of(&mut self.canaries, Some(&self.script), script.clone());
                let from = std::mem::replace(&mut self.script, script);
                push_bounded(&mut self.before, limits::SCRIPTS_BACK, from);
                None
            }
            IvrTarget::To(target) => return Some(IvrAction::Leaves(target.clone())),
            IvrTarget::HangUp => return Some(IvrAction::Ends),
            IvrTarget::Repeat => None,
            IvrTarget::Back => match self.before.pop() {
                // With nowhere to go back to, an automatic jump would loop forever.
                None if by == By::Rule => return Some(IvrAction::Ends),
                before => before,
            },
        };
        if let Some(script) = script {
            self.script = script;
        }
        self.invalid_targets = 0;
        self.begins_at(0);
        None
    }

    /// Runs instantaneous steps up to the next one that waits for input.
    fn follow(&mut self, site: &Site, is_open: IsOpen<'_>) -> IvrAction {
        for _ in 0..limits::SCRIPT_STEPS {
            let step = match self.present(site) {
                None => return IvrAction::Gone,
                Some(Present::Menu(_)) => return self.stop(IvrAction::Hears),
                Some(Present::Step(step)) => step,
            };
            let way = match step {
                FlowStep::Play(_) | FlowStep::Ask(_) | FlowStep::Record(_) | FlowStep::Directory(_) => {
                    return self.stop(IvrAction::Hears);
                }
                FlowStep::Bot(_) => return self.stop(IvrAction::Bot),
                FlowStep::LookUp(step) if self.lookup_request(step).is_some() => {
                    return self.stop(IvrAction::LooksUp);
                }
                // A variable in the key is unset, such as the number of an anonymous caller.
                FlowStep::LookUp(step) => {
                    self.clear_lookup_values(site, &step.look_up);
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
                FlowStep::When { name, is, go } => {
                    let is_so = self.values.get(name) == Some(is);
                    is_so.then_some(go)
                }
                FlowStep::During { hours, go } => is_open(hours).then_some(go),
                FlowStep::Go(go) => Some(go),
                FlowStep::GoVariable(step) => match self.go_to_variable_target(site, step) {
                    Some(next) => return next,
                    None => continue,
                },
            };
            match way {
                None => self.step += 1,
                Some(way) => {
                    if let Some(next) = self.leaves(way, By::Rule) {
                        return next;
                    }
                }
            }
        }
        self.end_at_limit()
    }

    fn end_at_limit(&mut self) -> IvrAction {
        self.notice = Some(Announcement::CallFailed(CallFailure::Other));
        IvrAction::Ends
    }

    /// Waits at this step for an answer.
    fn stop(&mut self, next: IvrAction) -> IvrAction {
        self.prompt = self.prompt.saturating_add(1);
        if self.prompt > limits::PROMPTS_PER_CALL {
            return self.end_at_limit();
        }
        if next != IvrAction::Hears {
            self.notice = None;
        }
        next
    }
}
