//! Renders the agent TUI and reports its clickable areas. Rendering has no side effects.
//!
//! From top to bottom: the title bar, the screen pop, the script, FAQ results, purchases and recent contacts as space
//! allows, the shortcuts, the note, and the status line. Between calls, the agent's own cases replace the screen pop,
//! with supervisor reviews below them. No information is conveyed by colour alone.

mod customer;
mod reviews;

use std::collections::BTreeMap;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::style::Style;
use strowger_api::{Customer, DeskCall, DeskContact, DeskScreenPop};

use super::app::{App, Mode};
use super::desk_stage::{DeskStage, child_outcomes, current_step};
use super::i18n::{Language, Text};
use super::keys::{self, AgentKeyAction};
use crate::console::{Theme, Tone};
use crate::limits;
use crate::text::{duration, fit, fit_right, sanitise, width, wrap};

/// Maximum lines of a script step or FAQ answer; the rest is truncated.
const TEXT_LINES: usize = 8;
const FAQ_RESULTS_MAX: usize = 5;
/// The screen pop shows when a customer record was last synced from the external CRM if that was more than this many
/// seconds ago.
const STALE_AFTER_S: i64 = 3_600;

/// A line of the screen.
enum Row {
    /// Text in one style.
    Line(String, Style),
    /// Clickable items, each with its shortcut key.
    Keys(Vec<(char, String)>),
    /// Text followed by related shortcuts.
    TextWithKeys(String, Vec<(char, String)>),
}

/// Draws the screen. Returns the clickable areas, each with its shortcut key.
pub fn draw(frame: &mut Frame<'_>, app: &App, theme: Theme, now: i64) -> Vec<(Rect, char)> {
    let area = frame.area();
    let columns = usize::from(area.width);
    if area.width < limits::TERMINAL_MIN.0 || area.height < limits::TERMINAL_MIN.1 {
        let text = Text::TerminalTooSmall.localise(app.language);
        draw_text(frame, area, 0, 0, text, Style::new());
        return Vec::new();
    }
    let mut footer = key_rows(app, columns);
    footer.extend(input_rows(app, theme));
    footer.push(status_line(app, theme, now));
    let height = usize::from(area.height);
    let mut rows = vec![Row::Line(title(app, columns, now), theme.warning())];
    rows.extend(screen_pop_rows(app, theme));
    rows.extend(customer::rows(app, columns, theme));
    rows.extend(script_rows(app, columns, theme));
    rows.extend(faq_rows(app, columns, theme));
    // If space is short, truncate the screen pop rather than the shortcuts.
    rows.truncate(height.saturating_sub(footer.len()).max(1));
    let space = height.saturating_sub(rows.len() + footer.len());
    // Skip these sections if only one line is left, since only a heading would fit.
    if space > 1 {
        let records = customer::lead_columns(app, columns).into_iter().chain(customer::record_rows(app, columns));
        let contacts = contact_rows(app, columns, theme).into_iter();
        let reviews = reviews::rows(app, columns, theme).into_iter();
        rows.extend(records.chain(contacts).chain(reviews).take(space));
    }
    // Padding keeps the shortcuts at the bottom of the screen.
    let gap = height.saturating_sub(rows.len() + footer.len());
    rows.extend((0..gap).map(|_| Row::Line(String::new(), Style::new())));
    rows.extend(footer);
    let mut hits = Vec::new();
    for (y, row) in (0..area.height).zip(rows) {
        match row {
            Row::Line(text, style) => {
                draw_text(frame, area, 0, y, &text, style);
            }
            Row::Keys(bindings) => hits.extend(draw_keys(frame, (area, 1, y), &bindings, theme)),
            Row::TextWithKeys(text, keys) => {
                let after = draw_text(frame, area, 0, y, &text, theme.strong());
                hits.extend(draw_keys(frame, (area, after + 2, y), &keys, theme));
            }
        }
    }
    hits
}

