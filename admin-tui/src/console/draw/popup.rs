//! Modal popups.

use crossterm::event::KeyCode;
use ratatui::layout::Rect;

use super::canvas::{Canvas, line, strip};
use crate::console::act::UserAction;
use crate::console::ask::InputPrompt;
use crate::console::mouse::ClickAction;
use crate::console::words::Translations;
use crate::text;

/// Lines kept clear of a popup, so that the key metrics and the key bar stay visible.
const LINES_FREE: u16 = 4;

/// Asks for confirmation of a disruptive action.
pub fn confirm(canvas: &mut Canvas<'_>, area: Rect, deed: &UserAction, words: &Translations) {
    let (yes, no) = (words.translate("y  yes"), words.translate("n  no"));
    let answers = format!("{yes}     {no}");
    let question = wrapped(&format!("{}?", deed.what), area);
    let mut lines: Vec<&str> = question.iter().map(String::as_str).collect();
    lines.extend(["", answers.as_str()]);
    let inner = frame(canvas, area, &lines);
    let last = u16::try_from(question.len() + 1).unwrap_or(u16::MAX);
    let first = u16::try_from(text::width(yes)).unwrap_or(0);
    for (x, width, key) in [(0, first, 'y'), (first + 5, inner.width.saturating_sub(first + 5), 'n')] {
        let spot = strip(line(inner, last), x, width);
        canvas.add_hit_area(spot, ClickAction::Key(KeyCode::Char(key)));
    }
}

pub fn input_prompt(canvas: &mut Canvas<'_>, area: Rect, question: &InputPrompt, words: &Translations) {
    let fitting = question.matching();
    let place = question.selected_index();
    let height = usize::from(area.height.saturating_sub(LINES_FREE));
    let shown = height.saturating_sub(4).max(1);
    let first = place.map_or(0, |place| (place + 1).saturating_sub(shown));
    let text = wrapped(&text::sanitise(&question.text), area);
    // Long input wraps; if it still does not fit, its end is shown.
    let typed = wrapped(&text::sanitise(&format!("/{}▏", question.typed)), area);
    let typed = typed.iter().skip(typed.len().saturating_sub(shown));
    let mut lines: Vec<&str> = text.iter().chain(typed).map(String::as_str).collect();
    if fitting.is_empty() && !question.typed.is_empty() {
        lines.push(words.translate("no matches"));
    }
    let items = fitting.iter().enumerate().skip(first).take(shown);
    let items: Vec<(usize, &str)> = items.map(|(at, (_, item))| (at, &*item.label)).collect();
    let begin = lines.len();
    lines.extend(items.iter().map(|(_, label)| *label));
    let inner = frame(canvas, area, &lines);
    for (y, (at, _)) in (begin..).zip(items) {
        let row = line(inner, u16::try_from(y).unwrap_or(u16::MAX));
        if place == Some(at) {
            canvas.style(row, canvas.theme.selected());
        }
        canvas.add_hit_area(row, ClickAction::Answer(at));
    }
}

pub fn link(canvas: &mut Canvas<'_>, area: Rect, link: &str, words: &Translations) {
    let about = if link.contains("/review/") {
        words.translate("the review page needs a login")
    } else {
        words.translate("anyone with this link can play the recording for one hour")
    };
    let copied = words.translate("Copied to the clipboard, if your terminal allows it.");
    let texts = [about, "", link, "", copied].map(|text| wrapped(&text::sanitise(text), area));
    let lines: Vec<&str> = texts.iter().flatten().map(String::as_str).collect();
    frame(canvas, area, &lines);
}

/// Wraps text to fit in a popup.
fn wrapped(text: &str, area: Rect) -> Vec<String> {
    text::wrap(text, usize::from(area.width.saturating_sub(6)))
}

/// Draws a centred box with these lines, and returns its inner area.
pub(super) fn frame(canvas: &mut Canvas<'_>, area: Rect, lines: &[&str]) -> Rect {
    let longest = lines.iter().map(|line| text::width(line)).max();
    let inner = longest.unwrap_or(0).clamp(20, usize::from(area.width).saturating_sub(6).max(20));
    let width = u16::try_from(inner + 4).unwrap_or(area.width);
    let height = u16::try_from(lines.len() + 2).unwrap_or(area.height);
    let height = height.min(area.height);
    let popup = Rect {
        x: area.x + area.width.saturating_sub(width) / 2,
        y: area.y + (area.height - height).div_ceil(2),
        width: width.min(area.width),
        height,
    };
    let style = canvas.theme.popup();
    canvas.clear(popup);
    canvas.style(popup, style);
    let edge = "─".repeat(inner + 2);
    canvas.put(popup, (0, 0), &format!("┌{edge}┐"), style);
    for (y, line) in (1..).zip(lines) {
        let text = format!("│ {} │", text::fit(line, inner));
        canvas.put(popup, (0, y), &text, style);
    }
    canvas.put(popup, (0, height - 1), &format!("└{edge}┘"), style);
    Rect { x: popup.x + 2, y: popup.y + 1, width: popup.width.saturating_sub(4), height: height.saturating_sub(2) }
}
