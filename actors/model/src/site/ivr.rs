//! IVR menus and flows: prompts, DTMF options and their targets. A mailbox is also a script, with no outgoing routes.
//!
//! A caller who gives no input must not loop forever; [`find_routing_loop`] detects such configurations.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::{AttendantSpec, BotStep, DirectoryStep, SecureDtmfCheck, Site, Target, VariableTarget};
use crate::acd::skill::SkillRule;
use crate::ids::{AccountId, BlobId, FlowName, HoursName, LookupName, MailboxName, MenuName, QueueName};
use crate::ivr::announcement::DtmfDigit;
use crate::ivr::tts_template::{SpokenText, TextSpec};
use crate::limits;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Script {
    Menu(MenuName),
    Flow(FlowName),
    Mailbox(MailboxName),
    Fax(String),
}

impl Script {
    pub fn is_ivr(&self) -> bool {
        matches!(self, Self::Menu(_) | Self::Flow(_))
    }

    pub fn mailbox(&self) -> Option<&MailboxName> {
        match self {
            Self::Mailbox(name) => Some(name),
            Self::Menu(_) | Self::Flow(_) | Self::Fax(_) => None,
        }
    }
}

impl fmt::Display for Script {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Menu(name) => write!(out, "menu:{name}"),
            Self::Flow(name) => write!(out, "flow:{name}"),
            Self::Mailbox(name) => write!(out, "mailbox:{name}"),
            Self::Fax(name) => write!(out, "fax:{name}"),
        }
    }
}

/// An IVR prompt: an audio file or TTS text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct Prompt {
    /// The audio blob. TTS text with variables has no stored audio; this is then only a unique hash that identifies the
    /// prompt.
    #[default(BlobId([0; 32]))]
    #[serde(rename = "sound")]
    pub audio: BlobId,
    /// The file name or text, as configured.
    pub file: String,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub text: Option<TextSpec>,
}

impl fmt::Display for Prompt {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.text {
            Some(_) => write!(out, "\"{}\"", self.file),
            None => out.write_str(&self.file),
        }
    }
}

impl Prompt {
    /// The TTS text rendered with these variables; `None` if the stored audio is played.
    pub fn tts_text(&self, values: &BTreeMap<String, String>) -> Option<SpokenText> {
        let text = self.text.as_ref()?;
        let has_variables = text.variable_names().next().is_some();
        has_variables.then(|| text.render(values))
    }
}

fn prompts_of(step: &FlowStep) -> impl Iterator<Item = &Prompt> {
    let (first, second) = match step {
        FlowStep::Play(prompt) => (Some(prompt), None),
        FlowStep::Collect(collect) => (Some(&collect.prompt), None),
        FlowStep::Record(step) => (Some(&step.prompt), step.review_prompt.as_ref()),
        FlowStep::When { .. }
        | FlowStep::During { .. }
        | FlowStep::Set { .. }
        | FlowStep::Assign(_)
        | FlowStep::Go(_)
        | FlowStep::Directory(_)
        | FlowStep::GoVariable(_)
        | FlowStep::Bot(_)
        | FlowStep::Lookup(_) => (None, None),
    };
    first.into_iter().chain(second)
}

/// The destination of a menu option or flow step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Onward")]
pub enum IvrTarget {
    To(Target),
    /// Repeats the menu.
    Repeat,
    /// Returns to the previous menu or flow.
    Back,
    #[default]
    HangUp,
}

