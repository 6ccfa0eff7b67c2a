//! IVR navigation for modelled callers: the file's DTMF digits, or else the shortest path to the target queue.

use std::collections::BTreeMap;

use strowger_model::ids::QueueName;
use strowger_model::ivr::flow::bot::{BotReport, BotStatus};
use strowger_model::ivr::flow::direct_dial::DirectDial;
use strowger_model::ivr::flow::{ExpectedInput, MenuAnswer, ScriptRun};
use strowger_model::ivr::speech::DtmfDigit;
use strowger_model::site::{DigitRule, FlowStep, IvrTarget, Script, Site, Target};

/// Path costs. One menu or flow costs 1, so a caller prefers any path by DTMF to a timeout.
const TIMEOUT: u32 = 100;
const OTHER_QUEUE: u32 = 100_000;
const NO_QUEUE: u32 = 200_000;
const DEAD_END: u32 = 300_000;

/// Shortest paths through the IVR to one queue, or to any.
pub struct Navigator {
    pub queue: Option<QueueName>,
    costs: BTreeMap<Script, u32>,
}

/// A transition out of a menu or flow.
enum Choice<'s> {
    Key(DtmfDigit),
    /// A variable has this value.
    Value(&'s str, &'s str),
    /// The step with this index gets no input.
    Timeout(usize),
    /// The lookup with this index finds nothing.
    Unknown(usize),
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
                let cost = navigator.best(site, &script, 0).map_or(DEAD_END, |(cost, _)| (cost + 1).min(DEAD_END));
                is_changed |= navigator.costs.insert(script, cost) != Some(cost);
            }
        }
        navigator
    }

    /// The site's number with the shortest path, if any leads to the queue.
    pub fn entry(&self, site: &Site) -> Option<String> {
        let numbers = site.numbers.iter().map(|(number, spec)| (self.cost(&spec.target), number));
        numbers.filter(|(cost, _)| *cost < OTHER_QUEUE).min().map(|(_, number)| number.clone())
    }

    /// The answer to the current prompt or lookup.
    pub fn answer(&self, site: &Site, run: &ScriptRun) -> MenuAnswer {
        let value = match self.best(site, &run.script, run.step).map(|(_, choice)| choice) {
            Some(Choice::Key(key)) => return MenuAnswer::Key(key),
            Some(Choice::Timeout(step)) if step == run.step => return MenuAnswer::Silence,
            Some(Choice::Unknown(step)) if step == run.step => return MenuAnswer::Unknown,
            Some(Choice::Value(name, value)) => Some((name, value)),
            _ => None,
        };
        let steps = steps(site, &run.script);
        let branches = |variable: &str, digits: &String| {
            steps.iter().any(|step| matches!(step, FlowStep::When { name, is, .. } if name == variable && is == digits))
        };
        // Any other input must not take a branch by accident.
        let input = |variable: &str, length: usize| {
            let neutral =
                || (1..=9).map(|digit: u8| digit.to_string().repeat(length)).find(|digits| !branches(variable, digits));
            let wanted = value.filter(|(name, _)| *name == variable).map(|(_, value)| value.to_owned());
            wanted.or_else(neutral).unwrap_or_else(|| "0".repeat(length))
        };
        match steps.get(run.step) {
            Some(FlowStep::Ask(ask)) => match &ask.digits {
                DigitRule::Any { least, into, .. } => {
                    let length = (*least).max(1);
                    let offered = ask.accept.iter().flat_map(|(low, high)| *low..=*high);
                    let mut offered = offered.map(|number| format!("{number:0length$}"));
                    let first = offered.clone().next();
                    let digits = ask
                        .accepted_value(&input(into, length))
                        .or_else(|| offered.find(|digits| !branches(into, digits)));
                    MenuAnswer::Digits(digits.or(first).unwrap_or_default())
                }
                DigitRule::Code(_) | DigitRule::Checked(_) => MenuAnswer::Code { is_right: true },
            },
            Some(FlowStep::LookUp(step)) => {
                let fields = site.look_ups.get(&step.look_up).into_iter().flat_map(|spec| &spec.fields);
                MenuAnswer::Found(fields.map(|field| (field.clone(), input(field, 1))).collect())
            }
            _ => MenuAnswer::Silence,
        }
    }

    /// The result of the current voice bot session.
    pub fn bot_report(&self, site: &Site, run: &ScriptRun) -> BotReport {
        let mut report = BotReport::default();
        match self.best(site, &run.script, run.step).map(|(_, choice)| choice) {
            Some(Choice::Handover(step, way)) if step == run.step => {
                report.status = BotStatus::Handover(way.to_string())
            }
            Some(Choice::Value(name, value)) => report.data.extend([(name.to_owned(), value.to_owned())]),
            _ => {}
        }
        report
    }

    fn best<'s>(&self, site: &'s Site, script: &Script, from: usize) -> Option<(u32, Choice<'s>)> {
        let mut ways: Vec<(u32, &IvrTarget, Choice<'s>)> = Vec::new();
        if let Script::Menu(name) = script {
            let menu = site.menus.get(name)?;
            ways.extend(menu.keys.iter().map(|(key, way)| (0, way, Choice::Key(*key))));
            ways.push((TIMEOUT, &menu.otherwise, Choice::Timeout(0)));
        }
        for (index, step) in steps(site, script).iter().enumerate().skip(from) {
            match step {
                FlowStep::When { name, is, go } => ways.push((0, go, Choice::Value(name, is))),
                FlowStep::During { go, .. } | FlowStep::Go(go) => ways.push((0, go, Choice::Unconditional)),
                FlowStep::Ask(ask) => ways.push((TIMEOUT, &ask.otherwise, Choice::Timeout(index))),
                FlowStep::LookUp(step) => ways.push((TIMEOUT, step.not_found_target(), Choice::Unknown(index))),
                FlowStep::Directory(step) => ways.push((TIMEOUT, &step.otherwise, Choice::Timeout(index))),
                FlowStep::GoVariable(step) => {
                    ways.extend(
                        step.candidates.iter().filter_map(|way| Some((0, way, selecting(&step.template, way)?))),
                    );
                    ways.extend(step.otherwise.iter().map(|way| (TIMEOUT, way, Choice::Unconditional)));
                }
                FlowStep::Bot(step) => {
                    ways.extend(
                        step.handover.iter().chain([&step.otherwise]).map(|way| (0, way, Choice::Handover(index, way))),
                    );
                }
                _ => {}
            }
        }
        let costs = ways.into_iter().map(|(penalty, way, choice)| match way {
            IvrTarget::To(target) => (penalty + self.cost(target), choice),
            IvrTarget::HangUp => (penalty + NO_QUEUE + TIMEOUT, choice),
            IvrTarget::Repeat | IvrTarget::Back => (DEAD_END, choice),
        });
        costs.min_by_key(|(cost, _)| *cost)
    }

    fn cost(&self, target: &Target) -> u32 {
        match target {
            Target::Queue(queue) if self.queue.as_ref().is_none_or(|wanted| wanted == queue) => 0,
            Target::Queue(_) => OTHER_QUEUE,
            Target::Script(script) if script.is_ivr() => self.costs.get(script).copied().unwrap_or(DEAD_END),
            _ => NO_QUEUE,
        }
    }
}

