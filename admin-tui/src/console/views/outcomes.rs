//! Today's call outcomes for a queue or agent, and the calls behind each.

use strowger_api::OutcomeCount;

use super::cases::agent_display_name;
use super::{Line, ViewContext, heading, outsider, plain};
use crate::console::paths;
use crate::console::target::{Target, TargetKind};
use crate::{limits, text};

/// Today's outcomes, each linking to its calls; empty if there are none.
pub fn today(look: &ViewContext<'_>, target: &Target) -> Vec<Line> {
    let path = paths::outcomes(target);
    let told = path.and_then(|path| look.model.outcomes.for_path(&path));
    let own = told.and_then(|figures| figures.first());
    let Some(own) = own.filter(|own| !own.outcomes.is_empty()) else {
        return Vec::new();
    };
    let (of, name) = (own.of.as_str(), own.name.as_str());
    let from = own.from_at.as_deref().unwrap_or_default();
    let line = |outcome: &OutcomeCount, indent: &str| {
        let calls = text::fit_right(&outcome.calls.to_string(), 5);
        let id = [of, name, from, outcome.outcome.as_str()].join("\t");
        plain(&format!("{calls}  {indent}{}", outcome.outcome)).of(TargetKind::Talks, &id)
    };
    let mut lines = vec![heading(look.translate("Outcomes today"))];
    for group in &own.outcomes {
        lines.push(line(group, ""));
        lines.extend(group.below.iter().map(|below| line(below, "  ")));
    }
    lines
}

/// Extracts the outcome from an outcome-calls target id.
pub fn name(id: &str) -> &str {
    id.rsplit('\t').next().unwrap_or_default()
}

/// The calls with an outcome, newest first.
pub fn outcome_calls(look: &ViewContext<'_>, target: &Target) -> Vec<Line> {
    let mut lines = vec![heading(name(&target.id))];
    let Some(talks) = look.model.talks.for_path(&paths::outcome_calls(target)) else {
        lines.push(plain(look.translate("loading…")));
        return lines;
    };
    lines.extend(talks.iter().map(|talk| {
        let at = look.model.local_time(&talk.started_at);
        let from = outsider(talk.name.as_deref(), &talk.from);
        let from = text::fit(&text::sanitise(&from), 16);
        let agent = talk.agent.as_ref();
        let agent = agent.map(|id| agent_display_name(look.model, id));
        let told = format!("{at}  {from}  {}", agent.unwrap_or_default());
        plain(told.trim_end()).of(TargetKind::Talk, &talk.call)
    }));
    if talks.is_empty() {
        lines.push(plain(look.translate("none")));
    }
    if talks.len() >= limits::TALKS_SHOWN {
        lines.push(plain(look.translate("earlier calls not shown")));
    }
    lines
}
