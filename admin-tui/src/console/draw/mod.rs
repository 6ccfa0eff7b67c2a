//! Renders the console. Drawing performs no I/O and changes no state.
//!
//! ```text
//! title: alarms, nodes, clock
//! key metrics
//! the dashboard; or tabs above a list, a detail page or the help
//! status line: last action and errors
//! key bar
//! ```

mod bulk;
mod canvas;
mod charts;
mod dashboard;
mod form;
mod gauges;
mod help;
mod historical;
mod list;
mod page;
mod popup;
mod theme;

use std::time::Instant;

use crossterm::event::KeyCode;
use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::style::{Modifier, Style};

use canvas::{Canvas, line};
pub use theme::Theme;

use super::app::{App, LastFrame, Mode};
use super::grid::Tone;
use super::historical::HistoricalKey;
use super::i18n::english;
use super::key_priority;
use super::keys::{BINDINGS, Binding, ConsoleKeyAction, Verb};
use super::model::Topic;
use super::mouse::ClickAction;
use super::page::{BACK, CANCEL, CONFIRM_KEYS, ENTER, ESC};
use super::target::TargetKind;
use super::view::{Pane, View};
use super::views::{percent, problem_count};
use crate::limits;
use crate::text;

/// Lines above and below a list: title, metrics, tabs, headings, status, keys.
const FRAME_LINES: u16 = 6;

/// Draws the whole screen, and returns its layout.
pub fn draw(frame: &mut Frame<'_>, app: &App, theme: Theme, now: Instant) -> LastFrame {
    let area = frame.area();
    let mut canvas = Canvas::new(frame.buffer_mut(), theme);
    let page = usize::from(area.height.saturating_sub(FRAME_LINES)).max(1);
    let mut last_frame = LastFrame { page, ..LastFrame::default() };
    if area.width < limits::TERMINAL_MIN.0 || area.height < limits::TERMINAL_MIN.1 {
        let (width, height) = limits::TERMINAL_MIN;
        let text = format!("terminal must be at least {width}×{height}");
        canvas.put(area, (0, 0), &text, Style::default());
        return last_frame;
    }
    draw_title_bar(&mut canvas, line(area, 0), app, now);
    draw_key_metrics(&mut canvas, line(area, 1), app, now);
    let body = Rect { y: area.y + 2, height: area.height - 4, ..area };
    let content = canvas::below(body, 1);
    let lines = app.detail_lines(now);
    if app.mode == Mode::Help {
        last_frame.scroll_max = help::draw(&mut canvas, body, app, now);
    } else if let Mode::Page(open) = &app.mode {
        last_frame.scroll_max = page::draw_page(&mut canvas, body, app, open);
    } else if let Some((lines, selected)) = &lines {
        draw_breadcrumbs(&mut canvas, line(body, 0), app);
        list::draw_detail_page(&mut canvas, content, app, (lines.as_slice(), *selected));
    } else if app.view == View::Overview {
        last_frame.panes = dashboard::draw(&mut canvas, body, app, now);
    } else {
        draw_tabs(&mut canvas, line(body, 0), app, now);
        list::draw_view(&mut canvas, content, app, now);
    }
    draw_status_line(&mut canvas, line(area, area.height - 2), app, now);
    draw_key_bar(&mut canvas, line(area, area.height - 1), app, now);
    draw_error_overlay(&mut canvas, area, app, now);
    match &app.mode {
        Mode::Bulk(run) => bulk::draw(&mut canvas, body, run, app.translations()),
        Mode::Confirm(action) => popup::confirm(&mut canvas, area, action, app.translations()),
        Mode::Prompt(prompt) => popup::input_prompt(&mut canvas, area, prompt, app.translations()),
        Mode::Form(open) => form::draw_form(&mut canvas, body, app, open),
        Mode::Credentials(lines) => form::draw_credentials(&mut canvas, body, lines),
        Mode::Link(link) => popup::link(&mut canvas, area, link, app.translations()),
        Mode::Browse | Mode::Filter | Mode::Help | Mode::Page(_) => {}
    }
    last_frame.hit_areas = canvas.hit_areas;
    last_frame
}

/// Alarm code for loss of quorum.
const NO_QUORUM: &str = "SW0605";

/// Minimum width for the long form of the title's quorum warning.
const LONG_WARNING_WIDTH: u16 = 80;

