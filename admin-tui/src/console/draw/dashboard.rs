//! The dashboard: alarms, queues (worst first), and the next callers with their wait reasons. A wide or tall terminal
//! also shows agents that need attention, stuck calls, the last half hour and cluster status.

use std::sync::Arc;
use std::time::Instant;

use ratatui::layout::Rect;

use super::canvas::{Canvas, below, line, strip};
use super::charts::draw_trends;
use super::gauges::node_gauges;
use super::list::draw_rows;
use crate::console::app::App;
use crate::console::grid::{Grid, Row, Tone};
use crate::console::mouse::ClickAction;
use crate::console::view::{Pane, View};
use crate::console::views::ViewContext;
use crate::text;

/// Minimum width for the two-column layout.
const WIDE_LAYOUT_WIDTH: u16 = 110;
/// Minimum height of full-width charts, including headings and axis.
const CHART_HEIGHT_MIN: u16 = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Section {
    List(Pane),
    Trend,
    Cluster,
}

/// A section with its minimum and maximum useful height.
#[derive(Clone, Copy, Debug)]
struct SizeRequest {
    section: Section,
    min: u16,
    max: u16,
    /// Core sections get their lines before any others.
    is_core: bool,
}

/// Allocates lines to sections in order: the minimum to core sections, then round-robin up to their maximum, then the
/// same for the other sections while lines remain.
fn allocate_heights(height: u16, requests: &[SizeRequest]) -> Vec<u16> {
    let mut remaining = height;
    let mut heights: Vec<u16> = Vec::new();
    for request in requests {
        let initial = if request.is_core && remaining >= request.min { request.min } else { 0 };
        remaining -= initial;
        heights.push(initial);
    }
    distribute(&mut remaining, requests, &mut heights);
    for (request, allocated) in requests.iter().zip(&mut heights) {
        if !request.is_core && remaining >= request.min {
            *allocated = request.min;
            remaining -= *allocated;
        }
    }
    distribute(&mut remaining, requests, &mut heights);
    heights
}

/// Distributes the remaining lines round-robin to visible sections, up to their maximum.
fn distribute(remaining: &mut u16, requests: &[SizeRequest], heights: &mut [u16]) {
    loop {
        let before = *remaining;
        for (request, allocated) in requests.iter().zip(&mut *heights) {
            if *allocated > 0 && *allocated < request.max && *remaining > 0 {
                *allocated += 1;
                *remaining -= 1;
            }
        }
        if *remaining == before {
            return;
        }
    }
}

/// Draws the dashboard, and returns the panes that fit.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) -> Vec<Pane> {
    let is_wide = area.width >= WIDE_LAYOUT_WIDTH;
    let request = |section: Section, is_core: bool| {
        let (min, max) = match section {
            Section::List(Pane::Alarms) => {
                let grid = app.grid(Pane::Alarms, now);
                let lines = grid.rows.iter().map(|row| layout_alarm(row, area.width).lines());
                let lines = u16::try_from(lines.sum::<usize>()).unwrap_or(u16::MAX);
                let max = lines.max(1).saturating_add(1).min(area.height / 3);
                (max.min(area.height / 4).max(2), max)
            }
            Section::List(pane) => {
                let grid = app.grid(pane, now);
                // The last line shows how many rows the server omitted.
                let rows = grid.rows.len().max(1) + usize::from(grid.omitted > 0);
                let rows = u16::try_from(rows).unwrap_or(u16::MAX);
                let header_lines = 1 + u16::from(has_headings(pane, is_wide));
                (header_lines + 1, rows.saturating_add(header_lines))
            }
            Section::Trend => (4, 4),
            Section::Cluster => (2, 3),
        };
        SizeRequest { section, min, max: max.max(min), is_core }
    };
    use Pane::{Agents, Alarms, Callers, Queues, Stuck};
    let list = Section::List;
    if !is_wide {
        let core = [Alarms, Queues, Callers, Agents].map(|pane| request(list(pane), true));
        let others = [list(Stuck), Section::Trend].map(|section| request(section, false));
        return draw_column(canvas, area, app, &[&core[..], &others].concat(), now);
    }
    let alarms = request(list(Alarms), true);
    let top = Rect { height: alarms.max.min(area.height), ..area };
    let mut panes = draw_column(canvas, top, app, &[alarms], now);
    let left = [list(Queues), list(Callers), Section::Trend].map(|section| request(section, true));
    let right = [list(Agents), list(Stuck), Section::Cluster].map(|section| request(section, true));
    panes.extend(draw_two_columns(canvas, below(area, top.height), app, [left, right], now));
    panes
}

