//! Cases: the list with overdue ones first, the detail page, and call reasons.

use strowger_api::{Case, CaseCount, PastVersion, Timestamp};

use super::{LINE_WIDTH, Line, ViewContext, agent_label, field, heading, outsider, plain, short_name, styled, wrapped};
use crate::console::grid::{
    Cell, Column, Grid, Tone, left, number_cell, optional_text_cell, ranked_cell, right, row, text_cell as cell,
};
use crate::console::model::Model;
use crate::console::paths;
use crate::console::target::{Target, TargetKind};
use crate::console::words::Translations;
use crate::{limits, text};

/// Deadlines closer than this are highlighted.
const SOON_MS: u64 = 86_400_000;

pub static COLUMNS: [Column; 7] = [
    left("CUSTOMER", 14),
    left("TYPE", 9),
    left("DUE", 11),
    left("OWNER", 9),
    left("STEP", 8),
    right("OPEN", 5),
    left("SUBJECT", 12),
];

pub static CAUSES: [Column; 6] = [
    left("REASON", 18),
    left("CATEGORY", 7),
    right("30 DAYS", 7),
    right("CLOSED", 6),
    right("OPEN", 5),
    right("OVERDUE", 7),
];

/// Cases in server order: earliest deadline first.
pub fn grid(look: &ViewContext<'_>, filter: &str) -> Grid {
    let page = &look.model.cases;
    let rows = page.cases.iter().map(|case| {
        let cells = vec![
            cell(&customer(case)),
            cell(&case.title),
            next_date(look, case),
            owner(look, case),
            optional_text_cell(case.step.as_deref()),
            ranked_cell(look.since(&case.opened_at), |ms| look.format_duration(ms)),
            optional_text_cell(text::non_empty(&case.subject)),
        ];
        // The filter also matches the case's kind, fields, customer, owner and callback number.
        let people = [case.customer.as_deref(), case.owner.as_deref(), case.call_back_to.as_deref()];
        let people = people.into_iter().flatten();
        let fields = case.fields.values().map(String::as_str);
        let also = [case.kind.as_str()].into_iter().chain(people).chain(fields);
        let also: Vec<&str> = also.collect();
        row(TargetKind::Case, &case.id, cells).urgent(is_late(look, case)).with_alias(Some(&also.join(" ")))
    });
    let grid = Grid::new(&COLUMNS, rows.collect(), look.words);
    grid.filtered(filter).truncated(page.next.is_some())
}

/// The case's customer, by name if known.
fn customer(case: &Case) -> String {
    let number = case.call_back_to.as_deref().or(case.customer.as_deref());
    outsider(case.name.as_deref(), number.unwrap_or("-"))
}

/// True if an open case is past its due date or callback time.
fn is_late(look: &ViewContext<'_>, case: &Case) -> bool {
    let has_passed = |time: &Timestamp| look.since(time).is_some_and(|late| late > 0);
    let is_late = case.due_at.iter().chain(&case.call_back_at).any(has_passed);
    case.state != "closed" && (case.overdue || is_late)
}

/// The next deadline: the due date, or the callback time if that is earlier.
fn next_date(look: &ViewContext<'_>, case: &Case) -> Cell {
    let (due, call) = (case.due_at.as_deref(), case.call_back_at.as_deref());
    // UTC timestamps sort lexicographically.
    let is_call = call.is_some_and(|call| due.is_none_or(|due| call < due));
    let Some(time) = (if is_call { call } else { due }) else {
        return optional_text_cell(None);
    };
    let Some(late) = look.since(time) else {
        return optional_text_cell(None);
    };
    let left = look.until(time);
    let values = [("time", look.format_duration(left.unwrap_or(late)))];
    let said = match (left, is_call) {
        (Some(_), true) => look.format("call in {time}", &values),
        (Some(_), false) => look.format("in {time}", &values),
        (None, true) => look.format("call {time} late", &values),
        (None, false) => look.format("{time} late", &values),
    };
    let tone = match left {
        None => Tone::Bad,
        Some(left) if left < SOON_MS => Tone::Warn,
        Some(_) => Tone::Plain,
    };
    let rank = text::instant_ms(time).and_then(|ms| u64::try_from(ms).ok());
    cell(&said).tone(tone).with_sort_key(rank.unwrap_or(0))
}

fn owner(look: &ViewContext<'_>, case: &Case) -> Cell {
    match &case.owner {
        Some(owner) => cell(&owner_label(look.model, look.words, owner)),
        None => cell(look.translate("unassigned")).tone(Tone::Warn),
    }
}

/// A case owner's display name: an agent by name, `team:service` as "team service".
pub fn owner_label(model: &Model, words: &Translations, owner: &str) -> String {
    let label = match owner.split_once(':') {
        Some(("agent", id)) => short_name(model, id),
        Some(("team", name)) => format!("{} {name}", words.translate("team")),
        Some(("queue", name)) => format!("{} {name}", words.translate("queue")),
        _ => owner.to_owned(),
    };
    text::sanitise(&label).into_owned()
}

/// A case's display name.
pub fn name(model: &Model, id: &str) -> Option<String> {
    let case = model.find_case(id)?;
    Some(format!("{} ({})", customer(case), case.title))
}

/// Open, closed, or waiting on someone other than the owner.
fn state(look: &ViewContext<'_>, case: &Case) -> Cell {
    let tone = match case.state.as_str() {
        "closed" => Tone::Dim,
        "waiting" => Tone::Warn,
        _ => Tone::Plain,
    };
    cell(&look.scoped_state_label("case", &case.state)).tone(tone)
}