/// Draws text, truncated at the edge. Returns the column after it.
fn draw_text(frame: &mut Frame<'_>, area: Rect, x: u16, y: u16, text: &str, style: Style) -> u16 {
    if x >= area.width || y >= area.height {
        return x;
    }
    let space = usize::from(area.width - x);
    let text = sanitise(text);
    let text = match width(&text) > space {
        true => fit(&text, space),
        false => text.into_owned(),
    };
    let buffer = frame.buffer_mut();
    let (after, _) = buffer.set_stringn(area.x + x, area.y + y, text, space, style);
    after - area.x
}

/// Draws shortcuts starting at a position in the area.
fn draw_keys(
    frame: &mut Frame<'_>,
    (area, mut x, y): (Rect, u16, u16),
    keys: &[(char, String)],
    theme: Theme,
) -> Vec<(Rect, char)> {
    let mut hits = Vec::new();
    for (c, text) in keys {
        let (key, label) = text.split_at(end_of_key(text));
        let after = draw_text(frame, area, x, y, key, theme.key());
        let after = draw_text(frame, area, after, y, label, Style::new());
        let rect = Rect::new(area.x + x, area.y + y, after.saturating_sub(x), 1);
        hits.push((rect, *c));
        x = after + 2;
    }
    hits
}

/// Returns the byte offset at which the key name ends in a text such as `h hold`, `[e answer]` or `[ Space ANSWER ]`.
fn end_of_key(text: &str) -> usize {
    let begin = text.find(|c: char| !"[ ".contains(c));
    let begin = begin.unwrap_or(0);
    let end = text[begin..].find(' ');
    end.map_or(text.len(), |end| begin + end)
}

/// Wraps shortcuts onto as many lines as needed.
fn wrap_keys(keys: Vec<(char, String)>, columns: usize) -> Vec<Row> {
    let mut lines: Vec<Vec<(char, String)>> = vec![Vec::new()];
    let mut used = 1;
    for key in keys {
        let key_width = width(&key.1) + 2;
        if used > 1 && used + key_width > columns + 2 {
            lines.push(Vec::new());
            used = 1;
        }
        used += key_width;
        if let Some(line) = lines.last_mut() {
            line.push(key);
        }
    }
    let lines = lines.into_iter().filter(|line| !line.is_empty());
    lines.map(Row::Keys).collect()
}

fn stage_label(stage: DeskStage) -> Text {
    match stage {
        DeskStage::SignedOut => Text::SignedOut,
        DeskStage::Idle => Text::Idle,
        DeskStage::Paused => Text::Paused,
        DeskStage::NoPhone => Text::NoPhone,
        DeskStage::Ringing => Text::Ringing,
        DeskStage::Dialling => Text::Dialling,
        DeskStage::Talking => Text::Talking,
        DeskStage::Held => Text::Held,
        DeskStage::Consulting => Text::Consulting,
        DeskStage::WrapUp => Text::WrapUp,
    }
}

/// The title bar: the agent, the state and its duration, and the longest queue.
fn title(app: &App, columns: usize, now: i64) -> String {
    let (desk, language) = (&app.desk, app.language);
    if !app.is_loaded() {
        return fit(" Strowger", columns);
    }
    let stage = DeskStage::from_desk(desk);
    let started = desk.call.as_ref().map_or(&desk.since_at, |call| &call.since_at);
    // Show the wrap-up countdown only in the wrap-up stage, because the agent may place another call before it ends.
    let time = match desk.wrap_up.as_ref().filter(|_| stage == DeskStage::WrapUp) {
        Some(wrap_up) => {
            let left = duration(app.until(&wrap_up.ends_at, now));
            format!("{left} {}", Text::Remaining.localise(language))
        }
        None => duration(app.since(started, now)),
    };
    let mut left = format!(
        " {}  {}   {} {time}",
        desk.name,
        desk.extension.as_deref().unwrap_or_default(),
        stage_label(stage).localise(language),
    );
    if let Some(reason) = desk.reason.as_ref().filter(|_| stage == DeskStage::Paused) {
        left.push_str(&format!(" ({reason})"));
    }
    if let Some(next) = &desk.pending {
        let next = pending_label(next, language);
        left.push_str(&format!("  {}: {next}", Text::Then.localise(language)));
    }
    let longest = desk.queues.iter().max_by_key(|queue| queue.waiting);
    let right = longest.map_or_else(String::new, |queue| {
        let waiting = Text::Waiting.localise(language);
        format!("{}: {} {waiting} ", queue.title, queue.waiting)
    });
    let (left, right) = (sanitise(&left), sanitise(&right));
    // Omit the queue status if the line is too short for both parts.
    match width(&left) + width(&right) < columns {
        true => format!("{left}{}", fit_right(&right, columns - width(&left))),
        false => fit(&left, columns),
    }
}

