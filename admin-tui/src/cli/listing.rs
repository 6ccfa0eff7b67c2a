//! Filtering, sorting and watching of lists. `strowger queue|agent|call|cdr list` have dedicated filters; the others
//! match free text.

use std::cmp::Ordering;
use std::io::{self, IsTerminal};
use std::thread::sleep;

use serde_json::{Value, json};
use strowger_api::ops::{self, Request};

use super::Session;
use crate::error::{Exit, Failure};
use crate::limits;
use crate::render::{self, Shape, shape};
use crate::text::{natural_key, sanitise};

/// Sort and watch options.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct ListDisplayArgs {
    /// Sort by a column, such as STATE; -STATE sorts in descending order
    #[arg(long, value_name = "COLUMN", allow_hyphen_values = true)]
    pub sort: Option<String>,
    /// Refresh every two seconds until Ctrl-C
    #[arg(long)]
    pub watch: bool,
}

/// Options of a list without dedicated filters.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct GenericListArgs {
    /// Only rows containing this text
    #[arg(long, value_name = "TEXT")]
    pub find: Option<String>,
    #[command(flatten)]
    pub order: ListDisplayArgs,
}

/// Selects rows by time.
#[derive(Clone, Debug, clap::Args)]
pub struct TimeRange {
    /// Start time: today, yesterday, 2026-11-22, or 10m for ten minutes ago
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// End time (exclusive)
    #[arg(long, value_name = "TIME")]
    to: Option<String>,
}

impl TimeRange {
    pub fn query(&self) -> [(&'static str, Option<String>); 2] {
        let time = |text: &str| super::call::cdr::resolve_time(text, jiff::Timestamp::now());
        [("from", self.from.as_deref().map(time)), ("to", self.to.as_deref().map(time))]
    }
}

/// The states that a `--state` value matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateFilter(Vec<&'static str>);

/// Agent states, each with its console label if that differs.
const OF_AGENTS: [(&str, &str); 8] = [
    ("ready", "free"),
    ("offered", "ringing"),
    ("talking", "on_call"),
    ("held", ""),
    ("wrap_up", ""),
    ("paused", "not_ready"),
    ("no_phone", ""),
    ("signed_out", ""),
];

/// Call states, each with its console label if that differs.
const OF_CALLS: [(&str, &str); 12] = [
    ("queued", "waiting"),
    ("offered", "ringing"),
    ("ringing", ""),
    ("bridged", "talking"),
    ("held", ""),
    ("conference", ""),
    ("dialling", "calling"),
    ("menu", ""),
    ("announcing", ""),
    ("parked", ""),
    ("transferring", ""),
    ("clearing", "ending"),
];

fn agent_state(typed: &str) -> Result<StateFilter, String> {
    states(&OF_AGENTS, typed)
}

fn call_state(typed: &str) -> Result<StateFilter, String> {
    states(&OF_CALLS, typed)
}

/// Parses a state by API name or console label, ignoring case and separator style.
fn states(all: &[(&'static str, &'static str)], typed: &str) -> Result<StateFilter, String> {
    let wanted = typed.trim().to_lowercase().replace(['-', ' '], "_");
    let meant = all.iter().filter(|(word, shown)| *word == wanted || *shown == wanted);
    let meant: Vec<&str> = meant.map(|(word, _)| *word).collect();
    if meant.is_empty() || wanted.is_empty() {
        let words: Vec<&str> = all.iter().map(|(word, _)| *word).collect();
        return Err(format!("use one of {}", words.join(", ")));
    }
    Ok(StateFilter(meant))
}

impl StateFilter {
    /// Whether the item is in one of these states.
    fn has(&self, item: &Value) -> bool {
        item["state"].as_str().is_some_and(|own| self.0.contains(&own))
    }
}

/// Selects agents.
#[derive(Debug, clap::Args)]
pub struct AgentListArgs {
    /// Filter by queue name or prefix
    #[arg(long, value_name = "NAME")]
    pub queue: Option<String>,
    /// Filter by team
    #[arg(long, value_name = "NAME")]
    pub team: Option<String>,
    /// Filter by state, such as ready or talking
    #[arg(long, value_name = "STATE", value_parser = agent_state)]
    pub state: Option<StateFilter>,
    #[command(flatten)]
    pub order: ListDisplayArgs,
}

/// Selects live calls.
#[derive(Debug, clap::Args)]
pub struct CallListArgs {
    /// Filter by queue name or prefix
    #[arg(long, value_name = "NAME")]
    pub queue: Option<String>,
    /// Filter by agent ID, name or prefix
    #[arg(long, value_name = "AGENT")]
    pub agent: Option<String>,
    /// Filter by state, such as queued or bridged
    #[arg(long, value_name = "STATE", value_parser = call_state)]
    pub state: Option<StateFilter>,
    /// Filter by calling or called number
    #[arg(long, value_name = "N")]
    pub number: Option<String>,
    /// Filter by client
    #[arg(long, value_name = "NAME")]
    pub client: Option<String>,
    #[command(flatten)]
    pub order: ListDisplayArgs,
}

pub fn agents(session: &Session, asked: &AgentListArgs) -> Result<Exit, Failure> {
    let is_meant = |one: &Value| {
        let team = one["team"].as_str().unwrap_or_default();
        asked.team.as_ref().is_none_or(|name| name.eq_ignore_ascii_case(team))
            && asked.state.as_ref().is_none_or(|state| state.has(one))
    };
    let mut order = asked.order.clone();
    if session.output == render::Output::Table && render::terminal_width().is_some() {
        order.sort.get_or_insert_with(|| "id".to_owned());
    }
    let request = ops::agent_list().params(&[("queue", asked.queue.clone())]);
    list(session, (request.target(), &shape::AGENT), &order, is_meant)
}

pub fn calls(session: &Session, asked: &CallListArgs) -> Result<Exit, Failure> {
    let is_meant = |one: &Value| {
        let has = |number: &String| {
            let now = [&one["now_from"]["number"], &one["now_to"]["number"]];
            let mut ends = [&one["from"], &one["to"]].into_iter().chain(now);
            ends.any(|end| end.as_str().is_some_and(|own| same(own, number)))
        };
        let is_in = asked.state.as_ref().is_none_or(|state| state.has(one));
        is_in && asked.number.as_ref().is_none_or(has)
    };
    // The server resolves names and prefixes.
    let query = [("queue", asked.queue.clone()), ("agent", asked.agent.clone()), ("client", asked.client.clone())];
    list(session, (ops::call_list().params(&query).target(), &shape::CALL), &asked.order, is_meant)
}

/// Prints the list at an API path, filtered by `--find`.
pub fn list_generic(session: &Session, list_at: (&str, &Shape), asked: &GenericListArgs) -> Result<Exit, Failure> {
    let wanted = asked.find.as_ref().map(|text| text.to_lowercase());
    let is_meant = |one: &Value| wanted.as_ref().is_none_or(|text| stands_in(one, text));
    list(session, list_at, &asked.order, is_meant)
}

/// A paginated list request.
pub struct PagedList<'a> {
    /// The request, with its filters.
    pub request: Request<Vec<Value>>,
    /// The row field used as the `after` cursor.
    pub cursor: &'a str,
    /// Cursor to start after.
    pub after: Option<String>,
    /// Maximum number of rows.
    pub limit: Option<usize>,
}

