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
mod first;
mod form;
mod gauges;
mod help;
mod list;
mod page;
mod past;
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
use super::keys::{BINDINGS, Binding, ConsoleKeyAction, Verb};
use super::model::Topic;
use super::mouse::ClickAction;
use super::need;
use super::page::{BACK, CANCEL, CONFIRM_KEYS, ENTER, ESC};
use super::past::PastKey;
use super::target::TargetKind;
use super::view::{Pane, View};
use super::views::{percent, problem_count};
use super::words::english;
use crate::limits;
use crate::text;

/// Lines above and below a list: title, metrics, tabs, headings, status, keys.
const FRAME_LINES: u16 = 6;

/// Draws the whole screen, and returns its layout.
pub fn draw(frame: &mut Frame<'_>, app: &App, theme: Theme, now: Instant) -> LastFrame {
    let area = frame.area();
    let mut canvas = Canvas::new(frame.buffer_mut(), theme);
    let page = usize::from(area.height.saturating_sub(FRAME_LINES)).max(1);
    let mut drawn = LastFrame { page, ..LastFrame::default() };
    if area.width < limits::TERMINAL_MIN.0 || area.height < limits::TERMINAL_MIN.1 {
        let (width, height) = limits::TERMINAL_MIN;
        let text = format!("terminal must be at least {width}×{height}");
        canvas.put(area, (0, 0), &text, Style::default());
        return drawn;
    }
    title(&mut canvas, line(area, 0), app, now);
    figures(&mut canvas, line(area, 1), app, now);
    let middle = Rect { y: area.y + 2, height: area.height - 4, ..area };
    let below = canvas::below(middle, 1);
    let lines = app.detail_lines(now);
    if app.mode == Mode::Help {
        drawn.help_last = help::draw(&mut canvas, middle, app, now);
    } else if let Mode::Page(open) = &app.mode {
        drawn.help_last = page::page(&mut canvas, middle, app, open);
    } else if let Some((lines, place)) = &lines {
        path(&mut canvas, line(middle, 0), app);
        list::detail(&mut canvas, below, app, (lines.as_slice(), *place));
    } else if app.view == View::Now {
        drawn.parts = first::draw(&mut canvas, middle, app, now);
    } else {
        tabs(&mut canvas, line(middle, 0), app, now);
        list::view(&mut canvas, below, app, now);
    }
    status(&mut canvas, line(area, area.height - 2), app, now);
    key_bar(&mut canvas, line(area, area.height - 1), app, now);
    failure(&mut canvas, area, app, now);
    match &app.mode {
        Mode::Bulk(run) => bulk::draw(&mut canvas, middle, run, app.translations()),
        Mode::Confirm(deed) => popup::confirm(&mut canvas, area, deed, app.translations()),
        Mode::Ask(question) => popup::input_prompt(&mut canvas, area, question, app.translations()),
        Mode::Form(open) => form::form(&mut canvas, middle, app, open),
        Mode::Credentials(lines) => form::credentials(&mut canvas, middle, lines),
        Mode::Link(link) => popup::link(&mut canvas, area, link, app.translations()),
        Mode::Browse | Mode::Filter | Mode::Help | Mode::Page(_) => {}
    }
    drawn.spots = canvas.spots;
    drawn
}

/// Alarm code for loss of quorum.
const NO_MAJORITY: &str = "SW0605";

/// Minimum width for the long form of the title's quorum warning.
const SENTENCE_WIDTH: u16 = 80;

