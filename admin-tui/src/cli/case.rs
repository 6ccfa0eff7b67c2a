//! `strowger case …`: complaints, repairs and other things for which customers wait.

use serde_json::{Value, json};
use strowger_api::{CaseCounts, CaseKind, CasePage, CaseWish};

use super::case_import::{self, CaseTable};
use super::cdr::moment;
use super::customer::with_query;
use super::export::{self, ExportArgs};
use super::listing::{Order, shown, tell_of_cut};
use super::record::history;
use super::{Session, command_id};
use crate::client::{Verb, segment};
use crate::error::{Exit, Failure};
use crate::limits;
use crate::render::{self, Output, shape};
use crate::sheet::{Column, Kind as Form, Layout, Sheet};

/// Cases that a list shows unless it is asked for more.
const LISTED: usize = 100;

/// The columns that each case has in a file: heading, width, field and form.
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

/// Verbs of cases.
#[derive(Debug, clap::Subcommand)]
pub enum CaseVerb {
    /// List those that are not closed, the earliest dates first
    List {
        /// The cases.
        #[command(flatten)]
        wanted: ListArgs,
        /// Order and time.
        #[command(flatten)]
        order: Order,
    },
    /// Show one with its notes
    Show {
        /// The case, as the list names it under CASE
        id: String,
    },
    /// Open a case
    Open(Box<OpenArgs>),
    /// Give a case to another owner
    Assign {
        /// The case
        id: String,
        /// The new owner: an agent, or team:NAME or queue:NAME
        owner: String,
    },
    /// Go on to the next step of a case, or to another one
    Step {
        /// The case
        id: String,
        /// The title of the step; the next one unless given
        title: Option<String>,
    },
    /// Close a case
    Close {
        /// The case
        id: String,
        /// How it ended
        #[arg(long, value_name = "TEXT")]
        note: Option<String>,
    },
    /// Open a closed case again, with a new date
    Reopen {
        /// The case
        id: String,
        /// Why
        #[arg(long, value_name = "TEXT")]
        note: Option<String>,
    },
    /// Add a note to a case
    Note {
        /// The case
        id: String,
        /// The note
        #[arg(required = true)]
        text: Vec<String>,
    },
    /// Change a case: subject, state, due, call_back, customer; other keys are fields of its kind
    Edit {
        /// The case
        id: String,
        /// Change it only if it has this version
        #[arg(long, value_name = "N")]
        version: Option<u64>,
        /// Texts to set; an empty value removes a field
        #[arg(value_name = "KEY=VALUE", required = true)]
        changes: Vec<String>,
    },
    /// Show what was changed about a case, when and by whom
    History {
        /// The case
        id: String,
        /// The case as of this time: 2026-11-22, "2026-11-22 09:00", or 10m for ten minutes ago
        #[arg(long, value_name = "TIME")]
        at: Option<String>,
    },
    /// Count cases: which product makes people call
    Count(CountArgs),
    /// Open a case for each row of a table with the columns kind, subject, customer, number, client, owner, due,
    /// call_back, note and the fields of the kinds. Exit code 1 if rows were refused; they are written into a file of
    /// their own
    Import(CaseTable),
    /// Write them into a file for Excel (.xlsx or .csv): those that `case list` shows with the same options, however many
    Export {
        /// The file.
        #[command(flatten)]
        asked: ExportArgs,
        /// The cases.
        #[command(flatten)]
        wanted: ListArgs,
    },
    /// List the kinds of case with their dates, steps and fields
    Kinds,
    /// Delete a case with its history
    Delete {
        /// The case
        id: String,
    },
}

