//! The three lines above every view: the title bar, the key metrics and the tab bar.

use std::time::Instant;

use ratatui::layout::Rect;

use super::canvas::{Canvas, line};
use crate::console::app::App;
use crate::console::grid::Tone;
use crate::console::model::Topic;
use crate::console::mouse::ClickAction;
use crate::console::tabs::{GROUPS, shortcut};
use crate::console::view::View;
use crate::console::views::percent;
use crate::{limits, text};

pub const HEIGHT: u16 = 3;

/// Alarm code for loss of quorum.
const NO_QUORUM: &str = "SW0605";

/// Narrower title bars omit the attached node, and shorten the quorum warning.
const FULL_TITLE_WIDTH: u16 = 80;

pub fn draw(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) {
    draw_title_bar(canvas, line(area, 0), app, now);
    draw_key_metrics(canvas, line(area, 1), app, now);
    draw_tab_bar(canvas, line(area, 2), app);
}

/// The cluster's name, alarms and nodes, with the site's clock and data freshness on the right.
fn draw_title_bar(canvas: &mut Canvas<'_>, area: Rect, app: &App, now: Instant) {
    let (theme, translations, model) = (canvas.theme, app.translations(), &app.model);
    let is_stale = is_stale(app, now);
    canvas.style(area, theme.bar());
    let name = model.cluster.as_ref().map_or("strowger", |cluster| cluster.name.as_str());
    let name = text::fit(&text::sanitise(name), text::width(name).min(16));
    let mut x = canvas.put(area, (1, 0), &name, theme.key()) + 2;
    let alarms = &model.dashboard.alarms;
    let is_critical = alarms.iter().any(|alarm| alarm.severity != "warning" && alarm.acknowledged_by.is_none());
    let badge = if is_critical { theme.alarm() } else { theme.warning() };
    let (text, style) = match alarms.len() {
        0 if is_stale => (String::new(), badge),
        0 => (format!("✓ {}", translations.translate("no alarms")), theme.tone(Tone::Good)),
        1 => (translations.translate(" 1 ALARM ").to_owned(), badge),
        count => (translations.format(" {n} ALARMS ", &[("n", count)]), badge),
    };
    x = canvas.put_clickable(area, (x, 0), (&text, style), ClickAction::Show(View::Alarms)) + 2;
    if !model.nodes.is_empty() {
        // Drained and non-participating nodes do not count as up.
        let up = model.nodes.iter().filter(|node| node.state == "up").count();
        let text = match is_stale {
            true => translations.translate("nodes: unknown").to_owned(),
            false => translations.format("nodes {up}/{all} up", &[("up", up), ("all", model.nodes.len())]),
        };
        let style = theme.tone(Tone::Bad.when(up < model.nodes.len()));
        x = canvas.put_clickable(area, (x, 0), (&text, style), ClickAction::Show(View::Nodes)) + 2;
    }
    let lacks_quorum = alarms.iter().any(|alarm| alarm.code == NO_QUORUM);
    let status = match model.scheduler.age(Topic::Dashboard, now) {
        None => translations.translate("NO DATA YET").to_owned(),
        Some(age) if is_stale => translations.format("STALE {n} s", &[("n", age.as_secs())]),
        _ if lacks_quorum && area.width < FULL_TITLE_WIDTH => translations.translate("NO NEW CALLS").to_owned(),
        _ if lacks_quorum => translations.translate("NO NEW CALLS: quorum lost").to_owned(),
        _ if app.is_read_only => translations.translate("READ ONLY").to_owned(),
        _ if app.connection.stream => translations.translate("live").to_owned(),
        _ => translations.translate("polling").to_owned(),
    };
    let clock = model.clock_ms(now).and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    let clock = clock.map(|clock| clock.to_zoned_datetime(model.zone()).strftime("%H:%M:%S %Z").to_string());
    let style = if lacks_quorum || is_stale { theme.alarm() } else { theme.tone(Tone::Plain) };
    let start = canvas.put_right(area, 0, &format!(" {} {status} ", clock.unwrap_or_default()), style);
    if let Some(node) = &app.connection.node {
        let name = model.node_at(&node.host).map_or(node.host.as_str(), |node| node.id.as_str());
        let via = translations.format("via {node}", &[("node", text::sanitise(name))]) + " ";
        if usize::from(x) + text::width(&via) <= usize::from(start) {
            canvas.put_right(Rect { width: start, ..area }, 0, &via, theme.tone(Tone::Dim));
        }
    }
}

pub fn is_stale(app: &App, now: Instant) -> bool {
    let age = app.model.scheduler.age(Topic::Dashboard, now);
    age.is_none_or(|age| age > limits::STALE_AFTER)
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
        x = canvas.put(area, (x, 0), name, theme.tone(Tone::Dim)) + 1;
        x = canvas.put(area, (x, 0), &value, theme.tone(tone).bold()) + gap;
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

/// The groups of views, each with the key that opens it.
fn draw_tab_bar(canvas: &mut Canvas<'_>, area: Rect, app: &App) {
    let (theme, current) = (canvas.theme, app.current_group());
    let padding = if area.width >= FULL_TITLE_WIDTH { " " } else { "" };
    let mut x = 0;
    for group in &GROUPS {
        let Some(first) = app.tabs(group).next() else {
            continue;
        };
        let (key_style, style) = match current == Some(group) {
            true => (theme.active(), theme.active()),
            false => (theme.key(), theme.tone(Tone::Plain)),
        };
        let key = shortcut(first).filter(|_| !padding.is_empty()).map(|key| format!(" {key}")).unwrap_or_default();
        let title = format!(" {}{padding}", app.translations().translate(group.title));
        x = canvas.put_clickable(area, (x, 0), (&key, key_style), ClickAction::Tab(first));
        x = canvas.put_clickable(area, (x, 0), (&title, style), ClickAction::Tab(first));
    }
}