/// The title bar: cluster name, alarms and nodes, with the site's clock and data freshness on the right.
fn title(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) {
    let (theme, words) = (canvas.theme, app.translations());
    canvas.style(area, theme.title());
    let cluster = app.model.cluster.as_ref();
    let name = cluster.map_or("", |cluster| cluster.name.as_str());
    let name = format!(" {} ", text::fit(&text::sanitise(name), text::width(name).min(16)));
    let mut x = canvas.put(area, (0, 0), &name, theme.title()) + 1;
    let alarms = &app.model.board.alarms;
    let is_critical = alarms.iter().any(|alarm| alarm.severity != "warning" && alarm.acknowledged_by.is_none());
    let problems = problem_count(&app.model);
    let text = match problems {
        0 => String::new(),
        1 => words.translate(" 1 ALARM ").to_owned(),
        _ => words.format(" {n} ALARMS ", &[("n", problems)]),
    };
    let style = if is_critical { theme.alarm() } else { theme.warning() };
    if problems > 0 {
        x = canvas.put_clickable(area, (x, 0), (text.as_str(), style), ClickAction::Show(View::Alarms)) + 1;
    }
    let nodes = &app.model.nodes;
    if !nodes.is_empty() {
        // Drained and non-participating nodes do not count as up.
        let up = nodes.iter().filter(|node| node.state == "up").count();
        let values = [("up", up), ("all", nodes.len())];
        let text = match is_stale(app, now) {
            true => words.translate("nodes: unknown").to_owned(),
            false => words.format("nodes {up}/{all} up", &values),
        };
        let style = if up == nodes.len() { theme.title() } else { theme.alarm() };
        canvas.put_clickable(area, (x, 0), (text.as_str(), style), ClickAction::Show(View::Nodes));
    }
    let mut fresh = freshness(app, now);
    let is_cut_off = alarms.iter().any(|alarm| alarm.code == NO_MAJORITY);
    if is_cut_off && !is_stale(app, now) {
        let why = if area.width < SENTENCE_WIDTH {
            words.translate("NO NEW CALLS")
        } else {
            words.translate("NO NEW CALLS: quorum lost")
        };
        why.clone_into(&mut fresh);
    } else if app.is_read_only && !is_stale(app, now) {
        words.translate("READ ONLY").clone_into(&mut fresh);
    }
    let text = format!("{} {fresh} ", clock(app, now));
    let start = usize::from(area.width).saturating_sub(text::width(&text));
    let style = if is_cut_off || is_stale(app, now) { theme.alarm() } else { theme.title() };
    let start = u16::try_from(start).unwrap_or(0);
    canvas.put(area, (start, 0), &text, style);
}

/// The current time in the site's time zone.
fn clock(app: &App, now: Instant) -> String {
    let stamp = app.model.clock_ms(now);
    let stamp = stamp.and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    stamp.map_or_else(String::new, |stamp| {
        let local = stamp.to_zoned(app.model.zone());
        local.strftime("%H:%M:%S %Z").to_string()
    })
}

fn is_stale(app: &App, now: Instant) -> bool {
    let age = app.model.books.age(Topic::Board, now);
    age.is_none_or(|age| age > limits::STALE_AFTER)
}

fn freshness(app: &App, now: Instant) -> String {
    let words = app.translations();
    match app.model.books.age(Topic::Board, now) {
        None => words.translate("NO DATA YET").to_owned(),
        Some(age) if age > limits::STALE_AFTER => words.format("STALE {n} s", &[("n", age.as_secs())]),
        Some(_) if app.link.stream => words.translate("live").to_owned(),
        Some(_) => words.translate("polling").to_owned(),
    }
}