/// The title bar: cluster name, alarms and nodes, with the site's clock and data freshness on the right.
fn draw_title_bar(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) {
    let (theme, translations) = (canvas.theme, app.translations());
    canvas.style(area, theme.title());
    let cluster = app.model.cluster.as_ref();
    let name = cluster.map_or("", |cluster| cluster.name.as_str());
    let name = format!(" {} ", text::fit(&text::sanitise(name), text::width(name).min(16)));
    let mut x = canvas.put(area, (0, 0), &name, theme.title()) + 1;
    let alarms = &app.model.dashboard.alarms;
    let is_critical = alarms.iter().any(|alarm| alarm.severity != "warning" && alarm.acknowledged_by.is_none());
    let alarm_count = problem_count(&app.model);
    let text = match alarm_count {
        0 => String::new(),
        1 => translations.translate(" 1 ALARM ").to_owned(),
        _ => translations.format(" {n} ALARMS ", &[("n", alarm_count)]),
    };
    let style = if is_critical { theme.alarm() } else { theme.warning() };
    if alarm_count > 0 {
        x = canvas.put_clickable(area, (x, 0), (text.as_str(), style), ClickAction::Show(View::Alarms)) + 1;
    }
    let nodes = &app.model.nodes;
    if !nodes.is_empty() {
        // Drained and non-participating nodes do not count as up.
        let up = nodes.iter().filter(|node| node.state == "up").count();
        let values = [("up", up), ("all", nodes.len())];
        let text = match is_stale(app, now) {
            true => translations.translate("nodes: unknown").to_owned(),
            false => translations.format("nodes {up}/{all} up", &values),
        };
        let style = if up == nodes.len() { theme.title() } else { theme.alarm() };
        canvas.put_clickable(area, (x, 0), (text.as_str(), style), ClickAction::Show(View::Nodes));
    }
    let mut status = freshness_text(app, now);
    let lacks_quorum = alarms.iter().any(|alarm| alarm.code == NO_QUORUM);
    if lacks_quorum && !is_stale(app, now) {
        let reason = if area.width < LONG_WARNING_WIDTH {
            translations.translate("NO NEW CALLS")
        } else {
            translations.translate("NO NEW CALLS: quorum lost")
        };
        reason.clone_into(&mut status);
    } else if app.is_read_only && !is_stale(app, now) {
        translations.translate("READ ONLY").clone_into(&mut status);
    }
    let text = format!("{} {status} ", clock_text(app, now));
    let start = usize::from(area.width).saturating_sub(text::width(&text));
    let style = if lacks_quorum || is_stale(app, now) { theme.alarm() } else { theme.title() };
    let start = u16::try_from(start).unwrap_or(0);
    canvas.put(area, (start, 0), &text, style);
}

/// The current time in the site's time zone.
fn clock_text(app: &App, now: Instant) -> String {
    let stamp = app.model.clock_ms(now);
    let stamp = stamp.and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    stamp.map_or_else(String::new, |stamp| {
        let local = stamp.to_zoned(app.model.zone());
        local.strftime("%H:%M:%S %Z").to_string()
    })
}

fn is_stale(app: &App, now: Instant) -> bool {
    let age = app.model.scheduler.age(Topic::Dashboard, now);
    age.is_none_or(|age| age > limits::STALE_AFTER)
}

fn freshness_text(app: &App, now: Instant) -> String {
    let translations = app.translations();
    match app.model.scheduler.age(Topic::Dashboard, now) {
        None => translations.translate("NO DATA YET").to_owned(),
        Some(age) if age > limits::STALE_AFTER => translations.format("STALE {n} s", &[("n", age.as_secs())]),
        Some(_) if app.connection.stream => translations.translate("live").to_owned(),
        Some(_) => translations.translate("polling").to_owned(),
    }
}