/// Takes the next answer from the file's digits; `None` if they are exhausted, or the prompt expects no DTMF.
pub fn take_dtmf(dtmf: &mut &str, expects: &ExpectedInput) -> Option<MenuAnswer> {
    let most = match expects {
        ExpectedInput::DirectDial(dial) => return take_direct_dial(dtmf, dial),
        ExpectedInput::Key => 1,
        ExpectedInput::Digits(most) => *most,
        _ => return None,
    };
    let rest = (*dtmf).trim_start_matches([' ', ',']);
    let first = DtmfDigit::parse(rest.chars().next()?)?;
    let length = rest.bytes().take(most).take_while(u8::is_ascii_digit).count();
    let (digits, rest) = rest.split_at(length.max(1));
    if *expects == ExpectedInput::Key {
        *dtmf = rest;
        return Some(MenuAnswer::Key(first));
    }
    *dtmf = rest.strip_prefix('#').unwrap_or(rest);
    Some(if length == 0 { MenuAnswer::Silence } else { MenuAnswer::Digits(digits.to_owned()) })
}

/// Takes a whole extension, or else one option.
fn take_direct_dial(dtmf: &mut &str, dial: &DirectDial) -> Option<MenuAnswer> {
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
fn selecting<'s>(template: &'s str, way: &'s IvrTarget) -> Option<Choice<'s>> {
    let name = match way {
        IvrTarget::To(Target::Queue(name)) => name.as_str(),
        IvrTarget::To(Target::Script(Script::Menu(name))) => name.as_str(),
        IvrTarget::To(Target::Script(Script::Flow(name))) => name.as_str(),
        _ => return None,
    };
    let (prefix, rest) = template.split_once(':')?.1.split_once('{')?;
    let (variable, suffix) = rest.split_once('}')?;
    Some(Choice::Value(variable, name.strip_prefix(prefix)?.strip_suffix(suffix)?))
}

fn steps<'s>(site: &'s Site, script: &Script) -> &'s [FlowStep] {
    let Script::Flow(name) = script else {
        return &[];
    };
    site.flows.get(name).map(|flow| flow.steps.as_slice()).unwrap_or_default()
}