/// The label for the state change pending after the call. The API sends `sign-out` or, for example, `pause: lunch`.
fn pending_label(pending: &str, language: Language) -> String {
    match pending.strip_prefix("pause") {
        Some(reason) => format!("{}{reason}", Text::Pause.localise(language)),
        None => Text::SignOut.localise(language).to_owned(),
    }
}

/// The screen pop: name, number, call data and notes.
fn screen_pop_rows(app: &App, theme: Theme) -> Vec<Row> {
    let (desk, language) = (&app.desk, app.language);
    let Some(call) = &desk.call else {
        return Vec::new();
    };
    let empty = DeskScreenPop::default();
    let screen_pop = desk.screen_pop.as_ref().unwrap_or(&empty);
    let customer = screen_pop.customer.as_ref();
    let mut rows = Vec::from_iter(consult_banner(call, language).map(|text| Row::Line(text, theme.warning())));
    let lead = desk.tasks.lead.as_ref().and_then(|lead| lead.name.as_deref());
    rows.push(Row::Line(heading(call, lead, customer, language), theme.strong()));
    rows.push(Row::Line(call_details(app, call, screen_pop), Style::new()));
    if !call.call_data.is_empty() {
        rows.push(Row::Line(format_pairs(&call.call_data), theme.strong()));
    }
    if screen_pop.candidates.len() > 1 {
        let names = screen_pop.candidates.iter().map(|candidate| candidate.name.as_str());
        let names = names.collect::<Vec<_>>().join(", ");
        let label = Text::MultipleMatches.localise(language);
        rows.push(Row::Line(format!(" ! {label}: {names}"), theme.strong()));
    }
    if let Some(customer) = customer.filter(|customer| !customer.fields.is_empty()) {
        rows.push(Row::Line(format_pairs(&customer.fields), Style::new()));
    }
    // Notes from agents who handled the call earlier.
    rows.extend(call.notes.iter().map(|note| {
        let author = note.agent.as_ref().unwrap_or(&note.by);
        let author = desk.agent_names.get(author).unwrap_or(author);
        let text = note.text.lines().collect::<Vec<_>>().join(" ");
        Row::Line(format!(" ! {author}: {text}"), theme.strong())
    }));
    let last_note = screen_pop.contacts.iter().find_map(|contact| contact.note.as_ref());
    if let Some(note) = last_note {
        rows.push(Row::Line(format!(" ! {note}"), theme.strong()));
    }
    rows
}

fn format_pairs(values: &BTreeMap<String, String>) -> String {
    let pairs: Vec<String> = values.iter().map(|(name, value)| format!("{name}: {value}")).collect();
    format!(" {}", pairs.join("   "))
}

/// The banner that names the colleague in a consult or transfer.
fn consult_banner(call: &DeskCall, language: Language) -> Option<String> {
    let (text, name) = match &call.consult {
        Some(consult) if consult.incoming => (Text::ConsultFrom, &consult.with),
        Some(consult) => (Text::ConsultWith, &consult.with),
        None => (Text::TransferredBy, call.transferred_by.as_ref()?),
    };
    Some(format!(" {} ", text.localise(language).replace("{}", name)))
}

/// Wraps text to `columns`, up to `TEXT_LINES` lines.
fn wrap_text(text: &str, columns: usize) -> Vec<String> {
    let lines = text.lines().flat_map(|line| wrap(&sanitise(line), columns));
    lines.take(TEXT_LINES).collect()
}

