//! `strowger case …`: complaints, repairs and other customer requests.

use serde_json::{Value, json};
use strowger_api::{CaseKind, CaseRequest, ops};

use super::case_import::{self, CaseImportArgs};
use super::export::{self, ExportArgs};
use super::record::{assignment, history};
use crate::cli::call::cdr::resolve_time;
use crate::cli::listing::{ListDisplayArgs, TimeRange, print_or_watch, warn_truncated};
use crate::cli::{Session, command_id};
use crate::error::{Exit, Failure};
use crate::limits;
use crate::render::{self, Output, shape};
use crate::sheet::{Column, Kind as Form, Layout, Sheet};

/// Default row limit of `case list`.
const LISTED: usize = 100;

/// Export columns common to all cases: heading, width, field and format.
const COLUMNS: [(&str, u8, &str, Form); 15] = [
    ("Case", 22, "id", Form::Text),
    ("Kind", 14, "title", Form::Text),
    ("Subject", 40, "subject", Form::Text),
    ("State", 10, "state", Form::Text),
    ("Owner", 16, "owner", Form::Text),
    ("Step", 16, "step", Form::Text),
    ("Opened", 19, "opened_at", Form::Time),
    ("Due", 19, "due_at", Form::Time),
    ("Call back", 19, "call_back_at", Form::Time),
    ("Closed", 19, "closed_at", Form::Time),
    ("Opened again", 12, "reopened", Form::Number),
    ("Customer", 14, "customer", Form::Text),
    ("Name", 20, "name", Form::Text),
    ("Number", 18, "call_back_to", Form::Text),
    ("Client", 14, "client", Form::Text),
];

/// Case subcommands.
#[derive(Debug, clap::Subcommand)]
pub enum CaseVerb {
    /// List unresolved cases, earliest due first
    List {
        #[command(flatten)]
        wanted: ListArgs,
        #[command(flatten)]
        order: ListDisplayArgs,
    },
    /// Open a case
    #[command(name = "add", alias = "open")]
    Open(Box<OpenArgs>),
    /// Reassign a case
    Assign {
        /// Case ID
        id: String,
        /// New owner: an agent, team:NAME or queue:NAME
        owner: String,
    },
    /// Move a case to its next step, or to a named step
    Step {
        /// Case ID
        id: String,
        /// Step title; defaults to the next step
        title: Option<String>,
    },
    /// Close a case
    Close {
        /// Case ID
        id: String,
        /// Resolution note
        #[arg(long, value_name = "TEXT")]
        note: Option<String>,
    },
    /// Reopen a case, renewing a past due date
    Reopen {
        /// Case ID
        id: String,
        /// Reason for reopening
        #[arg(long, value_name = "TEXT")]
        note: Option<String>,
    },
    /// Add a note to a case
    Note {
        /// Case ID
        id: String,
        /// Note text
        #[arg(required = true)]
        text: Vec<String>,
    },
    /// Edit a case: `subject`, `state`, `due`, `call_back`, `customer` or a field of its case type
    #[command(name = "set", alias = "edit")]
    Edit {
        /// Case ID
        id: String,
        /// Update only if the current version matches
        #[arg(long, value_name = "N")]
        version: Option<u64>,
        /// Fields to set; an empty value removes a field
        #[arg(value_name = "KEY=VALUE", required = true)]
        changes: Vec<String>,
    },
    /// Show a case's change history
    History {
        /// Case ID
        id: String,
        /// Show the case as of this time: 2026-11-22, "2026-11-22 09:00", or 10m for ten minutes ago
        #[arg(long, value_name = "TIME", conflicts_with_all = ["from", "to"])]
        at: Option<String>,
        #[command(flatten)]
        period: TimeRange,
    },
    /// Count cases by group, for example by product
    Count(CountArgs),
    /// Import cases from a file with the columns `kind`, `subject`, `customer`, `number`, `client`, `owner`, `due`,
    /// `call_back`, `note` and any case type fields. Rejected rows go to a separate file and cause exit code 1
    Import(CaseImportArgs),
    /// Export all matching cases to .xlsx or .csv; takes the same filters as `case list`
    Export {
        #[command(flatten)]
        asked: ExportArgs,
        #[command(flatten)]
        wanted: ListArgs,
    },
    /// List case types with their deadlines, steps and fields
    #[command(visible_alias = "types")]
    Kinds,
}