/// The key metrics line. Metrics that do not fit are dropped from the right.
fn draw_key_metrics(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) {
    let (theme, translations) = (canvas.theme, app.translations());
    let total = &app.model.dashboard.total;
    let since = total.oldest_since_at();
    let longest = since.and_then(|since| app.model.since_ms(since, now));
    let waiting_tone = Tone::Warn.when(total.all_waiting() > 0);
    let ready_tone = Tone::Bad.when(total.waiting > 0 && total.free == 0);
    let format_percent = |permille: Option<u64>| permille.map_or_else(|| "-".to_owned(), percent);
    let today = total.today.as_ref();
    let half_hour = total.half_hour.as_ref().and_then(|service| service.sl_permille);
    let goal = format_percent(total.sl_goal_permille);
    let is_below = |permille: Option<u64>| permille.zip(total.sl_goal_permille).is_some_and(|(a, b)| a < b);
    let sl_label = match total.sl_target_ms {
        Some(ms) => translations.format("SL {n} s", &[("n", ms / 1_000)]),
        None => translations.translate("SL").to_owned(),
    };
    let sl_today = today.and_then(|service| service.sl_permille);
    let values = [("level", format_percent(sl_today)), ("goal", goal)];
    let abandoned = today.map_or(0, |service| service.abandoned);
    let abandon_rate = format_percent(today.and_then(|service| service.abandoned_permille));
    let metrics = [
        (translations.translate("WAITING"), waiting_text(app), waiting_tone),
        (translations.translate("LONGEST"), longest.map_or_else(|| "-".to_owned(), text::duration), waiting_tone),
        ready_metric(app, ready_tone),
        (sl_label.as_str(), translations.format("{level} goal {goal}", &values), Tone::Warn.when(is_below(sl_today))),
        (translations.translate("ABANDONED"), format!("{abandoned} ({abandon_rate})"), Tone::Plain),
        (translations.translate("SL LAST 30 MIN"), format_percent(half_hour), Tone::Warn.when(is_below(half_hour))),
        (translations.translate("CALLS"), app.model.dashboard.calls.to_string(), Tone::Plain),
    ];
    let gap = (area.width / 35).min(3);
    let mut x = 1;
    for (name, value, tone) in metrics {
        let width = text::width(name) + 1 + text::width(&value);
        if usize::from(x) + width > usize::from(area.width) {
            break;
        }
        x = canvas.put(area, (x, 0), name, Style::default()) + 1;
        x = canvas.put(area, (x, 0), &value, theme.tone(tone).add_modifier(Modifier::BOLD)) + gap;
    }
}

/// The total of waiting calls and chats, followed by the number of chats if there are any.
fn waiting_text(app: &App) -> String {
    let total = &app.model.dashboard.total;
    let all = total.all_waiting();
    match total.chats {
        0 => all.to_string(),
        chats => app.translations().format("{n} ({chats} chat)", &[("n", all), ("chats", chats)]),
    }
}

/// Ready agents, or `ELIGIBLE 0/n` if none of them can take a waiting caller.
fn ready_metric(app: &App, tone: Tone) -> (&str, String, Tone) {
    let (dashboard, translations) = (&app.model.dashboard, app.translations());
    match (dashboard.total.free, dashboard.agents.get("ready").copied()) {
        (0, Some(ready @ 1..)) => (translations.translate("ELIGIBLE"), format!("0/{ready}"), tone),
        (free, _) => (translations.translate("READY"), free.to_string(), tone),
    }
}

/// The view tabs, or the filter line while a filter is set.
fn draw_tabs(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) {
    let (theme, translations) = (canvas.theme, app.translations());
    let is_typing = app.mode == Mode::Filter;
    let pane = Pane::List(app.view);
    if !app.filter().is_empty() || is_typing {
        let grid = app.grid(pane, now);
        let title = format!(" {} /", app.view_title());
        let x = canvas.put(area, (0, 0), &title, theme.heading());
        let cursor = if is_typing { "▏" } else { "" };
        let typed = format!("{}{cursor}", text::sanitise(app.filter()));
        let x = canvas.put(area, (x, 0), &typed, theme.strong());
        // Server-side searches have no known total.
        if !matches!(app.view, View::Search | View::History | View::FullText) {
            let values = [("found", grid.rows.len()), ("all", grid.total)];
            let found = translations.format("  {found} of {all}", &values);
            canvas.put(area, (x, 0), &found, Style::default());
        }
        return;
    }
    if app.listing().is_some() {
        return draw_breadcrumbs(canvas, area, app);
    }
    let tabs: Vec<(View, String)> = View::ALL
        .into_iter()
        .filter(|view| *view == app.view || app.permits_view(*view))
        .map(|view| {
            let mut keys = BINDINGS.iter().filter(|binding| binding.action == ConsoleKeyAction::Show(view));
            let key = keys.next().map_or(":".to_owned(), |binding| format!("{} ", binding.name));
            (view, key + translations.translate(view.title()))
        })
        .collect();
    // Show as many tabs before the current one as fit.
    let current = tabs.iter().position(|(view, _)| *view == app.view);
    let current = current.unwrap_or(0);
    let width = |tabs: &[(View, String)]| -> usize { tabs.iter().map(|(_, tab)| text::width(tab) + 1).sum() };
    let mut first = 0;
    while first < current && width(&tabs[first..=current]) + 3 > usize::from(area.width) {
        first += 1;
    }
    let mut x = 1;
    for (view, tab) in tabs.iter().skip(first) {
        let style = if *view == app.view { theme.selected() } else { Style::default() };
        x = canvas.put_clickable(area, (x, 0), (tab.as_str(), style), ClickAction::Show(*view)) + 1;
    }
}

