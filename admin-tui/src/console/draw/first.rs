//! The dashboard: alarms, queues (worst first), and the next callers with their wait reasons. A wide or tall terminal
//! also shows agents that need attention, stuck calls, the last half hour and cluster status.

use std::sync::Arc;
use std::time::Instant;

use ratatui::layout::Rect;

use super::canvas::{Canvas, below, line, strip};
use super::charts::trend;
use super::gauges::node_gauges;
use super::list::rows;
use crate::console::app::App;
use crate::console::grid::{Grid, Row, Tone};
use crate::console::mouse::ClickAction;
use crate::console::view::{Pane, View};
use crate::console::views::ViewContext;
use crate::text;

/// Minimum width for the two-column layout.
const WIDE: u16 = 110;
/// Minimum height of full-width charts, including headings and axis.
const CHART_HEIGHT_MIN: u16 = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Section {
    List(Pane),
    Trend,
    Exchange,
}

/// A section with its minimum and maximum useful height.
#[derive(Clone, Copy, Debug)]
struct Wish {
    section: Section,
    least: u16,
    most: u16,
    /// Core sections get their lines before any others.
    is_core: bool,
}

/// Allocates lines to sections in order: the minimum to core sections, then round-robin up to their maximum, then the
/// same for the other sections while lines remain.
fn share(height: u16, wishes: &[Wish]) -> Vec<u16> {
    let mut left = height;
    let mut shares: Vec<u16> = Vec::new();
    for wish in wishes {
        let own = if wish.is_core && left >= wish.least { wish.least } else { 0 };
        left -= own;
        shares.push(own);
    }
    spread(&mut left, wishes, &mut shares);
    for (wish, share) in wishes.iter().zip(&mut shares) {
        if !wish.is_core && left >= wish.least {
            *share = wish.least;
            left -= *share;
        }
    }
    spread(&mut left, wishes, &mut shares);
    shares
}

/// Distributes the remaining lines round-robin to visible sections, up to their maximum.
fn spread(left: &mut u16, wishes: &[Wish], shares: &mut [u16]) {
    loop {
        let before = *left;
        for (wish, share) in wishes.iter().zip(&mut *shares) {
            if *share > 0 && *share < wish.most && *left > 0 {
                *share += 1;
                *left -= 1;
            }
        }
        if *left == before {
            return;
        }
    }
}

/// Draws the dashboard, and returns the panes that fit.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) -> Vec<Pane> {
    let is_wide = area.width >= WIDE;
    let wish = |section: Section, is_core: bool| {
        let (least, most) = match section {
            Section::List(Pane::Alarms) => {
                let grid = app.grid(Pane::Alarms, now);
                let lines = grid.rows.iter().map(|row| problem(row, area.width).lines());
                let lines = u16::try_from(lines.sum::<usize>()).unwrap_or(u16::MAX);
                let most = lines.max(1).saturating_add(1).min(area.height / 3);
                (most.min(area.height / 4).max(2), most)
            }
            Section::List(part) => {
                let grid = app.grid(part, now);
                // The last line shows how many rows the server omitted.
                let rows = grid.rows.len().max(1) + usize::from(grid.unsent > 0);
                let rows = u16::try_from(rows).unwrap_or(u16::MAX);
                let above = 1 + u16::from(has_heads(part, is_wide));
                (above + 1, rows.saturating_add(above))
            }
            Section::Trend => (4, 4),
            Section::Exchange => (2, 3),
        };
        Wish { section, least, most: most.max(least), is_core }
    };
    use Pane::{Agents, Alarms, Callers, Queues, Stuck};
    let list = Section::List;
    if !is_wide {
        let core = [Alarms, Queues, Callers, Agents].map(|part| wish(list(part), true));
        let others = [list(Stuck), Section::Trend].map(|one| wish(one, false));
        return column(canvas, area, app, &[&core[..], &others].concat(), now);
    }
    let problems = wish(list(Alarms), true);
    let top = Rect { height: problems.most.min(area.height), ..area };
    let mut parts = column(canvas, top, app, &[problems], now);
    let left = [list(Queues), list(Callers), Section::Trend].map(|one| wish(one, true));
    let right = [list(Agents), list(Stuck), Section::Exchange].map(|one| wish(one, true));
    parts.extend(columns(canvas, below(area, top.height), app, [left, right], now));
    parts
}

/// Draws two columns. The trend is the last section on the left, or spans both if the lists leave room.
fn columns(
    canvas: &mut Canvas<'_>,
    mut area: Rect,
    app: &App,
    [left, right]: [[Wish; 3]; 2],
    now: Instant,
) -> Vec<Pane> {
    let needed = |wishes: &[Wish]| wishes.iter().map(|wish| wish.most).fold(0, u16::saturating_add);
    // The lists keep a fixed share, so that the charts do not move with every caller.
    let lists = needed(&left[..2]).max(needed(&right)).max(area.height / 3 * 2);
    let mut left = &left[..];
    if area.height.saturating_sub(lists) >= CHART_HEIGHT_MIN {
        trend(canvas, below(area, lists), &app.view_context(now));
        (area.height, left) = (lists, &left[..2]);
    }
    let width = area.width * 3 / 5;
    let mut parts = column(canvas, Rect { width, ..area }, app, left, now);
    let rest = strip(area, width + 2, area.width - width - 2);
    parts.extend(column(canvas, rest, app, &right, now));
    parts
}