/// The key metrics line. Metrics that do not fit are dropped from the right.
fn figures(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) {
    let (theme, words) = (canvas.theme, app.translations());
    let total = &app.model.board.total;
    let since = total.oldest_since_at();
    let longest = since.and_then(|since| app.model.since_ms(since, now));
    let waits = Tone::Warn.when(total.all_waiting() > 0);
    let free = Tone::Bad.when(total.waiting > 0 && total.free == 0);
    let level = |permille: Option<u64>| permille.map_or_else(|| "-".to_owned(), percent);
    let today = total.today.as_ref();
    let half_hour = total.half_hour.as_ref().and_then(|one| one.sl_permille);
    let goal = level(total.sl_goal_permille);
    let is_below = |one: Option<u64>| one.zip(total.sl_goal_permille).is_some_and(|(a, b)| a < b);
    let in_time = match total.sl_target_ms {
        Some(ms) => words.format("SL {n} s", &[("n", ms / 1_000)]),
        None => words.translate("SL").to_owned(),
    };
    let sl_today = today.and_then(|one| one.sl_permille);
    let values = [("level", level(sl_today)), ("goal", goal)];
    let gone = today.map_or(0, |one| one.abandoned);
    let share = level(today.and_then(|one| one.abandoned_permille));
    let parts = [
        (words.translate("WAITING"), waiting(app), waits),
        (words.translate("LONGEST"), longest.map_or_else(|| "-".to_owned(), text::duration), waits),
        ready(app, free),
        (in_time.as_str(), words.format("{level} goal {goal}", &values), Tone::Warn.when(is_below(sl_today))),
        (words.translate("ABANDONED"), format!("{gone} ({share})"), Tone::Plain),
        (words.translate("SL LAST 30 MIN"), level(half_hour), Tone::Warn.when(is_below(half_hour))),
        (words.translate("CALLS"), app.model.board.calls.to_string(), Tone::Plain),
    ];
    let gap = (area.width / 35).min(3);
    let mut x = 1;
    for (name, value, tone) in parts {
        let width = text::width(name) + 1 + text::width(&value);
        if usize::from(x) + width > usize::from(area.width) {
            break;
        }
        x = canvas.put(area, (x, 0), name, Style::default()) + 1;
        x = canvas.put(area, (x, 0), &value, theme.tone(tone).add_modifier(Modifier::BOLD)) + gap;
    }
}

/// Waiting calls and chats, with the chats' share.
fn waiting(app: &App) -> String {
    let total = &app.model.board.total;
    let all = total.all_waiting();
    match total.chats {
        0 => all.to_string(),
        chats => app.translations().format("{n} ({chats} chat)", &[("n", all), ("chats", chats)]),
    }
}

/// Ready agents, or `ELIGIBLE 0/n` if none of them can take a waiting caller.
fn ready(app: &App, tone: Tone) -> (&str, String, Tone) {
    let (board, words) = (&app.model.board, app.translations());
    match (board.total.free, board.agents.get("ready").copied()) {
        (0, Some(ready @ 1..)) => (words.translate("ELIGIBLE"), format!("0/{ready}"), tone),
        (free, _) => (words.translate("READY"), free.to_string(), tone),
    }
}

/// The view tabs, or the filter line while a filter is set.
fn tabs(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) {
    let (theme, words) = (canvas.theme, app.translations());
    let is_typing = app.mode == Mode::Filter;
    let part = Pane::List(app.view);
    if !app.filter().is_empty() || is_typing {
        let grid = app.grid(part, now);
        let title = format!(" {} /", app.view_title());
        let x = canvas.put(area, (0, 0), &title, theme.heading());
        let cursor = if is_typing { "▏" } else { "" };
        let typed = format!("{}{cursor}", text::sanitise(app.filter()));
        let x = canvas.put(area, (x, 0), &typed, theme.strong());
        // Server-side searches have no known total.
        if !matches!(app.view, View::Anyone | View::History | View::FullText) {
            let values = [("found", grid.rows.len()), ("all", grid.total)];
            let found = words.format("  {found} of {all}", &values);
            canvas.put(area, (x, 0), &found, Style::default());
        }
        return;
    }
    if app.listing().is_some() {
        return path(canvas, area, app);
    }
    let tabs: Vec<(View, String)> = View::ALL
        .into_iter()
        .filter(|view| *view == app.view || app.permits_view(*view))
        .map(|view| {
            let mut keys = BINDINGS.iter().filter(|one| one.act == ConsoleKeyAction::Show(view));
            let key = keys.next().map_or(":".to_owned(), |one| format!("{} ", one.name));
            (view, key + words.translate(view.title()))
        })
        .collect();
    // Show as many tabs before the current one as fit.
    let present = tabs.iter().position(|(view, _)| *view == app.view);
    let present = present.unwrap_or(0);
    let width = |tabs: &[(View, String)]| -> usize { tabs.iter().map(|(_, tab)| text::width(tab) + 1).sum() };
    let mut first = 0;
    while first < present && width(&tabs[first..=present]) + 3 > usize::from(area.width) {
        first += 1;
    }
    let mut x = 1;
    for (view, tab) in tabs.iter().skip(first) {
        let style = if *view == app.view { theme.selected() } else { Style::default() };
        x = canvas.put_clickable(area, (x, 0), (tab.as_str(), style), ClickAction::Show(*view)) + 1;
    }
}

