//! Dialogs above the view: confirmations, prompts and links.

use crossterm::event::KeyCode;
use ratatui::layout::Rect;

use super::canvas::Canvas;
use super::footer::draw_key_hint;
use crate::cli::rate_change;
use crate::console::app::{App, Mode};
use crate::console::form::{Question, capitalised};
use crate::console::grid::Tone;
use crate::console::i18n::Translations;
use crate::console::mouse::ClickAction;
use crate::console::prompt::{InputPrompt, PromptPurpose};
use crate::text;

const WIDTH_MIN: usize = 36;
/// Columns of a dialog that hold no text: its borders, padding and margins.
const FRAME_WIDTH: u16 = 6;

/// Draws the open dialog, if there is one.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect, app: &App) {
    let translations = app.translations();
    match &app.mode {
        Mode::Confirm(action) => confirm(canvas, area, &format!("{}?", action.description), translations),
        Mode::Form(form) => {
            let question = match form.question {
                Some(Question::Discard) => translations.translate("Discard your changes?").to_owned(),
                Some(Question::Remove) => {
                    translations.format("Remove {names}?", &[("names", form.removals(translations).join(", "))])
                }
                Some(Question::Effect) => {
                    form.preview.as_ref().map(|preview| effect(preview, translations)).unwrap_or_default()
                }
                None => return,
            };
            confirm(canvas, area, &question, translations);
        }
        Mode::Prompt(prompt) => input_prompt(canvas, area, prompt, translations),
        Mode::Link(link) => {
            let about = match link.contains("/review/") {
                true => translations.translate("the review page needs a login"),
                false => translations.translate("anyone with this link can play the recording for one hour"),
            };
            let copied = translations.translate("Copied to the clipboard, if your terminal allows it.");
            let lines = [&capitalised(about), "", link, "", copied].map(|text| wrapped(text, area));
            dialog(canvas, area, translations.translate("Link"), &lines.concat(), 0);
        }
        Mode::Browse | Mode::Filter | Mode::Help | Mode::Bulk(_) | Mode::Page(_) | Mode::Credentials(_) => {}
    }
}

/// Asks whether to save a change, after its largest effects.
fn effect(preview: &strowger_api::SitePreview, translations: &Translations) -> String {
    const SHOWN: usize = 4;
    let summary = [("n", preview.rerouted), ("calls", preview.replayed)];
    let mut lines = vec![translations.format("Of last week's {calls} calls, {n} would end up elsewhere.", &summary)];
    let reroutes = preview.reroutes.iter().take(SHOWN);
    lines.extend(reroutes.map(|reroute| format!("{}: {} → {}", reroute.count, reroute.before, reroute.after)));
    for queue in preview.queues.iter().filter(|queue| queue.before != queue.after).take(SHOWN) {
        let (before, after) = (&queue.before, &queue.after);
        let values = [
            ("queue", queue.name.clone()),
            ("level", rate_change(before.service_level_permille, after.service_level_permille)),
            ("abandoned", rate_change(before.abandon_permille, after.abandon_permille)),
        ];
        lines.push(translations.format("{queue}: service level {level}, abandoned {abandoned}", &values));
    }
    lines.push(translations.translate("Save the change?").to_owned());
    lines.join("\n")
}

fn confirm(canvas: &mut Canvas<'_>, area: Rect, question: &str, translations: &Translations) {
    let lines: Vec<String> = capitalised(question).lines().flat_map(|line| wrapped(line, area)).collect();
    let answers = dialog(canvas, area, translations.translate("Confirm"), &lines, 2);
    let answers = Rect { y: answers.bottom().saturating_sub(1), ..answers };
    let x = draw_key_hint(canvas, answers, 1, ("y", translations.translate("yes")), KeyCode::Char('y'));
    draw_key_hint(canvas, answers, x + 2, ("n", translations.translate("no")), KeyCode::Char('n'));
}

fn input_prompt(canvas: &mut Canvas<'_>, area: Rect, prompt: &InputPrompt, translations: &Translations) {
    let (theme, matches, selected) = (canvas.theme, prompt.matching(), prompt.selected_index());
    let question = capitalised(&text::sanitise(&prompt.text));
    let is_title = text::width(&question) + 4 < usize::from(area.width - FRAME_WIDTH);
    let mut lines = if is_title { Vec::new() } else { wrapped(&question, area) };
    let space = usize::from(area.height).saturating_sub(lines.len() + 3).max(1);
    // Long input wraps; if it still does not fit, its end is shown.
    let mut input = wrapped(&format!("> {}▏", prompt.input), area);
    lines.extend(input.split_off(input.len().saturating_sub(space)));
    if matches.is_empty() && prompt.has_choices() {
        lines.push(translations.translate("no matches").to_owned());
    }
    let first = selected.map_or(0, |selected| (selected + 1).saturating_sub(space));
    let items: Vec<&str> = matches.iter().skip(first).take(space).map(|(_, item)| item.label.as_str()).collect();
    // Pad the input, so that the dialog is as wide as its choices.
    let width = items.iter().map(|label| text::width(label) + 1).max().unwrap_or(0);
    lines.iter_mut().for_each(|line| *line = text::fit(line, width.max(text::width(line))));
    let list = dialog(canvas, area, if is_title { &question } else { "" }, &lines, items.len());
    for (y, (index, label)) in (0..list.height).zip((first..).zip(&items)) {
        // A menu's label ends with the command's key.
        let (label, key) = match prompt.purpose {
            PromptPurpose::Command(_) => label.rsplit_once("  ").unwrap_or((label, "")),
            _ => (*label, ""),
        };
        canvas.put(list, (1, y), label, theme.tone(Tone::Plain));
        canvas.put_right(Rect { width: list.width - 1, ..list }, y, key, theme.key());
        canvas.row(list, y, selected == Some(index), ClickAction::Choice(index));
    }
    canvas.more_below(list, matches.len() - first - items.len(), translations);
}

fn wrapped(text: &str, area: Rect) -> Vec<String> {
    text::wrap(&text::sanitise(text), usize::from(area.width - FRAME_WIDTH))
}

/// Dims the area, and draws a centred dialog with these lines and `extra` more, whose area it returns.
fn dialog(canvas: &mut Canvas<'_>, area: Rect, title: &str, lines: &[String], extra: usize) -> Rect {
    let longest = lines.iter().map(|line| text::width(line)).chain([text::width(title) + 2]).max();
    let size = |cells: usize| u16::try_from(cells).unwrap_or(u16::MAX);
    canvas.dim(area);
    let frame = canvas.centred(area, size(longest.unwrap_or(0).max(WIDTH_MIN) + 4), size(lines.len() + extra + 2));
    let inner = canvas.panel(frame, title, true);
    for (y, line) in (0..inner.height).zip(lines) {
        canvas.put(inner, (1, y), line.trim_end(), canvas.theme.strong());
    }
    super::canvas::below(inner, size(lines.len()))
}
