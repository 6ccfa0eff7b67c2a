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
use ratatui::style::{Color, Modifier, Style};
use strowger_api::{Customer, DeskCall, DeskCard, DeskContact};

use super::app::{App, Mode};
use super::desk::{DeskStage, child_outcomes, current_step};
use super::keys::{self, AgentKeyAction};
use super::words::{Language, Text};
use crate::limits;
use crate::text::{duration, fit, fit_right, sanitise, width, wrap};

/// Maximum lines of a script step or FAQ answer; the rest is truncated.
const TEXT_LINES: usize = 8;
const ANSWERS: usize = 5;
/// A customer record synced from the external CRM is shown with its age after this many seconds.
const OLD_S: i64 = 3_600;

/// Styles, without colours if `NO_COLOR` is set.
#[derive(Clone, Copy, Debug)]
pub struct AgentTheme {
    pub has_color: bool,
}

impl AgentTheme {
    fn of(self, color: Color) -> Style {
        match self.has_color {
            true => Style::new().fg(color),
            false => Style::new(),
        }
    }

    fn strong(self) -> Style {
        Style::new().add_modifier(Modifier::BOLD)
    }

    /// A shortcut key, highlighted against its label.
    fn key(self) -> Style {
        self.of(Color::Cyan).add_modifier(Modifier::BOLD)
    }

    fn dim(self) -> Style {
        Style::new().add_modifier(Modifier::DIM)
    }

    /// A line that needs the agent's attention.
    fn loud(self) -> Style {
        self.of(Color::Yellow).add_modifier(Modifier::BOLD | Modifier::REVERSED)
    }
}

/// A line of the screen.
enum Row {
    /// Text in one style.
    Line(String, Style),
    /// Clickable items, each with its shortcut key.
    Keys(Vec<(char, String)>),
    /// Text followed by related shortcuts.
    Told(String, Vec<(char, String)>),
}

/// Draws the screen. Returns the clickable areas, each with its shortcut key.
pub fn draw(frame: &mut Frame<'_>, app: &App, look: AgentTheme, now: i64) -> Vec<(Rect, char)> {
    let area = frame.area();
    let columns = usize::from(area.width);
    if area.width < limits::TERMINAL_MIN.0 || area.height < limits::TERMINAL_MIN.1 {
        let text = Text::Small.say(app.language);
        put(frame, area, 0, 0, text, Style::new());
        return Vec::new();
    }
    let mut work = key_rows(app, columns);
    work.extend(typing(app, look));
    work.push(news(app, look, now));
    let height = usize::from(area.height);
    let mut rows = vec![Row::Line(title(app, columns, now), look.loud())];
    rows.extend(card(app, look));
    rows.extend(customer::rows(app, columns, look));
    rows.extend(script(app, columns, look));
    rows.extend(answers(app, columns, look));
    // The shortcuts take priority over the end of the screen pop.
    rows.truncate(height.saturating_sub(work.len()).max(1));
    let space = height.saturating_sub(rows.len() + work.len());
    // A single line would only fit the heading.
    if space > 1 {
        let records = customer::lead_columns(app, columns).into_iter().chain(customer::records(app, columns));
        let contacts = contacts(app, columns, look).into_iter();
        let reviews = reviews::rows(app, columns, look).into_iter();
        rows.extend(records.chain(contacts).chain(reviews).take(space));
    }
    // Padding keeps the shortcuts at the bottom of the screen.
    let gap = height.saturating_sub(rows.len() + work.len());
    rows.extend((0..gap).map(|_| Row::Line(String::new(), Style::new())));
    rows.extend(work);
    let mut hits = Vec::new();
    for (y, row) in (0..area.height).zip(rows) {
        match row {
            Row::Line(text, style) => {
                put(frame, area, 0, y, &text, style);
            }
            Row::Keys(all) => hits.extend(put_keys(frame, (area, 1, y), &all, look)),
            Row::Told(text, keys) => {
                let after = put(frame, area, 0, y, &text, look.strong());
                hits.extend(put_keys(frame, (area, after + 2, y), &keys, look));
            }
        }
    }
    hits
}