impl fmt::Display for IvrTarget {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::To(target) => write!(out, "{target}"),
            Self::Repeat => out.write_str("repeat"),
            Self::Back => out.write_str("back"),
            Self::HangUp => out.write_str("hang_up"),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct MenuSpec {
    /// Announces the options.
    pub prompt: Prompt,
    pub keys: BTreeMap<DtmfDigit, IvrTarget>,
    /// The DTMF timeout after the prompt, in ms.
    #[default(limits::INPUT_TIMEOUT_MS)]
    pub wait_ms: u64,
    /// The number of attempts without a valid digit.
    #[default(limits::INPUT_ATTEMPTS)]
    pub tries: u32,
    /// The target once all attempts have failed.
    pub otherwise: IvrTarget,
    /// Direct dial and the prompt language.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub attendant: AttendantSpec,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FlowSpec {
    /// The steps in order; the last one must route the call.
    pub steps: Vec<FlowStep>,
    /// Direct dial and the prompt language.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub attendant: AttendantSpec,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FlowStep {
    Play(Prompt),
    #[serde(rename = "Ask")]
    Collect(CollectSpec),
    /// Branches if the variable equals `is`, otherwise falls through.
    When {
        name: String,
        /// The value to compare with.
        is: String,
        go: IvrTarget,
    },
    /// Branches during these opening hours, otherwise falls through.
    During {
        hours: HoursName,
        go: IvrTarget,
    },
    Set {
        name: String,
        to: String,
    },
    Go(IvrTarget),
    #[serde(rename = "LookUp")]
    Lookup(LookupStep),
    /// Records the caller. The flow continues once the recording is durable.
    Record(RecordStep),
    /// Sets a routing attribute of the call.
    Assign(Attribute),
    /// Connects a voice bot. The next step follows if it ends without a handover.
    Bot(BotStep),
    /// Dial-by-name.
    Directory(DirectoryStep),
    /// Routes to a target that variables select.
    GoVariable(VariableTarget),
}

/// The effect of a non-blocking step, usually a routing attribute.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Attribute {
    /// The customer's id. In the site configuration, it may contain variables to expand.
    Customer(String),
    /// The skills that the agent should have.
    Skill(SkillRule),
    /// Added to the weight of the customer's tier.
    Priority(i64),
    /// An SMS to the caller. In the site configuration, the text may contain variables to expand.
    Sms(AccountId, String),
}

impl fmt::Display for Attribute {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Customer(id) => write!(out, "customer {id}"),
            Self::Sms(account, text) => write!(out, "sms {} \"{text}\"", account.name()),
            Self::Skill(rule) => write!(out, "skill {rule}"),
            Self::Priority(priority) => write!(out, "priority {priority}"),
        }
    }
}

/// A step that plays a prompt and collects DTMF digits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "AskSpec")]
pub struct CollectSpec {
    pub prompt: Prompt,
    pub digits: DigitRule,
    /// The valid answers, as inclusive ranges; empty accepts any.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub accept: Vec<(u32, u32)>,
    /// The first-digit timeout after the prompt, in ms.
    pub wait_ms: u64,
    /// The number of attempts without valid input.
    pub tries: u32,
    /// The target once all attempts have failed.
    pub otherwise: IvrTarget,
}

impl CollectSpec {
    /// The value to store for this input; `None` if it is invalid or secret.
    pub fn accepted_value(&self, input: &str) -> Option<String> {
        let DigitRule::Any { min, max, .. } = self.digits else {
            return None;
        };
        if !(min..=max).contains(&input.len()) {
            return None;
        }
        if self.accept.is_empty() {
            return Some(input.to_owned());
        }
        let number: u32 = input.parse().ok()?;
        let is_offered = self.accept.iter().any(|(low, high)| (*low..=*high).contains(&number));
        // Normalise leading zeros, so that `05` and `5` count towards the same survey quota.
        is_offered.then(|| format!("{number:0min$}"))
    }
}

/// The input that a collect step accepts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "AskedDigits")]
pub enum DigitRule {
    /// Any digits, within these length bounds.
    Any {
        #[serde(rename = "least")]
        min: usize,
        #[serde(rename = "most")]
        max: usize,
        /// The variable that stores the digits.
        into: String,
    },
    /// A fixed code. The input is secret: only whether it matched is recorded.
    Code(String),
    /// Secure digits that are verified externally, such as a customer's PIN.
    Checked(SecureDtmfCheck),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "LookUpStep")]
pub struct LookupStep {
    /// The name of the lookup in the site.
    #[serde(rename = "look_up")]
    pub lookup: LookupName,
    /// The lookup key; `{order}` expands to the variable `order`.
    pub key: String,
    pub timeout_ms: u64,
    /// The target on a timeout or error.
    pub otherwise: IvrTarget,
    /// The target if the key is not found; `None` uses `otherwise`.
    pub unknown: Option<IvrTarget>,
}

impl LookupStep {
    pub fn not_found_target(&self) -> &IvrTarget {
        self.unknown.as_ref().unwrap_or(&self.otherwise)
    }
}

