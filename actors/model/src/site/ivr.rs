//! Menus and flows of a site: what callers hear, what they may press, and where that leads. A mailbox is a
//! place of this kind too, from which no way leads on.
//!
//! A caller who presses nothing must not be led in circles: [`find_routing_loop`] finds such sites.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::{AttendantSpec, BotStep, DirectoryStep, SecureDtmfCheck, Site, Target, VariableTarget};
use crate::acd::skill::SkillRule;
use crate::ids::{AccountId, BlobId, FlowName, HoursName, LookUpName, MailboxName, MenuName, QueueName};
use crate::ivr::speech::DtmfDigit;
use crate::ivr::text::{SpokenText, TextSpec};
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

/// A sound that is played to a caller in a menu or flow, or a text that is spoken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct Prompt {
    /// The sound. A text with values has none of its own, but a hash that no other prompt has.
    #[default(BlobId([0; 32]))]
    pub sound: BlobId,
    /// The name of its file, or the text, as the site writes it.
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
    /// The text as a caller with these values hears it; `None` if the sound alone is played.
    pub fn tts_text(&self, values: &BTreeMap<String, String>) -> Option<SpokenText> {
        let text = self.text.as_ref()?;
        let has_values = text.variable_names().next().is_some();
        has_values.then(|| text.render(values))
    }
}

fn prompts_of(step: &FlowStep) -> impl Iterator<Item = &Prompt> {
    let (one, other) = match step {
        FlowStep::Play(prompt) => (Some(prompt), None),
        FlowStep::Ask(ask) => (Some(&ask.prompt), None),
        FlowStep::Record(step) => (Some(&step.prompt), step.again.as_ref()),
        FlowStep::When { .. }
        | FlowStep::During { .. }
        | FlowStep::Set { .. }
        | FlowStep::Assign(_)
        | FlowStep::Go(_)
        | FlowStep::Directory(_)
        | FlowStep::GoVariable(_)
        | FlowStep::Bot(_)
        | FlowStep::LookUp(_) => (None, None),
    };
    one.into_iter().chain(other)
}

/// Where a caller goes on from a menu or flow.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Onward")]
pub enum IvrTarget {
    To(Target),
    /// The same menu again.
    Repeat,
    /// Back to the menu or flow from which the caller came.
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
    /// Names the choices.
    pub prompt: Prompt,
    pub keys: BTreeMap<DtmfDigit, IvrTarget>,
    /// How long the exchange waits for a key behind the prompt, ms.
    #[default(limits::ANSWER_WAIT_MS)]
    pub wait_ms: u64,
    /// How often the prompt is played to a caller who presses no key of the menu.
    #[default(limits::ANSWER_TRIES)]
    pub tries: u32,
    /// Where such a caller goes then.
    pub otherwise: IvrTarget,
    /// Direct dial and the prompt language.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub attendant: AttendantSpec,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FlowSpec {
    /// Its steps, in order. The last one leads on.
    pub steps: Vec<FlowStep>,
    /// Direct dial and the prompt language.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub attendant: AttendantSpec,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FlowStep {
    Play(Prompt),
    Ask(CollectSpec),
    /// Leads on if a value is this one; otherwise the next step follows.
    When {
        name: String,
        /// The value that it is compared with.
        is: String,
        go: IvrTarget,
    },
    /// Leads on while these hours are open; otherwise the next step follows.
    During {
        hours: HoursName,
        go: IvrTarget,
    },
    Set {
        name: String,
        to: String,
    },
    Go(IvrTarget),
    LookUp(LookupStep),
    /// Records something that the caller says. The next step follows once that is safe.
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

/// What an instant step does to the call: mostly, it sets a routing attribute.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Attribute {
    /// The customer's id. In a site, it may contain variables.
    Customer(String),
    /// The skills that the agent should have.
    Skill(SkillRule),
    /// Added to the weight of the customer's tier.
    Priority(i64),
    /// A text for the caller. In a site, it may contain variables.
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

/// A question that callers answer with digits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "AskSpec")]
pub struct CollectSpec {
    pub prompt: Prompt,
    /// The digits that answer it.
    pub digits: DigitRule,
    /// The valid answers, as inclusive ranges; empty accepts any.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub accept: Vec<(u32, u32)>,
    /// How long the exchange waits for the first digit behind the question, ms.
    pub wait_ms: u64,
    /// How often the question is put to a caller who does not answer it.
    pub tries: u32,
    /// Where such a caller goes then.
    pub otherwise: IvrTarget,
}

impl CollectSpec {
    /// The value to store for this input; `None` if it is invalid or secret.
    pub fn accepted_value(&self, input: &str) -> Option<String> {
        let DigitRule::Any { least, most, .. } = self.digits else {
            return None;
        };
        if !(least..=most).contains(&input.len()) {
            return None;
        }
        if self.accept.is_empty() {
            return Some(input.to_owned());
        }
        let number: u32 = input.parse().ok()?;
        let is_offered = self.accept.iter().any(|(low, high)| (*low..=*high).contains(&number));
        // `05` and `5` must count in the same quota cell.
        is_offered.then(|| format!("{number:0least$}"))
    }
}

/// The digits that answer a question.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "AskedDigits")]
pub enum DigitRule {
    /// Any, within these bounds.
    Any {
        least: usize,
        most: usize,
        /// Name of the value that they become.
        into: String,
    },
    /// These alone. What a caller types is secret: only whether it was right is written anywhere.
    Code(String),
    /// Secret ones that the site does not know itself, such as the PIN of each customer.
    Checked(SecureDtmfCheck),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "LookUpStep")]
