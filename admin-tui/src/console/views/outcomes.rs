//! Today's call outcomes for a queue or agent, and the calls behind each.

use strowger_api::OutcomeCount;

use super::cases::agent_display_name;
use super::{Line, ViewContext, heading, party_label, plain};
use crate::console::paths;
use crate::console::target::{Target, TargetKind};
use crate::{limits, text};

/// Today's outcomes, each linking to its calls; empty if there are none.
pub fn today(ctx: &ViewContext<'_>, target: &Target) -> Vec<Line> {
    let path = paths::outcomes(target);
    let response = path.and_then(|path| ctx.model.outcomes.for_path(&path));
    let stats = response.and_then(|stats| stats.first());
    let Some(stats) = stats.filter(|stats| !stats.outcomes.is_empty()) else {
        return Vec::new();
    };
    let (subject, name) = (stats.subject.as_str(), stats.name.as_str());
    let from = stats.from_at.as_deref().unwrap_or_default();
    let line = |outcome: &OutcomeCount, indent: &str| {
        let calls = text::fit_right(&outcome.calls.to_string(), 5);
        let id = [subject, name, from, outcome.outcome.as_str()].join("\t");
        plain(&format!("{calls}  {indent}{}", outcome.outcome)).with_target(TargetKind::OutcomeCalls, &id)
    };
    let mut lines = vec![heading(ctx.translate("Outcomes today"))];
    for group in &stats.outcomes {
        lines.push(line(group, ""));
        lines.extend(group.children.iter().map(|child| line(child, "  ")));
    }
    lines
}

/// Extracts the outcome from an outcome-calls target id.
pub fn name(id: &str) -> &str {
    id.rsplit('\t').next().unwrap_or_default()
}

/// The calls with an outcome, newest first.
pub fn outcome_calls(ctx: &ViewContext<'_>, target: &Target) -> Vec<Line> {
    let mut lines = vec![heading(name(&target.id))];
    let Some(cdrs) = ctx.model.outcome_calls.for_path(&paths::outcome_calls(target)) else {
        lines.push(plain(ctx.translate("loading…")));
        return lines;
    };
    lines.extend(cdrs.iter().map(|cdr| {
        let at = ctx.model.local_time(&cdr.started_at);
        let from = party_label(cdr.name.as_deref(), &cdr.from);
        let from = text::fit(&text::sanitise(&from), 16);
        let agent = cdr.agent.as_ref();
        let agent = agent.map(|id| agent_display_name(ctx.model, id));
        let content = format!("{at}  {from}  {}", agent.unwrap_or_default());
        plain(content.trim_end()).with_target(TargetKind::Cdr, &cdr.call)
    }));
    if cdrs.is_empty() {
        lines.push(plain(ctx.translate("none")));
    }
    if cdrs.len() >= limits::CDRS_SHOWN {
        lines.push(plain(ctx.translate("earlier calls not shown")));
    }
    lines
}