/// Selects cases.
#[derive(Debug, clap::Args)]
pub struct ListArgs {
    /// Only cases of the token's agent, including their team and queues
    #[arg(long)]
    mine: bool,
    /// Filter by owner: an agent, team:NAME, queue:NAME or `nobody`
    #[arg(long, value_name = "OWNER", conflicts_with = "mine")]
    owner: Option<String>,
    /// Filter by case type, such as complaint
    #[arg(long, value_name = "TYPE")]
    kind: Option<String>,
    /// Filter by state
    #[arg(long, value_name = "STATE", value_parser = ["open", "waiting", "closed", "all"])]
    state: Option<String>,
    /// Filter by customer ID, number or name
    #[arg(long, value_name = "CUSTOMER")]
    customer: Option<String>,
    /// Only overdue cases
    #[arg(long)]
    overdue: bool,
    /// Filter by client
    #[arg(long, value_name = "NAME")]
    client: Option<String>,
    /// Maximum rows (default 100; unlimited for exports)
    #[arg(long, value_name = "N")]
    limit: Option<usize>,
}

/// A new case.
#[derive(Debug, clap::Args)]
pub struct OpenArgs {
    /// Case type, such as complaint
    kind: String,
    /// One-line subject
    subject: Vec<String>,
    /// Customer ID or number
    #[arg(long, value_name = "CUSTOMER")]
    customer: Option<String>,
    /// Originating call, which supplies the customer and number
    #[arg(long, value_name = "CALL")]
    call: Option<String>,
    /// Callback number, if the customer is unknown
    #[arg(long, value_name = "NUMBER")]
    number: Option<String>,
    /// Client name
    #[arg(long, value_name = "NAME")]
    client: Option<String>,
    /// Owner: an agent, team:NAME or queue:NAME; the case type sets the default
    #[arg(long, value_name = "OWNER")]
    owner: Option<String>,
    /// Due date: 2026-11-24, "2026-11-24 12:00" or "3 days"; the case type sets the default
    #[arg(long, value_name = "TIME")]
    due: Option<String>,
    /// Promised callback time, or `now`
    #[arg(long, value_name = "TIME")]
    call_back: Option<String>,
    /// Initial note
    #[arg(long, value_name = "TEXT")]
    note: Option<String>,
    /// Case type field, such as product=WM-7; repeatable
    #[arg(long = "field", value_name = "KEY=VALUE")]
    fields: Vec<String>,
}

/// Arguments of `case count`.
#[derive(Debug, clap::Args)]
pub struct CountArgs {
    /// Field to group by
    #[arg(long, value_name = "FIELD", default_value = "kind",
        value_parser = ["kind", "product", "owner", "client"])]
    by: String,
    /// Start time: 2026-11-22, "2026-11-22 09:00", or 7d for a week ago; defaults to 30 days ago
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// End time; defaults to now
    #[arg(long, value_name = "TIME")]
    to: Option<String>,
    /// Break down by day
    #[arg(long)]
    days: bool,
}

pub fn run(session: &Session, verb: CaseVerb) -> Result<Exit, Failure> {
    let wish = || CaseRequest { command: Some(command_id()), ..CaseRequest::default() };
    let change = |id: &str, wish: &CaseRequest| {
        let case = session.client.send(ops::case_edit(id).json(), wish)?;
        one(session, case)
    };
    let set_state = |id: &str, state: &str, note| {
        let state = Some(state.to_owned());
        let wish = CaseRequest { state, note, ..wish() };
        change(id, &wish)
    };
    match verb {
        CaseVerb::List { wanted, order } => list(session, &wanted, &order),
        CaseVerb::Open(asked) => open(session, *asked, wish()),
        CaseVerb::Assign { id, owner } => {
            let owner = Some(owner);
            change(&id, &CaseRequest { owner, ..wish() })
        }
        CaseVerb::Step { id, title } => {
            // An empty title selects the next step.
            let step = Some(title.unwrap_or_default());
            change(&id, &CaseRequest { step, ..wish() })
        }
        CaseVerb::Close { id, note } => set_state(&id, "closed", note),
        CaseVerb::Reopen { id, note } => set_state(&id, "open", note),
        CaseVerb::Note { id, text } => {
            let note = Some(text.join(" "));
            change(&id, &CaseRequest { note, ..wish() })
        }
        CaseVerb::Edit { id, version, changes } => {
            let wish = CaseRequest { version, ..wish() };
            change(&id, &edited(wish, &changes)?)
        }
        CaseVerb::History { id, at, period } => history(session, ops::case_history(&id).params(&period.query()), at),
        CaseVerb::Count(asked) => count(session, asked),
        CaseVerb::Import(asked) => case_import::run(session, &asked),
        CaseVerb::Export { asked, wanted } => export(session, &asked, &wanted),
        CaseVerb::Kinds => kinds(session),
    }
}