/// Draws sections stacked vertically.
fn column(canvas: &mut Canvas<'_>, area: Rect, app: &App, wishes: &[Wish], now: Instant) -> Vec<Pane> {
    let mut parts = Vec::new();
    let mut y = area.y;
    for (wish, height) in wishes.iter().zip(share(area.height, wishes)) {
        let own = Rect { y, height, ..area };
        y += height;
        if height == 0 {
            continue;
        }
        let inner = below(own, 1);
        match wish.section {
            Section::List(part) => {
                parts.push(part);
                let mut grid = app.grid(part, now);
                if !has_heads(part, canvas.is_wide(WIDE)) {
                    Arc::make_mut(&mut grid).has_heads = false;
                }
                heading(canvas, own, app, part);
                if part == Pane::Alarms {
                    problems(canvas, inner, app, &grid);
                } else {
                    rows(canvas, inner, app, (part, &grid));
                }
            }
            // These come last in their column, and take the remaining space.
            Section::Trend => trend(canvas, below(area, own.y - area.y), &app.view_context(now)),
            Section::Exchange => exchange(canvas, below(area, own.y - area.y), &app.view_context(now)),
        }
    }
    parts
}

/// The rule above a list. A click on it shows the whole list.
fn heading(canvas: &mut Canvas<'_>, area: Rect, app: &App, part: Pane) {
    let words = app.translations();
    let queue = app.model.board.queue.as_deref().unwrap_or_default();
    let callers = words.format("next callers: {queue}", &[("queue", queue)]);
    let callers = text::sanitise(&callers);
    let (title, view) = match part {
        Pane::Alarms => (words.translate("needs attention"), View::Alarms),
        Pane::Queues | Pane::List(_) => (words.translate("queues, worst first"), View::Queues),
        Pane::Callers => (&*callers, View::Calls),
        Pane::Agents => (words.translate("agents, exceptions first"), View::Agents),
        Pane::Stuck => (words.translate("stuck calls"), View::Calls),
    };
    rule(canvas, area, title, app.focus() == part);
    canvas.add_hit_area(line(area, 0), ClickAction::Show(view));
}

/// A titled rule in the first line of an area.
pub(super) fn rule(canvas: &mut Canvas<'_>, area: Rect, title: &str, is_focused: bool) {
    let dim = canvas.theme.tone(Tone::Dim);
    canvas.put(area, (0, 0), &"─".repeat(usize::from(area.width)), dim);
    let style = if is_focused { canvas.theme.heading() } else { canvas.theme.strong() };
    canvas.put(area, (2, 0), &format!(" {title} "), style);
}

/// Whether a pane has column headings. On a narrow screen only queues do: the other lists are self-explanatory, and
/// gain a row.
fn has_heads(part: Pane, is_wide: bool) -> bool {
    is_wide || part == Pane::Queues
}

/// Maximum lines of an alarm's text; the rest is truncated.
const PROBLEM_LINES: usize = 2;

/// An alarm laid out for the screen.
struct Problem {
    begin: String,
    /// Wrapped to the available width.
    what: Vec<String>,
    next: String,
    /// Whether the remedy fits on the description's last line.
    is_beside: bool,
}

impl Problem {
    fn lines(&self) -> usize {
        self.what.len() + usize::from(!self.is_beside)
    }
}

/// Lays out an alarm row for this width.
fn problem(row: &Row, width: u16) -> Problem {
    let begin = if row.is_urgent { " ! " } else { " • " }.to_owned();
    let text = |place: usize| row.cells.get(place).map_or("", |cell| cell.text.as_str());
    let room = usize::from(width).saturating_sub(text::width(&begin)).max(1);
    let mut what = text::wrap(text(0), room);
    if what.len() > PROBLEM_LINES {
        let rest = what.split_off(PROBLEM_LINES - 1).join(" ");
        what.push(text::fit(&rest, room));
    }
    let last = what.last().map_or(0, |last| text::width(last));
    let next = text(1).to_owned();
    let is_beside = next.is_empty() || last + 3 + text::width(&next) <= room;
    Problem { begin, what, next, is_beside }
}

