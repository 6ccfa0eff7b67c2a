//! A caller as a CDR has recorded them: what they chose in the IVR, and what its lookups answered.

use strowger_model::call::cdr::CdrRow;
use strowger_model::call::data::{FROM_CARRIER, Variables, is_private};
use strowger_model::ids::CallId;
use strowger_model::ivr::flow::{ExpectedInput, IvrInput, ScriptRun};
use strowger_model::site::{DigitRule, FlowStep, Script, Site};
use strowger_site::simulation::is_dtmf_sequence;

use crate::ivr::{steps, take_dtmf};

pub struct RecordedCall {
    pub id: CallId,
    pub from: String,
    /// It came from an extension or a guest, and so took no trunk channel.
    pub is_internal: bool,
    pub took_callback: bool,
    /// The menus and flows that the caller went through.
    scripts: Vec<Script>,
    /// The input to each, in order.
    inputs: Vec<(Script, String)>,
    /// Each flow that asked for secrets, with its rules for them in the active site, and the number accepted.
    codes: Vec<(Script, Vec<DigitRule>, usize)>,
    data: Variables,
    /// The variables that those flows ask for or look up, and that got no value.
    unanswered: Vec<String>,
}

impl RecordedCall {
    pub fn new(cdr: &CdrRow, active: &Site) -> Self {
        let sessions = cdr.menus.iter().filter(|session| session.script.is_ivr());
        let inputs = sessions.clone().flat_map(|session| {
            let digits = session.inputs.iter().filter(|input| is_dtmf_sequence(input));
            digits.map(|input| (session.script.clone(), input.clone()))
        });
        let variables = sessions
            .clone()
            .flat_map(|session| steps(active, &session.script))
            .flat_map(|step| variables(active, step));
        let codes = sessions.clone().filter_map(|session| {
            let rules = steps(active, &session.script).iter().filter_map(FlowStep::secret_rule);
            let accepted = usize::from(session.codes_accepted?);
            Some((session.script.clone(), rules.cloned().collect(), accepted))
        });
        Self {
            codes: codes.collect(),
            id: cdr.call,
            from: cdr.from.clone(),
            is_internal: cdr.trunk.is_none(),
            took_callback: cdr.disposition == strowger_model::call::Disposition::CallbackTaken,
            scripts: sessions.map(|session| session.script.clone()).collect(),
            inputs: inputs.take(u64::BITS as usize).collect(),
            unanswered: variables.filter(|name| !is_private(name) && !cdr.data.contains_key(*name)).cloned().collect(),
            data: cdr.data.clone(),
        }
    }

    pub fn carrier_data(&self) -> Variables {
        let entries = FROM_CARRIER.iter().filter_map(|name| self.data.get_key_value(*name));
        entries.map(|(name, value)| (name.clone(), value.clone())).collect()
    }

    /// The menu options chosen. Other input may be personal data.
    pub fn options(&self) -> String {
        let options =
            self.inputs.iter().filter(|(script, input)| matches!(script, Script::Menu(_)) && input.len() == 1);
        Vec::from_iter(options.map(|(_, input)| input.as_str())).join(",")
    }

    /// The recorded answer to the current step; `None` if the step is new to this caller. `used` has a bit for each
    /// input that has been replayed.
    pub fn answer(&self, site: &Site, run: &ScriptRun, expected: &ExpectedInput, used: &mut u64) -> Option<IvrInput> {
        let step = steps(site, &run.script).get(run.step);
        let names = step.map_or(&[][..], |step| variables(site, step));
        let values: Variables =
            names.iter().filter_map(|name| Some((name.clone(), self.data.get(name)?.clone()))).collect();
        let is_unanswered = names.iter().any(|name| self.unanswered.contains(name));
        match self.secret_input(site, run) {
            Some(IvrInput::Code { is_valid: true }) if !values.is_empty() => return Some(IvrInput::Found(values)),
            Some(input) => return Some(input),
            None => {}
        }
        match (step, expected) {
            (_, ExpectedInput::Lookup | ExpectedInput::SecureDtmf(_)) if !values.is_empty() => {
                Some(IvrInput::Found(values))
            }
            (_, ExpectedInput::Lookup) => is_unanswered.then_some(IvrInput::NotFound),
            (_, ExpectedInput::SecureDtmf(_)) => None,
            (Some(FlowStep::Collect(_)), _) if is_unanswered => Some(IvrInput::NoInput),
            (Some(FlowStep::Collect(_)), _) => values.into_values().next().map(IvrInput::Digits),
            (_, ExpectedInput::Digit | ExpectedInput::Digits(_) | ExpectedInput::DirectDial(_)) => {
                let script = self.visited(site, &run.script)?;
                let is_next = |(index, (of, input)): &(usize, &(Script, String))| {
                    // In a flow, other input belongs to a question.
                    let is_for_step = step.is_none() || self.data.values().all(|value| value != input);
                    of == script && *used & (1 << index) == 0 && is_for_step
                };
                let Some((index, (_, input))) = self.inputs.iter().enumerate().find(is_next) else {
                    return Some(IvrInput::NoInput);
                };
                *used |= 1 << index;
                take_dtmf(&mut input.as_str(), expected)
            }
            _ => None,
        }
    }

    /// The caller's recorded result at this secret step, unless its new rule cannot accept their digits.
    fn secret_input(&self, site: &Site, run: &ScriptRun) -> Option<IvrInput> {
        let (earlier, rest) = steps(site, &run.script).split_at_checked(run.step)?;
        let new = rest.first()?.secret_rule()?;
        let sessions = self.codes.iter().filter(|(script, ..)| *script == run.script);
        let (_, rules, accepted) = sessions.max_by_key(|(.., accepted)| *accepted)?;
        let position = earlier.iter().filter_map(FlowStep::secret_rule).count();
        let is_rejected = match (rules.get(position)?, new) {
            _ if position >= *accepted => return Some(IvrInput::NoInput),
            (DigitRule::Checked(old), DigitRule::Checked(new)) => old.max < new.min || new.max < old.min,
            (DigitRule::Code(old), DigitRule::Code(new)) => old != new,
            _ => false,
        };
        Some(IvrInput::Code { is_valid: !is_rejected })
    }

    /// The script whose input applies to this one: itself, or the other menu of a canary.
    fn visited(&self, site: &Site, script: &Script) -> Option<&Script> {
        let pairs = site
            .canaries
            .values()
            .flat_map(|spec| [[&spec.baseline, &spec.candidate], [&spec.candidate, &spec.baseline]]);
        let others =
            pairs.filter(|pair| pair[0] == script && pair.iter().all(|script| matches!(script, Script::Menu(_))));
        std::iter::once(script)
            .chain(others.map(|pair| pair[1]))
            .find_map(|script| self.scripts.iter().find(|own| *own == script))
    }
}

/// The variables that a step gets from the caller or a lookup.
fn variables<'s>(site: &'s Site, step: &'s FlowStep) -> &'s [String] {
    let lookup = match step {
        FlowStep::Lookup(step) => Some(&step.lookup),
        FlowStep::Collect(collect) => match &collect.digits {
            DigitRule::Any { into, .. } => return std::slice::from_ref(into),
            DigitRule::Checked(check) => check.lookup.as_ref().map(|lookup| &lookup.lookup),
            DigitRule::Code(_) => None,
        },
        _ => None,
    };
    lookup.and_then(|name| site.lookups.get(name)).map_or(&[], |spec| &spec.fields)
}