/// Selects cases.
#[derive(Debug, clap::Args)]
pub struct ListArgs {
    /// Those for which the agent whose token is used works, with the team and queues
    #[arg(long)]
    mine: bool,
    /// Those of this owner: an agent, team:NAME, queue:NAME, or nobody
    #[arg(long, value_name = "OWNER", conflicts_with = "mine")]
    owner: Option<String>,
    /// Those of this kind, such as complaint
    #[arg(long, value_name = "KIND")]
    kind: Option<String>,
    /// Those in this state
    #[arg(long, value_name = "STATE", value_parser = ["open", "waiting", "closed", "all"])]
    state: Option<String>,
    /// Those for which this customer waits, by id, number or name
    #[arg(long, value_name = "CUSTOMER")]
    customer: Option<String>,
    /// Those that should have been closed already
    #[arg(long)]
    overdue: bool,
    /// Those for this client company
    #[arg(long, value_name = "NAME")]
    client: Option<String>,
    /// At most this many; 100 by default, and all in a file
    #[arg(long, value_name = "N")]
    limit: Option<usize>,
}

/// A new case.
#[derive(Debug, clap::Args)]
pub struct OpenArgs {
    /// The kind, such as complaint
    kind: String,
    /// The matter in a line
    subject: Vec<String>,
    /// The customer who waits, by id or number
    #[arg(long, value_name = "CUSTOMER")]
    customer: Option<String>,
    /// The call from which it comes; customer and number are then known
    #[arg(long, value_name = "CALL")]
    call: Option<String>,
    /// The number to call back, if the customer is not known
    #[arg(long, value_name = "NUMBER")]
    number: Option<String>,
    /// The client company
    #[arg(long, value_name = "NAME")]
    client: Option<String>,
    /// The owner: an agent, team:NAME or queue:NAME; otherwise as the kind says
    #[arg(long, value_name = "OWNER")]
    owner: Option<String>,
    /// When it has to be closed: 2026-11-24, "2026-11-24 12:00", or "3 days"; otherwise as the kind says
    #[arg(long, value_name = "TIME")]
    due: Option<String>,
    /// When the customer was promised a call; now will do
    #[arg(long, value_name = "TIME")]
    call_back: Option<String>,
    /// The first note
    #[arg(long, value_name = "TEXT")]
    note: Option<String>,
    /// A field of the kind, such as product=WM-7; may be repeated
    #[arg(long = "field", value_name = "KEY=VALUE")]
    fields: Vec<String>,
}

/// Selects the cases that are counted.
#[derive(Debug, clap::Args)]
pub struct CountArgs {
    /// The thing by which they are counted
    #[arg(long, value_name = "WHAT", default_value = "kind",
        value_parser = ["kind", "product", "owner", "client"])]
    by: String,
    /// Beginning of the period: 2026-11-22, "2026-11-22 09:00", or 7d for a week ago; 30 days ago by default
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// Its end; now by default
    #[arg(long, value_name = "TIME")]
    to: Option<String>,
    /// A line for each day
    #[arg(long)]
    days: bool,
}

/// Runs a verb of cases.
pub fn run(session: &Session, verb: CaseVerb) -> Result<Exit, Failure> {
    let wish = || CaseWish {
        command: Some(command_id()),
        ..CaseWish::default()
    };
    let change = |id: &str, wish: &CaseWish| {
        let path = path_to(id);
        let case = session.client.send(Verb::Patch, &path, Some(wish))?;
        one(session, case)
    };
    match verb {
        CaseVerb::List { wanted, order } => list(session, &wanted, &order),
        CaseVerb::Show { id } => one(session, session.client.get(&path_to(&id))?),
        CaseVerb::Open(asked) => open(session, *asked, wish()),
        CaseVerb::Assign { id, owner } => {
            let owner = Some(owner);
            change(&id, &CaseWish { owner, ..wish() })
        }
        CaseVerb::Step { id, title } => {
            // An empty title means the step that follows.
            let step = Some(title.unwrap_or_default());
            change(&id, &CaseWish { step, ..wish() })
        }
        CaseVerb::Close { id, note } => {
            let state = Some("closed".to_owned());
            let wish = CaseWish {
                state,
                note,
                ..wish()
            };
            change(&id, &wish)
        }
        CaseVerb::Reopen { id, note } => {
            let state = Some("open".to_owned());
            let wish = CaseWish {
                state,
                note,
                ..wish()
            };
            change(&id, &wish)
        }
        CaseVerb::Note { id, text } => {
            let note = Some(text.join(" "));
            change(&id, &CaseWish { note, ..wish() })
        }
        CaseVerb::Edit {
            id,
            version,
            changes,
        } => {
            let wish = CaseWish { version, ..wish() };
            change(&id, &edited(wish, &changes)?)
        }
        CaseVerb::History { id, at } => history(session, &path_to(&id), at),
        CaseVerb::Count(asked) => count(session, asked),
        CaseVerb::Import(asked) => case_import::run(session, &asked),
        CaseVerb::Export { asked, wanted } => export(session, &asked, &wanted),
        CaseVerb::Kinds => kinds(session),
        CaseVerb::Delete { id } => {
            let path = path_to(&id);
            session.client.send(Verb::Delete, &path, None::<&()>)?;
            session.print("done\n")
        }
    }
}