fn edited(mut wish: CaseRequest, changes: &[String]) -> Result<CaseRequest, Failure> {
    for change in changes {
        let (key, text) = assignment(change, "product=WM-7")?;
        let own = match key {
            "subject" => &mut wish.subject,
            "state" => &mut wish.state,
            "due" => &mut wish.due,
            "call_back" => &mut wish.call_back,
            "customer" => &mut wish.customer,
            "owner" => &mut wish.owner,
            field => {
                let filled = Some(text.to_owned()).filter(|text| !text.is_empty());
                wish.fields.insert(field.to_owned(), filled);
                continue;
            }
        };
        *own = Some(text.to_owned());
    }
    Ok(wish)
}

fn open(session: &Session, asked: OpenArgs, wish: CaseRequest) -> Result<Exit, Failure> {
    let mut wish = CaseRequest {
        kind: Some(asked.kind),
        subject: Some(asked.subject.join(" ")),
        customer: asked.customer,
        call: asked.call,
        number: asked.number,
        client: asked.client,
        owner: asked.owner,
        due: asked.due,
        call_back: asked.call_back,
        note: asked.note,
        ..wish
    };
    for field in &asked.fields {
        let (key, text) = assignment(field, "product=WM-7")?;
        wish.fields.insert(key.to_owned(), Some(text.to_owned()));
    }
    one(session, session.client.send(ops::case_open().json(), &wish)?)
}

/// Prints a case. In table output, its notes and actions follow as tables.
pub fn one(session: &Session, mut case: Value) -> Result<Exit, Failure> {
    let mut tables = Vec::new();
    if let Some(fields) = case.as_object_mut()
        && session.output == Output::Table
    {
        fields.retain(|_, value| value.as_array().is_none_or(|all| !all.is_empty()));
        for (name, shape) in
            [("notes", &shape::CASE_NOTE), ("appointments", &shape::APPOINTMENT), ("actions", &shape::CASE_ACTION)]
        {
            if let Some(Value::Array(mut rows)) = fields.remove(name) {
                session.localise(shape, &mut rows);
                tables.push(format!("\n{name}\n{}", render::list(session.output, shape, &rows)));
            }
        }
    }
    session.one(&shape::CASE, &case)?;
    for table in tables {
        session.print(&table)?;
    }
    Ok(Exit::Done)
}

