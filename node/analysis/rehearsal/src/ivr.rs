//! IVR navigation for modelled callers: the file's DTMF digits, or else the shortest path to the target queue.

use std::collections::BTreeMap;

use strowger_model::ids::QueueName;
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::ivr::flow::bot::{BotReport, BotStatus};
use strowger_model::ivr::flow::direct_dial::DirectDial;
use strowger_model::ivr::flow::{ExpectedInput, IvrInput, ScriptRun};
use strowger_model::site::{DigitRule, FlowStep, IvrTarget, Script, Site, Target};

/// Path costs. Each menu or flow on a path costs 1, so a caller prefers any DTMF path to waiting for a timeout.
const TIMEOUT_COST: u32 = 100;
const OTHER_QUEUE_COST: u32 = 100_000;
const NO_QUEUE_COST: u32 = 200_000;
const DEAD_END_COST: u32 = 300_000;

/// Shortest paths through the IVR to one queue, or to any.
pub struct Navigator {
    pub queue: Option<QueueName>,
    costs: BTreeMap<Script, u32>,
}

/// A transition out of a menu or flow.
enum Choice<'s> {
    Digit(DtmfDigit),
    /// A variable has this value.
    Value(&'s str, &'s str),
    /// The step with this index gets no input.
    Timeout(usize),
    /// The lookup with this index finds nothing.
    NotFound(usize),
    /// The bot at this index hands over.
    Handover(usize, &'s IvrTarget),
    Unconditional,
}

impl Navigator {
    pub fn new(site: &Site, queue: Option<QueueName>) -> Self {
        let mut navigator = Self { queue, costs: BTreeMap::new() };
        let mut is_changed = true;
        while std::mem::take(&mut is_changed) {
            for script in site.scripts() {
                let cost = navigator
                    .best_transition(site, &script, 0)
                    .map_or(DEAD_END_COST, |(cost, _)| (cost + 1).min(DEAD_END_COST));
                is_changed |= navigator.costs.insert(script, cost) != Some(cost);
            }
        }
        navigator
    }

    /// The site's number with the shortest path, if any leads to the queue.
    pub fn entry(&self, site: &Site) -> Option<String> {
        let numbers = site.numbers.iter().map(|(number, spec)| (self.cost(&spec.target), number));
        numbers.filter(|(cost, _)| *cost < OTHER_QUEUE_COST).min().map(|(_, number)| number.clone())
    }

    /// The answer to the current prompt or lookup.
    pub fn answer(&self, site: &Site, run: &ScriptRun) -> IvrInput {
        let value = match self.best_transition(site, &run.script, run.step).map(|(_, choice)| choice) {
            Some(Choice::Digit(key)) => return IvrInput::Digit(key),
            Some(Choice::Timeout(step)) if step == run.step => return IvrInput::NoInput,
            Some(Choice::NotFound(step)) if step == run.step => return IvrInput::NotFound,
            Some(Choice::Value(name, value)) => Some((name, value)),
            _ => None,
        };
        let steps = steps(site, &run.script);
        let takes_branch = |variable: &str, digits: &String| {
            steps.iter().any(|step| matches!(step, FlowStep::When { name, is, .. } if name == variable && is == digits))
        };
        // For variables that the chosen path does not depend on, pick digits that match no branch.
        let input = |variable: &str, length: usize| {
            let neutral = || {
                (1..=9).map(|digit: u8| digit.to_string().repeat(length)).find(|digits| !takes_branch(variable, digits))
            };
            let desired = value.filter(|(name, _)| *name == variable).map(|(_, value)| value.to_owned());
            desired.or_else(neutral).unwrap_or_else(|| "0".repeat(length))
        };
        match steps.get(run.step) {
            Some(FlowStep::Collect(collect)) => match &collect.digits {
                DigitRule::Any { min, into, .. } => {
                    let length = (*min).max(1);
                    let accepted = collect.accept.iter().flat_map(|(low, high)| *low..=*high);
                    let mut accepted = accepted.map(|number| format!("{number:0length$}"));
                    let first = accepted.clone().next();
                    let digits = collect
                        .accepted_value(&input(into, length))
                        .or_else(|| accepted.find(|digits| !takes_branch(into, digits)));
                    IvrInput::Digits(digits.or(first).unwrap_or_default())
                }
                DigitRule::Code(_) | DigitRule::Checked(_) => IvrInput::Code { is_valid: true },
            },
            Some(FlowStep::Lookup(step)) => {
                let fields = site.lookups.get(&step.lookup).into_iter().flat_map(|spec| &spec.fields);
                IvrInput::Found(fields.map(|field| (field.clone(), input(field, 1))).collect())
            }
            _ => IvrInput::NoInput,
        }
    }

    /// The result of the current voice bot session.
    pub fn bot_report(&self, site: &Site, run: &ScriptRun) -> BotReport {
        let mut report = BotReport::default();
        match self.best_transition(site, &run.script, run.step).map(|(_, choice)| choice) {
            Some(Choice::Handover(step, target)) if step == run.step => {
                report.status = BotStatus::Handover(target.to_string())
            }
            Some(Choice::Value(name, value)) => report.data.extend([(name.to_owned(), value.to_owned())]),
            _ => {}
        }
        report
    }