/// Breadcrumbs to the open detail page.
fn path(canvas: &mut Canvas<'_>, area: Rect, app: &App) {
    let theme = canvas.theme;
    let first = app.view_title();
    let back = app.listing().map_or(ClickAction::Show(app.view), |_| ClickAction::Key(KeyCode::Esc));
    let mut x = canvas.put_clickable(area, (1, 0), (first.as_str(), theme.strong()), back);
    for page in &app.opened {
        let name = super::views::breadcrumb(&app.model, app.translations(), &page.target);
        x = canvas.put(area, (x, 0), &format!(" › {name}"), theme.heading());
    }
}

/// The status line: the last action with its undo key, or else a ringing transfer, a connection error or the attached
/// node.
fn status(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) {
    let (theme, words) = (canvas.theme, app.translations());
    let mut area = area;
    if app.shows_list() && !app.marks.rows.is_empty() {
        let text = words.format("{n} marked", &[("n", app.marks.rows.len())]);
        let used = canvas.put(area, (1, 0), &format!(" {text} "), theme.selected());
        (area.x, area.width) = (area.x + used, area.width - used);
    }
    if let Some(notice) = app.notice().filter(|notice| !notice.is_bad) {
        canvas.put(area, (1, 0), &notice.text, theme.tone(Tone::Plain));
    } else if let Some(last) = app.recent_action(now) {
        let text = words.format("done: {deed}", &[("deed", &last.what)]);
        let undo = if last.back.is_some() { words.translate("u undo") } else { "" };
        let room = usize::from(area.width).saturating_sub(text::width(undo) + 4);
        let text = text::fit(text.as_str(), room.min(text::width(&text)));
        let x = canvas.put(area, (1, 0), &text, theme.tone(Tone::Good)) + 3;
        let hit = ClickAction::Key(KeyCode::Char('u'));
        canvas.put_clickable(area, (x, 0), (undo, theme.key()), hit);
    } else if let Some(deed) = app.passing.last() {
        let text = words.format("awaiting answer: {deed}", &[("deed", &deed.what)]);
        canvas.put(area, (1, 0), &text, theme.tone(Tone::Warn));
    } else if let Some(trouble) = app.link.trouble.as_ref().filter(|_| !is_stale(app, now)) {
        canvas.put(area, (1, 0), trouble, theme.tone(Tone::Warn));
    } else if let Some(node) = &app.link.node {
        let known = app.model.node_at(&node.host);
        let id = known.map_or("", |node| node.id.as_str());
        let text = text::sanitise(&format!("{id} {node}")).trim_start().to_owned();
        canvas.put(area, (1, 0), &text, theme.tone(Tone::Dim));
    }
}

/// The full text of a failed command, or the reason why the data is stale, above the key bar.
fn failure(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) {
    let failed = app.notice().filter(|notice| notice.is_bad);
    let trouble = app.link.trouble.as_ref().filter(|_| is_stale(app, now));
    let Some(words) = failed.map(|notice| &notice.text).or(trouble) else {
        return;
    };
    let lines = text::wrap(words, usize::from(area.width - 2));
    let most = usize::from(area.height - FRAME_LINES);
    let lines: Vec<&String> = lines.iter().take(most).collect();
    let first = area.height - 1 - u16::try_from(lines.len()).unwrap_or(1);
    for (y, text) in (first..).zip(lines) {
        canvas.clear(line(area, y));
        let style = canvas.theme.tone(Tone::Bad);
        canvas.put(area, (1, y), text, style);
    }
}

fn key_bar(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) {
    let keys = match &app.mode {
        Mode::Filter => vec![(ENTER, english("apply")), (ESC, english("clear filter"))],
        Mode::Ask(_) => vec![(ENTER, english("confirm")), CANCEL],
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
        Mode::Browse => return commands(canvas, area, app, now),
    };
    let mut x = 1;
    for ((name, code), word) in keys {
        let word = app.translations().translate(word);
        x = key_word(canvas, area, x, (name, word), code);
    }
}