/// Prints a paginated list, and warns if it was truncated.
pub fn print_paged(session: &Session, list: PagedList<'_>, shape: &Shape) -> Result<Exit, Failure> {
    let most = list.limit.unwrap_or(limits::RECORDS_USUAL);
    let cursor = |rows: &[Value]| {
        let field = &rows.last()?[list.cursor];
        Some(field.as_str().map_or_else(|| field.to_string(), str::to_owned))
    };
    let mut rows: Vec<Value> = Vec::new();
    let has_more = loop {
        // Request one extra row to detect truncation.
        let part = (most - rows.len()).min(limits::RECORDS_PAGE - 1) + 1;
        let after = cursor(&rows).or_else(|| list.after.clone());
        let request = list.request.clone().params(&[("after", after)]);
        let page = session.client.call(request.param("limit", part))?;
        let is_last = page.len() < part;
        rows.extend(page);
        if is_last || rows.len() > most {
            break rows.len() > most;
        }
    };
    rows.truncate(most);
    let next = cursor(&rows).filter(|_| has_more);
    session.localise(shape, &mut rows);
    let exit = session.rows(shape, &rows);
    if let Some(next) = next {
        let next = format!("next page: --after {}; use --limit N for more", sanitise(&next));
        warn_truncated(session.output, list.limit, &next);
    }
    exit
}

/// Warns on stderr that a list was truncated, and how to get the rest. CSV and JSON output with an explicit limit gets
/// no warning.
pub fn warn_truncated(output: render::Output, limit: Option<usize>, next: &str) {
    let most = limit.unwrap_or(limits::RECORDS_USUAL);
    match (output, limit) {
        (render::Output::Table, _) | (render::Output::Csv, None) => {
            eprintln!("showing the first {most}; {next}");
        }
        (render::Output::Json, None) => {
            let more = json!({ "more": { "listed": most, "next": next } });
            eprint!("{}", render::json_line(&more));
        }
        (render::Output::Csv | render::Output::Json, Some(_)) => {}
    }
}