pub struct LookupStep {
    /// Where, by its name in the site.
    pub look_up: LookUpName,
    /// The key that is looked up, in which `{order}` stands for the value `order`.
    pub key: String,
    /// How long the caller waits for the answer at most, ms.
    pub timeout_ms: u64,
    /// Where callers go without an answer.
    pub otherwise: IvrTarget,
    /// Where callers go whose key is unknown there; `None` = as without an answer.
    pub unknown: Option<IvrTarget>,
}

impl LookupStep {
    pub fn not_found_target(&self) -> &IvrTarget {
        self.unknown.as_ref().unwrap_or(&self.otherwise)
    }
}

/// Something that callers say, and that is recorded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordStep {
    /// The question. A tone follows it, behind which the caller speaks.
    pub prompt: Prompt,
    /// Name of the value that becomes the id of the recording.
    pub into: String,
    /// The mailbox or queue that gets the recording, besides the call.
    pub owner: Option<RecordingOwner>,
    /// Asks the caller behind the recording whether to hear it (1) or to speak anew (2); `None` = does not
    /// ask.
    pub again: Option<Prompt>,
    /// How long the caller may speak, ms.
    pub longest_ms: u64,
    /// The silence that ends the recording, and how long the exchange waits for a key behind `again`, ms.
    pub wait_ms: u64,
    /// How often the question is put to a caller who says nothing.
    pub tries: u32,
    /// Where such a caller goes then, and everybody while there is no room for recordings.
    pub otherwise: IvrTarget,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordingOwner {
    /// It becomes a message in this mailbox.
    Mailbox(MailboxName),
    /// The supervisors of this queue hear it among its recordings.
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
    /// True if it never continues with a next step.
    pub fn is_final(&self) -> bool {
        matches!(self, Self::Go(_) | Self::GoVariable(_) | Self::Directory(_))
    }

    /// Where it may lead instead of to the next step.
    fn ways(&self) -> impl Iterator<Item = &IvrTarget> {
        let (way, other) = match self {
            Self::Ask(ask) => (Some(&ask.otherwise), None),
            Self::When { go, .. } | Self::During { go, .. } | Self::Go(go) => (Some(go), None),
            Self::LookUp(step) => (Some(&step.otherwise), step.unknown.as_ref()),
            Self::Bot(step) => (Some(&step.otherwise), None),
            Self::Directory(step) => (Some(&step.otherwise), None),
            Self::GoVariable(step) => (step.otherwise.as_ref(), None),
            Self::Record(step) => (Some(&step.otherwise), None),
            Self::Play(_) | Self::Set { .. } | Self::Assign(_) => (None, None),
        };
        let candidates = if let Self::GoVariable(step) = self { step.candidates.as_slice() } else { &[] };
        way.into_iter().chain(other).chain(candidates)
    }

    /// Where a bot may send the caller. Like a menu choice, that needs the caller's input.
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
                let ways = menu.flat_map(|menu| menu.keys.values().chain([&menu.otherwise]));
                ways.collect()
            }
            Script::Flow(name) => {
                let steps = self.flows.get(name).into_iter();
                let steps = steps.flat_map(|flow| &flow.steps);
                steps.flat_map(|step| step.ways().chain(step.handovers())).collect()
            }
            Script::Mailbox(_) | Script::Fax(_) => Vec::new(),
        }
    }

    /// Where a menu or flow may lead a caller who presses nothing.
    fn ways_without_key(&self, script: &Script) -> Vec<&IvrTarget> {
        match script {
            Script::Menu(name) => {
                let menu = self.menus.get(name).into_iter();
                menu.map(|menu| &menu.otherwise).collect()
            }
            Script::Flow(name) => {
                let mut ways = Vec::new();
                let steps = self.flows.get(name).into_iter();
                for step in steps.flat_map(|flow| &flow.steps) {
                    ways.extend(step.ways());
                    if matches!(step, FlowStep::Ask(_) | FlowStep::Record(_) | FlowStep::Bot(_) | FlowStep::Go(_)) {
                        // The next step follows on an answer, or never.
                        break;
                    }
                }
                ways
            }
            Script::Mailbox(_) | Script::Fax(_) => Vec::new(),
        }
    }

    /// The destinations to which callers come from this one although they press nothing.
    fn next_without_key(&self, from: &Target) -> Vec<Target> {
        let mut next = self.named_without_key(from);
        for spec in self.canaries.values() {
            let candidate = Target::Script(spec.candidate.clone());
            if *from != candidate && next.contains(&Target::Script(spec.baseline.clone())) {
                next.push(candidate);
            }
        }
        next
    }

    /// The same without canaries.
    fn named_without_key(&self, from: &Target) -> Vec<Target> {
        let script = match from {
            Target::Script(script) => script,
            Target::Queue(queue) => {
                let treatment = self.queues.get(queue).map(|queue| &queue.treatment);
                let ways = treatment.into_iter().flat_map(|treatment| {
                    let waited = treatment.max_wait.as_ref().map(|(_, target)| target);
                    let full = treatment.max_length.as_ref().map(|(_, target)| target);
                    [waited, full, treatment.unstaffed.as_ref()]
                });
                return ways.flatten().cloned().collect();
            }
            Target::Group(group) => {
                let group = self.ring_groups.get(group);
                let otherwise = group.and_then(|group| group.otherwise.clone());
                return otherwise.into_iter().collect();
            }
            Target::Extension(_) | Target::Outside(_) => return Vec::new(),
        };
        let (mut next, mut leads_back) = (Vec::new(), false);
        for way in self.ways_without_key(script) {
            match way {
                IvrTarget::To(target) => next.push(target.clone()),
                IvrTarget::Back => leads_back = true,
                IvrTarget::Repeat | IvrTarget::HangUp => {}
            }
        }
        if leads_back {
            // The caller may have come from any that leads here.
            let here = IvrTarget::To(from.clone());
            let is_here = |way: &&IvrTarget| {
                **way == here
                    || matches!(way, IvrTarget::To(Target::Script(to)) if self.candidate_for(to) == Some(script))
            };
            let leads_here = |other: &Script| self.targets_from(other).iter().any(is_here);
            next.extend(self.scripts().filter(leads_here).map(Target::Script));
        }
        next
    }
}