/// The current script step and its answer options.
fn script_rows(app: &App, columns: usize, theme: Theme) -> Vec<Row> {
    let Some(step) = current_step(&app.desk, &app.script_progress) else {
        return Vec::new();
    };
    let lines = wrap_text(&step.say, columns.saturating_sub(3)).into_iter();
    let lines = lines.map(|line| Row::Line(format!(" │ {line}"), theme.strong()));
    let labels = step.choices.iter().map(|choice| choice.label.as_str());
    lines.chain(wrap_keys(numbered(labels.collect()), columns)).collect()
}

/// FAQ results: the best match in full, and one line for each of the others.
fn faq_rows(app: &App, columns: usize, theme: Theme) -> Vec<Row> {
    let language = app.language;
    let Some(results) = &app.faq_results else {
        return Vec::new();
    };
    let (name, hint) = (Text::Search.localise(language), Text::HintClose.localise(language));
    let mut rows = vec![rule(&format!("{name} ({hint})"), columns, theme)];
    let Some((best, others)) = results.split_first() else {
        let label = Text::NoResults.localise(language);
        rows.push(Row::Line(format!(" {label}"), Style::new()));
        return rows;
    };
    rows.push(Row::Line(format!(" {}", best.question), theme.strong()));
    let lines = wrap_text(&best.answer, columns.saturating_sub(1)).into_iter();
    rows.extend(lines.map(|line| Row::Line(format!(" {line}"), Style::new())));
    let others = others.iter().take(FAQ_RESULTS_MAX - 1);
    rows.extend(others.map(|faq| {
        let answer = faq.answer.lines().next().unwrap_or_default();
        Row::Line(format!(" {}  {answer}", faq.question), Style::new())
    }));
    rows
}

/// A horizontal rule with a heading.
fn rule(heading: &str, columns: usize, theme: Theme) -> Row {
    let label = format!("── {heading} ");
    let rest = "─".repeat(columns.saturating_sub(width(&label)));
    Row::Line(label + &rest, theme.tone(Tone::Dim))
}

fn heading(call: &DeskCall, lead: Option<&str>, customer: Option<&Customer>, language: Language) -> String {
    let number = Some(remote_number(call)).filter(|number| !number.is_empty());
    let tier = customer.and_then(|customer| customer.tier.as_ref());
    let tier = tier.map(|tier| format!("★ {tier}  ")).unwrap_or_default();
    let name = lead.or(customer.map(|customer| customer.name.as_str()));
    let name = name.or(call.with.as_deref()).or(number);
    let name = name.unwrap_or_else(|| Text::Withheld.localise(language));
    let client = call.client.as_ref();
    let client = client.map(|client| format!(" → {}", client.title));
    let client = client.unwrap_or_default();
    let city = call.city.as_deref().unwrap_or_default();
    format!(" {tier}{name}{client}   {city}")
}

fn remote_number(call: &DeskCall) -> &str {
    match call.direction.as_str() {
        "out" => &call.to,
        _ => &call.from,
    }
}

fn call_details(app: &App, call: &DeskCall, screen_pop: &DeskScreenPop) -> String {
    let language = app.language;
    let today = screen_pop.contacts.iter().filter(|contact| {
        let contact_day = day(&contact.at, &app.zone);
        contact.channel != "visit" && contact_day.is_some() && contact_day == day(&call.since_at, &app.zone)
    });
    // Count the current call too, unless it has ended and is therefore already among the contacts.
    let today = today.count() + usize::from(call.state != "wrap_up");
    let owner = screen_pop.customer.as_ref().and_then(|customer| customer.owner.as_ref());
    let owner = screen_pop.owner.as_ref().or(owner);
    let owner = owner.map(|id| app.desk.agent_names.get(id).unwrap_or(id));
    let waited = call.waited_ms.map(|ms| {
        let label = Text::Waited.localise(language);
        format!("{label} {}", duration(ms))
    });
    let encryption = call.encrypted.map(|is_encrypted| match is_encrypted {
        true => Text::Encrypted,
        false => Text::Unencrypted,
    });
    let parts = [
        Some(remote_number(call).to_owned()).filter(|number| !number.is_empty()),
        encryption.map(|text| text.localise(language).to_owned()),
        call.queue.clone(),
        waited,
        (today > 1).then(|| format!("{}: {today}", Text::CallsToday.localise(language))),
        owner.map(|name| format!("{}: {name}", Text::Owner.localise(language))),
        sync_age(app, screen_pop),
    ];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    format!(" {}", parts.join("   "))
}