    fn best_transition<'s>(&self, site: &'s Site, script: &Script, from: usize) -> Option<(u32, Choice<'s>)> {
        let mut transitions: Vec<(u32, &IvrTarget, Choice<'s>)> = Vec::new();
        if let Script::Menu(name) = script {
            let menu = site.menus.get(name)?;
            transitions.extend(menu.keys.iter().map(|(key, target)| (0, target, Choice::Digit(*key))));
            transitions.push((TIMEOUT_COST, &menu.otherwise, Choice::Timeout(0)));
        }
        for (index, step) in steps(site, script).iter().enumerate().skip(from) {
            match step {
                FlowStep::When { name, is, go } => transitions.push((0, go, Choice::Value(name, is))),
                FlowStep::During { go, .. } | FlowStep::Go(go) => transitions.push((0, go, Choice::Unconditional)),
                FlowStep::Collect(collect) => {
                    transitions.push((TIMEOUT_COST, &collect.otherwise, Choice::Timeout(index)))
                }
                FlowStep::Lookup(step) => {
                    transitions.push((TIMEOUT_COST, step.not_found_target(), Choice::NotFound(index)))
                }
                FlowStep::Directory(step) => transitions.push((TIMEOUT_COST, &step.otherwise, Choice::Timeout(index))),
                FlowStep::GoVariable(step) => {
                    transitions.extend(
                        step.candidates
                            .iter()
                            .filter_map(|target| Some((0, target, selector_for(&step.template, target)?))),
                    );
                    transitions
                        .extend(step.otherwise.iter().map(|target| (TIMEOUT_COST, target, Choice::Unconditional)));
                }
                FlowStep::Bot(step) => {
                    transitions.extend(
                        step.handover
                            .iter()
                            .chain([&step.otherwise])
                            .map(|target| (0, target, Choice::Handover(index, target))),
                    );
                }
                _ => {}
            }
        }
        let costs = transitions.into_iter().map(|(penalty, target, choice)| match target {
            IvrTarget::To(destination) => (penalty + self.cost(destination), choice),
            IvrTarget::HangUp => (penalty + NO_QUEUE_COST + TIMEOUT_COST, choice),
            IvrTarget::Repeat | IvrTarget::Back => (DEAD_END_COST, choice),
        });
        costs.min_by_key(|(cost, _)| *cost)
    }

    fn cost(&self, target: &Target) -> u32 {
        match target {
            Target::Queue(queue) if self.queue.as_ref().is_none_or(|desired| desired == queue) => 0,
            Target::Queue(_) => OTHER_QUEUE_COST,
            Target::Script(script) if script.is_ivr() => self.costs.get(script).copied().unwrap_or(DEAD_END_COST),
            _ => NO_QUEUE_COST,
        }
    }
}

/// Takes the next answer from the file's digits; `None` if they are exhausted, or the prompt expects no DTMF.
pub fn take_dtmf(dtmf: &mut &str, expected: &ExpectedInput) -> Option<IvrInput> {
    let max = match expected {
        ExpectedInput::DirectDial(dial) => return take_direct_dial(dtmf, dial),
        ExpectedInput::Digit => 1,
        ExpectedInput::Digits(max) => *max,
        _ => return None,
    };
    let rest = (*dtmf).trim_start_matches([' ', ',']);
    let first = DtmfDigit::parse(rest.chars().next()?)?;
    let length = rest.bytes().take(max).take_while(u8::is_ascii_digit).count();
    let (digits, rest) = rest.split_at(length.max(1));
    if *expected == ExpectedInput::Digit {
        *dtmf = rest;
        return Some(IvrInput::Digit(first));
    }
    *dtmf = rest.strip_prefix('#').unwrap_or(rest);
    Some(if length == 0 { IvrInput::NoInput } else { IvrInput::Digits(digits.to_owned()) })
}

/// Consumes a whole extension number from `dtmf` if it starts with one, and otherwise a single menu option.
fn take_direct_dial(dtmf: &mut &str, dial: &DirectDial) -> Option<IvrInput> {
    let rest = (*dtmf).trim_start_matches([' ', ',']);
    let (number, after) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
    if dial.is_extension(number) {
        *dtmf = after.strip_prefix('#').unwrap_or(after);
        return Some(dial.interpret(number).0);
    }
    let (option, after) = rest.split_at_checked(1)?;
    let (answer, type_ahead) = dial.interpret(option);
    *dtmf = if type_ahead.is_empty() { after } else { rest };
    Some(answer)
}

/// The value of the template's only variable that selects `target`.
fn selector_for<'s>(template: &'s str, target: &'s IvrTarget) -> Option<Choice<'s>> {
    let name = match target {
        IvrTarget::To(Target::Queue(name)) => name.as_str(),
        IvrTarget::To(Target::Script(Script::Menu(name))) => name.as_str(),
        IvrTarget::To(Target::Script(Script::Flow(name))) => name.as_str(),
        _ => return None,
    };
    let (prefix, rest) = template.split_once(':')?.1.split_once('{')?;
    let (variable, suffix) = rest.split_once('}')?;
    Some(Choice::Value(variable, name.strip_prefix(prefix)?.strip_suffix(suffix)?))
}

pub fn steps<'s>(site: &'s Site, script: &Script) -> &'s [FlowStep] {
    let Script::Flow(name) = script else {
        return &[];
    };
    site.flows.get(name).map(|flow| flow.steps.as_slice()).unwrap_or_default()
}