/// The key bindings for the selected row, by priority, as many as fit. Space is always reserved for help and `:`.
fn commands(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) {
    let words = app.translations();
    let all = app.bindings(now).filter(|one| !one.word.is_empty());
    let (always, mut others): (Vec<&Binding>, Vec<&Binding>) =
        all.partition(|one| matches!(one.act, ConsoleKeyAction::Help | ConsoleKeyAction::Command));
    let is_first = app.opened.is_empty() && app.view == View::Now;
    // The status line already offers undo.
    others.retain(|one| one.act != ConsoleKeyAction::Undo && !(one.act == ConsoleKeyAction::Back && is_first));
    let target = app.selected(now);
    // Row commands come first, and global ones last.
    let place = |one: &Binding| match (one.act, &target) {
        (ConsoleKeyAction::Open | ConsoleKeyAction::Back, _) => Some((0, 0)),
        (ConsoleKeyAction::Do(verb), Some(target)) if verb != Verb::Acknowledge && app.is_bulk(verb, target.kind) => {
            Some((0, 2))
        }
        (ConsoleKeyAction::Do(Verb::Move) | ConsoleKeyAction::Team, _) => (app.view == View::Agents).then_some((1, 9)),
        (ConsoleKeyAction::ToggleMark, _) => app.shows_list().then_some((2, 1)),
        (ConsoleKeyAction::Menu | ConsoleKeyAction::New, _) if app.listing().is_some() => Some((0, 1)),
        (ConsoleKeyAction::Find | ConsoleKeyAction::Query, _) if app.listing().is_some() => Some((1, 1)),
        (ConsoleKeyAction::Find, _) if matches!(app.view, View::History | View::FullText) => Some((0, 1)),
        (ConsoleKeyAction::Past(PastKey::Replay), _) => target
            .as_ref()
            .filter(|target| matches!(target.kind, TargetKind::Talk | TargetKind::Unreached))
            .map(|_| (1, 1)),
        (ConsoleKeyAction::Past(PastKey::Ladder), _) => Some((1, 8)),
        (ConsoleKeyAction::Past(_), _) => Some((0, 3)),
        (ConsoleKeyAction::Do(verb @ Verb::Acknowledge), Some(target)) if app.view == View::Alarms => {
            need::key_priority(&app.model, verb, target).map(|_| (0, 1))
        }
        (ConsoleKeyAction::Do(verb), Some(target)) => Some((1, need::key_priority(&app.model, verb, target)?)),
        _ => Some((2, 0)),
    };
    let mut others: Vec<((u8, u8), &Binding)> = others.into_iter().filter_map(|one| Some((place(one)?, one))).collect();
    others.sort_by_key(|(place, _)| *place);
    let others = others.into_iter().map(|(_, one)| one);
    let columns = |one: &Binding| text::width(one.name) + text::width(words.translate(one.word)) + 3;
    let reserved: usize = always.iter().map(|one| columns(one)).sum();
    let space = usize::from(area.width).saturating_sub(reserved);
    let mut x = 1;
    for one in others.chain(always) {
        let is_always = matches!(one.act, ConsoleKeyAction::Help | ConsoleKeyAction::Command);
        let Some(code) = one.keys.first().copied() else {
            continue;
        };
        if is_always || usize::from(x) + columns(one) <= space + 2 {
            x = key_word(canvas, area, x, (one.name, words.translate(one.word)), code);
        }
    }
}

fn key_word(canvas: &mut Canvas<'_>, area: Rect, x: u16, (key, word): (&str, &str), code: KeyCode) -> u16 {
    let style = canvas.theme.key();
    let after = canvas.put_clickable(area, (x, 0), (key, style), ClickAction::Key(code));
    let word = format!(" {word}");
    canvas.put_clickable(area, (after, 0), (word.as_str(), Style::default()), ClickAction::Key(code)) + 2
}
