//! The customer section of the screen: the offer, missing field prompts, open cases and purchases. Between calls it
//! shows the agent's own cases and leads, and the campaign status.

use ratatui::style::Style;
use strowger_api::{Case, ComputedValue, DeskRecord, DeskTask};

use super::super::app::{App, Mode, lead_summary};
use super::super::cases::{due_at, is_overdue};
use super::super::desk::{DeskStage, required_fields};
use super::super::keys::{self, AgentKeyAction};
use super::super::talk::{case_label, open_cases};
use super::super::words::Text;
use super::{AgentTheme, Row, moment, rule};
use crate::text::{non_empty, sanitise, width};

/// The number of cases that digit keys can select.
const DIGITS: usize = 9;

/// The shortcuts currently available for these actions, with their labels.
fn keys_of(app: &App, acts: &[AgentKeyAction]) -> Vec<(char, String)> {
    let keys = keys::available_keys(&app.desk).filter(|key| acts.contains(&key.act));
    let keys = keys.map(|key| {
        let word = key.word.say(app.language);
        (key.letter, format!("[{} {word}]", key.letter))
    });
    keys.collect()
}

/// The customer rows that are shown above the recent contacts.
pub(super) fn rows(app: &App, columns: usize, look: AgentTheme) -> Vec<Row> {
    let desk = &app.desk;
    if desk.call.is_none() {
        return at_rest(app, columns, look);
    }
    let mut rows = Vec::new();
    if let Some(task) = &desk.tasks.task {
        rows.push(Row::Line(campaign(app, task), look.strong()));
    }
    rows.extend(secrets(app));
    let standing = desk.card.as_ref().map(|card| &card.standing);
    if let Some(offer) = standing.and_then(|standing| standing.offer.as_ref()) {
        let given = desk.call.as_ref().and_then(|call| call.offer.as_deref());
        let given = given.map(|given| match given {
            "taken" => format!(" ({})", Text::TookIt.say(app.language)),
            _ => format!(" ({})", Text::Declined.say(app.language)),
        });
        let text = format!(" ➜ {}{}", offer.text, given.unwrap_or_default());
        let keys = keys_of(app, &[AgentKeyAction::Taken, AgentKeyAction::Declined]);
        rows.extend(told(text, keys, columns));
    }
    let missing = standing.and_then(|standing| standing.missing.first());
    let is_asking = matches!(app.mode, Mode::Missing | Mode::Choice(AgentKeyAction::Fill));
    if let Some(missing) = missing.filter(|_| !is_asking) {
        let text = format!(" ? {}", non_empty(&missing.ask).unwrap_or(&missing.title));
        rows.extend(told(text, keys_of(app, &[AgentKeyAction::Fill]), columns));
    }
    let known = standing.and_then(|standing| standing.unconfirmed.first());
    if let Some(known) = known.filter(|_| !is_asking) {
        let (value, right) = (known.value.as_deref(), Text::StillRight.say(app.language));
        let text = format!(" ? {}: {}   {right}", known.title, value.unwrap_or_default());
        // If a missing field is shown above, the answer shortcut belongs to it.
        let acts = match missing {
            Some(_) => &[AgentKeyAction::Confirm][..],
            None => &[AgentKeyAction::Confirm, AgentKeyAction::Fill][..],
        };
        rows.extend(told(text, keys_of(app, acts), columns));
    }
    let segments = standing.into_iter().flat_map(|one| &one.segments);
    let values = standing.into_iter().flat_map(|one| &one.values);
    let names = segments.map(|one| one.title.clone());
    let parts: Vec<String> = names.chain(values.filter_map(worth)).collect();
    if !parts.is_empty() {
        rows.push(Row::Line(format!(" {}", parts.join("   ")), look.dim()));
    }
    let cases = open_cases(desk).into_iter();
    rows.extend(cases.map(|case| Row::Line(format!(" {}", case_line(app, case)), look.strong())));
    rows.extend(lead(app));
    rows.extend(unfinished(app));
    rows
}

pub(super) fn required(app: &App) -> Option<Row> {
    let titles: Vec<&str> = required_fields(&app.desk).iter().map(|one| one.title.as_str()).collect();
    let text = format!(" {}: {}", Text::Required.say(app.language), titles.join(", "));
    (!titles.is_empty()).then(|| Row::Told(text, Vec::new()))
}

/// The results of secure DTMF captures, newest first.
fn secrets(app: &App) -> Option<Row> {
    let given = app.desk.call.as_ref()?.secrets.iter().rev();
    let told = given.map(|one| {
        let outcome = match one.outcome.as_str() {
            "asked" => Text::SecretAsked,
            "valid" => Text::SecretValid,
            "invalid" => Text::SecretInvalid,
            "missing" => Text::SecretMissing,
            "unfinished" => Text::SecretUnfinished,
            _ => Text::SecretUnchecked,
        };
        format!("{}: {}", one.secret, outcome.say(app.language))
    });
    let told: Vec<String> = told.collect();
    (!told.is_empty()).then(|| Row::Told(format!(" * {}", told.join("   ")), Vec::new()))
}