fn path_to(id: &str) -> String {
    format!("/v1/cases/{}", segment(id))
}

/// A change such as `product=WM-7`.
fn pair(change: &str) -> Result<(&str, &str), Failure> {
    let pair = change.split_once('=').filter(|(key, _)| !key.is_empty());
    pair.ok_or_else(|| Failure::Usage {
        what: format!("\"{change}\" is no change"),
        next: "write KEY=VALUE, such as product=WM-7; KEY= takes a value away".to_owned(),
    })
}

fn edited(mut wish: CaseWish, changes: &[String]) -> Result<CaseWish, Failure> {
    for change in changes {
        let (key, text) = pair(change)?;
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

fn open(session: &Session, asked: OpenArgs, wish: CaseWish) -> Result<Exit, Failure> {
    let mut wish = CaseWish {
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
        let (key, text) = pair(field)?;
        wish.fields.insert(key.to_owned(), Some(text.to_owned()));
    }
    one(session, session.client.post("/v1/cases", &wish)?)
}

/// Prints a case. People read its notes in a table below.
fn one(session: &Session, mut case: Value) -> Result<Exit, Failure> {
    let mut notes = Vec::new();
    if let Some(fields) = case.as_object_mut()
        && session.output == Output::Table
    {
        if let Some(Value::Array(written)) = fields.remove("notes") {
            notes = written;
        }
        fields.retain(|_, value| value.as_array().is_none_or(|all| !all.is_empty()));
    }
    session.one(&shape::CASE, &case)?;
    if notes.is_empty() {
        return Ok(Exit::Done);
    }
    session.localise(&shape::CASE_NOTE, &mut notes);
    let notes = render::list(session.output, &shape::CASE_NOTE, &notes);
    session.print(&format!("\nnotes\n{notes}"))
}

/// Shows each case that is asked for to `take`, at most so many. Returns the place behind which there are more.
fn each(
    session: &Session,
    asked: &ListArgs,
    most: usize,
    mut take: impl FnMut(Value) -> Result<(), Failure>,
) -> Result<Option<String>, Failure> {
    let yes = |flag: bool| flag.then(|| "true".to_owned());
    let (mut count, mut after) = (0, None);
    // A part may be short although others follow: the exchange looks at so many cases at once, and not at more.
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
        let page: CasePage = session.client.get(&with_query("/v1/cases", &query))?;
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

fn list(session: &Session, asked: &ListArgs, order: &Order) -> Result<Exit, Failure> {
    order.check(&shape::CASE)?;
    shown(order, || {
        let mut cases: Vec<Value> = Vec::new();
        let after = each(session, asked, asked.limit.unwrap_or(LISTED), |case| {
            cases.push(case);
            Ok(())
        })?;
        order.apply(&shape::CASE, &mut cases);
        session.localise(&shape::CASE, &mut cases);
        let mut text = render::list(session.output, &shape::CASE, &cases);
        if after.is_some() && session.output == Output::Table {
            text.push_str("there are more: see --limit\n");
        } else if after.is_some() {
            tell_of_cut(session.output, asked.limit, "more at once: --limit N");
        }
        Ok(text)
    })
}

/// Writes cases into a file, with the fields of all kinds.
fn export(session: &Session, asked: &ExportArgs, wanted: &ListArgs) -> Result<Exit, Failure> {
    let kinds: Vec<CaseKind> = session.client.get("/v1/cases/kinds")?;
    let zone = session.zone();
    let mut sheet = Sheet::of(&asked.file, asked.separator, &zone, layout(&kinds))?;
    let mut count: u64 = 0;
    let most = wanted.limit.unwrap_or(usize::MAX);
    each(session, wanted, most, |case| {
        count += 1;
        sheet.add(&flat(case))
    })?;
    sheet.finish()?;
    export::told(session, asked, count, &zone)
}

/// The columns of a file of cases: those of every case, then the fields of the kinds. Several kinds may have the same
/// field.
fn layout(kinds: &[CaseKind]) -> Layout {
    let column = |heading: &str, width, field: String, kind| Column {
        heading: heading.to_owned(),
        width,
        field,
        kind,
    };
    let own = COLUMNS.into_iter();
    let own =
        own.map(|(heading, width, field, form)| column(heading, width, field.to_owned(), form));
    let mut columns: Vec<Column> = own.collect();
    for field in kinds.iter().flat_map(|kind| &kind.fields) {
        let name = place_of(&field.name);
        let form = match field.form.as_str() {
            "number" | "money" => Form::Decimal,
            _ => Form::Lines,
        };
        if columns.iter().all(|one| one.field != name) {
            columns.push(column(&field.title, 18, name, form));
        }
    }
    Layout {
        name: "Cases".to_owned(),
        columns,
    }
}

/// The place of a field of a kind in a row. Cases have names of their own beside it.
fn place_of(field: &str) -> String {
    format!("fields.{field}")
}

/// A case as a row.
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
    let time = |text: Option<String>| text.map(|text| moment(&text, jiff::Timestamp::now()));
    let query = [
        ("by", Some(asked.by)),
        ("from", time(asked.from)),
        ("to", time(asked.to)),
    ];
    let path = with_query("/v1/cases/count", &query);
    let counts: CaseCounts = session.client.get(&path)?;
    if session.output == Output::Json {
        let all = serde_json::to_value(counts).unwrap_or(Value::Null);
        return session.print(&render::json(&all));
    }
    let name = |title: &str| match title {
        "" => "-".to_owned(),
        title => title.to_owned(),
    };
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
    session.print(&render::list(session.output, &shape::CASE_COUNT, &rows))
}

fn kinds(session: &Session) -> Result<Exit, Failure> {
    let kinds: Vec<CaseKind> = session.client.get("/v1/cases/kinds")?;
    if session.output == Output::Json {
        let all = serde_json::to_value(kinds).unwrap_or(Value::Null);
        return session.print(&render::json(&all));
    }
    let rows = kinds.iter().map(|kind| {
        let steps: Vec<&str> = kind.steps.iter().map(|step| step.title.as_str()).collect();
        let fields: Vec<&str> = kind
            .fields
            .iter()
            .map(|field| field.name.as_str())
            .collect();
        json!({"name": kind.name, "title": kind.title, "due": kind.due, "owner": kind.owner,
            "steps": steps.join(", "), "fields": fields.join(", ")})
    });
    let rows: Vec<Value> = rows.collect();
    session.print(&render::list(session.output, &shape::CASE_KIND, &rows))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_parts_of_a_case_or_fields_of_its_kind() {
        let changes = ["due=3 days", "product=WM-7", "serial=", "call_back="];
        let changes = changes.map(str::to_owned);
        let wish = edited(CaseWish::default(), &changes).expect("they are changes");
        assert_eq!(wish.due.as_deref(), Some("3 days"));
        assert_eq!(wish.call_back.as_deref(), Some(""));
        assert_eq!(wish.fields["product"].as_deref(), Some("WM-7"));
        assert_eq!(wish.fields["serial"], None, "it is taken away");
        assert!(edited(CaseWish::default(), &["due".to_owned()]).is_err());
    }
}
