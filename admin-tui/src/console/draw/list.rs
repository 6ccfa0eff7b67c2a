//! Lists, and the details of an opened row.

use std::time::Instant;

use ratatui::layout::Rect;

use super::canvas::{Canvas, below, line, strip};
use crate::console::app::App;
use crate::console::grid::{Grid, Tone};
use crate::console::i18n::english;
use crate::console::model::Topic;
use crate::console::mouse::ClickAction;
use crate::console::resource::listing::Listing;
use crate::console::view::{Pane, View};
use crate::console::views::{self, Line, LineStyle};
use crate::render::Align;
use crate::text;

/// Columns before the first cell: the cursor, the urgency flag and the mark.
const GUTTER: u16 = 3;

/// Width of a field name in details.
const FIELD_WIDTH: usize = 16;

/// The narrowest terminal with a detail pane.
const PANE_TERMINAL_WIDTH_MIN: u16 = 150;

/// Width of the detail pane, including its border.
const PANE_WIDTH: u16 = 58;

/// Draws the current view's list.
pub fn draw_view(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) {
    if app.view.topic() == Topic::Historical {
        return super::historical::draw_view(canvas, area, app, now);
    }
    let pane = app.focus();
    let grid = app.grid(pane, now);
    let dim = canvas.theme.tone(Tone::Dim);
    if let Some(reason) = app.rejection().filter(|_| grid.rows.is_empty()) {
        for (y, text) in (1..).zip(text::wrap(reason, usize::from(area.width - 2))) {
            canvas.put(area, (1, y), &text, canvas.theme.tone(Tone::Warn));
        }
    } else if app.is_loaded(now) {
        let area = detail_pane(canvas, area, app, &grid, now);
        draw_rows(canvas, area, app, (pane, &grid));
        if app.view == View::Nodes {
            let used = u16::try_from(grid.rows.len().max(1) + 2).unwrap_or(u16::MAX);
            super::gauges::node_gauges(canvas, below(area, used), &app.view_context(now));
        }
    } else {
        canvas.put(area, (1, 1), app.translations().translate("loading…"), dim);
    }
}

/// Shows the selected row beside the list if there is room. Returns the area left for the list.
fn detail_pane(canvas: &mut Canvas<'_>, area: Rect, app: &App, grid: &Grid, now: Instant) -> Rect {
    // The nodes' gauges need the full width.
    let is_shown = area.width >= PANE_TERMINAL_WIDTH_MIN && !app.hides_detail_pane && app.view != View::Nodes;
    let row = app.selected_index(app.focus(), grid).and_then(|index| grid.rows.get(index));
    let Some(row) = row.filter(|_| is_shown) else {
        return area;
    };
    let width = area.width - PANE_WIDTH;
    let pane = strip(area, width, PANE_WIDTH);
    let value_width = usize::from(PANE_WIDTH) - FIELD_WIDTH - 3;
    let lines = views::preview(&app.view_context(now), app.view, (grid, row), value_width);
    for y in 0..pane.height {
        canvas.put(pane, (0, y), "│", canvas.theme.tone(Tone::Dim));
        if let Some(line) = lines.get(usize::from(y)) {
            detail_line(canvas, pane, y, line);
        }
    }
    Rect { width, ..area }
}

/// A list with its headings. It scrolls so that the selected row stays visible.
pub fn draw_rows(canvas: &mut Canvas<'_>, area: Rect, app: &App, (pane, grid): (Pane, &Grid)) {
    let theme = canvas.theme;
    let (selected, is_focused) = (app.selected_index(pane, grid), app.focus() == pane);
    let layout = grid.layout(usize::from(area.width.saturating_sub(GUTTER + 1)));
    let top = u16::from(grid.has_headings);
    if grid.has_headings {
        draw_headings(canvas, area, app, (pane, grid), &layout.widths);
    }
    if grid.rows.is_empty() {
        empty_state(canvas, area, app, grid, top);
        return;
    }
    let mut height = usize::from(area.height.saturating_sub(top));
    // Reserve the last line for the overflow count, unless it is the only line.
    let has_more = grid.has_more || grid.omitted > 0;
    if (grid.rows.len() > height || has_more) && height > 1 {
        height -= 1;
    }
    let first = selected.map_or(0, |selected| (selected + 1).saturating_sub(height));
    let below = grid.rows.len().saturating_sub(first + height) + grid.omitted;
    if (below > 0 || has_more) && usize::from(area.height) > height + usize::from(top) {
        let plus = if grid.has_more { "+" } else { "" };
        let below = format!("{below}{plus}");
        let translations = app.translations();
        let more = if app.listing().is_some_and(Listing::is_capped) {
            translations.format("only the first {n} rows are loaded: press & to narrow the query", &[("n", grid.total)])
        } else if below == "0+" && app.listing().is_some() {
            translations.translate("more rows available: press & to narrow the query").to_owned()
        } else if below == "0+" {
            translations.translate("more rows available: press / to filter").to_owned()
        } else {
            translations.format("{n} more below", &[("n", below)])
        };
        canvas.put(area, (GUTTER, area.height - 1), &more, theme.key());
    }
    for (index, row) in grid.rows.iter().enumerate().skip(first).take(height) {
        let y = u16::try_from(index - first).unwrap_or(u16::MAX);
        let y = y.saturating_add(top);
        let is_selected = selected == Some(index);
        let cursor = if is_selected { "▸" } else { " " };
        canvas.put(area, (0, y), cursor, theme.strong());
        if row.is_urgent {
            canvas.put(area, (1, y), "!", theme.tone(Tone::Bad));
        }
        if app.marks.rows.contains(&row.target) {
            canvas.put(area, (2, y), "*", theme.key());
        }
        let mut x = GUTTER;
        let sizes = layout.widths.iter().zip(&layout.tails);
        for ((column, (width, tail)), cell) in grid.columns.iter().zip(sizes).zip(&row.cells) {
            let text = match column.align {
                Align::Left => text::fit_middle(&cell.text, *width, *tail),
                Align::Right => text::fit_right(&cell.text, *width),
            };
            x = canvas.put(area, (x, y), &text, theme.tone(cell.tone)) + 2;
        }
        if is_selected && is_focused {
            canvas.style(line(area, y), theme.selected());
        }
        canvas.add_hit_area(line(area, y), ClickAction::Row(pane, index));
    }
}