/// Draws alarms, each with its remedy: inline, or on its own line if there is room.
fn problems(canvas: &mut Canvas<'_>, area: Rect, app: &App, grid: &Grid) {
    let theme = canvas.theme;
    if grid.rows.is_empty() {
        let (text, tone) = calm(app);
        canvas.put(area, (1, 0), &text, theme.tone(tone));
        return;
    }
    let (all, height) = (grid.rows.len(), usize::from(area.height));
    let shown = if all > height { height.saturating_sub(1).max(1) } else { all };
    let place = app.selected_index(Pane::Alarms, grid);
    let first = place.map_or(0, |place| (place + 1).saturating_sub(shown));
    let mut spare = height.saturating_sub(shown + usize::from(all > shown));
    let mut y = 0;
    for (index, row) in grid.rows.iter().enumerate().skip(first).take(shown) {
        let one = problem(row, area.width);
        let extra = spare.min(one.lines().saturating_sub(1));
        spare -= extra;
        let tone = theme.tone(row.cells.first().map_or(Tone::Plain, |cell| cell.tone));
        let top = y;
        let x = canvas.put(area, (0, y), &one.begin, tone);
        let mut end = x;
        for (line, text) in one.what.iter().enumerate().take(extra + 1) {
            // With no line left for the rest, truncate at the edge.
            let is_last = line == extra && line + 1 < one.what.len();
            let rest = one.what[line..].join(" ");
            let text = if is_last { &rest } else { text };
            end = canvas.put(area, (x, y), text, tone);
            y += 1;
        }
        let dim = theme.tone(Tone::Dim);
        let is_whole = extra + 1 >= one.what.len();
        if one.is_beside && is_whole {
            canvas.put(area, (end + 3, y - 1), &one.next, dim);
        } else if extra >= one.what.len() {
            canvas.put(area, (x, y), &format!("→ {}", one.next), dim);
            y += 1;
        }
        for y in top..y {
            canvas.add_hit_area(line(area, y), ClickAction::Row(Pane::Alarms, index));
        }
        if place == Some(index) && app.focus() == Pane::Alarms {
            canvas.style(line(area, top), theme.selected());
        }
    }
    if all > shown {
        let more = app.translations().format("{n} more: press 7 for all", &[("n", all - shown)]);
        let (place, last) = ((1, area.height.saturating_sub(1)), theme.key());
        if area.height > 1 {
            canvas.put_clickable(area, place, (more.as_str(), last), ClickAction::Show(View::Alarms));
        }
    }
}

/// The text shown when there are no alarms. A short wait with no agent available is not an alarm, but not healthy
/// either.
fn calm(app: &App) -> (String, Tone) {
    let (words, queues) = (app.translations(), &app.model.board.queues);
    let starved = queues.iter().filter(|one| one.free == 0);
    let waiting: u64 = starved.map(|one| one.waiting.saturating_sub(one.ringing)).sum();
    if waiting == 0 {
        return (words.translate("no active alarms").to_owned(), Tone::Good);
    }
    let text = words.format("{n} waiting, no agent available yet", &[("n", waiting)]);
    (text, Tone::Warn)
}

/// One line for nodes and one for trunks.
fn exchange(canvas: &mut Canvas<'_>, area: Rect, look: &ViewContext<'_>) {
    let (model, theme) = (look.model, canvas.theme);
    rule(canvas, area, look.translate("cluster"), false);
    let mut x = 1;
    for node in &model.nodes {
        let is_up = node.state == "up";
        let word = if is_up && node.role == "leader" {
            look.display_state(&node.role)
        } else {
            look.display_state(&node.state)
        };
        let tone = if is_up { Tone::Plain } else { Tone::Bad };
        let text = text::sanitise(&format!("{} {word}", node.id)).into_owned();
        x = canvas.put(area, (x, 1), &text, theme.tone(tone)) + 3;
    }
    canvas.add_hit_area(line(area, 1), ClickAction::Show(View::Nodes));
    let mut x = 1;
    for trunk in &model.trunks {
        let values =
            [("trunk", trunk.name.clone()), ("used", trunk.in_use.to_string()), ("all", trunk.channels.to_string())];
        let text = look.format("trunk {trunk} {used} of {all}", &values);
        let text = text::sanitise(&text).into_owned();
        let is_bad = trunk.state == "down" || trunk.off || trunk.in_use >= trunk.channels;
        let tone = Tone::Warn.when(is_bad);
        x = canvas.put(area, (x, 2), &text, theme.tone(tone)) + 3;
    }
    node_gauges(canvas, below(area, 3), look);
    if area.height > 2 {
        canvas.add_hit_area(line(area, 2), ClickAction::Show(View::Trunks));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_go_to_the_core_first_and_never_beyond_the_screen() {
        let wish = |least, most, is_core| Wish { section: Section::Trend, least, most, is_core };
        let wishes = [wish(2, 3, true), wish(3, 5, true), wish(3, 20, true), wish(3, 9, false), wish(3, 5, false)];
        for (height, shares) in [
            (8, [2, 3, 3, 0, 0]),
            (10, [3, 4, 3, 0, 0]),
            (20, [3, 5, 12, 0, 0]),
            (33, [3, 5, 20, 5, 0]),
            (36, [3, 5, 20, 4, 4]),
            (60, [3, 5, 20, 9, 5]),
            (4, [3, 0, 0, 0, 0]),
        ] {
            assert_eq!(share(height, &wishes), shares, "{height}");
        }
    }
}
