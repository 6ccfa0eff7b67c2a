//! Modal popups.

use crossterm::event::KeyCode;
use ratatui::layout::Rect;

use super::canvas::{Canvas, line, strip};
use crate::console::action::UserAction;
use crate::console::i18n::Translations;
use crate::console::mouse::ClickAction;
use crate::console::prompt::InputPrompt;
use crate::text;

/// Lines kept clear of a popup, so that the key metrics and the key bar stay visible.
const RESERVED_LINES: u16 = 4;

/// Asks for confirmation of a disruptive action.
pub fn confirm(canvas: &mut Canvas<'_>, area: Rect, action: &UserAction, translations: &Translations) {
    let (yes, no) = (translations.translate("y  yes"), translations.translate("n  no"));
    let answers = format!("{yes}     {no}");
    let question_lines = wrapped(&format!("{}?", action.description), area);
    let mut lines: Vec<&str> = question_lines.iter().map(String::as_str).collect();
    lines.extend(["", answers.as_str()]);
    let inner = draw_box(canvas, area, &lines);
    let answer_line = u16::try_from(question_lines.len() + 1).unwrap_or(u16::MAX);
    let yes_width = u16::try_from(text::width(yes)).unwrap_or(0);
    for (x, width, key) in [(0, yes_width, 'y'), (yes_width + 5, inner.width.saturating_sub(yes_width + 5), 'n')] {
        let hit_area = strip(line(inner, answer_line), x, width);
        canvas.add_hit_area(hit_area, ClickAction::Key(KeyCode::Char(key)));
    }
}

pub fn input_prompt(canvas: &mut Canvas<'_>, area: Rect, prompt: &InputPrompt, translations: &Translations) {
    let matches = prompt.matching();
    let selected = prompt.selected_index();
    let height = usize::from(area.height.saturating_sub(RESERVED_LINES));
    let visible = height.saturating_sub(4).max(1);
    let first = selected.map_or(0, |selected| (selected + 1).saturating_sub(visible));
    let text = wrapped(&text::sanitise(&prompt.text), area);
    // Long input wraps; if it still does not fit, its end is shown.
    let input = wrapped(&text::sanitise(&format!("/{}▏", prompt.input)), area);
    let input = input.iter().skip(input.len().saturating_sub(visible));
    let mut lines: Vec<&str> = text.iter().chain(input).map(String::as_str).collect();
    if matches.is_empty() && !prompt.input.is_empty() {
        lines.push(translations.translate("no matches"));
    }
    let items = matches.iter().enumerate().skip(first).take(visible);
    let items: Vec<(usize, &str)> = items.map(|(at, (_, item))| (at, &*item.label)).collect();
    let first_item_line = lines.len();
    lines.extend(items.iter().map(|(_, label)| *label));
    let inner = draw_box(canvas, area, &lines);
    for (y, (at, _)) in (first_item_line..).zip(items) {
        let row = line(inner, u16::try_from(y).unwrap_or(u16::MAX));
        if selected == Some(at) {
            canvas.style(row, canvas.theme.selected());
        }
        canvas.add_hit_area(row, ClickAction::Choice(at));
    }
}

pub fn link(canvas: &mut Canvas<'_>, area: Rect, link: &str, translations: &Translations) {
    let about = if link.contains("/review/") {
        translations.translate("the review page needs a login")
    } else {
        translations.translate("anyone with this link can play the recording for one hour")
    };
    let copied = translations.translate("Copied to the clipboard, if your terminal allows it.");
    let texts = [about, "", link, "", copied].map(|text| wrapped(&text::sanitise(text), area));
    let lines: Vec<&str> = texts.iter().flatten().map(String::as_str).collect();
    draw_box(canvas, area, &lines);
}

/// Wraps text to fit in a popup.
fn wrapped(text: &str, area: Rect) -> Vec<String> {
    text::wrap(text, usize::from(area.width.saturating_sub(6)))
}

/// Draws a centred box with these lines, and returns its inner area.
pub(super) fn draw_box(canvas: &mut Canvas<'_>, area: Rect, lines: &[&str]) -> Rect {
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