/// Explains why a list is empty.
fn empty_state(canvas: &mut Canvas<'_>, area: Rect, app: &App, grid: &Grid, top: u16) {
    let is_pending = |topic| app.model.scheduler.is_query_pending(topic);
    let reason = match (grid.total, app.view) {
        (0, View::Search) if app.filter().trim().is_empty() => english("type a name or number"),
        (0, View::Search) if is_pending(Topic::Customers) => english("loading…"),
        (0, View::History | View::Search) if is_pending(Topic::History) => english("loading…"),
        (0, View::Search) if !grid.has_more => english("no match for this name or number"),
        (0, View::History | View::Search) if grid.has_more => {
            english("no recent match: add a day, such as yesterday or 2026-11-22")
        }
        (0, _) if grid.has_more => english("no match so far: the list is only partly loaded"),
        (0, _) => english("none"),
        _ if grid.has_more => english("no match in the first {n} rows"),
        _ => english("nothing matches the filter"),
    };
    let reason = app.translations().format(reason, &[("n", grid.total)]);
    canvas.put(area, (GUTTER, top), &reason, canvas.theme.tone(Tone::Dim));
}

fn draw_headings(canvas: &mut Canvas<'_>, area: Rect, app: &App, (pane, grid): (Pane, &Grid), widths: &[usize]) {
    let (sort, style) = (app.sort(pane), canvas.theme.heading());
    let columns = grid.columns.iter().zip(&grid.headings).zip(widths);
    let mut x = GUTTER;
    for (index, ((column, heading), width)) in columns.enumerate() {
        let text = align(column.align, heading, *width);
        let hit = ClickAction::Heading(pane, index);
        x = canvas.put_clickable(area, (x, 0), (text.as_str(), style), hit);
        let arrow = match sort.filter(|sort| sort.column == index) {
            Some(sort) if sort.is_descending => "▼",
            Some(_) => "▲",
            None => "",
        };
        canvas.put(area, (x, 0), arrow, style);
        x += 2;
    }
}

fn align(align: Align, text: &str, width: usize) -> String {
    match align {
        Align::Left => text::fit(text, width),
        Align::Right => text::fit_right(text, width),
    }
}

/// Draws the open detail page.
pub fn draw_detail_page(canvas: &mut Canvas<'_>, area: Rect, app: &App, (lines, selected): (&[Line], usize)) {
    let theme = canvas.theme;
    let mut height = usize::from(area.height);
    if lines.len() > height && height > 1 {
        height -= 1;
    }
    let first = (selected + 1).saturating_sub(height);
    for (index, entry) in lines.iter().enumerate().skip(first).take(height) {
        let y = u16::try_from(index - first).unwrap_or(u16::MAX);
        detail_line(canvas, area, y, entry);
        // Mark the lines that can be opened.
        if entry.target.is_some() {
            canvas.put(area, (0, y), "›", theme.key());
        }
        if index == selected {
            canvas.style(line(area, y), theme.selected());
        }
        canvas.add_hit_area(line(area, y), ClickAction::Row(app.focus(), index));
    }
    let below = lines.len().saturating_sub(first + height);
    if below > 0 {
        let more = app.translations().format("{n} more below", &[("n", below)]);
        canvas.put(area, (2, area.height - 1), &more, theme.key());
    }
}

fn detail_line(canvas: &mut Canvas<'_>, area: Rect, y: u16, line: &Line) {
    let theme = canvas.theme;
    match &line.style {
        LineStyle::Heading(text) => {
            canvas.put(area, (2, y), text, theme.heading());
        }
        LineStyle::Field(name, cell) => {
            let name = text::fit(name, FIELD_WIDTH);
            let x = canvas.put(area, (2, y), &name, theme.strong());
            canvas.put(area, (x + 1, y), &cell.text, theme.tone(cell.tone));
        }
        LineStyle::Text(cell) => {
            canvas.put(area, (2, y), &cell.text, theme.tone(cell.tone));
        }
    }
}
