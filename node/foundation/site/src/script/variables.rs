//! Flow variables: which steps set them, and which use them.

use strowger_model::ids::{FlowName, LookupName};
use strowger_model::ivr::flow::lookup::placeholders;
use strowger_model::ivr::flow::secure_dtmf::DIGITS;
use strowger_model::site::{Attribute, DigitRule, FlowStep, Site};

pub(crate) fn steps(site: &Site) -> impl Iterator<Item = (&FlowName, &FlowStep)> {
    let flows = site.flows.iter();
    flows.flat_map(|(flow, spec)| spec.steps.iter().map(move |step| (flow, step)))
}

/// The variables that a lookup returns.
fn lookup_fields<'s>(site: &'s Site, lookup: &LookupName) -> Vec<&'s str> {
    let spec = site.lookups.get(lookup);
    let fields = spec.into_iter().flat_map(|spec| &spec.fields);
    fields.map(String::as_str).collect()
}

pub(crate) fn variables_set<'s>(site: &'s Site, step: &'s FlowStep) -> Vec<&'s str> {
    match step {
        FlowStep::Set { name, .. } => vec![name.as_str()],
        FlowStep::Collect(collect) => match &collect.digits {
            DigitRule::Any { into, .. } => vec![into.as_str()],
            DigitRule::Code(_) => Vec::new(),
            DigitRule::Checked(check) => {
                let lookup = check.lookup.as_ref();
                lookup.map_or_else(Vec::new, |lookup| lookup_fields(site, &lookup.lookup))
            }
        },
        FlowStep::Lookup(step) => lookup_fields(site, &step.lookup),
        FlowStep::Bot(step) => {
            let spec = site.bots.get(&step.bot).into_iter();
            spec.flat_map(|spec| &spec.fields).map(String::as_str).collect()
        }
        FlowStep::Record(step) => vec![step.into.as_str()],
        FlowStep::Play(_)
        | FlowStep::Assign(_)
        | FlowStep::Directory(_)
        | FlowStep::GoVariable(_)
        | FlowStep::When { .. }
        | FlowStep::During { .. }
        | FlowStep::Go(_) => Vec::new(),
    }
}

pub(super) fn variables_used(step: &FlowStep) -> Vec<&str> {
    match step {
        FlowStep::When { name, .. } => vec![name.as_str()],
        FlowStep::Assign(Attribute::Customer(text) | Attribute::Sms(_, text)) => placeholders(text).flatten().collect(),
        FlowStep::GoVariable(step) => placeholders(&step.template).flatten().collect(),
        FlowStep::Lookup(step) => placeholders(&step.key).flatten().collect(),
        FlowStep::Collect(collect) => match &collect.digits {
            DigitRule::Checked(check) => {
                let keys = check.lookup.iter().map(|lookup| &lookup.key);
                let names = keys.flat_map(|key| placeholders(key)).flatten();
                names.filter(|name| *name != DIGITS).collect()
            }
            DigitRule::Any { .. } | DigitRule::Code(_) => Vec::new(),
        },
        FlowStep::Play(_)
        | FlowStep::Record(_)
        | FlowStep::Directory(_)
        | FlowStep::Bot(_)
        | FlowStep::During { .. }
        | FlowStep::Set { .. }
        | FlowStep::Assign(_)
        | FlowStep::Go(_) => Vec::new(),
    }
}