/// Whether any nested value contains `text`, which must be lower case.
fn stands_in(value: &Value, text: &str) -> bool {
    match value {
        Value::Null => false,
        Value::String(own) => own.to_lowercase().contains(text),
        Value::Bool(_) | Value::Number(_) => value.to_string().contains(text),
        Value::Array(parts) => parts.iter().any(|one| stands_in(one, text)),
        Value::Object(fields) => fields.values().any(|one| stands_in(one, text)),
    }
}

/// Whether two numbers match, allowing one to omit the country or area code.
fn same(one: &str, other: &str) -> bool {
    let bare = |number: &str| {
        let digits: String = number.chars().filter(|one| !" -/()".contains(*one)).collect();
        digits.trim_start_matches(['+', '0']).to_owned()
    };
    let (one, other) = (bare(one), bare(other));
    !one.is_empty() && !other.is_empty() && (one.ends_with(&other) || other.ends_with(&one))
}

pub(crate) fn list(
    session: &Session,
    (path, shape): (&str, &Shape),
    order: &ListDisplayArgs,
    is_meant: impl Fn(&Value) -> bool,
) -> Result<Exit, Failure> {
    order.check(shape)?;
    print_or_watch(order, || {
        let mut items: Vec<Value> = session.client.get(path)?;
        items.retain(&is_meant);
        sort_names(session.output, shape, &mut items);
        order.apply(shape, &mut items);
        session.localise(shape, &mut items);
        Ok(text_of(session.output, (path, shape), &items))
    })
}

/// Renders a list. An empty phone list points to `registration list`, which is often what the user wants.
fn text_of(output: render::Output, (path, shape): (&str, &Shape), items: &[Value]) -> String {
    let text = render::list(output, shape, items);
    if path == ops::phone_list::OPERATION.path && items.is_empty() && output == render::Output::Table {
        return format!(
            "{text}only provisioned phones are listed; `strowger registration list` shows all registered phones\n"
        );
    }
    text
}

/// Prints the text once, or repeatedly with `--watch`. A failed refresh does not end the watch, since another node may
/// serve the next one.
pub fn print_or_watch(
    order: &ListDisplayArgs,
    mut text: impl FnMut() -> Result<String, Failure>,
) -> Result<Exit, Failure> {
    let first = text()?;
    if !order.watch {
        return super::print(&first);
    }
    let is_screen = io::stdout().is_terminal();
    let mut next = Ok(first);
    loop {
        let text_now = match &next {
            Ok(text) => text.clone(),
            Err(failure) => render::failure(render::Output::Table, failure),
        };
        // Clear the screen and home the cursor.
        let before = if is_screen { "\u{1b}[H\u{1b}[2J" } else { "" };
        let printed = render::write_stdout(&format!("{before}{text_now}"));
        if printed.is_err() {
            // The pipe was closed, for example by `| head`.
            return Ok(Exit::Done);
        }
        sleep(limits::WATCH_PAUSE);
        next = text();
    }
}

impl ListDisplayArgs {
    /// The sort field (`None` for an unknown column), and whether the order is descending.
    fn field(&self, shape: &Shape) -> Option<(Option<&'static str>, bool)> {
        let wanted = self.sort.as_deref()?;
        let (wanted, is_reverse) = match wanted.strip_prefix('-') {
            Some(wanted) => (wanted, true),
            None => (wanted, false),
        };
        let mut columns = shape.table.iter().chain(shape.sort_aliases);
        let column = columns.find(|(head, _)| head.eq_ignore_ascii_case(wanted));
        let mut fields = shape.csv.iter();
        let field = column.map(|(_, field)| *field);
        let field = field.or_else(|| fields.find(|field| **field == wanted).copied());
        Some((field, is_reverse))
    }

    /// Rejects an unknown sort column.
    pub fn check(&self, shape: &Shape) -> Result<(), Failure> {
        let Some((None, _)) = self.field(shape) else {
            return Ok(());
        };
        let heads: Vec<&str> = shape.table.iter().map(|(head, _)| *head).collect();
        Err(Failure::usage(
            format!("unknown sort column \"{}\"", self.sort.as_deref().unwrap_or_default()),
            format!("use one of {}", heads.join(", ")),
        ))
    }

    /// Stable sort, with nulls last.
    pub fn apply(&self, shape: &Shape, items: &mut [Value]) {
        let Some((Some(field), is_reverse)) = self.field(shape) else {
            return;
        };
        items.sort_by(|one, other| {
            let (one, other) = (&one[field], &other[field]);
            let order = compare(one, other);
            one.is_null().cmp(&other.is_null()).then(if is_reverse { order.reverse() } else { order })
        });
    }
}

/// Converts a table's lexicographic order to natural order. Any other order is meaningful and is preserved.
pub fn sort_names(output: render::Output, shape: &Shape, items: &mut [Value]) {
    let Some(&(_, field)) = shape.table.first() else {
        return;
    };
    if output == render::Output::Table
        && ["name", "id", "extension", "queue", "agent", "campaign"].contains(&field)
        && items.iter().map(|item| item[field].as_str()).is_sorted()
    {
        items.sort_by_cached_key(|item| item[field].as_str().map(natural_key));
    }
}