/// The lead captured during this call.
fn lead(app: &App) -> Option<Row> {
    let lead = app.desk.call.as_ref()?.lead.as_ref()?;
    let product = lead.product.as_ref().map(|one| one.name.clone());
    let next = lead.next.clone();
    let parts = [lead.interest.clone(), product, lead.note.clone(), next];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    let text = format!(" + {}: {}", Text::Lead.say(app.language), parts.join("   "));
    (!parts.is_empty()).then(|| Row::Told(text, Vec::new()))
}

/// Text with its shortcuts, on the same line if they fit and otherwise on the next.
fn told(text: String, keys: Vec<(char, String)>, columns: usize) -> Vec<Row> {
    let wide = |text: &str| width(&sanitise(text));
    let used = keys.iter().map(|(_, word)| wide(word) + 2).sum::<usize>();
    if keys.is_empty() || wide(&text) + used <= columns {
        return vec![Row::Told(text, keys)];
    }
    vec![Row::Told(text, Vec::new()), Row::Keys(keys)]
}

/// Formats a computed value, unless it is empty, zero or "no".
fn worth(value: &ComputedValue) -> Option<String> {
    let is_seen = !matches!(value.value.as_str(), "" | "0" | "no");
    is_seen.then(|| format!("{}: {}", value.title, value.value))
}

fn campaign(app: &App, task: &DeskTask) -> String {
    let title = non_empty(&task.title).unwrap_or(&task.campaign);
    let again = task.again_at.as_ref().map(|at| will_be_called(app, at));
    let parts = [Some(title.to_owned()), task.offer.clone(), Some(task.why.clone()), again];
    let parts = parts.into_iter().flatten().filter(|part| !part.is_empty());
    format!(" ☎ {}", parts.collect::<Vec<_>>().join("   "))
}

fn will_be_called(app: &App, at: &str) -> String {
    let at = moment(app, at).unwrap_or_else(|| at.to_owned());
    format!("{} {at}", Text::WillBeCalled.say(app.language))
}

/// A one-line case summary: overdue flag, subject, customer or owner, step and due time.
fn case_line(app: &App, case: &Case) -> String {
    let language = app.language;
    let late = is_overdue(case, &app.desk.at);
    let late = late.then(|| format!("! {}", Text::Overdue.say(language)));
    let due = due_at(case).and_then(|at| moment(app, at));
    let due = due.map(|at| format!("{} {at}", Text::Due.say(language)));
    let owner = case.owner.as_deref().unwrap_or_default();
    let owner = owner.split_once(':').map_or(owner, |(_, name)| name);
    let who = match app.desk.call {
        Some(_) => Some(owner.to_owned()),
        None => case.name.clone().or_else(|| case.number.clone()),
    };
    let parts = [late, Some(case_label(case)), who, case.step.clone(), due];
    let parts = parts.into_iter().flatten().filter(|part| !part.is_empty());
    parts.collect::<Vec<_>>().join("   ")
}

/// The draft case and follow-up call.
fn unfinished(app: &App) -> Option<Row> {
    let talk = &app.talk;
    let kind = talk.case.as_ref().and_then(|case| case.kind.as_ref());
    let kind = kind.map(|kind| {
        let mut known = app.desk.case_kinds.iter();
        let title = known.find(|one| one.name == *kind).map(|one| &one.title);
        let new = Text::New.say(app.language);
        format!("{new} {}: {}", title.unwrap_or(kind), talk.case_text())
    });
    let closes = talk.closes_case();
    let closes = closes.then(|| Text::Closes.say(app.language).to_owned());
    let at = talk.next.as_ref().map(|next| &next.at);
    let at = at.or_else(|| talk.case.as_ref()?.call_back.as_ref());
    let at = at.map(|at| will_be_called(app, at));
    let parts: Vec<String> = [kind, closes, at].into_iter().flatten().collect();
    (!parts.is_empty()).then(|| Row::Told(format!(" + {}", parts.join("   ")), Vec::new()))
}

/// The prompt for the customer field that is being entered.
pub(super) fn question(app: &App, look: AgentTheme) -> Row {
    let Some(asked) = &app.talk.asked else {
        return Row::Line(String::new(), look.strong());
    };
    let question = non_empty(&asked.field.ask).unwrap_or(&asked.field.title);
    let help = match app.mode {
        Mode::Missing => Text::Typed,
        _ => Text::Digit,
    };
    let help = help.say(app.language);
    let line = format!(" {question} {}▏  ({help})", super::end(&asked.text));
    Row::Line(line, look.strong())
}