/// Breadcrumbs to the open detail page.
fn draw_breadcrumbs(canvas: &mut Canvas<'_>, area: Rect, app: &App) {
    let theme = canvas.theme;
    let first = app.view_title();
    let back = app.listing().map_or(ClickAction::Show(app.view), |_| ClickAction::Key(KeyCode::Esc));
    let mut x = canvas.put_clickable(area, (1, 0), (first.as_str(), theme.strong()), back);
    for page in &app.page_stack {
        let name = super::views::breadcrumb(&app.model, app.translations(), &page.target);
        x = canvas.put(area, (x, 0), &format!(" › {name}"), theme.heading());
    }
}

/// The status line: the last action with its undo key, or else a ringing transfer, a connection error or the attached
/// node.
fn draw_status_line(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) {
    let (theme, translations) = (canvas.theme, app.translations());
    let mut area = area;
    if app.shows_list() && !app.marks.rows.is_empty() {
        let text = translations.format("{n} marked", &[("n", app.marks.rows.len())]);
        let used = canvas.put(area, (1, 0), &format!(" {text} "), theme.selected());
        (area.x, area.width) = (area.x + used, area.width - used);
    }
    if let Some(notice) = app.notice().filter(|notice| !notice.is_error) {
        canvas.put(area, (1, 0), &notice.text, theme.tone(Tone::Plain));
    } else if let Some(last) = app.recent_action(now) {
        let text = translations.format("done: {deed}", &[("deed", &last.description)]);
        let undo = if last.undo.is_some() { translations.translate("u undo") } else { "" };
        let available = usize::from(area.width).saturating_sub(text::width(undo) + 4);
        let text = text::fit(text.as_str(), available.min(text::width(&text)));
        let x = canvas.put(area, (1, 0), &text, theme.tone(Tone::Good)) + 3;
        let hit = ClickAction::Key(KeyCode::Char('u'));
        canvas.put_clickable(area, (x, 0), (undo, theme.key()), hit);
    } else if let Some(action) = app.pending_transfers.last() {
        let text = translations.format("awaiting answer: {deed}", &[("deed", &action.description)]);
        canvas.put(area, (1, 0), &text, theme.tone(Tone::Warn));
    } else if let Some(error) = app.connection.error.as_ref().filter(|_| !is_stale(app, now)) {
        canvas.put(area, (1, 0), error, theme.tone(Tone::Warn));
    } else if let Some(node) = &app.connection.node {
        let node_info = app.model.node_at(&node.host);
        let id = node_info.map_or("", |node| node.id.as_str());
        let text = text::sanitise(&format!("{id} {node}")).trim_start().to_owned();
        canvas.put(area, (1, 0), &text, theme.tone(Tone::Dim));
    }
}

/// The full text of a failed command, or the reason why the data is stale, above the key bar.
fn draw_error_overlay(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) {
    let failed = app.notice().filter(|notice| notice.is_error);
    let connection_error = app.connection.error.as_ref().filter(|_| is_stale(app, now));
    let Some(message) = failed.map(|notice| &notice.text).or(connection_error) else {
        return;
    };
    let lines = text::wrap(message, usize::from(area.width - 2));
    let max_lines = usize::from(area.height - FRAME_LINES);
    let lines: Vec<&String> = lines.iter().take(max_lines).collect();
    let first = area.height - 1 - u16::try_from(lines.len()).unwrap_or(1);
    for (y, text) in (first..).zip(lines) {
        canvas.clear(line(area, y));
        let style = canvas.theme.tone(Tone::Bad);
        canvas.put(area, (1, y), text, style);
    }
}

fn draw_key_bar(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) {
    let keys = match &app.mode {
        Mode::Filter => vec![(ENTER, english("apply")), (ESC, english("clear filter"))],
        Mode::Prompt(_) => vec![(ENTER, english("confirm")), CANCEL],
        Mode::Bulk(run) => bulk::keys(app, run),
        Mode::Confirm(_) => CONFIRM_KEYS.to_vec(),
        Mode::Form(form) => {
            let submit = match form.purpose {
                super::form::Purpose::Operation(_) => english("apply"),
                super::form::Purpose::Import(_) => english("preview import"),
                super::form::Purpose::Site(_) => english("save"),
            };
            let mut keys = vec![(ENTER, submit), CANCEL, (("Tab", KeyCode::Tab), english("next field"))];
            if form.site().is_some_and(|site| site.is_removable()) {
                keys.push((("F8", super::form::REMOVE), english("delete")));
            }
            keys
        }
        Mode::Page(page) => page.keys(app.is_read_only),
        Mode::Link(_) if app.has_browser => vec![(ENTER, english("open")), BACK],
        Mode::Help | Mode::Link(_) | Mode::Credentials(_) => vec![BACK],
        Mode::Browse => return draw_command_bar(canvas, area, app, now),
    };
    let mut x = 1;
    for ((name, code), label) in keys {
        let label = app.translations().translate(label);
        x = draw_key_hint(canvas, area, x, (name, label), code);
    }
}