/// Calls `visit` for up to `limit` matching cases. Returns the next cursor if more remain.
fn each(
    session: &Session,
    asked: &ListArgs,
    most: usize,
    mut take: impl FnMut(Value) -> Result<(), Failure>,
) -> Result<Option<String>, Failure> {
    let yes = |flag: bool| flag.then(|| "true".to_owned());
    let (mut count, mut after) = (0, None);
    // A short page need not be the last, because the server caps the cases scanned per request.
    while count < most {
        let part = (most - count).min(limits::RECORDS_PAGE);
        let query = [
            ("mine", yes(asked.mine)),
            ("owner", asked.owner.clone()),
            ("kind", asked.kind.clone()),
            ("state", asked.state.clone()),
            ("customer", asked.customer.clone()),
            ("overdue", yes(asked.overdue)),
            ("client", asked.client.clone()),
            ("limit", Some(part.to_string())),
            ("after", after),
        ];
        let page = session.client.call(ops::case_list().params(&query))?;
        count += page.cases.len();
        for case in &page.cases {
            take(serde_json::to_value(case).unwrap_or(Value::Null))?;
        }
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    Ok(after)
}

fn list(session: &Session, asked: &ListArgs, order: &ListDisplayArgs) -> Result<Exit, Failure> {
    order.check(&shape::CASE)?;
    print_or_watch(order, || {
        let mut cases: Vec<Value> = Vec::new();
        let after = each(session, asked, asked.limit.unwrap_or(LISTED), |case| {
            cases.push(case);
            Ok(())
        })?;
        order.apply(&shape::CASE, &mut cases);
        session.localise(&shape::CASE, &mut cases);
        let mut text = render::list(session.output, &shape::CASE, &cases);
        if after.is_some() && session.output == Output::Table {
            text.push_str("more results available: use --limit\n");
        } else if after.is_some() {
            warn_truncated(session.output, asked.limit, "use --limit N for more");
        }
        Ok(text)
    })
}

/// Exports cases with the fields of all case types.
fn export(session: &Session, asked: &ExportArgs, wanted: &ListArgs) -> Result<Exit, Failure> {
    let kinds = session.client.call(ops::case_kinds())?;
    let zone = session.zone();
    let mut sheet = Sheet::with_layout(&asked.file, asked.separator, &zone, layout(&kinds))?;
    let mut count: u64 = 0;
    let most = wanted.limit.unwrap_or(usize::MAX);
    each(session, wanted, most, |case| {
        count += 1;
        sheet.add(&flat(case))
    })?;
    sheet.finish()?;
    export::print_summary(session, &asked.file, count, &zone)
}

/// Export columns: the common ones, then the case type fields. Several types may share a field.
fn layout(kinds: &[CaseKind]) -> Layout {
    let mut columns = Vec::from(COLUMNS.map(Column::new));
    for field in kinds.iter().flat_map(|kind| &kind.fields) {
        let name = place_of(&field.name);
        let form = match field.form.as_str() {
            "number" | "money" => Form::Decimal,
            _ => Form::Lines,
        };
        if columns.iter().all(|one| one.field != name) {
            columns.push(Column::new((&field.title, 18, &name, form)));
        }
    }
    Layout { name: "Cases".to_owned(), columns }
}

/// Row key for a case type field, prefixed so that it cannot collide with a built-in field.
fn place_of(field: &str) -> String {
    format!("fields.{field}")
}

/// Flattens a case into an export row.
fn flat(mut case: Value) -> Value {
    let fields = case.as_object_mut().and_then(|case| case.remove("fields"));
    if let Some(Value::Object(fields)) = fields {
        for (name, text) in fields {
            case[place_of(&name)] = text;
        }
    }
    case
}

fn count(session: &Session, asked: CountArgs) -> Result<Exit, Failure> {
    let time = |text: Option<String>| text.map(|text| resolve_time(&text, jiff::Timestamp::now()));
    let query = [("by", Some(asked.by)), ("from", time(asked.from)), ("to", time(asked.to))];
    let counts = session.client.call(ops::case_count().params(&query))?;
    if session.output == Output::Json {
        return session.print(&render::json(&json!(counts)));
    }
    let name = |title: &str| crate::text::non_empty(title).unwrap_or("-").to_owned();
    if asked.days {
        let rows = counts.rows.iter().flat_map(|row| {
            let days = row.days.iter();
            days.map(move |day| {
                json!({"day": day.day, "name": row.name, "title": name(&row.title),
                    "opened": day.opened, "closed": day.closed})
            })
        });
        let mut rows: Vec<Value> = rows.collect();
        rows.sort_by_key(|row| row["day"].as_str().unwrap_or_default().to_owned());
        let text = render::list(session.output, &shape::CASE_DAY, &rows);
        return session.print(&text);
    }
    let rows = counts.rows.iter().map(|row| {
        json!({"name": row.name, "title": name(&row.title), "open": row.open,
            "overdue": row.overdue, "opened": row.opened, "closed": row.closed})
    });
    let rows: Vec<Value> = rows.collect();
    session.rows(&shape::CASE_COUNT, &rows)
}

fn kinds(session: &Session) -> Result<Exit, Failure> {
    let kinds = session.client.call(ops::case_kinds())?;
    if session.output == Output::Json {
        return session.print(&render::json(&json!(kinds)));
    }
    let rows = kinds.iter().map(|kind| {
        let steps: Vec<&str> = kind.steps.iter().map(|step| step.title.as_str()).collect();
        let fields: Vec<&str> = kind.fields.iter().map(|field| field.name.as_str()).collect();
        json!({"name": kind.name, "title": kind.title, "due": kind.due, "owner": kind.owner,
            "steps": steps.join(", "), "fields": fields.join(", ")})
    });
    let rows: Vec<Value> = rows.collect();
    session.rows(&shape::CASE_KIND, &rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_parts_of_a_case_or_fields_of_its_kind() {
        let changes = ["due=3 days", "product=WM-7", "serial=", "call_back="];
        let changes = changes.map(str::to_owned);
        let wish = edited(CaseRequest::default(), &changes).expect("valid changes");
        assert_eq!(wish.due.as_deref(), Some("3 days"));
        assert_eq!(wish.call_back.as_deref(), Some(""));
        assert_eq!(wish.fields["product"].as_deref(), Some("WM-7"));
        assert_eq!(wish.fields["serial"], None, "an empty value removes the field");
        assert!(edited(CaseRequest::default(), &["due".to_owned()]).is_err());
    }
}