fn day(at: &str, zone: &TimeZone) -> Option<jiff::civil::Date> {
    let at = at.parse::<Timestamp>().ok()?;
    Some(at.to_zoned_datetime(zone.clone()).date())
}

fn contact_rows(app: &App, columns: usize, theme: Theme) -> Vec<Row> {
    let contacts = app.desk.screen_pop.iter().flat_map(|screen_pop| &screen_pop.contacts);
    let mut rows: Vec<Row> =
        contacts.map(|contact| Row::Line(contact_line(app, contact, columns), Style::new())).collect();
    if !rows.is_empty() {
        let heading = Text::LastContacts.localise(app.language);
        rows.insert(0, rule(heading, columns, theme));
    }
    rows
}

/// Formats a timestamp in the site's time zone, with only the date if it is in another year; `None` if it is invalid.
fn format_time(app: &App, at: &str) -> Option<String> {
    let local = |at: &str| Some(at.parse::<Timestamp>().ok()?.to_zoned_datetime(app.zone.clone()));
    let at = local(at)?;
    let is_this_year = local(&app.desk.at).is_none_or(|now| now.year() == at.year());
    let format = match (app.language, is_this_year) {
        (Language::English, true) => "%-d %b %H:%M",
        (Language::English, false) => "%-d %b %Y",
        (Language::Chinese, true) => "%m-%d %H:%M",
        (Language::Chinese, false) => "%Y-%m-%d",
    };
    Some(at.strftime(format).to_string())
}

/// Returns an "as of" label for a customer record that was last synced from the external CRM over an hour ago.
fn sync_age(app: &App, screen_pop: &DeskScreenPop) -> Option<String> {
    let fetched = screen_pop.customer.as_ref()?.fetched_at.as_ref()?;
    let at: Timestamp = fetched.parse().ok()?;
    let now: Timestamp = app.desk.at.parse().ok()?;
    let is_stale = now.duration_since(at).as_secs() > STALE_AFTER_S;
    let label = Text::AsOf.localise(app.language);
    format_time(app, fetched).filter(|_| is_stale).map(|when| format!("{label} {when}"))
}

/// An earlier contact: time, outcome, duration and agent.
fn contact_line(app: &App, contact: &DeskContact, columns: usize) -> String {
    let language = app.language;
    let when = format_time(app, &contact.at);
    let is_abandoned = contact.disposition == "abandoned";
    let summary = match (&contact.outcome, contact.disposition.as_str()) {
        (Some(outcome), _) => outcome.replace('/', " / "),
        (None, "abandoned") => Text::Abandoned.localise(language).to_owned(),
        (None, _) if contact.channel == "message" => Text::LeftVoicemail.localise(language).to_owned(),
        (None, "self_service") => Text::SelfService.localise(language).to_owned(),
        (None, "answered") => Text::Answered.localise(language).to_owned(),
        (None, _) => Text::Unanswered.localise(language).to_owned(),
    };
    let origin = match contact.channel.as_str() {
        "callback" => Some(Text::CalledBack.localise(language)),
        "campaign" => contact.campaign.as_deref(),
        _ => None,
    };
    let summary = match origin {
        Some(origin) => format!("{origin}: {summary}"),
        None => summary,
    };
    let duration_ms = match is_abandoned {
        true => contact.waited_ms.unwrap_or(0),
        false => contact.talk_ms,
    };
    let agent = contact.agent.as_ref().map(|id| app.desk.agent_names.get(id).unwrap_or(id));
    let handler = agent.or(contact.queue.as_ref());
    let handler = sanitise(handler.map_or("", String::as_str));
    let summary_columns = columns.saturating_sub(1 + 14 + 8 + 2 + 16);
    format!(
        " {}{}{}  {}",
        fit(&when.unwrap_or_default(), 14),
        fit(&sanitise(&summary), summary_columns),
        fit_right(&duration(duration_ms), 8),
        fit(&handler, 16),
    )
}