/// A step that records the caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordStep {
    /// Played before the beep that starts the recording.
    pub prompt: Prompt,
    /// The variable that stores the recording's id.
    pub into: String,
    /// The mailbox or queue that owns the recording, in addition to the call.
    pub owner: Option<RecordingOwner>,
    /// Played after recording, to offer playback (1) or re-recording (2); `None` skips the review.
    #[serde(rename = "again")]
    pub review_prompt: Option<Prompt>,
    #[serde(rename = "longest_ms")]
    pub max_duration_ms: u64,
    /// The silence timeout of the recording, and the DTMF timeout after `review_prompt`, in ms.
    pub wait_ms: u64,
    /// The number of attempts if the caller stays silent.
    pub tries: u32,
    /// The target once all attempts have failed, or if recording storage is full.
    pub otherwise: IvrTarget,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordingOwner {
    /// Stored as a voicemail message in this mailbox.
    Mailbox(MailboxName),
    /// Listed among this queue's recordings for its supervisors.
    Queue(QueueName),
}

impl fmt::Display for RecordingOwner {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Mailbox(name) => write!(out, "mailbox:{name}"),
            Self::Queue(name) => write!(out, "queue:{name}"),
        }
    }
}

impl FlowStep {
    /// The rule of a step that asks for a code or for secure digits.
    pub fn secret_rule(&self) -> Option<&DigitRule> {
        match self {
            Self::Collect(CollectSpec { digits: rule @ (DigitRule::Code(_) | DigitRule::Checked(_)), .. }) => {
                Some(rule)
            }
            _ => None,
        }
    }

    /// True if it never continues with a next step.
    pub fn is_final(&self) -> bool {
        matches!(self, Self::Go(_) | Self::GoVariable(_) | Self::Directory(_))
    }

    /// The targets it may branch to instead of continuing with the next step.
    fn branches(&self) -> impl Iterator<Item = &IvrTarget> {
        let (first, second) = match self {
            Self::Collect(collect) => (Some(&collect.otherwise), None),
            Self::When { go, .. } | Self::During { go, .. } | Self::Go(go) => (Some(go), None),
            Self::Lookup(step) => (Some(&step.otherwise), step.unknown.as_ref()),
            Self::Bot(step) => (Some(&step.otherwise), None),
            Self::Directory(step) => (Some(&step.otherwise), None),
            Self::GoVariable(step) => (step.otherwise.as_ref(), None),
            Self::Record(step) => (Some(&step.otherwise), None),
            Self::Play(_) | Self::Set { .. } | Self::Assign(_) => (None, None),
        };
        let candidates = if let Self::GoVariable(step) = self { step.candidates.as_slice() } else { &[] };
        first.into_iter().chain(second).chain(candidates)
    }

    /// The targets to which a bot may hand the caller over. Like menu options, they are reached only through caller
    /// input.
    fn handovers(&self) -> &[IvrTarget] {
        if let Self::Bot(step) = self { &step.handover } else { &[] }
    }
}

impl Site {
    pub fn prompts(&self) -> impl Iterator<Item = (Script, &Prompt)> {
        let menus = self.menus.iter();
        let menus = menus.map(|(name, menu)| (Script::Menu(name.clone()), &menu.prompt));
        let flows = self.flows.iter().flat_map(|(name, flow)| {
            let prompts = flow.steps.iter().flat_map(prompts_of);
            prompts.map(move |prompt| (Script::Flow(name.clone()), prompt))
        });
        menus.chain(flows)
    }

    /// All menus and flows.
    pub fn scripts(&self) -> impl Iterator<Item = Script> {
        let menus = self.menus.keys().cloned().map(Script::Menu);
        menus.chain(self.flows.keys().cloned().map(Script::Flow))
    }

    pub fn targets_from(&self, script: &Script) -> Vec<&IvrTarget> {
        match script {
            Script::Menu(name) => {
                let menu = self.menus.get(name).into_iter();
                let targets = menu.flat_map(|menu| menu.keys.values().chain([&menu.otherwise]));
                targets.collect()
            }
            Script::Flow(name) => {
                let steps = self.flows.get(name).into_iter();
                let steps = steps.flat_map(|flow| &flow.steps);
                steps.flat_map(|step| step.branches().chain(step.handovers())).collect()
            }
            Script::Mailbox(_) | Script::Fax(_) => Vec::new(),
        }
    }

