//! Draws forms, and the credentials that they produce.

use ratatui::layout::Rect;
use ratatui::style::Style;

use super::canvas::{Canvas, line};
use super::popup::draw_box;
use crate::console::app::App;
use crate::console::form::{Field, FieldKind, Form};
use crate::console::grid::Tone;
use crate::console::i18n::Translations;
use crate::console::mouse::ClickAction;
use crate::text;

const WIDTH_MAX: u16 = 96;
const LABEL_WIDTH: u16 = 28;
/// Lines for the hint or error.
const FOOTER_LINES: usize = 3;

pub fn draw_form(canvas: &mut Canvas<'_>, area: Rect, app: &App, form: &Form) {
    let (translations, theme) = (app.translations(), canvas.theme);
    let width = usize::from(area.width.saturating_sub(6).min(WIDTH_MAX));
    let expanded =
        form.fields.get(form.focus).map(|field| expand(field, width, usize::from(area.height / 3))).unwrap_or_default();
    let max_fields = usize::from(area.height).saturating_sub(FOOTER_LINES + 4 + expanded.len()).max(1);
    let visible = form.fields.len().min(max_fields);
    let first = form.focus.saturating_sub(visible / 2).min(form.fields.len() - visible);
    canvas.clear(area);
    let blank = " ".repeat(width);
    let inner = draw_box(canvas, area, &vec![blank.as_str(); visible + expanded.len() + FOOTER_LINES + 2]);
    canvas.clear(inner);
    let mut title = form.title.clone();
    if visible < form.fields.len() {
        title = format!("{title}  ↕ {}/{}", form.focus + 1, form.fields.len());
    }
    canvas.put(inner, (0, 0), &text::sanitise(&title), theme.heading());
    for (y, (index, form_field)) in (1..).zip(form.fields.iter().enumerate().skip(first).take(visible)) {
        field(canvas, line(inner, y), translations, form_field, index == form.focus);
        canvas.add_hit_area(line(inner, y), ClickAction::Choice(index));
    }
    let (footer, tone) = match (&form.error, form.fields.get(form.focus)) {
        _ if form.is_saving => (translations.translate("saving…").to_owned(), Tone::Warn),
        (Some(error), _) => (error.clone(), Tone::Bad),
        (None, field) => (field.map(|field| hint(translations, field)).unwrap_or_default(), Tone::Plain),
    };
    for (y, text) in (u16::try_from(visible + 2).unwrap_or(0)..).zip(&expanded) {
        canvas.put(inner, (0, y), text, theme.key());
    }
    let top = u16::try_from(visible + expanded.len() + 2).unwrap_or(0);
    for (y, text) in (top..inner.height).zip(text::wrap(&text::sanitise(&footer), width)) {
        canvas.put(inner, (0, y), &text, theme.tone(tone));
    }
}

/// Wraps a value that is too long for its row, and returns at most `rows` lines, including the one with the cursor.
fn expand(field: &Field, width: usize, rows: usize) -> Vec<String> {
    if field.kind == FieldKind::Secret || text::width(&field.text) + usize::from(LABEL_WIDTH) < width {
        return Vec::new();
    }
    let mut value = field.text.clone();
    if let Some(at) = field.cursor {
        value.insert(at, '▏');
    }
    let lines = text::wrap(&text::sanitise(&value), width);
    let cursor = lines.iter().position(|line| line.contains('▏')).unwrap_or(0);
    lines.into_iter().skip((cursor + 1).saturating_sub(rows)).take(rows).collect()
}

fn hint(translations: &Translations, field: &Field) -> String {
    let hint = translations.translate(&field.hint);
    if field.choices.is_empty() {
        return hint.to_owned();
    }
    format!("{hint} ←→ {}", field.choices.join(", ")).trim_start().to_owned()
}

fn field(canvas: &mut Canvas<'_>, row: Rect, translations: &Translations, field: &Field, is_focused: bool) {
    let theme = canvas.theme;
    let required = if field.is_required { " *" } else { "" };
    let marker = if is_focused { '>' } else { ' ' };
    let x = LABEL_WIDTH.min(row.width / 2);
    let label = text::fit(
        &format!("{marker} {}{required}", text::sanitise(translations.translate(&field.label))),
        usize::from(x.saturating_sub(1)),
    );
    canvas.put(row, (0, 0), &label, if is_focused { theme.key() } else { Style::new() });
    let style = theme.tone(Tone::Warn.when(field.is_changed()));
    let cursor = field.cursor.or(field.text.is_empty().then_some(0)).filter(|_| is_focused);
    let (value, style) = match cursor {
        Some(_) if field.kind == FieldKind::Secret => ("•".repeat(field.text.chars().count()) + "▏", style),
        None if field.kind == FieldKind::Secret && !field.text.is_empty() => ("•".repeat(8), style),
        Some(at) => {
            let (before, after) = field.text.split_at(at);
            let value_width = usize::from(row.width.saturating_sub(x + 2));
            let tails = before.char_indices().rev().map(|(start, _)| &before[start..]);
            let visible = tails.take_while(|tail| text::width(tail) <= value_width).last().unwrap_or_default();
            (format!("{visible}▏{after}"), style)
        }
        None if is_focused => (field.text.clone(), theme.selected()),
        None => (field.text.clone(), style),
    };
    let x = canvas.put(row, (x, 0), &text::sanitise(&value), style);
    if field.text.is_empty() && !field.default_text.is_empty() {
        canvas.put(
            row,
            (x, 0),
            &format!("({})", text::sanitise(translations.translate(&field.default_text))),
            theme.tone(Tone::Dim),
        );
    }
}

/// Draws an invitation link and passwords without a border, so that they can be selected with the mouse.
pub fn draw_credentials(canvas: &mut Canvas<'_>, area: Rect, paragraphs: &[String]) {
    canvas.clear(area);
    let lines = paragraphs.iter().flat_map(|paragraph| {
        text::wrap(&text::sanitise(paragraph), usize::from(area.width)).into_iter().chain([String::new()])
    });
    for (y, text) in (1..area.height).zip(lines) {
        canvas.put(area, (0, y), &text, Style::new());
    }
}