/// Numbers the options with the digits that select them.
fn numbered(names: Vec<&str>) -> Vec<(char, String)> {
    let names = ('1'..='9').zip(names);
    names.map(|(n, name)| (n, format!("{n} {name}"))).collect()
}

/// The available shortcuts, or the numbered options during a selection.
fn key_rows(app: &App, columns: usize) -> Vec<Row> {
    let (desk, language) = (&app.desk, app.language);
    if matches!(app.mode, Mode::Choice(_)) {
        let names = app.choices();
        return wrap_keys(numbered(names.iter().map(String::as_str).collect()), columns);
    }
    if !app.is_loaded() {
        return Vec::new();
    }
    let mut rows = Vec::new();
    if DeskStage::from_desk(desk) == DeskStage::WrapUp {
        rows.extend(customer::required_fields_row(app));
        let outcomes = child_outcomes(desk, &app.outcome_path);
        let names = outcomes
            .iter()
            .map(|outcome| match outcome.name.as_str() {
                "answering machine" => Text::AnsweringMachine.localise(language),
                name => name,
            })
            .collect();
        rows.extend(wrap_keys(numbered(names), columns));
    }
    let others = keys::available_keys(desk).filter(|key| !key.action.is_inline());
    let bindings = others.map(|key| {
        let label = key.label.localise(language);
        let text = match key.shortcut {
            ' ' => format!("[ {} {label} ]", Text::Space.localise(language)),
            c => format!("{c} {label}"),
        };
        (key.shortcut, text)
    });
    rows.extend(wrap_keys(bindings.collect(), columns));
    rows
}

/// The input line: the note, or the text being typed.
fn input_rows(app: &App, theme: Theme) -> Vec<Row> {
    let (desk, language) = (&app.desk, app.language);
    let line = |name: Text, typed: &str, hint: Text| {
        let (name, hint) = (name.localise(language), hint.localise(language));
        Row::Line(format!(" {name}: {typed}▏  ({hint})"), theme.strong())
    };
    match &app.mode {
        Mode::Typing(AgentKeyAction::CaseField, typed) => {
            vec![customer::case_field(app, typed, theme)]
        }
        Mode::Typing(key_action, typed) => {
            let (name, visible) = match key_action {
                AgentKeyAction::Search => (Text::SearchFaq, tail(typed)),
                AgentKeyAction::CaseNote => (Text::CaseNote, tail(typed)),
                AgentKeyAction::LeadProduct => (Text::LeadProduct, tail(typed)),
                AgentKeyAction::LeadNote => (Text::LeadNote, tail(typed)),
                AgentKeyAction::LeadNext => (Text::LeadNext, tail(typed)),
                AgentKeyAction::ScheduleCallback => (Text::Time, typed.clone()),
                _ => (Text::Number, typed.clone()),
            };
            vec![line(name, &visible, Text::HintConfirm)]
        }
        Mode::Choice(AgentKeyAction::SelectCustomer) => vec![line(Text::SelectCustomer, "", Text::HintSelect)],
        Mode::Choice(AgentKeyAction::LeadProduct) => vec![line(Text::Lead, "", Text::HintSelect)],
        Mode::Choice(AgentKeyAction::Pause) => vec![line(Text::Reason, "", Text::HintSelect)],
        Mode::Choice(AgentKeyAction::FillField) | Mode::FieldAnswer => vec![customer::field_prompt(app, theme)],
        Mode::Choice(AgentKeyAction::CaseField) => vec![customer::case_field(app, "", theme)],
        Mode::Choice(key_action) => {
            let key = keys::KEYS.iter().find(|key| key.action == *key_action);
            vec![line(key.map_or(Text::Reason, |key| key.label), "", Text::HintSelect)]
        }
        Mode::Case => {
            let is_existing = app.editor.case.as_ref().is_some_and(|request| request.case.is_some());
            let name = match is_existing {
                true => Text::CaseNote,
                false => Text::Subject,
            };
            vec![line(name, &tail(app.editor.case_text()), Text::HintSave)]
        }
        Mode::Note => {
            let name = match app.is_editing_previous_note() {
                true => Text::EarlierNote,
                false => Text::Note,
            };
            vec![line(name, &tail(&app.note.text), Text::HintSave)]
        }
        Mode::Interrupted => {
            let label = Text::InputInterrupted.localise(language);
            vec![Row::Line(format!(" {label}"), theme.strong())]
        }
        Mode::Normal if DeskStage::from_desk(desk) == DeskStage::WrapUp => {
            let needs_outcome = desk.wrap_up.as_ref().is_some_and(|wrap_up| wrap_up.awaits_outcome);
            let selected = match app.outcome_path.is_empty() {
                true => desk.wrap_up.as_ref().and_then(|wrap_up| wrap_up.outcome.clone()),
                false => Some(app.outcome_path.join("/")),
            };
            let selected = selected.unwrap_or_default().replace('/', " / ");
            let outcome = match needs_outcome {
                true => Text::OutcomeFirst.localise(language),
                false => Text::Outcome.localise(language),
            };
            vec![Row::TextWithKeys(format!(" {outcome}: {selected}"), vec![note_shortcut(app)])]
        }
        Mode::Normal if desk.call.is_some() => vec![Row::Keys(vec![note_shortcut(app)])],
        Mode::Normal => Vec::new(),
    }
}

