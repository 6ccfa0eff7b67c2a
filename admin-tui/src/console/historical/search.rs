//! Full-text search of calls, notes, conversations, cases and transcripts.

use std::collections::BTreeSet;

use strowger_api::{SearchKind, SearchPage, ops};

use super::HistoricalData;
use crate::client::Client;
use crate::console::grid::{Cell, Column, Grid, Tone, left, optional_text_cell, priority_column, row, text_cell};
use crate::console::i18n::english;
use crate::console::target::TargetKind;
use crate::console::view::View;
use crate::console::views::ViewContext;
use crate::error::Failure;

/// Results per page. Each transcript among them takes another request.
const PAGE_SIZE: usize = 50;

pub static COLUMNS: [Column; 5] =
    [left("WHEN", 16), left("TYPE", 12), priority_column("TEXT", 40), left("AGENT", 10), left("QUEUE", 8)];

pub(super) fn path(terms: &str, cursor: Option<&String>) -> Option<String> {
    let request =
        ops::history_search().param("q", terms).param("last", PAGE_SIZE).params(&[("before", cursor.cloned())]);
    (!terms.is_empty()).then(|| request.to_string())
}

/// Fetches a page, replacing each transcript's ID with that of its call.
pub(super) fn fetch(client: &Client, path: &str) -> Result<SearchPage, Failure> {
    let mut page: SearchPage = client.get(path)?;
    for hit in page.hits.iter_mut().filter(|hit| hit.kind == SearchKind::Transcript) {
        if let Ok(recording) = client.call(ops::recording_show(&hit.id)) {
            hit.id = recording.call.into();
        }
    }
    Ok(page)
}

fn results<'a>(ctx: &ViewContext<'a>) -> Option<&'a SearchPage> {
    match ctx.model.historical.list_data(View::FullText)? {
        HistoricalData::Search(page) => Some(page),
        _ => None,
    }
}

pub(super) fn summary(ctx: &ViewContext<'_>) -> Vec<Cell> {
    let Some(page) = results(ctx) else {
        return vec![text_cell(ctx.translate("/ searches calls, notes, conversations, cases and transcripts"))];
    };
    let title = match page.cursor {
        Some(_) => english("page {n}: press [ for older results"),
        None => english("page {n}: no older results"),
    };
    let number = ctx.model.historical.cursors.len() + 1;
    let warning = page.warning.iter().map(|warning| text_cell(warning).tone(Tone::Warn));
    std::iter::once(text_cell(&ctx.format(title, &[("n", number)]))).chain(warning).collect()
}

pub(super) fn grid(ctx: &ViewContext<'_>) -> Grid {
    let rows = results(ctx).into_iter().flat_map(|page| &page.hits).map(|hit| {
        let (label, kind, id) = match (hit.kind, &hit.customer) {
            (SearchKind::Note, Some(customer)) if !hit.id.starts_with("call_") => {
                (english("note"), TargetKind::Customer, &customer.0)
            }
            (SearchKind::Note, _) => (english("note"), TargetKind::Cdr, &hit.id),
            (SearchKind::Call, _) => (english("past call"), TargetKind::Cdr, &hit.id),
            (SearchKind::Transcript, _) => (english("transcript"), TargetKind::Cdr, &hit.id),
            (SearchKind::Conversation, _) => (english("conversation"), TargetKind::Conversation, &hit.id),
            (SearchKind::Case, _) => (english("case"), TargetKind::Case, &hit.id),
            (SearchKind::Lead, Some(customer)) => (english("lead"), TargetKind::Customer, &customer.0),
            (SearchKind::Lead, None) => (english("lead"), TargetKind::Historical, &hit.id),
        };
        let time = ctx.model.local_time(&hit.at);
        let cells = vec![
            text_cell(time.get(..16).unwrap_or(&time)),
            text_cell(ctx.translate(label)),
            text_cell(&hit.snippet),
            optional_text_cell(hit.agent.as_deref()),
            optional_text_cell(hit.queue.as_deref()),
        ];
        row(kind, id, cells)
    });
    // Drop rows with duplicate targets, because the selection identifies a row by its target.
    let mut seen = BTreeSet::new();
    Grid::new(&COLUMNS, rows.filter(|row| seen.insert(row.target.id.clone())).collect(), ctx.translations)
}