/// Draws text, truncated at the edge. Returns the column after it.
fn put(frame: &mut Frame<'_>, area: Rect, x: u16, y: u16, text: &str, style: Style) -> u16 {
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
fn put_keys(
    frame: &mut Frame<'_>,
    (area, mut x, y): (Rect, u16, u16),
    keys: &[(char, String)],
    look: AgentTheme,
) -> Vec<(Rect, char)> {
    let mut hits = Vec::new();
    for (letter, text) in keys {
        let (key, word) = text.split_at(end_of_key(text));
        let after = put(frame, area, x, y, key, look.key());
        let after = put(frame, area, after, y, word, Style::new());
        let place = Rect::new(area.x + x, area.y + y, after.saturating_sub(x), 1);
        hits.push((place, *letter));
        x = after + 2;
    }
    hits
}

/// The end of the key in a text such as `h hold`, `[e answer]` or `[ Space ANSWER ]`.
fn end_of_key(text: &str) -> usize {
    let begin = text.find(|letter: char| !"[ ".contains(letter));
    let begin = begin.unwrap_or(0);
    let end = text[begin..].find(' ');
    end.map_or(text.len(), |end| begin + end)
}

/// Wraps shortcuts onto as many lines as needed.
fn flow(keys: Vec<(char, String)>, columns: usize) -> Vec<Row> {
    let mut lines: Vec<Vec<(char, String)>> = vec![Vec::new()];
    let mut used = 1;
    for key in keys {
        let wide = width(&key.1) + 2;
        if used > 1 && used + wide > columns + 2 {
            lines.push(Vec::new());
            used = 1;
        }
        used += wide;
        if let Some(line) = lines.last_mut() {
            line.push(key);
        }
    }
    let lines = lines.into_iter().filter(|line| !line.is_empty());
    lines.map(Row::Keys).collect()
}

fn stage_word(stage: DeskStage) -> Text {
    match stage {
        DeskStage::SignedOut => Text::SignedOut,
        DeskStage::Free => Text::Free,
        DeskStage::Paused => Text::Paused,
        DeskStage::NoPhone => Text::NoPhone,
        DeskStage::Rings => Text::Rings,
        DeskStage::Dials => Text::Dials,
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
    let begun = desk.call.as_ref().map_or(&desk.since_at, |call| &call.since_at);
    // The agent may place a call before wrap-up ends.
    let time = match desk.wrap_up.as_ref().filter(|_| stage == DeskStage::WrapUp) {
        Some(wrap_up) => {
            let left = duration(app.until(&wrap_up.ends_at, now));
            format!("{left} {}", Text::Left.say(language))
        }
        None => duration(app.since(begun, now)),
    };
    let mut left = format!(
        " {}  {}   {} {time}",
        desk.name,
        desk.extension.as_deref().unwrap_or_default(),
        stage_word(stage).say(language),
    );
    if let Some(why) = desk.reason.as_ref().filter(|_| stage == DeskStage::Paused) {
        left.push_str(&format!(" ({why})"));
    }
    if let Some(next) = &desk.pending {
        let next = followed(next, language);
        left.push_str(&format!("  {}: {next}", Text::Then.say(language)));
    }
    let longest = desk.queues.iter().max_by_key(|queue| queue.waiting);
    let right = longest.map_or_else(String::new, |queue| {
        let waiting = Text::Waiting.say(language);
        format!("{}: {} {waiting} ", queue.title, queue.waiting)
    });
    let (left, right) = (sanitise(&left), sanitise(&right));
    // The queue is dropped first when space is short.
    match width(&left) + width(&right) < columns {
        true => format!("{left}{}", fit_right(&right, columns - width(&left))),
        false => fit(&left, columns),
    }
}

/// The label for the state change pending after the call. The API sends `sign-out` or, for example, `pause: lunch`.
fn followed(pending: &str, language: Language) -> String {
    match pending.strip_prefix("pause") {
        Some(reason) => format!("{}{reason}", Text::Pause.say(language)),
        None => Text::SignOut.say(language).to_owned(),
    }
}

/// The screen pop: name, number, call data and notes.
fn card(app: &App, look: AgentTheme) -> Vec<Row> {
    let (desk, language) = (&app.desk, app.language);
    let Some(call) = &desk.call else {
        return Vec::new();
    };
    let none = DeskCard::default();
    let card = desk.card.as_ref().unwrap_or(&none);
    let customer = card.customer.as_ref();
    let mut rows = Vec::from_iter(colleague(call, language).map(|text| Row::Line(text, look.loud())));
    let lead = desk.tasks.lead.as_ref().and_then(|lead| lead.name.as_deref());
    rows.push(Row::Line(heading(call, lead, customer, language), look.strong()));
    rows.push(Row::Line(facts(app, call, card), Style::new()));
    if !call.call_data.is_empty() {
        rows.push(Row::Line(pairs(&call.call_data), look.strong()));
    }
    if card.candidates.len() > 1 {
        let names = card.candidates.iter().map(|one| one.name.as_str());
        let names = names.collect::<Vec<_>>().join(", ");
        let words = Text::Several.say(language);
        rows.push(Row::Line(format!(" ! {words}: {names}"), look.strong()));
    }
    if let Some(customer) = customer.filter(|customer| !customer.fields.is_empty()) {
        rows.push(Row::Line(pairs(&customer.fields), Style::new()));
    }
    // Notes from agents who handled the call earlier.
    rows.extend(call.notes.iter().map(|note| {
        let who = note.agent.as_ref().unwrap_or(&note.by);
        let who = desk.agent_names.get(who).unwrap_or(who);
        let text = note.text.lines().collect::<Vec<_>>().join(" ");
        Row::Line(format!(" ! {who}: {text}"), look.strong())
    }));
    let noted = card.contacts.iter().find_map(|contact| contact.note.as_ref());
    if let Some(note) = noted {
        rows.push(Row::Line(format!(" ! {note}"), look.strong()));
    }
    rows
}

fn pairs(values: &BTreeMap<String, String>) -> String {
    let pairs: Vec<String> = values.iter().map(|(name, value)| format!("{name}: {value}")).collect();
    format!(" {}", pairs.join("   "))
}

/// The banner that names the colleague in a consult or transfer.
fn colleague(call: &DeskCall, language: Language) -> Option<String> {
    let (text, name) = match &call.consult {
        Some(consult) if consult.incoming => (Text::ConsultFrom, &consult.with),
        Some(consult) => (Text::ConsultWith, &consult.with),
        None => (Text::TransferredBy, call.transferred_by.as_ref()?),
    };
    Some(format!(" {} ", text.say(language).replace("{}", name)))
}

/// Wraps text to `columns`, up to `TEXT_LINES` lines.
fn folded(text: &str, columns: usize) -> Vec<String> {
    let lines = text.lines().flat_map(|line| wrap(&sanitise(line), columns));
    lines.take(TEXT_LINES).collect()
}

/// The current script step and its answer options.
fn script(app: &App, columns: usize, look: AgentTheme) -> Vec<Row> {
    let Some(step) = current_step(&app.desk, &app.followed) else {
        return Vec::new();
    };
    let said = folded(&step.say, columns.saturating_sub(3)).into_iter();
    let said = said.map(|line| Row::Line(format!(" │ {line}"), look.strong()));
    let labels = step.choices.iter().map(|choice| choice.label.as_str());
    said.chain(flow(numbered(labels.collect()), columns)).collect()
}

/// FAQ results: the best match in full, and one line for each of the others.
fn answers(app: &App, columns: usize, look: AgentTheme) -> Vec<Row> {
    let language = app.language;
    let Some(found) = &app.found else {
        return Vec::new();
    };
    let (name, help) = (Text::Search.say(language), Text::Closed.say(language));
    let mut rows = vec![rule(&format!("{name} ({help})"), columns, look)];
    let Some((best, others)) = found.split_first() else {
        let words = Text::NothingFound.say(language);
        rows.push(Row::Line(format!(" {words}"), Style::new()));
        return rows;
    };
    rows.push(Row::Line(format!(" {}", best.question), look.strong()));
    let lines = folded(&best.answer, columns.saturating_sub(1)).into_iter();
    rows.extend(lines.map(|line| Row::Line(format!(" {line}"), Style::new())));
    let others = others.iter().take(ANSWERS - 1);
    rows.extend(others.map(|one| {
        let answer = one.answer.lines().next().unwrap_or_default();
        Row::Line(format!(" {}  {answer}", one.question), Style::new())
    }));
    rows
}

/// A horizontal rule with a heading.
fn rule(heading: &str, columns: usize, look: AgentTheme) -> Row {
    let words = format!("── {heading} ");
    let rest = "─".repeat(columns.saturating_sub(width(&words)));
    Row::Line(words + &rest, look.dim())
}

fn heading(call: &DeskCall, lead: Option<&str>, customer: Option<&Customer>, language: Language) -> String {
    let number = Some(number(call)).filter(|number| !number.is_empty());
    let tier = customer.and_then(|customer| customer.tier.as_ref());
    let tier = tier.map(|tier| format!("★ {tier}  ")).unwrap_or_default();
    let name = lead.or(customer.map(|customer| customer.name.as_str()));
    let name = name.or(call.with.as_deref()).or(number);
    let name = name.unwrap_or_else(|| Text::Withheld.say(language));
    let client = call.client.as_ref();
    let client = client.map(|client| format!(" → {}", client.title));
    let client = client.unwrap_or_default();
    let city = call.city.as_deref().unwrap_or_default();
    format!(" {tier}{name}{client}   {city}")
}

fn number(call: &DeskCall) -> &str {
    match call.direction.as_str() {
        "out" => &call.to,
        _ => &call.from,
    }
}

fn facts(app: &App, call: &DeskCall, card: &DeskCard) -> String {
    let language = app.language;
    let today = card.contacts.iter().filter(|contact| {
        let now = day(&contact.at, &app.zone);
        contact.channel != "visit" && now.is_some() && now == day(&call.since_at, &app.zone)
    });
    // A finished call is already among the contacts.
    let today = today.count() + usize::from(call.state != "wrap_up");
    let owner = card.customer.as_ref().and_then(|one| one.owner.as_ref());
    let owner = card.owner.as_ref().or(owner);
    let owner = owner.map(|id| app.desk.agent_names.get(id).unwrap_or(id));
    let waited = call.waited_ms.map(|ms| {
        let words = Text::Waited.say(language);
        format!("{words} {}", duration(ms))
    });
    let secrecy = call.encrypted.map(|is_encrypted| match is_encrypted {
        true => Text::Encrypted,
        false => Text::InClear,
    });
    let parts = [
        Some(number(call).to_owned()).filter(|number| !number.is_empty()),
        secrecy.map(|text| text.say(language).to_owned()),
        call.queue.clone(),
        waited,
        (today > 1).then(|| format!("{}: {today}", Text::CallsToday.say(language))),
        owner.map(|name| format!("{}: {name}", Text::Owner.say(language))),
        age(app, card),
    ];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    format!(" {}", parts.join("   "))
}

fn day(at: &str, zone: &TimeZone) -> Option<jiff::civil::Date> {
    let at = at.parse::<Timestamp>().ok()?;
    Some(at.to_zoned(zone.clone()).date())
}

fn contacts(app: &App, columns: usize, look: AgentTheme) -> Vec<Row> {
    let all = app.desk.card.iter().flat_map(|card| &card.contacts);
    let mut rows: Vec<Row> = all.map(|contact| Row::Line(earlier(app, contact, columns), Style::new())).collect();
    if !rows.is_empty() {
        let heading = Text::LastContacts.say(app.language);
        rows.insert(0, rule(heading, columns, look));
    }
    rows
}

/// Formats a timestamp in the site's time zone, with only the date if it is in another year; `None` if it is invalid.
fn moment(app: &App, at: &str) -> Option<String> {
    let local = |at: &str| Some(at.parse::<Timestamp>().ok()?.to_zoned(app.zone.clone()));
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

/// The age of a customer record that was last synced from the external CRM over an hour ago.
fn age(app: &App, card: &DeskCard) -> Option<String> {
    let fetched = card.customer.as_ref()?.fetched_at.as_ref()?;
    let at: Timestamp = fetched.parse().ok()?;
    let now: Timestamp = app.desk.at.parse().ok()?;
    let is_old = now.duration_since(at).as_secs() > OLD_S;
    let words = Text::AsOf.say(app.language);
    moment(app, fetched).filter(|_| is_old).map(|when| format!("{words} {when}"))
}

/// An earlier contact: time, outcome, duration and agent.
fn earlier(app: &App, contact: &DeskContact, columns: usize) -> String {
    let language = app.language;
    let when = moment(app, &contact.at);
    let has_left = contact.disposition == "abandoned";
    let what = match (&contact.outcome, contact.disposition.as_str()) {
        (Some(outcome), _) => outcome.replace('/', " / "),
        (None, "abandoned") => Text::GaveUp.say(language).to_owned(),
        (None, _) if contact.channel == "message" => Text::LeftMessage.say(language).to_owned(),
        (None, "self_service") => Text::SelfService.say(language).to_owned(),
        (None, "answered") => Text::Answered.say(language).to_owned(),
        (None, _) => Text::Unanswered.say(language).to_owned(),
    };
    let way = match contact.channel.as_str() {
        "callback" => Some(Text::CalledBack.say(language)),
        "campaign" => contact.campaign.as_deref(),
        _ => None,
    };
    let what = match way {
        Some(way) => format!("{way}: {what}"),
        None => what,
    };
    let lasted = match has_left {
        true => contact.waited_ms.unwrap_or(0),
        false => contact.talk_ms,
    };
    let agent = contact.agent.as_ref().map(|id| app.desk.agent_names.get(id).unwrap_or(id));
    let who = agent.or(contact.queue.as_ref());
    let who = sanitise(who.map_or("", String::as_str));
    let what_columns = columns.saturating_sub(1 + 14 + 8 + 2 + 16);
    format!(
        " {}{}{}  {}",
        fit(&when.unwrap_or_default(), 14),
        fit(&sanitise(&what), what_columns),
        fit_right(&duration(lasted), 8),
        fit(&who, 16),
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
        return flow(numbered(names.iter().map(String::as_str).collect()), columns);
    }
    if !app.is_loaded() {
        return Vec::new();
    }
    let mut rows = Vec::new();
    if DeskStage::from_desk(desk) == DeskStage::WrapUp {
        rows.extend(customer::required(app));
        let outcomes = child_outcomes(desk, &app.chosen);
        let names = outcomes
            .iter()
            .map(|one| match one.name.as_str() {
                "answering machine" => Text::AnsweringMachine.say(language),
                name => name,
            })
            .collect();
        rows.extend(flow(numbered(names), columns));
    }
    let others = keys::available_keys(desk).filter(|key| !key.act.is_inline());
    let all = others.map(|key| {
        let word = key.word.say(language);
        let text = match key.letter {
            ' ' => format!("[ {} {word} ]", Text::Space.say(language)),
            letter => format!("{letter} {word}"),
        };
        (key.letter, text)
    });
    rows.extend(flow(all.collect(), columns));
    rows
}

/// The input line: the note, or the text being typed.
fn typing(app: &App, look: AgentTheme) -> Vec<Row> {
    let (desk, language) = (&app.desk, app.language);
    let line = |name: Text, typed: &str, help: Text| {
        let (name, help) = (name.say(language), help.say(language));
        Row::Line(format!(" {name}: {typed}▏  ({help})"), look.strong())
    };
    match &app.mode {
        Mode::Typing(AgentKeyAction::CaseField, typed) => {
            vec![customer::case_field(app, typed, look)]
        }
        Mode::Typing(act, typed) => {
            let (name, shown) = match act {
                AgentKeyAction::Search => (Text::Question, end(typed)),
                AgentKeyAction::CaseNote => (Text::CaseNote, end(typed)),
                AgentKeyAction::LeadProduct => (Text::LeadProduct, end(typed)),
                AgentKeyAction::LeadNote => (Text::LeadNote, end(typed)),
                AgentKeyAction::LeadNext => (Text::LeadNext, end(typed)),
                AgentKeyAction::CallAgain => (Text::Time, typed.clone()),
                _ => (Text::Number, typed.clone()),
            };
            vec![line(name, &shown, Text::Taken)]
        }
        Mode::Choice(AgentKeyAction::Who) => vec![line(Text::Who, "", Text::Digit)],
        Mode::Choice(AgentKeyAction::LeadProduct) => vec![line(Text::Lead, "", Text::Digit)],
        Mode::Choice(AgentKeyAction::Pause) => vec![line(Text::Why, "", Text::Digit)],
        Mode::Choice(AgentKeyAction::Fill) | Mode::Missing => vec![customer::question(app, look)],
        Mode::Choice(AgentKeyAction::CaseField) => vec![customer::case_field(app, "", look)],
        Mode::Choice(act) => {
            let key = keys::KEYS.iter().find(|key| key.act == *act);
            vec![line(key.map_or(Text::Why, |key| key.word), "", Text::Digit)]
        }
        Mode::Case => {
            let is_known = app.talk.case.as_ref().is_some_and(|one| one.case.is_some());
            let name = match is_known {
                true => Text::CaseNote,
                false => Text::Subject,
            };
            vec![line(name, &end(app.talk.case_text()), Text::Typed)]
        }
        Mode::Note => {
            let name = match app.is_editing_previous_note() {
                true => Text::EarlierNote,
                false => Text::Note,
            };
            vec![line(name, &end(&app.note.text), Text::Typed)]
        }
        Mode::Over => {
            let words = Text::TalkOver.say(language);
            vec![Row::Line(format!(" {words}"), look.strong())]
        }
        Mode::Keys if DeskStage::from_desk(desk) == DeskStage::WrapUp => {
            let is_due = desk.wrap_up.as_ref().is_some_and(|one| one.awaits_outcome);
            let chosen = match app.chosen.is_empty() {
                true => desk.wrap_up.as_ref().and_then(|one| one.outcome.clone()),
                false => Some(app.chosen.join("/")),
            };
            let chosen = chosen.unwrap_or_default().replace('/', " / ");
            let outcome = match is_due {
                true => Text::OutcomeFirst.say(language),
                false => Text::Outcome.say(language),
            };
            vec![Row::Told(format!(" {outcome}: {chosen}"), vec![note(app)])]
        }
        Mode::Keys if desk.call.is_some() => vec![Row::Keys(vec![note(app)])],
        Mode::Keys => Vec::new(),
    }
}

/// The note so far, with the shortcut that opens it for editing.
fn note(app: &App) -> (char, String) {
    let name = Text::Note.say(app.language);
    ('n', format!("[n {name}] {}", app.note.text))
}

/// The tail of a long text, so that the cursor stays visible.
fn end(text: &str) -> String {
    const LETTERS: usize = 24;
    let all = text.chars().count();
    match all > LETTERS {
        true => "…".chars().chain(text.chars().skip(all - LETTERS)).collect(),
        false => text.to_owned(),
    }
}

/// The status line, by priority: problems, supervisor messages, then today's statistics.
fn news(app: &App, look: AgentTheme, now: i64) -> Row {
    let (desk, language) = (&app.desk, app.language);
    if let Some(silence) = app.offline_ms(now) {
        let words = Text::Attaching.say(language);
        return Row::Line(format!(" {}  {words}", duration(silence)), look.loud());
    }
    if app.desk.no_new_calls {
        return Row::Line(format!(" {}", Text::CutOff.say(language)), look.loud());
    }
    let is_text = !matches!(app.mode, Mode::Keys | Mode::Choice(_));
    if is_text && DeskStage::from_desk(desk) == DeskStage::Rings {
        return Row::Line(format!(" {}", Text::EnterFirst.say(language)), look.loud());
    }
    if let Some(notice) = app.notice(now) {
        let style = match notice.is_bad {
            true => look.loud(),
            false => look.strong(),
        };
        return Row::Line(format!(" {}", notice.text), style);
    }
    if let Some(message) = app.message(now) {
        // The shortcut comes first, because a long message is truncated.
        let read = Text::Read.say(language);
        let text = format!(" [m {read}] {}: {}", message.from, message.text);
        return Row::Line(text, look.loud());
    }
    if !app.is_loaded() {
        return Row::Line(String::new(), Style::new());
    }
    let mean = duration(desk.today.mean_talk_ms.unwrap_or(0));
    let calls = match desk.today.calls {
        1 => Text::OneCall,
        _ => Text::Calls,
    };
    let [words, calls, average] = [Text::Today, calls, Text::Mean].map(|text| text.say(language));
    let today = format!(" {words}: {} {calls}   {average} {mean}", desk.today.calls);
    Row::Line(today, look.dim())
}