fn compare(one: &Value, other: &Value) -> Ordering {
    match (one.as_f64(), other.as_f64()) {
        (Some(one), Some(other)) => one.total_cmp(&other),
        _ => match (one.as_str(), other.as_str()) {
            (Some(one), Some(other)) => natural_key(one).cmp(&natural_key(other)),
            _ => one.to_string().cmp(&other.to_string()),
        },
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn tables_list_names_in_natural_order() {
        let rows = |names: [&str; 3]| names.map(|name| json!({"name": name}));
        for (output, before, after) in [
            (render::Output::Table, ["q1", "q10", "q2"], ["q1", "q2", "q10"]),
            (render::Output::Table, ["q2", "q10", "q1"], ["q2", "q10", "q1"]),
            (render::Output::Json, ["q1", "q10", "q2"], ["q1", "q10", "q2"]),
        ] {
            let mut items = rows(before);
            sort_names(output, &shape::QUEUE, &mut items);
            assert_eq!(items, rows(after));
        }
    }

    #[test]
    fn lists_are_sorted_by_the_column_that_people_see() {
        let queues = [("a", json!(3)), ("b", json!(null)), ("c", json!(20))];
        let queues = queues.map(|(name, wait)| json!({"name": name, "longest_wait_ms": wait}));
        for (sort, wanted) in [("longest", "acb"), ("-LONGEST", "cab"), ("longest_wait_ms", "acb"), ("-queue", "cba")] {
            let order = ListDisplayArgs { sort: Some(sort.to_owned()), watch: false };
            order.check(&shape::QUEUE).expect("known column");
            let mut items = queues.to_vec();
            order.apply(&shape::QUEUE, &mut items);
            let names: Vec<&str> = items.iter().filter_map(|one| one["name"].as_str()).collect();
            assert_eq!(names.concat(), wanted, "{sort}");
        }
        let order = ListDisplayArgs { sort: Some("colour".to_owned()), watch: false };
        assert!(order.check(&shape::QUEUE).is_err());
    }

    #[test]
    fn sort_accepts_heading_aliases() {
        for sort in ["POSITION", "PLACE"] {
            let order = ListDisplayArgs { sort: Some(sort.to_owned()), watch: false };
            assert_eq!(order.field(&shape::CALL), Some((Some("position"), false)));
        }
    }

    #[test]
    fn empty_list_of_phones_names_that_of_registrations() {
        let text = |output, items: &[Value]| text_of(output, ("/v1/phones", &shape::PHONE), items);
        let none = text(render::Output::Table, &[]);
        assert!(none.contains("`strowger registration list`"), "{none}");
        assert_eq!(text(render::Output::Json, &[]), "[]\n");
        let some = text(render::Output::Table, &[json!({"mac": "0015651234ab"})]);
        assert!(!some.contains("registration"), "{some}");
    }

    #[test]
    fn states_are_named_as_lists_and_screens_do() {
        let found = |state: Result<StateFilter, String>| state.map(|state| state.0.join(" "));
        for (typed, wanted) in [
            ("signed_out", "signed_out"),
            ("signed-out", "signed_out"),
            ("Wrap-up", "wrap_up"),
            ("ringing", "offered"),
            ("Not ready", "paused"),
            ("on-call", "talking"),
        ] {
            assert_eq!(found(agent_state(typed)).as_deref(), Ok(wanted), "{typed}");
        }
        let of_call = found(call_state("ringing"));
        assert_eq!(of_call.as_deref(), Ok("offered ringing"));
        for wrong in ["talkin", "", "bridged"] {
            let refused = found(agent_state(wrong)).expect_err("invalid state");
            assert!(refused.contains("no_phone, signed_out"), "{refused}");
        }
    }

    #[test]
    fn rows_are_found_by_any_text_in_them() {
        let hosts = json!([{"address": "192.0.2.5"}]);
        let trunk = json!({"name": "Telco", "channels": 30, "hosts": hosts, "why": null});
        for (text, is_there) in [
            ("telco", true),
            ("30", true),
            ("2.5", true),
            // Field names and nulls are not searched.
            ("address", false),
            ("null", false),
        ] {
            assert_eq!(stands_in(&trunk, text), is_there, "{text}");
        }
    }

    #[test]
    fn numbers_are_the_same_with_and_without_codes() {
        for (one, other, is_same) in [
            ("+4930123450", "030 123450", true),
            ("030123450", "123450", true),
            ("1001", "1001", true),
            ("1001", "1002", false),
            ("", "1002", false),
        ] {
            assert_eq!(same(one, other), is_same, "{one} {other}");
        }
    }
}
