//! A campaign's lead lists, with their penetration and results.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use strowger_api::LeadList;

use super::campaign_live::progress;
use super::{Line, ViewContext, field, heading, styled, wrapped};
use crate::console::grid::{Tone, number_cell, text_cell as cell};
use crate::console::target::TargetKind;
use crate::text::{fit, sanitise};

/// The lists in dialling order and their summed results, for the campaign's page.
pub(super) fn section(look: &ViewContext<'_>, campaign: &str) -> Vec<Line> {
    let mut lists: Vec<&LeadList> = look.model.lead_lists.iter().filter(|list| list.campaign == campaign).collect();
    if lists.is_empty() {
        return Vec::new();
    }
    lists.sort_by_key(|list| Reverse(list.priority));
    let mut lines = vec![heading(look.translate("Lists, with leads attempted"))];
    for list in &lists {
        let (name, state) = (fit(&sanitise(&list.name), 18), fit(&look.scoped_state_label("list", &list.state), 8));
        let left = look.format("{n} left", &[("n", list.left)]);
        let text = format!("{name} {state} {}  {left}", progress(list.attempted, list.leads));
        lines.push(styled(cell(&text).tone(tone(list))).of(TargetKind::LeadList, &format!("{campaign}/{}", list.name)));
    }
    lines.extend(results(look, &lists));
    lines
}

/// The page of one list.
pub(super) fn detail(look: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let Some(list) = look.model.lead_list(id) else {
        return Vec::new();
    };
    let expiry = list.expires_at.as_deref().map_or_else(|| "-".to_owned(), |at| look.model.local_time(at));
    let mut lines = vec![
        heading(&list.name),
        look.field("state", cell(&look.scoped_state_label("list", &list.state)).tone(tone(list))),
        look.field("priority", cell(&list.priority.to_string())),
        look.field("expires", cell(&expiry)),
        look.field("attempted", cell(&progress(list.attempted, list.leads))),
        look.field("remaining", number_cell(list.left)),
        look.field("reached", number_cell(list.reached)),
        look.field("converted", number_cell(list.converted)),
    ];
    lines.extend(results(look, &[list]));
    lines.push(heading(look.translate("Columns")));
    lines.extend(wrapped(&list.columns.join(", ")));
    lines
}

fn results(look: &ViewContext<'_>, lists: &[&LeadList]) -> Vec<Line> {
    let mut sums: BTreeMap<&str, u64> = BTreeMap::new();
    for (result, count) in lists.iter().flat_map(|list| &list.results) {
        *sums.entry(result.as_str()).or_default() += count;
    }
    let total: u64 = sums.values().sum();
    let mut lines = vec![heading(look.translate("Leads by result"))];
    lines.extend(
        sums.into_iter()
            .map(|(result, count)| field(&look.scoped_state_label("result", result), cell(&progress(count, total)))),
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