    /// The targets that a menu or flow can reach without caller input.
    fn no_input_branches(&self, script: &Script) -> Vec<&IvrTarget> {
        match script {
            Script::Menu(name) => {
                let menu = self.menus.get(name).into_iter();
                menu.map(|menu| &menu.otherwise).collect()
            }
            Script::Flow(name) => {
                let mut targets = Vec::new();
                let steps = self.flows.get(name).into_iter();
                for step in steps.flat_map(|flow| &flow.steps) {
                    targets.extend(step.branches());
                    if matches!(step, FlowStep::Collect(_) | FlowStep::Record(_) | FlowStep::Bot(_) | FlowStep::Go(_)) {
                        // Later steps need input or are unreachable.
                        break;
                    }
                }
                targets
            }
            Script::Mailbox(_) | Script::Fax(_) => Vec::new(),
        }
    }

    /// The destinations that a caller can reach from this one without input.
    fn no_input_successors(&self, from: &Target) -> Vec<Target> {
        let mut next = self.configured_no_input_successors(from);
        for spec in self.canaries.values() {
            let candidate = Target::Script(spec.candidate.clone());
            if *from != candidate && next.contains(&Target::Script(spec.baseline.clone())) {
                next.push(candidate);
            }
        }
        next
    }

    /// Like `no_input_successors`, but ignoring canaries.
    fn configured_no_input_successors(&self, from: &Target) -> Vec<Target> {
        let script = match from {
            Target::Script(script) => script,
            Target::Queue(queue) => {
                let treatment = self.queues.get(queue).map(|queue| &queue.treatment);
                let overflows = treatment.into_iter().flat_map(|treatment| {
                    let on_max_wait = treatment.max_wait.as_ref().map(|(_, target)| target);
                    let on_full = treatment.max_length.as_ref().map(|(_, target)| target);
                    [on_max_wait, on_full, treatment.unstaffed.as_ref()]
                });
                return overflows.flatten().cloned().collect();
            }
            Target::Group(group) => {
                let group = self.ring_groups.get(group);
                let otherwise = group.and_then(|group| group.otherwise.clone());
                return otherwise.into_iter().collect();
            }
            Target::Extension(_) | Target::External(_) => return Vec::new(),
        };
        let (mut next, mut has_back) = (Vec::new(), false);
        for branch in self.no_input_branches(script) {
            match branch {
                IvrTarget::To(target) => next.push(target.clone()),
                IvrTarget::Back => has_back = true,
                IvrTarget::Repeat | IvrTarget::HangUp => {}
            }
        }
        if has_back {
            // `Back` may return to any script that routes here.
            let current = IvrTarget::To(from.clone());
            let is_current = |branch: &&IvrTarget| {
                **branch == current
                    || matches!(branch, IvrTarget::To(Target::Script(to)) if self.candidate_for(to) == Some(script))
            };
            let is_predecessor = |other: &Script| self.targets_from(other).iter().any(is_current);
            next.extend(self.scripts().filter(is_predecessor).map(Target::Script));
        }
        next
    }
}

/// Finds a cycle through a menu or flow, possibly via queues and ring groups, that needs no caller input. Returns its
/// destinations, with the first repeated at the end. Cycles of only queues or ring groups are found by
/// `find_overflow_loop` and [`find_group_loop`](crate::site::find_group_loop).
pub fn find_routing_loop(site: &Site) -> Option<Vec<Target>> {
    let mut visited = BTreeSet::new();
    for start in site.scripts().map(Target::Script) {
        // Depth-first search: the stack holds the current path, each node with its unvisited successors.
        let successors = site.no_input_successors(&start);
        let mut path = vec![(start, successors)];
        while let Some((current, successors)) = path.last_mut() {
            let Some(next) = successors.pop() else {
                visited.insert(current.to_string());
                path.pop();
                continue;
            };
            if visited.contains(&next.to_string()) {
                continue;
            }
            let Some(first) = path.iter().position(|(target, _)| *target == next) else {
                let successors = site.no_input_successors(&next);
                path.push((next, successors));
                continue;
            };
            let cycle = path.iter().skip(first).map(|(target, _)| target.clone());
            let cycle: Vec<Target> = cycle.chain([next]).collect();
            if cycle.iter().any(|target| matches!(target, Target::Script(_))) {
                return Some(cycle);
            }
        }
    }
    None
}