/// The field of a new case that is being filled in.
pub(super) fn case_field(app: &App, typed: &str, look: AgentTheme) -> Row {
    let title = app.case_field().map_or("", |field| field.title.as_str());
    let help = Text::Skips.say(app.language);
    let line = format!(" {title}: {}▏  ({help})", super::end(typed));
    Row::Line(line, look.strong())
}

/// The columns of a campaign's lead, as many per line as fit.
pub(super) fn lead_columns(app: &App, columns: usize) -> Vec<Row> {
    let mut lines: Vec<String> = Vec::new();
    for field in app.desk.tasks.lead.iter().flat_map(|lead| &lead.columns) {
        let value = field.value.lines().collect::<Vec<_>>().join(" ");
        let text = sanitise(&format!("{}: {value}", field.title)).into_owned();
        match lines.last_mut() {
            Some(line) if width(line) + width(&text) + 3 < columns => line.extend(["   ", text.as_str()]),
            _ => lines.extend(super::folded(&text, columns.saturating_sub(1))),
        }
    }
    lines.iter().map(|line| Row::Line(format!(" {line}"), Style::new())).collect()
}

/// The customer's newest records, one per line, with all fields if expanded.
pub(super) fn records(app: &App, columns: usize) -> Vec<Row> {
    let records = app.desk.card.iter().flat_map(|card| &card.records);
    let line = |record: &DeskRecord| {
        let most = if app.is_whole { usize::MAX } else { 3 };
        let fields = record.fields.iter().take(most).map(|field| match app.is_whole {
            true => format!("{}: {}", field.title, field.value),
            false => field.value.clone(),
        });
        let fields: Vec<String> = fields.collect();
        let (day, title) = (&record.day, &record.title);
        format!(" {day} {title}   {}", fields.join("   "))
    };
    let mut rows: Vec<Row> = Vec::new();
    for record in records {
        // The shortcut is shown on the first record only.
        let keys = match rows.is_empty() {
            true => keys_of(app, &[AgentKeyAction::Records]),
            false => Vec::new(),
        };
        rows.extend(told(line(record), keys, columns));
    }
    rows
}

/// Between calls: the campaign status, and the agent's own leads and cases.
fn at_rest(app: &App, columns: usize, look: AgentTheme) -> Vec<Row> {
    let (desk, language) = (&app.desk, app.language);
    let stage = DeskStage::from_desk(desk);
    if !app.is_loaded() || stage == DeskStage::SignedOut {
        return Vec::new();
    }
    let mut rows = Vec::new();
    if let Some(first) = desk.tasks.campaigns.first() {
        let left: u64 = desk.tasks.campaigns.iter().map(|one| one.left).sum();
        let is_open = desk.tasks.campaigns.iter().any(|one| one.calling);
        let text = match desk.tasks.callers_first {
            0 if is_open => format!("{left} {}", Text::ToCall.say(language)),
            0 => Text::CampaignsClosed.say(language).to_owned(),
            callers => format!("{callers} {}", Text::CallersFirst.say(language)),
        };
        let name = match desk.tasks.campaigns.len() {
            1 => first.title.as_str(),
            _ => Text::Campaign.say(language),
        };
        rows.push(Row::Line(format!(" ☎ {name}: {text}"), look.strong()));
    }
    if !desk.leads.is_empty() && stage != DeskStage::WrapUp {
        rows.push(rule(Text::YourLeads.say(language), columns, look));
        let leads = desk.leads.iter().map(lead_summary);
        rows.extend(leads.map(|lead| Row::Line(format!("   {lead}"), look.strong())));
    }
    if desk.cases.is_empty() || stage == DeskStage::WrapUp {
        return rows;
    }
    rows.push(rule(Text::YourCases.say(language), columns, look));
    let at_hand = app.cases.selected(desk).map(|case| &case.id);
    for (digit, case) in ('1'..='9').zip(desk.cases.iter().take(DIGITS)) {
        let mark = match at_hand == Some(&case.id) {
            true => '▸',
            false => ' ',
        };
        let line = format!("{mark}{digit} {}", case_line(app, case));
        rows.push(Row::Keys(vec![(digit, line)]));
    }
    let opened = app.cases.opened.as_ref();
    let opened = opened.filter(|case| at_hand == Some(&case.id));
    let notes = opened.into_iter().flat_map(|case| case.notes.iter().rev());
    rows.extend(notes.take(3).map(|note| {
        let text = note.text.lines().collect::<Vec<_>>().join(" ");
        let at = moment(app, &note.at).unwrap_or_default();
        Row::Line(format!("   {at} {text}"), look.dim())
    }));
    rows
}