/// Finds a way on which a caller who presses nothing comes back to the same menu or flow, perhaps
/// through queues and ring groups. Returns the destinations on it, with the first one again at its end.
/// Ways through queues or ring groups alone are found by
/// `find_overflow_loop` and
/// [`find_group_loop`](crate::site::find_group_loop).
pub fn find_routing_loop(site: &Site) -> Option<Vec<Target>> {
    let mut done = BTreeSet::new();
    for start in site.scripts().map(Target::Script) {
        // Depth first: the places on the present way, each with those still to be tried behind it.
        let behind = site.next_without_key(&start);
        let mut way = vec![(start, behind)];
        while let Some((here, behind)) = way.last_mut() {
            let Some(next) = behind.pop() else {
                done.insert(here.to_string());
                way.pop();
                continue;
            };
            if done.contains(&next.to_string()) {
                continue;
            }
            let Some(first) = way.iter().position(|(place, _)| *place == next) else {
                let behind = site.next_without_key(&next);
                way.push((next, behind));
                continue;
            };
            let round = way.iter().skip(first).map(|(place, _)| place.clone());
            let round: Vec<Target> = round.chain([next]).collect();
            if round.iter().any(|place| matches!(place, Target::Script(_))) {
                return Some(round);
            }
        }
    }
    None
}