/// Draws two columns. The trend is the last section on the left, or spans both if the lists leave room.
fn draw_two_columns(
    canvas: &mut Canvas<'_>,
    mut area: Rect,
    app: &App,
    [left, right]: [[SizeRequest; 3]; 2],
    now: Instant,
) -> Vec<Pane> {
    let needed = |requests: &[SizeRequest]| requests.iter().map(|request| request.max).fold(0, u16::saturating_add);
    // The lists get at least two thirds of the height, so that the charts do not shift whenever a caller arrives or
    // leaves.
    let lists = needed(&left[..2]).max(needed(&right)).max(area.height / 3 * 2);
    let mut left = &left[..];
    if area.height.saturating_sub(lists) >= CHART_HEIGHT_MIN {
        draw_trends(canvas, below(area, lists), &app.view_context(now));
        (area.height, left) = (lists, &left[..2]);
    }
    let width = area.width * 3 / 5;
    let mut panes = draw_column(canvas, Rect { width, ..area }, app, left, now);
    let rest = strip(area, width + 2, area.width - width - 2);
    panes.extend(draw_column(canvas, rest, app, &right, now));
    panes
}

/// Draws sections stacked vertically.
fn draw_column(canvas: &mut Canvas<'_>, area: Rect, app: &App, requests: &[SizeRequest], now: Instant) -> Vec<Pane> {
    let mut panes = Vec::new();
    let mut y = area.y;
    for (request, height) in requests.iter().zip(allocate_heights(area.height, requests)) {
        let section_area = Rect { y, height, ..area };
        y += height;
        if height == 0 {
            continue;
        }
        let inner = below(section_area, 1);
        match request.section {
            Section::List(pane) => {
                panes.push(pane);
                let mut grid = app.grid(pane, now);
                if !has_headings(pane, canvas.is_wide(WIDE_LAYOUT_WIDTH)) {
                    Arc::make_mut(&mut grid).has_headings = false;
                }
                draw_heading(canvas, section_area, app, pane);
                if pane == Pane::Alarms {
                    draw_alarms(canvas, inner, app, &grid);
                } else {
                    draw_rows(canvas, inner, app, (pane, &grid));
                }
            }
            // These come last in their column, and take the remaining space.
            Section::Trend => draw_trends(canvas, below(area, section_area.y - area.y), &app.view_context(now)),
            Section::Cluster => {
                draw_cluster_status(canvas, below(area, section_area.y - area.y), &app.view_context(now))
            }
        }
    }
    panes
}

/// Draws the titled divider above a list. Clicking it opens the full list.
fn draw_heading(canvas: &mut Canvas<'_>, area: Rect, app: &App, pane: Pane) {
    let translations = app.translations();
    let queue = app.model.dashboard.queue.as_deref().unwrap_or_default();
    let callers = translations.format("next callers: {queue}", &[("queue", queue)]);
    let callers = text::sanitise(&callers);
    let (title, view) = match pane {
        Pane::Alarms => (translations.translate("needs attention"), View::Alarms),
        Pane::Queues | Pane::List(_) => (translations.translate("queues, worst first"), View::Queues),
        Pane::Callers => (&*callers, View::Calls),
        Pane::Agents => (translations.translate("agents, exceptions first"), View::Agents),
        Pane::Stuck => (translations.translate("stuck calls"), View::Calls),
    };
    draw_divider(canvas, area, title, app.focus() == pane);
    canvas.add_hit_area(line(area, 0), ClickAction::Show(view));
}