/// A one-line summary that links to the case.
pub fn line(look: &ViewContext<'_>, case: &Case) -> Line {
    let date = if case.state == "closed" { state(look, case) } else { next_date(look, case) };
    let (kind, told) = (text::fit(&text::sanitise(&case.title), 12), &date.text);
    let line = format!("{kind} {} {}", text::fit(told, 14), case.subject);
    styled(cell(line.trim_end()).tone(date.tone)).of(TargetKind::Case, &case.id)
}

/// A case with notes, calls and changes.
pub fn detail(look: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let Some(case) = look.model.case.as_deref().filter(|case| case.id == id) else {
        return Vec::new();
    };
    let moment = |time: &Option<Timestamp>| look.optional_time_cell(time.as_deref());
    let mut lines = vec![heading(&format!("{}: {}", case.title, customer(case)))];
    if !case.subject.is_empty() {
        lines.extend(wrapped(&case.subject));
    }
    let who = look.field("customer", cell(&customer(case)));
    lines.push(match &case.customer {
        Some(customer) => who.of(TargetKind::Customer, customer),
        None => who,
    });
    lines.extend([
        look.field("number", optional_text_cell(case.call_back_to.as_deref())),
        look.field("state", state(look, case)),
        look.field("next deadline", next_date(look, case)),
        look.field("due date", moment(&case.due_at)),
        look.field("callback due", moment(&case.call_back_at)),
        look.field("assigned to", owner(look, case)),
        look.field("step", optional_text_cell(case.step.as_deref())),
        look.field("step due", moment(&case.step_due_at)),
        look.field("opened", look.time_cell(&case.opened_at)),
    ]);
    if case.reopened > 0 {
        lines.push(look.field("reopened", number_cell(case.reopened)));
    }
    lines.extend(fields(look, case));
    lines.push(heading(look.translate("Notes")));
    for note in case.notes.iter().rev() {
        let by = note.by.as_deref().unwrap_or("-");
        lines.push(plain(&format!("{}  {by}", look.model.local_time(&note.at))));
        lines.extend(indented(&note.text));
    }
    lines.push(heading(look.translate("Related calls")));
    lines.extend(case.calls.iter().zip(1..).map(|(call, place)| {
        let call_of = if place == 1 { look.translate("first call") } else { look.translate("follow-up call") };
        plain(&format!("{call_of}  {call}")).of(TargetKind::Talk, call)
    }));
    let path = paths::versions(&Target::new(TargetKind::Case, id));
    lines.extend(changes(look, look.model.versions.for_path(&path)));
    lines
}

/// A case's fields, with their configured titles.
fn fields(look: &ViewContext<'_>, case: &Case) -> Vec<Line> {
    let mut kinds = look.model.case_kinds.iter();
    let kind = kinds.find(|kind| kind.name == case.kind);
    let title = |name: &String| {
        let mut fields = kind.into_iter().flat_map(|kind| &kind.fields);
        let known = fields.find(|field| field.name == *name);
        let title = known.map(|field| &field.title);
        text::sanitise(title.filter(|title| !title.is_empty()).unwrap_or(name)).into_owned()
    };
    let fields = case.fields.iter();
    let fields = fields.map(|(name, value)| field(&title(name), cell(value)));
    fields.collect()
}

pub fn indented(long: &str) -> Vec<Line> {
    let lines = long.lines().filter(|line| !line.trim().is_empty());
    let lines = lines.flat_map(|line| text::wrap(&text::sanitise(line), LINE_WIDTH));
    lines.map(|line| plain(&format!("    {line}"))).collect()
}

/// Change history of a customer or case, newest first.
pub fn changes(look: &ViewContext<'_>, versions: Option<&Vec<PastVersion>>) -> Vec<Line> {
    let versions = versions.map_or(&[][..], Vec::as_slice);
    if versions.is_empty() {
        return Vec::new();
    }
    let mut lines = vec![heading(look.translate("Change history"))];
    for version in versions.iter().take(limits::CHANGES_SHOWN) {
        let at = look.model.local_time(&version.from_at);
        lines.push(plain(&format!("{at}  {}", version.by.as_deref().unwrap_or("-"))));
        for change in &version.changes {
            let before = change.before.as_deref().unwrap_or("-");
            let since = change.since.as_deref().unwrap_or("-");
            lines.extend(indented(&format!("{}: {before} → {since}", change.name)));
        }
    }
    lines
}

/// Case counts for the last 30 days, by kind and by product.
pub fn causes(look: &ViewContext<'_>) -> Grid {
    let causes = &look.model.causes;
    let count_row = |count: &CaseCount, what: &str, none: &str| {
        let about = text::non_empty(&count.title).or(text::non_empty(&count.name)).unwrap_or(none);
        let late = Tone::Bad.when(count.overdue > 0);
        let cells = vec![
            cell(about),
            cell(what),
            number_cell(count.opened),
            number_cell(count.closed),
            number_cell(count.open),
            number_cell(count.overdue).tone(late),
        ];
        row(TargetKind::Cases, &count.name, cells).with_alias(Some(&count.name))
    };
    let none = look.translate("no product");
    let kinds = causes.kinds.iter();
    let kinds = kinds.map(|one| count_row(one, look.translate("type"), ""));
    let products = causes.products.iter();
    let products = products.map(|one| count_row(one, look.translate("product"), none));
    Grid::new(&CAUSES, kinds.chain(products).collect(), look.words)
}

pub fn agent_display_name(model: &Model, id: &str) -> String {
    let name = model.agent(id).and_then(|agent| agent.name.as_deref());
    agent_label(name, id)
}