/// The note so far, with the shortcut that opens it for editing.
fn note_shortcut(app: &App) -> (char, String) {
    let name = Text::Note.localise(app.language);
    ('n', format!("[n {name}] {}", app.note.text))
}

/// The tail of a long text, so that the cursor stays visible.
fn tail(text: &str) -> String {
    const CHARS_MAX: usize = 24;
    let count = text.chars().count();
    match count > CHARS_MAX {
        true => "…".chars().chain(text.chars().skip(count - CHARS_MAX)).collect(),
        false => text.to_owned(),
    }
}

/// The status line, by priority: problems, supervisor messages, then today's statistics.
fn status_line(app: &App, theme: Theme, now: i64) -> Row {
    let (desk, language) = (&app.desk, app.language);
    if let Some(offline_ms) = app.offline_ms(now) {
        let label = Text::Reconnecting.localise(language);
        return Row::Line(format!(" {}  {label}", duration(offline_ms)), theme.warning());
    }
    if app.desk.no_new_calls {
        return Row::Line(format!(" {}", Text::QuorumLost.localise(language)), theme.warning());
    }
    let is_text = !matches!(app.mode, Mode::Normal | Mode::Choice(_));
    if is_text && DeskStage::from_desk(desk) == DeskStage::Ringing {
        return Row::Line(format!(" {}", Text::EnterFirst.localise(language)), theme.warning());
    }
    if let Some(notice) = app.notice(now) {
        let style = match notice.is_error {
            true => theme.warning(),
            false => theme.strong(),
        };
        return Row::Line(format!(" {}", notice.text), style);
    }
    if let Some(message) = app.message(now) {
        // The shortcut comes first, because a long message is truncated.
        let dismiss = Text::Dismiss.localise(language);
        let text = format!(" [m {dismiss}] {}: {}", message.from, message.text);
        return Row::Line(text, theme.warning());
    }
    if !app.is_loaded() {
        return Row::Line(String::new(), Style::new());
    }
    let mean = duration(desk.today.mean_talk_ms.unwrap_or(0));
    let calls = match desk.today.calls {
        1 => Text::OneCall,
        _ => Text::Calls,
    };
    let [label, calls, average] = [Text::Today, calls, Text::Mean].map(|text| text.localise(language));
    let today = format!(" {label}: {} {calls}   {average} {mean}", desk.today.calls);
    Row::Line(today, theme.tone(Tone::Dim))
}