/// Draws a horizontal divider with a title on the first line of an area.
pub(super) fn draw_divider(canvas: &mut Canvas<'_>, area: Rect, title: &str, is_focused: bool) {
    let dim = canvas.theme.tone(Tone::Dim);
    canvas.put(area, (0, 0), &"─".repeat(usize::from(area.width)), dim);
    let style = if is_focused { canvas.theme.heading() } else { canvas.theme.strong() };
    canvas.put(area, (2, 0), &format!(" {title} "), style);
}

/// Whether a pane has column headings. On a narrow screen only queues do: the other lists are self-explanatory, and
/// gain a row.
fn has_headings(pane: Pane, is_wide: bool) -> bool {
    is_wide || pane == Pane::Queues
}

/// Maximum lines of an alarm's text; the rest is truncated.
const ALARM_LINES: usize = 2;

/// An alarm laid out for the screen.
struct AlarmLayout {
    bullet: String,
    /// Wrapped to the available width.
    description: Vec<String>,
    remedy: String,
    /// Whether the remedy fits on the description's last line.
    is_inline: bool,
}

impl AlarmLayout {
    fn lines(&self) -> usize {
        self.description.len() + usize::from(!self.is_inline)
    }
}

/// Lays out an alarm row for this width.
fn layout_alarm(row: &Row, width: u16) -> AlarmLayout {
    let bullet = if row.is_urgent { " ! " } else { " • " }.to_owned();
    let text = |index: usize| row.cells.get(index).map_or("", |cell| cell.text.as_str());
    let text_width = usize::from(width).saturating_sub(text::width(&bullet)).max(1);
    let mut description = text::wrap(text(0), text_width);
    if description.len() > ALARM_LINES {
        let rest = description.split_off(ALARM_LINES - 1).join(" ");
        description.push(text::fit(&rest, text_width));
    }
    let last = description.last().map_or(0, |last| text::width(last));
    let remedy = text(1).to_owned();
    let is_inline = remedy.is_empty() || last + 3 + text::width(&remedy) <= text_width;
    AlarmLayout { bullet, description, remedy, is_inline }
}

/// Draws alarms, each with its remedy: inline, or on its own line if there is room.
fn draw_alarms(canvas: &mut Canvas<'_>, area: Rect, app: &App, grid: &Grid) {
    let theme = canvas.theme;
    if grid.rows.is_empty() {
        let (text, tone) = no_alarms_text(app);
        canvas.put(area, (1, 0), &text, theme.tone(tone));
        return;
    }
    let (total, height) = (grid.rows.len(), usize::from(area.height));
    let visible = if total > height { height.saturating_sub(1).max(1) } else { total };
    let selected = app.selected_index(Pane::Alarms, grid);
    let first = selected.map_or(0, |selected| (selected + 1).saturating_sub(visible));
    let mut spare = height.saturating_sub(visible + usize::from(total > visible));
    let mut y = 0;
    for (index, row) in grid.rows.iter().enumerate().skip(first).take(visible) {
        let alarm = layout_alarm(row, area.width);
        let extra = spare.min(alarm.lines().saturating_sub(1));
        spare -= extra;
        let tone = theme.tone(row.cells.first().map_or(Tone::Plain, |cell| cell.tone));
        let top = y;
        let x = canvas.put(area, (0, y), &alarm.bullet, tone);
        let mut end = x;
        for (line, text) in alarm.description.iter().enumerate().take(extra + 1) {
            // With no line left for the rest, truncate at the edge.
            let is_last = line == extra && line + 1 < alarm.description.len();
            let rest = alarm.description[line..].join(" ");
            let text = if is_last { &rest } else { text };
            end = canvas.put(area, (x, y), text, tone);
            y += 1;
        }
        let dim = theme.tone(Tone::Dim);
        let is_complete = extra + 1 >= alarm.description.len();
        if alarm.is_inline && is_complete {
            canvas.put(area, (end + 3, y - 1), &alarm.remedy, dim);
        } else if extra >= alarm.description.len() {
            canvas.put(area, (x, y), &format!("→ {}", alarm.remedy), dim);
            y += 1;
        }
        for y in top..y {
            canvas.add_hit_area(line(area, y), ClickAction::Row(Pane::Alarms, index));
        }
        if selected == Some(index) && app.focus() == Pane::Alarms {
            canvas.style(line(area, top), theme.selected());
        }
    }
    if total > visible {
        let more = app.translations().format("{n} more: press 7 for all", &[("n", total - visible)]);
        let (position, style) = ((1, area.height.saturating_sub(1)), theme.key());
        if area.height > 1 {
            canvas.put_clickable(area, position, (more.as_str(), style), ClickAction::Show(View::Alarms));
        }
    }
}

