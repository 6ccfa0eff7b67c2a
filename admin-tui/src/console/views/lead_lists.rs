//! A campaign's lead lists, with their penetration and results.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use strowger_api::LeadList;

use super::campaign_live::progress;
use super::{Line, ViewContext, field, heading, styled, wrapped};
use crate::console::grid::{Tone, number_cell, text_cell as cell};
use crate::console::target::TargetKind;
use crate::text::{fit, sanitise};

/// The lead list section of a campaign's detail page: the lists in dialling order, then their combined results.
pub(super) fn section(ctx: &ViewContext<'_>, campaign: &str) -> Vec<Line> {
    let mut lists: Vec<&LeadList> = ctx.model.lead_lists.iter().filter(|list| list.campaign == campaign).collect();
    if lists.is_empty() {
        return Vec::new();
    }
    lists.sort_by_key(|list| Reverse(list.priority));
    let mut lines = vec![heading(ctx.translate("Lists, with leads attempted"))];
    for list in &lists {
        let (name, state) = (fit(&sanitise(&list.name), 18), fit(&ctx.scoped_state_label("list", &list.state), 8));
        let remaining = ctx.format("{n} left", &[("n", list.open)]);
        let text = format!("{name} {state} {}  {remaining}", progress(list.attempted, list.leads));
        lines.push(
            styled(cell(&text).tone(tone(list)))
                .with_target(TargetKind::LeadList, &format!("{campaign}/{}", list.name)),
        );
    }
    lines.extend(result_lines(ctx, &lists));
    lines
}

/// The detail page of one lead list.
pub(super) fn detail(ctx: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let Some(list) = ctx.model.lead_list(id) else {
        return Vec::new();
    };
    let expiry = list.expires_at.as_deref().map_or_else(|| "-".to_owned(), |at| ctx.model.local_time(at));
    let mut lines = vec![
        heading(&list.name),
        ctx.field("state", cell(&ctx.scoped_state_label("list", &list.state)).tone(tone(list))),
        ctx.field("priority", cell(&list.priority.to_string())),
        ctx.field("expires", cell(&expiry)),
        ctx.field("attempted", cell(&progress(list.attempted, list.leads))),
        ctx.field("remaining", number_cell(list.open)),
        ctx.field("reached", number_cell(list.reached)),
        ctx.field("converted", number_cell(list.converted)),
    ];
    lines.extend(result_lines(ctx, &[list]));
    lines.push(heading(ctx.translate("Columns")));
    lines.extend(wrapped(&list.columns.join(", ")));
    lines
}

fn result_lines(ctx: &ViewContext<'_>, lists: &[&LeadList]) -> Vec<Line> {
    let mut sums: BTreeMap<&str, u64> = BTreeMap::new();
    for (result, count) in lists.iter().flat_map(|list| &list.results) {
        *sums.entry(result.as_str()).or_default() += count;
    }
    let total: u64 = sums.values().sum();
    let mut lines = vec![heading(ctx.translate("Leads by result"))];
    lines.extend(
        sums.into_iter()
            .map(|(result, count)| field(&ctx.scoped_state_label("result", result), cell(&progress(count, total)))),
    );
    lines
}

fn tone(list: &LeadList) -> Tone {
    match list.state.as_str() {
        "active" => Tone::Plain,
        "paused" => Tone::Warn,
        _ => Tone::Dim,
    }
}
