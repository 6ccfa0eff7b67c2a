//! Draws the configuration history and imports.

use ratatui::layout::Rect;

use super::canvas::{Canvas, below, line};
use crate::console::app::App;
use crate::console::grid::Tone;
use crate::console::i18n::english;
use crate::console::mouse::ClickAction;
use crate::console::page::Page;
use crate::console::page::history::{HistoryPage, HistoryPhase};
use crate::text;

/// Draws a page, and returns the number of lines by which it can scroll.
pub fn draw_page(canvas: &mut Canvas<'_>, mut area: Rect, app: &App, page: &Page) -> usize {
    let (translations, theme, width) = (app.translations(), canvas.theme, usize::from(area.width));
    let (title, paragraphs) = match page {
        Page::Import(import) => (import.title(), import.lines(translations, width)),
        Page::History(history) => {
            if history.phase == HistoryPhase::Versions {
                area = below(area, draw_version_list(canvas, area, app, history) + 1);
            }
            (diff_title(app, history), history.lines(translations))
        }
    };
    let mut lines = Vec::new();
    for (paragraph, tone) in &paragraphs {
        let paragraph = text::sanitise(paragraph);
        if text::width(&paragraph) <= width {
            lines.push((paragraph.into_owned(), *tone));
        } else {
            lines.extend(text::wrap(&paragraph, width).into_iter().map(|line| (line, *tone)));
        }
    }
    let scroll_max = lines.len().saturating_sub(usize::from(area.height.saturating_sub(1)));
    let first = app.help_scroll.min(scroll_max);
    let x = canvas.put(area, (0, 0), &text::sanitise(&title), theme.heading());
    if scroll_max > 0 {
        canvas.put(area, (x + 2, 0), &format!("↕ {}/{}", first + 1, lines.len()), theme.tone(Tone::Dim));
    }
    for (y, (text, tone)) in (1..area.height).zip(lines.iter().skip(first)) {
        canvas.put(area, (0, y), text, theme.tone(*tone));
    }
    scroll_max
}

fn diff_title(app: &App, history: &HistoryPage) -> String {
    let translations = app.translations();
    if let (HistoryPhase::Confirm(_), Some((version, _))) = (&history.phase, history.rollback()) {
        return translations.format("Roll back to version {n}? This changes:", &[("n", version)]);
    }
    let Some(version) = history.versions.get(history.selected) else {
        return String::new();
    };
    let mut parts = vec![translations.format("Version {n}", &[("n", version.version)])];
    parts.extend(version.author.iter().chain(&version.operation).cloned());
    parts.join(" · ")
}

/// Draws the list in at most half of the area, and returns its height.
fn draw_version_list(canvas: &mut Canvas<'_>, area: Rect, app: &App, history: &HistoryPage) -> u16 {
    let (translations, theme) = (app.translations(), canvas.theme);
    let width = usize::from(area.width);
    let widths = [9, 17, width / 7, width.saturating_sub(29 + width / 7)];
    let row = |cells: [&str; 4]| text::fit_row(cells, widths);
    canvas.put(area, (0, 0), translations.translate("Configuration history"), theme.heading());
    let headings = [english("VERSION"), english("APPLIED"), english("AUTHOR"), english("CHANGE")];
    canvas.put(area, (0, 1), &row(headings.map(|heading| translations.translate(heading))), theme.tone(Tone::Dim));
    let visible = usize::from(area.height / 2).saturating_sub(2).max(1).min(history.versions.len());
    let first = (history.selected + 1).saturating_sub(visible);
    for (y, (index, version)) in (2..).zip(history.versions.iter().enumerate().skip(first).take(visible)) {
        let (marker, style) =
            if index == history.selected { ('>', theme.selected()) } else { (' ', theme.tone(Tone::Plain)) };
        let number = format!("{marker} {}{}", version.version, if version.current { " ●" } else { "" });
        let minute: String = text::format_local_time(&version.applied_at, &app.model.zone()).chars().take(16).collect();
        let change = version.diff.iter().flatten().take(8).cloned().collect::<Vec<_>>().join("; ");
        canvas.put(area, (0, y), &row([&number, &minute, version.author.as_deref().unwrap_or("-"), &change]), style);
        canvas.add_hit_area(line(area, y), ClickAction::Choice(index));
    }
    u16::try_from(visible + 2).unwrap_or(area.height)
}