/// The text shown when there are no alarms. If callers are waiting with no agent available, it shows a warning, even
/// though they have not waited long enough to raise an alarm.
fn no_alarms_text(app: &App) -> (String, Tone) {
    let (translations, queues) = (app.translations(), &app.model.dashboard.queues);
    let starved = queues.iter().filter(|queue| queue.free == 0);
    let waiting: u64 = starved.map(|queue| queue.waiting.saturating_sub(queue.ringing)).sum();
    if waiting == 0 {
        return (translations.translate("no active alarms").to_owned(), Tone::Good);
    }
    let text = translations.format("{n} waiting, no agent available yet", &[("n", waiting)]);
    (text, Tone::Warn)
}

/// Draws the cluster status: one line for nodes and one for trunks, followed by the node gauges.
fn draw_cluster_status(canvas: &mut Canvas<'_>, area: Rect, ctx: &ViewContext<'_>) {
    let (model, theme) = (ctx.model, canvas.theme);
    draw_divider(canvas, area, ctx.translate("cluster"), false);
    let mut x = 1;
    for node in &model.nodes {
        let is_up = node.state == "up";
        let state =
            if is_up && node.role == "leader" { ctx.display_state(&node.role) } else { ctx.display_state(&node.state) };
        let tone = if is_up { Tone::Plain } else { Tone::Bad };
        let text = text::sanitise(&format!("{} {state}", node.id)).into_owned();
        x = canvas.put(area, (x, 1), &text, theme.tone(tone)) + 3;
    }
    canvas.add_hit_area(line(area, 1), ClickAction::Show(View::Nodes));
    let mut x = 1;
    for trunk in &model.trunks {
        let values =
            [("trunk", trunk.name.clone()), ("used", trunk.in_use.to_string()), ("all", trunk.channels.to_string())];
        let text = ctx.format("trunk {trunk} {used} of {all}", &values);
        let text = text::sanitise(&text).into_owned();
        let is_bad = trunk.state == "down" || trunk.disabled || trunk.in_use >= trunk.channels;
        let tone = Tone::Warn.when(is_bad);
        x = canvas.put(area, (x, 2), &text, theme.tone(tone)) + 3;
    }
    node_gauges(canvas, below(area, 3), ctx);
    if area.height > 2 {
        canvas.add_hit_area(line(area, 2), ClickAction::Show(View::Trunks));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn core_sections_are_allocated_height_first() {
        let request = |min, max, is_core| SizeRequest { section: Section::Trend, min, max, is_core };
        let requests = [
            request(2, 3, true),
            request(3, 5, true),
            request(3, 20, true),
            request(3, 9, false),
            request(3, 5, false),
        ];
        for (height, heights) in [
            (8, [2, 3, 3, 0, 0]),
            (10, [3, 4, 3, 0, 0]),
            (20, [3, 5, 12, 0, 0]),
            (33, [3, 5, 20, 5, 0]),
            (36, [3, 5, 20, 4, 4]),
            (60, [3, 5, 20, 9, 5]),
            (4, [3, 0, 0, 0, 0]),
        ] {
            assert_eq!(allocate_heights(height, &requests), heights, "{height}");
        }
    }
}