/// Draws as many of the selected row's key bindings as fit, in priority order. Space is always reserved for help and
/// `:`.
fn draw_command_bar(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) {
    let translations = app.translations();
    let all = app.bindings(now).filter(|binding| !binding.label.is_empty());
    let (pinned, mut others): (Vec<&Binding>, Vec<&Binding>) =
        all.partition(|binding| matches!(binding.action, ConsoleKeyAction::Help | ConsoleKeyAction::Command));
    let is_dashboard = app.page_stack.is_empty() && app.view == View::Overview;
    // The status line already offers undo.
    others.retain(|binding| {
        binding.action != ConsoleKeyAction::Undo && !(binding.action == ConsoleKeyAction::Back && is_dashboard)
    });
    let target = app.selected(now);
    // Row commands come first, and global ones last.
    let priority = |binding: &Binding| match (binding.action, &target) {
        (ConsoleKeyAction::Open | ConsoleKeyAction::Back, _) => Some((0, 0)),
        (ConsoleKeyAction::Do(verb), Some(target)) if verb != Verb::Acknowledge && app.is_bulk(verb, target.kind) => {
            Some((0, 2))
        }
        (ConsoleKeyAction::Do(Verb::Move) | ConsoleKeyAction::Team, _) => (app.view == View::Agents).then_some((1, 9)),
        (ConsoleKeyAction::ToggleMark, _) => app.shows_list().then_some((2, 1)),
        (ConsoleKeyAction::Menu | ConsoleKeyAction::New, _) if app.listing().is_some() => Some((0, 1)),
        (ConsoleKeyAction::Find | ConsoleKeyAction::Query, _) if app.listing().is_some() => Some((1, 1)),
        (ConsoleKeyAction::Find, _) if matches!(app.view, View::History | View::FullText) => Some((0, 1)),
        (ConsoleKeyAction::Historical(HistoricalKey::Replay), _) => target
            .as_ref()
            .filter(|target| matches!(target.kind, TargetKind::Cdr | TargetKind::Abandoned))
            .map(|_| (1, 1)),
        (ConsoleKeyAction::Historical(HistoricalKey::Ladder), _) => Some((1, 8)),
        (ConsoleKeyAction::Historical(_), _) => Some((0, 3)),
        (ConsoleKeyAction::Do(verb @ Verb::Acknowledge), Some(target)) if app.view == View::Alarms => {
            key_priority::key_priority(&app.model, verb, target).map(|_| (0, 1))
        }
        (ConsoleKeyAction::Do(verb), Some(target)) => Some((1, key_priority::key_priority(&app.model, verb, target)?)),
        _ => Some((2, 0)),
    };
    let mut others: Vec<((u8, u8), &Binding)> =
        others.into_iter().filter_map(|binding| Some((priority(binding)?, binding))).collect();
    others.sort_by_key(|(priority, _)| *priority);
    let others = others.into_iter().map(|(_, binding)| binding);
    let columns =
        |binding: &Binding| text::width(binding.name) + text::width(translations.translate(binding.label)) + 3;
    let reserved: usize = pinned.iter().map(|binding| columns(binding)).sum();
    let space = usize::from(area.width).saturating_sub(reserved);
    let mut x = 1;
    for binding in others.chain(pinned) {
        let is_pinned = matches!(binding.action, ConsoleKeyAction::Help | ConsoleKeyAction::Command);
        let Some(code) = binding.keys.first().copied() else {
            continue;
        };
        if is_pinned || usize::from(x) + columns(binding) <= space + 2 {
            x = draw_key_hint(canvas, area, x, (binding.name, translations.translate(binding.label)), code);
        }
    }
}

fn draw_key_hint(canvas: &mut Canvas<'_>, area: Rect, x: u16, (key, label): (&str, &str), code: KeyCode) -> u16 {
    let style = canvas.theme.key();
    let after = canvas.put_clickable(area, (x, 0), (key, style), ClickAction::Key(code));
    let label = format!(" {label}");
    canvas.put_clickable(area, (after, 0), (label.as_str(), Style::default()), ClickAction::Key(code)) + 2
}
